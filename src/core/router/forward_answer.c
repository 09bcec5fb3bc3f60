//  forward_answer: handles replies of owners, refusals, and missing replies.
//  SPDX-License-Identifier: MPL-2.0
#include "forward_impl.h"
#include "base/mem.h"
#include "split.h"

#define S_HOPS_MAX 4      // Consecutive MOVED replies that are followed at once
#define S_RETRY_MOST 1000 // Longest pause that a TRYAGAIN can request, in milliseconds

//  ------------------------------------------------------------------------------------------------
//  Ending records

//  Ends a record at its deadline. A write that may still be executed, or was, is in doubt; everything else
//  had no effect.
static void
s_expire (forward_t *self, forward_record_t *record, uint64_t now)
{
    if (record->write && record->unknown) {
        self->stats.maybes++;
        record_fail (self, record, ZGRID_MAYBE,
                     "timed out waiting for a reply; the request may have been executed", now);
        return;
    }
    self->stats.timeouts++;
    const char *text = record->state == RECORD_DISCONNECTED ? "no connection to the key's primary"
                       : record->kind == RECORD_DELEGATED || record->last_attempt != ATTEMPT_NONE
                           ? "timed out waiting for a reply"
                       : record->state == RECORD_WAITING || record->state == RECORD_HELD
                           ? "earlier requests for this partition timed out"
                           : "timed out before the request could be sent";
    unsigned last = record->last_status;
    if (last)
        text = record->why ? record->why : status_text ((int) last);
    //  A gateway would retry after BUSY, when later records have already gone ahead.
    bool is_busy = last == ZGRID_BUSY
                   && !(record->kind == RECORD_ORDINARY && !record->group->client->route_size);
    record_refuse (self, record, last == ZGRID_UNAVAILABLE || is_busy ? last : ZGRID_TIMEOUT,
                   record->last_reason, text, now);
}

void
forward_dismiss (forward_t *self, uint64_t now)
{
    forward_watch_end (self, NULL, NULL, now);
    while (self->waiting) // Ending one moves others
        for (uint32_t at = self->wakes.count; at-- > 0;)
            if (at < self->wakes.count && record_at (self, at)->policy.blocks)
                s_expire (self, record_at (self, at), now);
}

void
record_unavailable (forward_t *self, forward_record_t *record, bool hopeless, uint64_t now)
{
    if (record->last_status != ZGRID_UNAVAILABLE) {
        mem_free (record->why);
        record->why = NULL;
        record->last_reason = REFUSAL_NONE;
    }
    record->last_status = ZGRID_UNAVAILABLE;
    if (!record->refused_since)
        record->refused_since = now;
    bool certain = !record->write || record->unknown == 0;
    //  A watch retries its own polls, and must learn the reason before its client gives up.
    bool reports_disk = record->op == OP_POLL && record->last_reason == REFUSAL_DISK;
    if (certain && (hopeless || reports_disk || now - record->refused_since >= self->config.patience)) {
        record_refuse (self, record, ZGRID_UNAVAILABLE, hopeless ? REFUSAL_NONE : record->last_reason,
                       hopeless      ? "no replica of the partition is available"
                       : record->why ? record->why
                                     : "no member is serving the partition",
                       now);
        return;
    }
    record_delay (self, record, now + RETRY_MOST_MS / 2);
}

void
record_moved (forward_t *self, forward_record_t *record, uint32_t target, uint64_t now)
{
    char owner[VIEW_HOST_MAX + 16];
    const target_t *to = &self->targets[target];
    meta_t meta = { .given = META_epoch, .epoch = self->view->version };
    const member_t *member = view_member (self->view, to->node);
    if (member && member_port (member, to->actor)
        && forward_endpoint (self, to->node, to->actor, owner, sizeof owner)) {
        meta.given |= META_owner;
        meta.owner = bytes_str (owner);
    }
    if (record->sum && record->sum->scan)
        record->sum->note_failure (record->sum->scan, record->partition, ZGRID_UNAVAILABLE, REFUSAL_NONE,
                                   "the partition has moved");
    else if (record->sum)
        sum_answer (record->sum, record->partition, NULL);
    else {
        wire_reply (&record->group->replies, record->client_id, ZGRID_MOVED, value_nil (), 0, &meta);
        record->group->said++;
    }
    record_end (self, record, now);
}

