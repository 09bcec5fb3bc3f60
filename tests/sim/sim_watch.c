//  sim_watch: watchers rebuild a map through the routers while a writer changes it. They resume from saved
//  cursors at any member, also in the middle of a reply. Each change that they get is compared with the
//  committed log, and at the end their copies must equal the map.
//  SPDX-License-Identifier: MPL-2.0
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "base/string_patch.h"
#include "storage/replication/replica.h"
#include "router/forward_impl.h"
#include "sim.h"
#include "storage/maps/map.h"
#include "data/watches/watch_cursor.h"
#include "protocol/slot.h"
#include "protocol/status.h"
#include "storage/limits/storage_maps.h"

#define S_MAP "watched"
#define S_SPARSE_MAP "sparse" // It has one entry and an idle cursor, so its histories must stay
#define S_EMPTY_MAP "empty"   // Its histories may end
#define S_BREAK_FROM (5 * SIM_SECOND / 2)
#define S_BREAK_UNTIL (13 * SIM_SECOND / 2)
#define S_KEYS 24
#define S_WATCHERS 4
#define S_CROWD 24 // In every fourth schedule, so that routers share their polls
#define S_WRITER (SIM_WATCH_CLIENT + S_CROWD)
#define S_NONE UINT32_MAX

//  A committed change of a key. `value` is a hash, and 0 for a removal.
typedef struct {
    uint64_t version, value, committed_at;
} s_change_t;

typedef struct {
    const char *key; // NULL: the whole map
    bool prefix, snapshot;
    buf_t cursor; // Empty: it has to open the watch
    bool in_snapshot;
    uint64_t opened_at, id;
    uint32_t slot;
    uint32_t last[S_KEYS];     // The index of the last change that it got, or S_NONE
    uint64_t versions[S_KEYS]; // Its copy; 0: the key is absent
} s_watcher_t;

struct watch_side {
    bool lossless; // No committed write can be lost, so the log says exactly what watchers must get
    char keys[S_KEYS][16];
    buf_t changes[S_KEYS];
    buf_t values[S_KEYS]; // As committed
    bool takes_break;     // All watchers stop for a while, so that the histories outrun them and end
    bool sweeps;          // Maps count as abandoned after a second
    bool has_sparse_entry;
    uint32_t watchers_count;
    s_watcher_t watchers[S_CROWD];
    uint64_t last_id;
};

static const s_change_t *
s_changes (const watch_side_t *self, uint32_t key, uint32_t *count)
{
    *count = (uint32_t) (self->changes[key].size / sizeof (s_change_t));
    return (const s_change_t *) (const void *) self->changes[key].data;
}

static uint32_t
s_key_number (const watch_side_t *self, bytes_t key)
{
    uint32_t number = 0;
    while (number < S_KEYS && !bytes_equal (key, bytes_str (self->keys[number])))
        number++;
    return number;
}

static uint32_t
s_partition (const sim_t *sim, uint32_t key)
{
    return slot_partition (slot_of_key (bytes_str (sim->watches->keys[key])), sim->plan.partitions);
}

static bool
s_covers (const s_watcher_t *watcher, const char *key)
{
    watch_filter_t filter = { watcher->key && !watcher->prefix ? WATCH_KEY : WATCH_PREFIX,
                              bytes_str (watcher->key) };
    return watch_filter_matches (&filter, bytes_str (key));
}

//  Returns the hash of a key's value after a change, or 0 if it has none.
static uint64_t
s_commit_value (buf_t *value, const change_t *change)
{
    if (change->kind == CHANGE_STRING_PATCH)
        string_patch_apply_to_buffer (change->value, value);
    else if (change->kind != CHANGE_DEADLINE)
        buf_reset (value);
    if (change->kind == CHANGE_PUT)
        buf_add (value, change->value.data, change->value.size);
    return value->size ? hash_bytes (buf_bytes (value)) : 0;
}

