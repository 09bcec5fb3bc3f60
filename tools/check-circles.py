#!/usr/bin/python3 -B
#  check-circles.py: files whose functions or tables need each other in a ring can only be understood
#  together, and the same goes for directories. circles.txt lists those that do, with the reason.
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
    lists = re.sub (r'^#\s*(embed|include) (?!.*\.def").*', "", source, flags=re.M)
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


def reached (graph, start):
    found, rest = set (), [start]
    while rest:
        new = set (graph.get (rest.pop (), ())) - found
        found |= new
        rest += new
    return found


def includes_of (path):
    names = re.findall (r'^#\s*include "(.*)"', path.read_text (encoding="utf-8"), re.M)
    bases = path.parent, pathlib.Path ("src/core"), pathlib.Path ("src")
    return {base / name for name in names for base in bases if (base / name).exists ()}


#  A local variable can have the name of a function elsewhere, so a directory counts only if one of its
#  headers is included.
includes = {path: includes_of (path) for path in pathlib.Path ("src").rglob ("*.[ch]")}
for module in text:
    own = os.path.dirname (module) + "/"
    visible = {f"{path.parent}/" for path in reached (includes, pathlib.Path (f"src/{module}.c"))}
    for other, names in needs[module].items ():
        directory = os.path.dirname (other) + "/"
        if directory != own and "src/" + directory in visible:
            needs.setdefault (own, collections.defaultdict (set))[directory] |= names

reach = {one: reached (needs, one) for one in needs}
circles = {" ".join (sorted (other for other in reach[one] if one in reach.get (other, ())))
           for one in needs if one in reach[one]}
with open ("tools/circles.txt", encoding="utf-8") as listed:
    accepted = {line.strip () for line in listed if line.strip () and line[0] != "#"}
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
