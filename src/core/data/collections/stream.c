//  stream: the commands of streams. An item's sort key is the time of its ID. Its payload starts with the
//  sequence number, encoded so that payloads are ordered like their numbers.
//
//      payload = bytes of the sequence number u8, those bytes in big-endian order, fields and values
//
//  Fields and values are one MessagePack array, which replies copy as it is.
//  SPDX-License-Identifier: MPL-2.0
#include "stream.h"

#define S_TRIM_STEP 100 // Like Redis's nodes, a step of approximate trimming ends after this many entries
#define S_TRIM_STEP_BYTES 4096
#define S_TRIM_LIMIT 10000

static const char s_invalid_id[] = "Invalid stream ID specified as stream command argument";

//  ------------------------------------------------------------------------------------------------
//  IDs

static bool
s_parse_number (bytes_t digits, uint64_t *number_p)
{
    return digits.size && word_uint (digits, number_p);
}

bool
stream_word_id (bytes_t word, uint64_t sequence, stream_id_t *id)
{
    size_t size = word.size;
    bytes_t time = bytes_cut (&word, '-');
    id->sequence = sequence;
    return s_parse_number (time, &id->time) && (time.size == size || s_parse_number (word, &id->sequence));
}

bool
stream_parse_id (collection_op_t *op, bytes_t word, uint64_t sequence, bool strict, stream_id_t *id)
{
    *id = bytes_is (word, "+") ? STREAM_ID_MAX : STREAM_ID_MIN;
    if (!strict && (bytes_is (word, "+") || bytes_is (word, "-")))
        return true;
    return stream_word_id (word, sequence, id) || op_reject (op, s_invalid_id);
}

static char *
s_print_backward (char *end, uint64_t number)
{
    do
        *--end = (char) ('0' + number % 10);
    while (number /= 10);
    return end;
}

void
stream_reply_id (collection_op_t *op, stream_id_t id)
{
    char text[48], *end = text + sizeof text, *at = s_print_backward (end, id.sequence);
    *--at = '-';
    at = s_print_backward (at, id.time);
    wire_add_bytes (op->reply, bytes_of (at, (size_t) (end - at)));
}

stream_id_t
stream_head_id (const collection_op_t *op, size_t field)
{
    return (stream_id_t) { bytes_load8 (pages_head (op->pages) + field),
                           bytes_load8 (pages_head (op->pages) + field + 8) };
}

bytes_t
stream_encode_number (uint64_t number, uint8_t encoded[STREAM_NUMBER_MAX])
{
    uint8_t size = encoded[0] = (uint8_t) (number ? (71 - __builtin_clzll (number)) / 8 : 0);
    for (uint8_t at = size; at; at--, number >>= 8)
        encoded[at] = (uint8_t) number;
    return bytes_of (encoded, 1u + size);
}

//  ------------------------------------------------------------------------------------------------
//  Entries

static bool
s_decode (pages_t *pages, const tree_item_t *item, stream_entry_t *entry)
{
    *entry = (stream_entry_t) { .id.time = item->key, .fields = item->payload };
    return stream_take_number (&entry->fields, &entry->id.sequence) || pages_fail (pages, PAGES_DAMAGED);
}

bool
stream_read_entry (collection_op_t *op, uint32_t rank, tree_cursor_t *cursor, stream_entry_t *entry)
{
    tree_item_t item;
    return tree_read_rank (cursor, op->pages, rank, &item) && s_decode (op->pages, &item, entry);
}

//  Returns the number of entries with a smaller ID.
static uint32_t
s_rank_of (collection_op_t *op, stream_id_t id)
{
    uint8_t sequence[STREAM_NUMBER_MAX];
    tree_item_t probe = { id.time, stream_encode_number (id.sequence, sequence) };
    tree_cursor_t cursor;
    bool found;
    if (stream_is_before (stream_head_id (op, STREAM_LAST_ID), id))
        return op_length (op);
    return tree_seek_item (&cursor, op->pages, probe, &found) ? tree_rank (&cursor) : 0;
}

