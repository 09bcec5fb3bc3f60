//  import_passes: the passes of `zgrid import`. Each reads keys from the source, and then writes them
//  to the target or compares them with it. A batch is written before anything newer is read, so an old value
//  never overwrites a newer one.
//  SPDX-License-Identifier: MPL-2.0
#include "base/text/text.h"
#include "import.h"

#define TTL_TOLERANCE_MS 1000 // In addition to the time that reads and writes have taken
#define WARNINGS_MAX 20
#define ROLE_AGE_MS 500
#define CHANGE_ROUNDS 8 // Batches of changes between two pages of a pass

typedef enum {
    PASS_COPY,         // Writes the source's keys
    PASS_COPY_CHANGES, // Writes or deletes the keys that have changed
    PASS_PRUNE,        // Deletes those of the target's keys that the source lacks
    PASS_CHECK,        // Lists the source's keys that cannot be copied
    PASS_COMPARE,      // Lists the source's keys that differ in the target
    PASS_LIST_EXTRA,   // Lists those of the target's keys that the source lacks
    PASS_COUNT_EXTRA   // Counts them
} s_kind_t;

typedef struct {
    import_t *import;
    import_map_t *map;
    s_kind_t kind;
    copy_batch_t batch;
    source_sink_t sink;
    uint64_t extra;
    copy_digest_t digest;
    source_tally_t tally;
    uint64_t checksum; // Of the collection that is being compared
} s_pass_t;

void
import_list (import_t *self, const char *problem, const char *map, bytes_t name, const char *reason)
{
    zgrid_bytes_t key = { name.data, name.size };
    if (self->tool->json) {
        json_t *line = json_pack ("{s:s, s:s?}", "problem", problem, "reason", reason);
        if (line && json_set_bytes (line, "map", zgrid_str (map)))
            json_set_bytes (line, "key", key);
        tool_print_json (line);
        return;
    }
    progress_end (&self->progress);
    printf ("%s\t", problem);
    tool_print_escaped (zgrid_str (map));
    putchar ('\t');
    tool_print_escaped (key);
    putchar ('\t');
    tool_print_escaped (zgrid_str (reason));
    putchar ('\n');
}

//  With --follow a key can be seen many times and may be gone in the end, so only the final comparison lists
//  it. The first few are shown early, because they may rule out switching over.
static void
s_skip (s_pass_t *self, bytes_t key, const char *reason)
{
    import_t *import = self->import;
    if (self->kind == PASS_CHECK || self->kind == (import->follow ? PASS_COMPARE : PASS_COPY)) {
        import->skipped++;
        import_list (import, "skipped", self->map->name, key, reason);
    } else if (import->following && self->kind <= PASS_COPY_CHANGES && import->warnings < WARNINGS_MAX) {
        buf_t quoted = BUF_INIT;
        text_quote (&quoted, key);
        progress_end (&import->progress);
        tool_warn (import->tool, "cannot copy %.*s into map %s: %s%s", (int) quoted.size,
                   quoted.size ? (const char *) quoted.data : "", self->map->name, reason,
                   ++import->warnings == WARNINGS_MAX ? " (further keys are listed at the end)" : "");
        buf_clear (&quoted);
    }
}

static void
s_on_difference (void *arg, bytes_t key, const char *how)
{
    s_pass_t *self = arg;
    if (self->kind == PASS_COUNT_EXTRA) {
        self->extra++;
        return;
    }
    self->import->different++;
    self->import->verified -= self->kind == PASS_COMPARE;
    self->tally.not_stored += self->kind == PASS_COMPARE;
    import_list (self->import, "different", self->map->name, key, how);
}

//  A replica that resynchronizes with an empty primary looks like a source whose keys were all deleted. So
//  whatever could destroy a good copy is written only after the source has confirmed its role and data set.
static bool
s_may_write (s_pass_t *self)
{
    bool is_destructive = self->import->follow || self->kind == PASS_PRUNE;
    return source_check_roles (self->import->source, is_destructive ? 0 : ROLE_AGE_MS);
}

static bool
s_flush (s_pass_t *self)
{
    import_t *import = self->import;
    if (self->kind == PASS_CHECK)
        return true;
    if (self->kind <= PASS_PRUNE && self->batch.count && !s_may_write (self))
        return false;
    uint64_t tolerance = TTL_TOLERANCE_MS + 2 * import->source->slowest_ms;
    bool good = self->kind <= PASS_PRUNE ? target_write (&import->target, self->map->name, &self->batch)
                                         : target_compare (&import->target, self->map->name, &self->batch,
                                                           tolerance, s_on_difference, self);
    copy_batch_reset (&self->batch);
    return good;
}

