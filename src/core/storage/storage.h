//  storage: the state of a storage actor: the entries of all maps in its partitions, and the operations of
//  the protocol on them. Deterministic: it depends only on its state, the records and the time passed in.
//  SPDX-License-Identifier: MPL-2.0
#ifndef STORAGE_H_INCLUDED
#define STORAGE_H_INCLUDED

#include "storage/feeds/change_feed.h"
#include "storage/replication/replication.h"

//  epochs: NULL if there are no local readers. NULL without memory. The caller owns it.
storage_t *
storage_new (const storage_config_t *config, epochs_t *epochs);

//  There must be no local reader. Accepts NULL.
void
storage_destroy (storage_t **self_p);

//  Updates both clocks: maps in ap mode and lock tokens need the wall clock outside of requests as well.
void
storage_clocks (storage_t *self, timestamps_t moment);

//  ------------------------------------------------------------------------------------------------
//  Records (execute.c)

//  Executes records of the batch and appends their replies to `out` (the caller calls wire_begin), until the
//  body ends or `out` has reply_max bytes. True: records are left; call it again with another buffer, or
//  storage_refuse.
bool
storage_batch (storage_t *self, request_batch_t *batch, buf_t *out, size_t reply_max);

//  True if a record concerns an entry of more than SLAB_SMALL_MAX bytes, which may take long to copy, or
//  if its reply has to wait for the journal. Looks nothing up while neither is possible.
bool
storage_is_slow (storage_t *self, mp_reader_t records);
//  The same for one record.
bool
storage_is_slow_for (storage_t *self, const request_t *request);

//  Executes a record on the storage's own behalf, and discards the reply. It must not be called within a
//  batch.
void
storage_execute_own (storage_t *self, const request_t *request, const options_t *options, uint64_t now);

void
storage_set_sandbox (storage_t *self, storage_sandbox_t sandbox);
//  Removes the nodes that a script has written to a sandbox.
//  With `all`, its keys are dropped too.
void
storage_drop_copies (storage_t *self, bool all);

//  Executes the parked requests that are due. Call it at the end of a turn. Returns the milliseconds until
//  the next call; UINT64_MAX: after the next event.
uint64_t
storage_resume (storage_t *self, uint64_t now);
//  Executes one of them on behalf of storage/requests/parking.h.
void
storage_execute_parked (storage_t *self, struct parked *parked, uint64_t now);

//  Answers all remaining records with a status, without executing them.
void
storage_refuse (storage_t *self, request_batch_t *batch, buf_t *out, unsigned status, const char *text);

//  True while a write is complete once this storage has executed it: there is no other member, and replies do
//  not wait for the disk.
bool
storage_is_alone (const storage_t *self);

//  ------------------------------------------------------------------------------------------------
//  Housekeeping (storage_housekeeping.c)

//  Frees what readers no longer use. To be called once a turn, after its records.
void
storage_turn (storage_t *self, uint64_t now);

//  Expiry, resizing, compaction and trimming, with bounded work. Returns the milliseconds until the next
//  call; UINT64_MAX: after the next change.
uint64_t
storage_tick (storage_t *self, uint64_t now);

//  Updates and returns all gauges and counters.
const stats_t *
storage_stats (storage_t *self);

//  Conditions that block writes and copies here (alarm.h).
struct alarms;
struct alarms *
storage_alarms (storage_t *self);

//  For the actor's own counters (messages, bytes…).
stats_t *
storage_counters (storage_t *self);

//  NULL: there is none.
op_stats_t *
storage_census (storage_t *self);
//  Corrects the list of large entries, so that removed or shrunken ones do not keep others out.
void
storage_review_large_entries (storage_t *self, uint64_t now);

//  Adds this storage's rows to a table; the rows about clients come from the actor. Bounded work. False
//  without memory.
bool
storage_report (storage_t *self, stats_table_t *table, const stats_request_t *report, timestamps_t moment);

//  Announces that local readers may come, or that all have gone.
void
storage_set_readers (storage_t *self, bool readers);

//  The hash of a key in this cluster's tables.
uint64_t
storage_hash (const storage_t *self, bytes_t key);

//  Prepares memory for the entry that a request of `size` bytes may store, as slab_prepare does.
bool
storage_prepare_entry (storage_t *self, size_t size, size_t upto);

#endif
