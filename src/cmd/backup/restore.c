//  restore: stores a backup in an empty cluster of any size. Clients are kept out until it is complete.
//  The entries go to the owners of their partitions in batches (RESTORE in doc/reference/protocol-admin.md).
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>

#include "cluster/view/view.h"
#include "cmd/zgrid/queries/cluster.h"
#include "cmd/zgrid/command_line/commands.h"
#include "protocol/companion_name.h"
#include "data/partition/intent.h"
#include "data/locks/lock.h"
#include "data/backup_files/snapshot_chunk.h"
#include "protocol/slot.h"
#include "protocol/feature.h"
#include "restore.h"

#define BATCH_BYTES (64u << 10)   // Of entries for one partition, unless one is larger
#define WAITING_BYTES (64u << 20) // Of all batches that are not full
#define NAME_MAX_BYTES 256        // Longer keys are not sent twice
#define WINDOW 1024               // Requests in flight. Each lock or fence takes one
#define LOCKS_PER_MESSAGE 256
#define BATCHES 32                        // Batches in flight
#define FLYING_BYTES (4u << 20)           // Their bytes, unless one is larger
#define ID_MASK UINT64_C (0xfffffffffffe) // Of a backup's id, what the cluster keeps

static struct {
    bool abort, merge, allow_eviction, yes;
} s_options;

//  Entries for a partition.
typedef struct {
    buf_t chunk;
    bytes_t map; // Of the last one; in the file's block
} restore_batch_t;

typedef struct {
    tool_t *tool;
    const char *folder;
    archive_manifest_t manifest;
    uint32_t partitions; // Of the cluster
    partition_key_t *keys;
    restore_batch_t *batches; // By partition
    size_t waiting;           // Bytes in them
    uint64_t moment;          // Of the file that is read
    bool ap;                  // It has maps in ap mode
    bytes_t map;              // Of the entries that are read
    buf_t locks;              // Of the files so far, each behind its size
    zgrid_future_t *flights[WINDOW];
    size_t sizes[WINDOW], flying; // Their bytes
    unsigned next;                // The oldest
    uint64_t entries, lasting;    // Keys sent; CP entries without a TTL, including those of companions
    uint64_t bytes;               // Of complete files
    uint64_t last_token;          // The largest fencing token that the backup's cluster had granted
    progress_t progress;
    bool failed; // Reported
    int status;  // Of the first failure
    restore_plan_t plan;
} restore_t;

static bool
s_fail (restore_t *self, int status, const char *why)
{
    if (!self->failed)
        tool_fail (self->tool, status, why ? why : zgrid_client_error (self->tool->client));
    self->status = self->failed ? self->status : status;
    self->failed = true;
    return false;
}

//  Sends words for ADMIN. False: refused, and reported.
static bool
s_order (restore_t *self, const char *verb, const char *word, zgrid_entry_t *entry)
{
    const char *const words[] = { "restore", verb, word };
    int status = cluster_order (self->tool, words, word ? 3 : 2, entry);
    return status == ZGRID_OK || s_fail (self, status, entry->error);
}

//  ----------------------------------------------------------------------------------------------
//  Requests in flight

//  Waits for one, if there is one in that place.
static bool
s_land (restore_t *self, unsigned at)
{
    zgrid_future_t **flight = &self->flights[at];
    bool good = true;
    if (*flight) {
        zgrid_future_wait (*flight, 0);
        const zgrid_entry_t *entry = zgrid_future_entry (*flight);
        good = entry->status == ZGRID_OK || s_fail (self, entry->status, entry->error);
    }
    zgrid_future_destroy (flight);
    self->flying -= self->sizes[at];
    self->sizes[at] = 0;
    return good;
}

//  Waits until at most so many bytes are in flight, the oldest first.
static bool
s_land_most (restore_t *self, size_t most)
{
    bool good = true;
    for (unsigned at = 0; at < WINDOW && (self->flying > most || most == 0); at++)
        good = s_land (self, (self->next + at) % WINDOW) && good;
    return good;
}

