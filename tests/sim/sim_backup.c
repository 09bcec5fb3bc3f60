//  sim_backup: reads partitions as `zgrid backup` does, again and again among writes and faults.
//  Each must be what its committed log gives up to one entry. Then another cluster gets the last of them as
//  from `zgrid restore`, among faults again, and must have them entry by entry. The locks and the map in
//  ap mode are judged by their own sides. Meanwhile it places barriers, and each one that is confirmed must
//  be a moment of the cluster.
//  SPDX-License-Identifier: MPL-2.0
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "data/backup_files/archive_file.h"
#include "protocol/companion_name.h"
#include "data/journal_files/journal_block.h"
#include "data/locks/lock.h"
#include "storage/feeds/archive.h"
#include "data/partition/log_entry.h"
#include "data/backup_files/snapshot_chunk.h"
#include "sim.h"
#include "sim_collection_model.h"
#include "protocol/slot.h"
#include "protocol/status.h"
#include "sim_wraps.h"

#define S_PATIENCE 300000 // Microseconds until a request is sent again
#define S_ORDER_PATIENCE (2 * SIM_SECOND)
#define S_PREFIX "restored " // Of restored maps: the clients of the second cluster know nothing of them
#define S_NAME 48
#define S_LOCKS_MAX 8
#define S_SLICES 3 // Requests that restore a partition, so that heads and their nodes arrive apart

typedef struct {
    char map[S_NAME], key[S_NAME];
    size_t key_size; // The keys of nodes are binary
    uint64_t version, left;
    bool is_collection;
    buf_t value;
} s_item_t;

//  A partition as it is read.
typedef struct {
    archive_part_t file;
    s_item_t *items;
    uint32_t count;
    saved_lock_t locks[S_LOCKS_MAX];
    uint32_t locks_count;
} s_image_t;

//  A barrier in progress. The IDs of its requests are S_BARRIER_BIT, its ID, the step and the partition.
#define S_BARRIER_BIT (UINT64_C (1) << 60)
typedef struct {
    uint64_t id;
    bool releases;
    bool answered[SIM_PARTITIONS_MAX];
    uint64_t positions[SIM_PARTITIONS_MAX];
    uint64_t committed[SIM_PARTITIONS_MAX]; // When the last hold was answered
} s_barrier_t;

struct backup_side {
    s_barrier_t barrier;
    buf_t logs[SIM_PARTITIONS_MAX]; // What is committed: entries, each behind its number
    uint64_t committed[SIM_PARTITIONS_MAX];
    saved_ap_t ap[SIM_AP_KEYS];
    saved_lock_t locks[S_LOCKS_MAX]; // Of all partitions, while they are restored
    uint32_t locks_count;
    uint32_t step;                   // Of restoring: the partitions, then the keys in ap mode, then the locks
    uint32_t slice;                  // Of the partition of that step
    collection_model_t *collections; // What the backup has of them, until the next cluster starts
    uint64_t sent_at;                // The last request
    s_image_t saved[SIM_PARTITIONS_MAX], reading;
    uint32_t partitions; // Of the first cluster
    uint32_t partition;  // That is read, or restored
    uint64_t piece, reader;
    uint64_t id; // Of the request whose reply is meant
    uint64_t step_at, order_at;
    bool restores, restored;
};

static event_fn s_on_step;

//  ------------------------------------------------------------------------------------------------
//  Images

static void
s_clear (s_image_t *self)
{
    for (uint32_t at = 0; at < self->count; at++)
        buf_clear (&self->items[at].value);
    free (self->items);
    archive_part_end (&self->file);
    memset (self, 0, sizeof *self);
}

