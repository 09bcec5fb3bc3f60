#!/bin/sh
#  check-scripts.sh [FILE...]: shellcheck has no warnings about the shell scripts, and flake8 none about the
#  Python files (a call may have a space before its parentheses, as in C). Python files that are neither tests
#  nor listed in lint-exempt.txt must also pass `mypy --strict`. With arguments, it checks only the scripts
#  among them. tests/system/check_client_sources.sh checks the clients, including the Python client's types.
#  SPDX-License-Identifier: MPL-2.0
cd "${srcdir:-.}" || exit 1
python=${TEST_PYTHON:-/usr/bin/python3}
failed=0
missing=
directories="src tests examples bench tools packaging clients doc"
#  shellcheck disable=SC2086
{
    shells=$(find $directories -type f -name '*.sh' && printf '%s\n' quickstart runtests autogen.sh \
        check-promise)
    #  Scripts without a suffix are recognized by their first line
    scripts=$(find $directories -type f -perm -u+x ! -name '*.*' \
        -exec awk 'FNR == 1 && /^#!.*python/ { print FILENAME }' {} + | grep -vxFf tools/lint-exempt.txt)
    pythons=$(find $directories -type f -name '*.py' && echo "$scripts")
}
if [ "$(echo "$shells" | wc -l)" -lt 10 ] || [ "$(echo "$pythons" | wc -l)" -lt 10 ]; then
    echo "nothing to look at"
    exit 1
fi
if [ $# -gt 0 ]; then
    chosen=$(printf '%s\n' "$@")
    shells=$(echo "$shells" | grep -xF "$chosen")
    pythons=$(echo "$pythons" | grep -xF "$chosen")
fi
typed=$(echo "$pythons" | grep -vE '(^|/)tests/|^clients/python/zgrid/' | grep -vxFf tools/lint-exempt.txt)

#  installed NAME COMMAND...: whether the command runs. If it does not, the tool is recorded as missing.
installed ()
{
    name=$1
    shift
    "$@" > /dev/null 2>&1 || { missing="$missing $name"; return 1; }
}

#  shellcheck disable=SC2086
if [ -n "$shells" ] && installed shellcheck command -v shellcheck; then
    shellcheck -x -S warning $shells || failed=1
fi
#  shellcheck disable=SC2086
if [ -n "$pythons" ] && installed flake8 $python -c 'import flake8'; then
    $python -m flake8 --isolated --max-line-length 130 --extend-ignore E203,E211 $pythons || failed=1
fi
if [ -n "$typed" ] && installed mypy $python -c 'import mypy'; then
    cache=$(mktemp -d) || exit 1
    trap 'rm -rf "$cache"' EXIT
    #  Each directory is checked separately, because scripts in different ones may have the same name. mypy
    #  gives all scripts without a suffix the same name, unless it treats them as modules. Debian's mypy
    #  reports libraries without stubs in spite of --ignore-missing-imports, so that error is disabled.
    for directory in $(echo "$typed" | sed 's|/[^/]*$||' | sort -u); do
        echo "$typed" | grep -x "$directory/[^/]*" | MYPYPATH=clients/python xargs $python -m mypy --strict \
            --scripts-are-modules --follow-imports=silent --ignore-missing-imports \
            --disable-error-code=import --cache-dir="$cache" || failed=1
    done
fi
[ -z "$missing" ] || echo "not installed:$missing"
[ $failed = 0 ] || exit 1
[ -z "$missing" ] || exit 77
