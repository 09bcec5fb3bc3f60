//  forward_permission: ends the requests that a router holds if a reload has removed their user's permission.
//  SPDX-License-Identifier: MPL-2.0
#include "forward_impl.h"

//  The gateway checks its own requests, and records that other actors answer have no data.
static bool
s_is_denied (const forward_record_t *record, permission_fn *may, void *arg, denial_t *denial)
{
    const forward_client_t *client = record->group ? record->group->client : NULL;
    mp_reader_t elements = mp_of (bytes_of (record->data, record->elements_size));
    bytes_t map;
    return client && client->route_size && !record->sum && record->withdrawal != WITHDRAWAL_DENIED
           && op_info (record->op)->rights && mp_skip (&elements) && mp_bytes (&elements, &map)
           && !may (arg, bytes_of (client->route, client->route_size), op_info (record->op)->rights, map,
                    denial);
}

//  Returns true if the record has ended. A write that may have been executed must report its real outcome, so
//  a LOCK is first withdrawn from the primary's queue, and any other write runs to its end.
static bool
s_deny (forward_t *self, forward_record_t *record, const denial_t *denial, uint64_t now)
{
    if (!record->write || record->unknown == 0) {
        record_fail (self, record, denial->status, denial->text, now);
        return true;
    }
    if (record->policy.blocks) {
        record->withdrawal = WITHDRAWAL_DENIED;
        record->wait_until = now;
        record_due (self, record);
    }
    return false;
}

void
forward_check_permissions (forward_t *self, permission_fn *may, void *arg, uint64_t now)
{
    denial_t denial;
    forward_watch_check (self, may, arg, now);
    batches_split_all (self);
    //  Ending a record moves others in the heap, so a pass can miss some.
    for (bool has_ended = true; has_ended;) {
        has_ended = false;
        for (uint32_t at = self->wakes.count; at-- > 0;)
            if (s_is_denied (record_at (self, at), may, arg, &denial))
                has_ended = s_deny (self, record_at (self, at), &denial, now) || has_ended;
    }
}
