//  poll_round: see poll_round.h.
//  SPDX-License-Identifier: MPL-2.0
#include "poll_round.h"

#include "base/fault_rules.h"
#include "data/partition/intent.h"
#include "storage/maps/map.h"

typedef struct {
    bytes_t map;
    const watch_filter_t *filter;
    const watch_span_t *span;
    uint32_t steps;
    buf_t *out;
} s_report_t;

static void
s_add_item (const s_report_t *self, watch_item_kind_t kind, uint64_t number)
{
    watch_item_write (self->out, &(watch_item_t) { .span = *self->span, .kind = kind, .version = number });
}

//  A delayed push changes the queue's schedule, which has another key.
static bool
s_writes_watched_key (const s_report_t *self, const request_t *record)
{
    bytes_t keys[2];
    options_t options;
    const char *why;
    uint32_t count = op_info (record->op)->writes ? intent_keys_of (record, keys) : 0;
    if (count == 0 || !options_decode (record->options, &options, &why))
        return false;
    if (bytes_equal (record->map, self->map)
        && (options.given & OPT_delay || watch_filter_matches (self->filter, keys[0])))
        return true;
    return count == 2 && bytes_equal (options.given & OPT_into ? options.into : record->map, self->map)
           && watch_filter_matches (self->filter, keys[1]);
}

static bool
s_concerns_watch (s_report_t *self, bytes_t value)
{
    intent_t intent;
    if (self->steps == 0) // A large transaction must not make every round stall the storage actor
        return value.size > 1 && value.data[1] == INTENT_PREPARED;
    if (!intent_read (value, &intent) || intent.state != INTENT_PREPARED)
        return false;
    self->steps -= (uint32_t) sooner (self->steps, intent.records.count + intent.conditions.count);
    mp_reader_t reader = mp_of (intent.records.bytes);
    for (request_t record; wire_next_request (&reader, &record) == WIRE_RECORD;)
        if (s_writes_watched_key (self, &record))
            return true;
    return false;
}

static void
s_visit_intent (void *arg, slot_t *slot, entry_t *entry, uint64_t hash)
{
    (void) slot, (void) hash;
    if (s_concerns_watch (arg, entry_value (entry)))
        s_add_item (arg, WATCH_ITEM_UNFINISHED, intent_transaction (entry_key (entry)));
}

void
poll_round_report (storage_t *storage, const partition_t *part, const map_history_t *history,
                   const watch_filter_t *filter, const watch_span_t *span, uint32_t *steps_p, buf_t *out)
{
    s_report_t report = { history_map_name (history), filter, span, *steps_p, out };
    store_t *intents = storage->intents ? map_store (storage->intents, history->local) : NULL;
    if (intents && store_entries (intents) && !LEFT_OUT (follow_prepared))
        for (uint64_t at = 0; at < INDEX_END;)
            at = index_visit (&intents->index, at, s_visit_intent, &report);
    *steps_p = report.steps;

    //  The intent of an executed part is gone before its changes are committed.
    uint32_t committed = history_count_upto (history, replica_visible (storage, part));
    uint64_t listed = 0;
    for (uint32_t at = committed; at < history->count && !LEFT_OUT (follow_uncommitted); at++) {
        history_change_t change = history_record_change (history_record (history, at));
        if (change.transaction && change.transaction != listed && watch_filter_matches (filter, change.key))
            s_add_item (&report, WATCH_ITEM_UNFINISHED, listed = change.transaction);
    }
    uint64_t end = history_position (history, committed).seq;
    if (end > span->seq)
        s_add_item (&report, WATCH_ITEM_FRONTIER, end);
}
