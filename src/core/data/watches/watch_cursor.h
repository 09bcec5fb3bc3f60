//  watch_cursor: the state of a watch as text, which clients keep and send back.
//
//      cursor = "w1" cluster map scope key-size first count key span… checksum mark…
//      span   = seq, index << 2 | in snapshot << 1 | has seen, [scan], [seen - seq]
//      mark   = "." partition span checksum
//
//  Each field is a number, written with five bits per character of the URL-safe Base64 alphabet; the sixth
//  bit says that more characters follow. Except in a mark, seq is the difference from the previous span's.
//  A mark replaces the span of its partition, so that a cursor can be advanced by appending to it.
//
//  A watch with the option `commits` has cursors that begin with "w2", and no marks:
//
//      cursor = "w2" cluster map scope key-size first count key span… flags entries entry… checksum
//      span   = seq, index << 3 | has row << 2 | in snapshot << 1 | has seen, [scan], [seen - seq], [row]
//      entry  = partition, seq
//
//  These are the fields of watch_resume_t. An entry's partition is the difference from the previous entry's,
//  and its seq that from the previous one in the partition, or from the span's.
//  SPDX-License-Identifier: MPL-2.0
#ifndef WATCH_CURSOR_H_INCLUDED
#define WATCH_CURSOR_H_INCLUDED

#include "watch_poll.h"

#define WATCH_SPAN_TEXT 8 // A typical number of characters for one span, for estimates of memory

typedef struct {
    uint64_t cluster;
    uint32_t map; // watch_cursor_map_id
    watch_filter_t filter;
    uint32_t first, count; // The partitions that it covers
    watch_span_t spans[];  // The filter's key follows
} watch_cursor_t;

enum {
    WATCH_RESUME_COMMITS = 1,  // Always set in a "w2" cursor
    WATCH_RESUME_ROWS = 2,     // The watch has the option `rows`
    WATCH_RESUME_OPEN = 4,     // The client has a part of a commit
    WATCH_RESUME_SNAPSHOT = 8, // That commit is the snapshot
};

typedef struct {
    uint64_t seq;
    uint32_t partition;
} watch_overtaken_t;

//  What a cursor for whole commits has besides its spans.
typedef struct {
    unsigned flags;
    //  A sorted list of watch_overtaken_t, for the partitions in which the client has changes from beyond the
    //  span. It has all log entries up to the last one that is listed there, except the others that are
    //  listed.
    buf_t overtaken;
} watch_resume_t;

uint32_t
    watch_cursor_map_id (bytes_t map);

//  A cursor whose spans are not opened yet. Copies the filter. NULL without memory; free it with mem_free.
watch_cursor_t *
    watch_cursor_new (uint64_t cluster, uint32_t map, const watch_filter_t *filter, uint32_t first,
                      uint32_t count);

//  The same positions with another filter, which must cover the same partitions. NULL without memory.
watch_cursor_t *
watch_cursor_copy (const watch_cursor_t *self, const watch_filter_t *filter);

static inline watch_span_t *
watch_cursor_span (watch_cursor_t *self, uint32_t partition)
{
    return &self->spans[partition - self->first];
}

//  Returns ZGRID_OK, ZGRID_MALFORMED or ZGRID_NOMEM. *cursor_p is NULL unless it succeeds.
unsigned
    watch_cursor_decode (bytes_t text, watch_cursor_t **cursor_p);

//  The same for all of a cursor. The caller frees the buffer in `resume`, even after a failure.
unsigned
watch_cursor_decode_resume (bytes_t text, watch_cursor_t **cursor_p, watch_resume_t *resume);

//  The size of a cursor's text without its marks.
size_t
    watch_cursor_base_size (bytes_t text);

//  Replaces the contents of `to`. Every watcher keeps a text, so this leaves little room unused.
void
watch_cursor_keep_text (buf_t *to, bytes_t text);

//  These append text to `out`.
void
    watch_cursor_encode (const watch_cursor_t *self, buf_t *out);
//  The same positions with another filter, as in watch_cursor_copy.
void
watch_cursor_encode_with (const watch_cursor_t *self, const watch_filter_t *filter, buf_t *out);
//  The same as a "w2" cursor, unless `resume` is NULL.
void
watch_cursor_encode_resume (const watch_cursor_t *self, const watch_filter_t *filter,
                            const watch_resume_t *resume, buf_t *out);
void
    watch_cursor_encode_mark (const watch_cursor_t *self, const watch_span_t *span, buf_t *out);

#endif
