#!/bin/sh
#  check-interface.sh: fails if a part of the public interface is missing or has changed. The snapshot in
#  interface.txt has a line for each C function and type, status, operation, option, setting, statistic,
#  event, HTTP route, Redis command, command and flag of the tools, and name in the API of the four other
#  clients. Additions are allowed. Runs in the build directory.
#    check-interface.sh --update   rewrites the snapshot from this build; review the diff before you commit it
#  SPDX-License-Identifier: MPL-2.0
srcdir=${srcdir:-.}
core=$srcdir/src/core
snapshot=$srcdir/tools/interface.txt

#  entries NAME FILE FIELDS: the first fields of the entries of a list, with their numbers where these are
#  public too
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

#  Prints the operations and options that only members send to each other, in the form that `entries` does.
#  Three options in OPT_INTERNAL are public too, because the protocol reference describes them for clients.
internal ()
{
    sed -n 's/^OP (\([A-Z_]*\), \([0-9]*\),.*TRAIT_INTERNAL.*/OP \1 \2/p' "$(find "$core" -name op.def)"
    sed -n '/^#define OPT_INTERNAL/,/[^\\]$/p' "$(find "$core" -name op_options.h)" \
        | grep -oE 'OPT_[a-z_]+' | grep -vxE 'OPT_(after|park|ticket)' | sed 's/^OPT_/OPTION /'
}

list ()
{
    entries STATUS "$srcdir/include/zgrid_status.def" 2
    entries OP "$(find "$core" -name op.def)" 2
    entries OPTION "$(find "$core" -name option.def)" 1
    entries SETTING "$(find "$core" -name setting.def)" 2
    entries STAT "$(find "$core" -name stat.def)" 2
    entries STAT "$(find "$core" -name gateway_stat.def)" 2 | sed 's/^STAT/GATEWAY/'
    entries COLUMN "$(find "$core" -name stats_table.def)" 2
    entries EVENT "$(find "$core" -name event.def)" 2
    entries KEY_EVENT "$(find "$core" -name key_event.def)" 2
    entries MAP_SETTING "$(find "$core" -name map_setting.def)" 2
    entries COMMAND "$(find "$core" -name command.def)" 2 | awk '{ print "REDIS", $3 }'
    entries STAT "$(find "$core" -name http_stat.def)" 2 | sed 's/^STAT/HTTP_STAT/'
    entries PAGE "$(find "$core" -name page.def)" 1
    entries FINDING "$(find "$core" -name finding.def)" 2 | sed 's/ [A-Z_]* / /'
    entries RIGHT "$(find "$core" -name right.def)" 3
    entries INFO_SECTION "$(find "$core" -name info_section.def)" 2
    #  Functions, each on one line
    cat "$srcdir"/include/*.h | sed 's|//.*||; /^#/d; s|/\*.*\*/||' | tr -s ' \n\t' ' ' \
        | tr ';{}' '\n\n\n' | sed -n 's/.*ZGRID_EXPORT *//; /^ *[a-z].*zgrid_[a-z0-9_]* (.*)/p' \
        | sed 's/^ */FUNCTION /; s/ *$//; / = /d'
    for program in zgrid zgridd zgrid-bench; do
        if [ $program = zgrid ]; then ./zgrid help all; else "./$program" --help; fi \
            | grep -oE -- '--[a-z][a-z0-9-]*' | sed "s/^/FLAG $program /"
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
if [ $# -gt 0 ] && [ "$*" != --update ]; then
    echo "usage: check-interface.sh [--update]"
    exit 2
fi
for program in zgrid zgridd zgrid-bench; do
    if [ ! -x "$program" ]; then
        echo "cannot find ./$program; run this in the build directory, after make"
        exit 1
    fi
done

found=$(list | grep -vxF "$(internal)" | LC_ALL=C sort -u)
if [ "$1" = --update ]; then
    printf '%s\n' "$found" > "$snapshot"
    exit
fi
if [ ! -f "$snapshot" ] || [ "$(grep -c . "$snapshot")" -lt 300 ]; then
    echo "nothing to look at: $snapshot"
    exit 1
fi
missing=$(printf '%s\n' "$found" | awk '
    NR == FNR { offered[$0]; next }
    !($0 in offered)' - "$snapshot") || exit 1
if [ -n "$missing" ]; then
    echo "these parts of the public interface are missing or have changed:"
    printf '%s\n' "$missing"
    echo "restore them, or run check-interface.sh --update and describe the change in the changelog"
    exit 1
fi
