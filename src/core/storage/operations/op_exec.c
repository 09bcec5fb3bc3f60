//  op_exec: EXEC: executes several records on keys of one partition atomically (replication 5, rule 8). All
//  are checked before the first is executed. Their changes form one log entry with one version; expired and
//  evicted entries are removed before, by separate log entries. PREVIEW does the same, and then rolls
//  the changes back.
//  SPDX-License-Identifier: MPL-2.0
#include "base/mem.h"
#include "base/text/utf8.h"
#include "cluster/view/map_change.h"
#include "data/collections/collection.h"
#include "data/partition/intent.h"
#include "storage/commit/min_sync.h"
#include "storage/limits/request_limits.h"
#include "storage/limits/storage_limits.h"
#include "storage/limits/storage_maps.h"
#include "storage/commit/replicated_log.h"
#include "storage/queues/exec_jobs.h"
#include "storage/queues/leased_jobs.h"
#include "storage/gate/gate.h"
#include "storage/gate/mirrored_maps.h"
#include "monitoring/statistics/stats.h"
#include "storage/gate/claims.h"
#include "storage/commit/intents.h"
#include "storage/commit/write_set.h"
#include "storage/writes/logged_result.h"
#include "protocol/feature.h"
#include "protocol/op_options.h"
#include "protocol/slot.h"
#include "operations.h"

#define S_ITEMS_MAX (EXEC_RECORDS_LARGE + 2) // Leaves room for the records on an intent and a reservation
//  This much of a stored decision does not count against its transaction's size. Together with
//  DRAFT_LOG_SLACK it stays below the 1 MiB by which a log entry may exceed limits.value_max.
#define S_DECISION_BYTES (256u << 10)
#define S_SNAPSHOT_RETRY_MS 250
#define S_REPLY_HEAD 64
#define S_GARBAGE_RETRY_MS 20

typedef struct {
    op_context_t *call;
    op_fn *const *handlers; // By operation
    const request_t *asked;
    exec_item_t *items; // Conditions, records; then records and conditions of the intent that it prepares
    uint32_t conditions, records, later, later_conditions;
    bool patient;        // Of that intent
    bool is_native;      // The same
    bool at_home;        // That intent is the first of its transaction
    bool is_slice;       // That intent is a slice
    promise_t promise;   // What it will store
    bool ends;           // Its first record ends an intent
    bool writes_intent;  // Any of its records changes an intent
    bool brief;          // It has the option `result`
    bool is_whole;       // It has the option `whole`
    bool has_guards;     // See operations.h
    bool needs_room;     // A record did not fit into the log entry beside values that were added for watchers
    bool must_succeed;   // During a trial: the failure of any record refuses the request
    bytes_t reservation; // The key of the reservation whose locks it takes over, or empty
    flushed_owners_t owners;
    //  For an intent with `by_parts`
    bool prepares_by_parts, executes_stored;
    buf_t intent;        // A copy of its value
    buf_t trial_replies; // Its transaction is acknowledged with these
} s_exec_t;

static bool
s_refuse (op_context_t *call, unsigned status, const char *why)
{
    stats_t *stats = call->storage->stats;
    stats->malformed += status == ZGRID_MALFORMED;
    stats->toobig += status == ZGRID_TOOBIG;
    stats->badop += status == ZGRID_BADOP;
    stats->nomem += status == ZGRID_NOMEM;
    stats->busy += status == ZGRID_BUSY;
    return call_refuse (call, status, why);
}

static bool
s_refuse_long_replies (op_context_t *call)
{
    call->storage->stats->toobig++;
    return call_refuse_with (call, ZGRID_TOOBIG, REFUSAL_VALUE_MAX,
                             "the replies together are longer than limits.value_max");
}

//  ------------------------------------------------------------------------------------------------
//  Reading

static bool
s_read_condition (mp_reader_t *reader, exec_item_t *item)
{
    uint32_t count;
    item->request = (request_t) { .has_key = true };
    return mp_array (reader, &count) && count == 3 && mp_bytes (reader, &item->request.map)
           && mp_bytes (reader, &item->request.key) && mp_uint (reader, &item->version);
}

//  Appends the intent's records and conditions to the items. Returns false after replying.
static bool
s_add_items (s_exec_t *self, const intent_t *intent)
{
    op_context_t *call = self->call;
    uint32_t count = self->conditions + self->records;
    mp_reader_t records = mp_of (intent->records.bytes), conditions = mp_of (intent->conditions.bytes);
    if (self->later || self->later_conditions || intent->conditions.count > S_ITEMS_MAX
        || intent->records.count > S_ITEMS_MAX)
        return s_refuse (call, ZGRID_TOOBIG, "more than one intent, or one with more than 200,000 records");
    exec_item_t *items = mem_resize (
        self->items, (count + intent->conditions.count + intent->records.count + 1) * sizeof *items);
    if (!items)
        return call_refuse_no_memory (call);
    self->items = items;
    for (uint32_t at = 0; at < intent->records.count; at++)
        if (wire_next_request (&records, &items[count++].request) != WIRE_RECORD)
            return s_refuse (call, ZGRID_MALFORMED, "an intent's records cannot be read");
    for (uint32_t at = 0; at < intent->conditions.count; at++) {
        request_t *request = &items[count++].request;
        *request = (request_t) { .has_key = true };
        if (!intent_next_condition (&conditions, &request->map, &request->key))
            return s_refuse (call, ZGRID_MALFORMED, "an intent's conditions cannot be read");
    }
    return true;
}

