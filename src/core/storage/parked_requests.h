//  parked_requests: ends the LOCK, POLL and WAIT requests that are parked at a storage actor if a reload has
//  removed their user's permission.
//  SPDX-License-Identifier: MPL-2.0
#ifndef PARKED_REQUESTS_H_INCLUDED
#define PARKED_REQUESTS_H_INCLUDED

#include "security/permission.h"

struct storage;

//  Answers those with DENIED that `may` rejects. It receives the first frame of request_batch_t.before.
void
parked_requests_check (struct storage *storage, permission_fn *may, void *arg, uint64_t now);

#endif