static bool
s_send (restore_t *self, const char *map, zgrid_bytes_t key, const zgrid_bytes_t *value,
        zgrid_options_t options)
{
    bool good = true;
    for (unsigned at = 0; self->next % LOCKS_PER_MESSAGE == 0 && at < LOCKS_PER_MESSAGE; at++)
        good = s_land (self, self->next + at) && good;
    if (!good || (value && !s_land (self, (self->next + WINDOW - BATCHES) % WINDOW))
        || !s_land_most (self, FLYING_BYTES))
        return false;
    zgrid_future_t *flight = zgrid_client_call_future (self->tool->client, "RESTORE", map, &key, value,
                                                       &options);
    self->flights[self->next] = flight;
    self->sizes[self->next] = value ? value->size : 0;
    self->flying += self->sizes[self->next];
    self->next = (self->next + 1) % WINDOW;
    if (!flight)
        return s_fail (self, ZGRID_NOMEM, NULL);
    if (value || self->next % LOCKS_PER_MESSAGE == 0)
        zgrid_client_flush (self->tool->client);
    return true;
}

//  ----------------------------------------------------------------------------------------------
//  Entries

//  Names a partition by the first key of a batch: requests for the same key would wait for each other.
static zgrid_bytes_t
s_name (const restore_t *self, uint32_t partition)
{
    bytes_t chunk = buf_bytes (&self->batches[partition].chunk);
    const uint8_t *at = chunk.data, *end = chunk.data + chunk.size;
    snapshot_chunk_map_t map;
    snapshot_chunk_entry_t entry = { .left = 0 };
    snapshot_chunk_next (&at, end, &map, &entry);
    snapshot_chunk_next (&at, end, &map, &entry);
    return entry.key.size && entry.key.size <= NAME_MAX_BYTES
               ? (zgrid_bytes_t) { entry.key.data, entry.key.size }
               : zgrid_str (self->keys[partition]);
}

static bool
s_send_batch (restore_t *self, uint32_t partition)
{
    restore_batch_t *batch = &self->batches[partition];
    if (batch->chunk.size == 0)
        return true;
    zgrid_options_t options = ZGRID_OPTIONS_INIT;
    options.expire_at_ms = self->moment;
    zgrid_bytes_t value = { batch->chunk.data, batch->chunk.size };
    bool good = s_send (self, "restore", s_name (self, partition), &value, options);
    self->waiting -= batch->chunk.size;
    buf_trim (&batch->chunk, 2 * BATCH_BYTES);
    buf_reset (&batch->chunk);
    batch->map = bytes_of (NULL, 0);
    return good;
}

static bool
s_send_batches (restore_t *self)
{
    bool good = true;
    for (uint32_t partition = 0; good && partition < self->partitions; partition++)
        good = s_send_batch (self, partition);
    return good;
}

static bool
s_add_entry (restore_t *self, const snapshot_chunk_entry_t *entry)
{
    uint32_t partition = slot_partition (slot_of_key (entry->key), self->partitions);
    restore_batch_t *batch = &self->batches[partition];
    size_t size = snapshot_chunk_entry_size (entry);
    if (batch->chunk.size + size > BATCH_BYTES && !s_send_batch (self, partition))
        return false;
    size_t before = batch->chunk.size;
    if (!batch->map.data || !bytes_equal (batch->map, self->map))
        snapshot_chunk_add_map (&batch->chunk, &(snapshot_chunk_map_t) { self->map, 0 });
    batch->map = self->map;
    snapshot_chunk_add_entry (&batch->chunk, entry);
    if (batch->chunk.failed)
        return s_fail (self, ZGRID_NOMEM, NULL);
    self->waiting += batch->chunk.size - before;
    self->entries += !is_companion (self->map);
    self->lasting += entry->left == 0 && !self->ap;
    return self->waiting <= WAITING_BYTES || s_send_batches (self);
}

//  Prepared parts of transactions are left out: they count as undone.
static bool
s_add_entries (restore_t *self, bytes_t chunk)
{
    const uint8_t *at = chunk.data, *end = chunk.data + chunk.size;
    snapshot_chunk_map_t map = { .entries = 0 };
    snapshot_chunk_entry_t entry = { .left = 0 };
    snapshot_chunk_item_t item;
    bool good = true;
    while (good && (item = snapshot_chunk_next (&at, end, &map, &entry)) != SNAPSHOT_CHUNK_END) {
        if (item == SNAPSHOT_CHUNK_IS_MAP)
            self->map = map.name;
        else if (!bytes_equal (self->map, intent_map ())
                 && !restore_is_hidden (&self->plan, self->map, self->ap))
            good = s_add_entry (self, &entry);
    }
    //  The names are in the file's block, which is over
    for (uint32_t partition = 0; partition < self->partitions; partition++)
        self->batches[partition].map = bytes_of (NULL, 0);
    return good;
}

