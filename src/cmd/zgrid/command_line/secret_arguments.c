//  secret_arguments: see secret_arguments.h.
//  SPDX-License-Identifier: MPL-2.0
#include "secret_arguments.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define S_PLACEHOLDER "(URL with credentials)"
constexpr size_t S_NAME_ROOM = 40;

//  Returns the length of the credentials, which begin at word + *start. They end at the last @, because a
//  password may contain any character.
static size_t
s_find_credentials (const char *word, size_t *start)
{
    const char *scheme_end = strstr (word, "://"), *end = scheme_end ? strrchr (scheme_end, '@') : nullptr;
    *start = end ? (size_t) (scheme_end - word) + strlen ("://") : 0;
    return end ? (size_t) (end - word) - *start : 0;
}

static const char *
s_variable (int index, char name[S_NAME_ROOM])
{
    snprintf (name, S_NAME_ROOM, "ZGRID_SHELL_ARGUMENT_%d", index);
    return name;
}

char **
secret_arguments_hide (int argc, char **argv)
{
    static char **copy;
    copy = calloc ((size_t) argc + 1, sizeof *copy);
    for (int at = 0; copy && at < argc; at++) {
        char name[S_NAME_ROOM];
        const char *exported = strcmp (argv[at], S_PLACEHOLDER) == 0 ? getenv (s_variable (at, name))
                                                                     : nullptr;
        if (!(copy[at] = strdup (exported ? exported : argv[at])))
            return nullptr;
        if (exported)
            unsetenv (name);
        size_t start, size = s_find_credentials (argv[at], &start);
        memset (argv[at] + start, '*', size);
    }
    return copy;
}

bool
secret_arguments_export (const char **words)
{
    for (int at = 0; words[at]; at++) {
        char name[S_NAME_ROOM];
        size_t start;
        if (!s_find_credentials (words[at], &start))
            continue;
        if (setenv (s_variable (at, name), words[at], 1) != 0)
            return false;
        words[at] = S_PLACEHOLDER;
    }
    return true;
}