static void
s_add_items (s_image_t *self, bytes_t chunk)
{
    const uint8_t *at = chunk.data, *end = chunk.data + chunk.size;
    snapshot_chunk_map_t map = { .entries = 0 };
    snapshot_chunk_entry_t entry;
    for (snapshot_chunk_item_t what; (what = snapshot_chunk_next (&at, end, &map, &entry));) {
        assert (what != SNAPSHOT_CHUNK_BROKEN);
        if (what == SNAPSHOT_CHUNK_IS_MAP)
            continue;
        self->items = realloc (self->items, (self->count + 1) * sizeof *self->items);
        assert (self->items && map.name.size + sizeof S_PREFIX <= 2 * S_NAME && entry.key.size < S_NAME);
        s_item_t *item = &self->items[self->count++];
        *item = (s_item_t) { .key_size = entry.key.size,
                             .version = entry.version,
                             .left = entry.left,
                             .is_collection = entry.is_collection };
        snprintf (item->map, S_NAME, "%.*s", (int) map.name.size, (const char *) map.name.data);
        memcpy (item->key, entry.key.data, entry.key.size);
        buf_add (&item->value, entry.value.data, entry.value.size);
    }
}

static void
s_add_lock (void *arg, lock_t *lock)
{
    s_image_t *self = arg;
    if (!lock->token && !lock->fence) // Queues are not restored
        return;
    saved_lock_t *saved = &self->locks[self->locks_count++];
    assert (self->locks_count <= S_LOCKS_MAX && lock->key_size < sizeof saved->key);
    *saved = (saved_lock_t) { .token = lock->token, .fence = lock->fence };
    saved->left = lock->token && lock->lease.at ? lock->lease.at : 1;
    memcpy (saved->key, lock_key (lock).data, lock->key_size);
}

static void
s_add_locks (s_image_t *self, bytes_t encoded)
{
    static const uint8_t seed[HASH_SEED_SIZE];
    hash_secret_t secret;
    hash_secret (&secret, seed);
    locks_t locks = { .secret = &secret };
    locks_decode_result_t result = locks_decode (&locks, encoded, 0);
    assert (result == LOCKS_DECODED);
    locks_visit (&locks, s_add_lock, self);
    locks_clear (&locks);
}

//  One without token and floor, if there is none.
static saved_lock_t
s_lock_of (const s_image_t *self, const char *key)
{
    for (uint32_t at = 0; at < self->locks_count; at++)
        if (strcmp (self->locks[at].key, key) == 0)
            return self->locks[at];
    return (saved_lock_t) { .token = 0 };
}

//  Takes a piece as the file of a backup does.
static void
s_add_piece (sim_t *sim, s_image_t *self, bytes_t records)
{
    uint8_t head[JOURNAL_BLOCK];
    bytes_t chunk;
    archive_part_add (&self->file, records, head);
    for (archive_what_t what; (what = archive_part_read (&self->file, &records, &chunk));) {
        if (what == ARCHIVE_DAMAGED) {
            sim_fail (sim, "backup: a piece of p%" PRIu32 " is damaged", self->file.row.partition);
            return;
        }
        if (what == ARCHIVE_ENTRIES)
            s_add_items (self, chunk);
        else
            s_add_locks (self, chunk);
    }
}

//  Reads it at once, from a storage that nobody else uses.
static s_image_t
s_image_of (sim_t *sim, storage_t *storage, uint32_t partition, uint32_t local, timestamps_t moment)
{
    s_image_t image = { .count = 0 };
    bytes_t records;
    uint64_t upto;
    archive_part_begin (&image.file, 1, partition);
    for (uint64_t piece = 0; !image.file.whole && !sim->failed; piece++) {
        archive_answer_t answer = archive_read (storage, local, 1, piece, moment, &records, &upto);
        assert (answer == ARCHIVE_READ);
        s_add_piece (sim, &image, records);
    }
    return image;
}

