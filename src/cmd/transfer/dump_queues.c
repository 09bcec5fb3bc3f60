//  dump_queues: see dump_queues.h.
//  SPDX-License-Identifier: MPL-2.0
#include "dump_queues.h"

#include <inttypes.h>
#include <sodium.h>
#include <stdio.h>
#include <zgrid_collection.h>

#include "base/text/text.h"
#include "host/clocks.h"
#include "monitoring/http/tree.h"
#include "protocol/queue_keys.h"
#include "protocol/wire.h"

static constexpr uint32_t S_PAGE_ELEMENTS = 10000;
static constexpr size_t S_PAGE_BYTES = 1 << 20;
static constexpr uint64_t S_FIRST_RANGE = 128;
static constexpr unsigned S_ATTEMPTS = 3;
static constexpr int S_STOPPED = -1; // In place of a status: `visit` has returned false

//  ------------------------------------------------------------------------------------------------
//  Names

static bytes_t
s_queue_of (bytes_t key)
{
    buf_t schedule = BUF_INIT;
    bytes_t queue = queue_key_of_schedule (key);
    bool is_schedule = queue.size < key.size && queue_key_with (queue, QUEUE_SCHEDULE, &schedule)
                       && bytes_equal (buf_bytes (&schedule), key);
    buf_clear (&schedule);
    return is_schedule ? queue : key;
}

bool
dump_queues_accepts (const copy_entry_t *page)
{
    return page->present && page->type == COPY_LIST
           && (page->is_queue || s_queue_of (page->key).size < page->key.size);
}

bool
dump_queues_add (dump_queues_t *self, bytes_t key)
{
    return copy_batch_add (&self->names, &(copy_entry_t) { .key = s_queue_of (key) });
}

static bool
s_deduplicate (dump_queues_t *self, copy_error_t *error)
{
    randombytes_buf (&self->secret, sizeof self->secret);
    return copy_batch_deduplicate (&self->names, &self->secret) || copy_out_of_memory (error);
}

bool
dump_queues_find (dump_queues_t *self, const char *type, copy_error_t *error)
{
    zgrid_iterator_options_t options = ZGRID_ITERATOR_OPTIONS_INIT;
    options.type = type;
    zgrid_iterator_t *iterator = zgrid_iterator_open (self->client, self->map, &options);
    int status = iterator ? ZGRID_OK : ZGRID_NOMEM;
    for (zgrid_bytes_t key;
         status == ZGRID_OK && (status = zgrid_iterator_next (iterator, &key, nullptr)) == ZGRID_OK;)
        status = dump_queues_add (self, bytes_of (key.data, key.size)) ? ZGRID_OK : ZGRID_NOMEM;
    zgrid_iterator_destroy (&iterator);
    return status == ZGRID_NOTFOUND
           || (status == ZGRID_NOMEM ? copy_out_of_memory (error)
                                     : copy_fail (error, status, "%s", zgrid_client_error (self->client)));
}

bool
dump_queues_list (dump_queues_t *self, copy_entry_fn *visit, void *arg, copy_error_t *error)
{
    bool good = s_deduplicate (self, error);
    for (uint32_t at = 0; good && at < self->names.count; at++) {
        const copy_entry_t name = copy_batch_get (&self->names, at);
        good = visit (arg, &name, nullptr);
    }
    return good;
}

void
dump_queues_close (dump_queues_t *self)
{
    copy_batch_clear (&self->names);
}

//  ------------------------------------------------------------------------------------------------
//  Pages

typedef struct {
    const dump_queues_t *queues;
    copy_entry_fn *visit;
    void *arg;
    copy_entry_t page; // The next one. It is held back until it is known whether more follow
    buf_t elements;
    uint32_t count;
    buf_t schedule; // Its key
    uint64_t omitted;
} s_reader_t;

static void
s_begin_list (s_reader_t *self, bytes_t key, uint64_t expires_at)
{
    self->page = (copy_entry_t) {
        .key = key, .present = true, .expires_at = expires_at, .type = COPY_LIST, .is_queue = true
    };
    self->count = 0;
    buf_reset (&self->elements);
}

