//  forward_scan: fills a page of a SCAN from many partitions at once.
//
//  A page starts with one partition. If that leaves most of the page empty, the router asks the following
//  partitions for their sizes, and then reads those that are not empty and fit into the page. The page ends
//  before the first partition that has unread keys, so its cursor is the same as after a visit to each in
//  turn, and is valid at members of any release.
//
//  In a dense map, the partitions have similar sizes. So the router remembers how many fit into a page, and
//  reads that many as soon as the next page is requested, which then takes one round trip.
//  SPDX-License-Identifier: MPL-2.0
#include <sys/param.h>

#include "base/mem.h"
#include "forward_impl.h"
#include "split.h"
#include "storage/operations/scan_page.h"

#define S_PARTS_MAX 512     // The most partitions that one page covers
#define S_SIZES_MIN 4       // For fewer partitions, asking for sizes saves no round trip
#define S_SIZES_FILTERED 16 // The first sizes after a filtered page, which does not show how dense the map is
#define S_READS_MAX 128     // Partitions that are read in parallel,
#define S_VALUE_READS_MAX 32 // or with values, when each reply may have a megabyte
#define S_ROUTER_READS 64    // The most reads with values for all scans together, which limits their memory
#define S_SERIAL_MS 60000    // How long a map is not read in parallel after that has wasted large values
#define S_DENSE_MIN 8        // With fewer entries in a partition, its size says little about the next one's
#define S_KEPT_BYTES (4 * SCAN_PAGE_BYTES) // Further replies are dropped, and read again for a later page

static constexpr uint8_t S_TRUE = 0xc3; // In MessagePack

typedef struct {
    uint64_t cursor;       // Where its unread keys begin, or 0 if it was read to the end
    uint32_t entries;      // UINT32_MAX until its size has arrived
    uint32_t items;        // The keys and values that were read,
    uint32_t offset, size; // and their place in `replies`
    bool is_read;
} s_part_t;

struct scan_fill {
    fanout_t sum; // Its records point here, so that they are not counted in the client's window
    forward_t *router;
    forward_record_t *read; // The model for the records that read a partition
    forward_record_t *size; // The same for those that ask for a size
    uint64_t until;         // A slow partition ends the page at this time, well before the client's deadline
    uint64_t cursor;        // Set if the page ends within a partition
    uint32_t first, count;  // The partitions in `parts`
    uint32_t done, sized;   // How many of those are in the page, and how many were asked for their sizes
    uint32_t reads;         // How many were read so far
    uint32_t value_reads;   // Its share of the router's
    size_t received;        // Bytes of keys and values, whether or not they are in the page
    uint32_t examined;      // Entries that count against the option `count`
    uint32_t items;         // In `page`
    bool is_dense;          // It follows a forecast, so the client's own partition is the first of `parts`
    bool is_refused;        // That partition has failed, and the client has got the error
    bool is_ended;          // The page takes nothing more, or a request has failed
    buf_t page, replies;
    s_part_t parts[];
};

//  ------------------------------------------------------------------------------------------------
//  Planning

static uint32_t
s_keys (const forward_record_t *record, uint32_t items)
{
    return items / (1U + record->scan.has_values + record->scan.has_versions);
}

static uint64_t
s_hash_map (const forward_t *router, const forward_record_t *record)
{
    mp_reader_t reader = mp_of (bytes_of (record->data, record->elements_size));
    bytes_t map;
    return mp_skip (&reader) && mp_bytes (&reader, &map) ? hash_key (&router->secret, map) : 0;
}

//  Returns the place for the forecast of the page that starts at a partition, and sets *scan to its hash.
static scan_forecast_t *
s_find_forecast (forward_t *router, const forward_record_t *record, uint32_t partition, uint64_t *scan)
{
    uint64_t page = (uint64_t) partition << 32 | (uint64_t) record->scan.count << 2
                    | (uint64_t) record->scan.has_values << 1 | record->scan.is_filtered;
    *scan = hash_mix (s_hash_map (router, record) ^ page);
    return &router->scans.forecasts[*scan % (sizeof router->scans.forecasts / sizeof (scan_forecast_t))];
}

