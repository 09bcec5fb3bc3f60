//  data_dir: see data_dir.h.
//  SPDX-License-Identifier: MPL-2.0
#include "data_dir.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const char s_tcp[] = "tcp://", s_ipc[] = "ipc://";

static void
s_name_tcp (const char *address, char name[DATA_DIR_MAX])
{
    const char *colon = strrchr (address, ':');
    unsigned long port = colon ? strtoul (colon + 1, nullptr, 10) : 0;
    if (port == 0)
        return;
    int brackets = *address == '[';
    if (*address == '*')
        snprintf (name, DATA_DIR_MAX, "zgrid-0.0.0.0-%lu", port);
    else
        snprintf (name, DATA_DIR_MAX, "zgrid-%.*s-%lu", (int) (colon - address) - 2 * brackets,
                  address + brackets, port);
}

void
data_dir_name (const char *client, const char *peer, char name[DATA_DIR_MAX])
{
    const char *address = strcmp (client, "none") == 0 ? peer : client;
    name[0] = 0;
    if (strncmp (address, s_tcp, strlen (s_tcp)) == 0)
        s_name_tcp (address + strlen (s_tcp), name);
    else if (strncmp (address, s_ipc, strlen (s_ipc)) == 0 && strcmp (address + strlen (s_ipc), "*") != 0)
        snprintf (name, DATA_DIR_MAX, "zgrid-ipc-%s", address + strlen (s_ipc));
    for (char *at = name; *at; at++)
        if (!isalnum ((unsigned char) *at) && *at != '.' && *at != '-')
            *at = '_';
}

void
data_dir_print (const char *path)
{
    if (*path)
        fputs (" data=", stdout);
    for (const unsigned char *at = (const unsigned char *) path; *at; at++)
        if (*at <= ' ' || *at == '%' || *at == '=')
            printf ("%%%02X", *at);
        else
            putchar (*at);
}