static int
s_flush (s_reader_t *self, bool has_more)
{
    if (self->elements.failed)
        return ZGRID_NOMEM;
    self->page.value = buf_bytes (&self->elements);
    self->page.more = has_more;
    bool goes_on = !self->count || self->visit (self->arg, &self->page, nullptr);
    self->page.continued = has_more;
    self->count = 0;
    buf_reset (&self->elements);
    return goes_on ? ZGRID_OK : S_STOPPED;
}

static int
s_add_job (s_reader_t *self, bytes_t job)
{
    bool is_full = self->count == S_PAGE_ELEMENTS || self->elements.size >= S_PAGE_BYTES;
    int status = is_full ? s_flush (self, true) : ZGRID_OK;
    wire_add_array (&self->elements, 1);
    wire_add_bytes (&self->elements, job);
    self->count++;
    return status;
}

//  An element of a schedule starts with two numbers (data/collections/job_list.h).
static bytes_t
s_without_due_time (bytes_t scheduled)
{
    (void) bytes_cut (&scheduled, ' ');
    (void) bytes_cut (&scheduled, ' ');
    return scheduled;
}

//  Adds the elements of a list as of a version. With version 0, the first reply chooses it.
static int
s_add_list (s_reader_t *self, bytes_t key, uint64_t version, bool strips)
{
    zgrid_options_t options = ZGRID_OPTIONS_INIT;
    options.as_of = &version;
    for (uint64_t next = 0, size = S_FIRST_RANGE;;) {
        char first[24], last[24];
        snprintf (first, sizeof first, "%" PRIu64, next);
        snprintf (last, sizeof last, "%" PRIu64, next + size - 1);
        const zgrid_bytes_t words[] = { zgrid_str ("LRANGE"), zgrid_str (first), zgrid_str (last) };
        zgrid_reply_t range;
        int status = zgrid_client_command (self->queues->client, self->queues->map,
                                           (zgrid_bytes_t) { key.data, key.size }, words, 3, &options,
                                           &range);
        if (status == ZGRID_TOOBIG && size > 1) {
            size /= 2;
            continue;
        }
        size_t bytes = 0;
        for (size_t at = 0; status == ZGRID_OK && at < range.count; at++) {
            bytes_t job = bytes_of (range.elements[at].bytes.data, range.elements[at].bytes.size);
            bytes += job.size;
            status = s_add_job (self, strips ? s_without_due_time (job) : job);
        }
        if (status != ZGRID_OK || range.count < size)
            return status;
        version = version ? version : range.version;
        next += size;
        size = bytes < S_PAGE_BYTES / 2 && 2 * size <= S_PAGE_ELEMENTS ? 2 * size : size;
    }
}

//  ------------------------------------------------------------------------------------------------
//  Queues

static int
s_read_ttl (const s_reader_t *self, bytes_t key, uint64_t *expires_at)
{
    int64_t ttl_ms = -1;
    uint64_t now = clocks_ms (CLOCK_MONOTONIC);
    int status = zgrid_client_ttl (self->queues->client, self->queues->map,
                                   (zgrid_bytes_t) { key.data, key.size }, &ttl_ms);
    *expires_at = status == ZGRID_OK ? copy_expiry (ttl_ms, now) : 0;
    return status == ZGRID_NOTFOUND ? ZGRID_OK : status;
}

typedef struct {
    bool has_list, has_schedule;
    uint64_t version, schedule_version;
} s_snapshot_t;

//  Starts the queue's list with its leased jobs.
static int
s_take_snapshot (s_reader_t *self, bytes_t key, s_snapshot_t *snapshot)
{
    zgrid_options_t options = ZGRID_OPTIONS_INIT;
    zgrid_entry_t reply;
    uint64_t now = clocks_ms (CLOCK_MONOTONIC);
    options.as_of = &(uint64_t) { 0 };
    s_begin_list (self, key, 0);
    int status = zgrid_client_call (self->queues->client, "JOBS", self->queues->map,
                                    &(zgrid_bytes_t) { key.data, key.size }, nullptr, &options, &reply);
    if (status != ZGRID_OK)
        return status;
    bytes_t tree = bytes_of (reply.value.data, reply.value.size), job;
    //  During an upgrade, the primary may be unable to list them.
    if (tree_get (tree, "leased_jobs").size == 0) {
        *snapshot = (s_snapshot_t) { true, queue_key_with (key, QUEUE_SCHEDULE, &self->schedule), 0, 0 };
        self->omitted = tree_number (tree, "leased");
        return s_read_ttl (self, key, &self->page.expires_at);
    }
    uint64_t version = tree_number (tree, "version");
    uint64_t schedule_version = tree_number (tree, "schedule_version");
    uint64_t ttl_ms = tree_number (tree, "ttl_ms");
    *snapshot = (s_snapshot_t) { version > 0, schedule_version > 0, version, schedule_version };
    self->omitted = tree_number (tree, "omitted");
    self->page.expires_at = ttl_ms ? copy_expiry ((int64_t) ttl_ms, now) : 0;
    uint32_t count;
    for (mp_reader_t jobs = tree_array (tree, "leased_jobs", &count); status == ZGRID_OK && count; count--)
        status = mp_bytes (&jobs, &job) ? s_add_job (self, job) : ZGRID_MALFORMED;
    return status;
}

