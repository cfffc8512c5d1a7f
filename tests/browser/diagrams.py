# SPDX-License-Identifier: MIT
"""Generates the images for README.md and docs/. Usage: diagrams.py SCN, from the source root.

docs/images/NAME.svg is the diagram exported from the HTML report for scenarios/TOPIC/NAME.scn.
sweep.png is a screenshot of a sweep report.
"""

import pathlib
import re
import subprocess
import sys
import tempfile

from browser import Browser

IMAGE_DIR = pathlib.Path("docs/images")
DIAGRAM_LINK = re.compile(r"\]\([a-z./]*images/(?P<name>[a-z0-9-]+)\.svg\)")


def find_names():
    """Returns the names of the diagrams that the documentation embeds. Raises an error if there are none."""
    names = set()
    for page in (pathlib.Path("README.md"), *pathlib.Path("docs").rglob("*.md")):
        names.update(DIAGRAM_LINK.findall(page.read_text(encoding="utf-8")))
    if not names:
        raise RuntimeError("found no links to images/NAME.svg in README.md or under docs/")
    return sorted(names)


def render_svg(browser, scn, name):
    [scenario] = pathlib.Path("scenarios").glob(f"*/{name}.scn")
    with tempfile.TemporaryDirectory(prefix="page-") as directory:
        report = f"{directory}/report.html"
        subprocess.run(
            [scn, "run", "--quiet", "--html", report, scenario], stdout=subprocess.DEVNULL, check=True
        )
        browser.open(report)
        return browser.probe("exportSvg") + "\n"


def save_sweep_screenshot(browser, scn):
    """Sweeps the example client from docs/sweep.md, which adds a duplicate job when a reply is lost."""
    client = ["python3", "docs/sweep/shop.py", "{nodes}", "resend"]
    with tempfile.TemporaryDirectory(prefix="page-") as directory:
        report = f"{directory}/report.html"
        subprocess.run([scn, "sweep", "--quick", "--html", report, "--", *client], stdout=subprocess.DEVNULL)
        browser.set_viewport(1280, 640)
        browser.open(report)
        browser.save_screenshot(IMAGE_DIR / "sweep.png")


def main(scn):
    names = find_names()
    IMAGE_DIR.mkdir(exist_ok=True)
    for path in IMAGE_DIR.glob("*.svg"):
        path.unlink()

    with Browser() as browser:
        for name in names:
            (IMAGE_DIR / f"{name}.svg").write_text(render_svg(browser, scn, name), encoding="utf-8")
        save_sweep_screenshot(browser, scn)


if __name__ == "__main__":
    main(sys.argv[1])
