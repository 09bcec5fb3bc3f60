//  backup: copies a running cluster into a directory (ADR 54). It reads a snapshot of each partition
//  into a temporary file (snapshots.h), and meanwhile collects their changes up to a common barrier
//  (backup_follow.h). Then it merges the two into the final files. AP maps are read last, as by `dump`.
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/random.h>
#include <time.h>
#include <zgrid_version.h>

#include "data/backup_files/archive_merge.h"
#include "data/backup_files/snapshot_chunk.h"
#include "cluster/view/map_settings_text.h"
#include "cmd/transfer/kept_note.h"
#include "cmd/transfer/snapshots.h"
#include "cmd/zgrid/queries/cluster.h"
#include "cmd/zgrid/command_line/commands.h"
#include "host/clocks.h"
#include "protocol/wire.h"
#include "backup_follow.h"

#define TRIES 100                // To read a partition, which fails when it moves or a map is destroyed
#define PATIENCE_MS 15000        // Longer than ARCHIVE_IDLE: until a backup that has ended counts no more
#define RESTS 9                  // After each group it rests this many times as long as it has worked,
#define REST_MAX 5               // but not longer than these seconds
#define SLOWEST_RATE 2e6         // Bytes per second that even a slow member reads
#define PAUSE_MS 100             // Between two tries
#define QUEUE_SECONDS 3600       // How long it waits for another backup before it has started
#define READS_MAX 10             // Of one partition whose changes keep getting lost
#define BARRIER_SECONDS 60       // Total time for attempts at a barrier
#define BARRIER_PAUSE 0.25       // Seconds between two attempts, so that writers are rarely paused
#define WAKE_MS 20               // While it waits, it checks this often whether changes have to be fetched
#define BLOCK_BYTES (256u << 10) // Of changed entries in one block
#define SMALL_FILE (256u << 10)  // Smaller files are synced at the end, when one commit covers them all
#define BATCH_RECORDS 64         // Of maps in ap mode
#define SHARE UINT64_C (1000)    // Of a partition in the progress

static struct {
    bool verify, fast;
} s_options;

typedef struct {
    tool_t *tool;
    archive_out_t out;
    archive_manifest_t manifest;
    archive_part_t part;   // The file being written
    archive_part_t source; // The snapshot being read
    uint64_t position;     // The last log entry in the file being written
    partition_key_t *keys;
    snapshots_t snapshots;
    uint64_t received; // Bytes of the snapshot being read
    follower_t follower;
    double polled; // Total seconds spent on fetching changes
    bool follows;  // Changes are being collected, so the backup can still become one moment
    bool degraded; // The cluster supports that, but the attempt had to be given up
    struct {
        bool complete;  // Its snapshot has been read
        unsigned reads; // How often
    } * partitions;
    hash_secret_t secret;
    progress_t progress;
    uint64_t entries, bytes; // Of complete snapshots, and later of complete files
    uint32_t done;
    bool only_ap; // --map names an AP map, so no partition has to be read
} backup_t;

static uint64_t
s_random (void)
{
    uint64_t number = 0;
    return getrandom (&number, sizeof number, 0) == (ssize_t) sizeof number && number ? number
                                                                                      : archive_now ();
}

//  ----------------------------------------------------------------------------------------------
//  Files

static bool
s_begin_file (backup_t *self, uint32_t partition)
{
    char name[32];
    uint8_t head[JOURNAL_HEAD];
    archive_part_end (&self->part);
    archive_part_begin (&self->part, self->manifest.head.folder, partition);
    archive_part_head (&self->part, &self->manifest.head, head);
    return archive_out_create (&self->out, archive_name (partition, name))
           && archive_out_write (&self->out, head, sizeof head);
}

static void
s_begin_source (backup_t *self, uint32_t partition)
{
    archive_part_end (&self->source);
    archive_part_begin (&self->source, self->manifest.head.folder, partition);
}

static bool
s_report_corruption (const backup_t *self)
{
    return tool_reject (self->tool, "partition %u: the member sent corrupt data", self->source.row.partition);
}

static bool
s_report_no_memory (const backup_t *self)
{
    tool_fail (self->tool, ZGRID_NOMEM, NULL);
    return false;
}