//  What the committed log gives up to that entry. No time passes, so nothing has expired.
static s_image_t
s_replay (sim_t *sim, uint32_t partition, uint64_t upto)
{
    const storage_config_t config = { .actors = 1,
                                      .partitions = sim->plan.partitions,
                                      .maps_max = 64,
                                      .key_max = 1000,
                                      .value_max = 1000000,
                                      .batch_max = 1000 };
    const buf_t *log = &sim->backup->logs[partition];
    storage_t *storage = storage_new (&config, NULL);
    log_entry_t entry;
    for (size_t at = 0; at < log->size && bytes_load8 (log->data + at) <= upto; at += 8 + entry.entry.size) {
        bool opened = log_entry_open (bytes_of (log->data + at + 8, log->size - at - 8), &entry);
        assert (storage && opened);
        const journal_record_t record = { .partition = (uint16_t) partition,
                                          .what = JOURNAL_ENTRIES,
                                          .number = bytes_load8 (log->data + at),
                                          .count = 1,
                                          .body = entry.entry };
        bool read = storage_restore (storage, &record, &(restore_clock_t) { 1000, 1000 });
        assert (read);
    }
    s_image_t image = s_image_of (sim, storage, partition, partition, (timestamps_t) { 1000, 1000 });
    storage_destroy (&storage);
    return image;
}

static bytes_t
s_key (const s_item_t *item)
{
    return bytes_of (item->key, item->key_size);
}

static bool
s_has (const s_image_t *self, const s_item_t *wanted)
{
    for (const s_item_t *item = self->items; self->count && item < self->items + self->count; item++)
        if (strcmp (item->map, wanted->map) == 0 && bytes_equal (s_key (item), s_key (wanted)))
            return item->version == wanted->version && !item->left == !wanted->left
                   && item->is_collection == wanted->is_collection
                   && bytes_equal (buf_bytes (&item->value), buf_bytes (&wanted->value));
    return false;
}

//  What has a time to live may be missing.
static void
s_compare (sim_t *sim, const char *what, const s_image_t *found, const s_image_t *wanted)
{
    for (uint32_t at = 0; at < found->count; at++)
        if (!s_has (wanted, &found->items[at]))
            sim_fail (sim, "%s: %s of %s has version %" PRIu64 ", and should be another or none", what,
                      found->items[at].key, found->items[at].map, found->items[at].version);
    for (uint32_t at = 0; at < wanted->count; at++)
        if (!wanted->items[at].left && !s_has (found, &wanted->items[at]))
            sim_fail (sim, "%s: %s of %s, version %" PRIu64 ", is missing", what, wanted->items[at].key,
                      wanted->items[at].map, wanted->items[at].version);
}

static void
s_compare_locks (sim_t *sim, const s_image_t *found, const s_image_t *wanted)
{
    if (found->locks_count != wanted->locks_count)
        sim_fail (sim, "backup: it has %" PRIu32 " locks of %" PRIu32, found->locks_count,
                  wanted->locks_count);
    for (const saved_lock_t *lock = wanted->locks; lock < wanted->locks + wanted->locks_count; lock++) {
        saved_lock_t other = s_lock_of (found, lock->key);
        if (other.token != lock->token || other.fence != lock->fence)
            sim_fail (sim, "backup: %s has another token or floor", lock->key);
    }
}

//  ------------------------------------------------------------------------------------------------
//  Requests

static bool
s_is_saved (const backup_side_t *self)
{
    return self->saved[self->partitions - 1].file.whole;
}

static void
s_step_in (sim_t *sim, uint64_t delay)
{
    event_t *event = event_new (s_on_step, bytes_of (NULL, 0));
    event->a = sim->backup->step_at = sim->now + delay;
    sim_at (sim, event->a, event);
}

static uint32_t
s_partition_of (const sim_t *sim, const char *key)
{
    return slot_partition (slot_of_key (bytes_str (key)), sim->plan.partitions);
}

