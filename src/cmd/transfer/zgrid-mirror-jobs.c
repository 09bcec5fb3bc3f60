//  zgrid-mirror-jobs: see zgrid-mirror-jobs.h.
//  SPDX-License-Identifier: MPL-2.0
#include "zgrid-mirror-jobs.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "http/tree.h"
#include "zgrid-mirror-map.h"

#define KEY_MARK 0xff // No map's name starts with this byte
#define RETURN_BATCH 256
#define HAS_SCORE 0x80000000U
#define IS_TAIL 0x40000000U

typedef struct __attribute__ ((packed)) {
    uint64_t version;
    uint32_t queue_size;
} s_head_t;

bool
mirror_jobs_is_key (bytes_t key)
{
    return key.size && *key.data == KEY_MARK && memchr (key.data, 0, key.size);
}

static bool
s_belongs_to (bytes_t key, const char *map)
{
    size_t size = strlen (map) + 1;
    return key.size > 1 + size && *key.data == KEY_MARK && memcmp (key.data + 1, map, size) == 0;
}

bool
mirror_jobs_add (copy_batch_t *leases, const char *map, const mirror_job_t *job, uint64_t value_max)
{
    bytes_t queue = job->queue;
    uint64_t hash = htole64 (hash_bytes (queue));
    uint32_t flags = (job->score.size ? HAS_SCORE : 0) | (job->is_tail ? IS_TAIL : 0);
    s_head_t head = { htole64 (job->version), htole32 ((uint32_t) queue.size | flags) };
    buf_t data = BUF_INIT;
    buf_add (&data, &(uint8_t) { KEY_MARK }, 1);
    buf_add (&data, map, strlen (map) + 1);
    buf_add (&data, &hash, sizeof hash);
    buf_add (&data, job->receipt.data, job->receipt.size);
    size_t key_size = data.size;
    buf_add (&data, &head, sizeof head);
    buf_add (&data, queue.data, queue.size);
    if (job->score.size) {
        buf_add (&data, job->score.data, job->score.size);
        buf_add (&data, "", 1);
    }
    buf_add (&data, job->value.data, job->value.size);
    if (data.size - key_size > value_max)
        data.size = key_size;
    bool good = !data.failed
                && copy_batch_add (leases, &(copy_entry_t) { bytes_of (data.data, key_size),
                                                             bytes_after (buf_bytes (&data), key_size),
                                                             .present = job->value.data != NULL });
    buf_clear (&data);
    return good;
}

bool
mirror_jobs_add_change (copy_batch_t *leases, const char *map, const zgrid_change_t *change,
                        uint64_t value_max)
{
    bytes_t note = bytes_of (change->value.data, change->value.size);
    const mirror_job_t job = { bytes_of (change->key.data, change->key.size),
                               tree_text (note, "receipt"),
                               tree_text (note, "job"),
                               change->version,
                               tree_text (note, "score"),
                               tree_number (note, "tail") != 0 };
    return mirror_jobs_add (leases, map, &job, value_max);
}

bool
mirror_jobs_write (copy_target_t *target, const copy_batch_t *leases, bool present)
{
    for (uint32_t at = 0; at < leases->count; at++) {
        copy_entry_t entry = copy_batch_get (leases, at);
        if (entry.present == present && !target_add (target, MIRROR_STATE_MAP, &entry))
            return false;
    }
    return target_flush (target, MIRROR_STATE_MAP);
}

static bytes_t
s_unreported_key (const char *map, char key[1 + TARGET_MAP_MAX])
{
    return bytes_of (key, (size_t) snprintf (key, 1 + TARGET_MAP_MAX, "%c%s", KEY_MARK, map) + 1);
}

bool
mirror_jobs_note_unreported (copy_target_t *target, const char *map, bool is_unreported)
{
    char key[1 + TARGET_MAP_MAX];
    const copy_entry_t entry = { s_unreported_key (map, key), bytes_str (""), .present = is_unreported };
    return target_add (target, MIRROR_STATE_MAP, &entry) && target_flush (target, MIRROR_STATE_MAP);
}

bool
mirror_jobs_may_be_unreported (copy_target_t *target, const char *map)
{
    char room[1 + TARGET_MAP_MAX];
    bytes_t key = s_unreported_key (map, room);
    zgrid_entry_t entry;
    return zgrid_client_get (target->client, MIRROR_STATE_MAP, (zgrid_bytes_t) { key.data, key.size }, NULL,
                             &entry)
           != ZGRID_NOTFOUND;
}

typedef struct {
    copy_target_t *target;
    const char *map;
    copy_batch_t jobs;
} s_search_t;

static bool
s_collect (void *arg, const copy_batch_t *entries)
{
    s_search_t *self = arg;
    for (uint32_t at = 0; at < entries->count; at++) {
        copy_entry_t entry = copy_batch_get (entries, at);
        if (s_belongs_to (entry.key, self->map) && !copy_batch_add (&self->jobs, &entry))
            return copy_out_of_memory (self->target->error);
    }
    return true;
}