//  Members without persistence come back as a new, empty cluster, and the client follows them there. The
//  partitions that were read after such a restart would be saved as empty.
static bool
s_is_same_cluster (const backup_t *self, json_t *tree)
{
    zgrid_entry_t reply;
    int status = zgrid_client_call (self->tool->client, "HELLO", self->tool->map, NULL, NULL, NULL, &reply);
    if (status != ZGRID_OK) {
        tool_fail_client (self->tool, status);
        return false;
    }
    json_auto_t *hello = tree_to_json (reply.value);
    bool same = strcmp (cluster_text (hello, "cluster"), cluster_text (tree, "cluster")) == 0;
    return same
           || tool_reject (self->tool, "the backup is incomplete, because the servers restarted as a new "
                                       "cluster while it ran; restore an earlier backup if they lost data");
}

//  Counts what is in the records. False: the server has sent something else, and that is reported.
static bool
s_count (backup_t *self, bytes_t records)
{
    bytes_t what;
    archive_what_t found;
    while ((found = archive_part_read (&self->part, &records, &what)) != ARCHIVE_END)
        if (found == ARCHIVE_DAMAGED)
            return s_report_corruption (self);
    return true;
}

static bool
s_write (backup_t *self, bytes_t records)
{
    uint8_t head[JOURNAL_BLOCK];
    if (records.size == 0)
        return true;
    archive_part_add (&self->part, records, head);
    return archive_out_write (&self->out, head, sizeof head)
           && archive_out_write (&self->out, records.data, records.size);
}

//  Starts a record that the tool composes itself. Returns its offset in `out`.
static size_t
s_begin_record (const backup_t *self, journal_what_t what, buf_t *out)
{
    journal_record_t record = { .partition = (uint16_t) self->part.row.partition,
                                .what = (uint16_t) what,
                                .number = self->position };
    if (what == JOURNAL_MOMENT) {
        record.commit = self->source.begun ? self->source.moment : self->manifest.head.wall;
        record.tenure = self->source.epoch;
    }
    return journal_record_begin (&record, out);
}

//  Ends and writes such a record, and frees its buffer.
static bool
s_write_record (backup_t *self, buf_t *out, size_t begin)
{
    journal_record_end (out, begin);
    if (out->failed)
        tool_fail (self->tool, ZGRID_NOMEM, NULL);
    bool good = !out->failed && s_count (self, buf_bytes (out)) && s_write (self, buf_bytes (out));
    buf_clear (out);
    return good;
}

//  Writes a record whose body is a number.
static bool
s_write_number (backup_t *self, journal_what_t what, uint64_t number)
{
    buf_t out = BUF_INIT;
    size_t begin = s_begin_record (self, what, &out);
    buf_add (&out, &number, sizeof number);
    return s_write_record (self, &out, begin);
}

static bool
s_end_file (backup_t *self)
{
    if (!(self->part.row.size < SMALL_FILE ? archive_out_close_unsynced (&self->out)
                                           : archive_out_close (&self->out)))
        return false;
    buf_add (&self->manifest.rows, &self->part.row, sizeof self->part.row);
    self->entries += archive_row_keys (self->part.row);
    self->bytes += self->part.row.size;
    self->done++;
    if (self->part.epoch > self->manifest.epoch)
        self->manifest.epoch = self->part.epoch;
    return !self->manifest.rows.failed;
}

static bool
s_sync_small_files (backup_t *self)
{
    bool good = true;
    for (uint32_t at = 0; good && at < archive_rows (&self->manifest); at++) {
        char name[32];
        archive_row_t row = archive_row (&self->manifest, at);
        good = row.size >= SMALL_FILE || archive_out_sync (&self->out, archive_name (row.partition, name));
    }
    return good;
}

static void
s_show (backup_t *self, uint64_t entries, uint64_t bytes, uint64_t expected)
{
    uint64_t share = expected ? bytes * SHARE / expected : 0;
    progress_show (&self->progress, self->entries + entries,
                   self->done * SHARE + (share < SHARE ? share : SHARE));
}

//  ----------------------------------------------------------------------------------------------
//  Snapshots

//  Ends the attempt to make the backup one moment. Each partition is still consistent in itself.
static void
s_degrade (backup_t *self, const char *why)
{
    tool_warn (self->tool, "cannot save all partitions as of one moment, because %s", why);
    follower_stop (&self->follower);
    self->follows = false;
    self->degraded = true;
}

//  Fetches changes if that is due. False after an error, which has been reported.
static bool
s_poll (backup_t *self)
{
    double start = progress_now ();
    if (self->follows)
        follower_poll (&self->follower);
    self->polled += progress_now () - start;
    return !self->follower.failed;
}

