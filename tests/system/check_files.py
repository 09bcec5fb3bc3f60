#!/usr/bin/python3 -B
"""check_files: one table and one set of JSON lines, saved in the ways that editors, spreadsheets and shells know. Each file is
loaded as the clean one is, or refused with the cause and the line; nothing of it is stored wrong.

SPDX-License-Identifier: MPL-2.0
"""
import base64
import contextlib
import csv
import io
import itertools
import json
import os
import re
import subprocess
import sys
import tempfile
import time

BUILD = os.environ.get("ZGRID_BUILD", ".")
PAIRS = "name\tAnna\ncity\tK\u00f6ln\n"
TABLE = "key\tvalue\n" + PAIRS
LINES = '{"key":"name","value":"Anna"}\n{"key":"city","value":"K\u00f6ln"}\n'
CSV = "key,value\nname,Anna\ncity,K\u00f6ln\n"
CLEAN = {b"name": b"Anna", b"city": "K\u00f6ln".encode()}
NUMBERS = itertools.count()
MARK = b"\xef\xbb\xbf"


def windows(text):
    return text.replace("\n", "\r\n")


#  Files that say the same as the clean one
SAME = [
    MARK + MARK + TABLE.encode(),
    TABLE[:20].encode() + MARK + (TABLE[:10] + TABLE[20:]).encode(),  # Two files put together
    TABLE.encode("utf-32"),
    TABLE.replace("Anna\n", "Anna\r\n").encode(),
    b"\xff\xfe" + windows(TABLE).encode("utf-16-le"),
    b"\xfe\xff" + TABLE.encode("utf-16-be"),
    TABLE.encode() + b"\t\n  \n",
    windows(TABLE).encode() + b"\x1a",
    TABLE.replace("\n", "\r").encode()[:-1],
    windows(TABLE).encode()[:-1],
    b"\xff\xfe" + windows(LINES).encode("utf-16-le"),
    MARK + LINES.encode() + b"  \n\r\n",
    LINES.encode()[:30] + MARK + LINES.encode()[30:],
    LINES.replace("}\n{", "}\r\n{").encode(),
    windows("sep=\t\n" + TABLE).encode(),
    TABLE.replace("\n", "\t\t\r\n").encode(),    # Other rows have more columns
    TABLE.replace("\n", "\r\r\n").encode(),      # Converted twice
    windows("Key\tValue\n" + PAIRS).encode(),
    windows("People\n\nKey\tValue\n" + PAIRS).encode(),
    CSV.encode(),
    MARK + windows("sep=;\nPeople, all;\n;\n" + CSV.replace(",", ";")).encode() + b"\x1a",
    windows(CSV).encode("utf-16"),
    CSV.replace(",", ", ").replace("\n", "\r").encode(),
    CSV.replace("\ncity", "\n\ufeffkey,value\ncity").encode(),  # Two files put together
    '"Value","Key"\n"Anna","name"\nK\u00f6ln,city'.encode(),
]
#  What is refused: the file, and the line and cause that are told. What else is in it may be loaded
TOLD = [
    (TABLE.encode("latin-1"), 3, "not valid UTF-8"),
    (windows(TABLE).encode("latin-1"), 3, "not valid UTF-8"),
    (LINES.encode("latin-1"), 2, "save the file as UTF-8"),
    (TABLE.replace("\n", "\r").encode("mac_roman"), 3, "not valid UTF-8"),
    (TABLE.encode("utf-16")[:-3], 3, "in the middle of a character"),
    (b"key\tvalue\r\n\tAnna\r\n", 2, "key before the tab"),
    (CSV.encode("cp1252"), 3, "--encoding windows-1252"),
    (CSV.replace("Anna", "Anna, Eve").encode(), 2, "put quotes around"),
    (CSV.replace("Anna", '"Anna').encode(), 2, "no closing quote"),
    (CSV.replace("Anna", '"An\\"na"').encode(), 2, "text follows a closing quote"),
    (CSV.replace("name", "").encode(), 2, "key is empty"),
    ((CSV + "(2 rows)\n").encode(), 4, "only 1 of the table's 2 columns"),
    (b'{"key":"name","value":null}\n', 1, "value is null"),
    (b'{"key":["name"],"value":"Anna"}\n', 1, "key must be a string or a number"),
    (b'{"id":"name","value":"Anna"}\n', 1, "--key-column"),
    (b'[{"key":"name","value":"Anna"}]\n', 1, "one entry on each line"),
    (b'{"key":"name","value":"Anna"},\n{"key":"city","value":"x"}\n', 1, "without commas"),
    (TABLE.encode() + b'{"key":"name","value":"Eve"}\n', 4, "--format jsonl"),
]
#  Files of which nothing is loaded, with the line and the cause that are reported
REJECTED = [
    (TABLE.encode("utf-16-le"), 1, "byte order mark"),
    (LINES.encode("utf-16-be"), 1, "byte order mark"),
    ("\u043a\u043b\u044e\u0447\t\u0434\u0432\u0430\n\u0442\u0440\u0438\t1\n".encode("utf-16-be"), 1, "byte order mark"),
    (TABLE.encode() + b"a\tb\0\n", 4, "NUL byte"),
    (PAIRS.encode(), 1, "--header"),
    (b"city,people\nRome,2748109\n", 1, "--header"),
    (("People\t\n" + PAIRS).encode(), 2, "--header"),
    (TABLE.encode() + b'a\t"b\nc"\n', 4, "line breaks"),
    (TABLE.encode() + b'"a\nb"\tc\n', 4, "line breaks"),
    (TABLE.encode() + b'a\t"b, c"\n', 4, "--quotes"),
    (TABLE.encode() + b"a\tb\tc\n", 4, "--format tsv"),
    (b"# Broker\nNAME=a\n", 1, "man zgrid"),
    (b"HOSTS=a,b\nZONES=x,y\n", 1, "--header"),
]


