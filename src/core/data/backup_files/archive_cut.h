//  archive_cut: decides which changes a backup adds to the snapshots of its partitions, so that the result is
//  one moment of the cluster (ADR 54). The caller fetches the changes and stores those that are selected.
//
//  Up to a partition's barrier position (storage/commit/barrier.h), every change is selected. At the barrier,
//  a transaction may be committed while some of its parts are only prepared. For each such part, the one
//  later log entry that executes it is selected too. Its keys were locked in between, so that entry has the
//  same effect as it would have had at the barrier. The same applies to a transaction that may have been
//  acknowledged because all its parts are prepared (ADR 126). All other prepared parts are left out.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ARCHIVE_CUT_H_INCLUDED
#define ARCHIVE_CUT_H_INCLUDED

#include "base/buf.h"

typedef struct archive_cut archive_cut_t;

//  `map` is the only map to select, or empty for all maps and the locks. It must outlive the result. Returns
//  NULL if out of memory.
archive_cut_t *
archive_cut_new (uint32_t partitions, bytes_t map);
void
archive_cut_destroy (archive_cut_t **self_p);

//  Starts to follow a partition whose snapshot ends with log entry `position`, at this Unix time.
void
archive_cut_begin (archive_cut_t *self, uint32_t partition, uint64_t position, uint64_t time);

//  Looks for transactions in a chunk of that snapshot. False if out of memory.
bool
archive_cut_scan (archive_cut_t *self, uint32_t partition, bytes_t chunk);

//  Changes may be taken while the snapshot is being read, but a later chunk can then hide them. So after the
//  last chunk, pass everything that was selected for the partition to this function. False if out of memory.
bool
archive_cut_replay (archive_cut_t *self, uint32_t partition, bytes_t selected);

//  Stops following a partition, whose snapshot then has to be read again.
void
archive_cut_drop (archive_cut_t *self, uint32_t partition);
bool
archive_cut_follows (const archive_cut_t *self, uint32_t partition);

//  Sets the barrier positions of all partitions, or removes them if `positions` is NULL. No changes may have
//  been requested between the start of that barrier and this call.
void
archive_cut_set_barrier (archive_cut_t *self, const uint64_t *positions);

//  True if the changes of the partition after log entry *after are needed.
bool
archive_cut_wants (const archive_cut_t *self, uint32_t partition, uint64_t *after);

//  Takes those changes (archive_changes.h), which are complete up to log entry `upto`, and appends the
//  selected ones to `out`. False if they are malformed or memory is short; drop the partition then.
bool
archive_cut_take (archive_cut_t *self, uint32_t partition, bytes_t changes, uint64_t upto, buf_t *out);

//  True once all changes for the barrier have been taken. Call it after each round of archive_cut_take.
bool
archive_cut_settle (archive_cut_t *self);

//  The log entry up to which all changes of the partition were selected, and the Unix time of the last reply.
uint64_t
archive_cut_position (const archive_cut_t *self, uint32_t partition, uint64_t *time);

#endif