uint32_t
stream_rank_after (collection_op_t *op, stream_id_t id)
{
    return stream_increment (&id) ? s_rank_of (op, id) : op_length (op);
}

bool
stream_find_entry (collection_op_t *op, stream_id_t id, stream_entry_t *entry)
{
    uint32_t rank = s_rank_of (op, id);
    tree_cursor_t cursor;
    return rank < op_length (op) && stream_read_entry (op, rank, &cursor, entry)
           && !stream_is_before (id, entry->id);
}

stream_id_t
stream_first_id (collection_op_t *op)
{
    tree_cursor_t cursor;
    stream_entry_t entry;
    return op_length (op) && stream_read_entry (op, 0, &cursor, &entry) ? entry.id : STREAM_ID_MIN;
}

bool
stream_reply_entry (collection_op_t *op, const stream_entry_t *entry)
{
    mp_reader_t fields = mp_of (entry->fields);
    if (!mp_skip (&fields) || !mp_at_end (&fields))
        return pages_fail (op->pages, PAGES_DAMAGED);
    wire_add_array (op->reply, 2);
    stream_reply_id (op, entry->id);
    buf_add (op->reply, entry->fields.data, entry->fields.size);
    return op_reply_fits (op);
}

void
stream_reply_entries (collection_op_t *op, uint32_t first, uint32_t end, int64_t most, bool backward)
{
    uint32_t count = end > first ? end - first : 0;
    tree_walk_t walk;
    tree_item_t item;
    stream_entry_t entry;
    count = most > 0 && most < count ? (uint32_t) most : count;
    wire_add_array (op->reply, count);
    tree_list_begin (&walk, op->pages, backward ? end - 1 : first, count, backward);
    while (tree_walk_next (&walk, &item) && s_decode (op->pages, &item, &entry)
           && stream_reply_entry (op, &entry))
        ;
}

//  ------------------------------------------------------------------------------------------------
//  Trimming

typedef struct {
    bool by_length, by_id, approximate, may_create;
    int64_t length, limit; // A negative limit: none was given
    stream_id_t id;
} s_trim_t;

static bool
s_is_strategy (bytes_t word)
{
    return word_is (word, "MAXLEN") || word_is (word, "MINID");
}

//  Returns the number of arguments of the option at that index, or 0 if it is no option.
static uint32_t
s_option_size (const bytes_t *args, uint32_t count, uint32_t at)
{
    if (word_is (args[at], "NOMKSTREAM"))
        return 1;
    if (at + 1 == count || !(s_is_strategy (args[at]) || word_is (args[at], "LIMIT")))
        return 0;
    bool has_operator = s_is_strategy (args[at]) && at + 2 < count
                        && (bytes_is (args[at + 1], "~") || bytes_is (args[at + 1], "="));
    return has_operator ? 3 : 2;
}

uint32_t
stream_id_position (const bytes_t *args, uint32_t count)
{
    uint32_t at = 0;
    for (uint32_t size; at < count && (size = s_option_size (args, count, at));)
        at += size;
    return at;
}

static bool
s_read_trim_option (collection_op_t *op, uint32_t at, uint32_t size, s_trim_t *trim)
{
    if (word_is (op->args[at], "LIMIT"))
        return op_int (op, at + 1, &trim->limit)
               && (trim->limit >= 0 || op_reject (op, "The LIMIT argument must be >= 0."));
    if (trim->by_length || trim->by_id)
        return op_reject (op, "syntax error, MAXLEN and MINID options at the same time are not compatible");
    trim->approximate = size == 3 && bytes_is (op->args[at + 1], "~");
    trim->by_id = word_is (op->args[at], "MINID");
    trim->by_length = !trim->by_id;
    if (trim->by_id)
        return stream_parse_id (op, op->args[at + size - 1], 0, true, &trim->id);
    return op_int (op, at + size - 1, &trim->length)
           && (trim->length >= 0 || op_reject (op, "The MAXLEN argument must be >= 0."));
}