static void
s_check_history_end (sim_t *sim, const change_t *change)
{
    bool is_sparse = bytes_is (change->map, S_SPARSE_MAP);
    sim->watches->has_sparse_entry |= is_sparse && change->kind == CHANGE_PUT;
    if (change->kind != CHANGE_WATCH || change->left)
        return;
    sim->totals.histories_outrun += bytes_is (change->map, S_MAP);
    sim->totals.histories_swept += bytes_is (change->map, S_EMPTY_MAP);
    if (is_sparse && sim->watches->lossless && !sim->plan.history_bytes)
        sim_fail (sim, "I11: the history of a map that has an entry ended under an idle cursor");
}

void
watch_side_committed (sim_t *sim, uint32_t partition, uint64_t seq, bytes_t entry)
{
    watch_side_t *self = sim->watches;
    log_entry_t decoded;
    change_t change;
    if (!self || !log_entry_open (entry, &decoded))
        return;
    while (log_entry_next (&decoded, &change)) {
        s_check_history_end (sim, &change);
        if ((change.kind > CHANGE_DESTROY && change.kind != CHANGE_STRING_PATCH)
            || !bytes_equal (change.map, bytes_str (S_MAP)))
            continue;
        for (uint32_t key = 0; key < S_KEYS; key++) {
            uint32_t count;
            const s_change_t *changes = s_changes (self, key, &count);
            uint64_t present = count ? changes[count - 1].value : 0;
            bool concerns = change.kind == CHANGE_DESTROY ? s_partition (sim, key) == partition
                                                          : key == s_key_number (self, change.key);
            if (!concerns)
                continue;
            s_change_t made = { seq, s_commit_value (&self->values[key], &change), sim->now };
            if (present || made.value)
                buf_add (&self->changes[key], &made, sizeof made);
        }
    }
}

static void
s_send (sim_t *sim, uint32_t client, uint32_t slot, buf_t *body)
{
    event_t *event = event_new (router_on_request, buf_bytes (body));
    event->kind = ITEM_CLIENT;
    event->process = SIM_NOBODY;
    event->port = SIM_ROUTER_PORT;
    event->route = (route_t) { .client = client, .via = SIM_NOBODY };
    network_send (sim, SIM_NOBODY, slot, event);
    buf_clear (body);
}

//  ------------------------------------------------------------------------------------------------
//  The writer, which ignores its replies

//  The offsets make the string long enough for these writes to be logged as patches.
static void
s_add_range (sim_t *sim, uint32_t key, uint32_t dice, buf_t *out)
{
    bytes_t name = bytes_str (sim->watches->keys[key]);
    value_t value = value_bytes (bytes_of (&dice, sizeof dice));
    options_t options = { .given = dice % 4 ? 0 : OPT_offset, .offset = 1020 + dice % 13 };
    wire_request (out, ++sim->watches->last_id, options.given ? OP_SETRANGE : OP_APPEND, bytes_str (S_MAP),
                  &name, &value, &options);
}

static void
s_add_edit (sim_t *sim, uint32_t key, buf_t *out)
{
    uint32_t dice = chance_below (&sim->chance.watches, 2000);
    if (dice < 500) {
        s_add_range (sim, key, dice, out);
        return;
    }
    char offset[16];
    buf_t words = BUF_INIT;
    snprintf (offset, sizeof offset, "%" PRIu32, dice);
    wire_add_array (&words, 3);
    wire_add_text (&words, "SETBIT");
    wire_add_text (&words, offset);
    wire_add_text (&words, "1");
    bytes_t name = bytes_str (sim->watches->keys[key]);
    value_t value = { .kind = VALUE_TREE, .bytes = buf_bytes (&words) };
    wire_request (out, ++sim->watches->last_id, OP_UPDATE, bytes_str (S_MAP), &name, &value, NULL);
    buf_clear (&words);
}