//  ----------------------------------------------------------------------------------------------
//  Locks

#define CLOCK UINT64_C (1000000000) // Any time, to tell leases from

static void
s_send_lock (void *arg, lock_t *lock)
{
    restore_t *self = arg;
    char map[VIEW_MAP_MAX + 1];
    bytes_t name = lock_map (lock), key = lock_key (lock);
    zgrid_options_t options = ZGRID_OPTIONS_INIT;
    snprintf (map, sizeof map, "%.*s", (int) name.size, (const char *) name.data);
    if (lock->fence && !self->failed) {
        options.fence = lock->fence;
        s_send (self, map, (zgrid_bytes_t) { key.data, key.size }, NULL, options);
    }
    if (lock->token && !self->failed) {
        options.fence = lock->token;
        options.ttl_ms = lock->lease.at > CLOCK ? lock->lease.at - CLOCK : 1;
        s_send (self, map, (zgrid_bytes_t) { key.data, key.size }, NULL, options);
    }
}

static bool
s_keep_locks (restore_t *self, bytes_t encoded)
{
    uint64_t size = encoded.size;
    buf_add (&self->locks, &size, sizeof size);
    buf_add (&self->locks, encoded.data, encoded.size);
    return !self->locks.failed || s_fail (self, ZGRID_NOMEM, NULL);
}

//  After all entries: a lease runs from then on, and its holder cannot extend it while clients are kept out.
static bool
s_send_locks (restore_t *self)
{
    static const uint8_t seed[HASH_SEED_SIZE];
    hash_secret_t secret;
    hash_secret (&secret, seed);
    locks_t locks = { .secret = &secret };
    for (size_t at = 0; at < self->locks.size && !self->failed;) {
        bytes_t encoded = bytes_of (self->locks.data + at + sizeof (uint64_t),
                                    bytes_load8 (self->locks.data + at));
        at += sizeof (uint64_t) + encoded.size;
        if (locks_decode (&locks, encoded, CLOCK) == LOCKS_DECODED)
            locks_visit (&locks, s_send_lock, self);
        else
            s_fail (self, ZGRID_WRONGTYPE, "cannot read the locks in the backup");
        self->last_token = locks.last > self->last_token ? locks.last : self->last_token;
    }
    locks_clear (&locks);
    return !self->failed;
}

//  New tokens must exceed those in the backup even if this cluster's clock is behind. A partition continues
//  from the token it stored last, so each one gets a lock of one millisecond with the backup's largest token.
//  Smaller tokens than LOCK_CLOCK_BASE need none of this, because the restore has raised the epochs.
static bool
s_send_last_token (restore_t *self)
{
    zgrid_options_t options = ZGRID_OPTIONS_INIT;
    options.fence = self->last_token;
    options.ttl_ms = 1;
    if (self->last_token < LOCK_CLOCK_BASE)
        return true;
    bool good = s_land_most (self, 0);
    for (uint32_t partition = 0; good && partition < self->partitions; partition++)
        good = s_send (self, "restore", zgrid_str (self->keys[partition]), NULL, options);
    return good;
}

//  ----------------------------------------------------------------------------------------------
//  Files

static bool
s_restore_record (void *arg, const archive_part_t *part, archive_what_t what, bytes_t bytes)
{
    restore_t *self = arg;
    self->moment = part->moment;
    self->ap = part->row.partition == ARCHIVE_AP;
    progress_show (&self->progress, self->entries, self->bytes + part->row.size);
    return what == ARCHIVE_LOCKS ? s_keep_locks (self, bytes) : s_add_entries (self, bytes);
}

