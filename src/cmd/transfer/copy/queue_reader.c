//  queue_reader: see queue_reader.h.
//  SPDX-License-Identifier: MPL-2.0
#include "queue_reader.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "base/mem.h"
#include "monitoring/http/tree.h"
#include "protocol/queue_keys.h"
#include "protocol/wire.h"

static constexpr uint32_t S_PAGE_ELEMENTS = 10000;
static constexpr size_t S_PAGE_BYTES = 1 << 20;
static constexpr uint64_t S_FIRST_RANGE = 128;
static constexpr unsigned S_ATTEMPTS = 3;
static constexpr uint32_t S_BATCH_KEYS = 256;
//  A storage actor keeps 64 versions, and a queue needs two, so a batch of this size cannot lose its own.
static constexpr uint32_t S_SMALL_BATCH_KEYS = 16;
static constexpr size_t S_BATCH_BYTES = 4 << 20;
//  In place of a status
static constexpr int S_STOPPED = -1; // `visit` or the connection has returned false
static constexpr int S_OMITTED = -2; // The server could not list all leased elements
static constexpr int S_PENDING = -3; // The next reply has not been fetched yet

static const char s_displaced[] =
    "it has leased or delayed jobs, but the key now holds another type; use `zgrid backup`";
static const char *const s_jobs[] = { "JOBS", nullptr };

//  The replies that have been fetched for one key of a batch, in the order in which the reader needs them.
typedef struct {
    buf_t replies;       // Each is a copy_reply_t, followed by the bytes of its value
    const char *awaited; // The command whose reply is on its way
    bool is_complete, is_postponed;
} s_fetch_t;

typedef struct {
    const queue_reader_t *config;
    bytes_t fetched;   // The replies that it uses before it sends any request
    s_fetch_t *fetch;  // If set, it stops after sending a request, instead of waiting for the reply
    copy_entry_t page; // The next one. It is held back until it is known whether more follow
    buf_t elements;
    uint32_t count;
    copy_batch_t leased; // The key is an element, and the value its score
    buf_t is_ready;      // A byte for each of them: the sorted set has got this member again
    buf_t schedule;      // Its key
} s_reader_t;

bytes_t
queue_reader_name (bytes_t key)
{
    buf_t schedule = BUF_INIT;
    bytes_t queue = queue_key_of_schedule (key);
    bool is_schedule = queue.size < key.size && queue_key_with (queue, QUEUE_SCHEDULE, &schedule)
                       && bytes_equal (buf_bytes (&schedule), key);
    buf_clear (&schedule);
    return is_schedule ? queue : key;
}

static void
s_send (const copy_connection_t *connection, bytes_t key, const uint64_t *version, const char *const *texts)
{
    bytes_t words[4];
    uint32_t count = 0;
    for (; texts[count]; count++)
        words[count] = bytes_str (texts[count]);
    connection->pin (connection->arg, version);
    connection->send (connection->arg, key, words, count);
    connection->pin (connection->arg, nullptr);
}

static int
s_receive (const copy_connection_t *connection, const char *command, copy_reply_t *reply)
{
    return connection->receive (connection->arg, command, reply) ? reply->status : S_STOPPED;
}

static int
s_call (s_reader_t *self, bytes_t key, const uint64_t *version, const char *const *texts, copy_reply_t *reply)
{
    if (self->fetched.size) {
        memcpy (reply, self->fetched.data, sizeof *reply);
        reply->value.data = self->fetched.data + sizeof *reply;
        self->fetched = bytes_after (self->fetched, sizeof *reply + reply->value.size);
        return reply->status;
    }
    if (!self->fetch) {
        s_send (self->config->connection, key, version, texts);
        return s_receive (self->config->connection, *texts, reply);
    }
    if (!self->fetch->is_postponed) {
        s_send (self->config->connection, key, version, texts);
        self->fetch->awaited = *texts;
    }
    return S_PENDING;
}

//  ------------------------------------------------------------------------------------------------
//  Pages

static void
s_begin (s_reader_t *self, copy_entry_t page)
{
    self->page = page;
    self->page.present = true;
    self->count = 0;
    buf_reset (&self->elements);
}

