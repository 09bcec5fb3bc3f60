//  map_scan: see map_scan.h.
//  SPDX-License-Identifier: MPL-2.0
#include "map_scan.h"

#include "protocol/queue_keys.h"
#include "base/timer_heap.h"
#include "redis/topology/cluster_redirect.h"
#include "router/split.h"
#include "storage/operations/scan_page.h"

#define S_NONE UINT32_MAX
#define S_PARTS_FIRST 16 // Sizes that a page asks for at first, which suffice unless the database is sparse
#define S_PARTS_MAX 512
#define S_READS_MAX 32                    // Partitions that are read in parallel
#define S_BYTES_MAX (4 * SCAN_PAGE_BYTES) // Further replies are dropped, and read again for a later page
#define S_SKIP_MS 200                     // For how long pages without a matching key are skipped

typedef struct {
    uint64_t cursor; // Where the unread keys of the partition begin, or 0 if there are none
    uint32_t partition;
    uint32_t entries;      // UINT32_MAX if unknown
    uint32_t keys;         // Those that were read,
    uint32_t offset, size; // and where they are, counted from `base`
} s_part_t;

typedef struct {
    options_t options;
    redis_reply_fn *then;
    uint64_t mark, skip_until;
    size_t base;         // The bytes of the scratch buffer that belong to the caller
    uint32_t next;       // The partition after those in `parts`, or S_NONE
    uint32_t count;      // Of `parts`
    uint32_t first_read; // The reply for this part is never dropped, so that every page makes progress
    s_part_t parts[S_PARTS_MAX];
} s_scan_t;

static void
s_begin (redis_request_t *request, s_scan_t *self, uint64_t cursor);
static void
s_plan (redis_request_t *request, s_scan_t *self);

bool
map_scan_open_page (const reply_t *reply, mp_reader_t *reader, uint32_t *count, uint64_t *cursor)
{
    meta_t meta;
    if (reply->value.kind != VALUE_TREE || !meta_decode (reply->meta, &meta))
        return false;
    *cursor = meta.given & META_cursor ? meta.cursor : 0;
    *reader = mp_of (reply->value.bytes);
    return mp_array (reader, count);
}

static bool
s_send (redis_request_t *request, op_t op, const options_t *options, redis_reply_fn *then, uint64_t mark)
{
    grid_request_t record = { .op = op, .map = request_map (request), .options = options };
    return request_send (request, &record, then, mark);
}

static uint64_t
s_start_of (uint32_t partition)
{
    return partition == S_NONE ? 0 : ((uint64_t) partition + 1) << MAP_SCAN_SHIFT;
}

//  Returns the first partition from this one on that the scan covers, or S_NONE.
static uint32_t
s_covered_from (const redis_request_t *request, uint32_t partition)
{
    const view_t *view = request_view (request);
    if (cluster_adds_up (request))
        return cluster_next_own (request, partition);
    return partition < (view ? view->partitions : request_config (request)->partitions) ? partition : S_NONE;
}

static s_part_t *
s_add_part (const redis_request_t *request, s_scan_t *self)
{
    s_part_t *part = &self->parts[self->count++];
    *part = (s_part_t) { .cursor = s_start_of (self->next), .partition = self->next, .entries = UINT32_MAX };
    self->next = s_covered_from (request, self->next + 1);
    return part;
}

//  The page ends in the first partition that has unread keys. Whatever was read of later ones is dropped,
//  because the cursor will visit them again, and no key may be returned twice.
static void
s_finish (redis_request_t *request, s_scan_t *self)
{
    buf_t *scratch = request_scratch (request), page = BUF_INIT;
    uint32_t keys = 0, end = 0;
    uint64_t cursor = 0;
    for (; end < self->count && !cursor; end++) {
        keys += self->parts[end].keys;
        cursor = self->parts[end].cursor;
    }
    cursor = cursor ? cursor : s_start_of (self->next);
    if (keys == 0 && cursor && request_moment (request).now < self->skip_until) {
        scratch->size = self->base;
        s_begin (request, self, cursor);
        return;
    }
    wire_add_map (&page, 1);
    wire_add_named_uint (&page, "cursor", cursor);
    size_t meta_size = page.size;
    wire_add_array (&page, keys);
    for (const s_part_t *part = self->parts; part < self->parts + end && !scratch->failed; part++)
        if (part->size)
            buf_add (&page, scratch->data + self->base + part->offset, part->size);
    scratch->size = self->base;
    if (page.failed || scratch->failed)
        request_fail (request, REDIS_OOM);
    else {
        reply_t reply = { .status = ZGRID_OK,
                          .value = { .kind = VALUE_TREE,
                                     .bytes = bytes_after (buf_bytes (&page), meta_size) },
                          .meta = bytes_of (page.data, meta_size) };
        self->then (request, &reply, self->mark);
    }
    buf_clear (&page);
}