@contextlib.contextmanager
def server(*flags):
    """Runs a standalone node, and yields its endpoint."""
    with subprocess.Popen([BUILD + "/zgridd", "--client", "tcp://127.0.0.1:0", *flags], stdout=subprocess.PIPE,
                          stderr=subprocess.DEVNULL, text=True) as process:
        try:
            yield process.stdout.readline().split()[1].split("=", 1)[1]
        finally:
            process.kill()


def tool(endpoint, *words, data=b""):
    return subprocess.run([BUILD + "/zgrid", "-s", endpoint, *words], input=data, capture_output=True, timeout=60, check=False)


def entries(endpoint, name):
    found = {}
    for line in tool(endpoint, "--map", name, "dump").stdout.splitlines():
        entry = json.loads(line)
        key, value = (entry[word].encode() if word in entry else base64.b64decode(entry[word + "64"])
                      for word in ("key", "value"))
        found[key] = value
    return found


def check_same(endpoint):
    for number, data in enumerate(SAME):
        name = "same%d" % number
        done = tool(endpoint, "--map", name, "load", "-", data=data)
        assert (done.returncode, entries(endpoint, name)) == (0, CLEAN), (data, done.stderr, entries(endpoint, name))


def check_told(endpoint):
    with tempfile.TemporaryDirectory() as folder:
        path = folder + "/table"
        for number, (data, line, cause) in enumerate(TOLD):
            name = "told%d" % number
            with open(path, "wb") as file:
                file.write(data)
            done = tool(endpoint, "--map", name, "load", path)
            first = next(line for line in done.stderr.decode().splitlines() if "header row" not in line)
            assert done.returncode == 6 and first.startswith("%s:%d: " % (path, line)) and cause in first, (data, first)
            assert (b"rest of the file was not loaded" in done.stderr) == ("middle of a character" in cause), done.stderr
            wrong = {key: value for key, value in entries(endpoint, name).items()
                     if (key, value) not in (*CLEAN.items(), (b"city", b"x"))}
            assert not wrong, (data, wrong)


def load(endpoint, data, *words, code=0):
    """Loads a file into a new map, and returns its entries and the messages."""
    name = "load%d" % next(NUMBERS)
    done = tool(endpoint, "--map", name, "load", "-", *words, data=data)
    assert done.returncode == code, (data[:200], words, done.stderr)
    return entries(endpoint, name), done.stderr.decode()


def check_rejected(endpoint):
    for data, line, cause in REJECTED:
        for variant in (data,) if b"\0" in data else (data, MARK + data.replace(b"\n", b"\r\n")):
            found, said = load(endpoint, variant, code=2)
            assert not found and "stdin:%d: " % line in said and cause in said and "nothing was loaded" in said, (variant, said)


