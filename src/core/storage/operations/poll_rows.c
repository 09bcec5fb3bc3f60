//  poll_rows: see poll_rows.h.
//  SPDX-License-Identifier: MPL-2.0
#include "poll_rows.h"

#include "data/collections/collection.h"
#include "storage/companions/companions.h"
#include "storage/maps/map.h"

#define S_PIECE_ROWS 1000
#define S_PIECE_BYTES (64u << 10)
#define S_LOOK_AHEAD 16384 // Records that are searched for a later change of a key

bool
poll_rows_is_hash (const entry_t *entry)
{
    return entry && entry_is_collection (entry) && head_type (entry_value (entry)) == COLLECTION_HASH;
}

static const entry_t *
s_find (const poll_rows_t *self, bytes_t key)
{
    return map_find_entry (self->storage, self->part, history_map_name (self->history), key);
}

static bool
s_is_small_and_unchanged (const poll_rows_t *self, bytes_t key, uint64_t version)
{
    const entry_t *entry = s_find (self, key);
    return poll_rows_is_hash (entry) && entry_version (entry) == version
           && !head_may_have_nodes (entry_value (entry));
}

reread_t
poll_rows_classify (const poll_rows_t *self, uint32_t number)
{
    const map_history_t *history = self->history;
    uint64_t seq = history_record (history, number)->seq;
    for (uint32_t at = number; at < history->count && history_record (history, at)->seq == seq; at++) {
        history_change_t change = history_record_change (history_record (history, at));
        hash_note_t note;
        if (change.kind != HISTORY_COLLECTION || !watch_filter_matches (self->filter, change.key)
            || !hash_note_read (&change, &note) || !hash_note_needs_reread (&note)
            || s_is_small_and_unchanged (self, change.key, seq))
            continue;
        bool is_alone = history_record (history, at)->index == 1
                        && history_count_upto (history, seq) == at + 1;
        return note.flags.owned && is_alone ? REREAD_LOAD : REREAD_OTHER;
    }
    return REREAD_NONE;
}

bool
poll_rows_changes_again (const poll_rows_t *self, uint32_t number, uint64_t until, bool only_rereads)
{
    const map_history_t *history = self->history;
    const history_record_t *record = history_record (history, number);
    bytes_t key = history_record_change (record).key;
    const entry_t *entry = s_find (self, key);
    if (until <= record->seq || (entry && entry_version (entry) == record->seq))
        return false;
    if (!only_rereads && entry && entry_version (entry) <= until)
        return true;
    for (uint32_t at = number + 1; at < history->count && history_record (history, at)->seq <= until; at++) {
        history_change_t later = history_record_change (history_record (history, at));
        hash_note_t note;
        if (at - number > S_LOOK_AHEAD)
            return !only_rereads;
        if (bytes_equal (later.key, key)
            && (!only_rereads || (hash_note_read (&later, &note) && hash_note_needs_reread (&note))))
            return true;
    }
    return false;
}

uint32_t
poll_rows_read_piece (const poll_rows_t *self, entry_t *entry, row_flags_t flags, uint64_t *row_p, buf_t *out)
{
    size_t begin = row_change_begin (out, flags);
    uint32_t rows = 0;
    if (entry) {
        tree_draft_t *draft = &self->storage->companions->draft;
        const page_view_t head = draft_view (entry);
        draft_begin (draft, self->storage, self->part, history_map_name (self->history), 0);
        if (pages_open (&draft->pages, entry_key (entry), &head, COLLECTION_NONE))
            rows = hash_read_rows (&draft->pages, row_p, S_PIECE_ROWS, S_PIECE_BYTES, out);
        out->failed |= draft->pages.status != PAGES_OK;
        pages_close (&draft->pages);
    }
    if (!entry || out->failed)
        *row_p = 0;
    row_change_end (out, begin, rows);
    return rows;
}
