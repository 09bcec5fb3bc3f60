//  client_batch: ids, batches, and memory for requests and replies. A part of client_impl.h.
//  SPDX-License-Identifier: MPL-2.0
#ifndef CLIENT_BATCH_H_INCLUDED
#define CLIENT_BATCH_H_INCLUDED

//  ------------------------------------------------------------------------------------------------
//  pending.c

#define PENDING_FIRST 2u // The first id: 1 is used for WITH

//  Reserves space for `count` more. False without memory.
bool
    pending_reserve (pending_t *self, size_t count);

//  Assigns an id; space must be reserved.
void
    pending_add (pending_t *self, client_request_t *item);
void
    pending_remove (pending_t *self, client_request_t *item);
void
    pending_clear (pending_t *self);

//  Transfers an id from another item.
void
    pending_restore (pending_t *self, client_request_t *item, uint64_t id);

//  All smaller ids whose `apart` is the same are answered, or will never be sent.
uint64_t
    pending_low (pending_t *self, bool apart);

static inline client_request_t *
pending_find (const pending_t *self, uint64_t id)
{
    client_request_t *item = self->size ? self->slots[id & (self->size - 1)] : NULL;
    return item && item->id == id ? item : NULL;
}

//  ------------------------------------------------------------------------------------------------
//  batch.c, reply_memory.c

//  Reserves space for `count` records in total. False without memory.
bool
    batch_reserve (batch_t *self, size_t count);
void
    batch_reset (batch_t *self);
void
    batch_clear (batch_t *self);

//  Adds a record whose result goes to entries[index]; a record that cannot be sent is finished at once. NULL
//  without memory; space must be reserved.
client_request_t *
    batch_add (batch_t *self, zgrid_client_t *client, size_t index, const record_t *record);

//  Adds a finished record.
client_request_t *
    batch_refuse (batch_t *self, size_t index, int status);

//  Queues the records from index `from` on.
void
    batch_start (batch_t *self, zgrid_client_t *client, size_t from);

//  Waits for all. Unless patience_ms is 0, each finished record moves the deadline to that long afterwards.
//  Returns ZGRID_OK or ZGRID_PARTIAL.
int
    batch_finish (batch_t *self, zgrid_client_t *client, uint64_t until, uint32_t patience_ms);

//  Starts and waits, and calls the functions of futures that finished meanwhile.
int
    batch_run (batch_t *self, zgrid_client_t *client, uint32_t timeout_ms);

//  A message to receive into; it is kept only after kept_hold. NULL without memory.
zmq_msg_t *
    kept_slot (kept_t *self);
void
    kept_hold (kept_t *self);

//  A copy with a terminating zero. NULL without memory.
const char *
    kept_copy (kept_t *self, bytes_t bytes);
//  Frees everything.
void
    kept_release (kept_t *self);
void
    kept_clear (kept_t *self);

//  A contiguous block of `size` bytes; arena_use reports how much of it is used. NULL without memory.
uint8_t *
    arena_room (arena_t *self, size_t size);
void
    arena_use (arena_t *self, size_t size);
void
    arena_reset (arena_t *self);
void
    arena_clear (arena_t *self);

#endif
