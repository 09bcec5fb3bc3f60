//  log_check: compares a replica that was loaded from disk with the other in-sync replicas, before it may
//  lead or follow. log_check.c explains the states and rules.
//  SPDX-License-Identifier: MPL-2.0
#ifndef LOG_CHECK_H_INCLUDED
#define LOG_CHECK_H_INCLUDED

#include "replica.h"

//  Call once a returning member has loaded the replica, even if its disk had nothing of it.
void
log_check_begin (storage_t *self, partition_t *part);

//  Call when the replica becomes the primary or leaves the in-sync set.
void
log_check_end (partition_t *part);

//  Ends the alarm that log_check_begin has raised, once every in-sync replica has been compared. Returns true
//  until then.
bool
log_check_review_alarm (storage_t *self);

//  Call before a row is applied. Returns true if the replica has to be a candidate instead of the primary.
bool
log_check_defers (storage_t *self, partition_t *part, const part_t *row);

//  Repeats a candidate's questions, and acts once all replicas have answered. Returns true if it has won, and
//  the caller must then apply its row again.
bool
log_check_tick (storage_t *self, partition_t *part, uint64_t now);

//  Handles a message from another replica to a candidate.
void
log_check_on_answer (storage_t *self, partition_t *part, node_id_t from, const peer_message_t *message);

//  Answers a candidate's COMPARE.
void
log_check_on_compare (storage_t *self, partition_t *part, const log_end_msg_t *candidate);

//  Call for a backup that does not follow this epoch yet. Returns true if its log fits that of its primary.
//  Otherwise it asks to leave the in-sync set.
bool
log_check_may_follow (storage_t *self, partition_t *part, const new_epoch_msg_t *message);

#endif
