//  watch: prints the users whose keys start with "eu:", and then their changes. After COUNT lines it prints
//  its cursor, from which a later run resumes without missing or repeating a change.
//  SPDX-License-Identifier: MPL-2.0
//
//      watch ENDPOINT COUNT [CURSOR]
#include <stdio.h>
#include <stdlib.h>
#include <zgrid.h>

static int
s_follow (zgrid_client_t *client, long count, const char *cursor)
{
    zgrid_watch_options_t options = ZGRID_WATCH_OPTIONS_INIT;
    options.prefix = zgrid_str ("eu:");
    options.snapshot = true;
    options.cursor = cursor;
    zgrid_watch_t *watch;
    zgrid_change_t change;
    int status = zgrid_watch_new (&watch, client, "users", &options);
    while (status == ZGRID_OK && count-- > 0 && (status = zgrid_watch_next (watch, &change, -1)) == ZGRID_OK)
        printf ("%s %.*s [%.*s]\n", zgrid_change_kind_name (change.kind), (int) change.key.size,
                (const char *) change.key.data, (int) change.value.size, (const char *) change.value.data);
    if (status == ZGRID_OK)
        printf ("%s\n", zgrid_watch_cursor (watch));
    zgrid_watch_destroy (&watch);
    return status;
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
    int status = s_follow (client, argc > 2 ? strtol (argv[2], NULL, 10) : 1, argc > 3 ? argv[3] : NULL);
    if (status != ZGRID_OK)
        (void) fprintf (stderr, "%s\n", zgrid_client_error (client));
    zgrid_client_destroy (&client);
    return status == ZGRID_OK ? EXIT_SUCCESS : EXIT_FAILURE;
}