//  To the primary of a partition. lock: its name; NULL: the request is about the partition.
static bool
s_send_to (sim_t *sim, uint32_t partition, uint64_t id, op_t op, const char *lock, value_t value,
           options_t options)
{
    const view_t *view = check_newest (sim);
    const process_t *owner = process_of (sim, view->parts[partition].primary);
    uint8_t random[SESSION_RANDOM], session[SESSION_SIZE];
    char name[12] = "0";
    buf_t body = BUF_INIT;
    if (!owner)
        return false;
    for (unsigned number = 1; s_partition_of (sim, name) != partition; number++)
        snprintf (name, sizeof name, "%u", number);
    if (op == OP_RESTORE) { // Writes of the tool have a session
        sim_session_random (sim, random);
        session_make (view->cluster, view->era, random, session);
        options.given |= OPT_session;
        options.session = value_bytes (bytes_of (session, sizeof session));
    }
    bytes_t key = bytes_str (lock ? lock : name);
    wire_begin (&body);
    wire_request (&body, id, op, bytes_str (lock ? SIM_LOCK_MAP : "backup"), &key, &value, &options);
    event_t *event = event_new (actor_on_item, buf_bytes (&body));
    event->kind = ITEM_CLIENT;
    event->once = true;
    event->process = SIM_NOBODY;
    event->actor = partition % owner->actors_count;
    event->port = owner->port + 100 + event->actor;
    event->route = (route_t) { .client = SIM_BACKUP_CLIENT, .via = SIM_NOBODY };
    network_send (sim, SIM_NOBODY, owner->slot, event);
    buf_clear (&body);
    return true;
}

static void
s_send (sim_t *sim, op_t op, const char *lock, value_t value, options_t options)
{
    backup_side_t *self = sim->backup;
    if (s_send_to (sim, self->partition, self->id + 1, op, lock, value, options)) {
        self->id++;
        self->sent_at = sim->now;
    }
}

//  ------------------------------------------------------------------------------------------------
//  Barriers

static uint64_t
s_barrier_request (const s_barrier_t *barrier, uint32_t partition)
{
    return S_BARRIER_BIT | ((2 * barrier->id + barrier->releases) * SIM_PARTITIONS_MAX + partition);
}

static void
s_send_barrier (sim_t *sim)
{
    s_barrier_t *barrier = &sim->backup->barrier;
    memset (barrier->answered, 0, sizeof barrier->answered);
    for (uint32_t partition = 0; partition < sim->plan.partitions; partition++)
        s_send_to (sim, partition, s_barrier_request (barrier, partition), OP_BARRIER, NULL,
                   value_bytes (bytes_str (barrier->releases ? "release" : "hold")),
                   (options_t) { .given = OPT_ifversion, .ifversion = barrier->id });
}

//  A barrier that is not confirmed in time is abandoned, as if the tool had died.
static void
s_on_barrier_due (sim_t *sim, event_t *event)
{
    s_barrier_t *barrier = &sim->backup->barrier;
    if (!sim->faults_on && s_is_saved (sim->backup)) {
        event_free (event);
        return;
    }
    sim_at (sim, sim->now + SIM_SECOND, event);
    *barrier = (s_barrier_t) { .id = barrier->id + 1 };
    if (check_newest (sim))
        s_send_barrier (sim);
}

static uint64_t
s_position_in (const reply_t *reply, uint32_t partition)
{
    mp_reader_t reader = mp_of (reply->value.bytes);
    uint32_t count;
    uint64_t listed, position;
    if (mp_array (&reader, &count))
        while (mp_uint (&reader, &listed) && mp_uint (&reader, &position))
            if (listed == partition)
                return position;
    return UINT64_MAX;
}

//  A log can also end at a jump, where there is no entry.
static bool
s_is_committed (const sim_t *sim, uint32_t partition, uint64_t position)
{
    const part_jump_t *jump = wraps_find_jump (sim, partition, position);
    uint64_t entry = jump && jump->to == position ? jump->from : position;
    //  An empty log begins at the start of its epoch's range of numbers.
    uint64_t start = wraps_range_start (sim, numbering_epoch_of (&check_newest (sim)->numbering, entry));
    return (uint32_t) entry == 0 || entry == start || entry <= sim->backup->committed[partition];
}

