//  ordered_writer: writes the numbers from 0 upward to one key of the map "m" without waiting for replies,
//  until its input ends. It prints the number and the status of each write.
//  SPDX-License-Identifier: MPL-2.0
//
//      ordered_writer URL KEY futures|actor|indirect push|append|transact
//
//  With "transact", some of the pushes are transactions. With "indirect", futures go through a router.
#include <poll.h>
#include <zgrid_czmq.h>

#define DEPTH 1000 // The most writes without a reply
#define BURST 20
#define PAUSE_MS 10
#define TRANSACTION_INTERVAL 499

static unsigned s_answered;

static void
s_report (char *tag, const char *status)
{
    printf ("%s%s\n", tag, status);
    s_answered++;
    free (tag);
}

static void
s_complete (zgrid_future_t *future, void *tag)
{
    s_report (tag, zgrid_status_name (zgrid_future_entry (future)->status));
    zgrid_future_destroy (&future);
}

static zgrid_future_t *
s_start (zgrid_client_t *client, const char *op, zgrid_bytes_t key, const char *text)
{
    zgrid_bytes_t value = zgrid_str (text);
    if (streq (op, "APPEND"))
        return zgrid_client_call_future (client, op, "m", &key, &value, NULL);
    if (streq (op, "PUSH")) {
        char words[32]; // The MessagePack array ["RPUSH", text]
        (void) snprintf (words, sizeof words, "\x92\xa5RPUSH%c%s", 0xa0 | (int) value.size, text);
        value = zgrid_str (words);
        return zgrid_client_call_future (client, "UPDATE", "m", &key, &value, NULL);
    }
    zgrid_transaction_t *transaction = zgrid_transaction_new (client);
    zgrid_transaction_push (transaction, "m", key, value, 0);
    zgrid_future_t *future = zgrid_transaction_commit_future (transaction, 0);
    zgrid_transaction_destroy (&transaction);
    return future;
}

static void
s_write (zgrid_client_t *client, zactor_t *actor, const char *key, const char *kind, unsigned number)
{
    const char *op = streq (kind, "append") ? "APPEND" : "PUSH";
    bool is_transaction = streq (kind, "transact") && number % TRANSACTION_INTERVAL == 0;
    if (is_transaction)
        op = "TRANSACT";
    char text[16];
    (void) snprintf (text, sizeof text, "%u ", number);
    if (!actor)
        zgrid_future_then (s_start (client, op, zgrid_str (key), text), s_complete, strdup (text));
    else if (is_transaction)
        zstr_sendx (actor, op, text, "PUSH", "m", key, text, NULL);
    else
        zstr_sendx (actor, op, text, "m", key, text, NULL);
}

static void
s_read_replies (zactor_t *actor)
{
    char *tag, *status;
    while ((zsock_events (actor) & ZMQ_POLLIN) && zsock_recv (actor, "ss", &tag, &status) == 0) {
        s_report (tag, status);
        zstr_free (&status);
    }
}

int
main (int argc, char **argv)
{
    zgrid_client_options_t options = ZGRID_CLIENT_OPTIONS_INIT;
    zgrid_client_t *client;
    options.endpoints = argv[1];
    options.indirect = argc == 5 && streq (argv[3], "indirect");
    if (argc != 5 || zgrid_client_new (&client, &options) != ZGRID_OK)
        return 2;
    zactor_t *actor = streq (argv[3], "actor") ? zgrid_czmq_client_actor (client) : NULL;
    int burst = streq (argv[4], "append") ? 2 : BURST; // Each APPEND replicates the whole string
    struct pollfd input = { STDIN_FILENO, POLLIN, 0 };
    for (unsigned sent = 0; input.fd >= 0 || s_answered < sent;) {
        for (int at = 0; input.fd >= 0 && at < burst && sent - s_answered < DEPTH; at++)
            s_write (client, actor, argv[2], argv[4], sent++);
        if (actor)
            s_read_replies (actor);
        else
            zgrid_client_process (client);
        (void) fflush (stdout);
        if (poll (&input, 1, PAUSE_MS) > 0)
            input.fd = -1;
    }
    if (actor)
        zactor_destroy (&actor);
    else
        zgrid_client_destroy (&client);
    return 0;
}
