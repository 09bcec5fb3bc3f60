"""pinned_output: reads tool-output.txt, whose header describes the format, and compares a command's output with its pin.

SPDX-License-Identifier: MPL-2.0
"""
import dataclasses
import json
import re

PLACEHOLDERS = {"<n>": r"-?\d+(?:\.\d+)?", "<word>": r"\S+", "<text>": r".+", "<tab>": "\t", "<cr>": "\r", "<bom>": "\ufeff",
                " <more>": r"(?: .*)?"}


@dataclasses.dataclass
class Pin:
    command: str
    lines: list = dataclasses.field(default_factory=list)
    example: str = ""
    trigger: str = ""
    status: int = 0

    def matches(self, output, as_json):
        if as_json and self.example:
            return not self.json_differences(output)
        return re.fullmatch("".join(map(_line_pattern, self.lines)), output) is not None

    def json_differences(self, output):
        """The output must have one JSON value per line, and one of them must fit the example."""
        try:
            values = [json.loads(line) for line in output.splitlines()]
        except ValueError:
            return ["the output is not JSON"]
        return _differences([json.loads(self.example)], values, "")


def _line_pattern(line):
    if line == "...":
        return r"(?:.*\n)*?"
    parts = re.split("(%s| +)" % "|".join(PLACEHOLDERS), line)
    return "".join(PLACEHOLDERS.get(part) or (" +" if part.isspace() else re.escape(part)) for part in parts) + "\n"


def _differences(example, value, path):
    """Lists the fields of the example that the value lacks, or has with another type."""
    if example is None:
        return []
    if type(example) is not type(value):
        return ["%s has another type" % path]
    if isinstance(example, dict):
        found = []
        for name in example:
            field = path + "." + name
            found += _differences(example[name], value[name], field) if name in value else [field + " is missing"]
        return found
    if isinstance(example, list) and example:
        candidates = (_differences(example[0], element, path) for element in value)
        return min(candidates, key=len, default=["%s is empty" % (path or "the output")])
    return []


def read_pins(path):
    pins = []
    with open(path, encoding="utf-8") as file:
        for line in file.read().splitlines():
            mark, text = line[:1], line[2:]
            if mark == "$":
                pins.append(Pin(text))
            elif mark == ">":
                pins[-1].command += "\n" + text
            elif mark == "|":
                pins[-1].lines.append(text)
            elif mark == "=":
                pins[-1].example += text
            elif mark == "&":
                pins[-1].trigger = text
            elif mark == "?":
                pins[-1].status = int(text)
            elif mark not in ("", "#"):
                raise ValueError("%s has a line with an unknown mark: %s" % (path, line))
    return pins
