//  check_holders: when holders are recorded, and who may see them.
//  SPDX-License-Identifier: MPL-2.0
#include "lib/test.h"
#include "protocol/security/users.h"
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

TEST (the_lock_permission_reveals_locks_but_no_kept_entries)
{
    const user_rule_t rule = { RIGHT_LOCK, bytes_str ("jobs") };
    const user_t user = { .rules = &rule, .rules_count = 1 };
    ck_assert (holders_are_visible (&user, rule.pattern, false));
    ck_assert (!holders_are_visible (&user, rule.pattern, true));
    ck_assert (!holders_are_visible (&user, bytes_str ("other"), false));
    ck_assert (!holders_are_visible (NULL, rule.pattern, false));
}
