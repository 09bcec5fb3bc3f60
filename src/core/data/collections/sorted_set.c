//  sorted_set: the commands of sorted sets. A member's item has the score as its sort key and the member as
//  its payload, so its rank is the member's rank. score_index.h finds a member by its name.
//  SPDX-License-Identifier: MPL-2.0
#include <math.h>
#include <stdio.h>

#include "collection_impl.h"
#include "score_index.h"

#define S_SIGN (UINT64_C (1) << 63)
#define S_SCAN_EFFORT 64 // Members that ZSCAN examines for each result before it reads them all
#define S_SCAN_PASSES 16
#define S_SCAN_STALE_MAX 8192 // Stale index items that one page skips

//  Sort keys are ordered like their scores. Adding zero turns -0 into 0.
uint64_t
zset_key_of (double score)
{
    uint64_t bits = bytes_load8 ((const uint8_t *) &(double) { score + 0.0 });
    return bits & S_SIGN ? ~bits : bits | S_SIGN;
}

static double
s_score_of (uint64_t key)
{
    double score;
    memcpy (&score, &(uint64_t) { key & S_SIGN ? key & ~S_SIGN : ~key }, sizeof score);
    return score;
}

static bool
s_reply_member (collection_op_t *op, const tree_item_t *item, bool with_score)
{
    if (with_score)
        wire_add_array (op->reply, 2);
    bool fits = op_reply_bytes (op, item->payload);
    if (with_score)
        wire_add_real (op->reply, s_score_of (item->key));
    return fits;
}

//  ------------------------------------------------------------------------------------------------
//  ZADD

enum { S_NX = 1, S_XX = 2, S_GT = 4, S_LT = 8, S_CH = 16, S_INCR = 32 };

//  Returns the index of the first score, or UINT32_MAX if the arguments are invalid.
static uint32_t
s_read_add_options (collection_op_t *op, unsigned *flags_p)
{
    static const char *const names[] = { "NX", "XX", "GT", "LT", "CH", "INCR" };
    unsigned flags = op->command->variant ? S_INCR : 0;
    uint32_t first = 0;
    for (unsigned found = 1; found && first < op->count; first += found != 0) {
        found = 0;
        for (unsigned at = 0; at < sizeof names / sizeof *names && op->args[first].size <= 4; at++)
            found |= (unsigned) word_is (op->args[first], names[at]) << at;
        flags |= found;
    }
    unsigned exclusive = flags & (S_NX | S_GT | S_LT);
    double score;
    if (first == op->count || (op->count - first) % 2)
        op_reject (op, COLLECTION_SYNTAX);
    else if (flags & S_NX && flags & S_XX)
        op_reject (op, "XX and NX options at the same time are not compatible");
    else if (exclusive & (exclusive - 1))
        op_reject (op, "GT, LT, and/or NX options at the same time are not compatible");
    else if (flags & S_INCR && op->count - first > 2)
        op_reject (op, "INCR option supports a single increment-element pair");
    for (uint32_t at = first; op->status == ZGRID_OK && at < op->count; at += 2)
        if (!word_double (op->args[at], false, &score))
            op_reject (op, "value is not a valid float");
    *flags_p = flags;
    return op->status == ZGRID_OK ? first : UINT32_MAX;
}

typedef enum { S_SKIPPED, S_UNCHANGED, S_UPDATED, S_ADDED } s_outcome_t;

static s_outcome_t
s_add_one (collection_op_t *op, unsigned flags, bytes_t member, double *score_p)
{
    member_place_t place;
    if (!score_index_find (op->pages, member, &place))
        return !(flags & S_XX) && score_index_add (op->pages, &place, zset_key_of (*score_p), member)
                   ? S_ADDED
                   : S_SKIPPED;
    if (flags & S_NX)
        return S_SKIPPED;
    if (flags & S_INCR && isnan (*score_p += s_score_of (place.key))) {
        op_refuse (op, REFUSAL_NOT_FINITE, "resulting score is not a number (NaN)");
        return S_SKIPPED;
    }
    uint64_t key = zset_key_of (*score_p);
    if ((flags & S_GT && key <= place.key) || (flags & S_LT && key >= place.key))
        return S_SKIPPED;
    return key != place.key && score_index_rescore (op->pages, &place, key, member) ? S_UPDATED : S_UNCHANGED;
}