//  Reads the options before the argument `end`.
static bool
s_read_trim (collection_op_t *op, uint32_t end, s_trim_t *trim)
{
    *trim = (s_trim_t) { .may_create = true, .limit = -1 };
    for (uint32_t at = 0, size; at < end && op->status == ZGRID_OK; at += size) {
        size = s_option_size (op->args, op->count, at);
        if (size == 1)
            trim->may_create = false;
        else
            s_read_trim_option (op, at, size, trim);
    }
    return op->status == ZGRID_OK;
}

static bool
s_check_trim (collection_op_t *op, const s_trim_t *trim, bool is_required)
{
    if (trim->limit > 0 && !trim->by_length && !trim->by_id)
        return op_reject (op, "syntax error, LIMIT cannot be used without specifying a trimming strategy");
    if (is_required && !trim->by_length && !trim->by_id)
        return op_reject (op, "syntax error, XTRIM must be called with a trimming strategy");
    return trim->limit < 0 || trim->approximate
           || op_reject (op, "syntax error, LIMIT cannot be used without the special ~ option");
}

//  Rounds a number of leading entries down to whole steps.
static uint32_t
s_whole_steps (pages_t *pages, uint32_t count)
{
    uint32_t whole = count - count % S_TRIM_STEP;
    tree_walk_t walk;
    tree_walk_begin (&walk, pages, whole, count - whole, false);
    while (tree_walk_skip_bytes (&walk, S_TRIM_STEP_BYTES))
        whole = walk.rank;
    return whole;
}

static uint32_t
s_trim (collection_op_t *op, const s_trim_t *trim)
{
    uint32_t length = op_length (op);
    uint32_t count = trim->by_id                                ? s_rank_of (op, trim->id)
                     : trim->by_length && trim->length < length ? length - (uint32_t) trim->length
                                                                : 0;
    int64_t limit = trim->limit < 0 ? S_TRIM_LIMIT : trim->limit;
    if (trim->approximate && limit && limit < count)
        count = (uint32_t) limit;
    if (trim->approximate && count < length)
        count = s_whole_steps (op->pages, count);
    tree_remove_range (op->pages, 0, count);
    return count;
}

void
stream_trim (collection_op_t *op)
{
    uint32_t end = stream_id_position (op->args, op->count);
    s_trim_t trim;
    if (s_read_trim (op, end, &trim)
        && ((end == op->count && trim.may_create) || op_reject (op, COLLECTION_SYNTAX))
        && s_check_trim (op, &trim, true) && op_open (op))
        wire_add_uint (op->reply, s_trim (op, &trim));
}

//  ------------------------------------------------------------------------------------------------
//  XADD

typedef struct {
    stream_id_t id;
    bool has_time, has_sequence;
} s_new_id_t;

static bool
s_read_new_id (collection_op_t *op, bytes_t word, s_new_id_t *wanted)
{
    bool ends_in_star = word.size > 2 && memcmp (word.data + word.size - 2, "-*", 2) == 0;
    *wanted = (s_new_id_t) { .has_time = !bytes_is (word, "*") };
    wanted->has_sequence = wanted->has_time && !ends_in_star;
    if (ends_in_star)
        return s_parse_number (bytes_of (word.data, word.size - 2), &wanted->id.time)
               || op_reject (op, s_invalid_id);
    return !wanted->has_time || stream_parse_id (op, word, 0, true, &wanted->id);
}

static bool
s_choose_id (collection_op_t *op, s_new_id_t *wanted)
{
    stream_id_t last = stream_head_id (op, STREAM_LAST_ID), next = last, *id = &wanted->id;
    if (!stream_increment (&next))
        return op_mismatch (op, "The stream has exhausted the last possible ID, unable to add more items");
    if (!wanted->has_time)
        *id = op->wall > last.time ? (stream_id_t) { op->wall, 0 } : next;
    else if (!wanted->has_sequence && id->time == next.time)
        *id = next;
    return stream_is_before (last, *id)
           || op_mismatch (op,
                           "The ID specified in XADD is equal or smaller than the target stream top item");
}

