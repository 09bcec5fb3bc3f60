//  members: a small cluster in one process, with virtual time. Each member has a real control plane and one
//  real storage actor, so the messages between them are those of a cluster that is at work.
//  SPDX-License-Identifier: MPL-2.0
#ifndef MEMBERS_H_INCLUDED
#define MEMBERS_H_INCLUDED

#include "cluster/cluster.h"
#include "storage/storage.h"

#define MEMBERS_FOUNDERS 3 // One more member can join them later
#define MEMBERS_MAX 4
#define MEMBERS_PARTITIONS 2

typedef enum { PLANE_CONTROL, PLANE_DATA } plane_t;

typedef struct {
    plane_t plane;
    unsigned to; // The receiver's position in members_t
    buf_t body;
} packet_t;

typedef struct members members_t;

typedef struct {
    members_t *members;
    node_id_t id;
    uint64_t starts;
    cluster_t *cluster; // NULL if the member is not running
    storage_t *storage;
    lease_t lease;
    uint64_t view_version; // The newest that the storage actor has
    uint64_t cluster_due, storage_due, tick_due;
    buf_t calls; // Between the control plane and the storage actor
    bool is_stopping;
    //  The data directory
    buf_t journal;
    uint64_t batch, synced, stopped_at;
    cluster_vote_t vote;
    view_t *voted_view;
} fuzz_member_t;

//  Set the first group of fields, and leave the others zero.
struct members {
    bool has_disks;
    uint8_t replicas;
    //  May change a packet just before it is delivered
    void (*intercept) (void *arg, packet_t *packet);
    void *arg;

    fuzz_member_t at[MEMBERS_MAX];
    uint64_t now;
    bool is_cut[2][MEMBERS_MAX][MEMBERS_MAX]; // By plane, sender and receiver
    buf_t queue;                              // Of packet_t
    uint64_t delivered, requests;
};

//  Starts the founders, and runs until they all serve. Returns false if that takes too long.
bool
members_bootstrap (members_t *self, uint8_t level);

//  Checks the state of all members, and frees them.
void
members_clear (members_t *self);

//  These two do nothing if the member is already in that state. A member with a disk returns with its data.
void
members_start (members_t *self, unsigned index);
void
members_kill (members_t *self, unsigned index);

//  Lets time pass. It stops early once the cluster has used up its budget of time or of messages.
void
members_run (members_t *self, uint64_t milliseconds);

//  Delivers a packet immediately, without calling `intercept`.
void
members_deliver (members_t *self, const packet_t *packet);

//  Returns the position of the running member with this ID, or MEMBERS_MAX.
unsigned
members_find (const members_t *self, node_id_t id);

//  Executes client requests on the primary of a partition, and discards the replies.
void
members_request (members_t *self, uint32_t partition, bytes_t body);

//  Runs a health check from a member, which decodes the reports of all the others.
void
members_check_health (members_t *self, unsigned index);

#endif