//  Handles a page of a scan through all partitions: at the end of one, the next begins. False: the page is
//  empty, and the next one was requested. This is limited in time, so that the client gets a cursor even if
//  few keys match.
static bool
s_page (forward_t *self, forward_record_t *record, const reply_t *reply, uint64_t now)
{
    meta_t meta;
    split_scan_t scan;
    if (!meta_decode (reply->meta, &meta))
        meta.given = 0;
    if (reply->status == ZGRID_OK && (meta.given & META_cursor)) {
        uint32_t partitions = self->view->partitions, last = record->partition;
        if (!record->by_partition) // The page has covered the rest of the storage actor's partitions
            last += (partitions - 1 - last) / (uint32_t) record->stride * (uint32_t) record->stride;
        meta.cursor = split_cursor (meta.cursor, last, record->stride, partitions);
        bool empty = reply->value.kind == VALUE_TREE && reply->value.bytes.size == 1;
        if (empty && meta.cursor && now < record->skip_until
            && split_scan (meta.cursor, self->view->partitions, &scan)
            && batches_make_way (self, record, scan.partition) && record_aim (self, record, scan.partition)) {
            record->cursor = scan.cursor;
            return false;
        }
    }
    wire_reply (&record->group->replies, record->client_id, reply->status, reply->value, reply->version,
                &meta);
    record->group->said++;
    return true;
}

static void
s_finish (forward_t *self, forward_record_t *record, const reply_t *reply, bytes_t raw, uint64_t now)
{
    if (record->done) {
        char why[WIRE_ERROR_MAX] = "";
        refusal_t reason = REFUSAL_NONE;
        if (reply->status != ZGRID_OK) {
            wire_reply_text (reply, why);
            reason = refusal_of (reply);
        }
        bytes_t value = reply->value.kind == VALUE_BYTES ? reply->value.bytes : bytes_of (NULL, 0);
        record->done (self, record->owner, reply->status, value, reason, why, now);
    } else if (record->sum && record->sum->scan)
        scan_answer (self, record, reply, now);
    else if (record->sum)
        sum_answer (record->sum, record->partition, reply);
    else if (record->by_cursor) {
        if (!scan_extend (self, record, reply, now) && !s_page (self, record, reply, now))
            return;
    } else if (record->withdrawal == WITHDRAWAL_DENIED && reply->status == ZGRID_LOCKED)
        group_reply_error (record->group, record->client_id, ZGRID_DENIED,
                           "the user lost the lock permission while the request was waiting");
    else
        group_reply_raw (self, record->group, record->client_id, raw, !record->write);
    if (raw.size > SESSION_RESULT_SMALL && record->session_owner == SESSION_OWNER_ROUTER)
        release_note_result (self, &self->owned[record->partition].own[record->policy.blocks], raw.size, now);
    record_check_slow (self, record, reply->status, now);
    record_end (self, record, now);
}

//  ------------------------------------------------------------------------------------------------
//  Refusals

//  5, 10, 20, 40, 80, 160, 200 milliseconds
static uint64_t
s_backoff (forward_record_t *record)
{
    uint64_t pause = RETRY_FIRST_MS << (record->tries < 6 ? record->tries : 6);
    if (record->tries < UINT8_MAX)
        record->tries++;
    return pause < RETRY_MOST_MS ? pause : RETRY_MOST_MS;
}

