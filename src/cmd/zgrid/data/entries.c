//  entries: commands on keys.
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/zgrid/command_line/commands.h"
#include "get_collection.h"

#define S_PROBE_MS 1000

static struct {
    bool raw, if_absent, if_present;
    bool no_touch;
    const char *read;
    uint64_t fence, count, ttl_ms;
} s_options;

#define S_FENCE                                                                                              \
    NUMBER ("fence", "TOKEN", s_options.fence, INT64_MAX, "a lock token",                                    \
            "Fail if the key was used with a newer fencing token")

//  Reports a failed command on the key in the first operand. If that holds a collection, and `options` is not
//  NULL, it prints the collection instead.
static int
s_handle_failure (const tool_t *self, int status, const zgrid_options_t *options)
{
    zgrid_bytes_t key = zgrid_str (self->operands[0]);
    zgrid_entry_t entry;
    char text[1024];
    snprintf (text, sizeof text, "%s", zgrid_client_error (self->client));
    copy_type_t type = status == ZGRID_WRONGTYPE
                               && zgrid_client_call (self->client, "EXISTS", self->map, &key, NULL, NULL,
                                                     &entry)
                                      == ZGRID_OK
                           ? copy_type_find (bytes_of (entry.value.data, entry.value.size))
                           : COPY_STRING;
    if (type == COPY_STRING)
        return tool_fail (self, status, text);
    if (options)
        return get_collection (self, type, options, s_options.count);
    snprintf (text, sizeof text, "the key holds a %s, not a string; show it with `zgrid get`%s",
              type == COPY_ZSET ? "sorted set" : copy_types[type].name,
              s_options.raw ? " without --raw" : "");
    return tool_report (self, status, text);
}

COMMAND (
    get, HELP_ENTRIES + 1, 1, 1,
    "KEY [--raw] [--count N] [--read lease|confirm|stale] [--fence TOKEN] [--no-touch]",
    "Print the value of a key, or the elements of a collection", .uses_map = true,
    .examples = "get greeting\nget photo --raw > photo.jpg",
    OPTIONS (FLAG ("raw", s_options.raw, "Do not print a newline after the value", .overridden_by = "json"),
             STRING ("read", "lease|confirm|stale", s_options.read,
                     "Read consistency (default: lease); stale reads from any replica"),
             S_FENCE, COUNT (s_options.count, "Print at most N elements"),
             FLAG ("no-touch", s_options.no_touch, "Do not count as a use for idle timeouts and eviction")))
{
    zgrid_bytes_t key = zgrid_str (tool->operands[0]);
    zgrid_options_t options = ZGRID_OPTIONS_INIT;
    int64_t age = -1;
    options.want_ttl = tool->json;
    options.age_ms = &age;
    options.fence = s_options.fence;
    options.read = s_options.read ? options_index ("lease|confirm|stale", s_options.read) : ZGRID_READ_LEASE;
    if (options.read < 0)
        return tool_complain (tool, "--read must be lease, confirm or stale, not %s", s_options.read);
    zgrid_client_skip_kept (tool->client, s_options.no_touch);
    zgrid_entry_t entry;
    int status = zgrid_client_get (tool->client, tool->map, key, &options, &entry);
    options.want_ttl = false;
    options.age_ms = NULL;
    if (status != ZGRID_OK)
        return s_handle_failure (tool, status, s_options.raw && !tool->json ? NULL : &options);
    if (!tool->json) {
        terminal_write (stdout, entry.value);
        if (!s_options.raw)
            putchar ('\n');
        return EXIT_DONE;
    }
    json_auto_t *object = json_object ();
    bool good = object && json_set_bytes (object, "key", key) && json_set_bytes (object, "value", entry.value)
                && json_object_set_new (object, "version", json_integer ((json_int_t) entry.version)) == 0
                && (entry.ttl_ms < 0
                    || json_object_set_new (object, "ttl_ms", json_integer (entry.ttl_ms)) == 0)
                && (age < 0 || json_object_set_new (object, "age_ms", json_integer (age)) == 0);
    if (good)
        return tool_print_json (json_incref (object));
    return tool_fail (tool, ZGRID_NOMEM, NULL);
}