static bool
s_pause (backup_t *self, double seconds)
{
    double until = progress_now () + seconds;
    while (s_poll (self)) {
        double left = until - progress_now ();
        if (left <= 0)
            return true;
        if (!self->follows || self->follower.due > progress_now ())
            nanosleep (
                &(struct timespec) { .tv_nsec = (long) (left * 1000 < WAKE_MS ? left * 1e9 : WAKE_MS * 1e6) },
                NULL);
    }
    return false;
}

//  Returns false, after reporting it, for a status that further tries will not change.
static bool
s_may_retry (const backup_t *self, int status, const char *why, bool last)
{
    if (status == SNAPSHOTS_STOPPED)
        return false;
    if (!last
        && (status == ZGRID_BUSY || status == ZGRID_MISMATCH || status == ZGRID_TRYAGAIN
            || status == ZGRID_UNAVAILABLE || status == ZGRID_TIMEOUT))
        return true;
    tool_fail (self->tool, status, *why ? why : NULL);
    return false;
}

//  Checks a reply's records, and starts to follow the partition with the first ones.
static bool
s_inspect (backup_t *self, bytes_t records)
{
    archive_part_t *source = &self->source;
    archive_cut_t *cut = self->follower.cut;
    archive_what_t found;
    do {
        bytes_t chunk;
        bool begun = source->begun;
        found = archive_part_read (source, &records, &chunk);
        if (found == ARCHIVE_DAMAGED)
            return s_report_corruption (self);
        if (!begun && source->begun)
            archive_cut_begin (cut, source->row.partition, source->number, source->moment);
        if (found == ARCHIVE_ENTRIES && archive_cut_follows (cut, source->row.partition)
            && !archive_cut_scan (cut, source->row.partition, chunk))
            return s_report_no_memory (self);
    } while (found != ARCHIVE_END);
    return true;
}

static bool
s_finish_snapshot (backup_t *self, uint32_t partition)
{
    archive_cut_t *cut = self->follower.cut;
    if (!self->partitions[partition].complete) {
        self->entries += archive_row_keys (self->source.row);
        self->done++;
    }
    self->partitions[partition].complete = true;
    if (!archive_cut_follows (cut, partition))
        return true;
    bytes_t changes;
    bool good = archive_spool_map (&self->out, partition, SPOOL_CHANGES, &changes)
                && (archive_cut_replay (cut, partition, changes) || s_report_no_memory (self));
    archive_spool_unmap (&changes);
    return good;
}

static bool
s_take_piece (void *arg, bytes_t records)
{
    backup_t *self = arg;
    uint32_t partition = self->source.row.partition;
    if (!self->source.begun) {
        self->received = 0;
        if (!archive_spool_remove (&self->out, partition))
            return false;
    }
    if (!s_inspect (self, records) || !archive_spool_append (&self->out, partition, SPOOL_SNAPSHOT, records))
        return false;
    self->received += records.size;
    s_show (self, archive_row_keys (self->source.row), self->received, self->source.bytes);
    return s_poll (self) && (!self->source.whole || s_finish_snapshot (self, partition));
}

static bool
s_wait_for_piece (void *arg)
{
    return s_poll (arg);
}

//  Tries once to read the next group of partitions. Returns a status, which *why explains.
static int
s_read_group (backup_t *self, const char **why)
{
    snapshots_t *snapshots = &self->snapshots;
    uint32_t count = snapshots_group_size (snapshots);
    for (uint32_t at = 0; at < count; at++)
        archive_cut_drop (self->follower.cut, snapshots->queue[at]);
    //  This takes a round trip of its own, because a snapshot would disturb a backup that is in progress.
    int status = self->follows ? follower_start (&self->follower, snapshots->queue, count) : ZGRID_OK;
    *why = self->follower.error;
    if (self->follower.failed)
        return SNAPSHOTS_STOPPED;
    if (status != ZGRID_OK)
        return status;
    *why = snapshots->error;
    return snapshots_read_group (snapshots);
}

//  Pauses, so that the members spend most of their time serving clients. Time in the network is no work for
//  them, and neither is a delay that the amount of data cannot explain.
static bool
s_rest (backup_t *self, double elapsed)
{
    const snapshots_t *snapshots = &self->snapshots;
    double worked = elapsed - snapshots->in_transit - (self->follows ? snapshots->round_trip : 0);
    worked = MIN (worked, (double) snapshots->received / SLOWEST_RATE);
    return s_pause (self, s_options.fast || snapshots->queued == 0 ? 0 : MIN (worked * RESTS, REST_MAX));
}

