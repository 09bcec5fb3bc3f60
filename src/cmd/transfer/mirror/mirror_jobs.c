//  mirror_jobs: see mirror_jobs.h.
//  SPDX-License-Identifier: MPL-2.0
#include "mirror_jobs.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/mem.h"
#include "data/collections/collection.h"
#include "host/clocks.h"
#include "monitoring/http/tree.h"
#include "mirror_state.h"

#define KEY_MARK 0xff // No map's name starts with this byte
#define KEY_HEAD_SIZE (1 + PAGES_TAG_SIZE)
#define MOVES_MAX 256         // In one pipeline
#define MOVE_JOBS_MAX 256     // Leases in one EXEC
#define MOVE_BYTES_MAX 65536U // Unless its only lease is larger

static bool
s_belongs_to (bytes_t key, const char *map)
{
    size_t size = strlen (map) + 1;
    return key.size > KEY_HEAD_SIZE + size && *key.data == KEY_MARK
           && memcmp (key.data + KEY_HEAD_SIZE, map, size) == 0;
}

typedef uint8_t s_key_t[KEY_HEAD_SIZE + TARGET_MAP_MAX + sizeof (uint64_t) + LEASE_RECEIPT_DIGITS];

//  Without a receipt, this is the key of the record that the source reports its leases.
static bytes_t
s_make_key (s_key_t key, const char *map, bytes_t queue, bytes_t receipt)
{
    uint64_t hash = htole64 (hash_bytes (queue));
    size_t size = KEY_HEAD_SIZE + 1
                  + (size_t) snprintf ((char *) key + KEY_HEAD_SIZE, TARGET_MAP_MAX, "%s", map);
    key[0] = KEY_MARK;
    pages_slot_tag (queue, key + 1);
    if (receipt.size != LEASE_RECEIPT_DIGITS)
        return bytes_of (key, size);
    memcpy (key + size, &hash, sizeof hash);
    memcpy (key + size + sizeof hash, receipt.data, receipt.size);
    return bytes_of (key, size + sizeof hash + receipt.size);
}

//  Converts a Unix time to the clock of copy_entry_t.
static uint64_t
s_expiry (uint64_t wall)
{
    int64_t left = (int64_t) (wall - clocks_ms (CLOCK_REALTIME));
    return wall ? copy_expiry (MAX (left, 0), clocks_ms (CLOCK_MONOTONIC)) : 0;
}

//  `version` is that of the lease's TAKE.
static bool
s_add_lease (copy_batch_t *leases, const char *map, bytes_t receipt, uint64_t version,
             const job_lease_t *lease, uint64_t value_max)
{
    s_key_t key;
    buf_t value = BUF_INIT;
    job_lease_t plain = *lease;
    plain.reason.size = 0; // A mirror copies only the values of dead letters
    lease_encode_head (&plain, &value);
    buf_add (&value, lease->element.data, lease->element.size);
    buf_add (&value, &(uint64_t) { htole64 (version) }, sizeof version);
    bool good = !value.failed
                && copy_batch_add (
                    leases, &(copy_entry_t) { s_make_key (key, map, lease->queue, receipt),
                                              bytes_of (value.data, value.size > value_max ? 0 : value.size),
                                              .expires_at = s_expiry (lease->expires_at), .present = true });
    buf_clear (&value);
    return good;
}

bool
mirror_jobs_add_change (copy_batch_t *leases, const char *map, const zgrid_change_t *change,
                        uint64_t value_max)
{
    bytes_t note = bytes_of (change->value.data, change->value.size), receipt = tree_text (note, "receipt");
    job_lease_t lease = { .is_queue = tree_number (note, "queue"),
                          .is_batch = true,
                          .expires_at = (uint64_t) tree_number (note, "expires_at"),
                          .queue = bytes_of (change->key.data, change->key.size) };
    const collection_command_t *command = collection_find (tree_text (note, "command"));
    uint32_t count;
    mp_reader_t jobs = tree_array (note, "jobs", &count);
    s_key_t key;
    if (!command || count == 0)
        return copy_batch_add (leases,
                               &(copy_entry_t) { s_make_key (key, map, lease.queue, receipt), bytes_str (""),
                                                 .present = !tree_number (note, "ended") });
    lease.command = (uint8_t) (command - collection_commands);
    lease.element = bytes_of (jobs.at, (size_t) (jobs.end - jobs.at));
    uint64_t taken = (uint64_t) tree_number (note, "taken");
    return s_add_lease (leases, map, receipt, taken ? taken : change->version, &lease, value_max);
}

