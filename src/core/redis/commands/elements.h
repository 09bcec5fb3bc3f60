//  elements: the contents of lists, sets and sorted sets in one buffer, for commands that combine or reorder
//  them in a sandbox (combined.h).
//
//  A command that runs alone reads its sources in *windows*. When the nodes of a window have to be fetched,
//  it pauses, and its next run continues there. It therefore never holds a whole source in memory.
//
//  The functions return false after they have ended the request, with an error or for a pause.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ELEMENTS_H_INCLUDED
#define ELEMENTS_H_INCLUDED

#include "combined.h"
#include "member_index.h"

typedef struct {
    bytes_t key;
    collection_type_t type; // A missing key counts as an empty set
    uint32_t count;         // The number of elements to read
    uint32_t first;         // The rank of the first one, which must be 0 for a set
    double weight;          // Multiplies the scores, which are 1 in lists and sets
    uint32_t position;      // Among the keys of the command; only the caller uses it
} element_source_t;

//  Everything in it survives a pause.
typedef struct {
    redis_request_t *request;
    struct read_set *keys; // NULL if the command cannot pause
    bool has_scores;
    buf_t values; // For packer_read_member. An array of pointers would often be larger than the elements
    uint32_t count;
    member_index_t index; // Of `values`; the caller builds it
    buf_t marks;          // One bit for each byte of `values`
    uint32_t sources_done;
    uint64_t cursor; // The progress within the next source
} elements_t;

//  Describes the whole of a key, with a weight of 1. Fails unless it is a list, a set or a sorted set.
bool
elements_open (redis_request_t *request, bytes_t key, element_source_t *source);

//  Starts without elements, or where the previous run has paused. `may_pause` promises that the command
//  reads only its declared keys, and changes nothing before it has read them.
void
elements_begin (elements_t *self, redis_request_t *request, bool has_scores, bool may_pause);

void
elements_clear (elements_t *self);

//  Executes a command that reads a source, or pauses. The result is valid until the next call.
bool
elements_query (elements_t *self, collection_command_id_t command, bytes_t key, const bytes_t *args,
                uint32_t count, value_t *result);

typedef struct {
    mp_reader_t reader;
    uint32_t count;
    bool has_scores;
} element_window_t;

//  Reads the next elements of a source. After its last ones, `sources_done` is incremented.
bool
elements_read_window (elements_t *self, const element_source_t *source, element_window_t *window);

//  Returns false at the end of the window.
bool
element_window_next (element_window_t *self, bytes_t *value, double *score);

//  Appends the rest of a source.
bool
elements_append_source (elements_t *self, const element_source_t *source);

bool
elements_append (elements_t *self, bytes_t value, double score);

//  Reads the element at an offset, and advances that. Returns false at the end.
bool
elements_next (const elements_t *self, size_t *offset, bytes_t *value, double *score);

void
elements_set_score (elements_t *self, size_t offset, double score);

//  Removes the marks, and makes room for new ones.
bool
elements_reset_marks (elements_t *self);

static inline void
elements_mark (elements_t *self, size_t offset)
{
    self->marks.data[offset / 8] |= (uint8_t) (1U << offset % 8);
}

//  Removes the elements that are not marked, or those that are. This clears the index.
void
elements_retain (elements_t *self, bool keeps_marked);

//  Checks that a buffer for intermediate results has neither failed nor outgrown the limit.
bool
elements_check_buffer (redis_request_t *request, const buf_t *buffer);

#endif