//  Without any elements, the key is reported as missing.
static int
s_flush (s_reader_t *self, bool has_more)
{
    if (self->elements.failed)
        return ZGRID_NOMEM;
    self->page.value = buf_bytes (&self->elements);
    self->page.more = has_more;
    self->page.present = self->count > 0;
    bool goes_on = self->config->visit (self->config->arg, &self->page, nullptr);
    self->page.continued = has_more;
    self->count = 0;
    buf_reset (&self->elements);
    return goes_on ? ZGRID_OK : S_STOPPED;
}

static int
s_add (s_reader_t *self, bytes_t element, double score)
{
    if (self->config->element_max && element.size > self->config->element_max)
        return ZGRID_TOOBIG;
    bool is_full = self->count == S_PAGE_ELEMENTS || self->elements.size >= S_PAGE_BYTES;
    int status = is_full ? s_flush (self, true) : ZGRID_OK;
    wire_add_array (&self->elements, copy_types[self->page.type].words);
    wire_add_bytes (&self->elements, element);
    if (self->page.type == COPY_ZSET)
        copy_score_add (&self->elements, score);
    self->count++;
    return status;
}

static bool
s_parse_element (mp_reader_t *reader, copy_type_t type, bytes_t *element, double *score)
{
    mp_token_t token = { .real = 0 };
    uint32_t pair;
    bool good = type == COPY_LIST ? mp_bytes (reader, element)
                                  : mp_array (reader, &pair) && mp_bytes (reader, element)
                                        && mp_next (reader, &token) && token.kind == MP_REAL;
    *score = token.real;
    return good;
}

//  An element of a schedule starts with two numbers (data/collections/job_list.h).
static bytes_t
s_without_due_time (bytes_t scheduled)
{
    (void) bytes_cut (&scheduled, ' ');
    (void) bytes_cut (&scheduled, ' ');
    return scheduled;
}

static int
s_add_range (s_reader_t *self, bytes_t range, bool strips, uint32_t *count)
{
    mp_reader_t reader = mp_of (range);
    int status = mp_array (&reader, count) ? ZGRID_OK : ZGRID_MALFORMED;
    for (uint32_t at = 0; status == ZGRID_OK && at < *count; at++) {
        bytes_t element;
        double score;
        if (!s_parse_element (&reader, self->page.type, &element, &score))
            return ZGRID_MALFORMED;
        uint32_t leased = self->is_ready.size ? copy_batch_find (&self->leased, element) : KEY_INDEX_NONE;
        if (leased != KEY_INDEX_NONE)
            self->is_ready.data[leased] = true;
        status = s_add (self, strips ? s_without_due_time (element) : element, score);
    }
    return status;
}

//  Adds the elements of a collection as of a version. With version 0, the first reply chooses it.
static int
s_add_ready (s_reader_t *self, bytes_t key, uint64_t version, bool strips)
{
    bool is_list = self->page.type == COPY_LIST;
    for (uint64_t next = 0, size = S_FIRST_RANGE;;) {
        char first[24], last[24];
        snprintf (first, sizeof first, "%" PRIu64, next);
        snprintf (last, sizeof last, "%" PRIu64, next + size - 1);
        const char *words[] = { is_list ? "LRANGE" : "ZRANGE", first, last, is_list ? nullptr : "WITHSCORES",
                                nullptr };
        copy_reply_t reply;
        uint32_t count = 0;
        int status = s_call (self, key, &version, words, &reply);
        if (status == ZGRID_TOOBIG && size > 1) {
            size /= 2;
            continue;
        }
        if (status == ZGRID_NOTFOUND)
            return version ? ZGRID_CURSOR_EXPIRED : ZGRID_OK;
        status = status == ZGRID_OK ? s_add_range (self, reply.value, strips, &count) : status;
        if (status != ZGRID_OK || count < size)
            return status;
        version = version ? version : reply.version;
        next += size;
        size = reply.value.size < S_PAGE_BYTES / 2 && 2 * size <= S_PAGE_ELEMENTS ? 2 * size : size;
    }
}

static int
s_add_leased (s_reader_t *self, uint32_t position)
{
    copy_entry_t leased = copy_batch_get (&self->leased, position);
    double score;
    memcpy (&score, leased.value.data, sizeof score);
    return self->is_ready.size && self->is_ready.data[position] ? ZGRID_OK : s_add (self, leased.key, score);
}

