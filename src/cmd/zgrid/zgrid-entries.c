//  zgrid-entries: commands on keys.
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "zgrid-get-collection.h"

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
        return get_collection (self, type, options);
    snprintf (text, sizeof text, "the key holds a %s, not a string; show it with `zgrid get`%s",
              type == COPY_ZSET ? "sorted set" : copy_types[type].name, self->raw ? " without --raw" : "");
    return tool_report (self, status, text);
}

//  False: invalid, and reported.
static bool
s_read (const tool_t *self, int *read)
{
    static const char *const s_words[] = {
        [ZGRID_READ_LEASE] = "lease", [ZGRID_READ_CONFIRM] = "confirm", [ZGRID_READ_STALE] = "stale"
    };
    for (int at = 0; self->read && at < 3; at++)
        if (strcmp (self->read, s_words[at]) == 0) {
            *read = at;
            return true;
        }
    if (self->read)
        tool_complain (self, "--read must be lease, confirm or stale, not %s", self->read);
    return !self->read;
}

int
command_get (tool_t *self)
{
    zgrid_bytes_t key = zgrid_str (self->operands[0]);
    zgrid_options_t options = ZGRID_OPTIONS_INIT;
    int64_t age = -1;
    options.want_ttl = self->json;
    options.age_ms = &age;
    options.fence = self->fence;
    if (!s_read (self, &options.read))
        return EXIT_USAGE;
    zgrid_entry_t entry;
    int status = zgrid_client_get (self->client, self->map, key, &options, &entry);
    options.want_ttl = false;
    options.age_ms = NULL;
    if (status != ZGRID_OK)
        return s_handle_failure (self, status, self->raw && !self->json ? NULL : &options);
    if (!self->json) {
        terminal_write (stdout, entry.value);
        if (!self->raw)
            putchar ('\n');
        return EXIT_DONE;
    }
    json_t *object = json_object ();
    bool good = object && json_set_bytes (object, "key", key) && json_set_bytes (object, "value", entry.value)
                && json_object_set_new (object, "version", json_integer ((json_int_t) entry.version)) == 0
                && (entry.ttl_ms < 0
                    || json_object_set_new (object, "ttl_ms", json_integer (entry.ttl_ms)) == 0)
                && (age < 0 || json_object_set_new (object, "age_ms", json_integer (age)) == 0);
    if (good)
        return tool_print_json (object);
    json_decref (object);
    return tool_fail (self, ZGRID_NOMEM, NULL);
}

int
command_put (tool_t *self)
{
    zgrid_bytes_t value;
    char *own;
    if (!tool_value (self, self->operands[1], &value, &own))
        return EXIT_USAGE;
    zgrid_options_t options = ZGRID_OPTIONS_INIT;
    options.ttl_ms = self->ttl_ms;
    options.if_absent = self->if_absent;
    options.if_present = self->if_present;
    options.fence = self->fence;
    zgrid_entry_t entry;
    int status = zgrid_client_put (self->client, self->map, zgrid_str (self->operands[0]), value, &options,
                                   &entry);
    free (own);
    if (status != ZGRID_OK)
        return tool_fail_client (self, status);
    if (!self->json)
        return EXIT_DONE;
    return tool_print_json (json_pack ("{s:s, s:I}", "status", "OK", "version", (json_int_t) entry.version));
}

int
command_del (tool_t *self)
{
    size_t count = (size_t) self->operand_count;
    zgrid_bytes_t *keys = calloc (count, sizeof *keys);
    if (!keys)
        return tool_fail (self, ZGRID_NOMEM, NULL);
    for (size_t at = 0; at < count; at++)
        keys[at] = zgrid_str (self->operands[at]);
    uint64_t removed = 0;
    int status = zgrid_client_mdel (self->client, self->map, keys, count, &removed);
    free (keys);
    if (self->json)
        tool_print_json (json_pack ("{s:I}", "removed", (json_int_t) removed));
    else
        printf ("%" PRIu64 "\n", removed);
    if (status != ZGRID_OK)
        return tool_fail_client (self, status);
    return removed ? EXIT_DONE : EXIT_NO;
}

int
command_incr (tool_t *self)
{
    int64_t delta = 1, result = 0;
    if (self->operand_count > 1)
        (void) tool_integer (self->operands[1], INT64_MIN, INT64_MAX, &delta); // main has checked it
    zgrid_options_t options = ZGRID_OPTIONS_INIT;
    options.fence = self->fence;
    options.ttl_ms = self->ttl_ms;
    options.ttl_if_new = self->ttl_ms != 0;
    int status = zgrid_client_incr (self->client, self->map, zgrid_str (self->operands[0]), delta, &options,
                                    &result);
    if (status != ZGRID_OK)
        return s_handle_failure (self, status, NULL);
    if (self->json)
        return tool_print_json (json_pack ("{s:I}", "value", (json_int_t) result));
    printf ("%" PRId64 "\n", result);
    return EXIT_DONE;
}

int
command_ttl (tool_t *self)
{
    int64_t ttl_ms = 0;
    int status = zgrid_client_ttl (self->client, self->map, zgrid_str (self->operands[0]), &ttl_ms);
    if (status != ZGRID_OK)
        return tool_fail_client (self, status);
    if (self->json)
        return tool_print_json (json_pack ("{s:I}", "ttl_ms", (json_int_t) ttl_ms));
    printf ("%" PRId64 "\n", ttl_ms);
    return EXIT_DONE;
}

int
command_expire (tool_t *self)
{
    zgrid_options_t options = ZGRID_OPTIONS_INIT;
    if (!tool_time (self->operands[1], 1, INT64_MAX, &options.ttl_ms))
        return tool_complain (self, "invalid time: %s; expected at least 1 ms, such as 30s, 500ms or 500",
                              self->operands[1]);
    options.fence = self->fence;
    int status = zgrid_client_expire (self->client, self->map, zgrid_str (self->operands[0]), &options);
    if (status != ZGRID_OK)
        return tool_fail_client (self, status);
    return self->json ? tool_print_json (json_pack ("{s:s}", "status", "OK")) : EXIT_DONE;
}

//  Adds the step that starts at operand `at`. Returns its number of words, or 0 after reporting a mistake.
static int
s_add_step (const tool_t *self, zgrid_transaction_t *transaction, int at, const char **map)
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

int
command_transact (tool_t *self)
{
    zgrid_transaction_t *transaction = zgrid_transaction_new (self->client);
    if (!transaction)
        return tool_fail (self, ZGRID_NOMEM, NULL);
    const char *map = self->map;
    int words = 1;
    for (int at = 0; words && at < self->operand_count; at += words)
        words = s_add_step (self, transaction, at, &map);
    int status = words ? zgrid_transaction_commit (transaction, 0) : ZGRID_OK;
    zgrid_transaction_destroy (&transaction);
    if (!words)
        return EXIT_USAGE;
    if (status != ZGRID_OK)
        return tool_fail_client (self, status);
    return self->json ? tool_print_json (json_pack ("{s:s}", "status", "OK")) : EXIT_DONE;
}