static void
s_take_barrier_reply (sim_t *sim, const reply_t *reply)
{
    backup_side_t *self = sim->backup;
    s_barrier_t *barrier = &self->barrier;
    uint32_t partition = (uint32_t) ((reply->id & ~S_BARRIER_BIT) % SIM_PARTITIONS_MAX);
    if (self->restores || reply->id != s_barrier_request (barrier, partition) || reply->status != ZGRID_OK
        || barrier->answered[partition])
        return;
    if (!barrier->releases)
        barrier->positions[partition] = s_position_in (reply, partition);
    else if (reply->version != barrier->positions[partition])
        return;
    else if (barrier->committed[partition] > reply->version)
        sim_fail (sim, "barrier: p%" PRIu32 " had committed beyond its position", partition);
    else if (!s_is_committed (sim, partition, reply->version))
        sim_fail (sim, "barrier: the position of p%" PRIu32 " is not committed", partition);
    barrier->answered[partition] = true;
    if (memchr (barrier->answered, false, sim->plan.partitions))
        return;
    if (barrier->releases) {
        sim->totals.barriers++;
        return;
    }
    memcpy (barrier->committed, self->committed, sizeof barrier->committed);
    barrier->releases = true;
    s_send_barrier (sim);
}

//  ------------------------------------------------------------------------------------------------
//  Backup

static void
s_begin_reading (backup_side_t *self)
{
    s_clear (&self->reading);
    archive_part_begin (&self->reading.file, 1, self->partition);
    self->piece = 0;
}

static void
s_take_piece (sim_t *sim, const reply_t *reply)
{
    backup_side_t *self = sim->backup;
    bool anew = reply->status == ZGRID_OK && !archive_part_continues (&self->reading.file, reply->version);
    if (reply->status == ZGRID_MISMATCH || anew)
        s_begin_reading (self);
    if (reply->status != ZGRID_OK || anew)
        return;
    s_add_piece (sim, &self->reading, reply->value.bytes);
    self->piece++;
    if (!self->reading.file.whole)
        return;
    uint64_t upto = self->reading.file.number;
    TRACE (sim, "backup: p%" PRIu32 " as of entry %" PRIu64, self->partition, upto);
    if (!s_is_committed (sim, self->partition, upto)) {
        sim_fail (sim, "backup: p%" PRIu32 " has entry %" PRIu64 ", which is not committed", self->partition,
                  upto);
        return;
    }
    s_image_t wanted = s_replay (sim, self->partition, upto);
    s_compare (sim, "backup", &self->reading, &wanted);
    s_compare_locks (sim, &self->reading, &wanted);
    s_clear (&wanted);
    s_clear (&self->saved[self->partition]);
    self->saved[self->partition] = self->reading;
    memset (&self->reading, 0, sizeof self->reading);
    self->partition = (self->partition + 1) % self->partitions;
    s_begin_reading (self);
    sim->totals.saved_partitions++;
}

void
backup_side_committed (sim_t *sim, uint32_t partition, uint64_t seq, bytes_t entry)
{
    if (!sim->backup || sim->backup->restores)
        return;
    buf_add (&sim->backup->logs[partition], &seq, sizeof seq);
    buf_add (&sim->backup->logs[partition], entry.data, entry.size);
    sim->backup->committed[partition] = seq;
}

//  ------------------------------------------------------------------------------------------------
//  Restore

//  Encodes one of `slices` parts of what the backup has for a partition of this cluster. Collections keep
//  their map, so that their clients can still use them.
static void
s_add_share (const sim_t *sim, uint32_t partition, uint32_t slice, uint32_t slices, buf_t *chunk)
{
    for (const s_image_t *image = sim->backup->saved; image < sim->backup->saved + SIM_PARTITIONS_MAX;
         image++)
        for (uint32_t at = 0; at < image->count; at++) {
            const s_item_t *item = &image->items[at];
            char map[2 * S_NAME];
            if (at % slices != slice
                || slot_partition (slot_of_key (s_key (item)), sim->plan.partitions) != partition)
                continue;
            bool keeps_map = bytes_is (companion_owner (bytes_str (item->map)), MODEL_MAP);
            snprintf (map, sizeof map, "%s%s", keeps_map ? "" : S_PREFIX, item->map);
            snapshot_chunk_add_map (chunk, &(snapshot_chunk_map_t) { bytes_str (map), 0 });
            snapshot_chunk_add_entry (
                chunk, &(snapshot_chunk_entry_t) { s_key (item), buf_bytes (&item->value), item->version,
                                                   item->left, 0, item->is_collection });
        }
}

