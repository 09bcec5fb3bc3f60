//  transact_check: validates a TRANSACT. No record may fail after the decision, so this rejects what can be
//  told from the request alone. The primaries check what depends on the data when they prepare their parts.
//  SPDX-License-Identifier: MPL-2.0
#ifndef TRANSACT_CHECK_H_INCLUDED
#define TRANSACT_CHECK_H_INCLUDED

#include "base/hash.h"
#include "router/transactions/commit.h"
#include "protocol/refusal.h"

typedef struct {
    //  Set by the caller, who zeroes the rest
    const view_t *view;
    const hash_secret_t *secret;
    uint64_t wall, value_max;
    //  Results
    uint32_t partition; // The lowest one, plus 1
    bool spread;        // The keys are in several partitions
    bool reads, writes;
    uint32_t claims;
    bool has_acks;
    bool has_clock_ids, has_given_ids; // In XADD
    uint64_t push_bytes;
    unsigned status;
    refusal_t reason;
    char why[WIRE_ERROR_MAX];
} transact_check_t;

//  Fills in the lists of `commit`. Returns false, with `status` and `why`, if the request must be refused.
bool
transact_check (transact_check_t *check, const request_t *request, commit_request_t *commit);

#endif
