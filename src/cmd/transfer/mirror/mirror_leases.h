//  mirror_leases: reads the source's leased jobs from a snapshot of each partition, as a backup does. This
//  completes a stored copy that began without them (see mirror_jobs_are_reported).
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_MIRROR_LEASES_H_INCLUDED
#define ZGRID_MIRROR_LEASES_H_INCLUDED

#include "cmd/transfer/target.h"

//  Adds an entry of mirror_jobs.h for each leased job of the maps. It needs the admin permission, and
//  writes nothing to the target.
bool
mirror_leases_read (zgrid_client_t *source, const copy_target_t *target, const char *const *maps,
                    size_t count, copy_batch_t *leases);

#endif