bool
backup_side_has (const sim_t *sim, const char *map, bytes_t key)
{
    const s_image_t *image = &sim->backup->saved[slot_partition (slot_of_key (key), sim->backup->partitions)];
    for (uint32_t at = 0; at < image->count; at++)
        if (strcmp (image->items[at].map, map) == 0 && bytes_equal (s_key (&image->items[at]), key))
            return true;
    return false;
}

static uint32_t
s_slices (const sim_t *sim)
{
    return sim->plan.collections ? S_SLICES : 1;
}

static void
s_order (sim_t *sim, const char *verb, uint64_t number)
{
    process_t *via = nemesis_coordinator (sim);
    char text[24];
    if (!via || !process_is_up (via) || sim->now < sim->backup->order_at)
        return;
    sim->backup->order_at = sim->now + S_ORDER_PATIENCE;
    snprintf (text, sizeof text, "%" PRIu64, number);
    const bytes_t words[] = { bytes_str ("restore"), bytes_str (verb), bytes_str (text) };
    TRACE (sim, "restore %s", verb);
    process_admin (via, words, number ? 3 : 2);
}

//  What the present step stores; NULL: something else.
static saved_ap_t *
s_step_ap (const sim_t *sim)
{
    uint32_t at = sim->backup->step - sim->plan.partitions;
    return at < SIM_AP_KEYS ? &sim->backup->ap[at] : NULL;
}

static const saved_lock_t *
s_step_lock (const sim_t *sim)
{
    uint32_t at = sim->backup->step - sim->plan.partitions - SIM_AP_KEYS;
    return at < sim->backup->locks_count ? &sim->backup->locks[at] : NULL;
}

static void
s_store_lock (sim_t *sim, const saved_lock_t *lock)
{
    sim->backup->partition = s_partition_of (sim, lock->key);
    lock_side_restoring (sim, lock);
    s_send (sim, OP_RESTORE, lock->key, value_nil (),
            lock->token
                ? (options_t) { .given = OPT_fence | OPT_px, .fence = lock->token, .time = lock->left }
                : (options_t) { .given = OPT_fence, .fence = lock->fence });
}

static void
s_store (sim_t *sim)
{
    backup_side_t *self = sim->backup;
    const saved_ap_t *ap = s_step_ap (sim);
    buf_t chunk = BUF_INIT;
    if (s_step_lock (sim)) {
        s_store_lock (sim, s_step_lock (sim));
        return;
    }
    self->partition = ap ? s_partition_of (sim, ap->key) : self->step;
    if (ap) {
        snapshot_chunk_add_map (&chunk, &(snapshot_chunk_map_t) { bytes_str (SIM_AP_MAP), 0 });
        snapshot_chunk_add_entry (
            &chunk,
            &(snapshot_chunk_entry_t) { bytes_str (ap->key), bytes_str (ap->value), .version = ap->version });
    } else
        s_add_share (sim, self->partition, self->slice, s_slices (sim), &chunk);
    s_send (sim, OP_RESTORE, NULL, chunk.size ? value_bytes (buf_bytes (&chunk)) : value_nil (),
            (options_t) { .given = 0 });
    buf_clear (&chunk);
}

