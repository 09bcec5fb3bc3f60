//  op_context: admits an operation, writes its log entry, and records what its reply has to wait for, in a
//  cluster or under a session (replication 5, 6 and 8).
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "base/mem.h"
#include "storage/feeds/archive.h"
#include "storage/feeds/replica_history.h"
#include "storage/companions/companions.h"
#include "storage/limits/eviction.h"
#include "storage/limits/request_limits.h"
#include "storage/limits/sessions.h"
#include "storage/limits/storage_limits.h"
#include "storage/limits/storage_maps.h"
#include "storage/commit/prepared_log.h"
#include "storage/commit/fence_expiry.h"
#include "storage/commit/min_sync.h"
#include "storage/commit/replica_lock.h"
#include "storage/commit/replicated_log.h"
#include "data/partition/session_id.h"
#include "storage/limits/election_reserve.h"
#include "monitoring/statistics/stats.h"
#include "storage/commit/write_set.h"
#include "storage/requests/parking.h"
#include "protocol/status.h"
#include "load_ticket.h"
#include "logged_result.h"
#include "session_replies.h"
#include "watch_notes.h"

#define S_RESULT 170               // Upper bound for a reply without a value
#define S_RESULT_REAL 5248         // Upper bound for one with a decimal number
#define S_ENTRY_SLACK (960u << 10) // A log entry may exceed limits.value_max by 1 MiB

//  ------------------------------------------------------------------------------------------------
//  Admission

//  The partition belongs to another member.
static bool
s_elsewhere (op_context_t *call)
{
    const view_t *view = call->storage->cluster.view;
    const part_t *row = &view->parts[call->partition->id];
    const member_t *owner = view_member (view, row->primary);
    if (row->primary == call->storage->cluster.self)
        return call_again (call, 5);
    if (owner && owner->status != MEMBER_SUSPECT) {
        call_moved (call, call->partition->id);
        return false;
    }
    for (unsigned at = 0; at < row->reps_count; at++) {
        const member_t *member = view_member (view, row->reps[at]);
        if (member && member->status != MEMBER_SUSPECT)
            return call_again (call, 50); // This member is about to take over
    }
    return call_refuse (call, ZGRID_UNAVAILABLE, "no replica of the partition is reachable");
}

static bool
s_option_is (const op_context_t *call, const char *word)
{
    return (call->options.given & OPT_read) && bytes_equal (call->options.read, bytes_str (word));
}

