//  get_or_load: reads a cached page. However many processes miss it at once, only one of them renders it.
//  SPDX-License-Identifier: MPL-2.0
//
//      get_or_load ENDPOINT
#include <stdio.h>
#include <stdlib.h>
#include <zgrid.h>

#define PAGE_SIZE 100

static int
s_render (void *page, zgrid_bytes_t key, zgrid_bytes_t *value)
{
    puts ("rendering");
    (void) snprintf (page, PAGE_SIZE, "<h1>%.*s</h1>", (int) key.size, (const char *) key.data);
    *value = zgrid_str (page);
    return ZGRID_OK;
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
    char page[PAGE_SIZE];
    zgrid_options_t cached = ZGRID_OPTIONS_INIT;
    cached.ttl_ms = 60000;
    zgrid_entry_t entry;
    int status = zgrid_client_get_or_load (client, "cache", zgrid_str ("home"), s_render, page, &cached,
                                           &entry);
    if (status == ZGRID_OK)
        printf ("%.*s\n", (int) entry.value.size, (const char *) entry.value.data);
    if (status != ZGRID_OK)
        (void) fprintf (stderr, "%s\n", zgrid_client_error (client));
    zgrid_client_destroy (&client);
    return status == ZGRID_OK ? EXIT_SUCCESS : EXIT_FAILURE;
}