//  The owner in a MOVED reply, if this node knows it.
static void
s_hint (const forward_t *self, forward_record_t *record, const meta_t *meta)
{
    char text[VIEW_HOST_MAX + 16];
    if (!(meta->given & META_owner) || record->path == PATH_LOCAL)
        return;
    for (uint32_t at = 0; at < self->targets_count; at++) {
        const target_t *target = &self->targets[at];
        if (forward_endpoint (self, target->node, target->actor, text, sizeof text)
            && bytes_equal (bytes_str (text), meta->owner)) {
            record->hint = target->node;
            record->hint_actor = target->actor;
            return;
        }
    }
}

static bool
s_is_where_it_was (const forward_record_t *record, node_id_t node, uint32_t actor)
{
    return node == record->sent_to && actor == record->sent_actor;
}

//  This node's view may be older or newer than the owner's: the named owner is asked, but not in a circle.
static void
s_moved (forward_t *self, forward_record_t *record, const meta_t *meta, uint64_t now)
{
    uint32_t index = self->owned[record->partition].target;
    const target_t *target = index < TARGET_PENDING ? &self->targets[index] : NULL;
    if (record->hops < S_HOPS_MAX) {
        record->hops++;
        s_hint (self, record, meta);
        if (s_is_where_it_was (record, record->hint, record->hint_actor))
            record->hint = 0;
        if (record->hint || (target && !s_is_where_it_was (record, target->node, target->actor))) {
            record_due (self, record);
            return;
        }
    }
    record_delay (self, record, now + s_backoff (record));
}

//  Stores the reason and the text of a refusal, for the error at the deadline.
static void
s_note (forward_record_t *record, const reply_t *reply, const meta_t *meta)
{
    bytes_t why = meta->given & META_error ? meta->error : bytes_of (NULL, 0);
    why.size = why.size < WHY_MAX ? why.size : WHY_MAX;
    record->last_status = (uint16_t) reply->status;
    record->last_reason = (uint16_t) refusal_from_meta (reply->status, meta);
    if (record->why && bytes_equal (bytes_str (record->why), why))
        return;
    mem_free (record->why);
    record->why = why.size ? mem_alloc (why.size + 1) : NULL;
    if (record->why) {
        memcpy (record->why, why.data, why.size);
        record->why[why.size] = 0;
    }
}

//  Sessions expire long after any deadline, and a router can only repeat the ack that its client has sent.
static bool
s_is_retry_useless (const forward_record_t *record)
{
    return record->last_reason == REFUSAL_NO_ROOM_FOR_SESSION
           || (record->last_reason == REFUSAL_NEEDS_ACK && record->session_owner == SESSION_OWNER_CLIENT);
}

//  Handles BUSY and TRYAGAIN. If the next try would come too late, the client gets the error now. If a lock's
//  queue is full, LOCK is retried for as long as it may wait.
static void
s_pause (forward_t *self, forward_record_t *record, const meta_t *meta, uint64_t now)
{
    uint64_t pause = s_backoff (record), end = record->deadline;
    if (meta->given & META_retry) {
        //  Thousands of requests that poll a locked key would leave no CPU time for unlocking it
        uint64_t least = record->policy.is_urgent ? 0 : (self->count - self->waiting) / RETRIES_PER_MS;
        least = least < pause ? least : pause;
        pause = meta->retry < DEADLINE_MOST_MS ? meta->retry : DEADLINE_MOST_MS;
        pause = pause > least ? pause : least;
    }
    if (record->policy.blocks && record->last_status == ZGRID_BUSY && record->wait_until < end)
        end = record->wait_until;
    if ((now + pause >= end || s_is_retry_useless (record)) && !(record->write && record->unknown))
        s_expire (self, record, now);
    else
        record_delay (self, record, now + (pause < S_RETRY_MOST ? pause : S_RETRY_MOST));
}

