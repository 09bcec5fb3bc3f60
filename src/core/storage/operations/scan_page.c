//  scan_page: see scan_page.h.
//  SPDX-License-Identifier: MPL-2.0
#include "scan_page.h"

#include <stdlib.h>

#include "storage/requests/call.h"
#include "protocol/queue_keys.h"
#include "protocol/status.h"

#define S_BUCKET_MAX 64 // Most entries of one home bucket that can be ordered: it has 8 slots

unsigned
scan_page_begin (scan_page_t *self, const options_t *options, scan_regex_t *regex, buf_t *out, char *text,
                 const char **why)
{
    *self = (scan_page_t) { .out = out,
                            .count = options->given & OPT_count ? options->count : SCAN_COUNT,
                            .buckets = SCAN_PAGE_BUCKETS };
    buf_reset (out);
    if (self->count == 0 || self->count > SCAN_COUNT_MAX) {
        *why = "count must be between 1 and 10,000";
        return ZGRID_MALFORMED;
    }
    return scan_filter_begin (&self->filter, options, regex, text, why);
}

static bool
scan_page_is_full (const scan_page_t *self)
{
    return self->looked >= self->count || self->buckets == 0 || self->filter.steps >= SCAN_PAGE_STEPS
           || self->out->size >= SCAN_PAGE_BYTES || self->filter.gave_up;
}

//  Entries of one bucket, in the order of their positions.
typedef struct {
    struct {
        uint64_t position;
        entry_t *entry;
    } items[S_BUCKET_MAX];
    unsigned count;
    uint64_t end; // Entries from here on did not fit
} s_bucket_t;

static void
s_order_one (void *arg, slot_t *slot, entry_t *entry, uint64_t hash)
{
    s_bucket_t *bucket = arg;
    uint64_t position = index_position (hash);
    (void) slot;
    if (bucket->count == S_BUCKET_MAX) {
        uint64_t last = bucket->items[S_BUCKET_MAX - 1].position;
        uint64_t behind = position > last ? position : last;
        bucket->end = behind < bucket->end ? behind : bucket->end;
        if (position >= last)
            return;
        bucket->count--;
    }
    unsigned at = bucket->count++;
    for (; at && bucket->items[at - 1].position > position; at--)
        bucket->items[at] = bucket->items[at - 1];
    bucket->items[at].position = position;
    bucket->items[at].entry = entry;
}

static bool
s_has_type (const scan_page_t *self, const entry_t *entry)
{
    const options_t *options = self->filter.options;
    if (!(options->given & OPT_type) || bytes_is (options->type, QUEUE_SCAN_ALL))
        return true;
    if (bytes_is (options->type, "queue"))
        return self->storage && entry_is_collection (entry) && head_is_queue (entry_value (entry));
    collection_type_t type = self->storage ? storage_entry_type (self->storage, entry) : COLLECTION_NONE;
    return bytes_is (options->type, collection_type_name (type));
}

//  `entry` is NULL for a hidden key.
static void
s_add_key (scan_page_t *self, bytes_t key, bytes_t value, const entry_t *entry)
{
    if (!scan_filter_matches (&self->filter, key))
        return;
    wire_add_bytes (self->out, key);
    self->items++;
    if (self->filter.options->given & OPT_withvalues) {
        if (!entry || entry_is_collection (entry))
            wire_add_nil (self->out);
        else
            wire_add_bytes (self->out, value);
        self->items++;
    }
    if (self->filter.options->given & OPT_withversions) {
        wire_add_uint (self->out, entry ? entry_version (entry) : 0);
        self->items++;
    }
}

static void
s_add_entry (scan_page_t *self, const entry_t *entry)
{
    bytes_t key, value;
    self->looked++;
    if (self->read (self->arg, entry, &key, &value) && s_has_type (self, entry))
        s_add_key (self, key, value, entry);
}

