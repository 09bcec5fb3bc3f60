//  transfer: moves money between two accounts in a transaction, which is repeated after a conflict.
//  SPDX-License-Identifier: MPL-2.0
//
//      transfer ENDPOINT
#include <stdio.h>
#include <stdlib.h>
#include <zgrid.h>

#define INSUFFICIENT_FUNDS (-1) // zgrid's own statuses are never negative

static int
s_transfer (zgrid_transaction_t *transaction, void *arg)
{
    int64_t amount = *(int64_t *) arg, ann, bob;
    //  A missing account counts as 0, and zgrid_client_transact reports any error of these calls
    zgrid_transaction_get_int (transaction, "accounts", "ann", &ann);
    zgrid_transaction_get_int (transaction, "accounts", "bob", &bob);
    zgrid_transaction_put_int (transaction, "accounts", "ann", ann - amount);
    int status = zgrid_transaction_put_int (transaction, "accounts", "bob", bob + amount);
    return ann < amount ? INSUFFICIENT_FUNDS : status;
}

int
main (int argc, char **argv)
{
    zgrid_client_options_t options = ZGRID_CLIENT_OPTIONS_INIT;
    options.endpoints = argc > 1 ? argv[1] : NULL;
    options.key = getenv ("ZGRID_KEY");
    zgrid_client_t *client;
    if (zgrid_client_new (&client, &options) != ZGRID_OK) {
        (void) fprintf (stderr, "cannot connect: %s\n", zgrid_client_error (NULL));
        return EXIT_FAILURE;
    }
    int64_t amount = 3;
    int status = zgrid_client_transact (client, s_transfer, &amount, 0);
    if (status == ZGRID_OK || status == INSUFFICIENT_FUNDS) {
        puts (status == ZGRID_OK ? "transferred" : "insufficient funds");
        status = ZGRID_OK;
    }
    if (status != ZGRID_OK)
        (void) fprintf (stderr, "%s\n", zgrid_client_error (client));
    zgrid_client_destroy (&client);
    return status == ZGRID_OK ? EXIT_SUCCESS : EXIT_FAILURE;
}