//  ------------------------------------------------------------------------------------------------
//  Queues

static int
s_read_ttl (s_reader_t *self, bytes_t key)
{
    copy_reply_t reply;
    int status = s_call (self, key, nullptr, (const char *[]) { "PTTL", nullptr }, &reply);
    self->page.expires_at = status == ZGRID_OK ? copy_expiry (reply.integer, reply.sent_at) : 0;
    return status == ZGRID_NOTFOUND ? ZGRID_OK : status;
}

typedef struct {
    bool has_ready, has_schedule;
    uint64_t version, schedule_version;
    uint32_t at_front; // How many of the leased elements precede the ready ones
} s_snapshot_t;

static int
s_store_leased (s_reader_t *self, bytes_t tree)
{
    uint32_t count;
    for (mp_reader_t jobs = tree_array (tree, "leased_jobs", &count); count; count--) {
        double score;
        copy_entry_t job = { .value = bytes_of (&score, sizeof score), .present = true };
        if (!s_parse_element (&jobs, self->page.type, &job.key, &score))
            return ZGRID_MALFORMED;
        if (!copy_batch_add (&self->leased, &job))
            return ZGRID_NOMEM;
    }
    if (self->page.type == COPY_LIST)
        return ZGRID_OK;
    if (!copy_batch_deduplicate (&self->leased, self->config->secret))
        return ZGRID_NOMEM;
    while (!self->is_ready.failed && self->is_ready.size < self->leased.count)
        buf_add (&self->is_ready, &(uint8_t) { false }, 1);
    return self->is_ready.failed ? ZGRID_NOMEM : ZGRID_OK;
}

static int
s_take_snapshot (s_reader_t *self, bytes_t key, s_snapshot_t *snapshot)
{
    copy_reply_t reply;
    s_begin (self, (copy_entry_t) { .key = key, .type = COPY_LIST, .is_queue = true });
    copy_batch_reset (&self->leased);
    buf_reset (&self->is_ready);
    int status = s_call (self, key, &(uint64_t) { 0 }, s_jobs, &reply);
    if (status != ZGRID_OK)
        return status;
    bytes_t tree = reply.value;
    //  During an upgrade, the primary may be unable to list them. The caller then has to look for leases.
    if (tree_get (tree, "leased_jobs").size == 0) {
        *snapshot = (s_snapshot_t) { true, queue_key_with (key, QUEUE_SCHEDULE, &self->schedule), 0, 0, 0 };
        return s_read_ttl (self, key);
    }
    if (tree_number (tree, "omitted"))
        return S_OMITTED;
    uint64_t version = tree_number (tree, "version"), ttl_ms = tree_number (tree, "ttl_ms");
    uint64_t schedule_version = tree_number (tree, "schedule_version");
    self->page.type = bytes_is (tree_text (tree, "type"), "zset") ? COPY_ZSET : COPY_LIST;
    self->page.is_queue = self->page.type == COPY_LIST && (tree_number (tree, "queue") || schedule_version);
    self->page.expires_at = ttl_ms ? copy_expiry ((int64_t) ttl_ms, reply.sent_at) : 0;
    status = s_store_leased (self, tree);
    uint64_t from_back = self->page.type == COPY_LIST ? tree_number (tree, "from_back") : self->leased.count;
    if (status == ZGRID_OK && from_back > self->leased.count)
        return ZGRID_MALFORMED;
    *snapshot = (s_snapshot_t) { version > 0, schedule_version > 0, version, schedule_version,
                                 self->leased.count - (uint32_t) from_back };
    return status;
}

static int
s_add_schedule (s_reader_t *self, bytes_t queue, uint64_t version)
{
    if (!queue_key_with (queue, QUEUE_SCHEDULE, &self->schedule) || self->schedule.failed)
        return ZGRID_NOMEM;
    bytes_t key = buf_bytes (&self->schedule);
    bool merges = self->config->schedule == SCHEDULE_MERGED && self->page.type == COPY_LIST;
    int status = merges ? ZGRID_OK : s_flush (self, false);
    if (!merges)
        s_begin (self, (copy_entry_t) { .key = key, .type = COPY_LIST, .is_queue = true });
    if (status == ZGRID_OK && !self->count) // Otherwise the queue's TTL applies
        status = s_read_ttl (self, key);
    return status == ZGRID_OK ? s_add_ready (self, key, version, merges) : status;
}