//  Plans the page that starts at `next`, from the average entries and bytes of the partitions before it. It
//  leaves a margin, because a partition that does not fit has to be read again.
static void
s_forecast (forward_t *router, const forward_record_t *record, uint32_t next, uint32_t entries, size_t bytes)
{
    if (entries < S_DENSE_MIN || next >= router->view->partitions)
        return;
    size_t partitions = MIN ((size_t) record->scan.count * 15 / 16 / entries,
                             (size_t) SCAN_PAGE_BYTES * 15 / 16 / (bytes + 1));
    uint64_t scan;
    scan_forecast_t *forecast = s_find_forecast (router, record, next, &scan);
    if (partitions > 1)
        *forecast = (scan_forecast_t) { scan, entries, (uint32_t) partitions };
}

static void
s_forecast_next_page (const scan_fill_t *self)
{
    uint64_t entries = 0, bytes = 0;
    for (const s_part_t *part = self->parts; part < self->parts + self->done; part++) {
        //  A filter hides how many entries were examined.
        entries += self->read->scan.is_filtered ? part->entries : s_keys (self->read, part->items);
        bytes += part->size;
    }
    if (self->done && !self->cursor)
        s_forecast (self->router, self->read, self->first + self->done, (uint32_t) (entries / self->done),
                    (size_t) (bytes / self->done));
}

//  Returns how many more entries fit into a page, judging by the size of the keys that it has.
static uint32_t
s_room (uint32_t count, uint32_t examined, uint32_t keys, size_t bytes)
{
    if (examined >= count || bytes >= SCAN_PAGE_BYTES)
        return 0;
    return (uint32_t) MIN (count - examined, bytes ? (SCAN_PAGE_BYTES - bytes) * keys / bytes : count);
}

static uint32_t
s_page_room (const scan_fill_t *self)
{
    return s_room (self->read->scan.count, self->examined, s_keys (self->read, self->items), self->page.size);
}

//  Moves the partitions that are empty or were read into the page, in their order.
static void
s_extend_page (scan_fill_t *self)
{
    for (; self->done < self->sized; self->done++) {
        const s_part_t *part = &self->parts[self->done];
        if (part->entries == 0)
            continue;
        if (!part->is_read)
            return;
        bool fits = s_keys (self->read, self->items + part->items) <= self->read->scan.count
                    && self->page.size + part->size <= SCAN_PAGE_BYTES;
        if (self->items && !fits) {
            self->is_ended = true;
            return;
        }
        if (part->size)
            buf_add (&self->page, self->replies.data + part->offset, part->size);
        self->items += part->items;
        self->examined += MIN (part->entries, SCAN_COUNT_MAX);
        if (part->cursor) {
            self->cursor = part->cursor;
            self->is_ended = true;
            return;
        }
    }
}

//  ------------------------------------------------------------------------------------------------
//  Requests

static bool
s_place (forward_t *router, const forward_record_t *model, fanout_t *sum, uint64_t cursor, uint64_t deadline)
{
    size_t size = model->elements_size + model->pairs_size;
    forward_record_t *record = record_copy (router, model, size);
    split_scan_t position;
    if (!record || !split_scan (cursor, router->view->partitions, &position)) {
        record_free (router, record);
        return false;
    }
    memcpy (record->data, model->data, size);
    record->sum = sum;
    record->partition = position.partition;
    record->cursor = position.cursor;
    record->deadline = deadline;
    record->arrived = deadline == model->deadline ? model->arrived : 0;
    if (batches_make_way (router, record, record->partition) && record_place (router, record))
        return true;
    record_free (router, record);
    return false;
}

//  Scans leave half of the router's records to other requests.
static bool
s_ask (forward_t *router, scan_fill_t *self, const forward_record_t *model, uint32_t index)
{
    uint64_t deadline = self->is_dense && index == 0 ? model->deadline : self->until;
    bool is_placed = router->count < router->config.records_max / 2
                     && s_place (router, model, &self->sum, split_start (self->first + index), deadline);
    self->sum.pending += is_placed;
    return is_placed;
}

static void
s_ask_for_sizes (forward_t *router, scan_fill_t *self)
{
    uint64_t width = (uint64_t) s_page_room (self) * (self->done + 1) / (self->examined + 1);
    if (self->sized == 0 && self->read->scan.is_filtered)
        width = MIN (width, S_SIZES_FILTERED);
    if (width < MIN (S_SIZES_MIN, self->count - self->sized))
        return;
    for (; width && self->sized < self->count && s_ask (router, self, self->size, self->sized); width--)
        self->parts[self->sized++].entries = UINT32_MAX;
}