static bool
s_remember_stream (s_pass_t *self, bytes_t key)
{
    import_map_t *map = self->map;
    if (map->streams.count > 2 * map->distinct_streams) {
        //  Deduplicating frees no memory, so the keys move to a new batch.
        copy_batch_t distinct = { .count = 0 };
        bool good = copy_batch_deduplicate (&map->streams, &self->import->target.secret);
        for (uint32_t at = 0; good && at < map->streams.count; at++)
            good = copy_batch_add (&distinct,
                                   &(copy_entry_t) { .key = copy_batch_get (&map->streams, at).key });
        copy_batch_clear (&map->streams);
        map->streams = distinct;
        map->distinct_streams = distinct.count;
        if (!good)
            return false;
    }
    return copy_batch_add (&map->streams, &(copy_entry_t) { .key = key });
}

static bool
s_on_entry (void *arg, const copy_entry_t *found, const char *unsupported)
{
    s_pass_t *self = arg;
    import_t *import = self->import;
    copy_entry_t entry = *found;
    bool is_collection = entry.present && entry.type != COPY_STRING;
    const char *reason = unsupported ? unsupported : target_refusal (&import->target, &entry);
    reason = !reason && is_collection ? self->map->refusal : reason;
    entry.present &= !reason;
    self->map->has_collections |= is_collection;
    bool in_pages = self->kind <= PASS_COPY_CHANGES && target_needs_pages (&import->target, &entry);
    //  The batch may hold an older value of the same key
    if (in_pages
        && !(s_flush (self) && (entry.more || s_may_write (self))
             && target_write_page (&import->target, self->map->name, &entry)))
        return false;
    if (is_collection && self->kind == PASS_COMPARE) {
        self->checksum = copy_elements_checksum (self->checksum, &entry);
        entry.value = bytes_of (&self->checksum, sizeof self->checksum);
    }
    if (entry.more)
        return true;
    if (import->following && entry.present && entry.type == COPY_STREAM
        && !s_remember_stream (self, entry.key))
        return copy_out_of_memory (&import->error);
    if (reason)
        s_skip (self, entry.key, reason);
    self->tally.without_ttl += reason || (entry.present && !entry.expires_at);
    self->tally.not_stored += reason != NULL;
    if (self->kind == PASS_CHECK) {
        import->done += entry.present || reason;
        return true;
    }
    bool wants_present = self->kind == PASS_COPY || self->kind == PASS_COMPARE;
    import->done += wants_present || self->kind == PASS_COUNT_EXTRA;
    if (self->kind != PASS_COPY_CHANGES && entry.present != wants_present)
        return true;
    if (self->kind == PASS_COPY)
        copy_digest_add (&self->digest, &entry);
    import->verified += self->kind == PASS_COMPARE;
    if (in_pages && entry.present)
        return true;
    if (!copy_batch_add (&self->batch, &entry))
        return copy_out_of_memory (&import->error);
    return !copy_batch_is_full (&self->batch) || s_flush (self);
}

//  A long pass keeps taking the source's changes, because Redis buffers only a limited number of them.
static bool
s_on_page (void *arg)
{
    s_pass_t *self = arg;
    import_t *import = self->import;
    progress_show (&import->progress, import->done, import->done);
    if (!s_flush (self))
        return false;
    for (unsigned round = 0; import->following && round < CHANGE_ROUNDS; round++) {
        uint64_t before = import->changed;
        if (!import_copy_changes (import, 0))
            return false;
        if (import->changed == before)
            break;
    }
    return true;
}

static void
s_begin (s_pass_t *self, import_t *import, import_map_t *map, s_kind_t kind)
{
    *self = (s_pass_t) { .import = import, .map = map, .kind = kind };
    bool needs_elements = kind <= PASS_COPY_CHANGES || kind == PASS_CHECK || kind == PASS_COMPARE;
    copy_read_options_t collections = { .keys_only = !needs_elements || map->refusal,
                                        .element_max = import->target.value_max };
    self->sink = (source_sink_t) { s_on_entry, s_on_page, !import->following, self, collections };
}

static bool
s_end (s_pass_t *self, bool good)
{
    good = good && s_flush (self);
    copy_batch_clear (&self->batch);
    return good;
}

static bool
s_scan_source (s_pass_t *self)
{
    source_t *source = self->import->source;
    uint64_t before = source->listed;
    bool good = s_end (self, source->ops->scan (source, &self->map->keyspace, &self->sink));
    self->map->tally = self->tally;
    self->map->tally.listed = source->listed - before;
    return good;
}

static bool
s_on_target_keys (void *arg, const copy_batch_t *keys)
{
    s_pass_t *self = arg;
    source_t *source = self->import->source;
    return source->ops->read (source, &self->map->keyspace, keys, &self->sink) && s_on_page (self)
           && source_keep_alive (source, NULL);
}

