//  held_commits: the changes that a watch holds back, and the order in which they may go (replication 17).
//
//  A *part* is what one log entry has changed among the watched keys. A commit is a single part, or all parts
//  of a transaction. It is held until it is complete, and until the earlier commits with the same keys have
//  gone. A commit of one part also waits for those with the same hash tags. Each of these waits is for a
//  commit that was decided earlier, so they form neither a cycle nor an endless chain.
//  SPDX-License-Identifier: MPL-2.0
#ifndef HELD_COMMITS_H_INCLUDED
#define HELD_COMMITS_H_INCLUDED

#include "base/hash.h"
#include "watch_round.h"

typedef struct held_link held_link_t;

//  Free it with mem_free.
typedef struct watch_part {
    TAILQ_ENTRY (watch_part) link;
    watch_span_t before; // Its partition's span before its first change
    uint64_t seq;        // Its log entry
    uint64_t transaction;
    uint64_t arrival;     // By the router's clock (watch_round.h)
    uint64_t received_at; // The same in milliseconds
    uint64_t age;         // How old it was by then, if it belongs to a transaction
    uint64_t number;      // Counts the parts of the watch
    uint32_t count;       // Of its changes
    uint8_t flags;        // Those of its first item
    bool is_last_piece;   // With WATCH_IS_PIECE
    bool ends;            // A commit ends after it
    bytes_t items;        // As in the reply of a poll
    //  While it is held
    STAILQ_ENTRY (watch_part) in_commit;
    held_link_t *links;
    uint32_t links_count;
} watch_part_t;

typedef TAILQ_HEAD (watch_parts, watch_part) watch_parts_t;
typedef TAILQ_HEAD (, held_commit) held_list_t;

typedef struct {
    const hash_secret_t *secret;
    watch_parts_t parts; // In the order of their arrival
    uint32_t count;      // Of parts
    size_t bytes;
    hash_table_t by_transaction, queues;
    held_list_t incomplete;
    held_list_t blocked;    // They are complete, but wait for others
    held_list_t overtaking; // They have several parts, and only hash tags are in their way
    held_list_t free;
} held_commits_t;

void
held_commits_init (held_commits_t *self, const hash_secret_t *secret);

//  True if a held change has the hash tag of one of the part's changes.
bool
held_commits_conflict (const held_commits_t *self, const watch_part_t *part);

//  Takes over the part. Returns false if out of memory, after which only held_commits_give_up may be called.
bool
held_commits_add (held_commits_t *self, watch_part_t *part);

//  Marks the transactions that the round shows to be complete.
void
held_commits_complete (held_commits_t *self, const watch_round_result_t *round);

//  When the newest incomplete transaction began to arrive, by the router's clock; 0: there is none.
uint64_t
held_commits_newest_incomplete (const held_commits_t *self);

//  Appends the parts of one commit that need not wait any longer. Returns false if there is none.
bool
held_commits_release (held_commits_t *self, watch_parts_t *to);

//  Appends all parts in the order of their arrival, whether their commits are complete or not.
void
held_commits_give_up (held_commits_t *self, watch_parts_t *to);

#endif
