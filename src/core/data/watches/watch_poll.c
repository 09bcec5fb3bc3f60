//  watch_poll: see watch_poll.h.
//  SPDX-License-Identifier: MPL-2.0
#include "watch_poll.h"

#define S_NOTES 128U
#define S_MEASURES 64U
#define S_SKIPS_KEPT 8U
#define S_STOPS_AT_LARGE 4U
#define S_COMMITS 2U
#define S_ROWS 1U // This and the next are in the byte of further flags
#define S_ROUND 2U
#define S_LONG_ITEM 128U
#define S_SHORT_SPAN offsetof (watch_span_t, row)
#define S_SWEEP_SHIFT 4
#define S_SWEEP (3U << S_SWEEP_SHIFT)

typedef struct __attribute__ ((packed)) {
    uint8_t scope;
    uint32_t key_size, bytes;
} s_request_t;

typedef struct __attribute__ ((packed)) {
    uint8_t span[S_SHORT_SPAN];
    uint8_t kind;
    uint32_t key_size, value_size;
    uint64_t version, ttl;
} s_item_t;

typedef struct __attribute__ ((packed)) {
    uint64_t row, transaction;
    uint32_t age;
    uint8_t flags;
} s_item_tail_t;

void
watch_poll_begin (buf_t *out, const watch_filter_t *filter, uint32_t bytes, option_set_t options,
                  bool stops_at_large)
{
    unsigned flags = (options & OPT_elements ? S_NOTES : 0) | (options & OPT_skipkept ? S_SKIPS_KEPT : 0)
                     | (stops_at_large ? S_STOPS_AT_LARGE : 0) | (options & OPT_commits ? S_COMMITS : 0);
    uint8_t further = (options & OPT_rows ? S_ROWS : 0) | (options & OPT_sync ? S_ROUND : 0);
    s_request_t head = { (uint8_t) (filter->scope | flags), (uint32_t) filter->key.size, bytes };
    buf_add (out, &head, sizeof head);
    if (flags & S_COMMITS)
        buf_add (out, &further, 1);
    buf_add (out, filter->key.data, filter->key.size);
}

void
watch_poll_begin_measuring (buf_t *out, const watch_filter_t *filter)
{
    s_request_t head = { (uint8_t) (filter->scope | S_MEASURES), (uint32_t) filter->key.size, 0 };
    buf_add (out, &head, sizeof head);
    buf_add (out, filter->key.data, filter->key.size);
}

void
watch_poll_begin_sweep (buf_t *out, watch_sweep_t step, bytes_t names)
{
    s_request_t head = { (uint8_t) (step << S_SWEEP_SHIFT), (uint32_t) names.size, 0 };
    buf_add (out, &head, sizeof head);
    buf_add (out, names.data, names.size);
}

void
watch_poll_add_span (buf_t *out, const watch_span_t *span, option_set_t options)
{
    buf_add (out, span, options & OPT_rows ? sizeof *span : S_SHORT_SPAN);
}

bool
watch_poll_decode (bytes_t encoded, watch_poll_t *poll)
{
    s_request_t head;
    uint8_t further = 0;
    if (!bytes_take (&encoded, &head, sizeof head)
        || (head.scope & S_COMMITS && !bytes_take (&encoded, &further, 1)))
        return false;
    size_t span_size = further & S_ROWS ? sizeof (watch_span_t) : S_SHORT_SPAN;
    if (further > (S_ROWS | S_ROUND) || head.key_size > encoded.size
        || (encoded.size - head.key_size) % span_size)
        return false;
    *poll = (watch_poll_t) { .filter = { (watch_scope_t) (head.scope & WATCH_KEY),
                                         bytes_of (encoded.data, head.key_size) },
                             .bytes = head.bytes,
                             .wants_notes = head.scope & S_NOTES,
                             .skips_kept = head.scope & S_SKIPS_KEPT,
                             .stops_at_large = head.scope & S_STOPS_AT_LARGE,
                             .measures = head.scope & S_MEASURES,
                             .wants_commits = head.scope & S_COMMITS,
                             .wants_rows = further & S_ROWS,
                             .is_round = further & S_ROUND,
                             .sweep = (watch_sweep_t) ((head.scope & S_SWEEP) >> S_SWEEP_SHIFT),
                             .spans = encoded.data + head.key_size,
                             .count = (uint32_t) ((encoded.size - head.key_size) / span_size) };
    return true;
}

watch_span_t
watch_poll_span (const watch_poll_t *self, uint32_t at)
{
    watch_span_t span = { .row = 0 };
    size_t size = self->wants_rows ? sizeof span : S_SHORT_SPAN;
    memcpy (&span, self->spans + at * size, size);
    return span;
}

void
watch_item_write (buf_t *out, const watch_item_t *item)
{
    const s_item_tail_t tail = { item->span.row, item->transaction, item->age, item->flags };
    bool is_long = tail.row || tail.transaction || tail.flags;
    s_item_t head = { .kind = (uint8_t) (item->kind | (is_long ? S_LONG_ITEM : 0)),
                      .key_size = (uint32_t) item->key.size,
                      .value_size = (uint32_t) item->value.size,
                      .version = item->version,
                      .ttl = item->ttl };
    memcpy (head.span, &item->span, sizeof head.span);
    buf_add (out, &head, sizeof head);
    if (is_long)
        buf_add (out, &tail, sizeof tail);
    buf_add (out, item->key.data, item->key.size);
    buf_add (out, item->value.data, item->value.size);
}

bool
watch_item_next (bytes_t *rest, watch_item_t *item)
{
    s_item_t head;
    s_item_tail_t tail = { 0 };
    bytes_t data = *rest;
    if (!bytes_take (&data, &head, sizeof head)
        || (head.kind & S_LONG_ITEM && !bytes_take (&data, &tail, sizeof tail)))
        return false;
    unsigned kind = head.kind & ~S_LONG_ITEM;
    uint64_t size = (uint64_t) head.key_size + head.value_size;
    if (size > data.size || kind < HISTORY_PUT || kind > WATCH_ITEM_FRONTIER)
        return false;
    *item = (watch_item_t) { .span.row = tail.row,
                             .kind = kind,
                             .key = bytes_of (data.data, head.key_size),
                             .value = bytes_of (data.data + head.key_size, head.value_size),
                             .version = head.version,
                             .ttl = head.ttl,
                             .transaction = tail.transaction,
                             .age = tail.age,
                             .flags = tail.flags };
    memcpy (&item->span, head.span, sizeof head.span);
    *rest = bytes_after (data, size);
    return true;
}