def check_headers(endpoint):
    """--header settles whether the first row is an entry."""
    for data in b"red,apple\nblue,sky\n", b"red\tapple\nblue\tsky\n":
        for answer, keys in ("yes", {b"blue"}), ("no", {b"red", b"blue"}):
            found, said = load(endpoint, data, "--header", answer)
            assert found.keys() == keys and len(said.splitlines()) == 1, said
    assert load(endpoint, TABLE.encode("utf-16-le"), "--encoding", "UTF-16LE")[0] == CLEAN


def check_recipe(endpoint: str) -> None:
    """The manual's command converts a JSON object of settings."""
    with open(os.path.join(os.environ.get("ZGRID_SOURCE", "."), "doc", "operations.md"), encoding="utf-8") as file:
        program = re.findall(r"python3 -c '(.*?)' < settings.json", file.read(), re.S)[0]
    settings = '{"id": 9007199254740993, "debug": false, "city": "K\u00f6ln", "db": {"port": 1}}'.encode()
    assert not load(endpoint, settings, code=6)[0]
    lines = subprocess.run([sys.executable, "-c", program], input=settings, stdout=subprocess.PIPE, timeout=60, check=True).stdout
    assert load(endpoint, lines)[0] == {b"id": b"9007199254740993", b"debug": b"false", b"city": CLEAN[b"city"],
                                        b"db": b'{"port": 1}'}


def check_columns(endpoint):
    table = 'Stock list;;\nSKU;Name;Preis \u20ac\n007;"Chair; ""oak""\nlarge";1,50\n008;Lamp;1,50\n'.encode("cp1252")
    encoding = "--encoding", "windows-1252"
    found, said = load(endpoint, table, *encoding, "--key-column", "id", code=2)
    assert not found and "there is no column" in said and '"SKU", "Name", "Preis \u20ac"' in said, said
    found, _ = load(endpoint, table, *encoding, "--key-column", "sku")
    assert json.loads(found[b"007"]) == {"SKU": "007", "Name": 'Chair; "oak"\nlarge', "Preis \u20ac": "1,50"}, found
    found, said = load(endpoint, table, *encoding, "--key-column", "3", "--value-column", "Name", code=6)
    assert found == {b"1,50": b"Lamp"} and "stdin:5: this row repeats an earlier key" in said, said
    assert load(endpoint, table, *encoding, "--key-column", "3", "--value-column", "Name", "--allow-duplicates")[0] == found
    found, said = load(endpoint, b"key,value,note\na,b,c\n", code=2)
    assert not found and "1 other column" in said and "--value-column" in said, said
    assert load(endpoint, b'Value,Note,Key\nb,"a ""b"",\nc",a', "--value-column", "value")[0] == {b"a": b"b"}
    assert not load(endpoint, b'{"key":"a","value":"b"}', "--header", "yes", code=2)[0]
    assert "unknown encoding" in load(endpoint, table, "--encoding", "none", code=2)[1]
    assert "workbook" in load(endpoint, b"PK\3\4\0\0", code=2)[1]


def check_json_values(endpoint):
    """Values that are not strings are stored as they are written."""
    values = [b"1.10", b"123456789012345678901234567890", b"true", b'{"a": [1, "},\\"", {"b": null}]}']
    lines = b"".join(b'{ "value" : %s , "key":%d}\n' % (value, number) for number, value in enumerate(values))
    assert load(endpoint, lines)[0] == {b"%d" % number: value for number, value in enumerate(values)}
    line = b'{"id":7,"name":"Anna"}'
    assert load(endpoint, line, "--key-column", "id")[0] == {b"7": line}
    assert load(endpoint, line, "--key-column", "name", "--value-column", "id")[0] == {b"Anna": b"7"}


def check_csv_dump(endpoint):
    """A CSV dump holds no formulas and loads back exactly, even if a row is longer than the sample."""
    texts = [b"", b"=1+1", b"+x", b"-5", b"@a", b"\tb", b"'c", b"007", b"key", b" ", b'a,"b";\r\nc\r', MARK, b"\xfb\0"]
    wanted = {text: text for text in texts} | {b"long": b'line,\n"' * 100000}
    lines = "".join(json.dumps({"key64": base64.b64encode(key).decode(), "value64": base64.b64encode(value).decode(),
                                "ttl_ms": 9000000 if key == b"key" else -1}) + "\n" for key, value in wanted.items())
    assert tool(endpoint, "--map", "sheet", "load", "-", data=lines.encode()).returncode == 0
    dump = tool(endpoint, "--map", "sheet", "dump", "--format", "csv").stdout
    csv.field_size_limit(len(dump))
    rows = list(csv.reader(io.StringIO(dump.decode("utf-8-sig"), newline="")))
    assert len(rows) == len(wanted) + 1 and not any(cell.startswith(tuple("=+-@\t\r0")) for row in rows for cell in row)
    assert tool(endpoint, "--map", "sheet2", "load", "-", data=dump).returncode == 0
    assert entries(endpoint, "sheet2") == wanted
    assert 0 < int(tool(endpoint, "--map", "sheet2", "ttl", "key").stdout) <= 9000000
    assert load(endpoint, b"key,value\n'a,'b\n")[0] == {b"'a": b"'b"}, "only a dump's apostrophes are removed"