static bool
s_load (restore_t *self)
{
    uint64_t total = 0;
    for (uint32_t at = 0; at < archive_rows (&self->manifest); at++)
        total += archive_row (&self->manifest, at).size;
    progress_begin (&self->progress, "restored", total, self->tool->json);
    bool good = true;
    for (uint32_t at = 0; good && at < archive_rows (&self->manifest); at++) {
        const archive_row_t row = archive_row (&self->manifest, at);
        good = archive_read_file (self->tool, self->folder, &self->manifest, at, s_restore_record, self)
               && s_send_batches (self);
        self->bytes += row.size;
    }
    good = good && s_land_most (self, 0) && s_send_locks (self) && s_send_last_token (self);
    good = s_land_most (self, 0) && good;
    progress_end (&self->progress);
    return good;
}

//  ----------------------------------------------------------------------------------------------
//  The cluster

//  Sends an operation without a value to every partition, a window at a time, and adds up the replies.
//  NOTFOUND counts as 0. Returns false after any other failure, which is reported if `reports` is set.
static bool
s_ask_partitions (restore_t *self, const char *op, bool reports, uint64_t *sum)
{
    bool good = true;
    *sum = 0;
    for (uint32_t first = 0; good && first < self->partitions; first += WINDOW) {
        zgrid_future_t *futures[WINDOW];
        uint32_t count = MIN (self->partitions - first, WINDOW);
        for (uint32_t at = 0; at < count; at++) {
            zgrid_bytes_t key = zgrid_str (self->keys[first + at]);
            futures[at] = zgrid_client_call_future (self->tool->client, op, "restore", &key, NULL, NULL);
        }
        for (uint32_t at = 0; at < count; at++) {
            const zgrid_entry_t *entry = &(zgrid_entry_t) { .status = ZGRID_NOMEM };
            if (good && futures[at] && zgrid_future_wait (futures[at], 0))
                entry = zgrid_future_entry (futures[at]);
            if (entry->status == ZGRID_OK)
                *sum += (uint64_t) entry->integer;
            else if (good && entry->status != ZGRID_NOTFOUND)
                good = reports && s_fail (self, entry->status, entry->error);
            zgrid_future_destroy (&futures[at]);
        }
    }
    return good;
}

//  The number of entries, including those of companions. False: reported.
static bool
s_count (restore_t *self, uint64_t *entries)
{
    return s_ask_partitions (self, "RESTORE", true, entries);
}

//  Declares the maps of the backup.
static bool
s_declare (restore_t *self)
{
    mp_reader_t reader = mp_of (buf_bytes (&self->manifest.orders));
    for (uint32_t at = 0; at < self->manifest.orders_count; at++) {
        bytes_t order;
        zgrid_entry_t entry;
        if (!mp_raw (&reader, &order))
            return s_fail (self, ZGRID_WRONGTYPE, "cannot read the map settings in the backup");
        zgrid_bytes_t value = { order.data, order.size };
        int status = zgrid_client_call (self->tool->client, "ADMIN", self->tool->map, NULL, &value, NULL,
                                        &entry);
        if (status != ZGRID_OK)
            return s_fail (self, status, entry.error);
    }
    return true;
}

//  Adds the entries of maps in ap mode, which s_count leaves out.
static bool
s_count_ap (restore_t *self, uint64_t *entries)
{
    int code = EXIT_DONE;
    json_auto_t *tree = cluster_read_current (self->tool, &code);
    bool good = tree != NULL;
    JSON_EACH (map, json_object_get (tree, "maps")) {
        uint64_t more = 0;
        if (!good || strcmp (cluster_text (map, "mode"), "ap") != 0)
            continue;
        int status = zgrid_client_size (self->tool->client, cluster_text (map, "name"), &more);
        good = status == ZGRID_OK || s_fail (self, status, NULL);
        *entries += more;
    }
    return good;
}

//  Makes sure that there is nothing in the cluster, while clients are kept out, and declares the maps.
static bool
s_prepare (restore_t *self)
{
    uint64_t entries;
    if (!s_count (self, &entries) || !s_count_ap (self, &entries))
        return false;
    if (entries)
        tool_complain (self->tool,
                       "restore requires an empty cluster, but this one holds new entries, leased jobs, or "
                       "deleted collections that are still being freed; stop the clients, destroy the maps "
                       "that `zgrid map list` shows, and rerun this command");
    return entries == 0 && s_declare (self);
}

//  The storage actors learn of the end a moment after the coordinator has replied, and refuse clients until
//  then. The client library repeats a refused read, so this returns when every partition serves again.
static void
s_wait_until_served (restore_t *self)
{
    uint64_t found;
    s_ask_partitions (self, "EXISTS", false, &found);
}

