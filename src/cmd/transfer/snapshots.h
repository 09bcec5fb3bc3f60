//  snapshots.h: reads the snapshots of partitions with BACKUP, a group at a time, so that small
//  partitions share a round trip (archive_window.h).
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_SNAPSHOTS_H_INCLUDED
#define ZGRID_SNAPSHOTS_H_INCLUDED

#include "data/backup_files/archive_file.h"
#include "data/backup_files/archive_window.h"
#include "cmd/zgrid/queries/cluster.h"

#define SNAPSHOTS_STOPPED (-1) // In place of a status: a callback has returned false
#define SNAPSHOTS_WAKE_MS 20

//  The caller sets and owns the first seven fields.
typedef struct {
    zgrid_client_t *client;
    partition_key_t *keys;
    uint64_t id;          // Of the archive
    archive_part_t *part; // Is begun for each snapshot
    //  Must pass all of a piece's records to archive_part_read. The pieces of a snapshot arrive in order, and
    //  start again from the first one only after snapshots_read_group has failed.
    bool (*take) (void *arg, bytes_t records);
    bool (*wait) (void *arg); // Called every SNAPSHOTS_WAKE_MS while a reply is missing
    void *arg;

    uint32_t *queue, queued; // The partitions that are still to be read
    bool *is_large;          // By partition: it did not fit into a group
    archive_window_t window;
    double round_trip; // To the farthest primary that was probed, in seconds
    double in_transit; // How much of the last group's time was spent in the network
    uint64_t received; // The bytes that the last group has passed on
    char error[256];   // Explains the last status; may be empty
} snapshots_t;

//  Returns false if out of memory. Call snapshots_close in any case.
bool
snapshots_open (snapshots_t *self, uint32_t partitions);
void
snapshots_close (snapshots_t *self);

//  Adds a partition that is not in the queue.
void
snapshots_enqueue (snapshots_t *self, uint32_t partition);

//  The number of partitions at the front of the queue that form the next group.
uint32_t
snapshots_group_size (const snapshots_t *self);

//  Reads that group, and removes the completed partitions from the queue. Returns the status of the first
//  failure. If there is none, at least one partition has been completed.
int
snapshots_read_group (snapshots_t *self);

#endif
