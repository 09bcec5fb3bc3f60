//  commit_gate: turns the changes that a watch reads into whole commits (replication 17, ADR 119).
//
//  Parts of transactions are held (held_commits.h) until a round shows that they are complete, and then
//  become *ready* for the client. Snapshots cannot be held, and neither can more than a limited amount of
//  changes. Those are passed on at once, in a commit that stays *open* until a barrier has passed.
//
//  A *barrier* waits for a new round, then for the transactions that this round has listed, and then until
//  everything that has arrived by that time is ready. Later writes do not delay it. A request without a wait
//  uses a second barrier to catch up with all earlier writes.
//  SPDX-License-Identifier: MPL-2.0
#ifndef COMMIT_GATE_H_INCLUDED
#define COMMIT_GATE_H_INCLUDED

#include "held_commits.h"

#define COMMIT_GATE_PARTS_MAX 4096
#define COMMIT_GATE_BYTES_MAX (16u << 20)
#define COMMIT_GATE_OVERDUE_MS 1000 // A watch that holds an older change is not up to date

typedef struct commit_gate commit_gate_t;

//  Continues from a cursor, and takes over the buffer in `resume`. The cursor's spans are changed to expire
//  if a change is lost that was delivered out of turn. `clock` must not be 0. Returns NULL if out of memory.
commit_gate_t *
commit_gate_new (const hash_secret_t *secret, watch_cursor_t *cursor, watch_resume_t *resume, uint64_t clock);
void
commit_gate_destroy (commit_gate_t **self_p);

//  Copies a part that the watch has read. Returns false if out of memory, which leaves the gate unusable.
bool
commit_gate_add (commit_gate_t *self, const watch_part_t *part);

//  Passes on the held changes in an open commit if they take more than this much memory.
void
commit_gate_shrink (commit_gate_t *self, size_t bytes);

//  Releases what need not wait any longer. `round` may be NULL, and is otherwise the last one whose changes
//  have all been added. Returns false if out of memory.
bool
commit_gate_settle (commit_gate_t *self, const watch_round_result_t *round);

//  The gate needs a round that begins after this reading of the clock. 0: it needs none.
uint64_t
commit_gate_wanted_round (const commit_gate_t *self);

//  Starts to catch up with all writes before this reading of the clock, or stops doing so if it is 0.
void
commit_gate_sync (commit_gate_t *self, uint64_t clock);

//  The next part for the client, or NULL. A part without changes only ends a commit.
const watch_part_t *
commit_gate_peek (const commit_gate_t *self);
void
commit_gate_pop (commit_gate_t *self);

typedef struct {
    uint32_t ready_changes;
    size_t ready_bytes;
    size_t bytes;     // All its memory
    bool is_waiting;  // It waits for a barrier or for the rest of a table
    bool in_snapshot; // The client has not got the end of the snapshot
    bool is_open;     // The client has a part of a commit
    bool is_synced;   // The client has everything that commit_gate_sync has asked for
} commit_gate_state_t;

commit_gate_state_t
commit_gate_state (const commit_gate_t *self);

//  True if it has no parts and waits for nothing. All such gates turn the same changes into the same commits.
bool
commit_gate_is_idle (const commit_gate_t *self);

//  True if it holds a change that is older than COMMIT_GATE_OVERDUE_MS.
bool
commit_gate_is_overdue (const commit_gate_t *self, uint64_t now);

//  Moves a copy of the reader's cursor back to before the changes that the client does not have, and fills
//  in `resume`, whose buffer the caller frees.
void
commit_gate_rewind (const commit_gate_t *self, watch_cursor_t *cursor, watch_resume_t *resume);

#endif
