//  log_journal: passes log entries and pieces of snapshots to the journal.
//  SPDX-License-Identifier: MPL-2.0
#ifndef LOG_JOURNAL_H_INCLUDED
#define LOG_JOURNAL_H_INCLUDED

#include "data/journal_files/journal_block.h"
#include "data/partition/partition.h"
#include "storage/maps/storage_types.h"

//  Entries that the journal has not reported as synced, by the batch that they were in.
typedef struct {
    uint64_t batch;
    uint32_t local;
    uint64_t upto;
} unsynced_entries_t;

void
replica_set_disk_state (partition_t *part, replica_disk_state_t next);
//  Gives the partitions' new log entries to the journal.
void
replica_write (storage_t *self, const uint32_t *locals, uint32_t count);
//  Tells the disk of a commit that no later entry has told it of. Returns false if there is none.
bool
replica_write_commit (storage_t *self, partition_t *part);

//  Gives the journal the entries and the commit index of one replica. Returns false unless it then has both.
bool
replica_write_all (storage_t *self, partition_t *part);
//  Gives a piece that a learner has taken to the journal. Returns its batch; 0: out of memory.
uint64_t
replica_write_piece (storage_t *self, partition_t *part, uint64_t flags, bytes_t entries);

//  True if a reply waits until the journal has written what it was given: records must not be gathered.
bool
storage_awaits_journal (const storage_t *self);

//  The kind of journal record for a piece of a snapshot with these flags.
journal_what_t
journal_piece_kind (uint64_t flags);

#endif
