#!/usr/bin/python3 -B
"""check-page: what can be said of the page for browsers without one: it is small, loads nothing, writes no HTML from
text, its colours can be told from their ground, site.c can inline its parts, and the types of the script are right
(tsc, where it is installed).

SPDX-License-Identifier: MPL-2.0
"""
import os
import re
import shutil
import subprocess
import sys

FOLDER = os.path.join(os.environ.get("srcdir", "."), "src", "core", "monitoring", "http")
SIZE_MAX = 60000
TYPES = ["--allowJs", "--checkJs", "--noEmit", "--strict", "--target", "es2022", "--lib", "es2022,dom,dom.iterable",
         "--noUnusedLocals", "--noUnusedParameters", "--noImplicitReturns", "--noFallthroughCasesInSwitch"]
#  Ways from text to elements or to code
SINKS = r"innerHTML|outerHTML|insertAdjacentHTML|document\.write|\beval\b|new Function|setAttribute\('(on|style|href|src)"
faults = []


def check(good, text):
    if not good:
        faults.append(text)


def light(colour):
    """Relative luminance (WCAG 2.2)."""
    parts = [int(colour[at:at + 2], 16) / 255 for at in (1, 3, 5)]
    red, green, blue = [part / 12.92 if part <= 0.04045 else ((part + 0.055) / 1.055) ** 2.4 for part in parts]
    return 0.2126 * red + 0.7152 * green + 0.0722 * blue


def contrast(one, other):
    high, low = sorted((light(one), light(other)), reverse=True)
    return (high + 0.05) / (low + 0.05)


def colours(style):
    schemes = [dict(re.findall(r"--(\w+): (#\w{6});", block)) for block in re.findall(r":root \{(.*?)\}", style, re.S)]
    check(len(schemes) == 2 and set(schemes[0]) == set(schemes[1]), "light and dark do not have the same colours")
    for scheme in schemes:
        for ground in ("ground", "sheet"):
            for name in ("text", "soft", "good", "warn", "bad", "a"):
                found = contrast(scheme[name], scheme[ground])
                check(found >= 4.5, "%s on %s: a contrast of %.1f" % (scheme[name], scheme[ground], found))
            for name in ["b"] + ["m%d" % number for number in range(8)]:
                found = contrast(scheme[name], scheme[ground])
                check(found >= 1.8, "%s on %s: a contrast of %.1f" % (scheme[name], scheme[ground], found))


def main():
    parts = {}
    for end in ("html", "css", "js"):
        with open(os.path.join(FOLDER, "overview." + end), encoding="utf-8") as file:
            parts[end] = file.read()
    page = "".join(parts.values()).encode()
    check(len(page) < SIZE_MAX, "the page has %d bytes" % len(page))
    for link in '<link rel="stylesheet" href="overview.css">', '<script src="overview.js"></script>':
        check(parts["html"].count(link) == 1, "site.c expects overview.html to have exactly one " + link)
    check(not re.search("</(script|style)", parts["css"] + parts["js"], re.I), "a closing tag would end the inlined file early")
    outside = re.findall(r"""(?:src|href)="(?!/|data:|overview\.)[^"]*"|url\(|@import|https?://(?!www\.w3\.org/2000/svg)""",
                         page.decode())
    check(not outside, "it loads from elsewhere: %s" % outside)
    check(not re.findall(SINKS, parts["js"]), "text becomes elements or code: %s" % re.findall(SINKS, parts["js"]))
    check(not re.search(r"\son\w+=|\sstyle=", parts["html"]), "scripts or styles in attributes, which the policy forbids")
    check(max(map(len, "".join(parts.values()).splitlines())) <= 130, "a line of more than 130 characters")
    colours(parts["css"])
    if shutil.which("tsc"):
        done = subprocess.run(["tsc"] + TYPES + [os.path.join(FOLDER, "overview.js")], stdout=subprocess.PIPE, text=True)
        check(done.returncode == 0, done.stdout)
    print("%d bytes" % len(page))
    print("\n".join(faults), end="")
    sys.exit(bool(faults))


main()
