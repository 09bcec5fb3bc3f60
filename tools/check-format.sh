#!/bin/sh
#  check-format.sh [--fix] [FILE.c...]: the given .c files, or all of them, are formatted as clang-format 14
#  would format them. `make format` fixes them. Headers are skipped, because they are indented by hand.
#  SPDX-License-Identifier: MPL-2.0
srcdir=${srcdir:-.}
tool=${CLANG_FORMAT:-clang-format-14}
command -v "$tool" >/dev/null 2>&1 || tool=clang-format
if ! "$tool" --version 2>/dev/null | grep -q 'version 14\.'; then
    echo "clang-format 14 is not installed"
    exit 77
fi
cd "$srcdir" || exit 1
mode="--dry-run -Werror"
if [ "$1" = --fix ]; then
    mode=-i
    shift
fi
files=$*
if [ $# -eq 0 ]; then
    files=$(find src tests examples bench -type f -name '*.c')
    if [ "$(echo "$files" | wc -l)" -lt 20 ]; then
        echo "nothing to look at"
        exit 1
    fi
fi
#  shellcheck disable=SC2086
exec "$tool" --style=file $mode $files