//  The present step is acknowledged, by the process on that machine.
static void
s_stored (sim_t *sim, uint32_t slot)
{
    backup_side_t *self = sim->backup;
    const process_t *process = process_at (sim, slot);
    if (self->step < sim->plan.partitions && ++self->slice < s_slices (sim))
        return;
    self->slice = 0;
    if (s_step_lock (sim))
        lock_side_restored (sim, s_step_lock (sim));
    if (s_step_ap (sim) && process && process->started < self->sent_at)
        s_step_ap (sim)->process = process->index;
    do
        self->step++;
    while (s_step_ap (sim) && !s_step_ap (sim)->version);
}

static void
s_restore (sim_t *sim)
{
    backup_side_t *self = sim->backup;
    const view_t *view = check_newest (sim);
    uint64_t epoch = 1;
    for (uint32_t at = 0; at < self->partitions; at++)
        epoch = self->saved[at].file.epoch > epoch ? self->saved[at].file.epoch : epoch;
    if (self->piece != view->restoring) // The last order is done
        self->order_at = 0;
    self->piece = view->restoring;
    bool stored = self->step == sim->plan.partitions + SIM_AP_KEYS + self->locks_count;
    if (sim->ap && !ap_side_declare (sim))
        return;
    //  Also once more, if a beginning that was ordered twice is carried out late
    if (stored && view->restoring)
        s_order (sim, "end", 0);
    else if (stored) {
        if (!self->restored) {
            clients_start (sim);
            lock_side_begin (sim);
            collection_side_begin (sim);
        }
        self->restored = true;
    } else if (view->restoring & VIEW_EMPTIED)
        s_store (sim);
    else
        s_order (sim, view->restoring ? "empty" : "begin", view->restoring ? epoch : 2);
}

//  Returns the part of an image that no client has touched since it was restored. Reorders the image.
static s_image_t
s_untouched (const s_image_t *all)
{
    s_image_t part = *all;
    part.count = 0;
    for (uint32_t at = 0; at < all->count; at++) {
        s_item_t item = all->items[at];
        if (strncmp (item.map, S_PREFIX, strlen (S_PREFIX)) != 0)
            continue;
        all->items[at] = all->items[part.count];
        all->items[part.count++] = item;
    }
    return part;
}

static void
s_check_restored (sim_t *sim, uint32_t partition)
{
    process_t *owner = process_of (sim, check_newest (sim)->parts[partition].primary);
    actor_t *actor = &owner->actors[partition % owner->actors_count];
    buf_t chunk = BUF_INIT;
    s_image_t share = { .count = 0 };
    s_add_share (sim, partition, 0, 1, &chunk);
    if (chunk.size)
        s_add_items (&share, buf_bytes (&chunk));
    s_image_t all = s_image_of (sim, actor->storage, partition, partition / owner->actors_count,
                                actor_moment (actor));
    s_image_t found = s_untouched (&all), wanted = s_untouched (&share);
    for (uint32_t at = 0; at < share.count; at++)
        sim->totals.restored_nodes += is_companion (bytes_str (share.items[at].map));
    s_compare (sim, "restore", &found, &wanted);
    for (uint32_t at = 0; at < wanted.count; at++)
        if (wanted.items[at].version > sim->check.base[partition])
            sim_fail (sim, "restore: versions of p%" PRIu32 " go on below %" PRIu64, partition,
                      wanted.items[at].version);
    for (const saved_lock_t *lock = sim->backup->locks; lock < sim->backup->locks + sim->backup->locks_count;
         lock++)
        if (s_partition_of (sim, lock->key) == partition && s_lock_of (&all, lock->key).fence < lock->fence)
            sim_fail (sim, "restore: %s takes writes with smaller tokens than before", lock->key);
    sim->totals.restored_entries += found.count;
    s_clear (&all);
    s_clear (&share);
    buf_clear (&chunk);
}

//  ------------------------------------------------------------------------------------------------