//  Handles a refusal: this sending was certainly not executed.
static void
s_refused (forward_t *self, forward_record_t *record, const reply_t *reply, uint64_t now)
{
    meta_t meta;
    if (!meta_decode (reply->meta, &meta))
        meta.given = 0;
    s_note (record, reply, &meta);
    record_shorten_wait (record, now);
    record->again = true;
    if (record->state == RECORD_DUE)
        return; // It was sent again already
    switch (reply->status) {
        case ZGRID_MOVED:
            self->stats.moved++;
            s_moved (self, record, &meta, now);
            break;
        case ZGRID_UNAVAILABLE:
            if (record->delayed_since)
                s_expire (self, record, now); // Only the client can give the write a newer time
            else
                record_unavailable (self, record, false, now);
            break;
        default:
            record->parks = meta.given & META_park;
            if (record_may_park (record, now))
                record_due (self, record);
            else
                s_pause (self, record, &meta, now);
    }
}

//  The session created here has expired. Records that were never executed can use another one.
static void
s_expired_session (forward_t *self, forward_record_t *record, uint64_t now)
{
    if (record->unknown) {
        s_expire (self, record, now);
        return;
    }
    self->owned[record->partition].own[record->policy.blocks].has_session = false;
    own_remove (self, record);
    hash_table_remove (&self->sent, &record->link);
    record->wire_id = 0;
    if (record->state != RECORD_DUE)
        record_delay (self, record, now + s_backoff (record));
}

//  ------------------------------------------------------------------------------------------------
//  Replies

//  The record may be waiting for a write that only its client can send again. A retry here would hold that
//  write up, or keep it out of a full window, until the deadline.
static bool
s_client_must_retry (const forward_record_t *record, unsigned status)
{
    return status == ZGRID_TRYAGAIN && record->after && !record_predecessor (record);
}

static void
s_answer (forward_t *self, forward_record_t *record, const reply_t *reply, bytes_t raw, uint64_t now)
{
    unsigned status = reply->status;
    forward_note_silence (self, record, false, now);
    bool refused = status_is_refusal (status) || status == ZGRID_TIMEOUT || status == ZGRID_SESSION_EXPIRED;
    if (refused && record->unknown && record->last_attempt != ATTEMPT_REFUSED) {
        record->unknown--;
        record->last_attempt = ATTEMPT_REFUSED;
    }
    if (status != ZGRID_UNAVAILABLE)
        record->refused_since = 0;
    bool is_returned = s_client_must_retry (record, status);
    if (is_returned && record->write && record->unknown)
        record_fail (self, record, ZGRID_MAYBE, "an earlier attempt had no reply; retry with the same ID",
                     now);
    else if (!record->policy.is_retried || is_returned)
        s_finish (self, record, reply, raw, now);
    else if (status_is_refusal (status) && !(record->path == PATH_LOCAL && status == ZGRID_MOVED))
        s_refused (self, record, reply, now);
    else if (status == ZGRID_TIMEOUT)
        s_expire (self, record, now);
    else if (record->session_owner == SESSION_OWNER_ROUTER && status == ZGRID_SESSION_EXPIRED)
        s_expired_session (self, record, now);
    else if (record->session_owner == SESSION_OWNER_ROUTER && status == ZGRID_STALE_REQUEST)
        record_fail (self, record, ZGRID_MAYBE, "the primary no longer has the result of this request", now);
    else if (record->write && status == ZGRID_MAYBE && !refusal_is (reply, REFUSAL_ENDED_BELOW_MIN_SYNC)) {
        //  Repeating it with the same ID returns the result.
        if (record->state != RECORD_DUE)
            record_delay (self, record, now + s_backoff (record));
    } else if (record->write || !record->is_pipelined || record_accept_read (self, record))
        s_finish (self, record, reply, raw, now);
}

static forward_record_t *
s_find (const forward_t *self, uint64_t mark, uint64_t id)
{
    for (hash_link_t *link = hash_table_find (&self->sent, table_hash (mark, id)); link;
         link = hash_table_next (link)) {
        forward_record_t *record = (forward_record_t *) link;
        if (record->mark == mark && record->wire_id == id)
            return record;
    }
    return NULL;
}