//  Returns ZGRID_OK if the entry is kept. That only causes a warning, so the write reports any failure.
static int
s_probe_kept (const tool_t *tool, const char *map, const char *name)
{
    zgrid_bytes_t key = zgrid_str (name), any_owner = zgrid_str ("any");
    zgrid_options_t options = ZGRID_OPTIONS_INIT;
    zgrid_entry_t entry;
    options.timeout_ms = tool->timeout_ms && tool->timeout_ms / 4 < S_PROBE_MS ? tool->timeout_ms / 4 + 1
                                                                               : S_PROBE_MS;
    return zgrid_client_call (tool->client, "RENEW", map, &key, &any_owner, &options, &entry);
}

static void
s_warn_if_dismissed (const tool_t *tool, int probe, int status)
{
    if (probe == ZGRID_OK && status == ZGRID_OK)
        tool_warn (tool,
                   "this write has replaced a kept entry, so its owner stops keeping it, and it will not "
                   "disappear with that owner; to undo that, restart the owner or delete the key");
}

COMMAND (put, HELP_ENTRIES + 2, 2, 2, "KEY VALUE [--ttl TIME] [--nx | --xx] [--fence TOKEN]", "Store a value",
         .uses_map = true, .examples = "put greeting hello --ttl 5m\nput photo - < photo.jpg",
         OPTIONS (LIFETIME ("ttl", s_options.ttl_ms, INT64_MAX, "Expire the entry after this time"),
                  FLAG ("nx", s_options.if_absent, "Store only if the key does not exist", .excludes = "xx"),
                  FLAG ("xx", s_options.if_present, "Store only if the key exists"), S_FENCE))
{
    zgrid_bytes_t value;
    char *own;
    if (!tool_value (tool, tool->operands[1], &value, &own))
        return EXIT_USAGE;
    zgrid_options_t options = ZGRID_OPTIONS_INIT;
    options.ttl_ms = s_options.ttl_ms;
    options.if_absent = s_options.if_absent;
    options.if_present = s_options.if_present;
    options.fence = s_options.fence;
    zgrid_entry_t entry;
    int probe = s_probe_kept (tool, tool->map, tool->operands[0]);
    int status = zgrid_client_put (tool->client, tool->map, zgrid_str (tool->operands[0]), value, &options,
                                   &entry);
    free (own);
    s_warn_if_dismissed (tool, probe, status);
    if (status != ZGRID_OK)
        return tool_fail_client (tool, status);
    if (!tool->json)
        return EXIT_DONE;
    return tool_print_json (json_pack ("{s:s, s:I}", "status", "OK", "version", (json_int_t) entry.version));
}

COMMAND (del, HELP_ENTRIES + 3, 1, -1, "KEY...", "Delete keys and print how many existed", .uses_map = true,
         .examples = "del user:1 user:2")
{
    size_t count = (size_t) tool->operand_count;
    zgrid_bytes_t *keys = calloc (count, sizeof *keys);
    if (!keys)
        return tool_fail (tool, ZGRID_NOMEM, NULL);
    for (size_t at = 0; at < count; at++)
        keys[at] = zgrid_str (tool->operands[at]);
    uint64_t removed = 0;
    int status = zgrid_client_mdel (tool->client, tool->map, keys, count, &removed);
    free (keys);
    tool_finish_integer (tool, ZGRID_OK, "removed", (int64_t) removed);
    if (status != ZGRID_OK)
        return tool_fail_client (tool, status);
    return removed ? EXIT_DONE : EXIT_NO;
}

static int64_t s_delta = 1;

static bool
s_parse_delta (tool_t *tool)
{
    return tool->operand_count < 2 || tool_integer (tool->operands[1], INT64_MIN, INT64_MAX, &s_delta)
           || tool_reject (tool, "not a 64-bit integer: %s", tool->operands[1]);
}

COMMAND (incr, HELP_ENTRIES + 4, 1, 2, "KEY [DELTA] [--initial-ttl TIME] [--fence TOKEN]",
         "Add to an integer and print the result", .uses_map = true, .prepare = s_parse_delta,
         .examples = "incr stock -5\nincr requests:ann --initial-ttl 1m",
         OPTIONS (LIFETIME ("initial-ttl", s_options.ttl_ms, INT64_MAX,
                            "Set this TTL only if the counter is created"),
                  S_FENCE))
{
    int64_t result = 0;
    zgrid_options_t options = ZGRID_OPTIONS_INIT;
    options.fence = s_options.fence;
    options.ttl_ms = s_options.ttl_ms;
    options.ttl_if_new = s_options.ttl_ms != 0;
    int probe = s_probe_kept (tool, tool->map, tool->operands[0]);
    int status = zgrid_client_incr (tool->client, tool->map, zgrid_str (tool->operands[0]), s_delta, &options,
                                    &result);
    s_warn_if_dismissed (tool, probe, status);
    if (status != ZGRID_OK)
        return s_handle_failure (tool, status, NULL);
    return tool_finish_integer (tool, status, "value", result);
}