//  Writes either the present or the absent entries of a deduplicated batch.
static bool
s_write_leases (copy_target_t *target, const copy_batch_t *leases, bool present)
{
    for (uint32_t at = 0; at < leases->count; at++) {
        copy_entry_t entry = copy_batch_get (leases, at);
        if (entry.present == present && !target_add (target, MIRROR_STATE_MAP, &entry))
            return false;
    }
    return target_flush (target, MIRROR_STATE_MAP);
}

bool
mirror_jobs_note_reported (copy_target_t *target, const char *map)
{
    s_key_t key;
    bytes_t empty = bytes_str ("");
    const copy_entry_t entry = { s_make_key (key, map, empty, empty), empty, .present = true };
    return target_add (target, MIRROR_STATE_MAP, &entry) && target_flush (target, MIRROR_STATE_MAP);
}

bool
mirror_jobs_are_reported (copy_target_t *target, const char *map)
{
    s_key_t room;
    bytes_t key = s_make_key (room, map, bytes_str (""), bytes_str (""));
    zgrid_entry_t entry;
    return zgrid_client_get (target->client, MIRROR_STATE_MAP, (zgrid_bytes_t) { key.data, key.size }, NULL,
                             &entry)
           == ZGRID_OK;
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
                && s_write_leases (target, &search.jobs, false);
    copy_batch_clear (&search.jobs);
    return good;
}

//  ------------------------------------------------------------------------------------------------
//  Returning the jobs

typedef struct {
    uint64_t version;
    copy_entry_t copy;
    job_lease_t lease;
} s_job_t;

static bool
s_parse_job (copy_entry_t copy, s_job_t *job)
{
    if (copy.value.size < sizeof job->version)
        return false;
    size_t size = copy.value.size - sizeof job->version;
    job->version = bytes_load8 (copy.value.data + size);
    job->copy = copy;
    return lease_decode (bytes_of (copy.value.data, size), &job->lease)
           && lease_count (job->lease) <= WIRE_TAKE_MAX;
}

//  Jobs that one command can return compare as equal.
static int
s_compare_places (const s_job_t *a, const s_job_t *b)
{
    int order = bytes_compare (a->lease.queue, b->lease.queue);
    return order ? order : a->lease.command - b->lease.command;
}

//  Each job is pushed ahead of the previous one, so the one that was taken first has to come last.
static int
s_compare_newest_first (const void *left, const void *right)
{
    const s_job_t *a = left, *b = right;
    int order = s_compare_places (a, b);
    return order ? order : (a->version < b->version) - (a->version > b->version);
}

//  As on a server, a queue that exists keeps its TTL, and a new one lasts as long as any of its jobs. This
//  leaves in each job the expiry time that its queue must get, or 0.
static bool
s_choose_expiry (copy_target_t *target, const char *map, s_job_t *first, const s_job_t *end)
{
    for (s_job_t *next = first; first < end; first = next) {
        zgrid_bytes_t queue = { first->lease.queue.data, first->lease.queue.size };
        uint64_t last = first->lease.expires_at;
        for (; next < end && bytes_equal (next->lease.queue, first->lease.queue); next++)
            last = last && next->lease.expires_at ? MAX (last, next->lease.expires_at) : 0;
        int status = last ? zgrid_client_call (target->client, "EXISTS", map, &queue, nullptr, nullptr,
                                               nullptr)
                          : ZGRID_OK;
        if (status != ZGRID_OK && status != ZGRID_NOTFOUND)
            return target_fail (target, status, map, zgrid_client_error (target->client));
        for (s_job_t *job = first; job < next; job++)
            job->lease.expires_at = status == ZGRID_NOTFOUND ? last : 0;
    }
    return true;
}

//  Jobs that return to the same place in one EXEC.
typedef struct {
    const s_job_t *first, *end;
} s_move_t;

static s_move_t
s_plan_move (const copy_target_t *target, const s_job_t *first, const s_job_t *end)
{
    s_move_t move = { first, first };
    uint64_t bytes = 0, limit = MIN (MOVE_BYTES_MAX, target->value_max / 4);
    for (; move.end < end && move.end - first < MOVE_JOBS_MAX && s_compare_places (first, move.end) == 0;
         move.end++) {
        bytes += move.end->copy.key.size + move.end->copy.value.size;
        if (bytes > limit && move.end > first)
            break;
    }
    return move;
}

//  The last element goes first, which restores their order.
static void
s_add_elements (job_lease_t lease, buf_t *words)
{
    job_lease_t singles[WIRE_TAKE_MAX];
    uint32_t count = lease_count (lease);
    singles[0] = lease;
    for (uint32_t at = 0; lease.is_batch && at < count; at++)
        lease_split (&lease, &singles[at]);
    while (count--) {
        char score[LEASE_SCORE_SIZE];
        if (lease_has_score (lease.command))
            wire_add_bytes (words, lease_print_score (singles[count].score, score));
        wire_add_bytes (words, singles[count].element);
    }
}

