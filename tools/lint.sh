#!/bin/sh
#  lint.sh: runs the source checks that concern the changed files, for `make lint`. A file counts as changed
#  if it is untracked or differs from the commit where this branch left BASE. BASE defaults to the branch's
#  upstream, or else to main. ZGRID_BUILD is a configured build directory.
#  SPDX-License-Identifier: MPL-2.0
ZGRID_BUILD=$(cd "${ZGRID_BUILD:-.}" && pwd) || exit 1
cd "${srcdir:-.}" || exit 1
export ZGRID_BUILD ZGRID_SOURCE="$PWD" srcdir="$PWD"
#  Once ./runtests has installed the linters, use the same releases as it does.
[ ! -f build/venv/installed ] || export TEST_PYTHON="${TEST_PYTHON:-$PWD/build/venv/bin/python3}"

if [ -z "$BASE" ]; then
    for BASE in '@{upstream}' main HEAD; do
        git rev-parse --quiet --verify "$BASE" > /dev/null 2>&1 && break
    done
fi
if ! fork=$(git merge-base "$BASE" HEAD); then
    echo "cannot find the changed files: run this in a git checkout, with BASE set to one of its commits"
    exit 1
fi
changed=$(git diff --name-only --no-renames "$fork" && git ls-files --others --exclude-standard) || exit 1
if [ -z "$changed" ]; then
    echo "no file differs from $BASE; to compare with another commit, run: make lint BASE=COMMIT"
    exit 0
fi
#  A deleted file can break a check of the whole tree, but it cannot be passed to a tool
existing=$(for file in $changed; do [ ! -f "$file" ] || echo "$file"; done)

logs=$(mktemp -d) || exit 1
trap 'rm -rf "$logs"' EXIT

#  start CHECK [FILE...]: runs the check in the background. Its log is kept only if it fails or is skipped.
start ()
{
    log=$logs/${1##*/}
    case $1 in
    *.py) set -- "${TEST_PYTHON:-/usr/bin/python3}" -B "$@" ;;
    esac
    { "$@" > "$log" 2>&1 && rm "$log"; } &
}

#  on_files CHECK FILES: starts the check on these files, if there are any
on_files ()
{
    #  shellcheck disable=SC2086
    [ -z "$2" ] || start "$1" $2
}

#  if_changed PATTERN CHECK: starts a check of the whole tree, if the path of a changed file matches
if_changed ()
{
    if echo "$changed" | grep -qE "$1"; then
        start "$2"
    fi
}

sources=$(echo "$existing" | grep -E '^(src|tests|examples|bench|tools)/.*\.c$')
on_files tools/check-tidy.sh "$(echo "$sources" | grep -vxFf tools/lint-exempt.txt)"
on_files tools/check-format.sh "$(echo "$sources" | grep -v '^tools/')"
on_files tools/check-scripts.sh "$existing"
start tools/check-sizes.sh
start tools/check-words.sh
start tools/check-tree.sh
start tools/check-levels.sh
start tests/system/check_links.py
if_changed '^src/.*\.[ch]$' tools/check-types.sh
if_changed '^src/.*\.([ch]|def)$|^tools/circles\.txt$' tools/check-circles.py
if_changed '^src/(actors|client/actors|node)/|^include/zgrid_czmq' tools/check-actors.py
if_changed '^src/core/monitoring/http/.*\.(html|css|js)$' tools/check-page.py
if_changed '^clients/.*\.(py|go|java|js|ts)$' tests/system/check_client_sources.sh
if_changed '^clients/|/(op|zgrid_status)\.def$' tools/check-client-tables.py
if_changed '^clients/python/|^tools/check-blocking-client' tools/check-blocking-client.py
if_changed '^(README|doc/benchmarks)\.md$|^bench/' tools/check-figures.py
if_changed '^examples/(cpp|perl|ruby|rust)/' tools/check-examples.sh
cd "$ZGRID_BUILD" || exit 1
if_changed '^include/' "$srcdir/tools/check-headers.sh"
wait

failed=0
for log in "$logs"/*; do
    [ -f "$log" ] || continue
    echo "---- ${log##*/} failed"
    cat "$log"
    failed=$((failed + 1))
done
echo "changed files: $(echo "$changed" | wc -l); failed checks: $failed"
[ $failed -eq 0 ]