void
zset_add (collection_op_t *op)
{
    unsigned flags;
    uint32_t first = s_read_add_options (op, &flags), counted = 0;
    s_outcome_t outcome = S_SKIPPED;
    double score = 0;
    if (first == UINT32_MAX || !op_open (op))
        return;
    for (uint32_t at = first; at < op->count && op_is_sound (op); at += 2) {
        word_double (op->args[at], false, &score);
        outcome = s_add_one (op, flags, op->args[at + 1], &score);
        counted += outcome == S_ADDED || (outcome == S_UPDATED && flags & S_CH);
    }
    if (!(flags & S_INCR))
        wire_add_uint (op->reply, counted);
    else if (outcome == S_SKIPPED)
        wire_add_nil (op->reply);
    else
        wire_add_real (op->reply, score);
}

//  ------------------------------------------------------------------------------------------------
//  Single members

void
zset_remove (collection_op_t *op)
{
    uint32_t removed = 0;
    member_place_t place;
    op_open (op);
    for (uint32_t at = 0; at < op->count && op_is_sound (op); at++)
        removed += score_index_find (op->pages, op->args[at], &place)
                   && score_index_remove (&place.member, &(tree_item_t) { place.key, op->args[at] });
    wire_add_uint (op->reply, removed);
}

void
zset_score (collection_op_t *op)
{
    member_place_t place;
    if (op_has (op, VARIANT_MANY))
        wire_add_array (op->reply, op->count);
    op_open (op);
    for (uint32_t at = 0; at < op->count && op_is_sound (op); at++)
        if (score_index_find (op->pages, op->args[at], &place))
            wire_add_real (op->reply, s_score_of (place.key));
        else
            wire_add_nil (op->reply);
}

void
zset_rank (collection_op_t *op)
{
    member_place_t place;
    bool back = op_has (op, VARIANT_BACK), with_score = op->count == 2;
    if (op->count > 2)
        op_reject (op, back ? "wrong number of arguments for 'zrevrank' command"
                            : "wrong number of arguments for 'zrank' command");
    else if (with_score && !word_is (op->args[1], "WITHSCORE"))
        op_reject (op, COLLECTION_SYNTAX);
    if (op->status != ZGRID_OK || !op_open (op) || !score_index_find (op->pages, op->args[0], &place)) {
        wire_add_nil (op->reply);
        return;
    }
    uint32_t rank = tree_rank (&place.member);
    if (with_score)
        wire_add_array (op->reply, 2);
    wire_add_uint (op->reply, back ? op_length (op) - 1 - rank : rank);
    if (with_score)
        wire_add_real (op->reply, s_score_of (place.key));
}

void
zset_pop (collection_op_t *op)
{
    int64_t asked = 1;
    if (op->count > 1)
        op_reject (op, COLLECTION_SYNTAX);
    if (op->count > 1 || (op->count && !op_count (op, 0, COLLECTION_NOT_POSITIVE, &asked)) || !op_open (op))
        return;
    uint32_t count = asked < op_length (op) ? (uint32_t) asked : op_length (op);
    if (op->count || count == 0) // Without a count, the reply is the pair itself
        wire_add_array (op->reply, count);
    bool back = op_has (op, VARIANT_BACK);
    tree_walk_t walk;
    tree_item_t item = { 0 };
    tree_walk_begin (&walk, op->pages, back ? op_length (op) - 1 : 0, count, back);
    while (tree_walk_next (&walk, &item) && s_reply_member (op, &item, true))
        ;
    if (op_is_sound (op) && count == 1) // The cursor is already there
        score_index_remove (&walk.cursor, &item);
    else if (op_is_sound (op))
        score_index_remove_range (op->pages, back ? op_length (op) - count : 0, count);
}

void
zset_random_members (collection_op_t *op)
{
    op_reply_random (op, "WITHSCORES", s_reply_member);
}

//  ------------------------------------------------------------------------------------------------
//  Ranges

//  One end of a range, as an index, a score or a member.
typedef struct {
    int64_t index;
    uint64_t key;
    bytes_t member;
    uint8_t mark; // '(' if it is excluded; '[', '-' or '+' for members
} s_bound_t;

static bool
s_read_bound (collection_op_t *op, unsigned by, uint32_t index, s_bound_t *bound)
{
    bytes_t word = op->args[index];
    double score;
    *bound = (s_bound_t) { .mark = word.size ? word.data[0] : 0 };
    if (by & VARIANT_LEX) {
        bound->member = bytes_after (word, word.size != 0);
        return bound->mark == '(' || bound->mark == '[' || bytes_is (word, "-") || bytes_is (word, "+")
               || op_reject (op, "min or max not valid string range item");
    }
    if (!(by & VARIANT_SCORE))
        return op_int (op, index, &bound->index);
    if (!word_double (bytes_after (word, bound->mark == '('), true, &score))
        return op_reject (op, "min or max is not a float");
    bound->key = zset_key_of (score);
    return true;
}

