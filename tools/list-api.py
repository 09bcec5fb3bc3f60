#!/usr/bin/python3 -B
"""list-api.py SOURCE: prints the public C types, and the public API of the Python, Node.js, Java and Go clients, for
check-interface.sh. It reads the sources, so it needs no compiler for those languages.

Each line states one fact. A compatible addition, such as a method, an optional parameter or a field at the end of a
struct, only adds lines. A removal or an incompatible change makes a line disappear.

SPDX-License-Identifier: MPL-2.0
"""
import ast
import re
import sys
from pathlib import Path
from typing import Iterator, List, Optional, Tuple, Union

Lines = Iterator[str]
Function = Union[ast.FunctionDef, ast.AsyncFunctionDef]
COMMENT_OR_STRING = re.compile(r'''//[^\n]*|/\*.*?\*/|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'|`[^`]*`''', re.S)


def read_code(path: Path) -> str:
    """The text of a file with C-like syntax, without comments and with every string emptied."""
    return COMMENT_OR_STRING.sub(lambda match: "" if match[0][0] == "/" else '""', path.read_text(encoding="utf-8"))


def squeeze(text: str) -> str:
    return " ".join(text.split())


def declarations(code: str) -> Iterator[Tuple[str, Optional[str]]]:
    """Splits code at its outermost semicolons and blocks. Yields each declaration, and its block if it has one."""
    start = block = depth = 0
    for index, char in enumerate(code + ";"):
        if char == "{" and depth == 0:
            block = index
        depth += (char in "({") - (char in ")}")
        if depth == 0 and char in ";}":
            head = squeeze(code[start:block if char == "}" else index])
            if head:
                yield head, code[block + 1:index] if char == "}" else None
            start = index + 1


def c_types(source: Path) -> Lines:
    """Programs that are already compiled depend on the order of fields and on the values of constants."""
    for path in (source / "include").glob("*.h"):
        code = read_code(path)
        for macro in re.findall(r"^#\s*define (ZGRID_\w+)", code, re.M):
            if not macro.endswith("_INCLUDED"):
                yield "C_MACRO " + macro
        code = re.sub(r"(?m)^#.*", "", code)
        for kind, body, name in re.findall(r"typedef (struct|enum) \{([^{}]*)\} (\w+);", code):
            for index, member in enumerate(filter(None, map(squeeze, body.split(";" if kind == "struct" else ",")))):
                if member != "ZGRID_STATUS_LIMIT":
                    yield "C_%s %s %d %s" % (kind.upper(), name, index, member)
        for typedef in re.findall(r"typedef [^{};]*;", code):
            yield "C_TYPE " + squeeze(typedef)


def python_function(name: str, node: Function) -> Lines:
    arguments = node.args
    positional = arguments.posonlyargs + arguments.args
    required = [one.arg for one in positional[:len(positional) - len(arguments.defaults)]]
    required += [one.arg for one, default in zip(arguments.kwonlyargs, arguments.kw_defaults) if default is None]
    yield "%s %s requires (%s)" % (name, "async def" if isinstance(node, ast.AsyncFunctionDef) else "def", ", ".join(required))
    for index, one in enumerate(positional):
        if one.arg not in required:
            yield "%s parameter %d %s" % (name, index, one.arg)
    for one in arguments.kwonlyargs:
        yield "%s keyword %s" % (name, one.arg)
    for stars, rest in ("*", arguments.vararg), ("**", arguments.kwarg):
        if rest:
            yield "%s takes %s" % (name, stars)


def python_members(scope: str, body: List[ast.stmt]) -> Lines:
    for node in body:
        if isinstance(node, ast.AnnAssign) and isinstance(node.target, ast.Name) and node.target.id[0] != "_":
            yield "%s.%s attribute" % (scope, node.target.id)
        if not isinstance(node, (ast.ClassDef, ast.FunctionDef, ast.AsyncFunctionDef)) or re.match("_[^_]", node.name):
            continue
        name = scope + "." + node.name
        if isinstance(node, ast.ClassDef):
            yield name + " class"
            yield from ("%s extends %s" % (name, ast.unparse(base)) for base in node.bases)
            yield from python_members(name, node.body)
            attributes = re.findall(r"\bself\.([a-z]\w*)(?:: [^=\n]+)? = ", ast.unparse(node))
            yield from ("%s.%s attribute" % (name, attribute) for attribute in attributes)
        else:
            yield from python_function(name, node)
            if "property" in map(ast.unparse, node.decorator_list):
                yield name + " attribute"


def inherit_members(body: List[ast.stmt]) -> None:
    """Adds to each class of a module the definitions that it inherits from the module's other classes."""
    classes = {node.name: node for node in body if isinstance(node, ast.ClassDef)}
    for node in classes.values():
        for base in filter(None, (classes.get(ast.unparse(one)) for one in node.bases)):
            defined = {getattr(member, "name", "") for member in node.body} | {""}
            node.body += [member for member in base.body if getattr(member, "name", "") not in defined]


