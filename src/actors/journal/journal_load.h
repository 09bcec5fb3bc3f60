//  journal_load: opens a storage folder and reads back what this node has kept there, alone or as a member.
//  Nothing in the folder is changed before journal_load_begin.
//  SPDX-License-Identifier: MPL-2.0
#ifndef JOURNAL_LOAD_H_INCLUDED
#define JOURNAL_LOAD_H_INCLUDED

#include "cluster/cluster.h"
#include "data/journal_files/journal_reader.h"
#include "journal_damage.h"
#include "journal_writer.h"
#include "storage/storage.h"

typedef struct {
    folder_t folder;
    journal_state_at_start_t state;
    view_t *view; // NULL: there is none yet
    unsigned stored_level; // The view's format level on disk. Below VIEW_LEVEL_OLDEST, it has been converted
    bool is_inheriting; // The data is from before agreed times and limits (data/old_formats/old_view.h)
    bool has_new_allowances; // For that reason, some partition has got an allowance that is not logged yet
    cluster_vote_t vote;
    bool member; // It was kept by a member of a cluster, with that vote and id
    uint64_t register_number;
    uint64_t left;      // The Unix time when the directory was last written
    uint64_t last_size; // Of the log's last file without a torn end
    bool finished;      // The last process has ended in order (journal_writer_finish)
    journal_damage_t damage;
    buf_t sound_to;     // As in cluster_config_t; empty: the disk has everything. Reading changes it in place
} journal_load_t;

typedef struct {
    const char *path;
    uint32_t partitions;
    bool adopt;       // Accept a copied folder
    bool accept_loss; // Go on without what is damaged
    uint64_t node; // A new id; a member keeps its own
    bool member;   // The node is a member of a cluster
    bool later;    // Which acknowledges what is not on disk yet
    uint64_t memory; // The node's memory limit; 0: none
    timestamps_t now;
    int64_t skew;         // How far now.wall is known to be ahead of the cluster's time
    cluster_time_t *time; // NULL: the downtime is not confirmed by a cluster
} journal_load_config_t;

//  Returns a member's last view and sets its ID. It changes no file and waits for no sync, so the view may
//  not be durable. *is_converted says whether it was stored at a level that is no longer supported. The
//  caller owns the view. Returns NULL if there is none; journal_load_open reports any error.
view_t *
    journal_load_peek (const char *path, uint64_t *node, bool *is_converted);

//  Opens the folder, and reads what is needed of it. False: see why.
bool
    journal_load_open (journal_load_t *self, const journal_load_config_t *config, buf_t *why);

//  Reads everything into the storages, each with its partitions, and checks it. False: see why.
bool
    journal_load_read (journal_load_t *self, const journal_load_config_t *config, storage_t *const *storages,
                       uint32_t actors, buf_t *why);

//  Takes the folder into use: cuts off a torn end, and syncs what was read (durability 13).
bool
    journal_load_begin (journal_load_t *self, const journal_load_config_t *config, buf_t *why);

//  Call once the node serves. It ends `is_inheriting` for later starts, if that is possible yet.
void
    journal_load_end_conversion (journal_load_t *self);

//  Replaces the view and the vote on disk; a standalone node has an empty vote. vote->view is not used.
//  False: see errno.
bool
    journal_load_vote (journal_load_t *self, const cluster_vote_t *vote, uint64_t cluster);

//  Accepts one that is not open.
void
    journal_load_end (journal_load_t *self);

#endif
