//  commit_send: builds and sends the requests of a transaction, with one function for each state of commit.c.
//
//  A transaction has a *part* for each partition, or several *slices* if it is large. Preparing a part stores
//  an *intent*, which locks the part's keys. The first part is the *home*, whose intent holds the decision.
//
//  Every request is an EXEC for one part: a list of conditions, and a list of records that are executed
//  atomically if the conditions hold. A PREVIEW is the same, but changes nothing. An EXEC that executes a
//  prepared part is conditional on the version of its intent, so it happens once, even if a resolver sends it
//  too (replication 13).
//
//  The assertions are the preconditions of the states. Together they keep a transaction atomic, which strict
//  serializability depends on (invariant I9 in replication 12).
//  SPDX-License-Identifier: MPL-2.0
#include "commit_send.h"

#include "base/fault_rules.h"
#include "protocol/status.h"
#include "data/partition/outcome.h"
#include "commit_probes.h"
#include "quiet_reads.h"

#define S_SLICES_IN_FLIGHT 4 // More would make other requests wait behind them
#define S_FEW_PARTS 3        // With at most this many parts, the first retry waits for every part
#define S_MANY_RETRIES 3     // From this retry on, any transaction does

static const intent_list_t s_empty_list = { .count = 0 };
static const intent_under_t s_any_version = { .version = 0 };
static const uint64_t s_success = ZGRID_OK;

//  ------------------------------------------------------------------------------------------------
//  Parts

static intent_list_t
s_list (uint32_t count, const buf_t *bytes)
{
    return (intent_list_t) { count, buf_bytes (bytes) };
}

static intent_list_t
s_conditions (const commit_part_t *part)
{
    return s_list (part->conditions_count, &part->conditions);
}

static intent_list_t
s_records (const commit_part_t *part)
{
    return s_list (part->records_count, &part->records);
}

//  The condition that the part's intent is still the one that this commit has prepared.
static intent_under_t
s_prepared_version (const commit_part_t *part)
{
    return (intent_under_t) { bytes_str (part->key), part->version };
}

//  Each retry gets new keys, so that a delayed request of an earlier one cannot be taken for its own.
void
commit_name_intents (commit_t *self)
{
    assert (self->retries < COMMIT_ATTEMPTS); // Otherwise the keys would be those of the next commit
    intent_name_t name = { .owner = self->port.owner,
                           .start = self->port.start,
                           .serial = self->serial * COMMIT_ATTEMPTS + self->retries,
                           .read_only = !self->parts.writes };
    buf_reset (&self->intent_keys);
    for (uint32_t at = 0; at < self->parts.count; at++) {
        commit_part_t *part = &self->parts.items[at];
        name.slice = part->slice;
        intent_key (part->key, self->port.tags[part->partition], &name);
        wire_add_bytes (&self->intent_keys, bytes_str (part->key));
        part->state = PART_FREE;
    }
}

static bool
s_may_send_more (const commit_t *self)
{
    return self->next_part < self->parts.count
           && (!commit_is_sliced (self) || self->pending < S_SLICES_IN_FLIGHT);
}

//  ------------------------------------------------------------------------------------------------
//  Sending one request. The functions that return a bool return false if they are out of memory.

//  What a state's requests have in common.
static const struct {
    op_t op;
    bool has_deadline;  // They carry the caller's options, and are of no use after its deadline
    bool is_repeatable; // Executing one twice does no harm, so they need no session
    bool may_be_lazy;   // The reply to the client does not rely on their own sync
} s_traits[COMMIT_OVER] = {
    [COMMIT_PREPARING] = { OP_EXEC, .has_deadline = true, .may_be_lazy = true },
    [COMMIT_DECIDING] = { OP_EXEC, .may_be_lazy = true },
    [COMMIT_FINISHING] = { .op = OP_EXEC }, // But see s_is_repeatable
    [COMMIT_FORGETTING] = { OP_EXEC, .is_repeatable = true, .may_be_lazy = true },
    [COMMIT_RELEASING] = { OP_EXEC, .is_repeatable = true },
    [COMMIT_DEFERRING] = { OP_PREVIEW, .has_deadline = true },
    [COMMIT_WITHDRAWING] = { .op = OP_EXEC },
    [COMMIT_RECORDING] = { .op = OP_EXEC },
    [COMMIT_AWAITING] = { OP_EXEC, .is_repeatable = true },
    [COMMIT_EXECUTING] = { OP_EXEC, .has_deadline = true },
    [COMMIT_PROBING] = { OP_EXEC, .has_deadline = true },
    [COMMIT_VALIDATING] = { OP_EXEC, .has_deadline = true },
    [COMMIT_SCREENING] = { OP_PREVIEW, .has_deadline = true },
    [COMMIT_CLAIMING] = { OP_EXEC, .has_deadline = true },
};

