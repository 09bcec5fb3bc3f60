//  check_holders: when holders are recorded.
//  SPDX-License-Identifier: MPL-2.0
#include "lib/test.h"
#include "storage/requests/holders.h"

TEST_CASE ("holders", .timeout = TEST_TIMEOUT);

TEST (a_grant_and_a_renewal_both_record_a_holder)
{
    static storage_t storage;
    request_batch_t batch = { .origin = NULL };
    const op_context_t call = { .storage = &storage, .batch = &batch, .moment.now = 1 };
    origin_room_t room;
    holder_t first = holders_identify (&call, &room),
             renewed = holders_renew (&call, &(lock_t) { .token = 1 }, &room);
    ck_assert (holder_is_known (&first));
    ck_assert (holder_is_known (&renewed));
}