static bool
s_read_queue (backup_t *self)
{
    double since = progress_now ();
    bool announced = false;
    for (unsigned tries = 1; self->snapshots.queued; tries++) {
        double start = progress_now (), polled = self->polled;
        uint32_t queued = self->snapshots.queued;
        bool last = tries >= TRIES || (start - since) * 1000 > PATIENCE_MS;
        const char *why;
        int status = s_read_group (self, &why);
        bool advanced = self->snapshots.queued < queued;
        if (status == ZGRID_OK
                ? !s_rest (self, progress_now () - start - (self->polled - polled))
                : !s_may_retry (self, status, why, last && !advanced) || !s_pause (self, PAUSE_MS / 1000.0))
            return false;
        //  A backup that has not started yet can wait for another one without getting in its way
        bool waits = status == ZGRID_BUSY && self->done == 0 && start - self->progress.start < QUEUE_SECONDS;
        if (waits && !announced && !self->tool->json)
            fputs ("zgrid: waiting for another backup to finish\n", stderr);
        announced = announced || waits;
        if (advanced || waits) {
            since = progress_now ();
            tries = 0;
        }
    }
    return true;
}

//  Reads the partitions that have no snapshot yet, or whose changes were lost, for example in a failover.
static bool
s_read_snapshots (backup_t *self)
{
    for (uint32_t partition = 0; partition < self->manifest.partitions; partition++) {
        if (self->partitions[partition].complete
            && (!self->follows || archive_cut_follows (self->follower.cut, partition)))
            continue;
        if (++self->partitions[partition].reads > READS_MAX)
            s_degrade (self, "a partition kept moving, or changed faster than its changes could be read; try "
                             "again with --fast, or from a machine closer to the cluster");
        else
            snapshots_enqueue (&self->snapshots, partition);
    }
    return s_read_queue (self);
}

static bool
s_read_partitions (backup_t *self)
{
    double spent = 0;
    bool good = s_read_snapshots (self);
    while (good && self->follows) {
        double start = progress_now ();
        self->manifest.barrier = follower_try_barrier (&self->follower);
        if (self->manifest.barrier)
            break;
        good = s_pause (self, BARRIER_PAUSE);
        spent += progress_now () - start;
        if (good && spent > BARRIER_SECONDS)
            s_degrade (self, "some members did not answer in time, or a transaction did not finish; see "
                             "`zgrid check`");
        good = good && s_read_snapshots (self);
    }
    if (self->follows && self->done)
        follower_stop (&self->follower);
    return good;
}

//  ----------------------------------------------------------------------------------------------
//  Merging

//  Starts the file with the snapshot's time and locks. A backup of one map has no locks, because they cannot
//  be restored into a cluster that is in use.
static bool
s_write_beginning (backup_t *self, archive_merge_t *merge, bytes_t snapshot)
{
    bytes_t locks;
    uint64_t now;
    if (archive_part_read (&self->source, &snapshot, &locks) != ARCHIVE_LOCKS)
        return s_report_corruption (self);
    merge->moment = self->source.moment;
    self->position = archive_cut_position (self->follower.cut, self->part.row.partition, &now);
    if (!s_write_number (self, JOURNAL_MOMENT, self->manifest.map.size ? 0 : self->source.bytes))
        return false;
    if (self->manifest.map.size)
        return true;
    buf_t merged = BUF_INIT;
    archive_merge_locks (merge, locks, self->position, now, &merged);
    merge->failed |= merged.failed;
    bool good = true;
    for (size_t at = 0; good && at < merged.size; at += BLOCK_BYTES) {
        buf_t out = BUF_INIT;
        size_t begin = s_begin_record (self, JOURNAL_STATE, &out), left = merged.size - at;
        buf_add (&out, merged.data + at, left > BLOCK_BYTES ? BLOCK_BYTES : left);
        if (!out.failed)
            journal_record_turn (&out, begin, JOURNAL_STATE,
                                 CHUNK_LOCKS | (left > BLOCK_BYTES ? CHUNK_MORE : 0));
        good = s_write_record (self, &out, begin);
    }
    buf_clear (&merged);
    return good;
}

static bool
s_write_pass (backup_t *self, archive_merge_t *merge, const bytes_t snapshot)
{
    bytes_t records = snapshot, chunk;
    bool good = true, more = true;
    s_begin_source (self, self->part.row.partition);
    while (good && more) {
        archive_what_t found = archive_part_read (&self->source, &records, &chunk);
        if (found == ARCHIVE_DAMAGED)
            return s_report_corruption (self);
        buf_t out = BUF_INIT;
        size_t begin = s_begin_record (self, JOURNAL_ITEMS, &out), empty = out.size;
        if (found == ARCHIVE_ENTRIES)
            archive_merge_filter (merge, chunk, &out);
        else if (found == ARCHIVE_END)
            more = archive_merge_add_changed (merge, BLOCK_BYTES, &out);
        good = (out.size == empty && !out.failed) || s_write_record (self, &out, begin);
        buf_clear (&out);
        //  The pages that were read would otherwise count as memory of this process
        (void) madvise ((void *) (uintptr_t) snapshot.data, snapshot.size, MADV_DONTNEED);
        s_show (self, archive_row_keys (self->part.row), self->part.row.size, snapshot.size);
    }
    return good;
}

