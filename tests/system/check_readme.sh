#!/bin/sh
#  check_readme: README.md stays short, and doc/install.md lists every package that a build needs.
#  check_guides.py runs the examples, and check_links.py follows the links.
#  SPDX-License-Identifier: MPL-2.0
. "${ZGRID_SOURCE:-.}/tests/system/zgridd.sh"
is "README.md has at most 650 words" yes "$([ "$(wc -w < "$ZGRID_SOURCE/README.md")" -le 650 ] && echo yes)"

. "$ZGRID_SOURCE/tools/steps.sh"
list=$(sed -n '/apt-get install/,/[^\\]$/p' "$ZGRID_SOURCE/doc/install.md" | tr -d '\\' | tr -s ' \n' '  ')
for package in $(cd "$folder" && build_packages); do
    is "install.md lists $package" yes "$(case " $list " in *" $package "*) echo yes ;; esac)"
done
sum_up