//  By parts, the primaries take the records from their intents, so values need not be sent again.
static bool
s_executes_stored (const commit_t *self)
{
    return self->by_parts && self->decision == DECISION_COMMITTED
           && (self->state == COMMIT_DECIDING || self->state == COMMIT_FINISHING);
}

//  True if the next step, or the reply to the client, relies on this one having the floor of replicas.
//  AWAITING asks for that at any format level, because the level may rise before the request arrives. The
//  previous release ignores the option, and always checks min_sync.
static bool
s_needs_floor (const commit_t *self)
{
    return s_executes_stored (self) || (self->state == COMMIT_WITHDRAWING && self->by_parts)
           || self->state == COMMIT_AWAITING;
}

//  An intent can be removed only once, and its key is never reused. Repeating the step that finishes a part
//  is therefore harmless too, unless the replies of its records are needed.
static bool
s_is_repeatable (const commit_t *self)
{
    return s_traits[self->state].is_repeatable || s_executes_stored (self)
           || (self->state == COMMIT_FINISHING && self->report != REPORT_REPLIES);
}

//  Sends the request in scratch.exec to the part. Unless `result` is NULL, the primary answers with that
//  number. It records that under the client's session, except in a decision, which has an OUTCOME for this.
static bool
s_send (commit_t *self, const commit_part_t *part, const uint64_t *result)
{
    options_t options;
    options.given = 0;
    bool has_deadline = s_traits[self->state].has_deadline;
    commit_ask_t ask = { .op = s_traits[self->state].op,
                         .key = bytes_str (part->key),
                         .value = { .kind = VALUE_TREE, .bytes = buf_bytes (&self->scratch.exec) },
                         .until = has_deadline ? self->until : 0,
                         .repeatable = s_is_repeatable (self) };
    if (s_needs_floor (self)) {
        options.given = OPT_minsync | (s_executes_stored (self) ? OPT_execute : 0);
        ask.options = &options;
    } else if (result) {
        bool has_session = self->has_session && self->state != COMMIT_DECIDING;
        options = (options_t) { .given = OPT_result | (has_session ? OPT_session | OPT_ack : 0),
                                .result = *result,
                                .session = value_bytes (bytes_of (self->request_key.session, SESSION_SIZE)),
                                .ack = self->request_key.ack };
        ask.options = &options;
        ask.id = has_session ? self->request_key.id : 0;
    }
    if (self->options && has_deadline) {
        options.given |= ask.op == OP_PREVIEW ? self->options & (OPT_ticket | OPT_deadline)
                                              : self->options & ~OPT_deadline;
        options.deadline = self->defer_ms;
        options.ticket = self->ticket;
        options.fence = self->fence;
        ask.options = &options;
    }
    if (self->is_lazy && s_traits[self->state].may_be_lazy) {
        options.given |= OPT_lazy;
        ask.options = &options;
    }
    uint32_t mark = (uint32_t) (part - self->parts.items);
    if (self->scratch.exec.failed || !self->port.ask (self->port.arg, &ask, mark))
        return false;
    self->pending++;
    return true;
}