static void
s_ask_for_keys (forward_t *router, scan_fill_t *self)
{
    uint32_t room = s_page_room (self), most = S_READS_MAX;
    //  Until a value has been seen, few are read at a time, because each might fill the page.
    if (self->read->scan.has_values)
        most = MIN (self->items ? S_VALUE_READS_MAX : MIN (1 + 3 * self->reads, S_VALUE_READS_MAX),
                    S_ROUTER_READS - router->scans.value_reads);
    buf_reset (&self->replies);
    for (uint32_t at = self->done; at < self->sized && self->sum.pending < most; at++) {
        uint32_t entries = self->parts[at].entries;
        if (entries == 0)
            continue;
        if (entries > room || !s_ask (router, self, self->read, at))
            return;
        room -= entries;
        self->reads++;
        self->value_reads += self->read->scan.has_values;
        router->scans.value_reads += self->read->scan.has_values;
    }
}

//  ------------------------------------------------------------------------------------------------
//  Replies

static uint64_t *
s_serial_until (forward_t *router, const forward_record_t *record)
{
    uint64_t hash = s_hash_map (router, record);
    return &router->scans.serial_until[hash % (sizeof router->scans.serial_until / sizeof (uint64_t))];
}

static void
s_release_reads (scan_fill_t *self)
{
    self->router->scans.value_reads -= self->value_reads;
    self->value_reads = 0;
}

static void
s_destroy (scan_fill_t *self)
{
    s_release_reads (self);
    mem_free (self->read);
    mem_free (self->size);
    buf_clear (&self->sum.ignored);
    buf_clear (&self->page);
    buf_clear (&self->replies);
    mem_free (self);
}

static uint64_t
s_next_cursor (const scan_fill_t *self)
{
    uint32_t next = self->first + self->done;
    return self->cursor ? self->cursor : next < self->sum.partitions ? split_start (next) : 0;
}

static void
s_reply (scan_fill_t *self)
{
    group_t *group = self->sum.group;
    meta_t meta = { .given = META_cursor | (self->sum.ignored.size ? META_ignored : 0),
                    .cursor = s_next_cursor (self),
                    .ignored = buf_bytes (&self->sum.ignored) };
    if (self->is_refused)
        return;
    if (self->page.failed)
        wire_reply_error (&group->replies, self->sum.id, ZGRID_NOMEM, "out of memory");
    else
        wire_reply_array (&group->replies, self->sum.id, self->items, buf_bytes (&self->page), &meta);
    group->said++;
}

//  Called when no request is pending. Sends the next ones, or else completes the page.
static void
s_continue (forward_t *router, scan_fill_t *self, uint64_t now)
{
    s_extend_page (self);
    s_release_reads (self);
    //  Sizes count entries, so large values among small ones are only noticed when they do not fit.
    if (self->received > self->page.size + SCAN_PAGE_BYTES / 2)
        *s_serial_until (router, self->read) = now + S_SERIAL_MS;
    if (!self->is_dense && !self->is_ended && now < self->until) {
        if (self->done < self->sized)
            s_ask_for_keys (router, self);
        else
            s_ask_for_sizes (router, self);
    }
    if (self->sum.pending)
        return;
    s_forecast_next_page (self);
    uint64_t cursor = s_next_cursor (self);
    bool is_skipped = !self->is_dense && self->items == 0 && cursor && now < self->read->skip_until
                      && s_place (router, self->read, NULL, cursor, self->read->deadline);
    if (!is_skipped)
        s_reply (self);
    s_destroy (self);
}

//  Finds the keys and values in a reply, and its cursor. Returns false if it is not a valid page.
static bool
s_open_page (const reply_t *reply, uint32_t *items, bytes_t *rest, uint64_t *cursor)
{
    meta_t meta;
    if (reply->status != ZGRID_OK || reply->value.kind != VALUE_TREE || !meta_decode (reply->meta, &meta)
        || !(meta.given & META_cursor))
        return false;
    mp_reader_t reader = mp_of (reply->value.bytes);
    *cursor = meta.cursor;
    if (!mp_array (&reader, items))
        return false;
    *rest = bytes_of (reader.at, (size_t) (reader.end - reader.at));
    return true;
}

