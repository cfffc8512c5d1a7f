# SPDX-License-Identifier: MIT
"""Generates the images for README.md and docs/. Usage: diagrams.py SCN, from the source root.

docs/images/NAME.svg is the diagram exported from the HTML report for scenarios/TOPIC/NAME.scn. sweep.png is a screenshot of a sweep report."""
import pathlib
import re
import subprocess
import sys
import tempfile

from browser import Browser

IMAGE_DIR = pathlib.Path("docs/images")


def find_names():
    """Returns the names of the diagrams that the documentation embeds. Raises an error if there are none."""
    texts = [
        path.read_text(encoding="utf-8")
        for path in (pathlib.Path("README.md"), *pathlib.Path("docs").glob("*.md"))
    ]
    names = sorted(set(re.findall(r"\]\([a-z/]*images/([a-z0-9-]+)\.svg\)", "".join(texts))))
    if not names:
        raise RuntimeError("found no links to images/NAME.svg in README.md or docs/*.md")
    return names


def render_svg(browser, scn, name):
    [scenario] = pathlib.Path("scenarios").glob(f"*/{name}.scn")
    with tempfile.TemporaryDirectory(prefix="page-") as directory:
        report = f"{directory}/report.html"
        subprocess.run(
            [scn, "run", "--quiet", "--html", report, scenario], stdout=subprocess.DEVNULL, check=True
        )
        browser.open(report)
        return browser.run("page.view.chart.toSvg()") + "\n"


def sweep(scn, report):
    """Runs a sweep on the example client from docs/sweep.md, which adds a duplicate job when a reply is lost."""
    subprocess.run(
        [
            scn,
            "sweep",
            "--quick",
            "--html",
            report,
            "--",
            "python3",
            "docs/sweep/shop.py",
            "{nodes}",
            "resend",
        ],
        stdout=subprocess.DEVNULL,
        check=False,
    )


def screenshot_report(browser, report, name, height):
    browser.set_viewport(1280, height)
    browser.open(report)
    browser.save_screenshot(IMAGE_DIR / f"{name}.png")


def main():
    names = find_names()
    IMAGE_DIR.mkdir(exist_ok=True)
    for path in IMAGE_DIR.glob("*.svg"):
        path.unlink()
    with Browser() as browser:
        for name in names:
            (IMAGE_DIR / f"{name}.svg").write_text(render_svg(browser, sys.argv[1], name), encoding="utf-8")
        with tempfile.TemporaryDirectory(prefix="page-") as directory:
            sweep(sys.argv[1], f"{directory}/report.html")
            screenshot_report(browser, f"{directory}/report.html", "sweep", 640)


if __name__ == "__main__":
    main()