static int
s_try (s_reader_t *self, bytes_t key)
{
    s_snapshot_t snapshot = { 0 };
    int status = s_take_snapshot (self, key, &snapshot);
    for (uint32_t at = 0; status == ZGRID_OK && at < snapshot.at_front; at++)
        status = s_add_leased (self, at);
    if (status == ZGRID_OK && snapshot.has_ready)
        status = s_add_ready (self, key, snapshot.version, false);
    for (uint32_t at = self->leased.count; status == ZGRID_OK && at > snapshot.at_front; at--)
        status = s_add_leased (self, at - 1);
    if (status == ZGRID_OK && snapshot.has_schedule && self->config->schedule != SCHEDULE_IGNORED)
        status = s_add_schedule (self, key, snapshot.schedule_version);
    if (status == ZGRID_OK)
        return s_flush (self, false);
    const copy_entry_t withdrawal = {
        .key = self->page.key, .type = self->page.type, .continued = true, .more = true
    };
    return status == S_STOPPED
                   || (self->page.continued && !self->config->visit (self->config->arg, &withdrawal, nullptr))
               ? S_STOPPED
               : status;
}

static bool
s_conclude (const queue_reader_t *self, bytes_t key, int status)
{
    const char *problem = nullptr;
    if (status == ZGRID_CURSOR_EXPIRED)
        problem = "it changes too much while it is read; stop its workers, or use `zgrid backup`";
    else if (status == ZGRID_NOTFOUND)
        problem = s_displaced;
    else if (status == ZGRID_TOOBIG)
        problem = "an element is larger than limits.value_max";
    else if (status == S_OMITTED)
        problem = "its leased jobs exceed limits.value_max or are of another type; wait until its workers "
                  "have finished, or use `zgrid backup`";
    else if (status == ZGRID_NOMEM)
        return copy_out_of_memory (self->error);
    else if (status == ZGRID_MALFORMED)
        return copy_fail_reply (self->error, "JOBS");
    return problem ? self->visit (self->arg, &(copy_entry_t) { .key = key, .type = COPY_LIST }, problem)
                   : status == ZGRID_OK;
}

static int
s_run (s_reader_t reader, bytes_t key)
{
    int status = s_try (&reader, key);
    buf_clear (&reader.elements);
    copy_batch_clear (&reader.leased);
    buf_clear (&reader.is_ready);
    buf_clear (&reader.schedule);
    return status;
}

static bool
s_read_alone (const queue_reader_t *self, bytes_t key)
{
    int status = ZGRID_CURSOR_EXPIRED;
    for (unsigned attempt = 0; status == ZGRID_CURSOR_EXPIRED && attempt < S_ATTEMPTS; attempt++)
        status = s_run ((s_reader_t) { .config = self }, key);
    return s_conclude (self, key, status);
}

//  ------------------------------------------------------------------------------------------------
//  Batches. Each request depends on the replies before it. To find a key's next request, the reader does a
//  dry run on the replies so far. The requests of all keys then share one round trip.

static bool
s_ignore_page (void *, const copy_entry_t *, const char *)
{
    return true;
}

//  A key is postponed if it has lost its version, or needs more than its share of the batch's memory.
static void
s_request_next (const queue_reader_t *self, bytes_t key, s_fetch_t *fetch, size_t share)
{
    queue_reader_t dry_run = *self;
    dry_run.visit = s_ignore_page;
    fetch->is_postponed = fetch->replies.size > share;
    int status = s_run ((s_reader_t) { &dry_run, buf_bytes (&fetch->replies), .fetch = fetch }, key);
    fetch->is_complete = status != S_PENDING && status != ZGRID_CURSOR_EXPIRED;
}

