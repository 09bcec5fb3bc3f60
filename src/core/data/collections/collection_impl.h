//  collection_impl: what the files with the commands share.
//  SPDX-License-Identifier: MPL-2.0
#ifndef COLLECTION_IMPL_H_INCLUDED
#define COLLECTION_IMPL_H_INCLUDED

#include <zgrid_error.h>

#include "collection.h"
#include "base/text/args.h"
#include "data/tree/tree.h"

enum {
    VARIANT_BACK = 1, // From the end, or in descending order
    VARIANT_EXISTING = 2,
    VARIANT_MANY = 4,
    VARIANT_FIELDS = 8,
    VARIANT_VALUES = 16,
    VARIANT_SCORE = 32,
    VARIANT_LEX = 64,
    VARIANT_PINNED = 1024 // It accepts collection_inputs_t
};

#define COLLECTION_HASH_LIMIT (UINT64_C (1) << 51) // Hashes fit among the NaNs, see score_index.h
#define ZSET_INDEX (~(COLLECTION_HASH_LIMIT - 1))  // Marks the sort keys of a sorted set's index
#define COLLECTION_SYNTAX "syntax error"
#define COLLECTION_NOT_POSITIVE "value is out of range, must be positive"

collection_fn collection_length, collection_pack, collection_unpack, collection_usage, collection_is_queue;
collection_fn hash_set, hash_set_new, hash_remove, hash_increment, hash_increment_float, hash_get,
    hash_contains, hash_value_size, hash_list, hash_random_fields, hash_scan, set_add, set_pop;
collection_fn list_push, list_pop, list_set, list_insert, list_insert_at, list_remove, list_trim, list_range,
    list_get, list_find;
collection_fn zset_add, zset_remove, zset_remove_range, zset_pop, zset_score, zset_rank, zset_count,
    zset_range, zset_random_members, zset_scan;
collection_fn stream_add, stream_remove, stream_trim, stream_set_id, stream_range, stream_info, stream_after;
collection_fn stream_create_group, stream_set_group_id, stream_destroy_group, stream_create_consumer,
    stream_delete_consumer, stream_restore, stream_is_ready, stream_read_group, stream_acknowledge,
    stream_claim, stream_autoclaim, stream_pending;

//  collection_args.c: checks the key's type and opens its pages. Commands call it where Redis looks up the
//  key, so that the same error comes first. Like the functions below, it returns false if the command has
//  failed.
bool
op_open (collection_op_t *op);
//  hashes.c: stores a field, and returns true if it is new.
bool
hash_put (pages_t *pages, bytes_t field, bytes_t value);
//  Removes a field or member, and returns true if it existed.
bool
hash_delete (pages_t *pages, bytes_t field);
//  sorted_set.c: the sort key of a score.
uint64_t
zset_key_of (double score);

//  stream.c: the index of XADD's ID among its arguments, or `count` if there is none.
uint32_t
stream_id_position (const bytes_t *args, uint32_t count);

static inline bool
op_has (const collection_op_t *op, unsigned variant)
{
    return op->command->variant & variant;
}

static inline bool
op_is_sound (const collection_op_t *op)
{
    return op->status == ZGRID_OK && op->pages->status == PAGES_OK;
}

//  The number of elements.
static inline uint32_t
op_length (const collection_op_t *op)
{
    return collection_count (bytes_of (pages_head (op->pages), op->pages->head->view.size));
}

//  ------------------------------------------------------------------------------------------------
//  collection_args.c

//  Fail because of the arguments, or because of what is stored.
bool
op_reject (collection_op_t *op, const char *error);
bool
op_mismatch (collection_op_t *op, const char *error);
//  The same for a reason in refusal.def, which determines the status. `error` is NULL if it has a fixed text.
bool
op_refuse (collection_op_t *op, refusal_t reason, const char *error);
//  Fails if a command would remove too many elements one by one.
bool
op_may_remove (collection_op_t *op, uint64_t count);

bool
op_int (collection_op_t *op, uint32_t index, int64_t *number_p);
//  Fails with that error if the argument is no number, or is negative.
bool
op_count (collection_op_t *op, uint32_t index, const char *error, int64_t *number_p);

typedef struct {
    uint32_t first, count;
} ranks_t;

//  Applies Redis's rules for inclusive indexes that may count from the end.
ranks_t
ranks_between (int64_t start, int64_t stop, uint32_t length);

uint64_t
member_hash (const pages_t *pages, bytes_t member);

//  Adds an element to the reply. Fails once the reply is too large.
bool
op_reply_bytes (collection_op_t *op, bytes_t bytes);
bool
op_reply_fits (collection_op_t *op);
//  For an array whose length is not known yet.
size_t
op_begin_array (collection_op_t *op);
void
op_end_array (collection_op_t *op, size_t begin, uint32_t count);

//  Fills `ranks` with that many distinct random ranks (uint64_t), in ascending order.
bool
op_sample (collection_op_t *op, uint32_t count, buf_t *ranks);
//  Executes HRANDFIELD, SRANDMEMBER or ZRANDMEMBER. `with` is the keyword that asks for pairs, or NULL.
typedef bool (op_item_fn) (collection_op_t *op, const tree_item_t *item, bool as_pair);
void
op_reply_random (collection_op_t *op, const char *with, op_item_fn *reply_item);

typedef struct {
    uint64_t cursor, count;
    bytes_t pattern;
    bool has_pattern;
    bool only_names; // NOVALUES or NOSCORES
    uint64_t steps; // Spent on matching
    size_t begin;   // Of the array of results
    uint32_t results;
} op_scan_t;

//  Parses the arguments of HSCAN, SSCAN or ZSCAN, opens the collection and begins the reply.
bool
op_begin_scan (collection_op_t *op, op_scan_t *scan);
bool
op_scan_matches (collection_op_t *op, op_scan_t *scan, bytes_t name);
void
op_end_scan (collection_op_t *op, const op_scan_t *scan, uint64_t cursor);

#endif
