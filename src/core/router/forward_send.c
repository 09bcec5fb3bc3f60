//  forward_send: sends due records to their owners, as many as possible in one body.
//  SPDX-License-Identifier: MPL-2.0
#include "forward_impl.h"
#include "base/mem.h"
#include "protocol/security/audit.h"
#include "protocol/wire_impl.h"

#define S_LARGE_BYTES_PER_MS 32768 // The rate at which a large write is expected to be stored and replicated

//  Every copy can serve a map in ap mode: if the primary is not reachable, this node's own copy or another
//  one.
static uint32_t
s_replica (const forward_t *self, const forward_record_t *record, uint64_t now)
{
    uint32_t primary = self->owned[record->partition].target, found = primary;
    if (primary < TARGET_PENDING && now >= self->targets[primary].silent_until)
        return primary;
    const part_t *part = &self->view->parts[record->partition];
    for (uint32_t at = 0; at < part->reps_count; at++) {
        const member_t *member = view_member (self->view, part->reps[at]);
        uint32_t target;
        if (!member || member->actors == 0
            || (member->status == MEMBER_SUSPECT && member->id != self->config.self)
            || !forward_find_target (self, member->id, record->partition % member->actors, &target))
            continue;
        if (member->id == self->config.self)
            return target;
        if (now >= self->targets[target].silent_until)
            found = target;
    }
    return found;
}

//  Stale reads go to this node's copy, or to another backup, to relieve the owner. TARGET_NONE: there is
//  none.
static uint32_t
s_copy (const forward_t *self, const forward_record_t *record, uint64_t now)
{
    const part_t *part = &self->view->parts[record->partition];
    uint32_t found = TARGET_NONE;
    for (uint32_t at = 0; at < part->reps_count; at++) {
        const member_t *member = view_member (self->view, part->reps[at]);
        uint32_t target;
        if (!member || member->actors == 0
            || !forward_find_target (self, member->id, record->partition % member->actors, &target))
            continue;
        if (member->id == self->config.self)
            return target;
        if (member->id != part->primary && member->status != MEMBER_SUSPECT
            && now >= self->targets[target].silent_until)
            found = target;
    }
    return found;
}

//  The target for a partition, or TARGET_….
static uint32_t
s_target (const forward_t *self, const forward_record_t *record, uint64_t now)
{
    uint32_t target;
    if (record->hint && forward_find_target (self, record->hint, record->hint_actor, &target))
        return target;
    if (record->served_by == SERVED_BY_PRIMARY)
        return self->owned[record->partition].target;
    //  A backup that has refused a stale read may be outdated, so the retry prefers the primary.
    target = record->served_by == SERVED_BY_BACKUP && !record->again ? s_copy (self, record, now)
                                                                     : TARGET_NONE;
    return target == TARGET_NONE ? s_replica (self, record, now) : target;
}

//  ------------------------------------------------------------------------------------------------
//  The router's own sessions

//  Gives a write without session one of the partition's, so that unanswered writes to other partitions do not
//  hold back its ack. False: not possible.
static bool
s_accept_session (forward_t *self, forward_record_t *record, uint64_t id)
{
    router_session_t *own = &self->owned[record->partition].own[record->policy.blocks];
    if (!session_prepare (self, own))
        return false;
    memcpy (record->session, own->session, SESSION_SIZE);
    record->session_owner = SESSION_OWNER_ROUTER;
    record->in_own.id = id;
    TAILQ_INSERT_TAIL (&own->writes, &record->in_own, place);
    return true;
}

static bool
s_is_known (const forward_t *self, uint64_t mark, uint64_t id)
{
    uint64_t hash = table_hash (mark, id);
    for (hash_link_t *link = hash_table_find (&self->sent, hash); link; link = hash_table_next (link)) {
        const forward_record_t *record = (const forward_record_t *) link;
        if (record->mark == mark && record->wire_id == id)
            return true;
    }
    return false;
}

