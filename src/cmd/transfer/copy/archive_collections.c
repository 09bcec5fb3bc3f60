//  archive_collections: see archive_collections.h.
//  SPDX-License-Identifier: MPL-2.0
#include "archive_collections.h"

#include <stdlib.h>

#include "storage/companions/job_lease.h"

typedef struct {
    job_lease_t lease;
    uint32_t position; // Within its lease
    uint64_t version;
    bool is_returned;
} s_job_t;

typedef struct {
    copy_entry_fn *visit;
    void *arg;
    copy_error_t *error;
    uint64_t wall;
    key_index_t nodes, queues; // Positions in `values`, and of a queue's first job in `jobs`
    buf_t values;              // bytes_t
    buf_t jobs;                // s_job_t, by queue and then by age
    //  The collection that is being read
    snapshot_chunk_entry_t head;
    pages_t pages;
    buf_t commands; // Sent by the reader
    size_t received;
    buf_t arguments, reply, elements;
} s_reader_t;

void
archive_collections_add_head (archive_collections_t *self, snapshot_chunk_entry_t head, uint64_t expires_at)
{
    head.left = expires_at;
    snapshot_chunk_add_entry (&self->heads, &head);
}

void
archive_collections_add_companion (archive_collections_t *self, const snapshot_chunk_entry_t *entry)
{
    snapshot_chunk_add_entry (&self->companion, entry);
}

void
archive_collections_clear (archive_collections_t *self)
{
    buf_clear (&self->heads);
    buf_clear (&self->companion);
}