void
forward_receive (forward_t *self, uint64_t mark, bytes_t body, uint64_t now)
{
    mp_reader_t reader;
    reply_t reply;
    wire_step_t step = WIRE_BROKEN;
    if (wire_open (body, &reader))
        for (;;) {
            const uint8_t *start = reader.at;
            if ((step = wire_next_reply (&reader, &reply)) != WIRE_RECORD)
                break;
            bytes_t raw = bytes_of (start, (size_t) (reader.at - start));
            if (mark == 0 && self->batches.sent_count && batches_answer (self, &reply, raw, now))
                continue;
            forward_record_t *record = s_find (self, mark, reply.id);
            if (record)
                s_answer (self, record, &reply, raw, now);
            else
                self->stats.late++;
        }
    self->stats.broken += step == WIRE_BROKEN;
}

void
forward_ready (forward_t *self, node_id_t node, uint32_t actor)
{
    uint32_t target;
    if (forward_find_target (self, node, actor, &target) && self->targets[target].silent_until) {
        self->targets[target].silent_until = 0;
        self->silences--;
    }
    //  Backwards, as in forward_set_view
    for (uint32_t at = self->wakes.count; at-- > 0;) {
        forward_record_t *record = record_at (self, at);
        bool parked = record->mark == FORWARD_PARKED && record->state == RECORD_SENT; // Its reply may be lost
        if (!(record->state == RECORD_DISCONNECTED || parked) || record->sent_to != node
            || record->sent_actor != actor)
            continue;
        record_due (self, record);
        record_wake (self, record, record->deadline);
    }
    records_sort_due (self);
}

void
forward_give (forward_t *self, uint64_t number, bytes_t raw, uint64_t now)
{
    forward_record_t *record = s_find (self, number, number);
    if (record && record->kind == RECORD_DELEGATED) {
        buf_t *out = &record->group->replies;
        size_t from = out->size;
        group_reply_raw (self, record->group, record->client_id, raw, false);
        wire_add_ignored (out, from, record->client_id, bytes_of (record->data, record->pairs_size));
        mp_reader_t reader = mp_of (raw);
        reply_t reply;
        if (record->arrived && wire_next_reply (&reader, &reply) == WIRE_RECORD)
            record_check_slow (self, record, reply.status, now);
        record_end (self, record, now);
    } else
        self->stats.late++;
}

//  Lets a record wait for as long as a transfer on its connection advances, because a retry would only repeat
//  that transfer or wait behind it. Returns false if the record is due now.
static bool
s_await_transfer (forward_t *self, forward_record_t *record, uint64_t now)
{
    uint64_t until = record_transfer_until (self, record);
    if (now >= until)
        return false;
    //  A watch would ask for the same changes again, and might never get them.
    if (record->late && now >= record_until (record) && now < record->wait_until + TRANSFER_MOST_MS) {
        record->deadline = until;
        record->late (record->owner, now);
    }
    if (now >= record_until (record))
        return false;
    record_wake (self, record, until);
    return true;
}

void
forward_wake (forward_t *self, uint64_t now)
{
    bool has_waiters = false;
    while (self->wakes.count && self->wakes.timers[0]->at <= now) {
        forward_record_t *record = record_at (self, 0);
        if (s_await_transfer (self, record, now))
            continue;
        if (now >= record_until (record)) {
            if (record->is_behind)
                record_renew_deadline (self, record, now);
            else
                s_expire (self, record, now);
            continue;
        }
        if (record->state == RECORD_SENT) {
            record->tries += record->tries < UINT8_MAX;
            record->again = true;
        }
        if ((record->state == RECORD_SENT || record->state == RECORD_DISCONNECTED) && !record->policy.blocks)
            forward_note_silence (self, record, true, now);
        has_waiters |= record->op == OP_LOCK;
        record_due (self, record);
        record_wake (self, record, record->deadline);
    }
    if (has_waiters)
        records_sort_due (self);
}