//  Takes note of the intent that a record prepares. Returns false after replying.
static bool
s_read_intent (s_exec_t *self, uint32_t record, const intent_t *intent)
{
    bytes_t key = self->items[self->conditions + record].request.key;
    if (intent->by_parts && record != 0)
        return s_refuse (self->call, ZGRID_MALFORMED, "an intent must be stored by the first record");
    if (!s_add_items (self, intent))
        return false;
    self->prepares_by_parts = intent->by_parts;
    self->later = intent->records.count;
    self->later_conditions = intent->conditions.count;
    self->patient = intent->patient;
    self->is_native = intent->is_native;
    self->is_slice = intent_key_without_slice (key).size != key.size;
    mp_reader_t parts = mp_of (intent->parts.bytes);
    bytes_t home;
    self->at_home = mp_bytes (&parts, &home) && bytes_equal (home, key);
    return true;
}

//  Finds out whether it prepares a part of a transaction over several partitions, or ends one. False:
//  replied.
static bool
s_find_intents (s_exec_t *self)
{
    for (uint32_t at = 0; at < self->records; at++) {
        const request_t *request = &self->items[self->conditions + at].request;
        intent_t intent;
        if (!bytes_equal (request->map, intent_map ()) || !op_info (request->op)->writes
            || request->op == OP_OUTCOME)
            continue;
        if (self->asked->op == OP_PREVIEW)
            return s_refuse (self->call, ZGRID_MALFORMED, "the map " WIRE_INTENT_MAP " is reserved");
        self->writes_intent = true;
        if (at == self->records - 1 && (at || self->conditions) && intent_ends_reservation (request))
            self->reservation = request->key;
        else if (!intent_of_preparation (request, &intent))
            self->ends = self->ends || at == 0;
        else if (!s_read_intent (self, at, &intent))
            return false;
    }
    return true;
}

//  For the option `execute`: adds the records of the intent that the only record ends. They are copied,
//  because the intent is gone when they run. Returns false after replying.
static bool
s_read_stored (s_exec_t *self)
{
    op_context_t *call = self->call;
    intent_t intent;
    if (!self->ends || self->records != 1)
        return s_refuse (call, ZGRID_MALFORMED, "the option execute needs one record, which ends an intent");
    call_turn_to (call, &self->items[self->conditions].request);
    call->request = self->asked;
    const entry_t *entry = call->place.entry;
    if (entry)
        buf_add (&self->intent, entry_value (entry).data, entry_value (entry).size);
    if (self->intent.failed)
        return call_refuse_no_memory (call);
    if (!entry || !intent_read (buf_bytes (&self->intent), &intent) || intent.state != INTENT_PREPARED)
        return true; // The condition on its version will fail
    intent.conditions.count = 0;
    if (!s_add_items (self, &intent))
        return false;
    self->records += intent.records.count;
    self->executes_stored = true;
    //  A new primary does not know when the intent was prepared, so relative TTLs end later there.
    uint64_t prepared_at = lock_index_prepared_at (intents_index (call->storage, call->partition),
                                                   &call->storage->secret, entry);
    if (!LEFT_OUT (parts_moment))
        call->as_of = (timestamps_t) { prepared_at ? prepared_at : call->moment.now, intent.wall };
    return true;
}

//  Such an EXEC is answered below min_sync too, as single reads are. The routers of the previous release
//  rely on the refusal.
static bool
s_only_reads (const s_exec_t *self)
{
    const op_context_t *call = self->call;
    const view_t *view = call->storage->cluster.view;
    for (uint32_t at = 0; at < self->records; at++) {
        unsigned op = self->items[self->conditions + at].request.op;
        if (op_info (op)->writes || op_has_trait (op, TRAIT_GUARD))
            return false;
    }
    return self->asked->op != OP_PREVIEW && !(call->options.given & (OPT_minsync | OPT_fence | OPT_result))
           && view && view->level >= FEATURE_ONE_ROUND;
}