static bool
s_merge_partition (backup_t *self, uint32_t partition)
{
    bytes_t snapshot = { NULL, 0 };
    archive_merge_t merge = { .map = self->manifest.map,
                              .keys_max = ARCHIVE_MERGE_KEYS,
                              .secret = &self->secret };
    s_begin_source (self, partition);
    bool good = archive_spool_map (&self->out, partition, SPOOL_SNAPSHOT, &snapshot)
                && archive_spool_map (&self->out, partition, SPOOL_CHANGES, &merge.changes)
                && s_begin_file (self, partition) && s_write_beginning (self, &merge, snapshot);
    while (good && archive_merge_next_pass (&merge))
        good = s_write_pass (self, &merge, snapshot);
    if (good && merge.failed)
        good = tool_reject (self->tool, "partition %u: out of memory, or its temporary files are corrupt",
                            partition);
    archive_merge_clear (&merge);
    archive_spool_unmap (&merge.changes);
    archive_spool_unmap (&snapshot);
    return good && s_write_number (self, JOURNAL_WHOLE, self->part.row.entries) && s_end_file (self)
           && archive_spool_remove (&self->out, partition);
}

//  ----------------------------------------------------------------------------------------------
//  Maps in ap mode

typedef struct {
    backup_t *backup;
    const char *map;
    zgrid_pipeline_t *pipeline;
    zgrid_bytes_t keys[BATCH_RECORDS]; // Own copies
    size_t count;
} ap_batch_t;

//  Adds the answers of the pipeline. False: reported.
static bool
s_add_answers (ap_batch_t *batch, buf_t *out)
{
    backup_t *self = batch->backup;
    uint64_t passed = archive_now () - self->manifest.head.wall;
    snapshot_chunk_add_map (out, &(snapshot_chunk_map_t) { bytes_str (batch->map), 0 });
    for (size_t at = 0; at < batch->count; at++) {
        const zgrid_entry_t *entry = zgrid_pipeline_entry (batch->pipeline, at);
        if (entry->status == ZGRID_NOTFOUND) // Removed since the scan
            continue;
        if (entry->status != ZGRID_OK) {
            tool_fail (self->tool, entry->status, entry->error);
            return false;
        }
        const snapshot_chunk_entry_t item = { .key = bytes_of (batch->keys[at].data, batch->keys[at].size),
                                              .value = bytes_of (entry->value.data, entry->value.size),
                                              .version = entry->version,
                                              .left = entry->ttl_ms < 0 ? 0
                                                                        : (uint64_t) entry->ttl_ms + passed };
        snapshot_chunk_add_entry (out, &item);
    }
    return true;
}

static bool
s_write_batch (ap_batch_t *batch)
{
    backup_t *self = batch->backup;
    zgrid_options_t options = ZGRID_OPTIONS_INIT;
    options.want_ttl = true;
    bool good = true;
    for (size_t at = 0; at < batch->count; at++)
        good = zgrid_pipeline_get (batch->pipeline, batch->map, batch->keys[at], &options) == (int) at
               && good;
    if (good && batch->count)
        (void) zgrid_pipeline_execute (batch->pipeline, 0); // Each record has its own status
    buf_t out = BUF_INIT;
    size_t begin = s_begin_record (self, JOURNAL_ITEMS, &out);
    good = good && s_add_answers (batch, &out) && s_write_record (self, &out, begin);
    buf_clear (&out);
    zgrid_pipeline_reset (batch->pipeline);
    while (batch->count)
        free ((char *) (uintptr_t) batch->keys[--batch->count].data);
    s_show (self, self->part.row.entries, 0, 0);
    return good;
}

