//  stats_request: see stats_request.h.
//  SPDX-License-Identifier: MPL-2.0
#include "stats_request.h"

#include <sodium.h>

#include "base/text/args.h"

//  The key is a decimal number: continue after that partition.
static bool
s_first (stats_request_t *decoded)
{
    uint64_t number = 0;
    bytes_t key = decoded->after;
    if (key.size == 0)
        return true;
    if (key.size > 9 || !word_uint (key, &number))
        return false;
    decoded->first = number + 1;
    return true;
}

bool
stats_request_decode (const request_t *request, stats_request_t *decoded, const char **why)
{
    options_t options;
    *decoded = (stats_request_t) { .kind = STATS_REQUEST_COUNTERS, .which = STATS_TABLE_NONE };
    if (!options_decode (request->options, &options, why))
        return false;
    if (request->value.kind == VALUE_NIL)
        return true;
    bytes_t word = request->value.bytes;
    if (request->value.kind != VALUE_BYTES) {
        *why = "the value must be nil or the name of a statistics table";
        return false;
    }
    if (bytes_equal (word, bytes_str ("process"))) {
        decoded->kind = STATS_REQUEST_PROCESS;
        return true;
    }
    decoded->is_relayed = options.given & OPT_relayed;
    decoded->which = stats_table_find (word);
    if (decoded->which == STATS_TABLE_NONE) {
        *why = "unknown statistics table";
        return false;
    }
    decoded->kind = STATS_REQUEST_TABLE;
    if (options.given & OPT_count) {
        if (options.count == 0 || options.count > 10000) {
            *why = "count must be between 1 and 10,000";
            return false;
        }
        decoded->most = (uint32_t) options.count;
    }
    decoded->after = request->has_key ? request->key : bytes_of (NULL, 0);
    if (stats_table_has_cursor (decoded->which) && decoded->after.size % sizeof (uint64_t)) {
        *why = "the key must be the cursor of the previous page";
        return false;
    }
    if (decoded->which == TABLE_partitions && !s_first (decoded)) {
        *why = "the key must be a partition number";
        return false;
    }
    return true;
}

const char *
stats_request_hex (bytes_t bytes, char *text, size_t room)
{
    size_t size = bytes.size < (room - 1) / 2 ? bytes.size : (room - 1) / 2;
    return size ? sodium_bin2hex (text, room, bytes.data, size) : memset (text, 0, 1);
}
