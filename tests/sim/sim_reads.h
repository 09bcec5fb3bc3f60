//  sim_reads: scenarios for the confirmation of reads by the voters, and for quiet reads (replication 6, 13).
//  SPDX-License-Identifier: MPL-2.0
#ifndef SIM_READS_H_INCLUDED
#define SIM_READS_H_INCLUDED

#include "sim.h"

//  Executes a GET of any key of the partition at once, and settles it `late` milliseconds later. Returns its
//  status, or UINT32_MAX if the reply would wait.
unsigned
reads_get (actor_t *actor, uint32_t partition, uint64_t late);

//  A primary is paused together with its clock, is replaced, and wakes up with a lease that seems valid.
void
scenario_stopped_clock (sim_t *sim, char *why, size_t size);
//  A read must not profit from the answers to an earlier question.
void
scenario_read_question (sim_t *sim, char *why, size_t size);
//  Without the voters' storage actors, only a later heartbeat confirms a read.
void
scenario_read_heartbeat (sim_t *sim, char *why, size_t size);
//  A forwarded read needs no question, unless its sender knows a later standing.
void
scenario_read_vote (sim_t *sim, char *why, size_t size);
//  A partition's only replica is paused with its clock, and a recovery replaces it. It must acknowledge
//  neither a write, nor its retry, nor a lock that it grants to a waiter.
void
scenario_lone_write (sim_t *sim, char *why, size_t size);
//  The first of two GETs on a Redis connection is lost, and the key changes before it is repeated. The second
//  must not return the older value. The plan must have gateways.
void
scenario_read_order (sim_t *sim, char *why, size_t size);
//  Takes the replies to SIM_QUIET_CLIENT.
void
reads_on_reply (bytes_t body);

//  A read of two partitions spans the wipe of one, which removes a key without a log entry.
void
scenario_read_across_wipe (sim_t *sim, char *why, size_t size);

#endif
