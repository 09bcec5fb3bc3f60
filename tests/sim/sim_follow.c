//  sim_follow: see sim_follow.h. A teller moves money between strings and between the fields of hashes, so
//  each kind adds up to zero. Owners load tables whose rows all have the same generation. Followers use the
//  options `commits` and `rows` at any member, and are judged at the end of each commit.
//  SPDX-License-Identifier: MPL-2.0
#include "sim_follow.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "protocol/slot.h"
#include "protocol/status.h"
#include "storage/maps/map.h"

#define S_MAP "bank"
#define S_ACCOUNTS 12
#define S_HASHES 4
#define S_COUNTERS 4 // No transaction writes these, so their changes overtake held ones
#define S_TABLES 2
#define S_FIRST_HASH S_ACCOUNTS
#define S_FIRST_COUNTER (S_FIRST_HASH + S_HASHES)
#define S_FIRST_TABLE (S_FIRST_COUNTER + S_COUNTERS)
#define S_KEYS (S_FIRST_TABLE + S_TABLES)
#define S_FIELDS 6
#define S_ROW_WIDTH 400 // An owned table then has nodes
#define S_FOLLOWERS 5
#define S_TELLER (SIM_FOLLOW_CLIENT + S_FOLLOWERS)
#define S_FIRST_OWNER (S_TELLER + 1)
#define S_NO_KEY 63 // In the ID of a request whose reply is ignored
#define S_RESEND_US 700000
#define S_WORK_US (10 * SIM_SECOND)

typedef struct {
    uint64_t version; // 0: the key is absent
    int64_t numbers[S_FIELDS];
    bool is_loading;
} s_entry_t;

typedef struct {
    const char *prefix;
    bool wants_rows;
    buf_t cursor; // Empty: it has to open the watch
    s_entry_t copy[S_KEYS];
    s_entry_t next[S_KEYS]; // With the changes of the open commit
    bool has_snapshot;
    uint64_t id, sync;
    uint64_t required[S_KEYS]; // The versions that were acknowledged when the sync began
    uint32_t slot;
} s_follower_t;

typedef struct {
    uint64_t step, token, version, id;
    uint32_t generation, sent, piece; // Rows that are acknowledged, and those in the present request
} s_owner_t;

struct follow_side {
    chance_t chance;
    char keys[S_KEYS][16];
    uint64_t acknowledged[S_KEYS];
    uint64_t last_id;
    s_follower_t followers[S_FOLLOWERS];
    s_owner_t owners[S_TABLES];
};

