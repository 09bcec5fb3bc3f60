//  logged_result: see logged_result.h.
//  SPDX-License-Identifier: MPL-2.0
#include "logged_result.h"

#include "data/partition/log_entry.h"
#include "protocol/status.h"

_Static_assert(LOG_ENTRY_REFERENCE_SIZE <= SESSION_RESULT_INLINE, "a reference fits in the room");

bytes_t
logged_result_choose (const op_context_t *call, bytes_t result, uint8_t room[SESSION_RESULT_INLINE])
{
    if (call->keeps_result)
        return result;
    //  A failed condition or a transaction that has overwritten nothing leaves the values to be read again.
    if (call->status != ZGRID_OK)
        return dedup_status_only (call->request->id, call->status, room);
    if (!op_has_trait (call->request->op, TRAIT_ENTRY))
        return call->has_overwritten ? result : bytes_of (NULL, 0);
    //  A snapshot leaves out the entries that change while it runs, so its reader may lack the old value. But
    //  on a full disk, a few such values would use up the reserve that all deletions depend on.
    if (replica_snapshot_running (call->partition) && call->storage->logs.halt != HALT_FULL)
        return result;
    return log_entry_refer_to_value (call->old_version, room);
}
