//  scan_page: one page of SCAN: the keys of a table from a position on (index.h), with bounded work. It may
//  end between any two positions, so neither an expensive pattern nor large values block the actor for longer
//  than one key takes.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SCAN_PAGE_H_INCLUDED
#define SCAN_PAGE_H_INCLUDED

#include "data/entries/index.h"
#include "storage/maps/scan_filter.h"

#define SCAN_COUNT 100 // Entries examined for one page, without the option count
#define SCAN_COUNT_MAX 10000
#define SCAN_PAGE_BYTES (1u << 20) // A page ends at this size
#define SCAN_PAGE_BUCKETS 16384    // or after so many buckets

//  Returns key and value of an entry; false: skip it.
typedef bool (scan_read_fn) (void *arg, const entry_t *entry, bytes_t *key, bytes_t *value);

typedef struct {
    scan_read_fn *read;
    void *arg;        // For read
    const struct storage *storage; // NULL for an AP map, which has only strings
    buf_t *out;       // Encoded keys, and values and versions if requested
    uint32_t items;   // In `out`
    uint64_t looked;  // Entries examined
    uint64_t count;   // Limit for `looked`
    uint32_t buckets; // Buckets left to examine
    scan_filter_t filter;
} scan_page_t;

//  Empties `out`. Returns as scan_filter_begin.
unsigned
    scan_page_begin (scan_page_t *self, const options_t *options, scan_regex_t *regex, buf_t *out, char *text,
                     const char **why);

//  A key that has no entry, because all its elements are leased or delayed.
typedef struct {
    uint64_t position; // Where its entry would be
    bytes_t key;
} scan_hidden_t;

//  The partitions: `index` and every `actors`-th after it.
typedef struct {
    uint32_t index, actors, partitions;
    //  Returns the table of a partition, whose entries `read` gets next; NULL: empty. arg: the page's.
    index_t *(*find) (void *arg, uint32_t partition);
    //  Optional. Appends that partition's hidden keys from a position on, in any order and with repetitions.
    void (*find_hidden) (void *arg, uint64_t position, buf_t *hidden);
} scan_span_t;

//  Continues from the options' cursor, through all partitions or the one that the options name. *cursor
//  becomes that of the next page, (partition + 1) << 33 | position; 0 at the end. A cursor is independent of
//  the table's size and valid on every copy, so that an iteration returns each key exactly once. False:
//  invalid cursor.
bool
    scan_page_walk (scan_page_t *self, const scan_span_t *span, uint64_t *cursor);

//  To be called after the reply: frees a buffer that large values have enlarged.
void
    scan_page_end (scan_page_t *self);

#endif