static void
s_add_write (sim_t *sim, uint32_t key, buf_t *out)
{
    watch_side_t *self = sim->watches;
    char text[320];
    uint32_t dice = chance_below (&sim->chance.watches, 10);
    if (dice >= 6) {
        s_add_edit (sim, key, out);
        return;
    }
    int width = chance_of (&sim->chance.watches, 0.1) ? 300 : 1; // Larger than some schedules' chunks
    snprintf (text, sizeof text, "%0*" PRIu64, width, ++self->last_id);
    bytes_t name = bytes_str (self->keys[key]);
    value_t value = dice == 0 ? value_nil () : dice == 1 ? value_int (500) : value_bytes (bytes_str (text));
    options_t options = { .given = dice == 2 ? OPT_px : 0, .time = 300 };
    op_t op = dice == 0 ? OP_DEL : dice == 1 ? OP_PEXPIRE : OP_PUT;
    wire_request (out, self->last_id, op, bytes_str (S_MAP), &name, &value, &options);
}

static void
s_on_write (sim_t *sim, event_t *event)
{
    watch_side_t *self = sim->watches;
    uint32_t key = chance_below (&sim->chance.watches, S_KEYS);
    buf_t body = BUF_INIT, records = BUF_INIT;
    wire_begin (&body);
    if (chance_of (&sim->chance.watches, 0.005))
        wire_request (&body, ++self->last_id, OP_DESTROY, bytes_str (S_MAP), NULL, NULL, NULL);
    else if (chance_of (&sim->chance.watches, 0.2)) {
        wire_add_array (&records, 2);
        wire_add_array (&records, 0);
        wire_add_array (&records, 3);
        for (int count = 0; count < 3; count++) // Two keys with the same tag, so that one occurs twice
            s_add_write (sim, key ^ chance_below (&sim->chance.watches, 2), &records);
        bytes_t name = bytes_str (self->keys[key]);
        value_t value = { .kind = VALUE_TREE, .bytes = buf_bytes (&records) };
        wire_request (&body, ++self->last_id, OP_EXEC, bytes_str (S_MAP), &name, &value, NULL);
        buf_clear (&records);
    } else
        s_add_write (sim, key, &body);
    s_send (sim, S_WRITER, chance_below (&sim->chance.watches, sim->plan.slots), &body);
    if (sim->now < sim->plan.quiet)
        sim_at (sim, sim->now + chance_between (&sim->chance.watches, 1000, 60000), event);
    else
        event_free (event);
}

//  ------------------------------------------------------------------------------------------------
//  Idle cursors

static void
s_hasten_sweep (process_t *process)
{
    if (!process || !process->forward)
        return;
    process->forward->watchers.sweep.due_at = 1;
    for (uint32_t actor = 0; actor < process->actors_count; actor++)
        if (process->actors[actor].storage) {
            process->actors[actor].storage->histories.abandoned_ms = 1000;
            process->actors[actor].storage->histories.sweep_above = 0;
        }
}

//  Opens watches that nobody reads, and makes the routers sweep several times a second.
static void
s_on_sweep (sim_t *sim, event_t *event)
{
    watch_side_t *self = sim->watches;
    for (uint32_t slot = 0; slot < sim->plan.slots; slot++)
        s_hasten_sweep (process_at (sim, slot));
    if (sim->now < S_BREAK_FROM) {
        buf_t body = BUF_INIT;
        bytes_t map = bytes_str (S_SPARSE_MAP);
        value_t value = value_bytes (map);
        wire_begin (&body);
        if (self->has_sparse_entry)
            wire_request (&body, ++self->last_id, OP_CHANGES, map, NULL, NULL, NULL);
        else
            wire_request (&body, ++self->last_id, OP_PUT, map, &map, &value, NULL);
        wire_request (&body, ++self->last_id, OP_CHANGES, bytes_str (S_EMPTY_MAP), NULL, NULL, NULL);
        s_send (sim, S_WRITER, chance_below (&sim->chance.watches, sim->plan.slots), &body);
    }
    if (sim->now < sim->plan.quiet)
        sim_at (sim, sim->now + SIM_SECOND / 4, event);
    else
        event_free (event);
}

//  ------------------------------------------------------------------------------------------------
//  Watchers

static event_fn s_on_ask;

static void
s_ask_in (sim_t *sim, uint32_t index, uint64_t delay)
{
    event_t *event = event_new (s_on_ask, bytes_of (NULL, 0));
    event->number = index;
    event->a = sim->watches->watchers[index].id;
    sim_at (sim, sim->now + delay, event);
}

