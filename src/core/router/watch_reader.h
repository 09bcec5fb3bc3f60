//  watch_reader: reads the changes after a cursor. It sends one POLL to each storage actor that has some of
//  the cursor's partitions, and merges the results (replication 17).
//
//  A reader belongs to a watcher, or to a feed that several watchers share (watch_feed.h).
//  SPDX-License-Identifier: MPL-2.0
#ifndef WATCH_READER_H_INCLUDED
#define WATCH_READER_H_INCLUDED

#include "forward_impl.h"
#include "data/watches/recent_changes.h"
#include "data/watches/watch_round.h"

#define WATCH_BYTES_MAX (256u << 20) // For all watchers and feeds of a router
#define WATCH_PARK_MS 4000           // Less than a client's usual wait, so that its next cursor is fresh

typedef enum { WATCH_OPENING, WATCH_IN_SNAPSHOT, WATCH_FOLLOWING } watch_phase_t;

typedef TAILQ_HEAD (, watch_read) watch_reads_t;

typedef struct {
    heap_timer_t timer;   // When its owner is due
    timer_heap_t *timers; // Where that timer is
    bool is_awaited;      // Its owner is due whenever a poll is answered
    bytes_t map;
    option_set_t options; // As for watch_poll_begin. They are fixed, because the polls depend on them
    uint32_t most;        // Changes in one poll
    bool stops_at_large;  // It falls behind instead of reading a large value
    watch_phase_t phase;
    watch_cursor_t *cursor; // Its owner frees it
    uint8_t *states;        // By span; NULL while the reader is stopped
    watch_reads_t sent, answered;
    uint64_t poll_at; // No poll is sent before this time
    uint64_t alert_until; // See watch_reader_note_wait
    watch_round_t round;  // Its owner asks for rounds
    uint64_t brisk_until; // Until then another round is likely, which would cancel the parked polls
    bool has_paused;      // Some partition waits for its turn to reread a hash
    uint32_t last_turn;   // The span that has had the last one
    uint8_t retries;
    bool has_progress; // A poll has been answered
    bool has_skipped;  // The cursor has moved past changes of other keys while the client was waiting
    unsigned failure;  // The status of the last poll that failed
    refusal_t reason;  // And its reason
    bool is_fatal;
    char why[WIRE_ERROR_MAX];
} watch_reader_t;

typedef struct {
    bool opened, checked;     // All partitions
    bool in_snapshot, behind; // Any partition
    bool omits_keys;          // The snapshot skipped keys that changed, and those changes are still to come
} watch_summary_t;

//  Prepares the reader to poll from its cursor. Returns false if out of memory.
bool
watch_reader_start (forward_t *self, watch_reader_t *reader);
//  Cancels its polls, and drops the changes that have not been taken. Does nothing if it is stopped.
void
watch_reader_stop (forward_t *self, watch_reader_t *reader, uint64_t now);

//  Sends the polls that are missing, unless it is too early. They wait for changes only if `may_wait`.
void
watch_reader_poll (forward_t *self, watch_reader_t *reader, bool may_wait, uint64_t now);
//  When watch_reader_poll has to be called even if no poll is answered, or UINT64_MAX.
uint64_t
watch_reader_due_at (const watch_reader_t *reader, uint64_t now);
//  A client with a short wait takes each reply as a sign that the primaries are alive. For some time after
//  its request, polls therefore wait only briefly, so that a silent primary is noticed within two seconds.
void
watch_reader_note_wait (watch_reader_t *reader, uint64_t wait, uint64_t now);
//  Forgets which primaries have answered, so that all of them are asked again.
void
watch_reader_ask_again (forward_t *self, watch_reader_t *reader, uint64_t now);

//  Gets the next change without taking it, or returns false. It is valid until the next call.
bool
watch_reader_peek (forward_t *self, watch_reader_t *reader, watch_change_t *change, uint64_t now);
//  Takes that change. The caller applies it to the cursor.
void
watch_reader_pop (watch_reader_t *reader);

//  A stopped reader has checked no partition.
watch_summary_t
watch_reader_summary (const watch_reader_t *reader);

//  Records a failure. Any status that a retry cannot cure is fatal.
void
watch_reader_fail (watch_reader_t *reader, unsigned status, const char *why);

//  Makes the owner due by that time, if the reader is awaited.
void
watch_reader_wake (watch_reader_t *reader, uint64_t at);

//  How long to gather changes after a batch of this size. Every poll takes CPU time from the writers, so the
//  busier a watch is, the less often it polls.
uint64_t
watch_gather_ms (uint32_t changes);

//  Returns the time until which a transfer explains that a poll has no reply. It may be in the past.
uint64_t
watch_reader_transfer_until (const forward_t *self, const watch_reader_t *reader);

#endif