static void
s_on_step (sim_t *sim, event_t *event)
{
    backup_side_t *self = sim->backup;
    bool meant = event->a == self->step_at;
    event_free (event);
    if (!meant || (!self->restores && !sim->faults_on && s_is_saved (self)))
        return;
    s_step_in (sim, S_PATIENCE);
    if (!check_newest (sim))
        return;
    if (self->restores)
        s_restore (sim);
    else
        s_send (sim, OP_BACKUP, NULL, value_int ((int64_t) self->piece),
                (options_t) { .given = OPT_ifversion, .ifversion = self->reader });
}

void
backup_side_on_reply (sim_t *sim, event_t *event)
{
    backup_side_t *self = sim->backup;
    mp_reader_t reader;
    reply_t reply;
    network_arrived (sim, event);
    if (!wire_open (event_body (event), &reader) || wire_next_reply (&reader, &reply) != WIRE_RECORD)
        sim_fail (sim, "backup: a reply is none");
    else if (reply.status == ZGRID_MALFORMED)
        sim_fail (sim, "backup: a request is refused as malformed");
    else if (reply.id & S_BARRIER_BIT)
        s_take_barrier_reply (sim, &reply);
    else if (reply.id == self->id) {
        self->id++;
        if (!self->restores)
            s_take_piece (sim, &reply);
        else if (reply.status == ZGRID_OK)
            s_stored (sim, event->from);
        s_step_in (sim, chance_between (&sim->chance.backup, 1000, 100000));
    }
    event_free (event);
}

static void
s_begin_restoring (backup_side_t *self)
{
    self->restores = true;
    for (const s_image_t *image = self->saved; image < self->saved + self->partitions; image++)
        for (uint32_t at = 0; at < image->locks_count; at++)
            self->locks[self->locks_count++] = image->locks[at];
}

bool
backup_side_restores (const sim_t *sim)
{
    return sim->backup && sim->backup->restores;
}

void
backup_side_start (sim_t *sim)
{
    if (!sim->plan.backup)
        return;
    if (sim->backup) {
        s_begin_restoring (sim->backup);
        collection_side_start (sim, sim->backup->collections);
        sim->backup->collections = NULL;
    } else {
        sim->backup = calloc (1, sizeof *sim->backup);
        assert (sim->backup);
        sim->backup->partitions = sim->plan.partitions;
        sim->backup->reader = 1;
        s_begin_reading (sim->backup);
        if (choose_if (sim->seed, "barriers",
                       0.5)) // The other half of the runs keeps its commits undisturbed
            sim_at (sim, sim->now + SIM_SECOND, event_new (s_on_barrier_due, bytes_of (NULL, 0)));
    }
    s_step_in (sim, chance_between (&sim->chance.backup, 500000, 3000000));
}

bool
backup_side_settled (sim_t *sim, char *why, size_t size)
{
    const backup_side_t *self = sim->backup;
    if (!self || (self->restores ? self->restored : s_is_saved (self)))
        return true;
    snprintf (why, size, "p%" PRIu32 " is not %s", self->partition, self->restores ? "restored" : "saved");
    return false;
}

void
backup_side_check (sim_t *sim)
{
    if (sim->backup && !sim->backup->restores) {
        uint64_t upto[SIM_PARTITIONS_MAX];
        for (uint32_t at = 0; at < SIM_PARTITIONS_MAX; at++)
            upto[at] = sim->backup->saved[at].file.number;
        sim->backup->collections = collection_side_save (sim, upto);
        ap_side_save (sim, sim->backup->ap);
    }
    if (!backup_side_restores (sim))
        return;
    for (uint32_t at = 0; at < sim->plan.partitions; at++)
        s_check_restored (sim, at);
    ap_side_check_restored (sim, sim->backup->ap);
}

void
backup_side_destroy (backup_side_t **self_p)
{
    backup_side_t *self = *self_p;
    if (!self)
        return;
    for (uint32_t at = 0; at < SIM_PARTITIONS_MAX; at++) {
        buf_clear (&self->logs[at]);
        s_clear (&self->saved[at]);
    }
    s_clear (&self->reading);
    free (self->collections);
    free (self);
    *self_p = NULL;
}