//  The reply's buffer holds the encoded fields until they are in the tree.
static bool
s_append (collection_op_t *op, stream_id_t id, uint32_t first_field)
{
    const uint64_t head[] = { id.time, id.sequence, bytes_load8 (pages_head (op->pages) + STREAM_ADDED) + 1 };
    uint8_t sequence[STREAM_NUMBER_MAX];
    buf_t *fields = op->reply;
    size_t begin = fields->size;
    tree_cursor_t cursor;
    wire_add_array (fields, op->count - first_field);
    for (uint32_t at = first_field; at < op->count; at++)
        wire_add_bytes (fields, op->args[at]);
    if (!op_reply_fits (op))
        return false;
    const bytes_t parts[] = { stream_encode_number (id.sequence, sequence),
                              bytes_after (buf_bytes (fields), begin) };
    fields->size = begin;
    return pages_set (op->pages, STREAM_LAST_ID, head, sizeof head)
           && tree_seek_rank (&cursor, op->pages, op_length (op), id.time)
           && tree_insert (&cursor, id.time, parts, 2);
}

void
stream_add (collection_op_t *op)
{
    uint32_t at = stream_id_position (op->args, op->count);
    s_new_id_t wanted = { .has_time = false };
    s_trim_t trim;
    if (!s_read_trim (op, at, &trim) || (at < op->count && !s_read_new_id (op, op->args[at], &wanted))
        || !s_check_trim (op, &trim, false))
        return;
    if (at + 3 > op->count || (op->count - at) % 2 == 0)
        op_reject (op, "wrong number of arguments for 'xadd' command");
    else if (wanted.has_sequence && wanted.id.time == 0 && wanted.id.sequence == 0)
        op_reject (op, "The ID specified in XADD must be greater than 0-0");
    else if (op_open (op) && !op->stored.exists && !trim.may_create)
        wire_add_nil (op->reply);
    else if (op_is_sound (op) && s_choose_id (op, &wanted) && s_append (op, wanted.id, at + 1)) {
        s_trim (op, &trim);
        stream_reply_id (op, wanted.id);
    }
}

//  ------------------------------------------------------------------------------------------------
//  Other changes

void
stream_remove (collection_op_t *op)
{
    uint32_t removed = 0;
    stream_id_t id;
    op_open (op);
    for (uint32_t at = 0; op->stored.exists && at < op->count && op_is_sound (op); at++) {
        tree_cursor_t cursor;
        stream_entry_t entry;
        uint32_t rank = stream_parse_id (op, op->args[at], 0, true, &id) ? s_rank_of (op, id) : UINT32_MAX;
        if (rank >= op_length (op) || !stream_read_entry (op, rank, &cursor, &entry)
            || stream_is_before (id, entry.id))
            continue;
        removed += tree_remove (&cursor);
        if (stream_is_before (stream_head_id (op, STREAM_DELETED_ID), id))
            pages_set (op->pages, STREAM_DELETED_ID, &id, sizeof id);
    }
    wire_add_uint (op->reply, removed);
}

static bool
s_read_set_id_options (collection_op_t *op, stream_id_t id, int64_t *added_p, stream_id_t *deleted)
{
    for (uint32_t at = 1; at < op->count && op->status == ZGRID_OK; at += 2)
        if (at + 1 < op->count && word_is (op->args[at], "ENTRIESADDED")) {
            if (op_int (op, at + 1, added_p) && *added_p < 0)
                op_reject (op, "entries_added must be positive");
        } else if (at + 1 == op->count || !word_is (op->args[at], "MAXDELETEDID"))
            op_reject (op, COLLECTION_SYNTAX);
        else if (stream_parse_id (op, op->args[at + 1], 0, true, deleted) && stream_is_before (id, *deleted))
            op_reject (op, "The ID specified in XSETID is smaller than the provided max_deleted_entry_id");
    return op->status == ZGRID_OK;
}

