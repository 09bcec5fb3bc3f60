//  forward_connection: the additional rules for the records of a Redis connection, whose gateway cannot see
//  them wait for each other in the router (doc/dev/replication.md 23).
//  SPDX-License-Identifier: MPL-2.0
#include "forward_impl.h"

#include "base/fault_rules.h"

void
record_renew_deadline (forward_t *self, forward_record_t *record, uint64_t now)
{
    record->deadline = now + self->config.gateway_deadline;
    record_wake (self, record, record->deadline);
}

//  The read gets a new ID, so that a reply to the earlier attempt is ignored.
static void
s_repeat_read (forward_t *self, forward_record_t *read)
{
    hash_table_remove (&self->sent, &read->link);
    read->wire_id = read->first_message = 0;
    if (read->state != RECORD_DUE)
        record_hold (self, read);
}

//  A link keeps the order of its messages. After a retry, only reads within one message are known to be in
//  order.
static bool
s_may_have_overtaken (const forward_record_t *later, const forward_record_t *read)
{
    bool is_retried = read->first_message != read->last_message || read->was_held || later->was_held;
    return is_retried && later->first_message && later->first_message != read->last_message;
}

bool
record_accept_read (forward_t *self, forward_record_t *read)
{
    forward_record_t *other = read;
    if (!read->key || LEFT_OUT (order_reads))
        return true;
    while ((other = TAILQ_PREV (other, forward_records, in_order)))
        if (!other->write && other->key == read->key) {
            s_repeat_read (self, read);
            return false;
        }
    for (other = TAILQ_NEXT (read, in_order); read->order->has_retried && other != read->order->waiting;
         other = TAILQ_NEXT (other, in_order))
        if (!other->write && other->key == read->key && s_may_have_overtaken (other, read))
            s_repeat_read (self, other);
    return true;
}
