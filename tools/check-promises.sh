#!/bin/sh
#  check-promises.sh: everything that an earlier release offered is still there: C functions and types,
#  statuses, operations, options, settings, statistics, events, HTTP routes, Redis commands, the commands and
#  flags of the tools, and the public API of the four other clients. Each line of promises.txt is a promise,
#  preceded by the first release that made it. Additions are allowed. Runs in the build directory.
#    check-promises.sh --add RELEASE   appends what this build offers and no earlier release did
#  SPDX-License-Identifier: MPL-2.0
srcdir=${srcdir:-.}

#  entries NAME FILE FIELDS: the first fields of the entries of a list, with their numbers where these are a
#  part of the promise
entries ()
{
    [ -f "$2" ] || { echo "no list $2" >&2; return; }
    sed -n "s/^$1 *(\(.*\)/\1/p" "$2" | awk -F', *' -v kind="$1" -v fields="$3" '{
        line = kind
        for (at = 1; at <= fields; at++)
            line = line " " $at
        sub (/[ )]*$/, "", line)
        print line
    }'
}

list ()
{
    core=$srcdir/src/core
    entries STATUS "$srcdir/include/zgrid_status.def" 2
    entries OP "$(find "$core" -name op.def)" 2
    entries OPTION "$(find "$core" -name option.def)" 1
    entries SETTING "$(find "$core" -name setting.def)" 2
    entries STAT "$(find "$core" -name stat.def)" 2
    entries STAT "$(find "$core" -name gateway_stat.def)" 2 | sed 's/^STAT/GATEWAY/'
    entries COLUMN "$(find "$core" -name 'sheet.def' -o -name stats_table.def)" 2
    entries EVENT "$(find "$core" -name event.def)" 2
    entries KEY_EVENT "$(find "$core" -name key_event.def)" 2
    entries PEER "$(find "$core" -name peer.def)" 2
    entries MAP_SETTING "$(find "$core" -name map_setting.def)" 2
    entries COMMAND "$(find "$core" -name command.def)" 2 | awk '{ print "REDIS", $3 }'
    entries STAT "$(find "$core" -name http_stat.def)" 2 | sed 's/^STAT/HTTP_STAT/'
    entries PAGE "$(find "$core" -name page.def)" 1
    entries FINDING "$(find "$core" -name finding.def)" 2 | sed 's/ [A-Z_]* / /'
    entries RIGHT "$(find "$core" -name right.def)" 3
    entries VIEW_FIELD "$(find "$core" -name view_field.def)" 3
    entries INFO_SECTION "$(find "$core" -name info_section.def)" 2
    #  Functions, each on one line
    cat "$srcdir"/include/*.h | sed 's|//.*||; /^#/d; s|/\*.*\*/||' | tr -s ' \n\t' ' ' \
        | tr ';{}' '\n\n\n' | sed -n 's/.*ZGRID_EXPORT *//; /^ *[a-z].*zgrid_[a-z0-9_]* (.*)/p' \
        | sed 's/^ */FUNCTION /; s/ *$//; / = /d'
    for program in zgrid zgridd zgrid-bench; do
        "./$program" --help | grep -oE -- '--[a-z][a-z0-9-]*' | sed "s/^/FLAG $program /"
    done
    #  The commands of the tool, and the flags that each of them accepts
    for command in $(./zgrid complete 'zgrid ' | cut -f 1); do
        echo "TOOL $command"
        ./zgrid "$command" --help | grep -oE '^ +--[a-z0-9-]+' \
            | awk -v command="$command" '{ print "TOOL", command, $1; print "FLAG zgrid", $1 }'
    done
    "$python" -B "${0%/*}/list-api.py" "$srcdir"
}

python=${TEST_PYTHON:-/usr/bin/python3}
if [ ! -x "$python" ]; then
    echo "Python 3 is not installed"
    exit 77
fi
promises=$srcdir/tools/promises.txt
if [ ! -f "$promises" ] || [ "$(grep -c . "$promises")" -lt 300 ]; then
    echo "nothing to look at: $promises"
    exit 1
fi
if [ $# -gt 0 ] && ! echo "$*" | grep -qxE -- '--add [0-9]+\.[0-9]+'; then
    echo "usage: check-promises.sh [--add MAJOR.MINOR]"
    exit 2
fi

found=$(list | LC_ALL=C sort -u)
missing=$(printf '%s\n' "$found" | awk '
    NR == FNR { offered[$0]; next }
    !(substr ($0, length ($1) + 2) in offered)' - "$promises") || exit 1
if [ -n "$missing" ]; then
    echo "these are missing or changed, although the release that begins each line offered them:"
    printf '%s\n' "$missing"
    exit 1
fi
if [ "$1" = --add ]; then
    added=$(printf '%s\n' "$found" | awk -v release="$2" '
        NR == FNR { promised[substr ($0, length ($1) + 2)]; next }
        !($0 in promised) { print release, $0 }' "$promises" -) || exit 1
    [ -z "$added" ] || printf '%s\n' "$added" >> "$promises"
fi