//  After a failure the cluster serves as before.
static bool
s_begin (restore_t *self)
{
    char number[24];
    zgrid_entry_t entry;
    snprintf (number, sizeof number, "%" PRIu64, (self->manifest.head.folder & ID_MASK) | 2);
    if (!s_order (self, "begin", number, &entry))
        return false;
    if (entry.value.size) // It was interrupted while entries were stored
        return true;
    snprintf (number, sizeof number, "%" PRIu64, self->manifest.epoch);
    if (s_prepare (self) && s_order (self, "empty", number, &entry))
        return true;
    if (s_order (self, "abort", NULL, &entry))
        s_wait_until_served (self);
    return false;
}

static bool
s_restore (restore_t *self)
{
    uint64_t there;
    zgrid_entry_t entry;
    if (!s_begin (self))
        return false;
    if (!s_load (self) || !s_count (self, &there))
        return tool_reject (
            self->tool,
            "the restore is incomplete and clients are still locked out; %s rerun this command, or "
            "cancel with zgrid restore --abort",
            restore_remedy (self->status));
    evictions_t *evictions = &self->plan.evictions;
    evictions_await (evictions, self->tool);
    if (there < self->lasting && !evictions->count && !self->plan.idles) {
        tool_complain (self->tool,
                       "%" PRIu64
                       " entries or parts of collections are missing, and clients are still locked "
                       "out; look for failed members with `zgrid check`, make sure that their memory limits "
                       "suffice, and rerun this command, or cancel with "
                       "zgrid restore --abort",
                       self->lasting - there);
        return false;
    }
    //  A rerun is refused once clients are let in, so from here on a signal must not hide the success.
    tool_catch_stop_signals ();
    if (!s_order (self, "end", self->manifest.has_old_hashes ? NULL : "current", &entry))
        return tool_reject (self->tool,
                            "all entries are restored, but clients may still be locked out; rerun "
                            "this command if `zgrid check` still reports a restore");
    s_wait_until_served (self);
    if (self->manifest.has_old_hashes && cluster_number (self->plan.cluster, "level") >= FEATURE_HASH_SWEEP)
        cluster_await_conversion (self->tool);
    //  The members have tolerated large hash tables until now, and converted hashes can be larger. Otherwise
    //  the count stands, because further evictions would be caused by clients.
    if (evictions->are_due || self->manifest.has_old_hashes)
        evictions_await (evictions, self->tool);
    return true;
}

static void
s_clear (restore_t *self)
{
    for (unsigned at = 0; at < WINDOW; at++)
        zgrid_future_destroy (&self->flights[at]);
    for (uint32_t partition = 0; self->batches && partition < self->partitions; partition++)
        buf_clear (&self->batches[partition].chunk);
    free (self->batches);
    restore_plan_clear (&self->plan);
    free (self->keys);
    buf_clear (&self->locks);
    archive_manifest_clear (&self->manifest);
}

//  Finds the number of partitions. False: reported.
static bool
s_look (restore_t *self, int *code)
{
    json_auto_t *tree = cluster_read_current (self->tool, code);
    if (!tree)
        return false;
    self->partitions = (uint32_t) cluster_number (tree, "partitions");
    self->keys = cluster_partition_keys (self->partitions);
    self->batches = calloc (self->partitions, sizeof *self->batches);
    return (self->keys && self->batches) || s_fail (self, ZGRID_NOMEM, NULL);
}

//  ----------------------------------------------------------------------------------------------

//  Removes what an interrupted restore has left, and lets clients in. If nothing was stored, the cluster may
//  have entries of its own, which stay.
static int
s_abort (restore_t *self)
{
    int code = EXIT_REFUSED;
    zgrid_entry_t entry;
    if (!s_order (self, "abort", NULL, &entry))
        return code;
    if (entry.value.size == 0)
        return EXIT_DONE;
    json_auto_t *tree = cluster_read_current (self->tool, &code);
    if (!tree)
        return code;
    bool complete;
    json_t *list = map_list (self->tool, tree, &complete);
    if (!list)
        return tool_fail (self->tool, ZGRID_NOMEM, NULL);
    JSON_EACH (map, list) {
        int status = zgrid_client_destroy_map (self->tool->client, cluster_text (map, "name"), NULL);
        if (status != ZGRID_OK)
            s_fail (self, status, NULL);
    }
    json_decref (list);
    uint64_t left = 0;
    if (!complete && !self->failed && s_count (self, &left) && left)
        tool_complain (self->tool, "restored entries are left, because a member did not list its maps; fix "
                                   "what `zgrid check` reports, and rerun this command");
    return !self->failed && !left && s_order (self, "end", NULL, &entry) ? EXIT_DONE : code;
}