static uint32_t
s_below (sim_t *sim, uint32_t limit)
{
    return chance_below (&sim->followers->chance, limit);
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

//  The writers are busy, so they stop early in a schedule whose fault lasts long.
static bool
s_has_work (const sim_t *sim)
{
    return sim->now < sim->plan.quiet && sim->now < S_WORK_US;
}

//  The event is ignored if `id` is no longer that of the client's request.
static void
s_later (sim_t *sim, event_fn *run, uint32_t index, uint64_t id, uint64_t delay)
{
    event_t *event = event_new (run, bytes_of (NULL, 0));
    event->number = index;
    event->a = id;
    sim_at (sim, sim->now + delay, event);
}

//  ------------------------------------------------------------------------------------------------
//  The teller

static void
s_add_deposit (sim_t *sim, uint64_t id, uint32_t key, int64_t amount, buf_t *out)
{
    bytes_t name = bytes_str (sim->followers->keys[key]);
    value_t value = value_int (amount);
    buf_t words = BUF_INIT;
    bool is_hash = key >= S_FIRST_HASH && key < S_FIRST_COUNTER;
    if (is_hash) {
        char text[24];
        snprintf (text, sizeof text, "%" PRId64, amount);
        wire_add_array (&words, 3);
        wire_add_text (&words, "HINCRBY");
        wire_add_bytes (&words, bytes_of (&(char) { (char) ('0' + s_below (sim, S_FIELDS)) }, 1));
        wire_add_text (&words, text);
        value = (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (&words) };
    }
    wire_request (out, id, is_hash ? OP_UPDATE : OP_INCR, bytes_str (S_MAP), &name, &value, NULL);
    buf_clear (&words);
}

//  A third of the transfers also write a key that nobody follows, whose partition may be their home.
static void
s_add_transfer (sim_t *sim, uint64_t id, buf_t *out)
{
    bool of_hashes = s_below (sim, 3) == 0, has_other_key = s_below (sim, 3) == 0;
    uint32_t first = of_hashes ? S_FIRST_HASH : 0, count = of_hashes ? S_HASHES : S_ACCOUNTS;
    uint32_t from = s_below (sim, count), to = (from + 1 + s_below (sim, count - 1)) % count;
    int64_t amount = 1 + s_below (sim, 1000);
    buf_t tree = BUF_INIT;
    wire_add_array (&tree, 2);
    wire_add_array (&tree, 0);
    wire_add_array (&tree, 2 + has_other_key);
    s_add_deposit (sim, 1, first + from, -amount, &tree);
    s_add_deposit (sim, 2, first + to, amount, &tree);
    if (has_other_key) {
        const char name[] = { 'x', (char) ('a' + s_below (sim, 26)), 0 };
        const bytes_t key = bytes_str (name);
        wire_request (&tree, 3, OP_INCR, bytes_str (S_MAP), &key, NULL, NULL);
    }
    const value_t value = { .kind = VALUE_TREE, .bytes = buf_bytes (&tree) };
    wire_request (out, id, OP_TRANSACT, bytes_of (NULL, 0), NULL, &value, NULL);
    buf_clear (&tree);
}

//  A deposit of nothing changes no total, but shows the balance that a held transaction has left.
static void
s_on_teller (sim_t *sim, event_t *event)
{
    follow_side_t *self = sim->followers;
    uint64_t id = ++self->last_id * (S_NO_KEY + 1);
    uint32_t key = s_below (sim, 2) ? s_below (sim, S_ACCOUNTS) : S_FIRST_COUNTER + s_below (sim, S_COUNTERS);
    buf_t body = BUF_INIT;
    wire_begin (&body);
    if (s_below (sim, 5) < 2)
        s_add_transfer (sim, id + S_NO_KEY, &body);
    else
        s_add_deposit (sim, id + key, key, key >= S_ACCOUNTS, &body);
    s_send (sim, S_TELLER, s_below (sim, sim->plan.slots), &body);
    if (s_has_work (sim))
        sim_at (sim, sim->now + 1000 + s_below (sim, 40000), event);
    else
        event_free (event);
}

static void
s_note_acknowledged (follow_side_t *self, uint32_t key, uint64_t version)
{
    if (key < S_KEYS && version > self->acknowledged[key])
        self->acknowledged[key] = version;
}

//  ------------------------------------------------------------------------------------------------
//  Owners

//  It sends the next rows of its generation, and repeats them until they are acknowledged.
static void
s_on_own (sim_t *sim, event_t *event)
{
    uint32_t index = event->number;
    s_owner_t *owner = &sim->followers->owners[index];
    bool is_due = event->a == owner->id && s_has_work (sim);
    event_free (event);
    if (!is_due)
        return;
    buf_t rows = BUF_INIT, body = BUF_INIT;
    char text[S_ROW_WIDTH + 1];
    snprintf (text, sizeof text, "%0*" PRIu32, S_ROW_WIDTH, owner->generation);
    if (owner->piece == 0)
        owner->piece = owner->sent == 0 && s_below (sim, 2) ? S_FIELDS : 2;
    wire_add_array (&rows, 2 * owner->piece);
    for (uint32_t field = owner->sent; field < owner->sent + owner->piece; field++) {
        wire_add_bytes (&rows, bytes_of (&(char) { (char) ('0' + field) }, 1));
        wire_add_text (&rows, text);
    }
    const options_t options = { .given = OPT_px | OPT_instance | OPT_step
                                         | (owner->token ? OPT_owner | OPT_stored : OPT_reset)
                                         | (owner->sent + owner->piece < S_FIELDS ? OPT_loading : 0),
                                .px = 3600000,
                                .instance = 1 + index,
                                .step = ++owner->step,
                                .owner = owner->token,
                                .stored = owner->version };
    const bytes_t key = bytes_str (sim->followers->keys[S_FIRST_TABLE + index]);
    const value_t value = { .kind = VALUE_TREE, .bytes = buf_bytes (&rows) };
    wire_begin (&body);
    wire_request (&body, ++owner->id, OP_OWN, bytes_str (S_MAP), &key, &value, &options);
    buf_clear (&rows);
    s_send (sim, S_FIRST_OWNER + index, s_below (sim, sim->plan.slots), &body);
    s_later (sim, s_on_own, index, owner->id, S_RESEND_US);
}

static void
s_accept_own (sim_t *sim, uint32_t index, const reply_t *reply)
{
    s_owner_t *owner = &sim->followers->owners[index];
    if (reply->id != owner->id)
        return;
    TRACE (sim,
           "owner %" PRIu32 " stores %" PRIu32 " rows from %" PRIu32 " of generation %" PRIu32
           ": %s, version %" PRIu64,
           index, owner->piece, owner->sent, owner->generation, status_name ((int) reply->status),
           reply->version);
    if (reply->status == ZGRID_OK) {
        owner->token = (uint64_t) reply->value.integer;
        owner->version = reply->version;
        owner->sent = (owner->sent + owner->piece) % S_FIELDS;
        owner->piece = 0;
        owner->generation += owner->sent == 0;
        s_note_acknowledged (sim->followers, S_FIRST_TABLE + index, reply->version);
    } else if (reply->status == ZGRID_NOTFOUND)
        owner->token = owner->sent = owner->piece = 0;
    s_later (sim, s_on_own, index, ++owner->id, 1000 + s_below (sim, 60000));
}

//  ------------------------------------------------------------------------------------------------
//  Followers

static void
s_start_over (s_follower_t *follower)
{
    buf_reset (&follower->cursor);
    memset (follower->copy, 0, sizeof follower->copy);
    memset (follower->next, 0, sizeof follower->next);
    follower->has_snapshot = false;
}

static void
s_on_ask (sim_t *sim, event_t *event)
{
    follow_side_t *self = sim->followers;
    uint32_t index = event->number;
    s_follower_t *follower = &self->followers[index];
    bool is_due = event->a == follower->id;
    event_free (event);
    if (!is_due)
        return;
    if (s_below (sim, 4) == 0 || !process_at (sim, follower->slot))
        follower->slot = s_below (sim, sim->plan.slots);
    if (!follower->sync && s_below (sim, 5) == 0) {
        follower->sync = ++self->last_id;
        memcpy (follower->required, self->acknowledged, sizeof follower->required);
    }
    const bytes_t prefix = bytes_str (follower->prefix);
    const value_t cursor = follower->cursor.size ? value_bytes (buf_bytes (&follower->cursor)) : value_nil ();
    const options_t options = { .given = OPT_wait | OPT_count | OPT_prefix | OPT_snapshot
                                         | (follower->wants_rows ? OPT_rows : OPT_commits)
                                         | (follower->sync && index % 2 ? OPT_sync : 0),
                                .wait = follower->sync ? 0 : 400,
                                .sync = follower->sync,
                                .count = 1 + s_below (sim, s_below (sim, 2) ? 3 : 100) };
    buf_t body = BUF_INIT;
    wire_begin (&body);
    wire_request (&body, ++follower->id, OP_CHANGES, bytes_str (S_MAP), &prefix, &cursor, &options);
    s_send (sim, SIM_FOLLOW_CLIENT + index, follower->slot, &body);
    s_later (sim, s_on_ask, index, follower->id, S_RESEND_US);
}

static int64_t
s_number_of (bytes_t text)
{
    char digits[S_ROW_WIDTH + 1];
    snprintf (digits, sizeof digits, "%.*s", (int) text.size, (const char *) text.data);
    return strtoll (digits, NULL, 10);
}

//  Leaves the reader at the value of a map's field. Returns false if there is none.
static bool
s_find_field (bytes_t map, const char *wanted, mp_reader_t *reader)
{
    uint32_t count;
    bytes_t name;
    *reader = mp_of (map);
    for (bool is_map = mp_map (reader, &count); is_map && count-- && mp_bytes (reader, &name);
         mp_skip (reader))
        if (bytes_is (name, wanted))
            return true;
    return false;
}

static bool
s_flag (bytes_t map, const char *name)
{
    mp_reader_t reader;
    mp_token_t token;
    return s_find_field (map, name, &reader) && mp_next (&reader, &token) && token.integer;
}

static void
s_apply_rows (s_entry_t *entry, bytes_t value)
{
    mp_reader_t reader;
    uint32_t count = 0;
    bytes_t field, text;
    if (s_flag (value, "reset"))
        memset (entry->numbers, 0, sizeof entry->numbers);
    entry->is_loading = s_flag (value, "loading");
    bool is_valid = s_find_field (value, "rows", &reader) && mp_array (&reader, &count);
    for (; count; count -= 2) {
        is_valid = is_valid && mp_bytes (&reader, &field) && mp_bytes (&reader, &text);
        assert (is_valid);
        entry->numbers[field.data[0] - '0'] = s_number_of (text);
    }
}

static void
s_apply (sim_t *sim, s_follower_t *follower, mp_reader_t *reader)
{
    uint32_t fields, key = 0;
    bytes_t kind, name, value, text;
    uint64_t version;
    bool is_valid = mp_array (reader, &fields) && mp_bytes (reader, &kind) && mp_bytes (reader, &name)
                    && mp_raw (reader, &value) && mp_uint (reader, &version) && mp_skip (reader)
                    && mp_skip (reader);
    assert (is_valid);
    while (key < S_KEYS && !bytes_is (name, sim->followers->keys[key]))
        key++;
    if (key == S_KEYS)
        return;
    s_entry_t *entry = &follower->next[key];
    mp_reader_t string = mp_of (value);
    if (follower->has_snapshot && version <= follower->copy[key].version)
        sim_fail (sim, "I11: a follower has version %" PRIu64 " of %s, and gets %" PRIu64,
                  follower->copy[key].version, sim->followers->keys[key], version);
    if (bytes_is (kind, "rows"))
        s_apply_rows (entry, value);
    else if (bytes_is (kind, "put") && mp_bytes (&string, &text))
        entry->numbers[0] = s_number_of (text);
    else if (!bytes_is (kind, "collection"))
        *entry = (s_entry_t) { .version = 0 };
    entry->version = version;
    TRACE (sim, "follower %d gets %.*s of %s, version %" PRIu64 "%s",
           (int) (follower - sim->followers->followers), (int) kind.size, kind.data,
           sim->followers->keys[key], version, entry->is_loading ? ", loading" : "");
}

static int64_t
s_total (const s_entry_t *entries, uint32_t count)
{
    int64_t total = 0;
    for (uint32_t at = 0; at < count * S_FIELDS; at++)
        total += entries[at / S_FIELDS].numbers[at % S_FIELDS];
    return total;
}

static void
s_commit (sim_t *sim, s_follower_t *follower)
{
    const s_entry_t *copy = memcpy (follower->copy, follower->next, sizeof follower->copy);
    follower->has_snapshot = true;
    sim->totals.followed_commits++;
    if (s_total (copy, S_ACCOUNTS) || s_total (copy + S_FIRST_HASH, S_HASHES))
        sim_fail (sim,
                  "I11: a follower sees a part of a transaction: the totals are %" PRId64 " and %" PRId64,
                  s_total (copy, S_ACCOUNTS), s_total (copy + S_FIRST_HASH, S_HASHES));
    for (uint32_t key = S_FIRST_TABLE; key < S_KEYS; key++)
        for (uint32_t field = 1; field < S_FIELDS && !copy[key].is_loading; field++)
            if (copy[key].numbers[field] != copy[key].numbers[0])
                sim_fail (sim, "I11: a follower sees two generations in %s, which is not loading",
                          sim->followers->keys[key]);
}

static void
s_check_sync (sim_t *sim, s_follower_t *follower)
{
    for (uint32_t key = 0; key < S_KEYS; key++)
        if (follower->copy[key].version < follower->required[key])
            sim_fail (sim,
                      "I11: after a sync, a follower has version %" PRIu64 " of %s, but %" PRIu64
                      " was acknowledged",
                      follower->copy[key].version, sim->followers->keys[key], follower->required[key]);
    follower->sync = 0;
    sim->totals.followed_syncs++;
}

static void
s_accept_changes (sim_t *sim, s_follower_t *follower, bytes_t value)
{
    mp_reader_t reader = mp_of (value), changes, ends;
    uint32_t count = 0, ends_count = 0, applied = 0;
    bytes_t cursor, list, state;
    bool is_valid = mp_array (&reader, &count) && mp_bytes (&reader, &cursor) && mp_raw (&reader, &list)
                    && mp_raw (&reader, &state) && s_find_field (state, "ends", &ends)
                    && mp_array (&ends, &ends_count);
    assert (is_valid);
    changes = mp_of (list);
    (void) mp_array (&changes, &count);
    for (uint64_t end; ends_count-- && mp_uint (&ends, &end); s_commit (sim, follower))
        for (; applied < end; applied++)
            s_apply (sim, follower, &changes);
    for (; applied < count; applied++)
        s_apply (sim, follower, &changes);
    if (s_flag (state, "snapshot") == follower->has_snapshot)
        sim_fail (sim, "I11: a snapshot does not end with the first commit");
    if (follower->sync && !s_flag (state, "more") && (count == 0 || s_flag (state, "reachable")))
        s_check_sync (sim, follower);
    buf_reset (&follower->cursor);
    buf_add (&follower->cursor, cursor.data, cursor.size);
}

static void
s_accept_reply (sim_t *sim, uint32_t index, const reply_t *reply)
{
    s_follower_t *follower = &sim->followers->followers[index];
    bool may_expire = sim->plan.history_bytes || sim->plan.disks || sim->plan.allocations;
    if (reply->id != follower->id)
        return;
    if (reply->status == ZGRID_OK && s_below (sim, 30)) // Otherwise the reply is lost
        s_accept_changes (sim, follower, reply->value.bytes);
    else if (reply->status == ZGRID_CURSOR_EXPIRED && may_expire) {
        sim->totals.watch_expired++;
        s_start_over (follower);
    } else if (reply->status != ZGRID_OK && reply->status != ZGRID_UNAVAILABLE
               && reply->status != ZGRID_TIMEOUT && reply->status != ZGRID_BUSY)
        sim_fail (sim, "I11: follower %" PRIu32 " got %s", index, status_name ((int) reply->status));
    bool is_restless = sim->now < sim->plan.quiet;
    if (is_restless && s_below (sim, 40) == 0)
        s_start_over (follower);
    s_later (sim, s_on_ask, index, ++follower->id,
             100 + s_below (sim, is_restless && s_below (sim, 30) == 0 ? 1000000 : 20000));
}

void
follow_side_on_reply (sim_t *sim, event_t *event)
{
    mp_reader_t reader;
    reply_t reply;
    network_arrived (sim, event);
    if (wire_open (event_body (event), &reader) && wire_next_reply (&reader, &reply) == WIRE_RECORD) {
        if (event->number >= S_FIRST_OWNER)
            s_accept_own (sim, event->number - S_FIRST_OWNER, &reply);
        else if (event->number < S_TELLER)
            s_accept_reply (sim, event->number - SIM_FOLLOW_CLIENT, &reply);
        else if (reply.status == ZGRID_OK)
            s_note_acknowledged (sim->followers, (uint32_t) (reply.id % (S_NO_KEY + 1)), reply.version);
    }
    event_free (event);
}

//  ------------------------------------------------------------------------------------------------

void
follow_side_start (sim_t *sim, bool has_writers)
{
    if (!sim->plan.followers)
        return;
    follow_side_t *self = sim->followers = calloc (1, sizeof *self);
    assert (self);
    self->chance = chance_named (sim->seed, "stream followers");
    //  Pairs of accounts share a hash tag, so some transfers stay within it.
    for (uint32_t key = 0; key < S_KEYS; key++)
        snprintf (self->keys[key], sizeof self->keys[key], "b{%" PRIu32 "}%" PRIu32,
                  key < S_ACCOUNTS ? key / 2 : key, key);
    for (uint32_t index = 0; index < S_FOLLOWERS; index++) {
        self->followers[index] = (s_follower_t) { .prefix = index ? "b" : "", .wants_rows = index < 3 };
        s_later (sim, s_on_ask, index, 0, SIM_SECOND / 2 + s_below (sim, 2 * SIM_SECOND));
    }
    if (!has_writers)
        return;
    for (uint32_t index = 0; index < S_TABLES; index++) {
        self->owners[index].generation = 1;
        s_later (sim, s_on_own, index, 0, SIM_SECOND / 2);
    }
    s_later (sim, s_on_teller, 0, 0, 100000);
}

static uint64_t
s_stored_version (sim_t *sim, bytes_t key)
{
    uint32_t partition = slot_partition (slot_of_key (key), sim->plan.partitions);
    const process_t *process = process_of (sim, check_newest (sim)->parts[partition].primary);
    storage_t *storage = process->actors[partition % process->actors_count].storage;
    const entry_t *entry = map_find_entry (storage, replica_find (storage, partition), bytes_str (S_MAP),
                                           key);
    return entry ? entry_version (entry) : 0;
}

bool
follow_side_settled (sim_t *sim, char *why, size_t size)
{
    const follow_side_t *self = sim->followers;
    for (uint32_t at = 0; self && at < S_FOLLOWERS * S_KEYS; at++) {
        const s_follower_t *follower = &self->followers[at / S_KEYS];
        uint32_t key = at % S_KEYS;
        uint64_t stored = s_stored_version (sim, bytes_str (self->keys[key]));
        if (follower->has_snapshot && follower->copy[key].version == stored)
            continue;
        snprintf (why, size, "follower %" PRIu32 " has version %" PRIu64 " of %s, and the map has %" PRIu64,
                  at / S_KEYS, follower->copy[key].version, self->keys[key], stored);
        return false;
    }
    return true;
}

void
follow_side_destroy (sim_t *sim)
{
    for (uint32_t index = 0; sim->followers && index < S_FOLLOWERS; index++)
        buf_clear (&sim->followers->followers[index].cursor);
    free (sim->followers);
}