//  Sends an EXEC whose first record stores the part's intent, or removes it if `intent` is NULL. Both lists
//  may be NULL.
static bool
s_send_with_intent (commit_t *self, commit_part_t *part, const intent_t *intent, const intent_under_t *under,
                    const intent_list_t *conditions, const intent_list_t *records)
{
    bytes_t key = bytes_str (part->key);
    buf_reset (&self->scratch.intent);
    buf_reset (&self->scratch.list);
    buf_reset (&self->scratch.exec);
    if (intent)
        intent_write (&self->scratch.intent, intent);
    value_t stored = value_bytes (buf_bytes (&self->scratch.intent));
    //  A preparation must not overwrite the abort that a resolver may have recorded under the same key.
    options_t options = { .given = intent && intent->state == INTENT_PREPARED ? OPT_nx : 0 };
    wire_request (&self->scratch.list, 1, intent ? OP_PUT : OP_DEL, intent_map (), &key,
                  intent ? &stored : NULL, &options);
    intent_exec (&self->scratch.exec, under, conditions, &self->scratch.list,
                 s_executes_stored (self) ? nullptr : records);
    bool has_result = self->state == COMMIT_DECIDING && self->report == REPORT_STATUS;
    return !self->scratch.intent.failed && s_send (self, part, has_result ? &s_success : NULL);
}

//  Sends a request that does not touch an intent.
static bool
s_send_plain (commit_t *self, const commit_part_t *part, intent_list_t conditions, intent_list_t records,
              const uint64_t *result)
{
    buf_reset (&self->scratch.exec);
    wire_add_array (&self->scratch.exec, 2);
    intent_add_list (&self->scratch.exec, &conditions);
    intent_add_list (&self->scratch.exec, &records);
    return s_send (self, part, result);
}

//  Sends the part's own conditions and records, without an intent.
static void
s_send_part (commit_t *self, const commit_part_t *part, const uint64_t *result)
{
    if (!s_send_plain (self, part, s_conditions (part), s_records (part), result))
        self->status = ZGRID_NOMEM;
}

//  Removes an intent without executing anything.
static void
s_send_removal (commit_t *self, commit_part_t *part)
{
    if (!s_send_with_intent (self, part, NULL, &s_any_version, NULL, NULL))
        self->needs_resolver = true;
}

//  Adds a condition that always holds, but makes the part's primary apply the min_sync of the strictest map,
//  even if the part has no key in that map. Check scratch.conditions.failed afterward.
static intent_list_t
s_with_min_sync (commit_t *self, const commit_part_t *part, intent_list_t conditions)
{
    buf_t *extended = &self->scratch.conditions;
    if (!commit_needs_min_sync (self))
        return conditions;
    buf_reset (extended);
    buf_add (extended, conditions.bytes.data, conditions.bytes.size);
    intent_add_condition (extended, buf_bytes (&self->strictest_map), bytes_str (part->key), 0);
    return s_list (conditions.count + 1, extended);
}

//  ------------------------------------------------------------------------------------------------
//  PREPARING, DECIDING, FINISHING and FORGETTING

//  The home's intent lists all parts, and the others list only the home. Listing all parts in every intent
//  would take space quadratic in their number.
static intent_list_t
s_listed_parts (const commit_t *self, const commit_part_t *part)
{
    mp_reader_t reader = mp_of (buf_bytes (&self->intent_keys));
    bytes_t home;
    if (part != commit_home (self) && mp_raw (&reader, &home))
        return (intent_list_t) { 1, home };
    return s_list (self->parts.count, &self->intent_keys);
}

//  The records are only stored in the intent. All that is executed now is the removal of a reservation.
static void
s_prepare_part (commit_t *self, commit_part_t *part)
{
    assert (part->state == PART_FREE);
    intent_list_t takeover = s_list (part->takeover.size != 0, &part->takeover);
    intent_list_t conditions = s_conditions (part);
    intent_t intent = { .state = INTENT_PREPARED,
                        .patient = part->is_contended && part->slice <= 1, // Only a first slice may wait
                        .is_native = self->is_native || (self->by_parts && self->report == REPORT_STATUS),
                        .by_parts = self->by_parts,
                        .parts = s_listed_parts (self, part),
                        .conditions = conditions,
                        .records = s_records (part) };
    if (part == commit_home (self) && !self->is_home_strictest)
        conditions = s_with_min_sync (self, part, conditions);
    if (self->scratch.conditions.failed
        || !s_send_with_intent (self, part, &intent, &s_any_version, &conditions, &takeover))
        self->status = ZGRID_NOMEM;
}

