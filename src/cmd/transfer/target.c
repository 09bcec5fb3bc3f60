//  target: see target.h.
//  SPDX-License-Identifier: MPL-2.0
#include "target.h"

#include <sodium.h>

#include "host/clocks.h"
#include "cluster/view/map_change.h"
#include "cmd/zgrid/queries/cluster.h"
#include "cmd/zgrid/command_line/removal.h"

#define SCAN_KEYS 1000

static zgrid_bytes_t
s_public (bytes_t bytes)
{
    return (zgrid_bytes_t) { bytes.data, bytes.size };
}

bool
target_fail (copy_target_t *self, int status, const char *map, const char *detail)
{
    char reason[512]; // The next request may overwrite the detail
    snprintf (reason, sizeof reason, "%s", detail && *detail ? detail : zgrid_status_text (status));
    if (status == ZGRID_DENIED && removal_is_mirrored (self->client, map)) // The server says what to do
        return copy_fail (self->error, status, "map %s in the target: %s", map, reason);
    const char *advice = status == ZGRID_DENIED   ? "grant this user the missing permission"
                         : status == ZGRID_NOMEM  ? "raise the target's memory limits, or add members"
                         : status == ZGRID_TOOBIG ? "raise that limit in the target"
                                                  : "check the target with `zgrid status`";
    return copy_fail (self->error, status, "map %s in the target: %s; %s", map, reason, advice);
}

static bool
s_check (copy_target_t *self, int status, const char *map)
{
    return status == ZGRID_OK || target_fail (self, status, map, zgrid_client_error (self->client));
}

bool
target_init (copy_target_t *self, zgrid_client_t *client, copy_error_t *error)
{
    uint8_t seed[HASH_SEED_SIZE];
    *self = (copy_target_t) { .client = client,
                              .pipeline = zgrid_pipeline_new (client),
                              .error = error,
                              .collections.client = client };
    if (!self->pipeline || sodium_init () < 0)
        return copy_out_of_memory (error);
    randombytes_buf (seed, sizeof seed);
    hash_secret (&self->secret, seed);
    return true;
}

bool
target_read_limits (copy_target_t *self)
{
    zgrid_client_t *client = self->client;
    copy_error_t *error = self->error;
    zgrid_entry_t reply;
    int status = zgrid_client_call (client, "HELLO", "default", NULL, NULL, NULL, &reply);
    if (status != ZGRID_OK)
        return copy_fail (error, status, "the target: %s", zgrid_client_error (client));
    json_auto_t *hello = tree_to_json (reply.value);
    if (!hello)
        return copy_out_of_memory (error);
    const char *gateway_map = json_string_value (json_object_get (hello, "gateway_map"));
    snprintf (self->gateway_map, sizeof self->gateway_map, "%s", gateway_map ? gateway_map : "default");
    self->key_max = (uint64_t) cluster_number (hello, "key_max");
    self->value_max = (uint64_t) cluster_number (hello, "value_max");
    self->collections.value_max = self->value_max;
    self->partitions = (uint32_t) cluster_number (hello, "partitions");
    self->level = (unsigned) cluster_number (hello, "level");
    return (self->key_max && self->value_max)
           || copy_fail (error, ZGRID_WRONGTYPE,
                         "the target's reply to HELLO does not state its size limits");
}

bool
target_open (copy_target_t *self, zgrid_client_t *client, copy_error_t *error)
{
    return target_init (self, client, error) && target_read_limits (self);
}

void
target_close (copy_target_t *self)
{
    copy_batch_clear (&self->batch);
    buf_clear (&self->steps);
    collections_close (&self->collections);
    zgrid_pipeline_destroy (&self->pipeline);
}

bool
target_check_map (copy_target_t *self, const char *map, uint64_t *size)
{
    //  Deleting a key only if it is absent tests the permission and can change nothing
    const uint64_t absent = 0;
    zgrid_options_t options = ZGRID_OPTIONS_INIT;
    options.if_version = &absent;
    int status = zgrid_client_del (self->client, map, zgrid_str ("-"), &options, NULL);
    if (status == ZGRID_NOTFOUND || status == ZGRID_MISMATCH || status == ZGRID_NOT_IN_AP_MODE)
        status = ZGRID_OK;
    return s_check (self, status, map) && s_check (self, zgrid_client_size (self->client, map, size), map);
}

bool
target_check_replaceable (copy_target_t *self, const char *map)
{
    bool is_protected;
    return s_check (self, removal_check_protection (self->client, map, &is_protected), map)
           && (!is_protected
               || copy_fail (self->error, ZGRID_DENIED,
                             "cannot replace map %s in the target: " MAP_PROTECTED_ERROR, map));
}

const char *
target_collection_refusal (copy_target_t *self, const char *map)
{
    zgrid_bytes_t key = zgrid_str ("-"), words = zgrid_str ("\x91\xa4LLEN"); // ["LLEN"] as MessagePack
    int status = zgrid_client_call (self->client, "QUERY", map, &key, &words, NULL, NULL);
    return status == ZGRID_NOT_IN_AP_MODE ? "an AP map cannot hold collections; use a CP map" : NULL;
}

const char *
target_refusal (const copy_target_t *self, const copy_entry_t *entry)
{
    if (!entry->present)
        return NULL;
    if (entry->key.size > self->key_max)
        return "the key is larger than the target's limits.key_max";
    return entry->type == COPY_STRING && entry->value.size > self->value_max
               ? "the value is larger than the target's limits.value_max"
               : NULL;
}

