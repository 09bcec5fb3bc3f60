#!/bin/sh
#  check_sim.sh: schedules of whole clusters, as many as there is time for, a fifth of them once more with
#  a map in ap mode, with locks, with EXEC, with transactions over several partitions, with members of two
#  releases, and with disks, their mishaps and backups; the seeds that once were wrong; and larger clusters
#  at rest.
#  ZGRID_SCHEDULES says how many of each kind. TEST_SIZE=short runs a fortieth of them, but every kind.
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

#  simulate COUNT OPTION...: a short run ignores --need, because a few schedules may lack a rare event.
simulate ()
{
    schedules=$1
    shift
    options=$*
    if [ "$TEST_SIZE" = short ]; then
        schedules=$((schedules / 40 + 3))
        options=$(echo "$options" | sed 's/--need//')
    fi
    #  shellcheck disable=SC2086
    "$sim" --first 1 --count "$schedules" --jobs "$jobs" $options || exit 1
}

"$sim" --seeds "$ZGRID_SOURCE/tests/sim/seeds.txt" || exit 1
for copies in 2 3; do
    simulate "$count" --copies $copies --need
    simulate $((count / 5 + 20)) --copies $copies --need --ap
    simulate $((count / 5 + 20)) --copies $copies --need --locks
    simulate $((count / 5 + 20)) --copies $copies --need --exec
    simulate $((count / 5 + 20)) --copies $copies --need --commits
    simulate $few --copies $copies --commits --disks
    simulate $((few * 2)) --copies $copies --need --transact
    simulate $few --copies $copies --transact --disks
    simulate $few --copies $copies --shared --disks
    simulate $((few * 2)) --copies $copies --need --joined
    simulate $few --copies $copies --joined --disks
    simulate $((count / 5 + 20)) --copies $copies --need --pipelines
    simulate $((count + 20)) --copies $copies --need --gateway
    simulate $few --copies $copies --gateway --disks
    simulate $((count / 10 + 20)) --copies $copies --need --levels
    simulate $((count / 5 + 20)) --copies $copies --need --calls
    simulate $((count / 5 + 20)) --copies $copies --need --disks
    simulate $((count / 10 + 20)) --copies $copies --disks --ap
    simulate $((count / 10 + 99)) --copies $copies --need --mishaps
    simulate $((count / 10 + 40)) --copies $copies --partial
    simulate $few --copies $copies --slow
    simulate $few --copies $copies --lasting
    simulate $few --copies $copies --lasting --disks
    simulate $few --copies $copies --full
    simulate $few --copies $copies --full --disks
    simulate $((few * 2)) --copies $copies --settings
    simulate $((few * 2)) --copies $copies --settings --disks
    simulate $few --copies $copies --limits
    simulate $few --copies $copies --limits --disks
    simulate $few --copies $copies --allocations
    simulate $few --copies $copies --allocations --disks
    simulate $few --copies $copies --mishaps --locks --ap
    simulate $few --copies $copies --rollbacks --commits
    simulate $few --copies $copies --rollbacks --locks
    simulate $few --copies $copies --wraps --mishaps
    simulate $few --copies $copies --wraps --rollbacks --locks
    simulate $((few * 2)) --copies $copies --clocks
    simulate $few --copies $copies --clocks --commits --locks --ap
    simulate $few --copies $copies --clocks --lasting
    simulate $few --copies $copies --mishaps --backup
    simulate $((count / 20 + 20)) --copies $copies --zones --locks
    simulate $few --copies $copies --zones --disks
    simulate $few --copies $copies --watches --calls
    simulate $few --copies $copies --watches --disks
    simulate $few --copies $copies --watches --mishaps
    simulate $few --copies $copies --need --followers
    simulate $few --copies $copies --followers --disks --calls
    simulate $few --copies $copies --followers --rollbacks
    simulate $few --copies $copies --followers --backup
    simulate $few --copies $copies --collections --disks
    simulate $few --copies $copies --need --kept
    simulate $few --copies $copies --kept --disks
    simulate $few --copies $copies --need --owned
    simulate $few --copies $copies --owned --disks
done
#  These schedules have found rare faults in the order of replies, messages, cancellations and reads.
for seed in 7 778 1794 2774 3224; do
    "$sim" --first $seed --count 1 --copies 2 --gateway || exit 1
done
simulate $((count / 50 + 100)) --need --watches
simulate $((count / 50 + 40)) --need --mishaps --backup --locks --ap
simulate $few --collections
simulate $((count / 50 + 40)) --need --collections --mishaps --backup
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
#  After a restart of all members, the coordinator gets a last heartbeat from the intact replica's old run
"$sim" --first 830017 --count 1 --copies 2 --rollbacks || exit 1
#  A removed member is the first to report a view
"$sim" --first 30169 --count 1 --copies 2 --disks --collections || exit 1
#  The tail of a former primary takes the place of unsynced entries
"$sim" --first 30041 --count 1 --copies 2 --disks --watches || exit 1
#  An update lies between a load that a follower skips and the one that it reads
"$sim" --first 109 --count 1 --copies 2 --followers --allocations || exit 1
#  A late repetition of the first request of a backup
"$sim" --first 10727 --count 1 --copies 2 --mishaps --backup || exit 1
simulate $((count / 20 + 20)) --mishaps --exec --commits
simulate $single --copies 1
simulate $single --copies 1 --locks
simulate $few --faultless --disks --commits --locks --ap --collections
"$sim" --scenarios || exit 1
"$sim" --scale || exit 1
