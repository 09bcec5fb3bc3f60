//  near_cache: the near cache of a client: lookups before requests, and updates by replies and invalidations.
//  SPDX-License-Identifier: MPL-2.0
#include "protocol/cache.h"
#include "client_impl.h"
#include "base/mem.h"
#include "host/clocks.h"
#include "protocol/slot.h"

#define S_BYTES (64u << 20) // Default size
#define S_ENTRIES 100000u
#define S_AGE_MS 1000u
#define S_AGE_MAX_MS 3600000u
#define S_CONFIRM_MS 1900u // Keeps the promise of 2 s after a lost invalidation (cache.h)
#define S_MAPS_MAX 64u
#define S_PARTITIONS_MAX 16u // If a push has more, the whole cache is dropped

struct near_cache {
    cache_t *cache;
    uint64_t glanced_at;
    size_t maps_count; // 0: all maps
    char *maps[S_MAPS_MAX];
};

//  A valid pointer for empty values.
static const char s_empty[1];

//  Includes the time that the machine sleeps.
static uint64_t
s_clock (void)
{
    return clocks_ms (CLOCK_BOOTTIME);
}

//  ------------------------------------------------------------------------------------------------

void
near_cache_destroy (zgrid_client_t *client)
{
    near_cache_t *self = client->cached;
    if (!self)
        return;
    cache_destroy (&self->cache);
    for (size_t at = 0; at < self->maps_count; at++)
        mem_free (self->maps[at]);
    mem_free (self);
    client->cached = NULL;
}

static int
s_read_maps (near_cache_t *self, const char *const *maps)
{
    for (; maps && *maps; maps++) {
        size_t size = strlen (*maps);
        if (size == 0 || size > WIRE_MAP_NAME_MAX || self->maps_count == S_MAPS_MAX)
            return ZGRID_MALFORMED;
        char *copy = mem_alloc (size + 1);
        if (!copy)
            return ZGRID_NOMEM;
        memcpy (copy, *maps, size + 1);
        self->maps[self->maps_count++] = copy;
    }
    return ZGRID_OK;
}

int
zgrid_client_near_cache (zgrid_client_t *self, const zgrid_near_cache_t *options)
{
    zgrid_near_cache_t used = ZGRID_NEAR_CACHE_INIT;
    bytes_t none = { NULL, 0 };
    if (self->inside || (options && options->size < sizeof options->size))
        return client_fail (self, ZGRID_MALFORMED, "near cache", none,
                            "called from a future's callback, or options.size is not set");
    near_cache_destroy (self);
    if (!options)
        return ZGRID_OK;
    memcpy (&used, options, options->size < sizeof used ? options->size : sizeof used);
    cache_config_t config = { .bytes_max = used.max_bytes ? used.max_bytes : S_BYTES,
                              .entries_max = used.max_entries ? used.max_entries : S_ENTRIES,
                              .age_max = used.max_age_ms ? used.max_age_ms : S_AGE_MS,
                              .confirm_max = S_CONFIRM_MS };
    if (config.age_max > S_AGE_MAX_MS || (used.maps && !*used.maps))
        return client_fail (self, ZGRID_MALFORMED, "near cache", none,
                            "max_age_ms must be at most one hour, and maps must not be an empty list");
    uint64_t seed[HASH_SEED_SIZE / 8] = { s_clock () ^ (uint64_t) (uintptr_t) self,
                                          hash_bytes (bytes_of (self, sizeof *self)) };
    memcpy (config.seed, seed, sizeof config.seed);
    self->cached = mem_alloc_zero (1, sizeof *self->cached);
    int status = self->cached ? s_read_maps (self->cached, used.maps) : ZGRID_NOMEM;
    if (status == ZGRID_OK) {
        self->cached->cache = cache_new (&config);
        status = self->cached->cache ? ZGRID_OK : ZGRID_NOMEM;
    }
    if (status == ZGRID_OK)
        return status;
    near_cache_destroy (self);
    return client_fail (self, status, "near cache", none, NULL);
}

void
zgrid_client_near_cache_stats (const zgrid_client_t *self, zgrid_near_cache_stats_t *stats)
{
    zgrid_near_cache_stats_t all = { .size = stats->size };
    if (self->cached) {
        cache_stats_t known = cache_stats (self->cached->cache);
        all.hits = known.hits;
        all.misses = known.misses;
        all.invalidations = known.invalidations;
        all.entries = known.entries;
        all.bytes = known.bytes;
    }
    memcpy (stats, &all, stats->size < sizeof all ? stats->size : sizeof all);
}