//  A contended part waits for the locks of other transactions. Such parts are prepared first, one at a time
//  and in the order of their partitions, so there are no deadlocks. The others follow together, and report a
//  conflict instead of waiting (replication 13).
void
commit_send_more_prepares (commit_t *self, bool may_wait)
{
    commit_part_t *parts = self->parts.items;
    if (!commit_is_unopposed (self))
        return;
    while (self->next_contended < self->parts.count && !parts[self->next_contended].is_contended)
        self->next_contended++;
    if (self->next_contended == self->parts.count) {
        for (; s_may_send_more (self) && !self->status; self->next_part++)
            if (!parts[self->next_part].is_contended)
                s_prepare_part (self, &parts[self->next_part]);
    } else if (may_wait)
        s_prepare_part (self, &parts[self->next_contended++]);
    else
        self->status = ZGRID_TIMEOUT;
}

void
commit_send_prepare (commit_t *self, uint64_t now)
{
    assert (self->decision == DECISION_NONE && !self->status);
    commit_name_intents (self);
    self->next_part = self->next_contended = 0;
    self->has_conflict = false;
    bool waits_early = commit_is_sliced (self) || self->parts.count <= S_FEW_PARTS;
    bool waits_for_all = self->retries >= (waits_early ? 1 : S_MANY_RETRIES);
    for (commit_part_t *part = self->parts.items; part < self->parts.items + self->parts.count; part++) {
        buf_reset (&part->replies);
        part->is_contended = part->is_contended || waits_for_all;
    }
    commit_send_more_prepares (self, true);
}

static bool
s_are_all_prepared (const commit_t *self)
{
    for (uint32_t at = 0; at < self->parts.count; at++)
        if (self->parts.items[at].state != PART_PREPARED)
            return false;
    return true;
}

//  A transaction may commit only when every part is prepared, because none can refuse afterward.
void
commit_send_decide (commit_t *self, uint64_t now)
{
    assert (self->decision == (self->by_parts ? DECISION_COMMITTED : DECISION_NONE));
    assert (HOLDS (intent_whole, s_are_all_prepared (self)));
    commit_part_t *home = commit_home (self);
    intent_under_t under = s_prepared_version (home);
    intent_list_t records = s_records (home);
    intent_t intent = { .state = INTENT_COMMITTED,
                        .by_parts = self->by_parts,
                        .parts = s_list (self->parts.count, &self->intent_keys) };
    intent_list_t conditions = self->is_home_strictest ? s_empty_list
                                                       : s_with_min_sync (self, home, s_empty_list);
    if (!self->scratch.conditions.failed
        && s_send_with_intent (self, home, &intent, &under, &conditions, &records))
        return;
    if (self->by_parts)
        commit_leave_to_resolver (self, home);
    else
        self->status = ZGRID_NOMEM;
}

//  No part is executed before the decision, and the decision itself has executed the home.
static void
s_finish_part (commit_t *self, commit_part_t *part)
{
    assert (self->decision == DECISION_COMMITTED && part != commit_home (self));
    intent_under_t under = s_prepared_version (part);
    intent_list_t records = s_records (part);
    if (!s_send_with_intent (self, part, NULL, &under, NULL, &records))
        self->needs_resolver = true;
    buf_clear (&part->conditions);
    buf_discard (&part->records);
}