static void
s_on_ask (sim_t *sim, event_t *event)
{
    uint32_t index = event->number;
    s_watcher_t *watcher = &sim->watches->watchers[index];
    bool is_current = event->a == watcher->id;
    event_free (event);
    if (!is_current)
        return;
    bool before_break = sim->watches->takes_break && sim->now < S_BREAK_UNTIL;
    if (before_break && sim->now >= S_BREAK_FROM) {
        s_ask_in (sim, index, S_BREAK_UNTIL - sim->now);
        return;
    }
    if (chance_of (&sim->chance.watches, 0.2) || !process_at (sim, watcher->slot))
        watcher->slot = chance_below (&sim->chance.watches, sim->plan.slots);
    bytes_t key = bytes_str (watcher->key);
    value_t cursor = watcher->cursor.size ? value_bytes (buf_bytes (&watcher->cursor)) : value_nil ();
    options_t options = { .given = OPT_wait | OPT_count | (watcher->prefix ? OPT_prefix : 0)
                                   | (watcher->snapshot ? OPT_snapshot : 0),
                          .wait = before_break || chance_of (&sim->chance.watches, 0.1) ? 0 : 400,
                          .count = 1 + chance_below (&sim->chance.watches, watcher->in_snapshot ? 3 : 20) };
    buf_t body = BUF_INIT;
    wire_begin (&body);
    wire_request (&body, ++watcher->id, OP_CHANGES, bytes_str (S_MAP), watcher->key ? &key : NULL, &cursor,
                  &options);
    s_send (sim, SIM_WATCH_CLIENT + index, watcher->slot, &body);
    s_ask_in (sim, index, 700000); // If no reply comes
}

static void
s_start_over (s_watcher_t *watcher)
{
    buf_reset (&watcher->cursor);
    memset (watcher->last, 0xff, sizeof watcher->last);
    memset (watcher->versions, 0, sizeof watcher->versions);
    watcher->in_snapshot = false;
}

//  The index of the change that the watcher must get next for a key.
static uint32_t
s_expected (const watch_side_t *self, const s_watcher_t *watcher, uint32_t key, uint64_t version)
{
    uint32_t count, at = 0;
    const s_change_t *changes = s_changes (self, key, &count);
    if (watcher->last[key] != S_NONE)
        return watcher->in_snapshot ? S_NONE : watcher->last[key] + 1;
    //  It may start with any change that was committed before it had its first cursor
    while (at < count && changes[at].version < version && changes[at].committed_at <= watcher->opened_at)
        at++;
    while (watcher->in_snapshot && at + 1 < count && changes[at + 1].version == version)
        at++;
    return at;
}

//  Applies the next change of a reply, and appends its mark to the cursor.
static void
s_apply (sim_t *sim, s_watcher_t *watcher, mp_reader_t *reader)
{
    watch_side_t *self = sim->watches;
    uint32_t fields, count;
    bytes_t kind, name, mark;
    mp_token_t value;
    uint64_t version;
    bool valid = mp_array (reader, &fields) && mp_bytes (reader, &kind) && mp_bytes (reader, &name)
                 && mp_next (reader, &value) && mp_uint (reader, &version) && mp_skip (reader)
                 && mp_bytes (reader, &mark);
    assert (valid);
    uint32_t key = s_key_number (self, name);
    assert (key < S_KEYS && s_covers (watcher, self->keys[key]));
    uint64_t hash = value.kind == MP_BYTES ? hash_bytes (value.bytes) : 0;
    const s_change_t *changes = s_changes (self, key, &count);
    uint32_t at = s_expected (self, watcher, key, version);
    if (self->lossless ? at >= count || changes[at].version != version || changes[at].value != hash
                       : version < watcher->versions[key])
        sim_fail (sim, "I11: watcher %d got version %" PRIu64 " of %s, but the next one is %" PRIu64,
                  (int) (watcher - self->watchers), version, self->keys[key],
                  at < count ? changes[at].version : 0);
    watcher->last[key] = at;
    watcher->versions[key] = hash ? version : 0;
    buf_add (&watcher->cursor, mark.data, mark.size);
    sim->totals.watch_changes++;
}

