#!/usr/bin/python3 -B
#  check-circles.py: files whose functions or tables need each other in a ring can only be understood
#  together. Those that do stand in circles.txt with the reason; none of them may reach into a second folder.
#  SPDX-License-Identifier: MPL-2.0
import collections
import os
import pathlib
import re
import subprocess
import sys

os.chdir (os.environ.get ("srcdir") or ".")
FUNCTION = re.compile (r"^([a-z][^\n;{}()=]*)\n(\w+) \([^;{}]*\)\n\{", re.M)
TABLE = re.compile (r"^([a-z][^\n;{}()=]*?)(\w+)(?:\[\w*\])? = \{", re.M)


def with_lists (path):
    """The source of a file; and again with the rows of its .def lists, whose macros may name functions."""
    source = path.read_text (encoding="utf-8")
    if path.suffix != ".c" or '.def"' not in source:
        return source
    lists = re.sub (r'^#\s*include (?!.*\.def").*', "", source, flags=re.M)
    return source + subprocess.run (["cpp", "-P", "-w", f"-I{path.parent}", "-Isrc/core", "-Isrc", "-Iinclude"],
                                    input=lists, stdout=subprocess.PIPE, encoding="utf-8", check=True).stdout


text, home = {}, {}
for path in pathlib.Path ("src").rglob ("*.[ch]"):
    source = re.sub (r'//[^\n]*|"(?:\\.|[^"\\\n])*"', "", with_lists (path))
    module = str (path.with_suffix (""))[len ("src/"):]
    text[module] = text.get (module, "") + (source if path.suffix == ".c" else "")
    for kind, name in FUNCTION.findall (source) + TABLE.findall (source):
        if name != "main" and (path.suffix == ".h" or not kind.startswith ("static")):
            home[name] = module

needs = {module: collections.defaultdict (set) for module in text}
for module, source in text.items ():
    for name in set (re.findall (r"(?<![.>\w])[a-z_]\w+", source)):
        if home.get (name, module) != module:
            needs[module][home[name]].add (name)


def reached (module):
    found, rest = set (), [module]
    while rest:
        new = needs[rest.pop ()].keys () - found
        found |= new
        rest += new
    return found


reach = {module: reached (module) for module in text}
circles = {" ".join (sorted (other for other in reach[module] if module in reach[other]))
           for module in text if module in reach[module]}
with open ("tools/circles.txt", encoding="utf-8") as listed:
    accepted = {line.strip () for line in listed
                if line[0] != "#" and len ({os.path.dirname (path) for path in line.split ()}) == 1}
for circle in sorted (circles - accepted):
    print ("a new circle:", circle)
    for one in circle.split ():
        for other in circle.split ():
            if needs[one][other]:
                print (f"    {one} needs {other} for", *sorted (needs[one][other]))
for circle in sorted (accepted - circles):
    print ("no such circle: take it out of tools/circles.txt:", circle)
if len (home) < 1000:
    print ("nothing to look at:", len (home), "functions")
sys.exit (circles != accepted or len (home) < 1000)
