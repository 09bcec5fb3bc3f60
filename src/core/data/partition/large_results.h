//  large_results: the results that a storage actor's sessions keep beyond the usual limits of dedup.h.
//
//  A partition sees a session's ack only with the next write to it. A client that reads and replaces large
//  values would therefore leave one behind in every partition. But an ack covers the whole session, so an ack
//  that arrives for any partition frees these results in all of them. That needs no log entry, because the
//  requests themselves stay recorded.
//  SPDX-License-Identifier: MPL-2.0
#ifndef LARGE_RESULTS_H_INCLUDED
#define LARGE_RESULTS_H_INCLUDED

#include "base/linear_table.h"
#include "dedup.h"

//  Initialize with zeros.
typedef struct {
    linear_table_t by_session;
    uint64_t sheddable; // Bytes of the results that large_results_shed may drop
    uint32_t floor; // Sessions of older eras have been forgotten
} large_results_t;

static inline bool
large_results_is_empty (const large_results_t *self)
{
    return self->by_session.count == 0;
}

//  Notes a result that has been recorded whole in `sessions`, which must outlive this structure. From
//  `shed_at` on, unless that is 0, large_results_shed may drop it.
//
//  It is ignored if its request has no ack, if the session has room for another one within the usual limits,
//  or if memory runs out. It then stays until its own partition sees the ack.
void
large_results_add (large_results_t *self, dedup_t *sessions, const request_key_t *request, size_t size,
                   uint64_t shed_at);

//  True if another partition is known to have seen this request's ack already. That is common on a backup,
//  which applies the logs of its partitions in any order.
bool
large_results_is_acknowledged (const large_results_t *self, const request_key_t *request);

//  Frees the results that this request's ack covers. One that was added out of order may have to wait until
//  those before it are covered too.
void
large_results_acknowledge (large_results_t *self, const request_key_t *request);

//  The results that remain for this request's session in all partitions.
dedup_backlog_t
large_results_backlog (const large_results_t *self, const request_key_t *request);

//  Drops the results whose time has come, although they have no ack. It visits all results.
void
large_results_shed (large_results_t *self, uint64_t now);

//  Forgets the sessions of older eras, whose results the partitions drop themselves.
void
large_results_raise_floor (large_results_t *self, uint32_t era);

void
large_results_clear (large_results_t *self);

#endif