//  A snapshot scans the entries, and then catches up with the changes that were made in the meantime.
static bool
s_is_scanning (bytes_t text)
{
    watch_cursor_t *cursor;
    unsigned status = watch_cursor_decode (text, &cursor);
    assert (status == ZGRID_OK);
    bool is_scanning = false;
    for (uint32_t at = 0; at < cursor->count; at++)
        is_scanning |= cursor->spans[at].in_snapshot != 0;
    mem_free (cursor);
    return is_scanning;
}

//  Returns the microseconds until the next request.
static uint64_t
s_accept (sim_t *sim, s_watcher_t *watcher, bytes_t value)
{
    mp_reader_t reader = mp_of (value);
    uint32_t count;
    bytes_t cursor, name;
    mp_token_t snapshot;
    bool valid = mp_array (&reader, &count) && mp_bytes (&reader, &cursor) && mp_array (&reader, &count);
    assert (valid);
    if (watcher->cursor.size == 0)
        watcher->opened_at = sim->now;
    while (count--) {
        s_apply (sim, watcher, &reader);
        //  It stops here, and later resumes from the marks. In the end it must catch up with a long backlog.
        if (chance_of (&sim->chance.watches, 0.03) && sim->now < sim->plan.quiet) {
            sim->totals.watch_resumed++;
            return chance_between (&sim->chance.watches, 1000, SIM_SECOND);
        }
    }
    valid = mp_map (&reader, &count) && mp_bytes (&reader, &name) && mp_next (&reader, &snapshot);
    assert (valid && bytes_equal (name, bytes_str ("snapshot")));
    watcher->in_snapshot = snapshot.integer && s_is_scanning (cursor);
    buf_reset (&watcher->cursor);
    buf_add (&watcher->cursor, cursor.data, cursor.size);
    if (sim->now < sim->plan.quiet && chance_of (&sim->chance.watches, 0.03))
        s_start_over (watcher);
    return chance_between (&sim->chance.watches, 100, watcher->in_snapshot ? 100000 : 20000);
}

void
watch_side_on_reply (sim_t *sim, event_t *event)
{
    uint32_t index = event->number - SIM_WATCH_CLIENT;
    s_watcher_t *watcher = index < S_CROWD ? &sim->watches->watchers[index] : NULL;
    mp_reader_t reader;
    reply_t reply;
    network_arrived (sim, event);
    if (watcher && wire_open (event_body (event), &reader) && wire_next_reply (&reader, &reply) == WIRE_RECORD
        && reply.id == watcher->id) {
        uint64_t pause = 20000;
        bool may_expire = !sim->watches->lossless || sim->plan.history_bytes || sim->watches->sweeps
                          || sim->plan.allocations;
        if (reply.status == ZGRID_OK)
            pause = s_accept (sim, watcher, reply.value.bytes);
        else if (reply.status == ZGRID_CURSOR_EXPIRED && may_expire) {
            sim->totals.watch_expired++;
            s_start_over (watcher);
        } else if (reply.status != ZGRID_UNAVAILABLE && reply.status != ZGRID_TIMEOUT
                   && reply.status != ZGRID_BUSY)
            sim_fail (sim, "I11: watcher %" PRIu32 " got %s", index, status_name ((int) reply.status));
        watcher->id++;
        s_ask_in (sim, index, pause);
    }
    event_free (event);
}

//  ------------------------------------------------------------------------------------------------