COMMAND (ttl, HELP_ENTRIES + 5, 1, 1, "KEY",
         "Print the milliseconds until a key expires, or -1 if it has no TTL", .uses_map = true,
         .examples = "ttl session:42")
{
    int64_t ttl_ms = 0;
    int status = zgrid_client_ttl (tool->client, tool->map, zgrid_str (tool->operands[0]), &ttl_ms);
    return tool_finish_integer (tool, status, "ttl_ms", ttl_ms);
}

COMMAND (expire, HELP_ENTRIES + 6, 2, 2, "KEY TIME [--fence TOKEN]", "Set the TTL of a key", .uses_map = true,
         .examples = "expire session:42 30m", OPTIONS (S_FENCE))
{
    zgrid_options_t options = ZGRID_OPTIONS_INIT;
    if (!tool_time (tool->operands[1], 1, INT64_MAX, &options.ttl_ms))
        return tool_complain (tool, "invalid time: %s; expected at least 1 ms, such as 30s or 500ms",
                              tool->operands[1]);
    if (!tool_check_time_unit (tool, tool->operands[1]))
        return EXIT_USAGE;
    options.fence = s_options.fence;
    int probe = s_probe_kept (tool, tool->map, tool->operands[0]);
    int status = zgrid_client_expire (tool->client, tool->map, zgrid_str (tool->operands[0]), &options);
    s_warn_if_dismissed (tool, probe, status);
    return tool_finish (tool, status);
}

//  Adds the step that starts at operand `at`. Returns its number of words, or 0 after reporting a mistake.
static int
s_add_step (const tool_t *self, zgrid_transaction_t *transaction, int at, const char **map, int *probe)
{
    const char *const *words = self->operands + at;
    int left = self->operand_count - at;
    int64_t version;
    //  The commit reports the errors of these calls
    if (strcmp (words[0], "map") == 0 && left >= 2) {
        *map = words[1];
        return 2;
    }
    if (strcmp (words[0], "del") == 0 && left >= 2) {
        (void) zgrid_transaction_del (transaction, *map, zgrid_str (words[1]));
        return 2;
    }
    if (strcmp (words[0], "put") == 0 && left >= 3) {
        if (*probe == ZGRID_NOTFOUND)
            *probe = s_probe_kept (self, *map, words[1]);
        (void) zgrid_transaction_put (transaction, *map, zgrid_str (words[1]), zgrid_str (words[2]), NULL);
        return 3;
    }
    if (strcmp (words[0], "if") == 0 && left >= 3 && tool_integer (words[2], 0, INT64_MAX, &version)) {
        (void) zgrid_transaction_require (transaction, *map, zgrid_str (words[1]), (uint64_t) version);
        return 3;
    }
    tool_complain (self, "invalid step at %s: expected if KEY VERSION, put KEY VALUE, del KEY or map MAP",
                   words[0]);
    return 0;
}

COMMAND (transact, HELP_ENTRIES + 7, 2, -1, "STEP...",
         "Commit these steps atomically: if KEY VERSION, put KEY VALUE, del KEY, map MAP", .uses_map = true,
         .examples = "transact if user:7 0 put user:7 ann map names put ann 7")
{
    zgrid_transaction_t *transaction = zgrid_transaction_new (tool->client);
    if (!transaction)
        return tool_fail (tool, ZGRID_NOMEM, NULL);
    const char *map = tool->map;
    int words = 1;
    int probe = ZGRID_NOTFOUND;
    for (int at = 0; words && at < tool->operand_count; at += words)
        words = s_add_step (tool, transaction, at, &map, &probe);
    int status = words ? zgrid_transaction_commit (transaction, 0) : ZGRID_OK;
    zgrid_transaction_destroy (&transaction);
    if (!words)
        return EXIT_USAGE;
    s_warn_if_dismissed (tool, probe, status);
    return tool_finish (tool, status);
}