static bool
s_may_serve (op_context_t *call)
{
    storage_t *self = call->storage;
    const partition_t *part = call->partition;
    if (!self->cluster.view)
        return call_again (call, 100);
    //  A read with a fence may write a log entry
    bool writes = op_info (call->request->op)->writes || (call->options.given & OPT_fence);
    if (part->role == ROLE_BACKUP && !writes && s_option_is (call, "stale")
        && !(call->options.given & OPT_load)) {
        call->stale = true;
        return true;
    }
    if (part->role != ROLE_PRIMARY)
        return s_elsewhere (call);
    if (primary_is_sealed (&part->primary))
        return call_again (call, 5);
    if (!replica_lease (self, self->cluster.now))
        return lease_is_isolated (self->lease, self->cluster.now)
                   ? call_refuse (call, ZGRID_UNAVAILABLE, STATUS_NO_QUORUM)
                   : call_again (call, 50);
    //  A near cache takes a tracked reply as proof that this member still has all its partitions, and a
    //  barrier would hold up its own confirmation.
    if ((call->options.given & OPT_track || call->request->op == OP_BARRIER)
        && !replica_read_lease (self, self->cluster.now))
        return call_again (call, 20);
    if (writes && replica_full (self, part)) {
        self->stats->busy++;
        return call_refuse (call, ZGRID_BUSY, "the partition's other copies are behind");
    }
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Sessions

bytes_t
call_session (const op_context_t *call)
{
    const options_t *options = &call->options;
    if (!(options->given & OPT_session))
        return call->batch->session;
    return options->session.kind == VALUE_BYTES ? options->session.bytes : bytes_of (NULL, 0);
}

//  Returns false, after replying, if the session is malformed.
static bool
s_accept_session (op_context_t *call)
{
    const options_t *options = &call->options;
    bytes_t session = call_session (call);
    call->request_key.ack = options->given & OPT_session ? 0 : call->batch->ack;
    if (options->given & OPT_ack)
        call->request_key.ack = options->ack;
    if (session.size == 0)
        return true;
    if (session.size != SESSION_SIZE)
        return call_malformed (call, "a session has 16 bytes");
    memcpy (call->request_key.session, session.data, SESSION_SIZE);
    call->request_key.id = call->request->id;
    if (call->request_key.ack > call->request->id)
        call->request_key.ack = call->request->id;
    if (call->request_key.ack == SESSION_ENDED) // Only BYE ends a session
        call->request_key.ack--;
    call->has_session = true;
    sessions_note_ack (call->storage, &call->request_key);
    return true;
}

//  Checks that the session belongs to this cluster. False: replied.
static bool
s_is_ours (op_context_t *call)
{
    const view_t *view = call->storage->cluster.view;
    if (!view || session_is_of (call->request_key.session, view->cluster))
        return true;
    return call_refuse (call, ZGRID_SESSION_EXPIRED, "the session is another cluster's; say HELLO again");
}

_Static_assert(SESSION_WINDOW == 65536, "what s_is_new says");

//  Checks whether a request under a session is new. False: replied.
static bool
s_is_new (op_context_t *call)
{
    partition_t *part = call->partition;
    if (LEFT_OUT (dedupe))
        return true;
    request_done_t done;
    request_verdict_t verdict = dedup_find (&part->sessions, &call->request_key, &done);
    if (verdict == REQUEST_NEW && !sessions_is_current (call, call->request_key.session))
        verdict = REQUEST_EXPIRED;
    if (verdict == REQUEST_EXPIRED && LEFT_OUT (session_floor))
        verdict = REQUEST_NEW;
    switch (verdict) {
        case REQUEST_NEW:
            if (!sessions_admit (call) && !election_is_announcement (call))
                return session_refuse_full (
                    call, REFUSAL_NO_ROOM_FOR_SESSION,
                    "memory is too full for another session; reuse clients or raise memory.limit");
            if ((done.stored >= SESSIONS_BACKLOG_MIN
                 || !large_results_is_empty (&call->storage->large_results))
                && !sessions_admit_result (call))
                return session_refuse_full (
                    call, REFUSAL_NEEDS_ACK,
                    "the session has too many bytes of unacknowledged results; send `ack`");
            if ((done.has_room || dedup_reserve (&part->sessions, &call->request_key))
                && dedup_spare_reserve (&call->storage->spare_result, SESSION_RESULT_MAX))
                return true;
            return call_refuse_no_memory (call);
        case REQUEST_KNOWN:
            session_replay (call, &done);
            return false;
        case REQUEST_STALE:
            call_refuse (call, ZGRID_STALE_REQUEST, "its answer was acknowledged");
            return false;
        case REQUEST_EXPIRED:
            call_refuse (call, ZGRID_SESSION_EXPIRED, "the session has expired; send HELLO to get a new one");
            return false;
        default:
            return session_refuse_full (
                call, REFUSAL_NEEDS_ACK,
                "the session has 65,536 requests here that `ack` does not cover: give `ack`");
    }
}

//  ------------------------------------------------------------------------------------------------
//  Dependencies of replies

//  False: out of memory.
static bool
s_has_room (replies_t *replies)
{
    if (replies->mark_count < replies->mark_room)
        return true;
    uint32_t room = replies->mark_room ? replies->mark_room * 2 : 256;
    reply_dep_t *marks = mem_resize (replies->marks, room * sizeof (reply_dep_t));
    replies->marks = marks ? marks : replies->marks;
    bool *waits = mem_resize (replies->mark_waits, room * sizeof (bool));
    replies->mark_waits = waits ? waits : replies->mark_waits;
    if (!marks || !waits) {
        replies->marks_lost = true;
        return false;
    }
    replies->mark_room = room;
    return true;
}

//  True unless a backup has to acknowledge a new entry for this reply, which proves that no backup had
//  taken over. A recorded result needs that proof too: its lock may have been granted to another client.
static bool
s_lacks_proof (const op_context_t *call, reply_dep_kind_t kind, bool wrote)
{
    if (kind == REPLY_DEP_READ)
        return true;
    return wrote ? call->partition->primary.others_count == 0 && !LEFT_OUT (lone_write)
                 : !LEFT_OUT (replay_quorum);
}

//  True if the voters must confirm such a reply (replication 6). A barrier is too short for that, and the
//  reads that follow it are confirmed. Only a poll that does not wait claims that a watch is up to date.
static bool
s_needs_confirmation (const op_context_t *call)
{
    op_t op = call->request->op;
    if (!(call->storage->confirms_reads || s_option_is (call, "confirm")) || op == OP_BARRIER
        || call->status == ZGRID_TRYAGAIN || call->status == ZGRID_MOVED || LEFT_OUT (lease))
        return false;
    return op != OP_POLL || !(call->options.given & OPT_wait) || call->options.wait == 0;
}

static void
s_mark (op_context_t *call)
{
    storage_t *storage = call->storage;
    partition_t *part = call->partition;
    if (!storage->cluster.waits || call->stale)
        return;
    if (storage->logs.halt && (call->status == ZGRID_BUSY || call->status == ZGRID_UNAVAILABLE))
        return; // What it has seen may not be committed soon
    if (!s_has_room (&storage->replies))
        return;
    bool wrote = part->sequence != call->before;
    //  A read in a run must not be answered while its predecessor can still be lost and executed again.
    uint64_t seq = wrote || call->options.given & OPT_after ? part->sequence : call->saw;
    reply_dep_kind_t kind = call->has_session && (wrote || call->settled)  ? REPLY_DEP_SESSION
                            : wrote && op_info (call->request->op)->writes ? REPLY_DEP_WRITE
                                                                           : REPLY_DEP_READ;
    if (LEFT_OUT (read_committed) && kind == REPLY_DEP_READ)
        seq = 0;
    if (LEFT_OUT (commit_all) && kind != REPLY_DEP_READ)
        seq = 0;
    storage->replies.marks[storage->replies.mark_count++] = (reply_dep_t) {
        .offset = (uint32_t) call->out_at,
        .end = (uint32_t) call->out->size,
        .partition = (uint32_t) (part - call->storage->partitions),
        .kind = (uint8_t) kind,
        .confirms = s_lacks_proof (call, kind, wrote) && s_needs_confirmation (call),
        .is_lazy = wrote && call->options.given & OPT_lazy && replica_is_lazy_step (call),
        .id = call->request->id,
        .seq = seq
    };
}

//  The reply waits until the journal reports that batch as done.
static void
s_await_batch (op_context_t *call, uint64_t batch)
{
    storage_t *self = call->storage;
    if (s_has_room (&self->replies))
        self->replies.marks[self->replies.mark_count++] = (reply_dep_t) {
            .offset = (uint32_t) call->out_at,
            .end = (uint32_t) call->out->size,
            .partition = self->local_partitions, // See replica_ap.c
            .kind = REPLY_DEP_WRITE,
            .id = call->request->id,
            .seq = batch
        };
}

void
call_await_disk (op_context_t *call)
{
    if (call->storage->config.durable == DURABLE_ALWAYS)
        s_await_batch (call, call->storage->logs.ap_batch);
}

//  BYE names no map. EXEC checks those of its records, because the steps that end a transaction must not be
//  refused. No replica can be rebuilt until a restore has ended, and meanwhile the backup has the data too.
static bool
s_is_exempt_from_min_sync (const op_context_t *call)
{
    unsigned op = call->request->op;
    return op == OP_BYE || op == OP_EXEC || (op == OP_RESTORE && call->storage->cluster.restoring);
}

//  Returns false after refusing the request.
static bool
s_has_min_sync (op_context_t *call)
{
    return min_sync_is_met (call->storage, call->partition, call->request->map)
           || s_is_exempt_from_min_sync (call) || call_refuse_min_sync (call, call->request->map);
}

//  Keeps a run in order, however its records were refused, lost or resent (replication 8). A stale
//  predecessor can no longer be executed, so it does not hold up the run. Replies if it returns false.
static bool
s_follows_predecessor (op_context_t *call)
{
    const options_t *options = &call->options;
    bytes_t session = call_session (call);
    if (session.size != SESSION_SIZE)
        return call_malformed (call, "the option after needs the option session");
    request_key_t predecessor = { .id = options->after };
    memcpy (predecessor.session, session.data, SESSION_SIZE);
    request_done_t done;
    request_verdict_t verdict = dedup_find (&call->partition->sessions, &predecessor, &done);
    return HOLDS (run_order, verdict == REQUEST_KNOWN || verdict == REQUEST_STALE) || call_again (call, 1);
}

bool
call_admit (op_context_t *call)
{
    call->out_at = call->out->size;
    call->before = call->partition->sequence;
    if (log_range_is_exhausted (call->partition)
        && (op_info (call->request->op)->writes || call->options.given & OPT_fence))
        return call_again (call, 50);
    if (!call->storage->cluster.alone && !s_may_serve (call))
        return false;
    if (call->options.given & OPT_after && !s_follows_predecessor (call))
        return false;
    if (!op_info (call->request->op)->writes && min_sync_lacks_floor (call))
        return call_refuse_with (call, ZGRID_UNAVAILABLE, REFUSAL_MIN_SYNC, "too few replicas are in sync");
    if (!op_info (call->request->op)->writes)
        return !(call->options.given & OPT_fence) || s_has_min_sync (call);
    if (!s_has_min_sync (call))
        return false;
    if (!s_accept_session (call))
        return false;
    if (!call->has_session || call->request->op == OP_BYE || (s_is_ours (call) && s_is_new (call)))
        return true;
    if (call->settled) {
        min_sync_check_reply (call);
        s_mark (call);
    }
    return false;
}

//  ------------------------------------------------------------------------------------------------
//  The log

//  Space reserved for the recorded result. If it is too small, the result is just not kept.
static size_t
s_result_room (const op_context_t *call)
{
    if (!call->has_session || call->grouped) // A group reserves it at its end, with call_reserve_result
        return call->result_room;
    size_t value = call->place.entry ? entry_value (call->place.entry).size : 0;
    value = value > SESSION_RESULT_MAX ? 0 : value;
    size_t room = S_RESULT + value + (call->request->op == OP_INCRBYFLOAT ? S_RESULT_REAL : 0);
    return room > call->result_room ? room : call->result_room;
}

bool
call_is_halted (const op_context_t *call)
{
    unsigned halt = call->storage->logs.halt, op = call->request->op;
    if (halt != HALT_FULL)
        return halt != HALT_NONE;
    if (call->frees)
        return false;
    if (call->decided) // Until its intent has ended, the keys of a transaction cannot be removed either
        return false;
    //  Any other transaction is rejected, because it must not be executed in part
    return call->grouped || !op_has_trait (op, TRAIT_DELETES);
}

static bool
s_open (op_context_t *call, size_t changes)
{
    partition_t *part = call->partition;
    if (call_is_halted (call))
        return false;
    call->result_room = s_result_room (call);
    size_t room = LOG_ENTRY_HEAD + changes
                  + (call->has_session ? LOG_ENTRY_SESSION_HEAD + call->result_room : 0);
    prepared_log_use (call->storage->pool.heap, &part->log, room);
    if (!oplog_open (&part->log, room))
        return false;
    call->entry_at = log_entry_begin (oplog_bytes (&part->log));
    call->open = true;
    return true;
}

bool
call_refuse_halt (op_context_t *call)
{
    const storage_t *storage = call->storage;
    if (!storage->logs.halt)
        return call_refuse_no_memory (call);
    storage->stats->busy++;
    return storage->logs.halt == HALT_BEHIND
               ? call_refuse (call, ZGRID_BUSY, storage->logs.halt_reason)
               : call_refuse_with (call, ZGRID_UNAVAILABLE, REFUSAL_DISK, storage->logs.halt_reason);
}

static bool
s_open_group (op_context_t *call, size_t bytes)
{
    partition_t *part = call->partition;
    //  The session's part is at the end
    bool opened = call->open ? oplog_extend (&part->log, bytes + LOG_ENTRY_SESSION_HEAD)
                             : s_open (call, bytes);
    call->change_at = oplog_bytes (&part->log)->size;
    return opened || call_refuse_halt (call);
}

//  For events of keys.
static uint8_t
s_cause (const op_context_t *call)
{
    if (call->grouped && call->storage->write_set->reason != REMOVAL_DELETED)
        return 0;
    if (call->options.given & OPT_cause && call->grouped && call->options.cause < LOG_CAUSE_CREATED)
        return (uint8_t) call->options.cause;
    bool timed = call->options.given & (OPT_ex | OPT_px | OPT_exat | OPT_pxat);
    return call->command ? call->command : log_entry_cause_of (call->request->op, timed);
}

//  A key that an intent has locked may outlive its deadline.
static uint64_t
s_left (const op_context_t *call, uint64_t deadline)
{
    return deadline == 0 ? 0 : deadline > call->moment.now ? deadline - call->moment.now : 1;
}

bool
call_open (op_context_t *call, change_kind_t kind, bytes_t first, bytes_t second, uint64_t deadline)
{
    partition_t *part = call->partition;
    bytes_t map = call->request->map, key = call->request->key;
    if (!undo_log_reserve (&call->storage->pool.undo, 1, key.size))
        return call_refuse_no_memory (call);
    const change_t *note = call->note;
    call->watched = !note && kind != CHANGE_RESTORE && replica_history (call->storage, part, map)
                    && (kind != CHANGE_REMOVE || call->place.entry);
    bytes_t none = bytes_of (NULL, 0);
    uint64_t base;
    call->change = kind;
    if (kind == CHANGE_DEADLINE)
        kind = watch_encode_deadline (call, &base, &first);
    if (!primary_logs_writes (&part->primary))
        return true;
    size_t room = LOG_ENTRY_CHANGE_HEAD + map.size + key.size + first.size + second.size;
    room += note ? LOG_ENTRY_CHANGE_HEAD + note->map.size + note->key.size + note->value.size : 0;
    if (call->grouped ? !s_open_group (call, room) : !s_open (call, room) && !call_refuse_halt (call))
        return false;
    buf_t *out = oplog_bytes (&part->log);
    size_t at = out->size;
    log_entry_change (out, kind, map, kind == CHANGE_DESTROY ? none : key, first, second,
                      s_left (call, deadline));
    log_entry_cause (out, at, s_cause (call));
    if (kind == CHANGE_REMOVE)
        log_entry_set_reason (out, at, call->storage->write_set->reason);
    if (call->type && (kind == CHANGE_PUT || kind == CHANGE_PATCH))
        log_entry_set_type (out, at, call->type);
    if (call->watched)
        log_entry_set_watched (out, at);
    if (note) {
        at = out->size;
        log_entry_change (out, CHANGE_NOTE, note->map, note->key, note->value, none, s_left (call, deadline));
        log_entry_set_watched (out, at);
    }
    return true;
}

//  Discards the log entry: nothing was changed.
static void
s_cancel_entry (op_context_t *call)
{
    if (call->open && call->grouped) { // Earlier changes of the group stay
        oplog_bytes (&call->partition->log)->size = call->change_at;
        return;
    }
    if (call->open)
        oplog_cancel (&call->partition->log);
    call->open = false;
}

bool
call_extend (op_context_t *call, size_t bytes)
{
    if (!call->open
        || oplog_extend (&call->partition->log, bytes + LOG_ENTRY_SESSION_HEAD + call->result_room))
        return true;
    s_cancel_entry (call);
    return call_refuse_no_memory (call);
}

bool
call_change_lock (op_context_t *call, const lock_change_t *change)
{
    partition_t *part = call->partition;
    size_t room = LOG_ENTRY_CHANGE_HEAD + change->map.size + change->key.size + LOCK_VALUE_MAX;
    bool opened = !primary_logs_writes (&part->primary) || s_open (call, room);
    if (opened && primary_logs_writes (&part->primary))
        log_entry_lock (oplog_bytes (&part->log), change);
    if (opened && replica_lock_change (call->storage, part, change, part->sequence + 1, call->moment.now)) {
        part->sequence++;
        replica_lock_wake (call->storage, part);
        return true;
    }
    s_cancel_entry (call);
    return call_refuse_halt (call);
}

static void
s_close (op_context_t *call)
{
    partition_t *part = call->partition;
    log_entry_end (oplog_bytes (&part->log), call->entry_at);
    oplog_close (&part->log);
    if (call->storage->intents && call->storage->config.durable == DURABLE_LATER)
        replica_note_sync_point (part);
    call->storage->logs.gathered_much |= oplog_size (&part->log) >= REPLICA_GATHER_BYTES;
    replica_touch (call->storage, part);
    call->open = false;
}

void
call_close (op_context_t *call)
{
    if (call->open)
        s_close (call);
}

void
call_split_group (op_context_t *call)
{
    if (!call->open || !call->group_version)
        return;
    s_close (call);
    call->group_version = 0;
}

//  Opened for changes, but none was made.
static void
s_close_unused (op_context_t *call)
{
    if (!call->open || !call->grouped || call->group_version)
        return;
    oplog_cancel (&call->partition->log);
    call->open = false;
}

//  Results that a retry must repeat; anything else was refused before execution and may be retried.
static bool
s_is_decided (const op_context_t *call)
{
    unsigned status = call->status;
    if (status == ZGRID_MALFORMED) // Otherwise each invalid write would make the rest of its run start over
        return call->options.given & OPT_after;
    return status == ZGRID_OK || status == ZGRID_NOTFOUND || status == ZGRID_EXISTS
           || status == ZGRID_MISMATCH || status == ZGRID_WRONGTYPE || status == ZGRID_OVERFLOW
           || status == ZGRID_LOCKED || status == ZGRID_NOSUCHLOCK || status == ZGRID_FENCED
           || status == ZGRID_REPLACED || session_records_refusal (status);
}

bool
call_can_log_result (const op_context_t *call, size_t size)
{
    size_t logged = call->open ? oplog_bytes (&call->partition->log)->size - call->entry_at : 0;
    return logged + size <= VALUE_CEILING + S_ENTRY_SLACK;
}

//  A failure must not be recorded without its result, because a retry would take it for a success.
static bool
s_can_keep_failure (op_context_t *call, size_t size, bool whole)
{
    if (session_records_refusal (call->status) || size == 0)
        return false;
    return dedup_has_room (&call->partition->sessions, &call->request_key, size)
           || (whole && sessions_returns_value (call)
               && dedup_spare_reserve (&call->storage->spare_result, size));
}

//  Replication 5, rule 3: failed conditions are recorded as well, or a late duplicate might succeed.
static void
s_record (op_context_t *call)
{
    partition_t *part = call->partition;
    //  Evictions in search of room have advanced the sequence, but in separate log entries.
    if ((session_records_refusal (call->status) || call->status == ZGRID_MALFORMED) && !call->open)
        call->before = part->sequence;
    bool changed = part->sequence != call->before;
    if (!changed && LEFT_OUT (record_failures))
        return;
    if (!changed && primary_logs_writes (&part->primary) && !s_open (call, 0)) {
        call->out->size = call->out_at;
        call_refuse_halt (call);
        return;
    }
    if (!changed)
        part->sequence++;
    bytes_t result = bytes_of (call->out->data + call->out_at, call->out->size - call->out_at);
    buf_t *log = oplog_bytes (&part->log);
    bool whole = result.size > SESSION_RESULT_INLINE && call_keeps_whole_result (call)
                 && call_can_log_result (call, result.size + LOGGED_RESULT_OVERHEAD);
    bool fits = (whole || result.size <= SESSION_RESULT_MAX) && !call->forgets_result;
    if ((call->grouped || whole) && call->open && fits
        && oplog_extend (&part->log, LOG_ENTRY_SESSION_HEAD + result.size))
        call->result_room = result.size;
    if (!fits || (call->open && result.size > call->result_room))
        result = bytes_of (NULL, 0);
    uint8_t room[SESSION_RESULT_INLINE];
    if (call->status != ZGRID_OK && !s_can_keep_failure (call, result.size, whole)
        && (!call->open || oplog_extend (&part->log, LOG_ENTRY_SESSION_HEAD + sizeof room)))
        result = dedup_status_only (call->request->id, call->status, room);
    if (call->open) {
        if (result.size > SESSION_RESULT_MAX && !call->keeps_result)
            logged_result_add (call, result);
        else
            log_entry_session (log, call->entry_at, &call->request_key, result);
        if (whole)
            log_entry_keep_result (log, call->entry_at);
        s_close (call);
    }
    dedup_record_with_spare (&part->sessions, &call->request_key, part->sequence, result, whole,
                             &call->storage->spare_result);
    if (whole)
        sessions_note_result (call->storage, part, &call->request_key, result.size,
                              call->keeps_result ? 0 : call->moment.now);
}

void
call_finish (op_context_t *call)
{
    s_close_unused (call);
    if (!call->parked && call->has_session && s_is_decided (call) && !call->out->failed && !LEFT_OUT (dedupe))
        s_record (call);
    if (call->open)
        s_close (call);
    if (call->storage->logs.orders_steps && !call->storage->cluster.waits && !call->parked
        && replica_order_step (call))
        s_await_batch (call, call->storage->logs.step_batch);
    if (!call->storage->cluster.waits || call->parked)
        return;
    if (call->decided && call->is_below_min_sync
        && (call->status == ZGRID_OK || call->status == ZGRID_MISMATCH))
        min_sync_check_reply (call);
    s_mark (call);
}

void
call_finish_all (op_context_t *call)
{
    partition_t *part = call->storage->cluster.waits ? replica_unsynced (call->storage) : NULL;
    if (!part)
        return;
    call->partition = part;
    call->saw = part->sequence;
    call->before = part->sequence - op_info (call->request->op)->writes;
    s_mark (call);
}

//  ------------------------------------------------------------------------------------------------
//  Changes of an entry: store, remove, set the deadline

//  With copies, events are sent after the commit (replica_advance).
static void
s_feed (const op_context_t *call, change_feed_kind_t kind)
{
    if (!primary_logs_writes (&call->partition->primary))
        write_set_feed (call->storage, call->partition,
                        &(change_feed_change_t) { .kind = (uint8_t) kind,
                                                  .reason = (uint8_t) call->storage->write_set->reason,
                                                  .cause = s_cause (call),
                                                  .version = call->partition->sequence,
                                                  .map = call->request->map,
                                                  .key = call->request->key });
}

static bool
s_is_recorded (const op_context_t *call)
{
    return call->watched || call->note || call->partition->tail;
}

void
call_record_change (op_context_t *call, bytes_t value, uint64_t deadline)
{
    change_t change = { .kind = call->change,
                        .reason = call->storage->write_set->reason,
                        .type = call->type,
                        .cause = call->command,
                        .watched = call->watched,
                        .map = call->request->map,
                        .key = call->request->key,
                        .value = value,
                        .left = s_left (call, deadline) };
    partition_t *part = call->partition;
    if (call->watched || part->tail)
        write_set_record_change (call->storage, part, &change, part->sequence, call->moment.now);
    if (call->note) {
        change_t note = *call->note;
        note.left = change.left;
        write_set_record_change (call->storage, part, &note, part->sequence, call->moment.now);
    }
}

bool
call_make_room (op_context_t *call, size_t value_size)
{
    storage_t *self = call->storage;
    if (!self->config.memory_limit && !self->config.entries_limit && !call->map->eviction)
        return true;
    uint64_t entries = store_entries (call->store);
    size_t needed = slab_block_size (entry_size_for (call->place.key.size, value_size));
    room_verdict_t room = storage_make_room (call, needed);
    if (room != ROOM_READY && !(room == ROOM_NODE_FULL && election_reserve_admit (call)))
        return call_refuse_room (call, room);
    if (entries != store_entries (call->store))
        call->place = store_find (call->store, call->place.hash, call->place.key);
    return true;
}

uint64_t
call_next_version (const op_context_t *call)
{
    bool shared = call->grouped && call->group_version;
    return shared ? call->group_version : call->partition->sequence + 1;
}

static void
s_set_version (op_context_t *call, uint64_t version)
{
    call->partition->sequence = version;
    call->group_version = version;
}

//  Sets *draft_p if the entry at the call's place has nodes. A sandbox drops all its nodes at once instead.
static bool
s_free_nodes (op_context_t *call, tree_draft_t **draft_p)
{
    storage_t *self = call->storage;
    if (!draft_has_nodes (call->place.entry) || self->sandbox.read_node)
        return true;
    *draft_p = &self->companions->cleanup;
    draft_begin (*draft_p, self, call->partition, call->request->map, call_next_version (call));
    return draft_free_nodes (*draft_p, call->place.entry) || call_refuse_no_memory (call);
}

//  To be called after call_open. False: replied, and the change is discarded.
static bool
s_reserve_nodes (op_context_t *call, tree_draft_t *draft, uint64_t version)
{
    if (!call_extend (call, call->open ? draft_log_size (draft, version) : 0))
        return false;
    if (draft->pages.first && !draft->store)
        draft->store = companion_make_store (call->storage, call->partition, call->request->map);
    if ((draft->store || !draft->pages.first) && draft_reserve (draft, version, call->moment.now))
        return true;
    s_cancel_entry (call);
    return call_refuse_no_memory (call);
}

//  Updating the list of the largest entries with every push would be too slow, so a collection is reported
//  only when its length reaches a power of two. Returns 0 otherwise.
static uint64_t
s_size_if_doubled (const entry_t *head, uint32_t before)
{
    uint32_t after = entry_elements (head);
    bool has_doubled = after > before && (after ^ before) > before;
    return has_doubled && head_may_have_nodes (entry_value (head)) ? draft_guess_size (head) : 0;
}

//  Tells everyone who follows the key at the call's place that it was stored. It had `before` elements.
static void
s_announce (op_context_t *call, bool is_new, uint32_t before)
{
    storage_t *self = call->storage;
    if (is_new && self->missing_keys.slots && !LEFT_OUT (intent_watch))
        missing_keys_forget (&self->missing_keys, call_missing_id (call));
    if (is_new && call->partition->locks.floors)
        fence_expiry_cancel (self, call->partition, map_name (call->map), call->place.key, call->moment.now);
    if (is_new) {
        load_ticket_revoke (call);
        eviction_added (self, call->map, call->store, call->place.entry, call->place.hash);
    }
    CALL_COUNT (call, puts);
    uint64_t size = call->type ? s_size_if_doubled (call->place.entry, before)
                               : call->place.key.size + entry_value (call->place.entry).size;
    if (self->op_stats && big_entries_wants (&self->op_stats->big, size))
        big_entries_add (&self->op_stats->big, call->map->number, call->store->partition, call->place.hash,
                         call->place.key, size);
    if (self->feeding)
        s_feed (call, CHANGE_FEED_PUT);
    if (parking_has_key_waits (self) && !call->is_quiet) {
        uint32_t after = entry_elements (call->place.entry);
        parking_signal (self, call_topic (call), after > before ? after - before : 0);
    }
}

static bool
s_set_value (op_context_t *call, const call_value_t *value, uint64_t version, uint64_t deadline)
{
    uint32_t clock = storage_access_clock (call->storage);
    if (value->type)
        return store_set_typed (call->store, &call->place, value->first, true, version, deadline, clock);
    if (value->is_string_patch)
        return store_patch (call->store, &call->place, value->first, version, deadline, clock);
    return store_set (call->store, &call->place, value->first, value->second, version, deadline, clock);
}

bool
call_put (op_context_t *call, const call_value_t *value, uint64_t deadline, uint64_t *version_p)
{
    storage_t *self = call->storage;
    const draft_change_t *patch = value->patch;
    tree_draft_t *draft = value->draft;
    bool is_new = call->place.entry == NULL;
    uint32_t before = value->type || parking_has_key_waits (self) ? entry_elements (call->place.entry) : 0;
    uint64_t version = call_next_version (call);
    change_kind_t kind = value->is_string_patch ? CHANGE_STRING_PATCH : CHANGE_PUT;
    call->type = (uint8_t) value->type;
    if ((!draft && !s_free_nodes (call, &draft))
        || !(patch ? call_open (call, CHANGE_PATCH, patch->first, patch->second, deadline)
                   : call_open (call, kind, value->first, value->second, deadline))
        || (draft && !s_reserve_nodes (call, draft, version)))
        return false;
    if (self->archive && !is_new)
        archive_keep (self, call->store, call->place.entry);
    if (!s_set_value (call, value, version, deadline)) {
        if (self->archive) // Its entry stays, and was kept already
            archive_give_up (self, call->store->partition);
        if (draft)
            draft_cancel (draft);
        s_cancel_entry (call);
        return call_refuse_no_memory (call);
    }
    s_set_version (call, version);
    if (draft)
        draft_publish (draft, version, call->moment.now);
    if (s_is_recorded (call))
        call_record_change (call, watch_recorded_value (call, value), deadline);
    if (!call->store->hidden && !self->write_set->is_trial)
        s_announce (call, is_new, before);
    *version_p = version;
    return true;
}

bool
call_count_change (op_context_t *call, const char *what, uint64_t bytes, uint64_t slack)
{
    const storage_t *self = call->storage;
    uint64_t sum = (call->grouped ? call->group_bytes : 0) + bytes, limit = self->config.value_max + slack;
    if (sum > limit && sum > request_limits_changes_max (call) + slack)
        return call_exceeds_value_max (call, what, sum);
    call->group_bytes = sum;
    return !self->sandbox.count_change
           || self->sandbox.count_change (self->sandbox.arg, call->request->key, bytes, limit)
           || call_refuse_no_memory (call);
}

bool
call_store (op_context_t *call, bytes_t first, bytes_t second, uint64_t deadline, bool past,
            uint64_t *version_p)
{
    size_t size = first.size + second.size;
    if (!request_limits_allow_value (call, size))
        return call_exceeds_value_max (call, "value", size);
    if (!call_count_change (call, "all values together", size, 0))
        return false;
    if (past) // Expired when it is stored
        return call_remove (call, version_p);
    return call_make_store (call) && (call->grouped || call_make_room (call, size))
           && call_put (call, &(call_value_t) { first, .second = second }, deadline, version_p);
}

bool
call_erase (op_context_t *call, tree_draft_t *draft, uint64_t *version_p)
{
    partition_t *part = call->partition;
    bytes_t none = bytes_of (NULL, 0);
    uint64_t version = call_next_version (call);
    call->type = COLLECTION_NONE;
    if (!call_open (call, CHANGE_REMOVE, none, none, 0) || (draft && !s_reserve_nodes (call, draft, version)))
        return false;
    part->removed = version;
    s_set_version (call, version);
    read_guard_remove (part->shared, part->removed);
    if (draft)
        draft_publish (draft, version, call->moment.now);
    if (s_is_recorded (call))
        call_record_change (call, none, 0);
    if (call->storage->feeding)
        s_feed (call, CHANGE_FEED_REMOVE);
    if (!call->storage->write_set->is_trial && call->storage->waiting[WAIT_KEY])
        parking_signal (call->storage, call_topic (call), 0);
    if (call->storage->archive && call->place.entry)
        archive_keep (call->storage, call->store, call->place.entry);
    if (call->place.entry)
        store_remove (call->store, &call->place);
    else
        load_ticket_revoke (call);
    if (version_p)
        *version_p = part->sequence;
    return true;
}

bool
call_remove (op_context_t *call, uint64_t *version_p)
{
    tree_draft_t *draft = NULL;
    return s_free_nodes (call, &draft) && call_erase (call, draft, version_p);
}

static bool
s_set_deadline (op_context_t *call, uint64_t deadline)
{
    bytes_t none = bytes_of (NULL, 0);
    if (!call_open (call, CHANGE_DEADLINE, none, none, deadline))
        return false;
    if (call->storage->archive)
        archive_keep (call->storage, call->store, call->place.entry);
    s_set_version (call, call_next_version (call));
    store_touch (call->store, call->place.entry, storage_access_clock (call->storage));
    if (!store_set_deadline (call->store, &call->place, call->partition->sequence, deadline)) {
        if (call->storage->archive)
            archive_give_up (call->storage, call->store->partition);
        return call_refuse_no_memory (call); // The write set discards the log entry
    }
    if (s_is_recorded (call))
        call_record_change (call, entry_value (call->place.entry), deadline);
    if (call->storage->feeding)
        s_feed (call, CHANGE_FEED_PUT);
    return true;
}

bool
call_set_deadline (op_context_t *call, uint64_t deadline)
{
    call->type = (uint8_t) (entry_is_collection (call->place.entry) ? call_type (call) : COLLECTION_NONE);
    if (call->type)
        watch_note_collection (call, NULL);
    bool is_set = s_set_deadline (call, deadline);
    call->note = NULL;
    return is_set;
}