def json_lines(*lines):
    return "".join(json.dumps(line) + "\n" for line in lines).encode()


def check_round_trip(endpoint):
    """Each format of dump preserves every byte, and a value that looks like a table does not confuse the loader."""
    samples = [form % bytes([byte]) for byte in range(256) for form in (b"%s", b"%sa", b"a%s")]
    samples += [MARK, b"\xff\xfe", b"sep=;", b"key,value,ttl_ms,key64,value64"]
    for wanted in {text: text for text in samples}, *({b"k": b"\na%sb" % separator * 200} for separator in (b"\t", b";", b"|")):
        name = "source%d" % next(NUMBERS)
        lines = json_lines(*({"key64": base64.b64encode(key).decode(), "value64": base64.b64encode(value).decode()}
                             for key, value in wanted.items()))
        assert tool(endpoint, "--map", name, "load", "-", data=lines).returncode == 0
        for form in "jsonl", "csv":
            assert load(endpoint, tool(endpoint, "--map", name, "dump", "--format", form).stdout)[0] == wanted, form


def dumped(endpoint, name):
    done = tool(endpoint, "--map", name, "dump")
    assert done.returncode == 0, done.stderr
    return sorted(map(json.loads, done.stdout.splitlines()), key=lambda line: (line["key"], line.get("part", 0)))


def check_collections(endpoint):
    binary = {"base64": "/wA="}
    small = [{"key": "empty", "type": "stream", "elements": [], "last_id": "0-0"},
             {"key": "hash", "type": "hash", "elements": [[binary, ""]]},
             {"key": "list", "type": "list", "elements": ["b", binary, "b", "K\u00f6ln\0"]},
             {"key": "set", "type": "set", "elements": ["a"]},
             {"key": "stream", "type": "stream", "elements": [["1-0", "a", binary], ["1-1", "a", "1", "a", "2"]],
              "last_id": "18446744073709551615-1"},
             {"key": "text", "value": "plain"},
             {"key": "zset", "type": "zset", "elements": [["a", "-inf"], ["b", "0.1"], ["c", "0.30000000000000004"]]}]
    assert tool(endpoint, "--map", "types", "load", "-", data=json_lines(*small)).returncode == 0
    found = dumped(endpoint, "types")
    found[-1]["elements"].sort()
    assert found == small, found

    done = tool(endpoint, "--map", "types", "dump", "--format", "csv")
    assert done.returncode == 6 and done.stderr.count(b"CSV cannot hold") == 6 and b"plain" in done.stdout, done
    for command in ("get", "--raw"), ("incr",):
        done = tool(endpoint, "--map", "types", *command, "zset")
        assert done.returncode == 5 and b"holds a sorted set" in done.stderr, done
    assert tool(endpoint, "--map", "types", "scan", "h*", "--values").stdout == b"hash\t(hash)\n"
    assert json.loads(tool(endpoint, "--map", "types", "--json", "scan", "h*", "--values").stdout)["type"] == "hash"
    assert tool(endpoint, "--map", "types", "watch", "list", "--count", "1").stdout.endswith(b"  (list)\n")
    event = json.loads(tool(endpoint, "--map", "types", "--json", "watch", "--prefix", "z", "--snapshot", "--count", "1").stdout)
    assert (event["event"], event["type"]) == ("collection", "zset"), event

    large = {"key": "large", "type": "list", "elements": ["%01000d" % number for number in range(2500)], "ttl_ms": 9000000}
    assert tool(endpoint, "--map", "large", "load", "-", data=json_lines(large)).returncode == 0
    assert tool(endpoint, "--map", "large2", "load", "-", data=json_lines(*dumped(endpoint, "large"))).returncode == 0
    found = dumped(endpoint, "large2")
    assert [(line["part"], "more" in line, "ttl_ms" in line) for line in found] \
        == [(1, True, False), (2, True, False), (3, False, True)]
    assert [element for line in found for element in line["elements"]] == large["elements"]