bool
mirror_jobs_forget (copy_target_t *target, const char *map)
{
    s_search_t search = { target, .map = map };
    bool good = target_scan (target, MIRROR_STATE_MAP, false, s_collect, &search)
                && mirror_jobs_write (target, &search.jobs, false);
    copy_batch_clear (&search.jobs);
    return good;
}

//  ------------------------------------------------------------------------------------------------
//  Returning the jobs

typedef struct {
    uint64_t version;
    bytes_t key, queue, job, score;
    bool is_tail;
} s_job_t;

static bool
s_parse_job (copy_entry_t entry, s_job_t *job)
{
    s_head_t head;
    if (entry.value.size < sizeof head)
        return false;
    memcpy (&head, entry.value.data, sizeof head);
    bytes_t rest = bytes_after (entry.value, sizeof head);
    size_t size = le32toh (head.queue_size) & ~(HAS_SCORE | IS_TAIL);
    if (size > rest.size)
        return false;
    *job = (s_job_t) { le64toh (head.version), entry.key, bytes_of (rest.data, size),
                       .job = bytes_after (rest, size), .is_tail = le32toh (head.queue_size) & IS_TAIL };
    if (!(le32toh (head.queue_size) & HAS_SCORE))
        return true;
    const uint8_t *end = memchr (job->job.data, 0, job->job.size);
    if (!end)
        return false;
    job->score = bytes_of (job->job.data, (size_t) (end - job->job.data));
    job->job = bytes_after (job->job, job->score.size + 1);
    return true;
}

//  Each job is pushed ahead of the previous one, so the one that was taken first has to come last.
static int
s_compare_newest_first (const void *left, const void *right)
{
    const s_job_t *a = left, *b = right;
    return (a->version < b->version) - (a->version > b->version);
}

//  The copies are deleted afterward, so an interruption can repeat a job but not lose it. As on a server, a
//  job is dropped if its key now holds another type.
static bool
s_push (copy_target_t *target, const char *map, const s_job_t *jobs, size_t count)
{
    static const options_t queue = { .given = OPT_queue };
    buf_t words = BUF_INIT, request = BUF_INIT;
    int added = 0;
    zgrid_pipeline_reset (target->pipeline);
    for (const s_job_t *job = jobs; added >= 0 && job < jobs + count; job++) {
        buf_reset (&words);
        wire_add_array (&words, job->score.size ? 4 : 2);
        wire_add_text (&words, job->score.size ? "ZADD" : job->is_tail ? "RPUSH" : "LPUSH");
        if (job->score.size) {
            wire_add_text (&words, "NX");
            wire_add_bytes (&words, job->score);
        }
        wire_add_bytes (&words, job->job);
        buf_reset (&request);
        wire_add_array (&request, 2);
        wire_add_array (&request, 0);
        wire_add_array (&request, 1);
        wire_request (&request, 1, OP_UPDATE, bytes_str (map), &job->queue,
                      &(value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (&words) },
                      job->score.size ? NULL : &queue);
        added = words.failed || request.failed
                    ? -1
                    : zgrid_pipeline_call (target->pipeline, "EXEC", map,
                                           &(zgrid_bytes_t) { job->queue.data, job->queue.size },
                                           &(zgrid_bytes_t) { request.data, request.size }, NULL);
    }
    buf_clear (&words);
    buf_clear (&request);
    bool good = target_execute_all (target, map, added);
    for (size_t at = 0; good && at < count; at++) {
        int status = collections_status (&target->collections, zgrid_pipeline_entry (target->pipeline, at));
        good = status == ZGRID_OK || status == ZGRID_WRONGTYPE
               || target_fail (target, status, map, target->collections.detail);
    }
    for (size_t at = 0; good && at < count; at++)
        good = target_add (target, MIRROR_STATE_MAP, &(copy_entry_t) { .key = jobs[at].key });
    return good && target_flush (target, MIRROR_STATE_MAP);
}

bool
mirror_jobs_return (copy_target_t *target, const char *map, mirror_jobs_result_t *result)
{
    s_search_t search = { target, .map = map };
    bool good = target_scan (target, MIRROR_STATE_MAP, true, s_collect, &search)
                && (copy_batch_deduplicate (&search.jobs, &target->secret)
                    || copy_out_of_memory (target->error));
    s_job_t *jobs = good ? mem_alloc_zero (search.jobs.count + 1, sizeof *jobs) : NULL;
    size_t found = 0;
    good = good && (jobs || copy_out_of_memory (target->error));
    for (uint32_t at = 0; good && at < search.jobs.count; at++)
        found += s_parse_job (copy_batch_get (&search.jobs, at), &jobs[found]);
    if (found)
        qsort (jobs, found, sizeof *jobs, s_compare_newest_first);
    for (size_t at = 0; good && at < found; at += RETURN_BATCH)
        good = s_push (target, map, jobs + at, found - at < RETURN_BATCH ? found - at : RETURN_BATCH);
    result->returned += found;
    result->lost += search.jobs.count - found;
    result->are_unreported |= mirror_jobs_may_be_unreported (target, map);
    mem_free (jobs);
    copy_batch_clear (&search.jobs);
    return good;
}