//  True for a step of a transaction under a client's session. Such steps share a mark and stay together in a
//  target's list, because otherwise each would need a separate message.
static bool
s_is_decision (const forward_record_t *record)
{
    return record->session_owner == SESSION_OWNER_CLIENT && record->group->step;
}

//  The storage actor of a standalone node keeps a connection's order by the gateway's IDs.
static bool
s_keeps_id (const forward_t *self, const forward_record_t *record)
{
    return record->kind == RECORD_PASS_THROUGH && !record->group->client->route_size
           && wire_id_is_in_order (record->client_id) && !s_is_known (self, record->mark, record->client_id);
}

//  Sets the id for sending. With a client's session it is the client's id, and the mark distinguishes it from
//  others'. Ids under the router's own sessions increase, as they are assigned at the first sending.
static bool
s_name (forward_t *self, forward_record_t *record)
{
    if (record->wire_id)
        return true;
    uint64_t id = record->client_id;
    if (record->session_owner == SESSION_OWNER_CLIENT && record->write) {
        record->mark = record->sum ? ++self->last_number : record->group->number;
        if (s_is_decision (record))
            record->mark = self->steps_mark = self->steps_mark ? self->steps_mark : record->mark;
        if (s_is_known (self, record->mark, id))
            record->mark = ++self->last_number;
    } else if (!s_keeps_id (self, record)) {
        id = ++self->last_number;
        if (record->write && record->policy.is_retried && !record->group->repeatable
            && !s_accept_session (self, record, id))
            return false;
    }
    record_set_id (self, record, id);
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Encoding

//  Returns the ID of the write that must be executed first, or 0. The client may name one that this router
//  has already refused, or has never seen.
static uint64_t
s_after (const forward_record_t *record, const forward_record_t *predecessor)
{
    if (!predecessor)
        return record->after;
    bool is_later = record->after > predecessor->wire_id
                    && memcmp (predecessor->session, record->session, SESSION_SIZE) == 0;
    return is_later ? record->after : predecessor->wire_id;
}

//  AP maps may execute a write twice, so each attempt of a write says when it was sent. One that has arrived
//  late keeps its client's time. Returns 0 for other records.
static uint64_t
s_send_time (const forward_t *self, const forward_record_t *record)
{
    if (record->served_by != SERVED_BY_ANY || !record->write)
        return 0;
    return record->delayed_since ? record->delayed_since : self->wall;
}

static void
s_encode (const forward_t *self, const forward_record_t *record, bool relayed, uint64_t now, buf_t *out)
{
    bool marked = !relayed
                  && op_has_trait (record->op,
                                   TRAIT_AUDITED); // So that the owner does not log it a second time
    bool has_session = record->write && record->session_owner != SESSION_OWNER_NONE;
    bool parks = record_may_park (record, now);
    uint32_t pairs = record->pair_count + record->by_partition + record->by_cursor + relayed + marked + parks;
    const forward_record_t *predecessor = record_predecessor (record);
    uint64_t after = s_after (record, predecessor);
    if (after)
        pairs += has_session ? 1 : 2;
    uint64_t sent = s_send_time (self, record);
    pairs += sent != 0;
    if (has_session)
        pairs += record->served_by == SERVED_BY_ANY ? 4 : 3;
    if (record->policy.blocks)
        pairs += record->withdrawal == WITHDRAWAL_DETACHED ? 2 : 1;
    if (!buf_reserve (out, FORWARD_REQUEST_HEAD + record->elements_size + record->pairs_size))
        return;
    forward_encode_request (out, record->wire_id, bytes_of (record->data, record->elements_size),
                            record->elements,
                            bytes_of (record->data + record->elements_size, record->pairs_size), pairs);
    if (record->by_partition)
        wire_add_named_uint (out, "partition", record->partition);
    if (record->by_cursor)
        wire_add_named_uint (out, "cursor", record->cursor);
    if (record->policy.blocks) {
        wire_add_named_uint (out, "wait", record->wait_until > now ? record->wait_until - now : 0);
        if (record->withdrawal == WITHDRAWAL_DETACHED)
            wire_add_named_uint (out, "detach", 1);
    }
    if (relayed)
        wire_add_named_uint (out, "relayed", 1);
    if (parks)
        wire_add_named_uint (out, "park", 1);
    if (marked)
        wire_add_named_uint (out, "fwd", 1);
    if (after)
        wire_add_named_uint (out, "after", after);
    if (sent)
        wire_add_named_uint (out, "sent", sent);
    const uint8_t *session = (predecessor ? predecessor : record)->session;
    if (!has_session) {
        if (after) {
            wire_add_text (out, "session");
            wire_add_bytes (out, bytes_of (session, SESSION_SIZE));
        }
        return;
    }
    const router_session_t *own = &self->owned[record->partition].own[record->policy.blocks];
    bool is_own = record->session_owner == SESSION_OWNER_ROUTER;
    options_add_session (out, session, is_own ? TAILQ_FIRST (&own->writes)->id : record->ack,
                         record->deadline - now);
    //  Maps in ap mode have no sessions: a delayed duplicate must not become the last write
    if (record->served_by == SERVED_BY_ANY)
        wire_add_named_uint (out, "epoch", self->view->parts[record->partition].epoch);
}

//  ------------------------------------------------------------------------------------------------
//  Bodies

//  Takes records with the same mark from the front of a target's list, for one body. A body has one reply, so
//  records with late replies are sent alone. Returns the last one.
static forward_record_t *
s_fill (forward_t *self, const target_t *target, bool relayed, uint64_t now, bool *slow)
{
    forward_record_t *last = NULL, *record = TAILQ_FIRST (&target->due);
    uint32_t count = 0, scripts = 0;
    bool is_mixed = (record->mark == 0 || s_is_decision (record)) && TAILQ_NEXT (record, in_due);
    bool begins_with_read = !record->write && record->served_by == SERVED_BY_PRIMARY;
    body_begin (self, target, is_mixed && !relayed, begins_with_read && !relayed);
    TAILQ_FOREACH (record, &target->due, in_due) {
        uint64_t size = record->elements_size + record->pairs_size + 128;
        bool full = count >= self->config.body_records || self->body.size + size > self->config.body_bytes;
        if (last && (full || record->mark != last->mark || record->policy.blocks || last->policy.blocks))
            break;
        s_encode (self, record, relayed, now, &self->body);
        last = record;
        count++;
        scripts += record->op == OP_RUN;
        *slow = *slow || record->slow || scripts >= FORWARD_MANY_SCRIPTS;
    }
    return last;
}

static void
s_note_sent (forward_t *self, forward_record_t *record, const target_t *target, node_id_t detour,
             uint64_t now)
{
    record->detour = detour;
    self->stats.sent++;
    record_note_sent (self, record, target, body_number (self), now);
}

//  Without a connection nothing is sent, so that it stays certain that the record was not executed. If there
//  is still none after the usual time, another copy or attempt may serve it. With a detour only those
//  records stay that must not take it; maps in ap mode have other replicas to turn to.
static void
s_keep (forward_t *self, target_t *target, bool detour, uint64_t now)
{
    for (forward_record_t *record = TAILQ_FIRST (&target->due), *next; record; record = next) {
        next = TAILQ_NEXT (record, in_due);
        record_shorten_wait (record, now);
        if (detour && record->path == PATH_ANY && record->served_by != SERVED_BY_ANY
            && !record_predecessor (record))
            continue;
        TAILQ_REMOVE (&target->due, record, in_due);
        if (record_predecessor (record)) { // A detour carries only the head of a run
            record_hold (self, record);
            continue;
        }
        record->sent_to = target->node;
        record->sent_actor = target->actor;
        record->state = RECORD_DISCONNECTED;
        record_delay (self, record, now + self->config.silence);
    }
}

//  A long WAIT would otherwise stay on the failed connection until it expires.
static void
s_resend_waits (forward_t *self, const target_t *target, uint64_t now)
{
    for (uint32_t at = 0; self->waiting && at < self->wakes.count; at++) {
        forward_record_t *record = record_at (self, at);
        if (record->op == OP_WAIT && record->state == RECORD_SENT && record->wait_until > now + WIRE_WAIT_MAX
            && record->sent_to == target->node && record->sent_actor == target->actor)
            record_due (self, record);
    }
}

//  A duplicate of a write may arrive after later ones, which is harmless only if the primary recognizes it by
//  its session. Other writes, such as those to AP maps, can therefore be passed only in their first attempt.
static bool
s_may_be_passed (const forward_record_t *record)
{
    bool is_recognized = record->session_owner != SESSION_OWNER_NONE
                         && record->served_by == SERVED_BY_PRIMARY;
    return record->write && (is_recognized || record->last_attempt == ATTEMPT_NONE);
}

//  The first attempt would become such a late duplicate if a retry passed its slices.
static bool
s_must_follow_slices (const forward_t *self, const forward_record_t *record, const target_t *target)
{
    return record->write && !s_may_be_passed (record) && self->port.is_slicing
           && self->port.is_slicing (self->port.arg, target->node, target->actor);
}

//  Sends the large record at the front of a target's list. Every attempt copies the record, so
//  attempts are further apart than usual.
static void
s_send_large (forward_t *self, target_t *target, node_id_t detour, uint64_t now)
{
    forward_record_t *record = TAILQ_FIRST (&target->due);
    TAILQ_REMOVE (&target->due, record, in_due);
    if (s_must_follow_slices (self, record, target)) {
        record_delay (self, record, now + RETRY_MOST_MS);
        return;
    }
    large_use_prepared (self);
    buf_reset (&self->body);
    wire_begin (&self->body);
    s_encode (self, record, detour != 0, now, &self->body);
    uint64_t transfer_ms = self->body.size / S_LARGE_BYTES_PER_MS;
    if (self->body.failed
        || !self->port.send_large (self->port.arg, detour ? detour : target->node,
                                   detour ? FORWARD_ROUTER : target->actor, record->mark, &self->body,
                                   s_may_be_passed (record))) {
        record_delay (self, record, now + RETRY_MOST_MS);
        return;
    }
    self->stats.bodies++;
    s_note_sent (self, record, target, detour, now);
    record_wake (self, record, record->wake.at + transfer_ms);
}

static void
s_send_target (forward_t *self, target_t *target, uint64_t now)
{
    node_id_t detour = 0;
    if (self->port.ready && !self->port.ready (self->port.arg, target->node, target->actor)) {
        if (self->port.detour)
            detour = self->port.detour (self->port.arg, target->node);
        s_keep (self, target, detour != 0, now);
    }
    if (detour && !target->has_detour)
        s_resend_waits (self, target, now);
    target->has_detour = detour != 0;
    while (!TAILQ_EMPTY (&target->due)) {
        if (TAILQ_FIRST (&target->due)->is_large && self->port.send_large) {
            s_send_large (self, target, detour, now);
            continue;
        }
        bool slow = false;
        forward_record_t *record, *last = s_fill (self, target, detour != 0, now, &slow);
        bool taken = body_send (self, target, detour, last->mark, slow);
        do {
            record = TAILQ_FIRST (&target->due);
            TAILQ_REMOVE (&target->due, record, in_due);
            if (taken)
                s_note_sent (self, record, target, detour, now);
            else
                record_delay (self, record, now + RETRY_FIRST_MS);
            if (!taken && !record->policy.is_retried) { // A retry could change the order
                record->last_status = ZGRID_BUSY;
                record->deadline = now;
                record->margin = 0;
                record_wake (self, record, now);
            }
        } while (record != last);
    }
    buf_trim (&self->body, 4 * self->config.body_bytes);
}

//  Adds a due record to its target's list, and the target to those with records to send.
static void
s_assign (forward_t *self, forward_record_t *record, uint32_t target, target_t **with)
{
    target_t *to = &self->targets[target];
    if (TAILQ_EMPTY (&to->due)) {
        to->next = *with;
        *with = to;
    }
    if (s_is_decision (record))
        TAILQ_INSERT_HEAD (&to->due, record, in_due);
    else
        TAILQ_INSERT_TAIL (&to->due, record, in_due);
}

//  After a refusal or a timeout, only the head of a run is retried. The primary can order a record only
//  within one session, and only if the IDs ascend, because it forgets the requests below `ack`.
static bool
s_continues_run (const forward_record_t *record)
{
    const forward_record_t *before = record_predecessor (record);
    if (!before)
        return true;
    if (record->again || before->again || !before->wire_id || before->session_owner == SESSION_OWNER_NONE)
        return false;
    return !record->write
           || (before->wire_id < record->wire_id
               && memcmp (before->session, record->session, SESSION_SIZE) == 0);
}

//  AP maps may execute a write twice. If a cut link delivered the earlier attempt of a write after it has
//  healed, that attempt would overwrite the writes that have followed the retry.
static void
s_discard_earlier_attempt (forward_t *self, const forward_record_t *record)
{
    if (record->served_by == SERVED_BY_ANY && record->write && record->last_attempt == ATTEMPT_SENT
        && self->port.discard_stuck)
        self->port.discard_stuck (self->port.arg, record->sent_to, record->sent_actor);
}

//  Sends all due records.
static void
s_flush (forward_t *self, uint64_t now)
{
    target_t *with = NULL;
    forward_record_t *record;
    self->steps_mark = 0;
    while ((record = TAILQ_FIRST (&self->due))) {
        TAILQ_REMOVE (&self->due, record, in_due);
        record->state = RECORD_DELAYED; // Unless it is sent
        if (record->is_behind)
            record_renew_deadline (self, record, now);
        record->is_behind = false;
        s_discard_earlier_attempt (self, record);
        uint32_t target = s_target (self, record, now);
        uint64_t until;
        if (now >= record_until (record))
            record_wake (self, record, now);
        else if (target == TARGET_NONE || target == TARGET_PENDING)
            record_unavailable (self, record, target == TARGET_NONE, now);
        else if (record->path == PATH_LOCAL && self->targets[target].node != self->config.self)
            record_moved (self, record, target, now);
        else if (record->is_large && (until = large_delay (self, record, now)))
            record_delay (self, record, until);
        else if (!s_name (self, record))
            record_delay (self, record, now + RETRY_MOST_MS);
        else if (!s_continues_run (record))
            record_hold (self, record);
        else
            s_assign (self, record, target, &with);
    }
    for (; with; with = with->next)
        s_send_target (self, with, now);
}

static uint64_t
s_until_first (const timer_heap_t *heap, uint64_t now)
{
    if (heap->count == 0)
        return UINT64_MAX;
    return heap->timers[0]->at > now ? heap->timers[0]->at - now : 0;
}

uint64_t
forward_turn (forward_t *self, uint64_t now)
{
    uint64_t next_split = self->batches.count ? batches_wake (self, now) : UINT64_MAX;
    forward_wake (self, now);
    forward_watch_turn (self, now);
    if (self->release_at)
        release_wake (self, now);
    s_flush (self, now); // A LOCK has already left its lane, so later requests in a batch must not go first
    if (!TAILQ_EMPTY (&self->batches.unsent)) {
        batches_send (self, now);
        next_split = batches_wake (self, now);
        s_flush (self, now);
    }
    groups_turn (self, now);
    uint64_t next = sooner (s_until_first (&self->wakes, now), s_until_first (&self->watchers.timers, now));
    next = sooner (sooner (next, next_split), s_until_first (&self->watchers.feed_timers, now));
    if (self->release_at)
        next = sooner (next, self->release_at - now);
    if (!TAILQ_EMPTY (&self->due)) // Became due during the flush
        next = 0;
    if (!TAILQ_EMPTY (&self->replying)) {
        uint64_t sent = TAILQ_FIRST (&self->replying)->since + self->config.linger;
        uint64_t left = sent > now ? sent - now : 0;
        next = left < next ? left : next;
    }
    return next;
}