def check_bad_collections(endpoint):
    """An invalid or incomplete collection leaves the old value, and no temporary key."""
    def line(kind, *elements, **fields):
        return {"key": "name", "type": kind, "elements": elements, **fields}

    first, old = line("list", "a", part=1, more=True), {"key": "name", "value": "Anna"}
    for cause, *lines in (("2: the collection that starts here", first),
                          ("2: the collection that starts here", first, line("list", "c", part=3)),
                          ("2: the collection that starts here", first, old, line("list", "b", part=2)),
                          ("2: this collection was not loaded", line("list", "b", part=2, more=True), line("list", part=3)),
                          ("3: ", line("stream", ["2-0", "a", "b"], part=1, more=True),
                           line("stream", ["1-0", "a", "b"], part=2)),
                          ("2: type must be", line("queue", "a")), ("2: element 2: expected a string", line("set", "a", 1)),
                          ("2: element 1: expected [FIELD, VALUE]", line("hash", ["a"])),
                          ("2: element 1: the score", line("zset", ["a", "nan"])),
                          ("2: element 1: expected an ID", line("stream", ["*", "a", "b"])),
                          ("2: last_id must be", line("stream", ["2-0", "a", "b"], last_id="1-0")),
                          ("2: unknown field", line("list", "a", ttl=5)), (None, first, line("list"))):
        done = tool(endpoint, "--map", "bad", "load", "-", data=json_lines(old, *lines))
        said = done.stderr.decode().splitlines()
        assert (done.returncode, len(said)) == ((6, 2) if cause else (0, 1)), (lines, said)
        assert not cause or said[0].startswith("stdin:" + cause), (lines, said)
        assert tool(endpoint, "--map", "bad", "scan", "--values").stdout == b"name\tAnna\n", lines


def check_default_ttl(endpoint):
    """Like a string, a collection without a TTL gets that of the map, whether it is written at once or in pages."""
    assert tool(endpoint, "map", "set", "cache", "ttl", "5h").returncode == 0
    lines = [{"key": "%s%d" % (name, count), "type": "list", "elements": ["x" * 1000] * count, **ttl}
             for name, ttl in (("default", {}), ("own", {"ttl_ms": 3600000})) for count in (1, 200)]
    deadline, hours = time.monotonic() + 60, None
    while hours != {"default1": 5, "default200": 5, "own1": 1, "own200": 1}:  # The setting takes effect a moment later
        assert time.monotonic() < deadline, hours
        assert tool(endpoint, "--map", "cache", "load", "-", data=json_lines(*lines)).returncode == 0
        hours = {line["key"]: round(line.get("ttl_ms", 0) / 3600000) for line in dumped(endpoint, "cache")}


def check_entry_limit(endpoint):
    """A stream counts as one entry, although each of its elements is added by a separate record."""
    assert tool(endpoint, "map", "set", "few", "max_entries", "100", "policy", "none").returncode == 0
    assert tool(endpoint, "--map", "few", "put", "name", "Anna").returncode == 0
    line = {"key": "log", "type": "stream", "elements": [["%d-0" % number, "a", "b"] for number in range(1, 200)]}
    done = tool(endpoint, "--map", "few", "load", "-", data=json_lines(line))
    assert done.returncode == 0, done.stderr


def check_oversized_element():
    """The server refuses the element, and the key keeps its old value."""
    with server("--set", "limits.value_max=1000") as endpoint:
        for kind, element in ("list", "x" * 1001), ("hash", ["a", "x" * 1001]), ("stream", ["1-0", "a", "x" * 1001]):
            done = tool(endpoint, "load", "-", data=json_lines({"key": "name", "value": "Anna"},
                                                               {"key": "name", "type": kind, "elements": [element]}))
            assert done.returncode == 6 and b"limits.value_max" in done.stderr, done
            assert tool(endpoint, "scan", "--values").stdout == b"name\tAnna\n", kind