def python_api(source: Path) -> Lines:
    """The public modules, and the names that the package exports from its private ones."""
    package = source / "clients/python/zgrid"
    modules = {path.stem: ast.parse(path.read_text(encoding="utf-8")).body for path in package.glob("*.py")}
    for name, body in modules.items():
        inherit_members(body)
        if name[0] != "_":
            yield from python_members("PYTHON zgrid." + name, body)
    for node in modules["__init__"]:
        if isinstance(node, ast.ImportFrom) and node.module:
            names = [alias.name for alias in node.names]
            yield from ("PYTHON zgrid exports " + name for name in names)
            if node.module[0] == "_":
                yield from python_members("PYTHON zgrid", [one for one in modules[node.module]
                                                           if getattr(one, "name", "") in names])


def node_member(scope: str, text: str) -> Lines:
    """The name of a declaration, its required parameters, and the options and result fields that it names."""
    match = re.match(r"(?:readonly |static |function )*([\w.\[\]]+\??)", text)
    if not match or match[1] == "private":
        return
    name, rest, replaced = scope + match[1], text[match.end():], 1
    yield from ("%s has %s" % (name, word) for word in re.findall(r"\w+\?(?=:)", rest))
    parameters = rest.partition("(")[2]
    while replaced:
        parameters, replaced = re.subn(r"\([^()]*\)|\{[^{}]*\}", "", parameters)
    required = re.findall(r"(?:^|, )(\w+):", parameters.partition(")")[0])
    yield "%s requires (%s)" % (name, ", ".join(required)) if rest[:1] in "(<" else name


def node_api(source: Path) -> Lines:
    """The type declarations, and the names that the JavaScript entry points really export."""
    for path in (source / "clients/node").glob("*.d.*ts"):
        stem = path.name.partition(".")[0]
        script = read_code(path.with_name(stem + ".js"))
        for names in re.findall(r"export \{([^}]*)\}", script) + re.findall(r"export (?:class|function) (\w+)", script):
            yield from ("NODE %s exports %s" % (stem, name) for name in re.findall(r"\w+", names))
        for head, block in declarations(read_code(path)):
            if block is not None and (match := re.match(r"export (?:class|interface) (\w+)", head)):
                yield "NODE %s %s" % (stem, head)
                #  Parentheses keep an object type in the result from being taken for the end of the declaration
                for member, _ in declarations(block.replace("{", "({").replace("}", "})")):
                    yield from node_member("NODE %s %s." % (stem, match[1]), member)
            elif head.startswith("export function"):
                yield from node_member("NODE %s " % stem, head[len("export "):])
            elif head.startswith("export"):
                yield "NODE %s %s" % (stem, head)


def java_members(scope: str, code: str, in_interface: bool) -> Lines:
    for head, block in declarations(code):
        head = re.sub(r"@\w+(\([^)]*\))? |\bsynchronized ", "", head).partition(" = ")[0]
        if not (re.match("public |protected ", head) or in_interface and not head.startswith("private ")):
            continue
        yield "JAVA %s: %s" % (scope, head)
        #  A class stays compatible if a new superclass is inserted below the old one
        start, _, parent = head.rpartition(" extends ")
        if start and (above := re.search(r"\bclass %s extends (\w+)" % re.escape(parent), code)):
            yield "JAVA %s: %s extends %s" % (scope, start, above[1])
        if block is not None and (match := re.match(r"(?:\w+ )*?(class|interface|record|enum) (\w+)", head)):
            yield from java_members(scope + "." + match[2], block, match[1] == "interface")


def java_api(source: Path) -> Lines:
    for path in (source / "clients/java/src/main/java/zgrid").glob("*.java"):
        yield from java_members("zgrid", read_code(path), False)


def go_api(source: Path) -> Lines:
    """Relies on the layout of gofmt, which check_client_sources.sh enforces."""
    for path in (source / "clients/go").glob("*.go"):
        if path.name.endswith("_test.go"):
            continue
        code = read_code(path)
        for receiver, function in re.findall(r"^func (?:\(\w* ?(\*?[A-Z][^)]*)\) )?([A-Z](?:[^\n]*,\n)*[^\n]*?) \{", code, re.M):
            yield "GO func %s%s" % ("(%s) " % receiver if receiver else "", squeeze(function))
        for name, body in re.findall(r"^type ([A-Z]\w*)[^\n]*\{ *\n(.*?)^\}", code, re.M | re.S):
            yield from ("GO %s has %s" % (name, squeeze(member)) for member in re.findall(r"^\t([A-Z].*)", body, re.M))
        for declaration in re.findall(r"^((?:type|var|const) [A-Z][^={\n]*)", code, re.M):
            yield "GO " + squeeze(declaration)
        for kind, body in re.findall(r"^(var|const) \(\n(.*?)^\)", code, re.M | re.S):
            for index, name in enumerate(re.findall(r"^\t(\w+)", body, re.M)):
                if name[0].isupper():
                    yield "GO %s %s%s" % (kind, name, " iota %d" % index if "iota" in body else "")


def main() -> None:
    for lister in c_types, python_api, node_api, java_api, go_api:
        print("\n".join(sorted(set(lister(Path(sys.argv[1]))))))


if __name__ == "__main__":
    main()