//  The slices of a partition are executed in order. Once a part is in doubt, all unsent ones are left to the
//  resolver. On a member that is cut off, they would otherwise time out one after another.
void
commit_send_more_finishes (commit_t *self, commit_part_t *executed)
{
    if (!executed)
        self->next_part = self->parts.count;
    else if (executed + 1 < self->parts.items + self->parts.count && executed[1].slice > 1)
        s_finish_part (self, executed + 1);
    for (; s_may_send_more (self); self->next_part++)
        if (self->parts.items[self->next_part].slice <= 1)
            s_finish_part (self, &self->parts.items[self->next_part]);
}

void
commit_send_finish (commit_t *self, uint64_t now)
{
    self->next_part = 1;
    commit_send_more_finishes (self, commit_home (self));
}

//  The decision must outlive every other intent, because a resolver would abort one whose home is gone.
void
commit_send_forget (commit_t *self, uint64_t now)
{
    assert (self->decision == DECISION_COMMITTED && !self->needs_resolver);
    assert (self->next_part == self->parts.count);
    s_send_removal (self, commit_home (self));
}

//  ------------------------------------------------------------------------------------------------
//  RELEASING, DEFERRING, WITHDRAWING, RECORDING and AWAITING

//  The intents of a committed attempt are never removed unexecuted.
void
commit_send_release (commit_t *self, uint64_t now)
{
    assert (self->decision != DECISION_COMMITTED);
    for (commit_part_t *part = self->parts.items; part < self->parts.items + self->parts.count; part++)
        if (part->state != PART_FREE)
            s_send_removal (self, part);
}

//  Previews a write to the keys of the part that has met a claim. The reply comes when the claim has ended or
//  the time for deferring is up. If nothing can be sent, the commit just tries again at once.
void
commit_send_defer (commit_t *self, uint64_t now)
{
    commit_part_t *part = self->claimed;
    assert (part && self->decision == DECISION_NONE);
    self->claimed = NULL;
    self->options |= OPT_deadline;
    self->defer_ms = self->defers_until - now;
    if (now < self->defers_until && commit_probes_for_claims (part))
        (void) s_send_plain (self, part, s_empty_list, s_list (part->probes_count, &part->probes), NULL);
}

//  Removes the home's intent if it is still the prepared one, which proves that this attempt has not
//  committed.
void
commit_send_withdraw (commit_t *self, uint64_t now)
{
    assert (self->decision != DECISION_COMMITTED);
    intent_under_t under = s_prepared_version (commit_home (self));
    (void) s_send_with_intent (self, commit_home (self), NULL, &under, NULL, NULL);
}

//  Makes the failure final, unless another attempt has recorded an outcome first.
void
commit_send_record (commit_t *self, uint64_t now)
{
    assert (self->decision == DECISION_NONE && self->status); // A result of 0 would record a success
    const commit_part_t *home = commit_home (self);
    buf_t *condition = &self->scratch.list;
    uint64_t result = self->status;
    buf_reset (condition);
    outcome_add_condition (condition, self->port.tags[home->partition], &self->request_key);
    if (condition->failed || !s_send_plain (self, home, s_list (1, condition), s_empty_list, &result))
        self->status = ZGRID_TIMEOUT;
}

//  Finds a record whose key is locked while the part is prepared. Returns false if the part has none.
static bool
s_find_locking_record (const commit_part_t *part, request_t *record)
{
    mp_reader_t reader = mp_of (buf_bytes (&part->records));
    while (wire_next_request (&reader, record) == WIRE_RECORD)
        if (record->op != OP_HELD)
            return true;
    return false;
}

//  Sends a condition on one of the part's keys, which is answered once that key is no longer locked.
static bool
s_await_part (commit_t *self, const commit_part_t *part)
{
    request_t record;
    bool has_record = s_find_locking_record (part, &record);
    if (!has_record && part != commit_home (self))
        return true;
    buf_reset (&self->scratch.list);
    if (has_record)
        intent_add_condition (&self->scratch.list, record.map, record.key, 0);
    intent_list_t conditions = s_with_min_sync (self, part, s_list (has_record, &self->scratch.list));
    return !self->scratch.list.failed && !self->scratch.conditions.failed
           && s_send_plain (self, part, conditions, s_empty_list, NULL);
}

