//  isolation: sends Redis clients elsewhere while their member has no quorum (ADR 61). Most clients try
//  another address only after their connection has been closed, so an error alone is not enough.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ISOLATION_H_INCLUDED
#define ISOLATION_H_INCLUDED

#include "redis_request.h"

#define ISOLATION_ERROR "CLUSTERDOWN This member cannot reach a quorum; connect to another member"

//  Closes the connections that would otherwise wait for the cluster indefinitely: blocked and subscribed
//  ones.
void
isolation_begin (gateway_t *gateway);

//  Called for each command while the member is isolated. Returns false if the command needs a quorum, in
//  which case an error was sent.
bool
isolation_check (redis_request_t *request);

//  True if the cluster has a map that an isolated member can still serve.
bool
isolation_has_ap_maps (const gateway_t *gateway);

#endif