//  Parses the value of EXEC. False: malformed, and replied.
static bool
s_read (s_exec_t *self)
{
    op_context_t *call = self->call;
    mp_reader_t reader = mp_of (self->asked->value.bytes), records;
    uint32_t parts;
    const char *why = "the value is not an array of conditions and records";
    if (self->asked->value.kind != VALUE_TREE || !mp_array (&reader, &parts) || parts != 2
        || !mp_array (&reader, &self->conditions))
        return s_refuse (call, ZGRID_MALFORMED, why);
    records = reader;
    for (uint32_t at = 0; at < self->conditions; at++)
        if (!mp_skip (&records))
            return s_refuse (call, ZGRID_MALFORMED, why);
    if (!mp_array (&records, &self->records))
        return s_refuse (call, ZGRID_MALFORMED, why);
    uint32_t most = bytes_equal (self->asked->map, intent_map ()) ? S_ITEMS_MAX : EXEC_RECORDS_SMALL;
    if (self->asked->op == OP_PREVIEW) // It holds the writes of a TRANSACT, and one read
        most = TRANSACT_ITEMS_MAX + 1;
    if (self->conditions > most || self->records > most)
        return s_refuse (call, ZGRID_TOOBIG,
                         self->asked->op == OP_PREVIEW
                             ? TRANSACT_TOO_MANY
                             : "EXEC allows at most 1,024 records and 1,024 conditions");
    self->items = mem_alloc ((self->conditions + self->records + 1) * sizeof (exec_item_t));
    if (!self->items)
        return call_refuse_no_memory (call);
    for (uint32_t at = 0; at < self->conditions; at++)
        if (!s_read_condition (&reader, &self->items[at]))
            return s_refuse (call, ZGRID_MALFORMED, "a condition is not an array of map, key and version");
    for (uint32_t at = 0; at < self->records; at++)
        if (wire_next_request (&records, &self->items[self->conditions + at].request) != WIRE_RECORD)
            return s_refuse (call, ZGRID_MALFORMED, why);
    if (!s_find_intents (self) || (call->options.given & OPT_execute && !s_read_stored (self)))
        return false;
    call->is_below_min_sync = min_sync_lacks_floor (call);
    call->only_reads = s_only_reads (self);
    call->decided = self->ends;
    return true;
}

bool
exec_check_place (op_context_t *call, const request_t *request)
{
    storage_t *self = call->storage;
    const view_t *view = self->cluster.view;
    if (request->map.size == 0 || request->map.size > WIRE_MAP_NAME_MAX || !utf8_is_valid (request->map))
        return s_refuse (call, ZGRID_MALFORMED, "a map name must be UTF-8 text of 1 to 255 bytes");
    if (!request_limits_allow_key (call, request))
        return s_refuse (call, ZGRID_TOOBIG, "a key is longer than limits.key_max");
    uint32_t partition = slot_partition (slot_of_key (request->key), self->config.partitions);
    if (partition != call->partition->id)
        return s_refuse (call, ZGRID_MALFORMED,
                         "the keys are in several partitions; give them the same {tag}");
    if (min_sync_is_trivial (self, call->partition))
        return true;
    if (view_map (view, request->map)->mode == MAP_AP)
        return s_refuse (call, ZGRID_NOT_IN_AP_MODE, "a map in ap mode has no transactions");
    if (call->only_reads || min_sync_is_met (self, call->partition, request->map))
        return true;
    call->is_below_min_sync = true;
    return call->decided || call_refuse_min_sync (call, request->map);
}

//  Options of the request, not of the operation.
#define S_NOT_HERE                                                                                           \
    (OPT_attach | OPT_track | OPT_read | OPT_session | OPT_ack | OPT_fwd | OPT_deadline | OPT_epoch)

static bool
s_decode_options (const request_t *record, options_t *options, const char **why)
{
    return op_options_decode (record, options, why)
           && (!(options->given & S_NOT_HERE) || op_options_ignore (record->op, options, S_NOT_HERE, why));
}

//  Checks a record of EXEC and leaves its options in the call. False: replied.
static bool
s_check_record (op_context_t *call, const request_t *request, bool is_flush)
{
    const char *why = NULL;
    if (request->faulty)
        return s_refuse (call, request->faulty, request->fault);
    bool is_ack = request->op == OP_ACK && bytes_equal (call->request->map, intent_map ()); // From TRANSACT
    if (!op_has_trait (request->op, TRAITS_IN_EXEC) && !is_ack && !is_flush)
        return s_refuse (call, ZGRID_MALFORMED, "EXEC may contain only single-key operations on entries");
    if (call->request->op == OP_PROBE
        && (op_info (request->op)->writes || op_has_trait (request->op, TRAIT_GUARD)))
        return s_refuse (call, ZGRID_MALFORMED, "PROBE may contain only reads");
    if (!request->has_key)
        return s_refuse (call, ZGRID_MALFORMED, "the key is missing");
    if (request->value.kind == VALUE_ATTACHED)
        return s_refuse (call, ZGRID_MALFORMED, "values inside EXEC cannot be attachments");
    if (!s_decode_options (request, &call->options, &why))
        return s_refuse (call, ZGRID_MALFORMED, why);
    if (call->options.given & OPT_fence)
        return s_refuse (call, ZGRID_MALFORMED, "give the option fence to the EXEC, not to its records");
    if (is_ack && call->options.given & (OPT_TTLS | OPT_release))
        return s_refuse (call, ZGRID_MALFORMED, "a transaction cannot extend or release a job");
    return true;
}

//  A gateway may add DESTROY if there is only one partition. An intent cannot hold it, because it locks only
//  the keys that it names.
static bool
s_is_valid_flush (const s_exec_t *self, const request_t *record)
{
    return record->op == OP_DESTROY && self->call->storage->config.partitions == 1
           && self->asked->op == OP_EXEC && bytes_equal (self->asked->map, intent_map ()) && !self->later
           && !self->ends && !bytes_equal (record->map, intent_map ());
}