static void
s_receive_keys (redis_request_t *request, const reply_t *reply, uint64_t index)
{
    s_scan_t *self = request_state (request, sizeof *self);
    s_part_t *part = &self->parts[index];
    buf_t *scratch = request_scratch (request);
    mp_reader_t keys;
    if (reply->status != ZGRID_OK) {
        request_fail_status (request, reply);
        return;
    }
    part->offset = (uint32_t) (scratch->size - self->base);
    if (part->offset < S_BYTES_MAX || index == self->first_read) {
        if (!map_scan_open_page (reply, &keys, &part->keys, &part->cursor)) {
            request_fail (request, "ERR invalid reply from the cluster");
            return;
        }
        part->size = (uint32_t) (keys.end - keys.at);
        buf_add (scratch, keys.at, part->size);
    }
    if (request_pending (request) == 0)
        s_finish (request, self);
}

//  Reads the parts before `end` that are not empty.
static void
s_read (redis_request_t *request, s_scan_t *self, uint32_t end)
{
    options_t options = self->options;
    options.given |= OPT_partition;
    self->first_read = S_NONE;
    for (uint32_t at = 0; at < end; at++) {
        const s_part_t *part = &self->parts[at];
        if (!part->cursor)
            continue;
        self->first_read = (uint32_t) sooner (self->first_read, at);
        options.partition = part->partition;
        options.cursor = part->cursor;
        //  A page that is exactly full would not reach the end of its partition, which may also have grown.
        options.count = part->entries > self->options.count
                            ? self->options.count
                            : sooner (2 * (uint64_t) part->entries, SCAN_COUNT_MAX);
        if (!s_send (request, OP_SCAN, &options, s_receive_keys, at))
            return;
    }
    if (self->first_read == S_NONE)
        s_finish (request, self);
}

//  An unavailable partition fails the scan only when the cursor reaches it.
static void
s_receive_size (redis_request_t *request, const reply_t *reply, uint64_t index)
{
    s_scan_t *self = request_state (request, sizeof *self);
    s_part_t *part = &self->parts[index];
    if (reply->status != ZGRID_OK && index == 0) {
        request_fail_status (request, reply);
        return;
    }
    if (reply->status == ZGRID_OK && reply->value.kind == VALUE_INT)
        part->entries = (uint32_t) sooner ((uint64_t) reply->value.integer, UINT32_MAX);
    if (part->entries == 0)
        part->cursor = 0;
    if (request_pending (request) == 0)
        s_plan (request, self);
}

//  Reads as many whole partitions as fit into the page, but first asks for more sizes if all known ones fit.
static void
s_plan (redis_request_t *request, s_scan_t *self)
{
    uint64_t total = 0;
    uint32_t end = 0, reads = 0;
    for (; end < self->count; end++) {
        total += self->parts[end].entries;
        reads += self->parts[end].entries > 0;
        if (total > self->options.count || reads > S_READS_MAX) {
            s_read (request, self, reads == 1 ? end + 1 : end);
            return;
        }
    }
    if (self->next == S_NONE || end == S_PARTS_MAX) {
        s_read (request, self, end);
        return;
    }
    for (uint32_t most = end ? S_PARTS_MAX : S_PARTS_FIRST; self->count < most && self->next != S_NONE;) {
        options_t options = { .given = OPT_partition, .partition = s_add_part (request, self)->partition };
        if (self->options.given & OPT_type && queue_scan_reads_leases (self->options.type))
            options.given |= OPT_nodes; // A partition without keys can still have leases
        if (!s_send (request, OP_SIZE, &options, s_receive_size, self->count - 1))
            return;
    }
}

static void
s_begin (redis_request_t *request, s_scan_t *self, uint64_t cursor)
{
    self->count = 0;
    self->next = cursor ? (uint32_t) (cursor >> MAP_SCAN_SHIFT) - 1 : s_covered_from (request, 0);
    if (cursor == 0 || cursor == s_start_of (self->next))
        s_plan (request, self);
    else {
        s_add_part (request, self)->cursor = cursor;
        s_read (request, self, 1);
    }
}

void
map_scan_page (redis_request_t *request, const options_t *options, redis_reply_fn *then, uint64_t mark)
{
    const view_t *view = request_view (request);
    split_scan_t position;
    //  A cursor with a stride comes from a standalone node, which visits the partitions in another order.
    if (!view || view->members_count < 2 || !split_scan (options->cursor, view->partitions, &position)
        || (!cluster_adds_up (request) && (position.stride || view->partitions == 1))) {
        s_send (request, OP_SCAN, options, then, mark);
        return;
    }
    s_scan_t *self = request_state (request, sizeof *self);
    if (!self)
        return;
    self->options = *options;
    self->then = then;
    self->mark = mark;
    self->base = request_scratch (request)->size;
    self->skip_until = request_moment (request).now + S_SKIP_MS;
    s_begin (request, self, position.cursor);
}
