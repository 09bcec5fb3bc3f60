#!/bin/sh
#  check_mutants.sh [RULE...]: disables each protocol rule in turn, and expects the simulator to notice.
#  SPDX-License-Identifier: MPL-2.0
if [ "${ZG_SANITIZER:-no}" != no ]; then
    echo "left to builds without sanitizers"
    exit 77
fi
list=$ZGRID_SOURCE/tests/sim/mutants.txt
jobs=$(getconf _NPROCESSORS_ONLN 2>/dev/null || echo 2)
rules=${*:-$(sed -n 's/^RULE (\([a-z_]*\),.*/\1/p' "$ZGRID_SOURCE/src/core/base/fault_rule.def")}
caught=0
missed=0
for rule in $rules; do
    grep -q "^#  redundant: $rule\$" "$list" && continue
    options=$(sed -n "s/^$rule //p" "$list")
    #  shellcheck disable=SC2086
    output=$("$ZGRID_BUILD/tests/sim/sim-mutants" --mutant "$rule" --count "${ZGRID_SCHEDULES:-20000}" \
        --jobs "$jobs" $options 2>&1)
    #  A scenario may also notice the missing rule by failing an assertion.
    case $? in
    0 | 134)
        caught=$((caught + 1))
        echo "$rule: caught; $(echo "$output" | tail -n 1)"
        ;;
    *)
        missed=$((missed + 1))
        echo "$rule: MISSED with the options '$options'"
        ;;
    esac
done
echo "$caught mutants caught, $missed missed"
[ "$missed" -eq 0 ] && [ "$caught" -gt 0 ]