//  A backup of one map must be restored as such, or it would pass for the whole cluster.
static bool
s_check_scope (const restore_t *self)
{
    const tool_t *tool = self->tool;
    bytes_t map = self->manifest.map;
    if (map.size == 0 || (tool->map_explicit && bytes_equal (map, bytes_str (tool->map))))
        return true;
    return tool_reject (tool, "%s contains only the map %.*s; restore it with --map %.*s", self->folder,
                        (int) map.size, (const char *) map.data, (int) map.size, (const char *) map.data);
}

//  A stored backup can lack partitions if the member that it was read from was still starting.
static bool
s_has_partitions (const restore_t *self)
{
    return self->manifest.partitions > 0
           || tool_reject (self->tool,
                           "%s holds no data, because it was made while the cluster was starting; restore "
                           "another backup",
                           self->folder);
}

//  Nothing is changed before the whole backup has been read and compared with the cluster.
static int
s_check_and_restore (restore_t *self)
{
    self->plan = (restore_plan_t) { .directory = self->folder,
                                    .manifest = &self->manifest,
                                    .merge = s_options.merge,
                                    .allows_eviction = s_options.allow_eviction,
                                    .is_confirmed = s_options.yes };
    int code = restore_check (self->tool, &self->plan);
    if (code != EXIT_DONE)
        return code;
    if (self->tool->map_explicit)
        return restore_map (self->tool, &self->plan);
    double start = progress_now ();
    code = EXIT_REFUSED;
    if (!s_look (self, &code) || !s_restore (self))
        return code;
    return restore_sum_up (self->tool, &self->plan, self->entries, 0, progress_now () - start);
}

COMMAND (restore, HELP_MAPS + 10, 0, 1,
         "DIR [--map MAP [--merge]] [--allow-eviction] [--yes] | restore --abort",
         "Restore a backup into an empty cluster, or one map into a live one", .uses_map = true,
         .skips_kept = true, .selects_map = true, .is_long = true,
         .examples = "restore backups/monday --map users",
         OPTIONS (FLAG ("abort", s_options.abort, "Discard an incomplete restore"),
                  FLAG ("merge", s_options.merge, "Add the missing entries to a map that is not empty"),
                  FLAG ("allow-eviction", s_options.allow_eviction,
                        "Keep what fits if the cluster evicts entries"),
                  FLAG ("yes", s_options.yes,
                        "Confirm saved map settings that are weaker than the current ones")))
{
    restore_t *self = calloc (1, sizeof *self);
    buf_t file = BUF_INIT;
    if (!self)
        return tool_fail (tool, ZGRID_NOMEM, NULL);
    self->tool = tool;
    int code = EXIT_USAGE;
    if (s_options.abort == (tool->operand_count == 1))
        tool_complain (tool, "restore requires either a backup directory or --abort");
    else if (s_options.abort
             && (tool->map_explicit || s_options.merge || s_options.allow_eviction || s_options.yes))
        tool_complain (tool,
                       "--abort cancels the restore of a whole cluster and takes no other option; to discard "
                       "a partly restored map, use zgrid --map MAP destroy --yes");
    else if (s_options.merge && !tool->map_explicit)
        tool_complain (tool, "--merge requires --map");
    else if (s_options.abort) {
        code = EXIT_REFUSED;
        if (s_look (self, &code) && (code = s_abort (self)) == EXIT_DONE)
            s_wait_until_served (self);
    } else {
        self->folder = tool->operands[0];
        if (archive_open (tool, self->folder, &self->manifest, &file) && s_has_partitions (self)
            && s_check_scope (self))
            code = s_check_and_restore (self);
    }
    s_clear (self);
    buf_clear (&file);
    free (self);
    return code;
}
