//  closer: the C client's part in check_client_close.py. Usage: closer URL
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

#include <zgrid.h>

static bool
s_write (zgrid_client_t *client)
{
    const char *keys[] = { "a", "b", "{a}2" };
    uint64_t token = 0;
    //  A slow client may lock under its main session. The count of ended sessions is the same either way,
    //  because nothing else writes to this partition.
    int status = zgrid_client_lock (client, "locks", zgrid_str ("d"), 30000, 30000, &token);
    for (size_t at = 0; at < 3 && status == ZGRID_OK; at++)
        status = zgrid_client_incr (client, "close", zgrid_str (keys[at]), 1, NULL, NULL);
    return status == ZGRID_OK;
}

static bool
s_read (zgrid_client_t *client)
{
    zgrid_entry_t entry;
    return zgrid_client_get (client, "close", zgrid_str ("c"), NULL, &entry) == ZGRID_NOTFOUND;
}

static bool
s_close_in_child (zgrid_client_t *client, bool reads_first)
{
    pid_t child = fork ();
    if (child == 0) {
        bool worked = !reads_first || s_read (client);
        zgrid_client_destroy (&client);
        _exit (!worked);
    }
    int status = 1;
    return child > 0 && waitpid (child, &status, 0) == child && status == 0;
}

int
main (int count, char **arguments)
{
    zgrid_client_options_t options = ZGRID_CLIENT_OPTIONS_INIT;
    options.endpoints = count == 2 ? arguments[1] : "";
    zgrid_client_t *client = NULL;
    bool worked = zgrid_client_new (&client, &options) == ZGRID_OK && s_write (client) && s_read (client)
                  && s_close_in_child (client, false) && s_close_in_child (client, true);
    puts (worked ? "ready" : zgrid_client_error (client));
    worked = worked && fflush (stdout) == 0 && getchar () != EOF;
    zgrid_client_destroy (&client);
    return !worked;
}
