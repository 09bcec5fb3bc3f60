//  zgrid-near: see zgrid-near.h.
//  SPDX-License-Identifier: MPL-2.0
#include "zgrid-near.h"

#include <ctype.h>
#include <stddef.h>
#include <string.h>
#include <strings.h>

#define NEAR_MAX 24 // Most letters of a word

static bool
s_same (char a, char b)
{
    return tolower ((unsigned char) a) == tolower ((unsigned char) b);
}

//  Number of missing, additional, wrong and swapped letters.
static size_t
s_slips (const char *a, const char *b)
{
    size_t rows[NEAR_MAX + 1][NEAR_MAX + 1];
    size_t height = strlen (a), width = strlen (b);
    for (size_t i = 0; i <= height; i++)
        for (size_t j = 0; j <= width; j++) {
            if (i == 0 || j == 0) {
                rows[i][j] = i + j;
                continue;
            }
            size_t least = rows[i - 1][j - 1] + !s_same (a[i - 1], b[j - 1]);
            least = rows[i - 1][j] + 1 < least ? rows[i - 1][j] + 1 : least;
            least = rows[i][j - 1] + 1 < least ? rows[i][j - 1] + 1 : least;
            if (i > 1 && j > 1 && s_same (a[i - 1], b[j - 2]) && s_same (a[i - 2], b[j - 1])
                && rows[i - 2][j - 2] + 1 < least)
                least = rows[i - 2][j - 2] + 1;
            rows[i][j] = least;
        }
    return rows[height][width];
}

bool
near_is (const char *typed, const char *word)
{
    size_t size = strlen (typed);
    if (size > NEAR_MAX || strlen (word) > NEAR_MAX)
        return false;
    return s_slips (typed, word) <= (size < 3 ? 0 : size < 6 ? 1 : 2);
}

const char *
near_command (const char *typed)
{
    static const char *const words[][2] = {
        { "delete", "del" },    { "rm", "del" },          { "remove", "del" },       { "unset", "del" },
        { "keys", "scan" },     { "ls", "scan" },         { "list", "scan" },        { "exists", "ttl" },
        { "count", "size" },    { "dbsize", "size" },     { "len", "size" },         { "clear", "destroy" },
        { "flush", "destroy" }, { "flushdb", "destroy" }, { "flushall", "destroy" }, { "decr", "incr" },
        { "import", "load" },   { "restore", "load" },    { "export", "dump" },      { "backup", "dump" },
        { "info", "stats" },    { "nodes", "members" },   { "health", "check" },     { "monitor", "top" },
        { "sub", "subscribe" }, { "pub", "publish" },     { "maps", "map list" },    { "store", "put" },
        { "setex", "put" },     { "setnx", "put" },
    };
    for (size_t at = 0; at < sizeof words / sizeof words[0]; at++)
        if (strcasecmp (words[at][0], typed) == 0)
            return words[at][1];
    return NULL;
}
