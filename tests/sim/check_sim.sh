#!/bin/sh
#  check_sim.sh: schedules of whole clusters, as many as there is time for, a fifth of them once more with
#  a map in ap mode, with locks, with EXEC, with transactions over several partitions, with members of two
#  releases, and with disks, their mishaps and backups; the seeds that once were wrong; and larger clusters
#  at rest.
#  ZGRID_SCHEDULES says how many of each kind.
#  SPDX-License-Identifier: MPL-2.0
sim=$ZGRID_BUILD/tests/sim/sim
count=2500
[ "${ZG_SANITIZER:-no}" != no ] && count=400
case $ZGRID_BUILD in
    */_build/sub) count=200 ;; # distcheck
esac
count=${ZGRID_SCHEDULES:-$count}
jobs=$(getconf _NPROCESSORS_ONLN 2>/dev/null || echo 2)
[ "$jobs" -gt 16 ] && jobs=16
single=$((count / 25 + 10))
few=$((count / 50 + 10))

"$sim" --seeds "$ZGRID_SOURCE/tests/sim/seeds.txt" || exit 1
for copies in 2 3; do
    "$sim" --first 1 --count "$count" --copies $copies --jobs "$jobs" --need || exit 1
    "$sim" --first 1 --count $((count / 5 + 20)) --copies $copies --jobs "$jobs" --need --ap || exit 1
    "$sim" --first 1 --count $((count / 5 + 20)) --copies $copies --jobs "$jobs" --need --locks || exit 1
    "$sim" --first 1 --count $((count / 5 + 20)) --copies $copies --jobs "$jobs" --need --exec || exit 1
    "$sim" --first 1 --count $((count / 5 + 20)) --copies $copies --jobs "$jobs" --need --commits || exit 1
    "$sim" --first 1 --count $few --copies $copies --jobs "$jobs" --commits --disks || exit 1
    "$sim" --first 1 --count $((few * 2)) --copies $copies --jobs "$jobs" --need --transact || exit 1
    "$sim" --first 1 --count $few --copies $copies --jobs "$jobs" --transact --disks || exit 1
    "$sim" --first 1 --count $few --copies $copies --jobs "$jobs" --shared --disks || exit 1
    "$sim" --first 1 --count $((few * 2)) --copies $copies --jobs "$jobs" --need --joined || exit 1
    "$sim" --first 1 --count $few --copies $copies --jobs "$jobs" --joined --disks || exit 1
    "$sim" --first 1 --count $((count / 5 + 20)) --copies $copies --jobs "$jobs" --need --pipelines || exit 1
    "$sim" --first 1 --count $((count + 20)) --copies $copies --jobs "$jobs" --need --gateway || exit 1
    "$sim" --first 1 --count $few --copies $copies --jobs "$jobs" --gateway --disks || exit 1
    "$sim" --first 1 --count $((count / 10 + 20)) --copies $copies --jobs "$jobs" --need --levels || exit 1
    "$sim" --first 1 --count $((count / 5 + 20)) --copies $copies --jobs "$jobs" --need --calls || exit 1
    "$sim" --first 1 --count $((count / 5 + 20)) --copies $copies --jobs "$jobs" --need --disks || exit 1
    "$sim" --first 1 --count $((count / 10 + 20)) --copies $copies --jobs "$jobs" --disks --ap || exit 1
    "$sim" --first 1 --count $((count / 10 + 99)) --copies $copies --jobs "$jobs" --need --mishaps || exit 1
    "$sim" --first 1 --count $((count / 10 + 40)) --copies $copies --jobs "$jobs" --partial || exit 1
    "$sim" --first 1 --count $few --copies $copies --jobs "$jobs" --slow || exit 1
    "$sim" --first 1 --count $few --copies $copies --jobs "$jobs" --lasting || exit 1
    "$sim" --first 1 --count $few --copies $copies --jobs "$jobs" --lasting --disks || exit 1
    "$sim" --first 1 --count $few --copies $copies --jobs "$jobs" --full || exit 1
    "$sim" --first 1 --count $few --copies $copies --jobs "$jobs" --full --disks || exit 1
    "$sim" --first 1 --count $((few * 2)) --copies $copies --jobs "$jobs" --settings || exit 1
    "$sim" --first 1 --count $((few * 2)) --copies $copies --jobs "$jobs" --settings --disks || exit 1
    "$sim" --first 1 --count $few --copies $copies --jobs "$jobs" --mishaps --locks --ap || exit 1
    "$sim" --first 1 --count $few --copies $copies --jobs "$jobs" --rollbacks --commits || exit 1
    "$sim" --first 1 --count $few --copies $copies --jobs "$jobs" --rollbacks --locks || exit 1
    "$sim" --first 1 --count $few --copies $copies --jobs "$jobs" --wraps --mishaps || exit 1
    "$sim" --first 1 --count $few --copies $copies --jobs "$jobs" --wraps --rollbacks --locks || exit 1
    "$sim" --first 1 --count $((few * 2)) --copies $copies --jobs "$jobs" --clocks || exit 1
    "$sim" --first 1 --count $few --copies $copies --jobs "$jobs" --clocks --commits --locks --ap || exit 1
    "$sim" --first 1 --count $few --copies $copies --jobs "$jobs" --clocks --lasting || exit 1
    "$sim" --first 1 --count $few --copies $copies --jobs "$jobs" --mishaps --backup || exit 1
    "$sim" --first 1 --count $((count / 20 + 20)) --copies $copies --jobs "$jobs" --zones --locks || exit 1
    "$sim" --first 1 --count $few --copies $copies --jobs "$jobs" --zones --disks || exit 1
    "$sim" --first 1 --count $few --copies $copies --jobs "$jobs" --watches --calls || exit 1
    "$sim" --first 1 --count $few --copies $copies --jobs "$jobs" --watches --disks || exit 1
    "$sim" --first 1 --count $few --copies $copies --jobs "$jobs" --watches --mishaps || exit 1
    "$sim" --first 1 --count $few --copies $copies --jobs "$jobs" --collections --disks || exit 1
