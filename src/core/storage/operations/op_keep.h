//  op_keep: the steps that KEEP shares with OWN. Those that return bool return false after replying.
//  SPDX-License-Identifier: MPL-2.0
#ifndef OP_KEEP_H_INCLUDED
#define OP_KEEP_H_INCLUDED

#include "storage/writes/op_context.h"

typedef struct {
    uint64_t ttl;
    uint64_t token; // The sender's token, or 0 if it has none. keep_choose_token sets the one that it gets
    bool has_entry; // The key's entry is kept with that token, although it may be outdated
} keeper_t;

//  Checks the map and the options, and finds out who has sent the request.
bool
keep_identify (op_context_t *call, keeper_t *keeper);

//  Refuses the request as RENEW would, unless the entry is the sender's and is up to date.
bool
keep_require_entry (op_context_t *call, const keeper_t *keeper);

//  Decides whether the sender may replace what the key holds, and with which token.
bool
keep_choose_token (op_context_t *call, keeper_t *keeper);

//  Evicts others so that the entry can have that size.
bool
keep_make_room (op_context_t *call, size_t size);

//  Makes room for the record, and dismisses the former owner. Call it right before the write set begins.
bool
keep_prepare_record (op_context_t *call, const keeper_t *keeper);

//  Adds the record to the open write set, as its last change, and replies.
void
keep_store_record (op_context_t *call, const keeper_t *keeper, uint64_t version);

//  Replies with the token and the TTL.
void
keep_answer (op_context_t *call, const keeper_t *keeper, uint64_t version);

#endif
