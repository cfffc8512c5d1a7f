# SPDX-License-Identifier: MIT
"""Checks that every relative link in the Markdown pages under a directory leads to an existing file and heading, and that
every scenario that a page names is present. Usage: links.py DIR"""
import re
import sys
from pathlib import Path


def strip_code(text):
    return re.sub(r"^```.*?^```$|`[^`\n]*`", "", text, flags=re.M | re.S)


def find_anchors(page):
    """Returns the anchors that GitHub generates for the page's headings."""
    headings = re.findall(r"^#+ (.*)", page.read_text(), re.M)
    return {re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-") for heading in headings}


def find_dead_links(page):
    text = page.read_text()
    for link in re.findall(r"\]\((?![a-z]+:)([^)\s]+)\)", strip_code(text)):
        path, _, anchor = link.partition("#")
        target = page.parent / path if path else page
        if not target.exists() or (anchor and anchor not in find_anchors(target)):
            yield link

    # Commands name scenarios relative to the parent of docs/.
    if page.parent.name == "docs":
        for path in re.findall(r"(?<![\w/])scenarios/[\w-]+/[\w/-]+\.scn", text):
            if not (page.parent.parent / path).exists():
                yield path


def main():
    pages = sorted(Path(sys.argv[1]).rglob("*.md"))
    if not pages:
        sys.exit(f"links.py: no Markdown pages in {sys.argv[1]}")
    errors = [f"{page}: dead link: {link}" for page in pages for link in find_dead_links(page)]
    if errors:
        sys.exit("\n".join(errors))


main()
