//  journal_link: a storage actor's connection to the journal of its node. It gathers log entries, so that few
//  messages are needed, and limits what the journal has not written yet. It also watches for a hung disk,
//  which the journal's own threads cannot report.
//  SPDX-License-Identifier: MPL-2.0
#ifndef JOURNAL_LINK_H_INCLUDED
#define JOURNAL_LINK_H_INCLUDED

#include "actors/journal/journal_actor.h"
#include "actors/journal/journal_msg.h"

typedef struct journal_link journal_link_t;

//  most: bytes that may wait (storage.queue_bytes). waits: replies wait for the disk, so entries are sent
//  at once. status: the journal's, whose disk is watched; NULL: none. Returns NULL without memory or sockets.
//  The caller owns it.
journal_link_t *
    journal_link_new (uint32_t index, const char *inproc, uint64_t most, bool waits,
                      journal_status_t *status);

//  Sends what was gathered. Accepts NULL.
void
    journal_link_destroy (journal_link_t **self_p);

void *
    journal_link_socket (journal_link_t *self);

//  The buffer to which the records of a batch are added. Nothing is sent yet, so borrowers of the actor's
//  turn may add some too.
buf_t *
    journal_link_buffer (journal_link_t *self, uint64_t batch, uint64_t now);

//  Sends them now, without asking for a sync. Returns false if memory is short.
[[nodiscard]] bool
journal_link_send_lazily (journal_link_t *self);

//  When they have to be sent, on the clock of `now`; UINT64_MAX: there are none.
uint64_t
    journal_link_due (const journal_link_t *self);

//  True if the journal has written everything, or cannot.
bool
    journal_link_is_idle (const journal_link_t *self);

//  Receives a message without blocking, and passes it to the storage. False: there is none.
bool
    journal_link_receive (journal_link_t *self, storage_t *storage, uint64_t now);

//  Handles JOURNAL_MSG_DONE, which may overtake earlier messages (storage_actor_confirm).
void
    journal_link_confirm (journal_link_t *self, storage_t *storage, const journal_msg_t *done, uint64_t now);

//  Sends the records that are due. Called after storage_flush. Returns the milliseconds until the next call;
//  UINT64_MAX: none.
uint64_t
    journal_link_flush (journal_link_t *self, storage_t *storage, uint64_t now);

//  Continues a snapshot and watches the disk. Called at the end of each turn, and returns the same.
uint64_t
    journal_link_turn (journal_link_t *self, storage_t *storage, uint64_t now);

//  Adds this storage actor's part of the table `storage`. self: NULL if nothing is kept on disk. False: out
//  of memory.
bool
    journal_link_report (const journal_link_t *self, const journal_status_t *status, const storage_t *storage,
                         uint64_t now, stats_table_t *table);

#endif