//  Adds the entries from `position` on until the page is full. Returns the next position, or `end`.
static uint64_t
scan_page_read (scan_page_t *self, index_t *index, uint64_t position, uint64_t end)
{
    if (!index)
        return end;
    while (position < end && !scan_page_is_full (self)) {
        s_bucket_t bucket; // Not cleared as a whole, because there are many buckets
        bucket.count = 0;
        bucket.end = INDEX_END;
        uint64_t next = index_visit (index, position, s_order_one, &bucket);
        self->buckets--;
        for (unsigned at = 0; at < bucket.count && bucket.items[at].position < end; at++) {
            uint64_t place = bucket.items[at].position;
            //  Entries of one position stay together: a cursor cannot distinguish them
            bool begins = at && place != bucket.items[at - 1].position;
            if (begins && (place >= bucket.end || scan_page_is_full (self)))
                return place;
            s_add_entry (self, bucket.items[at].entry);
        }
        position = next < bucket.end ? next : bucket.end;
    }
    return position < end ? position : end;
}

static int
s_compare_hidden (const void *a, const void *b)
{
    const scan_hidden_t *one = a, *other = b;
    return one->position == other->position ? bytes_compare (one->key, other->key)
                                            : (one->position > other->position ? 1 : -1);
}

//  A hidden key takes the place of its entry, so it is returned once however often its jobs come and go.
static uint64_t
s_read_partition (scan_page_t *self, const scan_span_t *span, index_t *index, uint64_t position)
{
    buf_t list = BUF_INIT;
    if (span->find_hidden)
        span->find_hidden (self->arg, position, &list);
    self->out->failed |= list.failed;
    scan_hidden_t *hidden = (void *) list.data;
    size_t count = list.size / sizeof *hidden, at = 0;
    if (count > 1)
        qsort (hidden, count, sizeof *hidden, s_compare_hidden);
    while (at < count) {
        position = scan_page_read (self, index, position, hidden[at].position);
        if (scan_page_is_full (self))
            break;
        position = scan_page_read (self, index, position, position + 1);
        for (; at < count && hidden[at].position < position; at++)
            if (at == 0 || !bytes_equal (hidden[at].key, hidden[at - 1].key)) {
                self->looked++;
                s_add_key (self, hidden[at].key, bytes_str (""), nullptr);
            }
    }
    buf_clear (&list);
    return at < count ? position : scan_page_read (self, index, position, INDEX_END);
}

#define S_PARTITION_SHIFT 33

//  False: invalid cursor.
static bool
s_begins_at (const scan_page_t *self, const scan_span_t *span, uint64_t *partition, uint64_t *position)
{
    const options_t *options = self->filter.options;
    bool single = options->given & OPT_partition;
    *partition = single ? options->partition : span->index;
    *position = 0;
    if (!(options->given & OPT_cursor) || options->cursor == 0)
        return true;
    uint64_t named = (options->cursor >> S_PARTITION_SHIFT) - 1;
    *position = options->cursor & (2 * INDEX_END - 1);
    if (named >= span->partitions || *position > INDEX_END || (single && named != *partition)
        || named % span->actors != span->index)
        return false;
    *partition = named;
    return true;
}

bool
scan_page_walk (scan_page_t *self, const scan_span_t *span, uint64_t *cursor)
{
    uint64_t partition, position;
    bool single = self->filter.options->given & OPT_partition;
    if (!s_begins_at (self, span, &partition, &position))
        return false;
    while (partition < span->partitions) {
        index_t *index = span->find (self->arg, (uint32_t) partition);
        position = s_read_partition (self, span, index, position);
        if (position < INDEX_END)
            break;
        position = 0;
        partition = single ? span->partitions : partition + span->actors;
        if (scan_page_is_full (self))
            break;
        self->buckets--;
    }
    *cursor = partition < span->partitions ? (partition + 1) << S_PARTITION_SHIFT | position : 0;
    return true;
}

void
scan_page_end (scan_page_t *self)
{
    buf_trim (self->out, 4 * SCAN_PAGE_BYTES);
}