void
target_execute (copy_target_t *self)
{
    uint64_t started_at = clocks_ms (CLOCK_MONOTONIC);
    if (zgrid_pipeline_count (self->pipeline))
        (void) zgrid_pipeline_execute (self->pipeline, 0); // Each request has its own status
    uint64_t duration = clocks_ms (CLOCK_MONOTONIC) - started_at;
    self->slowest_ms = duration > self->slowest_ms ? duration : self->slowest_ms;
}

bool
target_execute_all (copy_target_t *self, const char *map, int added)
{
    if (added < 0)
        return copy_out_of_memory (self->error);
    target_execute (self);
    for (size_t at = 0; at < zgrid_pipeline_count (self->pipeline); at++) {
        const zgrid_entry_t *reply = zgrid_pipeline_entry (self->pipeline, at);
        if (reply->status != ZGRID_OK && reply->status != ZGRID_NOTFOUND && reply->status != ZGRID_WRONGTYPE)
            return target_fail (self, reply->status, map, reply->error);
    }
    return true;
}

typedef struct {
    copy_batch_t wanted; // The source's entries for the keys that are collections in the target
    uint64_t checksum, tolerance_ms;
    target_differs_fn *differs;
    void *arg;
} s_comparison_t;

static void
s_compare (const s_comparison_t *self, const copy_entry_t *wanted, const copy_entry_t *found)
{
    const char *how = copy_compare (wanted, found, clocks_ms (CLOCK_MONOTONIC), self->tolerance_ms);
    if (how)
        self->differs (self->arg, wanted->key, how);
}

static bool
s_compare_page (void *arg, const copy_entry_t *page, const char *unsupported)
{
    s_comparison_t *self = arg;
    self->checksum = copy_elements_checksum (self->checksum, page);
    if (page->more)
        return true;
    copy_entry_t wanted = copy_batch_get (&self->wanted, copy_batch_find (&self->wanted, page->key)),
                 found = *page;
    found.value = bytes_of (&self->checksum, sizeof self->checksum);
    if (unsupported)
        self->differs (self->arg, page->key, unsupported);
    else
        s_compare (self, &wanted, &found);
    return true;
}

bool
target_compare (copy_target_t *self, const char *map, const copy_batch_t *batch, uint64_t tolerance_ms,
                target_differs_fn *differs, void *arg)
{
    zgrid_options_t options = ZGRID_OPTIONS_INIT;
    options.want_ttl = true;
    int added = 0;
    zgrid_pipeline_reset (self->pipeline);
    for (uint32_t at = 0; added >= 0 && at < batch->count; at++)
        added = zgrid_pipeline_get (self->pipeline, map, s_public (copy_batch_get (batch, at).key), &options);
    if (!target_execute_all (self, map, added))
        return false;
    uint64_t now = clocks_ms (CLOCK_MONOTONIC);
    s_comparison_t comparison = { .tolerance_ms = tolerance_ms + 2 * self->slowest_ms,
                                  .differs = differs,
                                  .arg = arg };
    bool good = true;
    for (uint32_t at = 0; good && at < batch->count; at++) {
        const zgrid_entry_t *reply = zgrid_pipeline_entry (self->pipeline, at);
        copy_entry_t wanted = copy_batch_get (batch, at);
        copy_entry_t found = { .value = bytes_of (reply->value.data, reply->value.size),
                               .present = reply->status == ZGRID_OK,
                               .expires_at = copy_expiry (reply->ttl_ms, now) };
        if (reply->status == ZGRID_WRONGTYPE)
            good = copy_batch_add (&comparison.wanted, &wanted);
        else
            s_compare (&comparison, &wanted, &found);
    }
    good = ((good && copy_batch_deduplicate (&comparison.wanted, &self->secret))
            || copy_out_of_memory (self->error))
           && collections_read (self->client, map, &comparison.wanted,
                                (copy_read_options_t) { .accepts_changed = true }, s_compare_page,
                                &comparison, self->error);
    copy_batch_clear (&comparison.wanted);
    return good;
}

bool
target_scan (copy_target_t *self, const char *map, bool with_values, target_visit_fn *visit, void *arg)
{
    zgrid_iterator_options_t options = ZGRID_ITERATOR_OPTIONS_INIT;
    options.with_values = with_values;
    zgrid_iterator_t *iterator = zgrid_iterator_open (self->client, map, &options);
    copy_batch_t batch = { .count = 0 };
    bool good = iterator || copy_out_of_memory (self->error);
    for (int status = ZGRID_OK; good && status == ZGRID_OK;) {
        zgrid_bytes_t key = { NULL, 0 }, value = { NULL, 0 };
        status = zgrid_iterator_next (iterator, &key, &value);
        copy_entry_t entry = { .key = bytes_of (key.data, key.size),
                               .value = bytes_of (value.data, value.size),
                               .present = with_values };
        if (status == ZGRID_OK)
            good = copy_key_is_temporary (entry.key) || copy_batch_add (&batch, &entry)
                   || copy_out_of_memory (self->error);
        else if (status != ZGRID_NOTFOUND)
            good = s_check (self, status, map);
        if (good && batch.count
            && (status != ZGRID_OK || batch.count == SCAN_KEYS || copy_batch_is_full (&batch))) {
            good = visit (arg, &batch);
            copy_batch_reset (&batch);
        }
    }
    copy_batch_clear (&batch);
    zgrid_iterator_destroy (&iterator);
    return good;
}

bool
target_count_ttls (copy_target_t *self, const char *map, uint64_t *count)
{
    zgrid_options_t options = ZGRID_OPTIONS_INIT;
    zgrid_entry_t reply;
    options.want_ttl = true;
    int status = zgrid_client_call (self->client, "SIZE", map, NULL, NULL, &options, &reply);
    *count = (uint64_t) reply.integer;
    return s_check (self, status, map);
}