def check_unused_options(endpoint):
    """A harmless option without effect is reported, and the command still works."""
    with tempfile.TemporaryDirectory() as directory:
        for words, unused in ((["--map", "m", "members"], ["map"]), (["--map", "m", "size"], []),
                              (["--timeout", "9s", "prune", directory, "--dry-run"], ["server", "timeout"]),
                              (["get", "name", "--map", "same0", "--raw", "--json"], ["raw"]),
                              (["--timeout", "8s", "--timeout", "9s", "size"], ["timeout"]),
                              (["--map", "a", "--end-of-defaults", "ping"], []),
                              (["load", "-", "--format", "jsonl", "--header", "no"], [])):
            done = tool(endpoint, *words)
            found = re.findall(r"warning\W+--([a-z0-9]+)", done.stderr.decode())
            assert done.returncode == 0 and found == unused, (words, done)


def check_bytes(endpoint):
    """What a program has written is stored byte for byte, and so is every dump, however it was saved."""
    keep = "--map", "raw", "load", "-", "--header", "no", "--quotes", "keep"
    assert tool(endpoint, *keep, data=b"a\t\x01\r\xff\0\t\nb\t\"x\" y\n").returncode == 0
    assert entries(endpoint, "raw") == {b"a": b"\x01\r\xff\0\t", b"b": b'"x" y'}
    assert tool(endpoint, *keep, data=b'c\t"K\xf6ln\n').returncode == 0
    assert tool(endpoint, "--map", "raw", "put", "d", "-", data=MARK + b"\r\n\t\"\r").returncode == 0
    before, dump = entries(endpoint, "raw"), tool(endpoint, "--map", "raw", "dump").stdout.decode()
    done = tool(endpoint, "put", "large", "-", data=b"x" * 70000000)
    assert done.returncode == 5 and b"limits.value_max" in done.stderr, done.stderr
    assert len(before) == 4 and before[b"c"] == b'"K\xf6ln' and before[b"d"] == MARK + b"\r\n\t\"\r"
    for name, data in ("plain", dump.encode()), ("windows", MARK + windows(dump).encode()), \
                      ("unicode", dump.encode("utf-16")), ("mac", dump.replace("\n", "\r").encode()):
        assert tool(endpoint, "--map", name, "load", "-", data=data).returncode == 0 and entries(endpoint, name) == before, name


def check_no_files(endpoint):
    with tempfile.TemporaryDirectory() as folder:
        handle = os.open(folder, os.O_RDONLY)
        for words in ["load", "-"], ["put", "a", "-"], ["publish", "news"]:
            done = subprocess.run([BUILD + "/zgrid", "-s", endpoint, *words], stdin=handle, capture_output=True, timeout=60,
                                  check=False)
            assert done.returncode and b"stdin: Is a directory" in done.stderr, (words, done)
        os.close(handle)


def check_messages(endpoint):
    """Lines that are published, too; each leaves when it comes, not when the file ends."""
    with subprocess.Popen([BUILD + "/zgrid", "-s", endpoint, "subscribe", "news", "--count", "4"], stdout=subprocess.PIPE,
                          stderr=subprocess.PIPE) as heard:
        heard.stderr.readline()
        done = tool(endpoint, "publish", "news", data="one\n".encode("utf-16-le"))
        assert done.returncode and b"byte order mark" in done.stderr, done
        assert tool(endpoint, "publish", "news", data=MARK + windows("one\ntwo").encode()).returncode == 0
        assert tool(endpoint, "publish", "news", data=windows("K\u00f6ln\n").encode("utf-16")).returncode == 0
        with subprocess.Popen([BUILD + "/zgrid", "-s", endpoint, "publish", "news"], stdin=subprocess.PIPE,
                              stdout=subprocess.DEVNULL) as speaker:
            speaker.stdin.write(b"live\n")
            speaker.stdin.flush()
            said = heard.stdout.read().decode().split()
        assert said == ["news", "one", "news", "two", "news", "K\u00f6ln", "news", "live"], said


def main():
    with server() as endpoint:
        check_same(endpoint)
        check_told(endpoint)
        check_headers(endpoint)
        check_rejected(endpoint)
        check_recipe(endpoint)
        check_columns(endpoint)
        check_json_values(endpoint)
        check_csv_dump(endpoint)
        check_round_trip(endpoint)
        check_collections(endpoint)
        check_bad_collections(endpoint)
        check_default_ttl(endpoint)
        check_entry_limit(endpoint)
        check_unused_options(endpoint)
        check_bytes(endpoint)
        check_messages(endpoint)
        check_no_files(endpoint)
    check_oversized_element()


if __name__ == "__main__":
    sys.exit(main())
