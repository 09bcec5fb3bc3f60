//  slow_command: see slow_command.h.
//  SPDX-License-Identifier: MPL-2.0
#include "slow_command.h"

#include <stdio.h>
#include <sys/param.h>

#include "base/text/text.h"
#include "connection_impl.h"
#include "gateway_access.h"
#include "request_impl.h"

slow_log_record_t
slow_command_sender (const redis_connection_t *connection)
{
    const gateway_port_t *port = gateway_port (connection->gateway);
    //  With node.keys_optional, clients that have not logged in act as user_member.
    const user_t *user = connection->user != &user_member ? connection->user : NULL;
    return (slow_log_record_t) { .client = port->identify ? port->identify (port->arg, connection)
                                                          : bytes_of (NULL, 0),
                                 .address = bytes_str (connection->address),
                                 .user = bytes_str (user ? user->name : ""),
                                 .name = buf_bytes (&connection->info.name) };
}

static void
s_add_name (buf_t *words, bytes_t name)
{
    slow_log_add_word (words, name, name.size, false);
}

static void
s_add_omission (buf_t *words, uint32_t count, const char *what)
{
    char text[48];
    snprintf (text, sizeof text, "... (%u more %s)", (unsigned) count, what);
    s_add_name (words, bytes_str (text));
}

static bool
s_is_script (const command_t *command)
{
    return command->group == COMMAND_GROUP_SCRIPTING && command->numkeys_position;
}

static bool
s_has_digest (const command_t *command)
{
    return s_is_script (command) && strstr (command->name, "SHA");
}

void
slow_command_describe_exec (const redis_request_t *request, buf_t *words)
{
    const multi_t *multi = &request->connection->multi;
    buf_t step = BUF_INIT;
    uint32_t shown = 0;
    buf_reset (words);
    s_add_name (words, bytes_str (request->command->name));
    for (const queued_t *queued = multi->first; queued && shown < SLOW_LOG_WORDS_MAX - 2;
         queued = queued->next, shown++) {
        command_keys_t keys;
        command_keys (queued->command, queued->args, queued->count, &keys);
        buf_reset (&step);
        text_printf (&step, "[%s", queued->command->name);
        if (s_has_digest (queued->command)) {
            buf_add_text (&step, " ");
            buf_add (&step, queued->args[1].data, MIN (queued->args[1].size, SCRIPT_ID_SIZE));
        }
        if (keys.count) {
            buf_add_text (&step, " ");
            buf_add (&step, queued->args[keys.first].data,
                     MIN (queued->args[keys.first].size, SLOW_LOG_PREFIX));
        }
        buf_add_text (&step, "]");
        s_add_name (words, buf_bytes (&step));
    }
    if (shown < multi->count)
        s_add_omission (words, multi->count - shown, "commands");
    buf_clear (&step);
}

//  ------------------------------------------------------------------------------------------------
//  Arguments

static bool
s_has_all_args (const redis_request_t *request)
{
    return request->kept_args || request->state == REQUEST_ANSWERED;
}

//  Returns the number of arguments of which at least the beginning is known.
static uint32_t
s_known_count (const redis_request_t *request)
{
    if (s_has_all_args (request))
        return request->count;
    uint32_t count = 0;
    while (count < MIN (request->count, COMMAND_EXCERPT_WORDS)
           && request->timing.words[count].offset < COMMAND_EXCERPT_BYTES)
        count++;
    return count;
}

//  Returns the known part of an argument, and its whole size in *size.
static bytes_t
s_arg (const redis_request_t *request, uint32_t index, uint64_t *size)
{
    if (s_has_all_args (request)) {
        *size = request->args[index].size;
        return request->args[index];
    }
    uint32_t offset = request->timing.words[index].offset;
    *size = request->timing.words[index].size;
    const void *excerpt = request->timing.words + MIN (request->count, COMMAND_EXCERPT_WORDS);
    return bytes_of ((const uint8_t *) excerpt + offset, MIN (*size, COMMAND_EXCERPT_BYTES - offset));
}

static command_keys_t
s_keys (const redis_request_t *request)
{
    const command_t *command = request->command;
    command_keys_t keys = { 0 };
    if (s_has_all_args (request))
        command_keys (command, request->args, request->count, &keys);
    else if (command->first > 0 && command->step > 0) {
        int last = command->last < 0 ? (int) request->count + command->last : command->last;
        keys = (command_keys_t) { .first = (uint32_t) command->first,
                                  .step = (uint32_t) command->step,
                                  .count = (uint32_t) MAX (0, (last - command->first) / command->step + 1) };
    }
    return keys;
}