static bool
s_check (s_exec_t *self)
{
    op_context_t *call = self->call;
    uint32_t records = self->conditions + self->records + self->later;
    const view_t *view = call->storage->cluster.view;
    bool is_from_mirror = call->options.given & OPT_mirror;
    for (uint32_t at = 0; at < records + self->later_conditions; at++) {
        const request_t *request = &self->items[at].request;
        bool is_record = at >= self->conditions && at < records;
        bool is_flush = s_is_valid_flush (self, request);
        if ((is_record && !s_check_record (call, request, is_flush)) || !exec_check_place (call, request))
            return false;
        if (is_flush && view && view_map (view, request->map)->protected)
            return call_refuse (call, ZGRID_DENIED, MAP_PROTECTED_ERROR);
        if (is_record && !call->decided
            && !mirrored_maps_admit (call, request, is_from_mirror || call->options.given & OPT_mirror))
            return false;
        self->has_guards = self->has_guards || op_has_trait (request->op, TRAIT_GUARD);
    }
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Preparations

//  Describes the second key of a RENAME or COPY. Returns false for other records.
static bool
s_destination (const request_t *record, request_t *destination)
{
    options_t options;
    const char *why;
    bytes_t keys[2];
    if (intent_keys_of (record, keys) < 2 || !options_decode (record->options, &options, &why))
        return false;
    *destination = *record;
    destination->key = keys[1];
    if (options.given & OPT_into)
        destination->map = options.into;
    return true;
}

//  The fence applies to the key of each record. Returns false after replying.
static bool
s_pass_fence (const s_exec_t *self)
{
    op_context_t *call = self->call;
    for (uint32_t at = 0; call->options.given & OPT_fence && at < self->records + self->later; at++) {
        const request_t *record = &self->items[self->conditions + at].request;
        request_t destination;
        if (bytes_equal (record->map, intent_map ()) || op_has_trait (record->op, TRAIT_GUARD))
            continue;
        if (record->op != OP_COPY && !call_fence_key (call, record->map, record->key))
            return false;
        if (s_destination (record, &destination) && !call_fence_key (call, destination.map, destination.key))
            return false;
    }
    return true;
}

//  Returns false after replying.
static bool
s_make_room (s_exec_t *self)
{
    op_context_t *call = self->call;
    promise_t promise = { 0 };
    //  Making room now would evict live keys for memory that is about to be freed.
    if (self->is_slice && self->later && storage_is_returning_to_limits (call->storage, call->moment.now)) {
        call->request = self->asked;
        return call_again (call, S_GARBAGE_RETRY_MS);
    }
    room_verdict_t room = ROOM_READY;
    if (!call->decided)
        room = exec_make_room (call, self->items + self->conditions, self->records + self->later,
                               self->is_slice, wire_id_is_in_order (self->asked->id), &promise);
    if (self->later)
        self->promise = promise;
    call->request = self->asked;
    return room == ROOM_READY || call_refuse_room (call, room);
}

static bool
s_may_create (const request_t *record)
{
    const collection_command_t *command = record->op == OP_UPDATE ? collection_command_of (record->value)
                                                                  : NULL;
    return op_has_trait (record->op, TRAIT_STORES) || (command && command->access & ACCESS_ADDS);
}

//  Creates the maps that a transaction will write to, because limits.maps must not refuse only some of its
//  records. Returns false after replying.
static bool
s_make_maps (s_exec_t *self)
{
    op_context_t *call = self->call;
    const directory_t *directory = map_directory (call->storage);
    const exec_item_t *items = self->items + self->conditions;
    uint32_t records = self->records + self->later, held = 0;
    if (call->decided || !self->later
        || (directory ? directory->count : 0) + records <= call->storage->config.maps_max)
        return true;
    while (held < records
           && (!s_may_create (&items[held].request) || call_hold_map (call, items[held].request.map)))
        held++;
    for (uint32_t at = 0; at < held; at++)
        if (s_may_create (&items[at].request))
            map_find (call->storage, items[at].request.map)->held = false;
    return held == records;
}

//  Checks that the present values fit into one reply. False: replied. Later records that store more are
//  refused one by one.
static bool
s_fits_reply (s_exec_t *self)
{
    op_context_t *call = self->call;
    uint64_t sum = 0;
    for (uint32_t at = 0; !call->decided && at < self->records + self->later; at++) {
        const request_t *request = &self->items[self->conditions + at].request;
        if (!op_has_trait (request->op, TRAIT_SHOWS))
            continue;
        call_turn_to (call, request);
        sum += call->place.entry ? entry_value (call->place.entry).size : 0;
    }
    call->request = self->asked;
    return sum <= accepted_replies_max (call->storage) || s_refuse_long_replies (call);
}

//  ------------------------------------------------------------------------------------------------
//  Executing

//  The conditions hold; the reply waits until the present values are committed.
static bool
s_holds (s_exec_t *self)
{
    op_context_t *call = self->call;
    bool holds = true;
    for (uint32_t at = 0; at < self->conditions + self->records; at++) {
        const exec_item_t *item = &self->items[at];
        call_turn_to (call, &item->request);
        uint64_t version = call->place.entry ? entry_version (call->place.entry) : 0;
        uint64_t saw = version ? version : call->partition->removed;
        call->saw = saw > call->saw ? saw : call->saw;
        if (at >= self->conditions)
            continue;
        if (leased_jobs_is_condition (item->version)) {
            version = leased_jobs_condition (call);
            call->saw = call->partition->sequence;
        } else if (!version && (item->version & MISSING_KEYS_TAG))
            version = missing_keys_version (&call->storage->missing_keys, call_missing_id (call),
                                            call->partition->removed);
        if (version != item->version)
            holds = false;
    }
    return holds;
}

//  A client takes MISMATCH for a conflict, and would keep retrying a command that can only fail.
static unsigned
s_status_of_failure (const op_context_t *call, unsigned op, refusal_t reason)
{
    if (call->status != ZGRID_MISMATCH || op != OP_UPDATE || call->options.given & OPT_ifversion)
        return call->status;
    return reason == REFUSAL_INTEGER_OVERFLOW || reason == REFUSAL_NOT_FINITE ? ZGRID_OVERFLOW
                                                                              : ZGRID_WRONGTYPE;
}

//  Refuses the whole EXEC if the failure of a record demands that. Other failures concern only their record,
//  as in a Redis transaction.
static bool
s_abort (s_exec_t *self, unsigned op, bytes_t encoded)
{
    op_context_t *call = self->call;
    mp_reader_t reader = mp_of (encoded);
    reply_t reply;
    char text[WIRE_ERROR_MAX] = "";
    //  During a snapshot the log takes whole nodes, which the sender could not foresee.
    bool is_temporary = call->status == ZGRID_TOOBIG && op == OP_UPDATE
                        && replica_snapshot_running (call->partition);
    self->needs_room = call->status == ZGRID_TOOBIG && call->has_logged_value;
    //  The sender repeats a request that the disk cannot take yet, but never a single record.
    bool awaits_disk = call->status == ZGRID_BUSY && call->storage->logs.halt == HALT_BEHIND;
    //  The records may come from a gateway with a higher limit. An LMOVE must not pop if its push fails.
    bool breaks_commit = call->status == ZGRID_TOOBIG && self->is_whole;
    //  A full disk still takes deletions, which must not happen without the writes that go with them.
    bool lacks_space = call->status == ZGRID_NOMEM || call->status == ZGRID_UNAVAILABLE;
    if (!is_temporary && !awaits_disk && !breaks_commit && !self->needs_room && !lacks_space && !self->brief
        && !self->must_succeed)
        return false;
    refusal_t reason = REFUSAL_NONE;
    if (wire_next_reply (&reader, &reply) == WIRE_RECORD) {
        wire_reply_text (&reply, text);
        reason = refusal_of (&reply);
    }
    if (is_temporary)
        call_again (call, S_SNAPSHOT_RETRY_MS);
    else
        call_refuse_with (call, s_status_of_failure (call, op, reason), reason,
                          text[0] ? text : "one of the changes failed, so none was made");
    return true;
}

static void
s_run_record (s_exec_t *self, const request_t *request, buf_t *replies)
{
    op_context_t *call = self->call;
    buf_t *out = call->out;
    const char *why;
    size_t start = replies->size;
    (void) s_decode_options (request, &call->options, &why); // Was checked before
    call->out = replies;
    call_turn_to (call, request);
    bool existed = call->place.entry != NULL;
    if (request->op == OP_DESTROY)
        call_destroy_in_group (call, &self->owners);
    else if (replies->size > accepted_replies_max (call->storage))
        s_refuse_long_replies (call);
    else
        call_dispatch (call, self->handlers[request->op]);
    //  A TTL in the past removes the entry too.
    if (existed && !call->has_overwritten)
        call->has_overwritten = logged_result_may_overwrite (request->op) || call->change == CHANGE_REMOVE;
    if (call->options.unknown || call->options.ignored)
        op_options_report (request, &call->options, replies, start);
    call->out = out;
    call->request = self->asked;
}

//  Runs a record of an intent with `by_parts`. It makes the same random choices in the trial as later, on
//  whichever member.
static void
s_run_repeatably (s_exec_t *self, const request_t *request, uint32_t position, buf_t *replies)
{
    storage_t *storage = self->call->storage;
    uint64_t random = storage->random;
    if (!LEFT_OUT (parts_random))
        storage->random = hash_mix (hash_bytes (self->items[self->conditions].request.key) + position) | 1;
    s_run_record (self, request, replies);
    storage->random = LEFT_OUT (parts_random) ? hash_mix (storage->random) | 1 : random;
}

//  Returns false after refusing the EXEC.
static bool
s_run (s_exec_t *self, buf_t *replies)
{
    op_context_t *call = self->call;
    for (uint32_t at = 0; at < self->records; at++) {
        const request_t *request = &self->items[self->conditions + at].request;
        bool is_stored = self->executes_stored && at > 0; // Its reply was sent after the trial
        if (is_stored && !op_info (request->op)->writes)
            continue;
        if (is_stored)
            buf_reset (replies);
        size_t start = replies->size;
        if (is_stored)
            s_run_repeatably (self, request, at - 1, replies);
        else
            s_run_record (self, request, replies);
        if (replies->failed)
            return call_refuse_no_memory (call);
        bool has_failed = call->status != ZGRID_OK && call->status != ZGRID_NOTFOUND;
        if (has_failed
            && s_abort (self, request->op, bytes_of (replies->data + start, replies->size - start)))
            return false;
        //  The first record ends an intent: without that nothing else may happen
        if (at == 0 && self->ends && call->status != ZGRID_OK && (self->records > 1 || has_failed))
            return call_refuse_halt (call);
        if (at == 0 && self->ends)
            call->group_bytes -= sooner (call->group_bytes, S_DECISION_BYTES);
        if (LEFT_OUT (exec_whole))
            call_split_group (call);
    }
    buf_add (replies, self->trial_replies.data, self->trial_replies.size);
    return !replies->failed || call_refuse_no_memory (call);
}

static void
s_reply (const s_exec_t *self, const buf_t *replies, uint64_t result)
{
    op_context_t *call = self->call;
    bool is_brief = self->brief || self->executes_stored;
    size_t size = S_REPLY_HEAD + (is_brief ? 0 : replies->size);
    //  A retry needs the popped elements.
    if (call->keeps_result && call->has_session && !call_can_log_result (call, size))
        call_too_big (call, "a reply", size, "the limit for changes and replies together", VALUE_CEILING);
    else if (!buf_reserve (call->out, size)) {
        call->out->failed = false;
        call_refuse_no_memory (call);
    } else if (is_brief)
        call_answer (call, ZGRID_OK, value_int ((int64_t) (result & INT64_MAX)), 0);
    else {
        uint32_t count = self->records + (self->trial_replies.size ? self->later : 0);
        count += self->asked->op == OP_PROBE;
        wire_reply_array (call->out, call->request->id, count, buf_bytes (replies), NULL);
        call->status = ZGRID_OK;
    }
}

//  Executes the records and replies.
static void
s_apply (s_exec_t *self, uint64_t result)
{
    op_context_t *call = self->call;
    buf_t replies = BUF_INIT;
    call_lock_readers (call);
    write_set_begin (call);
    call->logs_values = !self->needs_room;
    if (s_run (self, &replies)
        && (self->asked->op != OP_PROBE
            || probe_add_versions (call, self->items, self->conditions, self->records, &replies)))
        s_reply (self, &replies, result);
    if (self->ends && call->storage->histories.count)
        call->storage->histories.transaction = intent_transaction (self->items[self->conditions].request.key);
    write_set_end (call);
    call->storage->histories.transaction = 0;
    if (call->status == ZGRID_OK)
        call_forget_owners (call, &self->owners);
    buf_clear (&self->owners.records);
    self->owners = (flushed_owners_t) { 0 };
    buf_clear (&replies);
}

//  ------------------------------------------------------------------------------------------------
//  Trials

//  Executes records and rolls them back. With `must_succeed`, it leaves the last one's reply in `replies`,
//  and otherwise all of them. Returns false after refusing the request.
static bool
s_try (s_exec_t *self, const exec_item_t *records, uint32_t count, bool must_succeed, buf_t *replies)
{
    op_context_t *call = self->call;
    bool ok = true;
    call_lock_readers (call);
    write_set_begin (call);
    call->logs_values = false;
    call->storage->write_set->is_trial = true;
    self->must_succeed = must_succeed;
    for (uint32_t at = 0; ok && at < count; at++) {
        const request_t *record = &records[at].request;
        if (must_succeed)
            buf_reset (replies);
        size_t start = replies->size;
        if (start > accepted_replies_max (call->storage)) {
            ok = s_refuse_long_replies (call);
            break;
        }
        if (self->prepares_by_parts)
            s_run_repeatably (self, record, at, replies);
        else
            s_run_record (self, record, replies);
        if (replies->failed)
            ok = call_refuse_no_memory (call);
        else if (call->status != ZGRID_OK && call->status != ZGRID_NOTFOUND)
            ok = !s_abort (self, record->op, bytes_after (buf_bytes (replies), start));
    }
    self->must_succeed = call->storage->write_set->is_trial = false;
    write_set_close (call, false);
    return ok;
}

//  A router and exec_jobs.h can foresee the failures of PUT, DEL and pushes. Any other write may fail because
//  of the present value.
static bool
s_may_fail (const request_t *record)
{
    return op_has_trait (record->op, TRAIT_ENTRY) && op_info (record->op)->writes && record->op != OP_PUT
           && record->op != OP_DEL && !intent_is_push (record);
}

//  The intent locks its keys, so records that succeed now will also succeed after the decision.
static bool
s_try_intent (s_exec_t *self)
{
    const exec_item_t *records = self->items + self->conditions + self->records;
    if (self->prepares_by_parts && !self->is_native) {
        self->call->has_overwritten = true; // A retry cannot read the replies again, so they must be kept
        return s_try (self, records, self->later, false, &self->trial_replies);
    }
    bool may_fail = false;
    for (uint32_t at = 0; self->is_native && !may_fail && at < self->later; at++)
        may_fail = s_may_fail (&records[at].request);
    if (!may_fail || LEFT_OUT (intent_trial))
        return true;
    buf_t reply = BUF_INIT;
    bool ok = s_try (self, records, self->later, true, &reply);
    buf_clear (&reply);
    self->call->saw = self->call->partition->sequence;
    return ok;
}

//  Stores the time of the trial in the intent. Returns false after replying.
static bool
s_date_intent (s_exec_t *self)
{
    if (!self->prepares_by_parts)
        return true;
    bytes_t *value = &self->items[self->conditions].request.value.bytes;
    buf_add (&self->intent, value->data, value->size);
    intent_set_wall (&self->intent, self->call->moment.wall);
    *value = buf_bytes (&self->intent);
    return !self->intent.failed || call_refuse_no_memory (self->call);
}

//  A router's PREVIEW asks only whether a part of a transaction would succeed.
static void
s_preview (s_exec_t *self)
{
    op_context_t *call = self->call;
    buf_t encoded = BUF_INIT;
    if (s_try (self, self->items + self->conditions, self->records, true, &encoded)) {
        mp_reader_t reader = mp_of (buf_bytes (&encoded));
        reply_t last = { .status = ZGRID_OK };
        if (self->records && !bytes_equal (self->asked->map, intent_map ()))
            (void) wire_next_reply (&reader, &last);
        call_turn_to (call, self->asked);
        call_answer (call, last.status, last.value,
                     call->place.entry ? entry_version (call->place.entry) : 0);
    }
    call->saw = call->partition->sequence;
    buf_clear (&encoded);
}

//  ------------------------------------------------------------------------------------------------
//  The gate

//  A transaction whose conditions fail learns that at once, so that it can get in line for a claim itself. A
//  preparation that cannot wait for a claim, or has waited long enough, comes without a ticket and passes.
static bool
s_yields_to_claims (s_exec_t *self)
{
    op_context_t *call = self->call;
    bool is_read = self->asked->op == OP_PREVIEW && !bytes_equal (self->asked->map, intent_map ());
    if (!call->storage->has_claims || is_read || (self->writes_intent && !(call->options.given & OPT_ticket)))
        return false;
    uint64_t saw = call->saw;
    bool holds = s_holds (self);
    call->saw = saw;
    return holds;
}

static gate_access_t
s_access (s_exec_t *self)
{
    op_context_t *call = self->call;
    bytes_t intent = self->writes_intent ? self->items[self->conditions].request.key : bytes_of (NULL, 0);
    gate_access_t access = {
        .own_intents = { lock_index_holder (intent), lock_index_holder (self->reservation) },
        .claim_ticket = call->options.given & OPT_ticket ? call->options.ticket : 0,
        .is_transaction = true,
        .holds_locks = self->later && !(self->patient && self->at_home),
    };
    if (!s_yields_to_claims (self))
        access.exempt |= KEY_CLAIMED;
    //  Its keys are locked already, so the blocked clients are the ones who wait.
    if (call->decided || self->reservation.size || self->is_slice)
        access.exempt |= KEY_AWAITED;
    if (LEFT_OUT (quiet_locks) && self->asked->op == OP_PROBE && self->records)
        access.exempt |= KEY_LOCKED;
    //  It has to see its keys as they were when it was prepared, even if they have expired since.
    if (call->decided && !LEFT_OUT (intent_expiry))
        access.exempt |= KEY_EXPIRED;
    return access;
}

//  A destination has not been checked yet, so it may name a companion, whose entries are not for requests.
static gate_verdict_t
s_admit_key (op_context_t *call, const request_t *request, const gate_access_t *access)
{
    if (is_companion (request->map))
        return (gate_verdict_t) { GATE_PASS, KEY_FREE };
    if (access->exempt & KEY_EXPIRED)
        call->request = request;
    else
        call_turn_to (call, request);
    return gate_admit (call, access);
}

static bool
s_prepares (const s_exec_t *self)
{
    return self->later || self->later_conditions;
}

//  Waiting while holding locks elsewhere could deadlock. Such a transaction gets LOCKED instead, and its
//  router releases those locks before it waits and tries again. Returns false.
static bool
s_stop (const s_exec_t *self, gate_verdict_t verdict)
{
    op_context_t *call = self->call;
    call->request = self->asked;
    if (verdict.obstacle == KEY_LOCKED && (self->reservation.size || (s_prepares (self) && !self->patient)))
        return intents_refuse (call, false);
    if (verdict.obstacle == KEY_CLAIMED && self->writes_intent)
        return claims_refuse (call);
    return gate_obey (call, verdict);
}

//  Returns false after replying or parking the request.
static bool
s_pass_gate (s_exec_t *self)
{
    op_context_t *call = self->call;
    //  A transaction that holds other intents must release them, because the DESTROY may wait for those too
    if (s_prepares (self) && !self->reservation.size
        && intents_are_draining (call->partition, call->moment.now))
        return intents_refuse (call, self->patient && self->at_home);
    gate_access_t access = s_access (self);
    uint32_t executed = self->conditions + self->records + self->later;
    for (uint32_t at = 0; at < executed + self->later_conditions; at++) {
        const request_t *request = &self->items[at].request;
        request_t destination;
        if (request->op == OP_DESTROY) {
            call->request = self->asked;
            if (!intents_admit_destroy_record (call, request->map, access.own_intents,
                                               !self->reservation.size))
                return false;
            continue;
        }
        if (at == executed) { // The intent only locks these keys
            access.exempt |= KEY_EXPIRED;
            access.reserves = !self->later && !self->conditions; // Any other intent checks or writes them
        }
        gate_verdict_t verdict = s_admit_key (call, request, &access);
        if (verdict.action == GATE_PASS && s_destination (request, &destination))
            verdict = s_admit_key (call, &destination, &access);
        if (verdict.action != GATE_PASS)
            return s_stop (self, verdict);
    }
    call->request = self->asked;
    return true;
}

//  A transaction that is about to commit has had its turn.
static void
s_end_claims (const s_exec_t *self)
{
    op_context_t *call = self->call;
    if (!call->storage->has_claims || !(call->options.given & OPT_ticket) || self->asked->op != OP_EXEC)
        return;
    const exec_item_t *records = self->items + self->conditions;
    for (const exec_item_t *item = self->items; item < records + self->records + self->later; item++)
        if (item < records || op_info (item->request.op)->writes)
            claims_end (call, &item->request, call->options.ticket);
}

//  ------------------------------------------------------------------------------------------------
//  The request as a whole

static void
s_perform (s_exec_t *self, uint64_t result)
{
    op_context_t *call = self->call;
    if (self->asked->op == OP_PREVIEW)
        s_preview (self);
    else if (s_date_intent (self) && s_try_intent (self))
        s_apply (self, result);
    if (self->needs_room) {
        call->out->size = call->out_at;
        s_apply (self, result);
    }
    call->saw = sooner (call->saw, call->partition->sequence); // A change that it saw may have been undone
    if (self->writes_intent) {
        call->partition->locked_keys.next_promise = self->promise;
        call->partition->locked_keys.next_prepared_at = call->moment.now;
    }
    if (self->writes_intent || !call->storage->cluster.waits)
        intents_publish (call->storage, call->partition);
}

//  True if it ends an intent that has changed, so that its conditions cannot hold. It must then not wait at
//  the gate, because the holder of a key that it has lost may be waiting for its other keys.
static bool
s_has_lost_intent (s_exec_t *self)
{
    op_context_t *call = self->call;
    const exec_item_t *intent = self->items;
    if (!self->ends || !self->conditions || !intent->version
        || !bytes_equal (intent->request.map, intent_map ()))
        return false;
    call_turn_to (call, &intent->request);
    call->request = self->asked;
    return !call->place.entry || entry_version (call->place.entry) != intent->version;
}

static void
s_answer_mismatch (s_exec_t *self)
{
    if (self->ends && self->brief) // A MISMATCH would be recorded as the client's outcome
        call_refuse (self->call, ZGRID_TIMEOUT, "the transaction took too long and was aborted");
    else
        call_answer (self->call, ZGRID_MISMATCH, value_nil (), 0);
}

static void
s_exec (s_exec_t *self)
{
    op_context_t *call = self->call;
    const options_t options = call->options;
    self->brief = options.given & OPT_result;
    self->is_whole = options.given & OPT_whole;
    if (!s_read (self) || !s_check (self))
        return;
    call->options = options;
    if (!bytes_equal (self->asked->map, intent_map ())) // Only a router knows that
        call->options.given &= ~(OPT_acks | OPT_oversize);
    call->moves_oversize = call->options.given & OPT_oversize;
    if (call->moves_oversize) // The values may come from another partition
        accepted_note_value (call->storage, self->asked->value.bytes.size);
    if (s_has_lost_intent (self)) {
        call->before = call->saw = call->partition->sequence;
        call->options = options;
        s_answer_mismatch (self);
        return;
    }
    const exec_item_t *records = self->items + self->conditions;
    if (!s_pass_gate (self)
        || (self->has_guards && !exec_check_guards (call, records, self->records + self->later))
        || !s_pass_fence (self) || !s_fits_reply (self)
        || (self->asked->op == OP_EXEC && (!s_make_room (self) || !s_make_maps (self))))
        return;
    call->before = call->partition->sequence;
    call->saw = options.given & OPT_fence || self->has_guards ? call->before : 0;
    call->request = self->asked;
    if (!call->decided && bytes_equal (self->asked->map, intent_map ())
        && !exec_check_jobs (call, records, self->records + self->later))
        return;
    bool holds = s_holds (self);
    call->request = self->asked;
    call->options = options;
    if (!holds)
        s_answer_mismatch (self);
    else {
        s_end_claims (self);
        s_perform (self, self->brief ? options.result : 0);
    }
    call->options = options;
}

void
exec_operation (op_context_t *call, op_fn *const handlers[OP_LIMIT])
{
    s_exec_t exec = { .call = call, .handlers = handlers, .asked = call->request };
    s_exec (&exec);
    call->request = exec.asked;
    call_finish (call);
    mem_free (exec.items);
    buf_clear (&exec.intent);
    buf_clear (&exec.trial_replies);
}