//  False: reported.
static bool
s_ap_map (backup_t *self, const char *map)
{
    ap_batch_t *batch = calloc (1, sizeof *batch);
    zgrid_iterator_options_t options = ZGRID_ITERATOR_OPTIONS_INIT;
    zgrid_iterator_t *iterator = zgrid_iterator_open (self->tool->client, map, &options);
    bool good = batch && iterator;
    int status = ZGRID_OK;
    if (batch)
        *batch = (ap_batch_t) { .backup = self,
                                .map = map,
                                .pipeline = zgrid_pipeline_new (self->tool->client) };
    while (good && status == ZGRID_OK) {
        zgrid_bytes_t key, value;
        status = zgrid_iterator_next (iterator, &key, &value);
        char *copy = status == ZGRID_OK ? malloc (key.size + 1) : NULL;
        if (copy) {
            memcpy (copy, key.data, key.size);
            batch->keys[batch->count++] = (zgrid_bytes_t) { copy, key.size };
        } else if (status == ZGRID_OK)
            status = ZGRID_NOMEM;
        if (status == ZGRID_OK ? batch->count == BATCH_RECORDS : batch->count > 0)
            good = s_write_batch (batch);
    }
    if (good && status != ZGRID_NOTFOUND) {
        tool_fail (self->tool, status, zgrid_client_error (self->tool->client));
        good = false;
    }
    zgrid_iterator_destroy (&iterator);
    if (batch)
        zgrid_pipeline_destroy (&batch->pipeline);
    free (batch);
    return good;
}

//  All of them are in one file.
static bool
s_ap_maps (backup_t *self, json_t *maps, json_t *tree)
{
    size_t count = 0;
    JSON_EACH (map, maps)
        count += strcmp (cluster_text (map, "mode"), "ap") == 0;
    if (count == 0)
        return true;
    if (self->manifest.barrier && !self->tool->json)
        fputs ("zgrid: note: AP maps are read entry by entry, after the moment at which the other maps were "
               "saved\n",
               stderr);
    s_begin_source (self, ARCHIVE_AP);
    self->position = 0;
    bool good = s_begin_file (self, ARCHIVE_AP) && s_write_number (self, JOURNAL_MOMENT, 0);
    JSON_EACH (map, maps)
        if (good && strcmp (cluster_text (map, "mode"), "ap") == 0)
            good = s_ap_map (self, cluster_text (map, "name"));
    return good && s_is_same_cluster (self, tree)
           && s_write_number (self, JOURNAL_WHOLE, self->part.row.entries) && s_end_file (self);
}

//  ----------------------------------------------------------------------------------------------

//  Adds the requests that declare the maps again.
static void
s_add_orders (archive_manifest_t *manifest, json_t *maps)
{
    JSON_EACH (map, maps) {
        //  The default is left out, so that a restore can never lift a map's protection.
        bool is_protected = map_setting_value (map, MAP_SETTING_protected);
        wire_add_array (&manifest->orders, 2 + 2 * (MAP_SETTINGS - !is_protected));
        wire_add_named_text (&manifest->orders, "map", cluster_text (map, "name"));
        for (unsigned number = 0; number < MAP_SETTINGS; number++) {
            char text[MAP_WORD_MAX];
            if (number == MAP_SETTING_protected && !is_protected)
                continue;
            wire_add_text (&manifest->orders, map_settings_list[number].name);
            wire_add_text (&manifest->orders,
                           map_setting_print (number, map_setting_value (map, number), text));
        }
        manifest->orders_count++;
    }
}

static bool
s_write_manifest (backup_t *self)
{
    buf_t file = BUF_INIT;
    self->manifest.head.wall = clocks_ms (CLOCK_REALTIME); // Pruning compares it with this machine's clock
    archive_manifest_encode (&self->manifest, &file);
    bool good = !file.failed && archive_out_create (&self->out, ARCHIVE_MANIFEST)
                && archive_out_write (&self->out, file.data, file.size) && archive_out_close (&self->out);
    buf_clear (&file);
    return good;
}

//  Reads everything back.
static bool
s_verify (const backup_t *self)
{
    archive_manifest_t manifest;
    buf_t file;
    bool good = archive_open (self->tool, self->out.path, &manifest, &file)
                && archive_check (self->tool, self->out.path, &manifest, NULL, NULL);
    archive_manifest_clear (&manifest);
    buf_clear (&file);
    return good;
}

//  Tells the cluster about the backup, for the alert on old backups. The backup is good even if this fails.
static void
s_record_time (const backup_t *self)
{
    char seconds[24];
    zgrid_entry_t entry;
    //  A backup of one map must not silence the alert
    if (self->manifest.map.size || self->degraded)
        return;
    snprintf (seconds, sizeof seconds, "%" PRIu64, archive_now () / 1000);
    if (cluster_order (self->tool, (const char *[]) { "backup", "done", seconds }, 3, &entry) != ZGRID_OK)
        terminal_printf (stderr,
                         "zgrid: the backup is complete, but the cluster did not record its time: %s\n",
                         zgrid_client_error (self->tool->client));
}