static bool
s_keep_keys (scan_fill_t *self, s_part_t *part, const reply_t *reply)
{
    bytes_t rest;
    self->received += reply->value.kind == VALUE_TREE ? reply->value.bytes.size : 0;
    bool is_needed = self->is_dense && part == self->parts; // Without it the page would make no progress.
    if ((self->replies.size >= S_KEPT_BYTES && !is_needed)
        || !s_open_page (reply, &part->items, &rest, &part->cursor))
        return false;
    part->offset = (uint32_t) self->replies.size;
    part->size = (uint32_t) rest.size;
    buf_add (&self->replies, rest.data, rest.size);
    part->is_read = !self->replies.failed;
    return part->is_read;
}

//  Takes the reply for the partition at the client's cursor. An error is the reply to the client's request.
static void
s_keep_first_keys (scan_fill_t *self, const reply_t *reply)
{
    meta_t meta;
    meta_keep_ignored (reply->meta, &self->sum.ignored);
    if (s_keep_keys (self, self->parts, reply))
        return;
    if (reply->status == ZGRID_OK)
        group_reply_error (self->sum.group, self->sum.id, ZGRID_NOMEM, "out of memory");
    else {
        wire_reply (&self->sum.group->replies, self->sum.id, reply->status, reply->value, reply->version,
                    meta_decode (reply->meta, &meta) ? &meta : NULL);
        self->sum.group->said++;
    }
    self->is_refused = true;
}

//  An error ends the page before its partition. The next page starts there, and then reports it.
void
scan_answer (forward_t *router, const forward_record_t *record, const reply_t *reply, uint64_t now)
{
    scan_fill_t *self = record->sum->scan;
    s_part_t *part = &self->parts[record->partition - self->first];
    if (self->is_dense && part == self->parts)
        s_keep_first_keys (self, reply);
    else if (record->op == OP_SCAN)
        self->is_ended |= !s_keep_keys (self, part, reply);
    else if (reply->status == ZGRID_OK && reply->value.kind == VALUE_INT)
        part->entries = (uint32_t) MIN ((uint64_t) reply->value.integer, UINT32_MAX);
    if (--self->sum.pending == 0)
        s_continue (router, self, now);
}

//  A failure can occur during a walk through the records, so it must not add any.
static void
s_note_failure (scan_fill_t *self, uint32_t partition, unsigned status, refusal_t reason, const char *text)
{
    if (self->is_dense && partition == self->first) {
        group_reply_refusal (self->sum.group, self->sum.id, status, reason, text);
        self->is_refused = true;
    }
    if (--self->sum.pending)
        return;
    s_extend_page (self);
    s_reply (self);
    s_destroy (self);
}

//  ------------------------------------------------------------------------------------------------
//  Starting

//  Returns a record that asks what the given one has asked, or for the size of the same map.
static forward_record_t *
s_new_model (const forward_record_t *record, op_t op)
{
    buf_t data = BUF_INIT;
    mp_reader_t reader = mp_of (bytes_of (record->data, record->elements_size));
    (void) mp_skip (&reader);
    wire_add_text (&data, op_info (op)->name);
    buf_add (&data, reader.at, (size_t) (reader.end - reader.at));
    size_t elements_size = data.size;
    if (op == OP_SCAN)
        buf_add (&data, record->data + record->elements_size, record->pairs_size);
    else if (record->scan.of_leases) { // A partition without keys can still have leases
        wire_add_text (&data, "nodes");
        buf_add (&data, &S_TRUE, 1);
    }
    forward_record_t *model = data.failed ? NULL : mem_alloc (sizeof *model + data.size);
    if (model) {
        *model = (forward_record_t) { .group = record->group,
                                      .client_id = record->client_id,
                                      .arrived = record->arrived,
                                      .deadline = record->deadline,
                                      .skip_until = record->skip_until,
                                      .op = (uint16_t) op,
                                      .served_by = record->served_by,
                                      .slow = true,
                                      .by_partition = true,
                                      .by_cursor = op == OP_SCAN,
                                      .scan = record->scan,
                                      .elements = record->elements,
                                      .pair_count = op == OP_SCAN ? record->pair_count
                                                                  : record->scan.of_leases,
                                      .elements_size = elements_size,
                                      .pairs_size = data.size - elements_size };
        record_set_kind (model, RECORD_ORDINARY);
        memcpy (model->data, data.data, data.size);
    }
    buf_clear (&data);
    return model;
}