static bool
s_is_key (const command_keys_t *keys, uint32_t index)
{
    for (uint32_t at = 0; at < MIN (keys->count, SLOW_LOG_WORDS_MAX); at++)
        if (command_key_at (keys, at) == index)
            return true;
    return false;
}

//  These groups contain every command that can carry a password, such as CONFIG SET and ACL. Whole groups are
//  redacted, so that a new command is safe by default.
static bool
s_may_hold_secrets (const command_t *command)
{
    return command->group == COMMAND_GROUP_SERVER || command->group == COMMAND_GROUP_CONNECTION
           || command->group == COMMAND_GROUP_CLUSTER;
}

//  A lock's token follows its key. Any client with it can release the lock, so even readers must not see it.
static bool
s_is_lock_token (const command_t *command, uint32_t index)
{
    return command->rights == RIGHT_LOCK && !(command->flags & COMMAND_WAITS_FOR_LOCK)
           && index == (uint32_t) command->first + 1;
}

static void
s_describe (const redis_request_t *request, const command_keys_t *keys, buf_t *words)
{
    const command_t *command = request->command;
    uint32_t names = strchr (command->name, '|') ? 2 : 1, shown = s_known_count (request);
    shown = MIN (shown, request->count > SLOW_LOG_WORDS_MAX ? SLOW_LOG_WORDS_MAX - 1 : SLOW_LOG_WORDS_MAX);
    for (uint32_t at = 0; at < shown; at++) {
        uint64_t size;
        bytes_t prefix = s_arg (request, at, &size);
        bool is_name = at < names || s_is_key (keys, at) || at == command->numkeys_position
                       || at == command->map_position || (at == 1 && s_has_digest (command));
        if (at >= names && (s_may_hold_secrets (command) || s_is_lock_token (command, at)))
            s_add_name (words, bytes_str (SLOW_LOG_REDACTED));
        else
            slow_log_add_word (words, prefix, size, !is_name);
    }
    if (shown < request->count)
        s_add_omission (words, request->count - shown, "arguments");
}

static void
s_identify_script (const redis_request_t *request, char id[SCRIPT_ID_SIZE + 1], slow_log_record_t *record)
{
    if (!s_is_script (request->command) || !s_has_all_args (request))
        return;
    if (!s_has_digest (request->command)) {
        record->source = request->args[1];
        script_id (record->source, id);
    } else if (!script_texts_find (gateway_texts (request->gateway), request->args[1], &record->source, id))
        return;
    record->script = bytes_str (id);
}

//  Messages belong to no map, so only administrators see them.
static bytes_t
s_map (const redis_request_t *request)
{
    const command_t *command = request->command;
    uint64_t size;
    if (command->map_position && command->map_position < s_known_count (request))
        return s_arg (request, command->map_position, &size);
    return command->group == COMMAND_GROUP_PUBSUB || command->group == COMMAND_GROUP_OLRIC
               ? bytes_of (NULL, 0)
               : buf_bytes (&request->connection->map);
}

void
slow_command_log (const redis_request_t *request, uint64_t took, buf_t *words, slow_log_t *log)
{
    char id[SCRIPT_ID_SIZE + 1];
    command_keys_t keys = s_keys (request);
    if (!words->size)
        s_describe (request, &keys, words);
    slow_log_record_t record = slow_command_sender (request->connection);
    record.number = ++gateway_group (request->gateway)->last_slow;
    record.at = gateway_moment (request->gateway)->wall;
    record.op = bytes_str (request->command->name);
    record.status = bytes_str (request->timing.has_failed ? "ERR" : "OK");
    record.took = took;
    record.group = 1;
    record.map = s_map (request);
    record.words = buf_bytes (words);
    record.bytes_in = request->timing.request_size;
    for (uint32_t at = 0; s_has_all_args (request) && at < request->count; at++)
        record.bytes_in += request->args[at].size;
    if (keys.count && keys.first < s_known_count (request))
        record.key = s_arg (request, keys.first, &record.key_size);
    s_identify_script (request, id, &record);
    if (!words->failed)
        slow_log_add (log, &record);
}