//  Returns those of the maps that the backup covers. The caller owns the array.
static json_t *
s_covered (const backup_t *self, json_t *maps)
{
    json_t *covered = json_array ();
    JSON_EACH (map, maps) {
        const char *name = json_string_value (json_object_get (map, "name"));
        if (self->manifest.map.size == 0 || bytes_equal (self->manifest.map, bytes_str (name)))
            json_array_append (covered, map);
    }
    return covered;
}

//  Finds what would make the backup fail after it has copied data. Returns an exit code.
static int
s_check (const backup_t *self, json_t *tree, bool declared)
{
    const tool_t *tool = self->tool;
    uint64_t entries = 1, bytes = 0;
    if (cluster_has_finding (tree, "restoring")) {
        tool_complain (tool,
                       "a restore is in progress; wait for it, or cancel it with `zgrid restore --abort`");
        return EXIT_REFUSED;
    }
    if (cluster_has_finding (tree, "lost") && !self->only_ap) {
        tool_complain (tool,
                       "some partitions are lost, so the backup would be incomplete; see `zgrid check`");
        return EXIT_REFUSED;
    }
    if (cluster_has_finding (tree, "unavailable") && !self->only_ap)
        tool_warn (tool, "some partitions are unavailable, so the backup waits for them; see `zgrid check`");
    bool sizes_known;
    json_t *all = map_list (tool, tree, &sizes_known), *maps = s_covered (self, all);
    JSON_EACH (map, maps)
        bytes += (uint64_t) (cluster_number (map, "bytes")
                             + cluster_number (map, "entries") * SNAPSHOT_CHUNK_ENTRY_HEAD);
    json_decref (maps);
    json_decref (all);
    //  A map without entries still has bytes if jobs of its queues are leased.
    if (self->manifest.map.size && !declared && sizes_known && bytes == 0
        && zgrid_client_size (tool->client, tool->map, &entries) == ZGRID_OK && entries == 0) {
        tool_complain (tool, "map %s has no entries and no settings; check its name with `zgrid map list`",
                       tool->map);
        return EXIT_NO;
    }
    return archive_out_has_room (&self->out, bytes) ? EXIT_DONE : EXIT_REFUSED;
}

static bool
s_prepare (backup_t *self, json_t *tree)
{
    const uint64_t seed[] = { s_random (), s_random () };
    uint32_t partitions = (uint32_t) cluster_number (tree, "partitions");
    hash_secret (&self->secret, (const uint8_t *) seed);
    self->manifest.head.cluster = strtoull (cluster_text (tree, "cluster"), NULL, 16);
    self->manifest.partitions = partitions;
    self->manifest.has_old_hashes = cluster_has_old_hashes (tree);
    self->keys = cluster_partition_keys (partitions);
    self->partitions = calloc (partitions, sizeof *self->partitions);
    self->follower = (follower_t) { .tool = self->tool,
                                    .out = &self->out,
                                    .keys = self->keys,
                                    .partitions = partitions,
                                    .id = self->manifest.head.folder,
                                    .secret = &self->secret,
                                    .cut = archive_cut_new (partitions, self->manifest.map) };
    self->snapshots = (snapshots_t) { .client = self->tool->client,
                                      .keys = self->keys,
                                      .id = self->manifest.head.folder,
                                      .part = &self->source,
                                      .take = s_take_piece,
                                      .wait = s_wait_for_piece,
                                      .arg = self };
    self->follows = !self->only_ap;
    return (self->keys && self->partitions && self->follower.cut
            && snapshots_open (&self->snapshots, partitions))
           || s_report_no_memory (self);
}

//  Writes all files except the manifest. The map settings are read now, because maps may have been declared
//  while the partitions were read. `tree` has the earlier ones, in case the cluster no longer answers.
static bool
s_write_files (backup_t *self, json_t *tree)
{
    int status;
    json_t *latest = cluster_fetch_current (self->tool->client, self->tool->map, &status);
    json_t *maps = s_covered (self, json_object_get (latest ? latest : tree, "maps"));
    //  The same bytes may be a hash in one partition's file and a string in another's.
    bool good = !latest || cluster_has_old_hashes (latest) == self->manifest.has_old_hashes
                || tool_reject (self->tool,
                                "the cluster's format has changed during the backup; run it again");
    s_add_orders (&self->manifest, maps);
    self->entries = self->done = 0;
    progress_begin (&self->progress, "backed up", self->manifest.partitions * SHARE, self->tool->json);
    for (uint32_t partition = 0; good && !self->only_ap && partition < self->manifest.partitions; partition++)
        good = s_merge_partition (self, partition);
    good = good && s_ap_maps (self, maps, tree) && s_sync_small_files (self);
    json_decref (maps);
    json_decref (latest);
    return good;
}