static bool
s_scan_target (s_pass_t *self)
{
    return s_end (self, target_scan (&self->import->target, self->map->name, false, s_on_target_keys, self));
}

bool
import_check_keys (import_t *self, import_map_t *map)
{
    s_pass_t pass;
    s_begin (&pass, self, map, PASS_CHECK);
    return s_scan_source (&pass);
}

bool
import_copy (import_t *self, import_map_t *map)
{
    s_pass_t pass;
    s_begin (&pass, self, map, PASS_COPY);
    bool good = s_scan_source (&pass);
    self->copied += pass.digest.entries - map->digest.entries;
    map->digest = pass.digest;
    return good;
}

bool
import_prune (import_t *self, import_map_t *map)
{
    s_pass_t pass;
    s_begin (&pass, self, map, PASS_PRUNE);
    return s_scan_target (&pass);
}

bool
import_count_extra (import_t *self, import_map_t *map, uint64_t *count)
{
    s_pass_t pass;
    s_begin (&pass, self, map, PASS_COUNT_EXTRA);
    bool good = s_scan_target (&pass);
    *count = pass.extra;
    return good;
}

static bool
s_copy_keys (import_t *self, import_map_t *map, const copy_batch_t *keys, copy_batch_t *deferred)
{
    s_pass_t pass;
    s_begin (&pass, self, map, PASS_COPY_CHANGES);
    pass.sink.collections.deferred = deferred;
    return keys->count == 0
           || s_end (&pass, self->source->ops->read (self->source, &map->keyspace, keys, &pass.sink));
}

bool
import_copy_deferred (import_t *self)
{
    for (import_map_t *map = self->maps; map < self->maps + self->map_count; map++) {
        if (!s_copy_keys (self, map, &map->deferred, NULL))
            return false;
        copy_batch_reset (&map->deferred);
    }
    return true;
}

bool
import_copy_streams (import_t *self)
{
    for (import_map_t *map = self->maps; map < self->maps + self->map_count; map++) {
        if (!copy_batch_deduplicate (&map->streams, &self->target.secret))
            return copy_out_of_memory (&self->error);
        if (!s_copy_keys (self, map, &map->streams, NULL))
            return false;
    }
    return true;
}

bool
import_copy_changes (import_t *self, int wait_ms)
{
    source_changes_t *changes = &self->changes;
    copy_batch_reset (&changes->keys);
    changes->flushed = changes->lost = false;
    if (!source_take_changes (self->source, wait_ms, changes))
        return false;
    if (changes->lost)
        tool_warn (self->tool, "the source has dropped its stream of changes; copying all keys again");
    self->changed += changes->keys.count;
    if (!copy_batch_deduplicate (&changes->keys, &self->target.secret))
        return copy_out_of_memory (&self->error);
    //  Redis does not say which database a change belongs to
    for (import_map_t *map = self->maps; map < self->maps + self->map_count; map++) {
        map->needs_prune |= changes->flushed || changes->lost;
        map->needs_copy |= changes->lost;
        if (!s_copy_keys (self, map, &changes->keys, &map->deferred))
            return false;
        if (!copy_batch_deduplicate (&map->deferred, &self->target.secret))
            return copy_out_of_memory (&self->error);
    }
    return true;
}

bool
import_compare (import_t *self, import_map_t *map)
{
    s_pass_t pass;
    s_begin (&pass, self, map, PASS_COMPARE);
    if (!s_scan_source (&pass))
        return false;
    s_begin (&pass, self, map, PASS_LIST_EXTRA);
    return !map->exclusive || s_scan_target (&pass);
}

static bool
s_on_target_entries (void *arg, const copy_batch_t *batch)
{
    s_pass_t *self = arg;
    import_t *import = self->import;
    for (uint32_t at = 0; at < batch->count; at++) {
        copy_entry_t entry = copy_batch_get (batch, at);
        copy_digest_add (&self->digest, &entry);
    }
    uint64_t done = import->done + self->digest.entries;
    progress_show (&import->progress, done, done);
    return source_keep_alive (import->source, NULL);
}

bool
import_check_digest (import_t *self, import_map_t *map, bool *same)
{
    s_pass_t pass;
    uint64_t size;
    s_begin (&pass, self, map, PASS_COMPARE);
    *same = false;
    if (!target_check_map (&self->target, map->name, &size))
        return false;
    if (size != map->digest.entries || map->has_collections)
        return true;
    if (!target_scan (&self->target, map->name, true, s_on_target_entries, &pass)
        || !target_count_ttls (&self->target, map->name, &pass.digest.with_ttl))
        return false;
    *same = memcmp (&pass.digest, &map->digest, sizeof pass.digest) == 0;
    if (*same) {
        self->done += size;
        self->verified += size;
    }
    return true;
}
