//  claims: gives an optimistic transaction that keeps losing its turn (ADR 102). It claims the keys that it
//  reads, and other writers then wait until it has committed. Readers do not wait.
//
//  A transaction's conditions protect it in any case, so claims are neither replicated nor stored, and one
//  that cannot be recorded is simply not honored. A *ticket* identifies the transaction.
//  SPDX-License-Identifier: MPL-2.0
#ifndef CLAIMS_H_INCLUDED
#define CLAIMS_H_INCLUDED

#include "storage/maps/storage_types.h"
#include "protocol/wire.h"

#define CLAIM_HOLD_MAX_MS 2000 // Well below the default deadline of the writers that wait

struct op_context;

void
claims_clear (storage_t *storage);

//  Puts the call's CLAIM in line, or releases it. If it cannot be granted yet, raises *retry to the
//  milliseconds until the next try. Returns false after replying.
bool
claims_request (struct op_context *call, uint64_t *retry);

//  Grants a CLAIM for which claims_request has just left *retry at 0.
void
claims_grant (struct op_context *call, const request_t *record);

//  True if a write to the call's key has to wait for another ticket's claim.
bool
claims_delay (struct op_context *call, uint64_t ticket);

//  Answers a preparation that must not wait for a claim with LOCKED. Returns false.
bool
claims_refuse (struct op_context *call);

//  Ends the ticket's claim on the record's key, if it has one.
void
claims_end (struct op_context *call, const request_t *record, uint64_t ticket);

#endif