static void
s_note_kept (const tool_t *tool, json_t *tree)
{
    json_auto_t *maps = tool->map_explicit ? nullptr : map_list (tool, tree, nullptr);
    if (tool->map_explicit)
        kept_note_print (tool, tool->map);
    JSON_EACH (map, maps)
        kept_note_print (tool, cluster_text (map, "name"));
}

static bool
s_back_up (backup_t *self, json_t *tree, const char *folder)
{
    if (!s_prepare (self, tree))
        return false;
    progress_begin (&self->progress, "read", self->manifest.partitions * SHARE, self->tool->json);
    bool good = self->only_ap || (s_read_partitions (self) && s_is_same_cluster (self, tree));
    double seconds = progress_end (&self->progress);
    good = good && s_write_files (self, tree);
    seconds += progress_end (&self->progress);
    good = good && s_write_manifest (self) && (!s_options.verify || s_verify (self))
           && archive_out_publish (&self->out, folder);
    if (!good)
        return false;
    s_record_time (self);
    s_note_kept (self->tool, tree);
    json_t *summary = !self->tool->json ? NULL
                                        : json_pack ("{s:I, s:I, s:f}", "entries", (json_int_t) self->entries,
                                                     "bytes", (json_int_t) self->bytes, "seconds", seconds);
    archive_warn_about_transactions (&self->manifest, summary);
    if (summary && self->manifest.map.size)
        json_object_set_new (summary, "map", json_string (self->tool->map));
    if (self->tool->json)
        tool_print_json (summary);
    else if (self->manifest.map.size)
        terminal_printf (stderr, "zgrid: %" PRIu64 " entries of map %s only, %.1f MB in %.2f s: %s\n",
                         self->entries, self->tool->map, (double) self->bytes / 1e6, seconds, folder);
    else
        terminal_printf (stderr, "zgrid: %" PRIu64 " entries, %.1f MB in %.2f s: %s\n", self->entries,
                         (double) self->bytes / 1e6, seconds, folder);
    return true;
}

COMMAND (backup, HELP_MAPS + 9, 1, 1, "DIR [--map MAP] [--verify] [--fast]",
         "Back up the whole cluster, or one map, to a directory", .uses_map = true, .skips_kept = true,
         .selects_map = true, .is_long = true, .examples = "backup backups/monday --verify",
         OPTIONS (FLAG ("verify", s_options.verify, "Read the backup back to verify it"),
                  FLAG ("fast", s_options.fast, "Run at full speed, even if that slows down clients")))
{
    const char *folder = tool->operands[0];
    backup_t *self = calloc (1, sizeof *self);
    if (!self)
        return tool_fail (tool, ZGRID_NOMEM, NULL);
    *self = (backup_t) {
        .tool = tool, .manifest = { .head = { .folder = s_random () }, .release = bytes_str (ZGRID_VERSION) }
    };
    if (tool->map_explicit)
        self->manifest.map = bytes_str (tool->map);
    int code = EXIT_USAGE;
    if (archive_out_begin (&self->out, tool, folder)) {
        json_t *tree = cluster_read_current (tool, &code),
               *maps = s_covered (self, json_object_get (tree, "maps"));
        archive_follow_clock (tree);
        self->manifest.head.wall = archive_now ();
        self->only_ap = tool->map_explicit
                        && strcmp (cluster_text (json_array_get (maps, 0), "mode"), "ap") == 0;
        if (tree)
            code = s_check (self, tree, json_array_size (maps) > 0);
        if (code != EXIT_DONE)
            archive_out_cancel (&self->out);
        else if (!s_back_up (self, tree, folder))
            code = EXIT_REFUSED;
        else if (self->degraded)
            code = EXIT_PARTLY;
        json_decref (maps);
        json_decref (tree);
    }
    archive_out_end (&self->out);
    archive_part_end (&self->part);
    archive_part_end (&self->source);
    archive_manifest_clear (&self->manifest);
    archive_cut_destroy (&self->follower.cut);
    snapshots_close (&self->snapshots);
    free (self->partitions);
    free (self->keys);
    free (self);
    return code;
}