static bool
s_store_reply (const queue_reader_t *self, s_fetch_t *fetch)
{
    copy_reply_t reply;
    if (s_receive (self->connection, fetch->awaited, &reply) == S_STOPPED)
        return false;
    buf_add (&fetch->replies, &reply, sizeof reply);
    if (reply.value.size)
        buf_add (&fetch->replies, reply.value.data, reply.value.size);
    return !fetch->replies.failed || copy_out_of_memory (self->error);
}

static bool
s_fetch (const queue_reader_t *self, const copy_batch_t *keys, uint32_t first, s_fetch_t *fetches,
         uint32_t count)
{
    size_t share = S_BATCH_BYTES / MAX (count, S_SMALL_BATCH_KEYS);
    for (bool is_first = true, has_more = true; has_more; is_first = false) {
        for (uint32_t at = 0; at < count; at++)
            if (is_first || fetches[at].awaited) {
                fetches[at].awaited = nullptr;
                s_request_next (self, copy_batch_get (keys, first + at).key, &fetches[at], share);
            }
        has_more = false;
        for (uint32_t at = 0; at < count; at++) {
            has_more |= fetches[at].awaited != nullptr;
            if (fetches[at].awaited && !s_store_reply (self, &fetches[at]))
                return false;
        }
    }
    return true;
}

//  Adds the keys that it could not read to `postponed`.
static bool
s_read_batch (const queue_reader_t *self, const copy_batch_t *keys, uint32_t first, uint32_t count,
              copy_batch_t *postponed)
{
    s_fetch_t *fetches = mem_alloc_zero (count, sizeof *fetches);
    if (!fetches)
        return copy_out_of_memory (self->error);
    bool good = count == 1 || s_fetch (self, keys, first, fetches, count);
    for (uint32_t at = 0; at < count; at++) {
        bytes_t key = copy_batch_get (keys, first + at).key;
        const s_reader_t reader = { self, .fetched = buf_bytes (&fetches[at].replies) };
        if (good && fetches[at].is_complete)
            good = s_conclude (self, key, s_run (reader, key));
        else if (good)
            good = copy_batch_add (postponed, &(copy_entry_t) { .key = key })
                   || copy_out_of_memory (self->error);
        buf_clear (&fetches[at].replies);
    }
    mem_free (fetches);
    return good;
}

static bool
s_read_batches (const queue_reader_t *self, const copy_batch_t *keys, uint32_t size, copy_batch_t *postponed)
{
    for (uint32_t first = 0; first < keys->count; first += size)
        if (!s_read_batch (self, keys, first, MIN (keys->count - first, size), postponed))
            return false;
    return true;
}

bool
queue_reader_read (const queue_reader_t *self, const copy_batch_t *keys)
{
    copy_batch_t postponed = { .count = 0 }, alone = { .count = 0 };
    bool good = s_read_batches (self, keys, S_BATCH_KEYS,
                                keys->count > S_SMALL_BATCH_KEYS ? &postponed : &alone)
                && s_read_batches (self, &postponed, S_SMALL_BATCH_KEYS, &alone);
    for (uint32_t at = 0; good && at < alone.count; at++)
        good = s_read_alone (self, copy_batch_get (&alone, at).key);
    copy_batch_clear (&postponed);
    copy_batch_clear (&alone);
    return good;
}

static bool
s_receive_kind (const queue_reader_t *self, bytes_t key, copy_batch_t *queues)
{
    copy_reply_t reply;
    int status = s_receive (self->connection, *s_jobs, &reply);
    if (queues && status == ZGRID_OK && tree_number (reply.value, "queue")
        && !copy_batch_add (queues, &(copy_entry_t) { .key = key }))
        status = ZGRID_NOMEM;
    return s_conclude (self, key, status);
}

bool
queue_reader_examine (const queue_reader_t *self, const copy_batch_t *keys, copy_batch_t *queues)
{
    for (uint32_t first = 0; first < keys->count; first += S_BATCH_KEYS) {
        uint32_t end = MIN (keys->count, first + S_BATCH_KEYS);
        for (uint32_t at = first; at < end; at++)
            s_send (self->connection, copy_batch_get (keys, at).key, &(uint64_t) { 0 }, s_jobs);
        for (uint32_t at = first; at < end; at++)
            if (!s_receive_kind (self, copy_batch_get (keys, at).key, queues))
                return false;
    }
    return true;
}