//  The other scans have rules for their order or their path that the additional records would not keep.
static bool
s_may_extend (const forward_record_t *record)
{
    return record->kind == RECORD_ORDINARY && record->stride == 0 && record->path == PATH_ANY
           && record->served_by != SERVED_BY_BACKUP && !record->is_pipelined && !record->is_large
           && !record->after && !record->group->step;
}

//  Returns a page that covers `count` partitions from `first` on, or NULL without memory.
static scan_fill_t *
s_new (forward_t *router, const forward_record_t *record, uint32_t first, uint32_t count, uint64_t now)
{
    scan_fill_t *self = mem_alloc_zero (1, sizeof *self + count * sizeof (s_part_t));
    if (!self)
        return NULL;
    self->sum = (fanout_t) {
        .group = record->group, .id = record->client_id, .partitions = router->view->partitions, .scan = self
    };
    self->sum.note_failure = s_note_failure;
    self->read = s_new_model (record, OP_SCAN);
    self->size = s_new_model (record, OP_SIZE);
    self->until = now + (record->deadline - now + 1) / 2;
    self->router = router;
    self->first = first;
    self->count = count;
    if (self->read && self->size)
        return self;
    s_destroy (self);
    return NULL;
}

bool
scan_continue_dense (forward_t *router, const forward_record_t *record, uint64_t now)
{
    if (record->cursor != split_start (record->partition) || now >= record->deadline
        || !s_may_extend (record))
        return false;
    uint64_t scan;
    scan_forecast_t *forecast = s_find_forecast (router, record, record->partition, &scan);
    if (forecast->scan != scan || now < *s_serial_until (router, record))
        return false;
    //  The forecast may be wrong, so even a read without values can return a megabyte.
    uint32_t count = MIN (MIN (forecast->partitions, router->view->partitions - record->partition),
                          MIN (S_VALUE_READS_MAX, S_ROUTER_READS - router->scans.value_reads));
    scan_fill_t *self = count > 1 ? s_new (router, record, record->partition, count, now) : NULL;
    if (!self)
        return false;
    self->is_dense = true;
    while (self->sized < count && s_ask (router, self, self->read, self->sized))
        self->parts[self->sized++].entries = forecast->entries;
    *forecast = (scan_forecast_t) { 0 };
    self->value_reads = self->sized;
    router->scans.value_reads += self->sized;
    if (self->sum.pending)
        return true;
    s_destroy (self);
    return false;
}

bool
scan_extend (forward_t *router, const forward_record_t *record, const reply_t *reply, uint64_t now)
{
    uint32_t items, first = record->partition + 1,
                    count = MIN (router->view->partitions - first, S_PARTS_MAX);
    uint64_t cursor;
    bytes_t rest;
    //  Only a partition that was read from its start to its end shows that the map is sparse.
    if (now >= record->deadline || !s_may_extend (record)
        || (record->cursor && record->cursor != split_start (record->partition))
        || !s_open_page (reply, &items, &rest, &cursor) || cursor)
        return false;
    if (record->scan.has_values
        && (router->scans.value_reads == S_ROUTER_READS || now < *s_serial_until (router, record)))
        return false;
    uint32_t keys = s_keys (record, items);
    if (count < S_SIZES_MIN
        || s_room (record->scan.count, keys, keys, rest.size) / (keys + 1) < S_SIZES_MIN) {
        s_forecast (router, record, first, keys, rest.size);
        return false;
    }
    scan_fill_t *self = s_new (router, record, first, count, now);
    if (!self)
        return false;
    self->received = rest.size;
    self->examined = keys;
    self->items = items;
    buf_add (&self->page, rest.data, rest.size);
    meta_keep_ignored (reply->meta, &self->sum.ignored);
    if (!self->page.failed)
        s_ask_for_sizes (router, self);
    if (self->sum.pending)
        return true;
    s_destroy (self);
    return false;
}