static bool
s_next_entry (bytes_t *rest, snapshot_chunk_entry_t *entry)
{
    const uint8_t *at = rest->data;
    if (rest->size == 0 || !snapshot_chunk_read_entry (&at, at + rest->size, bytes_load4 (at), entry))
        return false;
    *rest = bytes_after (*rest, (size_t) (at - rest->data));
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  The companion

static s_job_t *
s_jobs (const s_reader_t *self, size_t *count_p)
{
    *count_p = self->jobs.size / sizeof (s_job_t);
    return (s_job_t *) (void *) self->jobs.data;
}

static int
s_compare_jobs (const void *a, const void *b)
{
    const s_job_t *one = a, *other = b;
    int order = bytes_compare (one->lease.queue, other->lease.queue);
    if (!order && one->version == other->version)
        return (one->position > other->position) - (one->position < other->position);
    return order ? order : (one->version > other->version) - (one->version < other->version);
}

static void
s_index_lease (s_reader_t *self, s_job_t job)
{
    job_lease_t whole = job.lease;
    if (!whole.is_batch)
        buf_add (&self->jobs, &job, sizeof job);
    for (; whole.is_batch && lease_split (&whole, &job.lease); job.position++)
        buf_add (&self->jobs, &job, sizeof job);
}

//  Returns false if out of memory.
static bool
s_index_companion (s_reader_t *self, bytes_t entries)
{
    for (snapshot_chunk_entry_t entry; s_next_entry (&entries, &entry);) {
        s_job_t job = { .version = entry.version };
        if (entry.key.size == LEASE_KEY_SIZE && lease_decode (entry.value, &job.lease))
            s_index_lease (self, job);
        else if (key_index_add (&self->nodes, 0, entry.key, self->nodes.count))
            buf_add (&self->values, &entry.value, sizeof entry.value);
        else
            return false;
    }
    size_t count;
    s_job_t *jobs = s_jobs (self, &count);
    if (count)
        qsort (jobs, count, sizeof *jobs, s_compare_jobs);
    for (size_t at = 0; at < count; at++)
        if ((at == 0 || !bytes_equal (jobs[at].lease.queue, jobs[at - 1].lease.queue))
            && !key_index_add (&self->queues, 0, jobs[at].lease.queue, (uint32_t) at))
            return false;
    return !self->jobs.failed && !self->values.failed;
}

static bool
s_read_node (void *arg, bytes_t key, page_view_t *view)
{
    const s_reader_t *self = arg;
    uint32_t position = key_index_find (&self->nodes, 0, key);
    bytes_t value;
    if (position == KEY_INDEX_NONE)
        return false;
    memcpy (&value, self->values.data + position * sizeof value, sizeof value);
    *view = (page_view_t) { .number = view->number, .data = value.data, .size = value.size };
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  A copy_connection_t that executes commands on the current head

static void
s_send (void *arg, bytes_t key, const bytes_t *words, uint32_t count)
{
    s_reader_t *self = arg;
    (void) key;
    if (self->received)
        buf_reset (&self->commands);
    self->received = 0;
    wire_add_array (&self->commands, count);
    while (count--)
        wire_add_bytes (&self->commands, *words++);
}

static bool
s_receive (void *arg, const char *command, copy_reply_t *reply)
{
    s_reader_t *self = arg;
    const snapshot_chunk_entry_t *head = &self->head;
    mp_reader_t commands = mp_of (bytes_after (buf_bytes (&self->commands), self->received));
    value_t words = { .kind = VALUE_TREE };
    if (self->commands.failed || !mp_raw (&commands, &words.bytes))
        return copy_out_of_memory (self->error);
    self->received += words.bytes.size;
    *reply = (copy_reply_t) { .status = ZGRID_OK, .integer = -1 }; // s_visit_page sets the TTL
    if (strcmp (command, "TYPE") == 0)
        reply->value = bytes_str (collection_type_name (collection_type_of (head->value)));
    if (strcmp (command, "TYPE") == 0 || strcmp (command, "PTTL") == 0)
        return true;
    collection_op_t op = { .pages = &self->pages,
                           .key = head->key,
                           .stored = { .exists = true,
                                       .is_collection = true,
                                       .value = { .data = head->value.data, .size = head->value.size } },
                           .wall = self->wall,
                           .reply = &self->reply,
                           .reply_max = UINT32_MAX };
    buf_reset (&self->reply);
    if (collection_decode (&op, words, &self->arguments))
        collection_execute (&op);
    reply->status = (int) op.status;
    reply->value = buf_bytes (&self->reply);
    return op.status == ZGRID_OK || op.status == ZGRID_TOOBIG
           || copy_fail (self->error, reply->status, "cannot read %.*s from the backup: %s",
                         (int) head->key.size, (const char *) head->key.data, op.error);
}

//  ------------------------------------------------------------------------------------------------
//  Pages

static copy_type_t
s_type_of (const s_job_t *job)
{
    return lease_has_score (job->lease.command) ? COPY_ZSET : COPY_LIST;
}

//  As on a server, a job is dropped if its key now holds another type.
static void
s_add_job (s_reader_t *self, s_job_t *job, copy_type_t type)
{
    job->is_returned = true;
    if (s_type_of (job) != type)
        return;
    wire_add_array (&self->elements, copy_types[type].words);
    wire_add_bytes (&self->elements, job->lease.element);
    if (type == COPY_ZSET)
        copy_score_add (&self->elements, job->lease.score);
}

//  Jobs return to the end that they were taken from, with the oldest outermost. In a sorted set they come
//  first, so that a member that has been added again keeps its new score.
static bool
s_visit_page (void *arg, const copy_entry_t *page, const char *unsupported)
{
    s_reader_t *self = arg;
    copy_entry_t result = *page;
    result.expires_at = self->head.left;
    size_t count, first = key_index_find (&self->queues, 0, page->key), end = first;
    s_job_t *jobs = s_jobs (self, &count);
    result.is_queue = page->type == COPY_LIST
                      && (head_is_queue (self->head.value)
                          || (first != KEY_INDEX_NONE && jobs[first].lease.is_queue));
    if (first == KEY_INDEX_NONE || (page->continued && page->more))
        return self->visit (self->arg, &result, unsupported);
    buf_reset (&self->elements);
    for (; end < count && bytes_equal (jobs[end].lease.queue, page->key); end++)
        if (!page->continued && jobs[end].lease.command != COLLECTION_RPOP)
            s_add_job (self, &jobs[end], page->type);
    buf_add (&self->elements, page->value.data, page->value.size);
    while (!page->more && end-- > first)
        if (jobs[end].lease.command == COLLECTION_RPOP)
            s_add_job (self, &jobs[end], page->type);
    result.value = buf_bytes (&self->elements);
    return self->elements.failed ? copy_out_of_memory (self->error)
                                 : self->visit (self->arg, &result, unsupported);
}

static bool
s_read_heads (s_reader_t *self, bytes_t heads)
{
    const copy_connection_t connection = { s_send, s_receive, .arg = self };
    copy_batch_t key = { .count = 0 };
    bool good = true;
    while (good && s_next_entry (&heads, &self->head)) {
        copy_batch_reset (&key);
        good = (copy_batch_add (&key, &(copy_entry_t) { .key = self->head.key })
                || copy_out_of_memory (self->error))
               && copy_read_collections (&connection, &key, &(copy_read_options_t) { .keys_only = false },
                                         s_visit_page, self, self->error);
    }
    copy_batch_clear (&key);
    return good;
}

//  A queue has no head if all its jobs are leased.
static bool
s_read_remaining_jobs (s_reader_t *self)
{
    size_t count;
    const s_job_t *jobs = s_jobs (self, &count);
    self->head = (snapshot_chunk_entry_t) { .left = 0 };
    for (size_t at = 0; at < count; at++) {
        const copy_entry_t page = { .key = jobs[at].lease.queue,
                                    .present = true,
                                    .type = s_type_of (&jobs[at]) };
        if (!jobs[at].is_returned && !s_visit_page (self, &page, NULL))
            return false;
    }
    return true;
}

bool
archive_collections_read (const archive_collections_t *self, const hash_secret_t *secret, uint64_t wall,
                          copy_entry_fn *visit, void *arg, copy_error_t *error)
{
    s_reader_t reader = { visit, arg, error, wall, .nodes.secret = secret, .queues.secret = secret };
    reader.pages.source = (pages_source_t) { .read = s_read_node, .arg = &reader, .memory_max = SIZE_MAX };
    bool good = !self->heads.failed && !self->companion.failed
                        && s_index_companion (&reader, buf_bytes (&self->companion))
                    ? s_read_heads (&reader, buf_bytes (&self->heads)) && s_read_remaining_jobs (&reader)
                    : copy_out_of_memory (error);
    pages_clear (&reader.pages);
    key_index_clear (&reader.nodes);
    key_index_clear (&reader.queues);
    buf_clear (&reader.values);
    buf_clear (&reader.jobs);
    buf_clear (&reader.commands);
    buf_clear (&reader.arguments);
    buf_clear (&reader.reply);
    buf_clear (&reader.elements);
    return good;
}
