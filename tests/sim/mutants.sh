#!/bin/sh
#  mutants.sh COUNT: leaves out each rule in turn, in COUNT schedules for 2 copies and as many for 3.
#  Lines without # are fit for mutants.txt: rule, copies, the first seed, how many were wrong
#  (and the word for its side: locks, exec, calls, commits, outage, disks, mishaps, backup).
#  SPDX-License-Identifier: MPL-2.0
count=${1:-5000}
sim=tests/sim/sim-mutants
jobs=$(getconf _NPROCESSORS_ONLN 2>/dev/null || echo 2)
[ "$jobs" -gt 16 ] && jobs=16
for rule in $($sim --list); do
    case $rule in
        lock* | fence_*) side=--locks ;;
        own_* | keep_instance | keep_pinned) side=--owned ;;
        keep_*) side=--kept ;;
        exec* | write_set*) side=--exec ;;
        history_checkpoint) side=--replays ;;
        watch_* | history_*) side=--watches ;;
        follow_*) side=--followers ;;
        outcome_shared | intent_trial) side=--shared ;;
        call*) side=--calls ;;
        intent*synced | read_validation) side='--commits --disks' ;;
        intent* | parked_commit) side=--commits ;;
        read_lease_level) side=--levels ;;
        ap_confirmed) side='--ap --locks --mishaps --backup' ;;
        order_* | message_* | run_whole | batch_once) side=--gateway ;;
        run_* | read_lease* | read_confirm | renewal_* | standby_lease) side=--pipelines ;;
        agreed_*) side=--settings ;;
        clock_*) side=--clocks ;;
        joined_*) side=--joined ;;
        outcome* | min_sync_*) side=--transact ;;
        vote_synced | ack_synced | start_* | learner_synced | cut_co* | doubts | ahead_*) side=--disks ;;
        cut_* | read_synced | copy_kept | doubts_* | numbers_jump | damage_* | adopted_*) side=--mishaps ;;
        removal_proven | second_opinion | resign_* | quarantine* | relay) side=--partial ;;
        vote_* | stall_*) side=--slow ;;
        stuck_reported) side=--lasting ;;
        compare_* | former_*) side=--rollbacks ;;
        range_limit | range_extended) side=--wraps ;;
        archive_kept | restore_anew | range_restore) side=--backup ;;
        *) side= ;;
    esac
    for copies in 2 3; do
        # shellcheck disable=SC2086
        $sim $side --mutant "$rule" --first 1 --count "$count" --copies $copies --stop 100000 --jobs "$jobs"
    done
done
exit 0
