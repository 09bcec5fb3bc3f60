#!/bin/sh
#  check_docs: the generated parts of the documents are what print-tables makes now; every table that it
#  knows stands in one of them. Run in the build folder, with srcdir set. `make doc` repairs.
#  SPDX-License-Identifier: MPL-2.0
set -u
top=${srcdir:-.}
pages=$top/doc/reference
print=tools/print-tables
work=$(mktemp -d) || exit 99
trap 'rm -rf "$work"' EXIT
bad=0

fail ()
{
    echo "FAIL: $*"
    bad=1
}

for file in protocol protocol-admin redis redis-scripts settings statistics; do
    if ! "$print" "$pages/$file.md" > "$work/$file.md"; then
        fail "print-tables cannot read doc/reference/$file.md"
    elif ! diff -u "$pages/$file.md" "$work/$file.md"; then
        fail "doc/reference/$file.md is out of date: run make doc"
    fi
done

rules=packaging/prometheus/zgrid.yml
internals=doc/dev/protocol-internals.md
for file in $rules $internals; do
    "$print" "$top/$file" | diff -u "$top/$file" - || fail "$file is out of date: run make doc"
done

count=0
for table in $("$print" --list); do
    count=$((count + 1))
    grep -qx "[ #]*<!-- table $table -->" "$work/protocol.md" "$work/protocol-admin.md" "$work/redis.md" \
        "$work/redis-scripts.md" "$work/settings.md" "$work/statistics.md" "$top/$rules" "$top/$internals" \
        || fail "no document has the table $table"
done
[ "$count" -ge 7 ] || fail "print-tables --list names $count tables only"

#  The comparison itself: a document with one figure changed must not pass, nor one without tables
sed '/^| `storage.actors`/s/| `0` |/| `7` |/' "$pages/settings.md" > "$work/wrong.md"
cmp -s "$pages/settings.md" "$work/wrong.md" && fail "the wrong document is not wrong"
"$print" "$work/wrong.md" | cmp -s - "$work/wrong.md" && fail "a wrong default was not noticed"
echo "no table" > "$work/none.md"
"$print" "$work/none.md" > /dev/null 2>&1 && fail "a document without tables was taken"

exit $bad