static int
s_add_schedule (s_reader_t *self, bytes_t queue, uint64_t version)
{
    if (!queue_key_with (queue, QUEUE_SCHEDULE, &self->schedule) || self->schedule.failed)
        return ZGRID_NOMEM;
    bytes_t key = buf_bytes (&self->schedule);
    bool is_first = !self->count; // Otherwise the queue's TTL applies
    int status = self->queues->drops_delays ? ZGRID_OK : s_flush (self, false);
    if (!self->queues->drops_delays)
        s_begin_list (self, key, 0);
    if (status == ZGRID_OK && (is_first || !self->queues->drops_delays))
        status = s_read_ttl (self, key, &self->page.expires_at);
    return status == ZGRID_OK ? s_add_list (self, key, version, self->queues->drops_delays) : status;
}

static int
s_try_queue (s_reader_t *self, bytes_t key)
{
    s_snapshot_t snapshot = { 0 };
    int status = s_take_snapshot (self, key, &snapshot);
    if (status == ZGRID_OK && snapshot.has_list)
        status = s_add_list (self, key, snapshot.version, false);
    if (status == ZGRID_OK && snapshot.has_schedule)
        status = s_add_schedule (self, key, snapshot.schedule_version);
    if (status == ZGRID_OK)
        return s_flush (self, false);
    const copy_entry_t withdrawal = { .key = self->page.key, .type = COPY_LIST, .continued = true };
    return status == S_STOPPED || (self->page.continued && !self->visit (self->arg, &withdrawal, nullptr))
               ? S_STOPPED
               : status;
}

static bool
s_read_queue (s_reader_t *self, bytes_t key, copy_error_t *error)
{
    int status = ZGRID_CURSOR_EXPIRED;
    for (unsigned attempt = 0; status == ZGRID_CURSOR_EXPIRED && attempt < S_ATTEMPTS; attempt++)
        status = s_try_queue (self, key);
    const char *problem = nullptr;
    if (status == ZGRID_CURSOR_EXPIRED)
        problem = "the queue changes too much while it is read; stop its workers, or use `zgrid backup`";
    else if (status == ZGRID_WRONGTYPE)
        problem = "it had leased or delayed jobs, but the key now holds another type; use `zgrid backup`";
    else if (status == ZGRID_OK && self->omitted)
        problem =
            "its leased jobs cannot be read; wait until its workers have finished, or use `zgrid backup`";
    else if (status == ZGRID_NOMEM)
        return copy_out_of_memory (error);
    else if (status != ZGRID_OK && status != S_STOPPED)
        return copy_fail (error, status, "cannot read a queue: %s",
                          zgrid_client_error (self->queues->client));
    const copy_entry_t incomplete = { .key = key, .type = COPY_LIST, .is_queue = true };
    return problem ? self->visit (self->arg, &incomplete, problem) : status == ZGRID_OK;
}

bool
dump_queues_read (dump_queues_t *self, copy_entry_fn *visit, void *arg, copy_error_t *error)
{
    s_reader_t reader = { .queues = self, .visit = visit, .arg = arg };
    bool good = s_deduplicate (self, error);
    for (uint32_t at = 0; good && at < self->names.count; at++)
        good = s_read_queue (&reader, copy_batch_get (&self->names, at).key, error);
    buf_clear (&reader.elements);
    buf_clear (&reader.schedule);
    return good;
}