void
watch_side_start (sim_t *sim)
{
    if (!sim->plan.watches)
        return;
    watch_side_t *self = sim->watches = calloc (1, sizeof *self);
    assert (self);
    self->lossless = !sim->plan.later && !sim->plan.mishaps && sim->plan.copies > 1;
    self->takes_break = chance_of (&sim->chance.watches, sim->plan.history_bytes ? 0.7 : 0.3);
    self->sweeps = chance_of (&sim->chance.watches, 0.2);
    if (self->sweeps)
        sim_at (sim, sim->now + 100000, event_new (s_on_sweep, bytes_of (NULL, 0)));
    for (uint32_t key = 0; key < S_KEYS; key++)
        snprintf (self->keys[key], sizeof self->keys[key], "%c{%" PRIu32 "}", 'a' + key % 2, key / 2);
    self->watchers[0] = (s_watcher_t) { .snapshot = true };
    self->watchers[1] = (s_watcher_t) { .key = "a", .prefix = true, .snapshot = true };
    self->watchers[2] = (s_watcher_t) { .key = self->keys[1], .snapshot = true };
    self->watchers_count = choose_if (sim->seed, "crowd", 0.25) ? S_CROWD : S_WATCHERS;
    for (uint32_t index = S_WATCHERS; index < self->watchers_count; index++) {
        static const char *const prefixes[] = { "a", "a{1", "a{2", "b", "b{1", "b{3" };
        self->watchers[index] = self->watchers[index % S_WATCHERS];
        if (index % 3)
            self->watchers[index] = (s_watcher_t) { .key = prefixes[index / 2 % 6],
                                                    .prefix = true,
                                                    .snapshot = true };
    }
    for (uint32_t index = 0; index < self->watchers_count; index++) {
        s_start_over (&self->watchers[index]);
        s_ask_in (sim, index, chance_between (&sim->chance.watches, SIM_SECOND / 2, 4 * SIM_SECOND));
    }
    sim_at (sim, sim->now + 100000, event_new (s_on_write, bytes_of (NULL, 0)));
}

//  The version of a key at its primary; 0: it is absent.
static uint64_t
s_stored_version (sim_t *sim, uint32_t key)
{
    uint32_t partition = s_partition (sim, key);
    const process_t *process = process_of (sim, check_newest (sim)->parts[partition].primary);
    storage_t *storage = process->actors[partition % process->actors_count].storage;
    const map_t *map = map_find (storage, bytes_str (S_MAP));
    const store_t *store = map ? map_store (map, partition / process->actors_count) : NULL;
    bytes_t name = bytes_str (sim->watches->keys[key]);
    const entry_t *entry = store ? store_find (store, storage_hash (storage, name), name).entry : NULL;
    return entry ? entry_version (entry) : 0;
}

static bool
s_is_current (sim_t *sim, const s_watcher_t *watcher, uint32_t key)
{
    const watch_side_t *self = sim->watches;
    uint32_t count;
    const s_change_t *changes = s_changes (self, key, &count);
    bool has_heard = watcher->last[key] != S_NONE;
    if (self->lossless && count
        && (has_heard ? watcher->last[key] != count - 1
                      : changes[count - 1].committed_at > watcher->opened_at))
        return false;
    return (!watcher->snapshot && !watcher->versions[key])
           || watcher->versions[key] == s_stored_version (sim, key);
}

bool
watch_side_settled (sim_t *sim, char *why, size_t size)
{
    const watch_side_t *self = sim->watches;
    for (uint32_t index = 0; self && index < self->watchers_count; index++)
        for (uint32_t key = 0; key < S_KEYS; key++) {
            const s_watcher_t *watcher = &self->watchers[index];
            if (watcher->cursor.size
                && (!s_covers (watcher, self->keys[key]) || s_is_current (sim, watcher, key)))
                continue;
            snprintf (why, size,
                      "watcher %" PRIu32 " has version %" PRIu64 " of %s, and the map has %" PRIu64, index,
                      watcher->versions[key], self->keys[key], s_stored_version (sim, key));
            return false;
        }
    return true;
}

void
watch_side_destroy (sim_t *sim)
{
    watch_side_t *self = sim->watches;
    for (uint32_t key = 0; self && key < S_KEYS; key++) {
        buf_clear (&self->changes[key]);
        buf_clear (&self->values[key]);
    }
    for (uint32_t index = 0; self && index < self->watchers_count; index++)
        buf_clear (&self->watchers[index].cursor);
    free (self);
}
