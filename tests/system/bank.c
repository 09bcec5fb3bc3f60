//  bank: transfers money between the accounts a0 to a9 until stdin is closed. It prints ok, maybe or failed
//  for each transfer, and the total of all accounts after every fifth one.
//  SPDX-License-Identifier: MPL-2.0
//
//      bank [URL] NAME
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include <zgrid.h>

#define ACCOUNTS 10
#define PAUSE_MS 10

static const char *const s_accounts[ACCOUNTS] = {
    "a0", "a1", "a2", "a3", "a4", "a5", "a6", "a7", "a8", "a9"
};

typedef struct {
    const char *name, *from, *to;
    int64_t amount;
} transfer_t;

static int
s_add (zgrid_transaction_t *transaction, const char *map, const char *key, int64_t amount)
{
    int64_t value;
    int status = zgrid_transaction_get_int (transaction, map, key, &value);
    if (status != ZGRID_OK && status != ZGRID_NOTFOUND)
        return status;
    return zgrid_transaction_put_int (transaction, map, key, value + amount);
}

static int
s_transfer (zgrid_transaction_t *transaction, void *arg)
{
    const transfer_t *transfer = arg;
    int status = s_add (transaction, "accounts", transfer->from, -transfer->amount);
    if (status == ZGRID_OK)
        status = s_add (transaction, "accounts", transfer->to, transfer->amount);
    return status == ZGRID_OK ? s_add (transaction, "transfers", transfer->name, 1) : status;
}

static int
s_sum (zgrid_transaction_t *transaction, void *arg)
{
    int64_t *total = arg, value;
    *total = 0;
    for (int at = 0; at < ACCOUNTS; at++) {
        int status = zgrid_transaction_get_int (transaction, "accounts", s_accounts[at], &value);
        if (status != ZGRID_OK && status != ZGRID_NOTFOUND)
            return status;
        *total += value;
    }
    return ZGRID_OK;
}

//  Pauses between rounds. Returns false once stdin is closed.
static bool
s_continues (void)
{
    char ignored;
    return poll (&(struct pollfd) { STDIN_FILENO, POLLIN, 0 }, 1, PAUSE_MS) <= 0
           || read (STDIN_FILENO, &ignored, 1) > 0;
}

int
main (int argc, char **argv)
{
    zgrid_client_options_t options = ZGRID_CLIENT_OPTIONS_INIT;
    options.endpoints = argc > 2 && *argv[1] ? argv[1] : getenv ("ZGRID_SERVER");
    options.key = getenv ("ZGRID_KEY");
    options.timeout_ms = 30000;
    zgrid_client_t *client;
    if (argc < 2 || zgrid_client_new (&client, &options) != ZGRID_OK) {
        (void) fprintf (stderr, "usage: bank [URL] NAME; %s\n", zgrid_client_error (NULL));
        return EXIT_FAILURE;
    }
    (void) setvbuf (stdout, NULL, _IOLBF, BUFSIZ);
    srandom ((unsigned) getpid ());
    for (int round = 1; s_continues (); round++) {
        long from = random () % ACCOUNTS, to = (from + 1 + random () % (ACCOUNTS - 1)) % ACCOUNTS;
        transfer_t transfer = { argv[argc - 1], s_accounts[from], s_accounts[to], 1 + random () % 9 };
        int status = zgrid_client_transact (client, s_transfer, &transfer, 0);
        puts (status == ZGRID_OK ? "ok" : status == ZGRID_MAYBE ? "maybe" : "failed");
        if (status != ZGRID_OK)
            (void) fprintf (stderr, "%s\n", zgrid_client_error (client));
        int64_t total = 0;
        if (round % 5 == 0 && zgrid_client_transact (client, s_sum, &total, 0) == ZGRID_OK)
            printf ("total %" PRId64 "\n", total);
    }
    zgrid_client_destroy (&client);
    return EXIT_SUCCESS;
}