//  Returns the rank of the first member that is greater than this one, or equal to it unless `after` is set.
static uint32_t
s_bisect_members (collection_op_t *op, bytes_t member, bool after)
{
    uint32_t low = 0, high = op_length (op);
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        tree_cursor_t cursor;
        tree_item_t item;
        if (!tree_read_rank (&cursor, op->pages, middle, &item))
            return 0;
        int order = bytes_compare (item.payload, member);
        if (order < 0 || (order == 0 && after))
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

//  Returns the rank at which a range begins, or the one after its end. As in Redis, ranges of members assume
//  that the scores put the members in alphabetical order. If all scores are equal, one descent is enough.
static uint32_t
s_rank_of (collection_op_t *op, unsigned by, const s_bound_t *bound, bool is_end)
{
    bool after = (bound->mark == '(') != is_end, found;
    tree_cursor_t cursor;
    tree_item_t item;
    if (by & VARIANT_SCORE)
        return tree_rank_of_key (op->pages, bound->key + after);
    if (bound->mark == '-' || bound->mark == '+' || op_length (op) == 0)
        return bound->mark == '+' ? op_length (op) : 0;
    if (!tree_read_rank (&cursor, op->pages, 0, &item))
        return 0;
    if (tree_rank_of_key (op->pages, item.key + 1) < op_length (op))
        return s_bisect_members (op, bound->member, after);
    if (!tree_seek_item (&cursor, op->pages, (tree_item_t) { item.key, bound->member }, &found))
        return 0;
    return tree_rank (&cursor) + (found && after);
}

//  The range is in the first two arguments. Its ranks count from the lowest score, whatever the direction.
static bool
s_open_range (collection_op_t *op, unsigned by, ranks_t *ranks)
{
    bool by_rank = !(by & (VARIANT_SCORE | VARIANT_LEX)), swapped = !by_rank && by & VARIANT_BACK;
    s_bound_t low, high;
    if (!s_read_bound (op, by, swapped, &low) || !s_read_bound (op, by, !swapped, &high) || !op_open (op))
        return false;
    if (by_rank) {
        *ranks = ranks_between (low.index, high.index, op_length (op));
        ranks->first = by & VARIANT_BACK ? op_length (op) - ranks->first - ranks->count : ranks->first;
        return true;
    }
    uint32_t first = s_rank_of (op, by, &low, false), end = s_rank_of (op, by, &high, true);
    *ranks = (ranks_t) { first, end > first ? end - first : 0 };
    return op_is_sound (op);
}

void
zset_count (collection_op_t *op)
{
    ranks_t ranks;
    if (s_open_range (op, op->command->variant, &ranks))
        wire_add_uint (op->reply, ranks.count);
}

void
zset_remove_range (collection_op_t *op)
{
    ranks_t ranks;
    if (!s_open_range (op, op->command->variant, &ranks))
        return;
    wire_add_uint (op->reply, ranks.count);
    score_index_remove_range (op->pages, ranks.first, ranks.count);
}

typedef struct {
    unsigned by;
    bool with_scores;
    int64_t offset, limit; // A negative limit: none
} s_query_t;

static bool
s_read_query (collection_op_t *op, s_query_t *query)
{
    bool is_general = op->command->variant == 0; // Only ZRANGE has REV, BYSCORE and BYLEX
    *query = (s_query_t) { .by = op->command->variant, .limit = -1 };
    for (uint32_t at = 2; at < op->count && op->status == ZGRID_OK; at++) {
        bytes_t word = op->args[at];
        bool may_choose = is_general && !(query->by & (VARIANT_SCORE | VARIANT_LEX));
        if (word_is (word, "WITHSCORES"))
            query->with_scores = true;
        else if (word_is (word, "LIMIT") && at + 2 < op->count) {
            if (op_int (op, at + 1, &query->offset))
                op_int (op, at + 2, &query->limit);
            at += 2;
        } else if (is_general && !(query->by & VARIANT_BACK) && word_is (word, "REV"))
            query->by |= VARIANT_BACK;
        else if (may_choose && word_is (word, "BYSCORE"))
            query->by |= VARIANT_SCORE;
        else if (may_choose && word_is (word, "BYLEX"))
            query->by |= VARIANT_LEX;
        else
            op_reject (op, COLLECTION_SYNTAX);
    }
    if (!(query->by & (VARIANT_SCORE | VARIANT_LEX))) {
        query->offset = 0;
        if (query->limit != -1)
            op_reject (op,
                       "syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX");
    }
    if (query->with_scores && query->by & VARIANT_LEX)
        op_reject (op, "syntax error, WITHSCORES not supported in combination with BYLEX");
    return op->status == ZGRID_OK;
}

void
zset_range (collection_op_t *op)
{
    s_query_t query;
    ranks_t ranks;
    tree_walk_t walk;
    tree_item_t item;
    if (!s_read_query (op, &query) || !s_open_range (op, query.by, &ranks))
        return;
    bool back = query.by & VARIANT_BACK;
    uint32_t skipped = query.offset >= 0 && query.offset < ranks.count ? (uint32_t) query.offset
                                                                       : ranks.count;
    uint32_t left = ranks.count - skipped;
    uint32_t count = query.limit >= 0 && query.limit < left ? (uint32_t) query.limit : left;
    wire_add_array (op->reply, count);
    tree_list_begin (&walk, op->pages, ranks.first + (back ? left - 1 : skipped), count, back);
    while (tree_walk_next (&walk, &item) && s_reply_member (op, &item, query.with_scores))
        ;
}

//  ------------------------------------------------------------------------------------------------
//  ZSCAN walks the index, so that a member is found even if its score changes between two pages.

//  Replies with the members in a range of ranks whose hashes are at least `low` and less than `high`.
static void
s_scan_members (collection_op_t *op, op_scan_t *scan, ranks_t ranks, uint64_t low, uint64_t high)
{
    tree_walk_t walk;
    tree_item_t item;
    char score[32];
    tree_walk_begin (&walk, op->pages, ranks.first, ranks.count, false);
    while (op_is_sound (op) && tree_walk_next (&walk, &item)) {
        uint64_t hash = member_hash (op->pages, item.payload);
        if (hash < low || hash >= high || !op_scan_matches (op, scan, item.payload))
            continue;
        op_reply_bytes (op, item.payload);
        scan->results++;
        if (scan->only_names)
            continue;
        op_reply_bytes (
            op, bytes_of (score, (size_t) snprintf (score, sizeof score, "%.17g", s_score_of (item.key))));
        scan->results++;
    }
}

//  The index gives only a member's score. If many members share their scores, reading them all a few times is
//  cheaper than searching for each. Returns the next cursor.
static uint64_t
s_scan_page (collection_op_t *op, op_scan_t *scan)
{
    pages_t *pages = op->pages;
    uint64_t effort = 0, next = scan->cursor, hash, key = 0, listed_hash = 0, listed_key = 0;
    index_walk_t index;
    if (next == COLLECTION_HASH_LIMIT || !score_index_walk_begin (&index, pages, next))
        return 0;
    for (uint64_t seen = 0, stale = 0; op_is_sound (op) && score_index_walk_next (&index, &hash, &key);
         seen++) {
        if (hash >= next && (seen - stale >= scan->count || op->reply->size > op->reply_max / 2))
            return hash;
        if (hash == listed_hash && key == listed_key) // A stale item may equal a live one
            continue;
        uint32_t first = tree_rank_of_key (pages, key), count = tree_rank_of_key (pages, key + 1) - first;
        stale += count == 0 && stale < S_SCAN_STALE_MAX;
        if ((effort += count) > S_SCAN_EFFORT * scan->count) {
            next = hash + COLLECTION_HASH_LIMIT / S_SCAN_PASSES;
            s_scan_members (op, scan, (ranks_t) { 0, op_length (op) }, hash, next);
            return next < COLLECTION_HASH_LIMIT ? next : 0;
        }
        uint32_t results = scan->results;
        s_scan_members (op, scan, (ranks_t) { first, count }, hash, hash + 1);
        if (scan->results > results) {
            listed_hash = hash;
            listed_key = key;
        }
        next = hash + 1;
    }
    return 0;
}

void
zset_scan (collection_op_t *op)
{
    op_scan_t scan;
    if (!op_begin_scan (op, &scan))
        return;
    bool is_small = pages_head (op->pages)[HEAD_HEIGHT] == 0;
    if (is_small)
        s_scan_members (op, &scan, (ranks_t) { 0, op_length (op) }, 0, COLLECTION_HASH_LIMIT);
    op_end_scan (op, &scan, is_small ? 0 : s_scan_page (op, &scan));
}