//  The client must not get its reply before the other attempt's parts are executed. Reads of single keys
//  would wait for the locks themselves, but SCAN and SIZE would not. The replies also confirm min_sync, and
//  only for that is the home asked too.
void
commit_send_await (commit_t *self, uint64_t now)
{
    assert (self->decision == DECISION_DUPLICATE);
    bool needs_min_sync = commit_needs_min_sync (self);
    for (uint32_t at = needs_min_sync ? 0 : 1; at < self->parts.count; at++)
        if (!s_await_part (self, &self->parts.items[at]) && needs_min_sync)
            commit_add_doubt (self, DOUBT_MIN_SYNC);
}

//  ------------------------------------------------------------------------------------------------
//  EXECUTING, PROBING, VALIDATING, SCREENING and CLAIMING

//  One EXEC is atomic by itself, but only within its partition.
void
commit_send_execute (commit_t *self, uint64_t now)
{
    assert (self->parts.count == 1);
    commit_name_intents (self);
    s_send_part (self, commit_home (self), self->report == REPORT_STATUS ? &s_success : NULL);
}

//  Returns the items followed by the part's probes. The list is valid until the next request is built.
static intent_list_t
s_with_probes (commit_t *self, const commit_part_t *part, intent_list_t items)
{
    buf_reset (&self->scratch.list);
    buf_add (&self->scratch.list, items.bytes.data, items.bytes.size);
    buf_add (&self->scratch.list, part->probes.data, part->probes.size);
    return s_list (items.count + part->probes_count, &self->scratch.list);
}

//  Executes the part's records together with probes, which return the versions of their keys.
static bool
s_probe_part (commit_t *self, commit_part_t *part)
{
    if (!commit_probes_prepare (part))
        return false;
    intent_list_t records = s_with_probes (self, part, s_records (part));
    return records.count == 0
           || (!self->scratch.list.failed && s_send_plain (self, part, s_conditions (part), records, NULL));
}

//  By now the probes have become conditions on the versions that they returned.
static bool
s_validate_part (commit_t *self, commit_part_t *part)
{
    intent_list_t conditions = s_with_probes (self, part, s_conditions (part));
    return LEFT_OUT (read_validation)
           || (!self->scratch.list.failed && s_send_plain (self, part, conditions, s_empty_list, NULL));
}

void
commit_send_more_reads (commit_t *self)
{
    while (s_may_send_more (self) && commit_is_unopposed (self)) {
        commit_part_t *part = &self->parts.items[self->next_part++];
        bool is_sent = self->positions                 ? quiet_reads_send (self, part)
                       : self->state == COMMIT_PROBING ? s_probe_part (self, part)
                                                       : s_validate_part (self, part);
        if (!is_sent)
            self->status = ZGRID_NOMEM;
    }
}

//  The records are executed without locks and perhaps more than once, so none of them may write.
void
commit_send_probe (commit_t *self, uint64_t now)
{
    assert (!self->parts.writes);
    if (self->positions)
        quiet_reads_begin (self);
    else
        commit_name_intents (self);
    self->reads++;
    self->has_conflict = false;
    self->next_part = 0;
    commit_send_more_reads (self);
}

//  Every part must have been read before any is validated, or there would be no instant at which all held.
void
commit_send_validate (commit_t *self, uint64_t now)
{
    assert (self->next_part == self->parts.count && commit_is_unopposed (self));
    self->next_part = 0;
    commit_send_more_reads (self);
}

void
commit_send_screen (commit_t *self, uint64_t now)
{
    assert (self->decision == DECISION_NONE && !self->was_screened);
    commit_name_intents (self);
    self->was_screened = true;
    for (uint32_t at = 0; at < self->parts.count; at++)
        s_send_part (self, &self->parts.items[at], NULL);
}

//  The commit enters this state once for each part.
void
commit_send_claim (commit_t *self, uint64_t now)
{
    assert (self->next_part < self->parts.count);
    if (self->next_part == 0)
        commit_name_intents (self);
    s_send_part (self, &self->parts.items[self->next_part++], NULL);
}