void
near_cache_forget (zgrid_client_t *client)
{
    cache_drop_all (client->cached->cache);
}

void
near_cache_begin (zgrid_client_t *client)
{
    cache_free_removed (client->cached->cache);
}

//  ------------------------------------------------------------------------------------------------
//  Reading

static bool
s_has_map (const near_cache_t *self, bytes_t map)
{
    for (size_t at = 0; at < self->maps_count; at++)
        if (bytes_equal (bytes_str (self->maps[at]), map))
            return true;
    return self->maps_count == 0;
}

bool
near_cache_allows (const zgrid_options_t *options)
{
    zgrid_options_t given = ZGRID_OPTIONS_INIT;
    if (options)
        memcpy (&given, options, options->size < sizeof given ? options->size : sizeof given);
    return !given.fresh && !given.want_ttl && !given.fence && !given.watch && given.read == ZGRID_READ_LEASE;
}

void
near_cache_received (zgrid_client_t *client, connection_t *connection)
{
    if (!connection->tracked_on || connection->tracked_on == connection->received_on)
        return;
    near_cache_left (client, connection);
    connection->tracked_on = 0;
    connection->invalidated = 0;
}

bool
near_cache_glances (zgrid_client_t *client)
{
    uint64_t now = s_clock ();
    bool due = client->cached->glanced_at != now && !client->inside;
    if (due)
        client->cached->glanced_at = now;
    return due;
}

static bool
s_look_up (near_cache_t *self, bytes_t map, bytes_t key, uint64_t now, zgrid_entry_t *entry)
{
    cache_entry_t found;
    if (!s_has_map (self, map) || !cache_find (self->cache, map, key, now, &found))
        return false;
    *entry = (zgrid_entry_t) { .status = found.found ? ZGRID_OK : ZGRID_NOTFOUND,
                               .has_value = found.found,
                               .ttl_ms = -2,
                               .version = found.version };
    if (found.found)
        entry->value = (zgrid_bytes_t) { found.value.size ? (const char *) found.value.data : s_empty,
                                         found.value.size };
    return true;
}

bool
near_cache_get (zgrid_client_t *client, bytes_t map, bytes_t key, zgrid_entry_t *entry)
{
    uint64_t now = s_clock ();
    return (key.data || key.size == 0) && s_look_up (client->cached, map, key, now, entry);
}

size_t
near_cache_mget (zgrid_client_t *client, bytes_t map, const zgrid_bytes_t *keys, size_t count,
                 zgrid_entry_t *entries)
{
    size_t filled = 0;
    uint64_t now = s_clock ();
    for (size_t at = 0; at < count; at++)
        if (entries[at].status == ZGRID_TRYAGAIN && (keys[at].data || keys[at].size == 0))
            filled += s_look_up (client->cached, map, request_bytes (keys[at]), now, &entries[at]);
    return filled;
}

//  Reads map and key from an encoded record. False: it has no key.
static bool
s_read (const client_request_t *item, bytes_t *map, bytes_t *key)
{
    request_t request;
    mp_reader_t reader = mp_of (bytes_of (item->data, item->size));
    *map = *key = bytes_of (NULL, 0);
    if (wire_next_request (&reader, &request) != WIRE_RECORD)
        return false;
    *map = request.map;
    *key = request.key;
    return request.has_key;
}

uint32_t
near_cache_request (const zgrid_client_t *client, record_t *record, options_t *options)
{
    option_set_t given = record->options ? record->options->given : 0;
    if (record->op != OP_GET || !record->key || (given & ~OPT_deadline)
        || !s_has_map (client->cached, record->map))
        return 0;
    *options = (options_t) { .given = given | OPT_track };
    if (given)
        options->deadline = record->options->deadline;
    record->options = options;
    return 1;
}