void
stream_set_id (collection_op_t *op)
{
    stream_id_t id, deleted = { 0, 0 };
    int64_t added = -1;
    tree_cursor_t cursor;
    stream_entry_t top;
    if (!stream_parse_id (op, op->args[0], 0, true, &id) || !s_read_set_id_options (op, id, &added, &deleted)
        || !op_open (op))
        return;
    uint32_t length = op_length (op);
    if (!op->stored.exists)
        op_mismatch (op, "no such key");
    else if (length && stream_read_entry (op, length - 1, &cursor, &top) && stream_is_before (id, top.id))
        op_mismatch (op, "The ID specified in XSETID is smaller than the target stream top item");
    else if (added >= 0 && added < length)
        op_mismatch (op, "The entries_added specified in XSETID is smaller than the target stream length");
    pages_set (op->pages, STREAM_LAST_ID, &id, sizeof id);
    if (added >= 0)
        pages_set (op->pages, STREAM_ADDED, &added, sizeof added);
    if (deleted.time || deleted.sequence)
        pages_set (op->pages, STREAM_DELETED_ID, &deleted, sizeof deleted);
    wire_add_text (op->reply, "OK");
}

//  ------------------------------------------------------------------------------------------------
//  Reading

bool
stream_read_bound (collection_op_t *op, bytes_t word, bool is_end, stream_id_t *id)
{
    bool excluded = word.size > 1 && bytes_strip_prefix (&word, "(");
    if (!stream_parse_id (op, word, is_end ? UINT64_MAX : 0, excluded, id))
        return false;
    if (!excluded || (is_end ? id->sequence-- || id->time-- : stream_increment (id)))
        return true;
    return op_reject (op, is_end ? "invalid end ID for the interval" : "invalid start ID for the interval");
}

void
stream_range (collection_op_t *op)
{
    bool back = op_has (op, VARIANT_BACK);
    int64_t most = INT64_MAX;
    stream_id_t low, high;
    if (!stream_read_bound (op, op->args[back], false, &low)
        || !stream_read_bound (op, op->args[!back], true, &high))
        return;
    for (uint32_t at = 2; at < op->count; at += 2)
        if (at + 1 == op->count || !word_is (op->args[at], "COUNT") ? !op_reject (op, COLLECTION_SYNTAX)
                                                                    : !op_int (op, at + 1, &most))
            return;
    if (!op_open (op))
        return;
    if (most <= 0 && op->stored.exists)
        wire_add_nil (op->reply);
    else
        stream_reply_entries (op, s_rank_of (op, low), stream_rank_after (op, high), most, back);
}

//  XAFTER id count. The reply has the ID too, which is the stream's last one if `$` or `+` was given. As in
//  Valkey, `+` reads the entry with that ID, and so finds nothing if it has been deleted.
void
stream_after (collection_op_t *op)
{
    int64_t most;
    if (!op_int (op, 1, &most) || !op_open (op))
        return;
    stream_id_t id = stream_head_id (op, STREAM_LAST_ID);
    if (bytes_is (op->args[0], ">"))
        op_reject (op, "The > ID can be specified only when calling XREADGROUP using the GROUP "
                       "<group> <consumer> option.");
    bool reads_last = bytes_is (op->args[0], "+");
    if (!reads_last && !bytes_is (op->args[0], "$") && !stream_parse_id (op, op->args[0], 0, true, &id))
        return;
    wire_add_array (op->reply, 2);
    stream_reply_id (op, id);
    uint32_t first = reads_last ? s_rank_of (op, id) : stream_rank_after (op, id);
    stream_reply_entries (op, first, op_length (op), most, false);
}
