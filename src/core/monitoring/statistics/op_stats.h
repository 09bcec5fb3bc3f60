//  op_stats: statistics of one storage actor besides the counters of stat.def: per operation, hot keys,
//  largest entries, slow records. Single-threaded.
//
//  Records are timed in the groups that storage executes them in, up to 16 of one message; SCAN, SIZE and
//  DESTROY separately. The clock is read when a message arrives and after each group, not for each record.
//  SPDX-License-Identifier: MPL-2.0
#ifndef OP_STATS_H_INCLUDED
#define OP_STATS_H_INCLUDED

#include "big_entries.h"
#include "base/histogram.h"
#include "client_stats.h"
#include "hot_keys.h"
#include "slow_log.h"
#include "protocol/status.h"
#include "protocol/wire.h"

#define HOT_ROOM 256 // Keys counted at a time

typedef struct {
    uint64_t (*clock) (void); // Monotonic, in nanoseconds
    uint32_t sampling;        // One in so many records, on average, is sampled for hot keys; at least 1
    uint64_t slow;            // Records slower than this are logged, in nanoseconds; 0: none
} op_stats_config_t;

typedef struct {
    uint64_t records, failed, bytes_in, bytes_out;
    uint64_t time; // Nanoseconds
} op_stats_op_t;

_Static_assert (OP_LIMIT <= 256, "an operation's number must fit into a byte");

//  Counts records by operation. Most messages use only a few operations, so those are also listed.
typedef struct {
    size_t size;
    uint16_t ops[OP_LIMIT];
    uint32_t records[OP_LIMIT];
} op_tally_t;

typedef struct {
    bytes_t route;
    const client_stat_t *sender; // NULL: unknown
} op_stats_client_t;

typedef struct {
    op_stats_config_t config;
    op_stats_op_t ops[OP_LIMIT];
    histogram_t *execute[OP_LIMIT]; // NULL: not used yet, or out of memory
    histogram_t *answer[OP_LIMIT];
    hot_keys_t *hot;
    slow_log_t *slow;
    big_entries_t big;
    //  The current message and group of records
    uint64_t began, lapped;
    op_tally_t body, group;
    uint32_t group_count;
    uint32_t until_sample;
    uint64_t random;
    bytes_t client;
    //  The owner may set these after op_stats_begin.
    const client_stat_t *sender; // NULL: unknown
    bool is_forwarded;           // By a router, which logs slow requests itself
    const op_stats_client_t *clients; // One for each record, if they come from different clients; or NULL
} op_stats_t;

//  Consecutive records of one operation in a group.
typedef struct {
    unsigned op;
    uint32_t records, failed;
    uint64_t bytes_in, bytes_out;
} op_stats_run_t;

//  NULL without memory. The caller owns it.
op_stats_t *
    op_stats_new (const op_stats_config_t *config);
void
    op_stats_destroy (op_stats_t **self_p);

//  A message was received. client: its sender; must be valid until op_stats_answer or op_stats_pack.
void
    op_stats_begin (op_stats_t *self, bytes_t client);

//  Records of the current group were executed.
void
    op_stats_add (op_stats_t *self, const op_stats_run_t *run);

//  Ends the current group. Returns its duration in nanoseconds if a record is to be logged with
//  op_stats_slow, otherwise 0.
uint64_t
    op_stats_lap (op_stats_t *self);

//  Logs a slow record; sets its at, took, group and sender.
void
    op_stats_slow (op_stats_t *self, slow_log_record_t *record, uint64_t took, uint32_t group, uint64_t wall);

//  Makes op_stats_slow name the client that sent the record with this index.
static inline void
op_stats_choose_client (op_stats_t *self, size_t index)
{
    if (!self->clients)
        return;
    self->client = self->clients[index].route;
    self->sender = self->clients[index].sender;
}

//  The reply to the message is being sent.
void
    op_stats_answer (op_stats_t *self);

//  The reply to the message is delayed: stores what op_stats_answer_later needs when it is sent.
#define OP_STATS_PACKED_MAX (8 + 5 * OP_LIMIT)
size_t
    op_stats_pack (op_stats_t *self, uint8_t packed[OP_STATS_PACKED_MAX]);
void
    op_stats_answer_later (op_stats_t *self, bytes_t packed);

//  Statuses that are not failures.
static inline bool
op_stats_is_decided (unsigned status)
{
    return status == ZGRID_OK || status == ZGRID_NOTFOUND || status == ZGRID_EXISTS
           || status == ZGRID_MISMATCH;
}

//  Chooses the distance to the next sample at random, so that regular access patterns are sampled fairly.
void
    op_stats_set_sample (op_stats_t *self);

//  Counts executed records. If one of them is to be sampled, returns its number, from 1: call hot_keys_add
//  for it, and then this function again for the records after it. 0: none.
static inline uint32_t
op_stats_sample (op_stats_t *self, uint32_t records)
{
    uint32_t until = self->until_sample;
    if (until > records) {
        self->until_sample = until - records;
        return 0;
    }
    op_stats_set_sample (self);
    return until;
}

#endif