done
#  These schedules have found rare faults in the order of replies, messages, cancellations and reads.
for seed in 7 778 1794 2774 3224; do
    "$sim" --first $seed --count 1 --copies 2 --gateway || exit 1
done
"$sim" --first 1 --count $((count / 50 + 100)) --jobs "$jobs" --need --watches || exit 1
"$sim" --first 1 --count $((count / 50 + 40)) --jobs "$jobs" --need --mishaps --backup --locks --ap || exit 1
"$sim" --first 1 --count $few --jobs "$jobs" --collections || exit 1
"$sim" --first 1 --count $((count / 50 + 40)) --jobs "$jobs" --need --collections --mishaps --backup || exit 1
#  A replica that caught up late has an aged lease; a member rejoins while a deposed coordinator is cut off
"$sim" --first 20121 --count 1 --copies 3 --rollbacks --commits --locks || exit 1
"$sim" --first 20080 --count 1 --copies 2 --transact --disks || exit 1
#  A member without a disk claims a partition, which must not be reported as wiped
"$sim" --first 20033 --count 1 --copies 3 --outage || exit 1
"$sim" --first 20033 --count 1 --copies 3 --outage --trace 2>&1 | grep 'partition wiped' && exit 1
#  A paused member reads old clock readings; a stuck primary sends a TTL late, and then loses its role
"$sim" --first 43 --count 2 --copies 2 --clocks --lasting || exit 1
"$sim" --first 46 --count 1 --copies 3 --clocks --lasting || exit 1
#  A former replica takes over with its uncommitted entries, and watchers keep their cursors
"$sim" --first 316 --count 1 --copies 2 --watches --disks || exit 1
#  A removed member is the first to report a view
"$sim" --first 30169 --count 1 --copies 2 --disks --collections || exit 1
#  The tail of a former primary takes the place of unsynced entries
"$sim" --first 30041 --count 1 --copies 2 --disks --watches || exit 1
#  A late repetition of the first request of a backup
"$sim" --first 10727 --count 1 --copies 2 --mishaps --backup || exit 1
"$sim" --first 1 --count $((count / 20 + 20)) --jobs "$jobs" --mishaps --exec --commits || exit 1
"$sim" --first 1 --count $single --copies 1 --jobs "$jobs" || exit 1
"$sim" --first 1 --count $single --copies 1 --jobs "$jobs" --locks || exit 1
"$sim" --first 1 --count $few --jobs "$jobs" --faultless --disks --commits --locks --ap --collections \
    || exit 1
"$sim" --scenarios || exit 1
"$sim" --scale || exit 1
