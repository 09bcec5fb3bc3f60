#!/bin/sh
#  check_sim.sh: runs the seeds that once failed, a fixed range of seeds, and the scripted scenarios.
#  ZGRID_SCHEDULES sets the size of the range. TEST_SIZE=short makes it 400, and TEST_SIZE=full adds
#  a search of new seeds.
#  SPDX-License-Identifier: MPL-2.0
sim=$ZGRID_BUILD/tests/sim/sim
count=20000
coverage="--need --need"
[ "$TEST_SIZE" != short ] || count=400 coverage=--need
case ${ZG_SANITIZER:-no}:$ZGRID_BUILD in
    no:*/_build/sub) count=200 coverage= ;; # distcheck
    no:*) ;;
    *) count=$((count / 10)) coverage= ;;
esac
[ -z "$ZGRID_SCHEDULES" ] || count=$ZGRID_SCHEDULES coverage=
jobs=$(getconf _NPROCESSORS_ONLN 2>/dev/null || echo 2)

for options in "--count x" "--first -1" "--with lokcs" "--with mishaps --without disks" "--full --ap"; do
    #  shellcheck disable=SC2086
    "$sim" $options 2>/dev/null
    [ $? = 2 ] || { echo "the simulator has accepted $options"; exit 1; }
done

sed -e 's/ *#.*//' -e '/^$/d' "$ZGRID_SOURCE/tests/sim/seeds.txt" | while read -r options; do
    #  shellcheck disable=SC2086
    "$sim" $options || exit 1
done || exit 1
#  shellcheck disable=SC2086
"$sim" --count "$count" --jobs "$jobs" $coverage || exit 1
"$sim" --scenarios || exit 1
"$sim" --scale || exit 1
[ "$TEST_SIZE" != full ] || "$sim" --seconds 1200 --jobs "$jobs"
