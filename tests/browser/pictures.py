# SPDX-License-Identifier: MIT
"""Makes the pictures that README.md and docs/ show. usage: pictures.py SCN [REPORT], in the source tree

docs/images/NAME.svg is a run of scenarios/TOPIC/NAME.scn, as the page saves it. sweep.png is the page of a sweep, and
sweep-redis.png that of the BullMQ example in docs/sweep-redis.md: REPORT, which takes minutes. Without it, that picture stays."""
import pathlib
import re
import subprocess
import sys
import tempfile

from browser import Browser

DIR = pathlib.Path("docs/images")


def find_names():
    """Of all pictures that a text shows."""
    texts = [path.read_text(encoding="utf-8") for path in (pathlib.Path("README.md"), *pathlib.Path("docs").glob("*.md"))]
    return sorted(set(re.findall(r"\]\([a-z/]*pictures/([a-z0-9-]+)\.svg\)", "".join(texts))))


def draw(browser, scn, name):
    [scenario] = pathlib.Path("scenarios").glob(f"*/{name}.scn")
    with tempfile.TemporaryDirectory(prefix="page-") as folder:
        report = f"{folder}/report.html"
        subprocess.run([scn, "run", "--quiet", "--html", report, scenario], stdout=subprocess.DEVNULL, check=True)
        browser.open(report)
        return browser.run("page.view.chart.toSvg()") + "\n"


def sweep(scn, report):
    """Sweeps the client of docs/sweep.md, which adds a job twice."""
    subprocess.run([scn, "sweep", "--quick", "--html", report, "--", "python3", "tests/system/shop.py", "{nodes}", "resend"],
                   stdout=subprocess.DEVNULL, check=False)


def photograph(browser, report, name, height):
    browser.look(1280, height)
    browser.open(report)
    browser.save_screenshot(DIR / f"{name}.png")


def main():
    DIR.mkdir(exist_ok=True)
    for path in DIR.glob("*.svg"):
        path.unlink()
    with Browser() as browser:
        for name in find_names():
            (DIR / f"{name}.svg").write_text(draw(browser, sys.argv[1], name), encoding="utf-8")
        with tempfile.TemporaryDirectory(prefix="page-") as folder:
            sweep(sys.argv[1], f"{folder}/report.html")
            photograph(browser, f"{folder}/report.html", "sweep", 640)
        if len(sys.argv) > 2:
            photograph(browser, sys.argv[2], "sweep-redis", 700)


if __name__ == "__main__":
    main()
