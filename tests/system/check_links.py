#!/usr/bin/python3 -B
"""check_links: every relative link in a Markdown file leads to a file that exists, and to a heading in that file if it
names one. So does every page of the manual that a packaging file or a public header refers to, and every ADR that
a page or a comment cites by its number.

SPDX-License-Identifier: MPL-2.0
"""
import functools
import os
import pathlib
import re
import sys

SOURCE = pathlib.Path(os.environ.get("ZGRID_SOURCE", ".")).resolve()
DIRECTORIES = ("bench", "clients", "doc", "examples", "include", "packaging", "src", "tests", "tools")


def without_blocks(text):
    return re.sub(r"^ *```.*?^ *```", "", text, flags=re.M | re.S)


@functools.cache
def anchors(page):
    """The anchors that GitHub and GitLab derive from the headings of a page."""
    found = set()
    for heading in re.findall(r"^#+ (.*)", without_blocks(page.read_text(encoding="utf-8")), re.M):
        anchor = base = re.sub(r"[^\w\- ]", "", heading.strip().lower()).replace(" ", "-")
        repeats = 0
        while anchor in found:
            repeats += 1
            anchor = "%s-%d" % (base, repeats)
        found.add(anchor)
    return found


def links():
    """Each link, with the file that contains it and the directory that it is relative to."""
    pages = [*SOURCE.glob("*.md"), *(page for name in DIRECTORIES for page in (SOURCE / name).rglob("*.md"))]
    for page in pages:
        if "node_modules" not in page.parts:
            text = re.sub(r"`[^`\n]*`", "", without_blocks(page.read_text(encoding="utf-8")))
            for link in re.findall(r"\]\(([^) ]+)\)", text):
                if not re.match(r"https?://", link):
                    yield page, page.parent, link
    for file in [*(SOURCE / "packaging").rglob("*"), *(SOURCE / "include").glob("*.h")]:
        if file.is_file():
            for link in re.findall(r"\bdoc/[\w/-]+\.md(?:#[\w-]+)?", file.read_text(encoding="utf-8")):
                yield file, SOURCE, link


def works(file, directory, link):
    path, _, anchor = link.partition("#")
    target = directory / path if path else file
    return target.exists() and (not anchor or (target.suffix == ".md" and anchor in anchors(target)))


def missing_adrs(text):
    cited = re.findall(r"\bADRs?\s+(?://\s+)?(\d+(?:(?:, | and )\d+)*)", text)
    numbers = {int(number) for citation in cited for number in re.findall(r"\d+", citation)}
    return sorted(number for number in numbers if not any((SOURCE / "doc" / "adr").glob("%04d-*.md" % number)))


def broken_citations():
    for name in DIRECTORIES:
        for file in (SOURCE / name).rglob("*"):
            if file.suffix in (".c", ".h", ".def", ".md", ".py", ".sh") and "node_modules" not in file.parts:
                for number in missing_adrs(file.read_text(encoding="utf-8", errors="replace")):
                    yield file, "ADR %d" % number


def main():
    readme = SOURCE / "README.md"
    if any(works(readme, SOURCE, link) for link in ("missing.md", "#missing", "doc/README.md#missing")):
        sys.exit("a broken link was not noticed")
    if missing_adrs("ADRs %d and %d" % (32, 9999)) != [9999]:
        sys.exit("a missing ADR was not noticed")
    every = list(links())
    broken = [(file, link) for file, directory, link in every if not works(file, directory, link)]
    broken += broken_citations()
    for file, link in broken:
        print("%s: broken link: %s" % (file.relative_to(SOURCE), link))
    print("%d passed, %d failed" % (len(every) - len(broken), len(broken)))
    sys.exit(1 if broken or len(every) < 100 else 0)


if __name__ == "__main__":
    main()
