//  journal_link: what a snapshot leaves to the log reaches the journal before the snapshot is complete, and
//  what an actor has not sent yet when it ends does so as well.
//  SPDX-License-Identifier: MPL-2.0
#include "actors/journal/journal_msg.h"
#include "actors/storage/journal_link.h"
#include "actors/storage/storage_actor.h"
#include "host/context.h"
#include "lib/copies.h"
#include "lib/rig.h"
#include "lib/test.h"

#include <czmq.h>

#define INPROC "inproc://check-journal-link"

static copies_t s_copies;

//  Writes, and gives the records to the link.
static void
s_put (journal_link_t *link, uint64_t id, const char *value)
{
    copies_ask (&s_copies, 0, &(copies_ask_t) { .op = OP_PUT, .id = id, .key = "key", .value = value });
    buf_t *records = &s_copies.journal[0];
    ck_assert_uint_gt (records->size, 0);
    buf_add (journal_link_buffer (link, s_copies.batch[0], 0), records->data, records->size);
    buf_reset (records);
}

TEST_CASE ("journal link", .timeout = TEST_TIMEOUT);

TEST (a_snapshot_is_complete_behind_what_it_omits)
{
    storage_config_t config = rig_config (1, 1);
    config.durable = DURABLE_LATER;
    copies_open (&s_copies, 1, 1, &config);
    void *journal = sock_new (ZMQ_ROUTER);
    ck_assert_int_eq (sock_bind (journal, INPROC), 0);
    journal_link_t *link = journal_link_new (0, INPROC, 1 << 20, false, NULL);
    ck_assert_ptr_nonnull (link);

    //  The clock stands still: nothing is sent because it has waited for long
    uint64_t written = 0, last = 0;
    bool complete = false;
    for (unsigned turn = 0; turn < 1000 && !complete; turn++) {
        zmq_msg_t route, body;
        journal_msg_t head;
        bool any = inner_msg_receive (journal, &route, &head, sizeof head, &body);
        if (any) {
            bytes_t to = bytes_of (zmq_msg_data (&route), zmq_msg_size (&route));
            journal_msg_t answer = { .kind = head.kind == JOURNAL_MSG_HERE ? JOURNAL_MSG_CUT
                                                                           : JOURNAL_MSG_MORE };
            if (head.kind == JOURNAL_MSG_BATCH)
                written = head.number;
            else {
                if (head.kind == JOURNAL_MSG_HERE)
                    s_put (link, 1, "old");
                else if (head.kind == JOURNAL_MSG_BEGUN) {
                    ck_assert_uint_eq (head.number, 0);
                    s_put (link, 2, "new"); // So the snapshot omits the old one
                    last = s_copies.batch[0];
                }
                complete = head.kind == JOURNAL_MSG_PIECE && head.number == JOURNAL_PIECE_LAST;
                inner_msg_send (journal, &to, bytes_of (&answer, sizeof answer), NULL);
            }
            zmq_msg_close (&body);
        }
        zmq_msg_close (&route);
        journal_link_receive (link, s_copies.storage[0], 0);
        journal_link_turn (link, s_copies.storage[0], 0);
    }
    ck_assert (complete);
    ck_assert_uint_gt (last, 0);
    ck_assert_uint_eq (written, last);
    journal_link_destroy (&link);
    sock_close (&journal);
    copies_close (&s_copies);
}

//  A view whose only partition belongs to this member; the other one has a copy.
static view_t *
s_view (void)
{
    view_t *view = view_new (1);
    view->cluster = view->version = view->cfg = view->era = view->seed[0] = 1;
    view->copies = 2;
    for (node_id_t id = 1; id <= 2; id++) {
        member_t member = { .id = id, .name = "member", .host = "127.0.0.1", .weight = 100, .actors = 1 };
        ck_assert_ptr_nonnull (view_add_member (view, &member));
    }
    view->parts[0] = (part_t) { .epoch = 1, .primary = 1, .reps_count = 2, .reps = { 1, 2 } };
    return view;
}

TEST (an_actor_that_ends_sends_what_is_left)
{
    storage_config_t config = rig_config (1, 1);
    config.member = true;
    config.durable = DURABLE_ALWAYS;
    lease_t lease;
    lease_init (&lease);
    lease_set (&lease, LEASE_FOREVER, 0);
    void *journal = sock_new (ZMQ_ROUTER);
    ck_assert_int_eq (sock_bind (journal, INPROC "-2"), 0);
    node_info_t info = { .name = "test", .version = "0" };
    storage_actor_args_t args = { .storage = storage_new (&config, NULL),
                                  .client_socket = { .flow = { NULL, 1000, 1u << 20, 10000, 60000, 16 } },
                                  .routers_inproc = "inproc://check-journal-link-router",
                                  .moves_inproc = "inproc://check-journal-link-moves",
                                  .beacon_inproc = "inproc://check-journal-link-beacon",
                                  .journal_inproc = INPROC "-2",
                                  .node = 1,
                                  .lease = &lease,
                                  .info = &info };
    buf_t why = BUF_INIT;
    void *actor = storage_actor_spec.create (&args, &why);
    ck_assert_msg (actor != NULL, "%.*s", (int) why.size, (const char *) why.data);
    view_t *view = s_view ();
    ck_assert (storage_set_view (args.storage, view, 0));
    storage_actor_spec.destroy (&actor);
    unsigned batches = 0;
    zmq_msg_t route, body;
    journal_msg_t head;
    while (inner_msg_receive (journal, &route, &head, sizeof head, &body)) {
        batches += head.kind == JOURNAL_MSG_BATCH;
        zmq_msg_close (&route);
        zmq_msg_close (&body);
    }
    zmq_msg_close (&route);
    ck_assert_uint_eq (batches, 1);
    view_destroy (&view);
    storage_destroy (&args.storage);
    sock_close (&journal);
}