bool
near_cache_serve (zgrid_client_t *client, batch_t *batch, client_request_t *item)
{
    bytes_t map, key;
    zgrid_entry_t entry;
    if (!item->stamp || !batch->with_entries || !s_read (item, &map, &key)
        || !s_look_up (client->cached, map, key, s_clock (), &entry))
        return false;
    if (entry.value.size) {
        entry.value.data = kept_copy (batch->kept, request_bytes (entry.value));
        if (!entry.value.data)
            return false;
    }
    item_set_state (item, ITEM_DONE);
    batch->entries[item->index] = entry;
    batch->left--;
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Requests and replies

static void
s_drop_transaction (cache_t *cache, const client_request_t *item)
{
    request_t request;
    mp_reader_t reader = mp_of (bytes_of (item->data, item->size));
    if (wire_next_request (&reader, &request) != WIRE_RECORD)
        return;
    uint32_t count = request_open_transaction (request.value.bytes, &reader);
    while (count-- && wire_next_request (&reader, &request) == WIRE_RECORD)
        if (request.op != OP_HELD)
            cache_drop (cache, request.map, request.key);
}

void
near_cache_started (zgrid_client_t *client, client_request_t *item)
{
    bytes_t map, key;
    cache_t *cache = client->cached->cache;
    if (!item->writes && !item->stamp)
        return;
    if (item->op == OP_EXEC || op_has_trait (item->op, TRAIT_COPIES)) { // They change further keys
        near_cache_forget (client);
        return;
    }
    if (item->op == OP_TRANSACT) {
        s_drop_transaction (cache, item);
        return;
    }
    bool named = s_read (item, &map, &key);
    if (item->stamp) {
        item->stamp = cache_stamp (cache, map, key);
        item->asked_at = s_clock ();
    } else if (named)
        cache_drop (cache, map, key);
    else if (map.size)
        cache_drop_map (cache, map); // DESTROY
}

void
near_cache_answered (zgrid_client_t *client, client_request_t *item, const zgrid_entry_t *entry)
{
    bytes_t map, key;
    if (item->writes)
        near_cache_started (client, item);
    else if (item->op == OP_GET && !item->stamp && s_read (item, &map, &key))
        cache_drop (client->cached->cache, map, key); // This read bypassed the cache, and may be newer
    bool found = entry->status == ZGRID_OK;
    if (!item->stamp || (!found && entry->status != ZGRID_NOTFOUND) || !s_read (item, &map, &key))
        return;
    cache_entry_t copy = { .found = found,
                           .value = found ? request_bytes (entry->value) : bytes_of (NULL, 0),
                           .version = entry->version,
                           .asked_at = item->asked_at,
                           .source = item->connection->number };
    item->connection->tracked_on = item->connection->received_on;
    cache_store (client->cached->cache, map, key, item->stamp, &copy);
}

static void
s_drop_partition (zgrid_client_t *client, bytes_t map, uint64_t partition)
{
    uint64_t count = client->routes.partitions;
    if (partition >= count) { // No routes are known, or the number is invalid
        near_cache_forget (client);
        return;
    }
    uint64_t first = (partition * SLOT_COUNT + count - 1) / count;
    uint64_t next = ((partition + 1) * SLOT_COUNT + count - 1) / count;
    if (next > first)
        cache_drop_slots (client->cached->cache, map, (uint32_t) first, (uint32_t) next - 1);
}

//  Parses [map or nil, key or partition…]. False: malformed.
static bool
s_read_what (zgrid_client_t *client, mp_reader_t *reader, uint32_t count)
{
    bytes_t map = bytes_of (NULL, 0), key;
    uint64_t partition;
    unsigned partitions = 0;
    mp_token_t token;
    if (count == 0 || !mp_next (reader, &token) || (token.kind != MP_NIL && token.kind != MP_BYTES))
        return false;
    if (token.kind == MP_BYTES)
        map = token.bytes;
    while (--count) {
        if (mp_bytes (reader, &key))
            cache_drop (client->cached->cache, map, key);
        else if (!mp_uint (reader, &partition))
            return false;
        else if (++partitions <= S_PARTITIONS_MAX)
            s_drop_partition (client, map, partition);
    }
    if (partitions > S_PARTITIONS_MAX)
        near_cache_forget (client);
    return true;
}

void
near_cache_pushed (zgrid_client_t *client, connection_t *connection, mp_reader_t reader, uint32_t count)
{
    mp_reader_t what = reader;
    mp_token_t token;
    uint64_t number = 0;
    bool sound = count >= 4 && mp_skip (&reader) && mp_uint (&reader, &number)
                 && number == connection->invalidated + 1 && mp_next (&what, &token) && token.kind == MP_ARRAY
                 && s_read_what (client, &what, (uint32_t) token.integer);
    connection->invalidated = number;
    if (!sound) // Everything is invalid, or pushes were lost
        near_cache_left (client, connection);
}

void
near_cache_left (zgrid_client_t *client, const connection_t *connection)
{
    cache_drop_source (client->cached->cache, connection->number);
}