//  Writes the command that undoes the pops.
static void
s_encode_push (s_move_t move, buf_t *words)
{
    unsigned command = move.first->lease.command;
    uint32_t count = 0;
    for (const s_job_t *job = move.first; job < move.end; job++)
        count += lease_count (job->lease);
    wire_add_array (words, lease_has_score (command) ? 2 + 2 * count : 1 + count);
    wire_add_text (words, lease_has_score (command)    ? "ZADD"
                          : command == COLLECTION_RPOP ? "RPUSH"
                                                       : "LPUSH");
    if (lease_has_score (command))
        wire_add_text (words, "NX");
    for (const s_job_t *job = move.first; job < move.end; job++)
        s_add_elements (job->lease, words);
}

//  One EXEC deletes the copies and pushes the jobs, so an interruption neither loses nor repeats any.
static int
s_add_move (copy_target_t *target, const char *map, s_move_t move)
{
    bytes_t queue = move.first->lease.queue;
    uint64_t expires_at = move.first->lease.expires_at;
    options_t options = { .given = expires_at ? OPT_pxat : 0, .time = expires_at };
    buf_t words = BUF_INIT, request = BUF_INIT;
    s_encode_push (move, &words);
    wire_add_array (&request, 2);
    wire_add_array (&request, 0);
    wire_add_array (&request, (uint32_t) (move.end - move.first) + 1);
    for (const s_job_t *job = move.first; job < move.end; job++) {
        wire_request (&request, 1, OP_DEL, bytes_str (MIRROR_STATE_MAP), &job->copy.key, NULL, NULL);
        options.given |= job->lease.is_queue ? OPT_queue : 0;
    }
    wire_request (&request, 1, OP_UPDATE, bytes_str (map), &queue,
                  &(value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (&words) }, &options);
    int added = words.failed || request.failed
                    ? -1
                    : zgrid_pipeline_call (target->pipeline, "EXEC", map,
                                           &(zgrid_bytes_t) { queue.data, queue.size },
                                           &(zgrid_bytes_t) { request.data, request.size }, NULL);
    buf_clear (&words);
    buf_clear (&request);
    return added;
}

//  As on a server, a job is dropped if its key now holds another type. A full target refuses the whole EXEC,
//  but other errors fail only the push, so then its copies are added to `refused` to be stored again.
static bool
s_check_move (copy_target_t *target, const char *map, s_move_t move, const zgrid_entry_t *reply,
              copy_batch_t *refused)
{
    int status = collections_status (&target->collections, reply);
    if (reply->status != ZGRID_OK || status == ZGRID_OK || status == ZGRID_WRONGTYPE)
        return true;
    for (const s_job_t *job = move.first; job < move.end; job++)
        if (!copy_batch_add (refused, &job->copy))
            return copy_out_of_memory (target->error);
    return target_fail (target, status, map, target->collections.detail);
}

//  Returns as many jobs as fit into one pipeline, and advances *next. There is only one move for each
//  place, because a second one could succeed after the first has failed, and so change the order.
static bool
s_return_some (copy_target_t *target, const char *map, const s_job_t **next, const s_job_t *end)
{
    s_move_t moves[MOVES_MAX];
    copy_batch_t refused = { 0 };
    size_t count = 0;
    int added;
    zgrid_pipeline_reset (target->pipeline);
    do {
        moves[count] = s_plan_move (target, *next, end);
        added = s_add_move (target, map, moves[count]);
        *next = moves[count++].end;
    } while (added >= 0 && count < MOVES_MAX && *next < end && s_compare_places (*next - 1, *next) != 0);
    bool good = target_execute_all (target, map, added);
    for (size_t at = 0; at < count; at++)
        good &= s_check_move (target, map, moves[at], zgrid_pipeline_entry (target->pipeline, at), &refused);
    good &= s_write_leases (target, &refused, true);
    copy_batch_clear (&refused);
    return good;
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
    good = good && s_choose_expiry (target, map, jobs, jobs + found);
    for (const s_job_t *next = jobs; good && next < jobs + found;)
        good = s_return_some (target, map, &next, jobs + found);
    for (size_t at = 0; at < found; at++)
        result->returned += lease_count (jobs[at].lease);
    result->lost += search.jobs.count - found;
    mem_free (jobs);
    copy_batch_clear (&search.jobs);
    return good;
}
