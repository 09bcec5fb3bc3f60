//  watch_commits: see watch_commits.h.
//  SPDX-License-Identifier: MPL-2.0
#include "watch_commits.h"

#include "base/mem.h"

//  A large transaction reaches all followers at once, so each holds less of it once they use this much
//  together.
#define S_CROWDED_BYTES (WATCH_BYTES_MAX / 2)
#define S_CROWDED_EACH (64u << 10)

static void
s_count_memory (forward_t *self, watch_commits_t *commits)
{
    self->watchers.bytes -= commits->bytes;
    commits->bytes = commits->gate ? commit_gate_state (commits->gate).bytes : 0;
    self->watchers.bytes += commits->bytes;
}

//  A watch that did not have the option may have stopped in the middle of a transaction.
static unsigned
s_first_flags (const watch_cursor_t *cursor, option_set_t options)
{
    unsigned flags = WATCH_RESUME_COMMITS | (options & OPT_rows ? WATCH_RESUME_ROWS : 0);
    for (const watch_span_t *span = cursor->spans; span < cursor->spans + cursor->count; span++)
        flags |= !watch_span_is_past_snapshot (span) ? WATCH_RESUME_OPEN | WATCH_RESUME_SNAPSHOT
                 : span->seq                         ? WATCH_RESUME_OPEN
                                                     : 0;
    return flags;
}

bool
watch_commits_open (forward_t *self, watch_commits_t *commits, watch_cursor_t *cursor, watch_resume_t *resume,
                    option_set_t options)
{
    if (!resume->flags)
        resume->flags = s_first_flags (cursor, options);
    commits->gate = commit_gate_new (&self->secret, cursor, resume, ++self->watchers.clock);
    s_count_memory (self, commits);
    return commits->gate != NULL;
}

void
watch_commits_close (forward_t *self, watch_commits_t *commits)
{
    commit_gate_destroy (&commits->gate);
    s_count_memory (self, commits);
}

void
watch_commits_begin_request (forward_t *self, watch_commits_t *commits, bytes_t route,
                             const options_t *options, bool is_immediate)
{
    uint64_t sync = is_immediate && options->given & OPT_sync ? options->sync : 0;
    uint64_t client = hash_key (&self->secret, route);
    if (commits->gate && !(sync && sync == commits->sync && client == commits->client))
        commit_gate_sync (commits->gate, is_immediate ? ++self->watchers.clock : 0);
    commits->sync = sync;
    commits->client = client;
}

bool
watch_commits_are_enough (const watch_commits_t *commits, const watch_source_t *source)
{
    if (!commits->gate)
        return false;
    commit_gate_state_t state = commit_gate_state (commits->gate);
    return state.ready_changes >= source->reader.most || state.ready_bytes >= WATCH_REPLY_BYTES;
}

//  Takes a change, and the others of its log entry. Polls bring those together, unless they read from the
//  table.
static bool
s_add_part (forward_t *self, commit_gate_t *gate, watch_source_t *source, watch_change_t *change,
            uint64_t now)
{
    const watch_item_t *item = &change->item;
    buf_t *items = &self->watchers.scratch;
    watch_part_t part = { .before = *watch_cursor_span (source->reader.cursor, item->span.partition),
                          .seq = item->version,
                          .transaction = item->transaction,
                          .arrival = change->arrival,
                          .received_at = change->received_at,
                          .age = item->age,
                          .flags = item->flags,
                          .is_last_piece = item->span.row == 0 };
    buf_reset (items);
    do {
        watch_item_write (items, item);
        watch_source_pop (source, change);
        part.count++;
    } while (!(part.flags & (WATCH_IS_LIVE | WATCH_IS_PIECE)) && watch_source_peek (self, source, change, now)
             && item->span.partition == part.before.partition && item->version == part.seq);
    part.items = buf_bytes (items);
    return !items->failed && commit_gate_add (gate, &part);
}

bool
watch_commits_fill (forward_t *self, watch_commits_t *commits, watch_source_t *source, uint64_t now)
{
    watch_change_t change;
    bool has_memory = watch_source_begin_reply (source);
    while (has_memory && !watch_commits_are_enough (commits, source)
           && watch_source_peek (self, source, &change, now)) {
        has_memory = s_add_part (self, commits->gate, source, &change, now);
        if (has_memory && self->watchers.bytes >= S_CROWDED_BYTES)
            commit_gate_shrink (commits->gate, S_CROWDED_EACH);
    }
    watch_source_end_taking (source);
    buf_trim (&self->watchers.scratch, 2 * WATCH_REPLY_BYTES);
    has_memory = has_memory && commit_gate_settle (commits->gate, watch_source_round (source, now));
    if (has_memory)
        watch_source_want_round (source, commit_gate_wanted_round (commits->gate), now);
    s_count_memory (self, commits);
    return has_memory;
}

void
watch_commits_end_reply (forward_t *self, watch_commits_t *commits)
{
    if (commit_gate_state (commits->gate).is_synced) {
        commit_gate_sync (commits->gate, 0);
        commits->sync = 0;
    }
    s_count_memory (self, commits);
}

void
watch_commits_encode_cursor (const watch_commits_t *commits, const watch_source_t *source, buf_t *out)
{
    watch_cursor_t *cursor = watch_cursor_copy (watch_source_positions (source), &source->filter);
    watch_resume_t resume = { .flags = 0 };
    if (cursor)
        commit_gate_rewind (commits->gate, cursor, &resume);
    if (cursor && !resume.overtaken.failed)
        watch_cursor_encode_resume (cursor, &cursor->filter, &resume, out);
    else
        out->failed = true;
    buf_clear (&resume.overtaken);
    mem_free (cursor);
}
