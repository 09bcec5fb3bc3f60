//  topics: publish, subscribe, and who listens to what.
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "cmd/zgrid/command_line/commands.h"
#include "cmd/zgrid/command_line/input_lines.h"
#include "cmd/zgrid/terminal/progress.h"
#include "cmd/zgrid/command_line/server.h"

#define LOOK_MS 1000 // Between two looks at where it listens

//  ------------------------------------------------------------------------------------------------
//  publish

static int
s_publish (const tool_t *self, zgrid_bytes_t message, uint64_t *receivers)
{
    uint64_t given;
    int status = zgrid_client_publish (self->client, zgrid_str (self->operands[0]), message, &given);
    *receivers += given;
    return status;
}

//  Each line of stdin is a message. *wrong: it is no text that can be read, for this reason.
static int
s_publish_lines (const tool_t *self, uint64_t *messages, uint64_t *receivers, const char **wrong)
{
    input_lines_t lines = { .file = stdin, .live = true };
    int status = ZGRID_OK;
    while (status == ZGRID_OK && lines_next (&lines)) {
        bytes_t line = text_input_unmark (bytes_of (lines.line, lines.size));
        status = lines.too_long ? ZGRID_TOOBIG
                                : s_publish (self, (zgrid_bytes_t) { line.data, line.size }, receivers);
        *messages += status == ZGRID_OK;
    }
    *wrong = lines.wrong;
    lines_clear (&lines);
    return status;
}

COMMAND (publish, HELP_PUBSUB + 1, 1, 2, "CHANNEL [MESSAGE]", "Publish a message to a channel",
         .examples = "publish news hello")
{
    uint64_t messages = 0, receivers = 0;
    const char *wrong = NULL;
    int status;
    if (tool->operand_count > 1) {
        zgrid_bytes_t message;
        char *own;
        if (!tool_value (tool, tool->operands[1], &message, &own))
            return EXIT_USAGE;
        status = s_publish (tool, message, &receivers);
        messages = status == ZGRID_OK;
        free (own);
    } else
        status = s_publish_lines (tool, &messages, &receivers, &wrong);
    if (wrong)
        return tool_complain (tool, "stdin: %s", wrong);
    if (status != ZGRID_OK) {
        int code = tool_fail_client (tool, status);
        return messages ? EXIT_PARTLY : code;
    }
    if (tool->json)
        return tool_print_json (
            json_pack ("{s:I, s:I}", "messages", (json_int_t) messages, "receivers", (json_int_t) receivers));
    printf ("%" PRIu64 "\n", receivers);
    return EXIT_DONE;
}

//  ------------------------------------------------------------------------------------------------
//  subscribe

//  Losses go with the message that was the first to come after them.
static int
s_print_json (const zgrid_message_t *message)
{
    if (message->channel.size == 0)
        return tool_print_json (json_pack ("{s:b}", "gap", true));
    json_auto_t *object = json_object ();
    bool good = object && json_set_bytes (object, "channel", message->channel)
                && (!message->pattern.data || json_set_bytes (object, "pattern", message->pattern))
                && json_set_bytes (object, "message", message->message)
                && (!message->lost
                    || json_object_set_new (object, "lost", json_integer ((json_int_t) message->lost)) == 0)
                && (!message->gap || json_object_set_new (object, "gap", json_true ()) == 0);
    if (good)
        return tool_print_json (json_incref (object));
    return EXIT_PARTLY;
}

static int
s_print_text (const zgrid_message_t *message)
{
    if (message->lost)
        fprintf (stderr, "zgrid: %" PRIu64 " messages were lost at this point\n", message->lost);
    if (message->gap)
        fputs ("zgrid: messages may have been lost at this point\n", stderr);
    if (message->channel.size == 0)
        return EXIT_DONE;
    tool_print_escaped (message->channel);
    putchar ('\t');
    tool_print_escaped (message->message);
    return putchar ('\n') == EOF ? EXIT_PARTLY : EXIT_DONE;
}

static int
s_print (const tool_t *self, const zgrid_message_t *message)
{
    return self->json ? s_print_json (message) : s_print_text (message);
}

static int
s_subscribe (const tool_t *self, const receive_options_t *receive, zgrid_topic_t *topic,
             const char *const *names, int count)
{
    for (int at = 0; at < count; at++) {
        zgrid_bytes_t name = zgrid_str (names[at]);
        int status = receive->pattern ? zgrid_topic_subscribe_pattern (topic, name)
                                      : zgrid_topic_subscribe (topic, name);
        if (status != ZGRID_OK)
            return tool_fail (self, status, zgrid_topic_error (topic));
    }
    terminal_printf (stderr, "zgrid: listening at %s\n", zgrid_topic_server (topic));
    return EXIT_DONE;
}

//  Says where it listens when that has changed. connected: what was said last.
static void
s_follow (const zgrid_topic_t *topic, bool *connected)
{
    const char *server = zgrid_topic_server (topic);
    if (*connected == (*server != 0))
        return;
    *connected = *server;
    if (*server)
        terminal_printf (stderr, "zgrid: listening at %s\n", server);
    else
        fputs ("zgrid: the server is not responding; trying another one\n", stderr);
}

static int
s_receive (const tool_t *self, const receive_options_t *receive, zgrid_topic_t *topic, tool_message_fn *print)
{
    double until = progress_now () + (double) receive->wait_ms / 1000;
    uint64_t count = 0;
    int code = EXIT_DONE;
    bool connected = true;
    while (code == EXIT_DONE && (!receive->count || count < receive->count)) {
        double left = receive->wait_ms ? (until - progress_now ()) * 1000 : LOOK_MS;
        int wait = left >= LOOK_MS ? LOOK_MS : left > 0 ? (int) left + 1 : 0;
        zgrid_message_t message;
        int status = zgrid_topic_receive (topic, &message, wait);
        s_follow (topic, &connected);
        if (status == ZGRID_TIMEOUT && left > 0)
            continue;
        if (status == ZGRID_TIMEOUT)
            return receive->count ? EXIT_UNREACHABLE : EXIT_DONE;
        if (status != ZGRID_OK)
            return tool_fail (self, status, zgrid_topic_error (topic));
        code = print (self, &message);
        count += message.channel.size > 0; // Otherwise it is a gap notice
        if (fflush (stdout) != 0)
            code = EXIT_PARTLY;
    }
    return code;
}

int
tool_receive (const tool_t *self, const receive_options_t *receive, const char *const *names, int count,
              tool_message_fn *print)
{
    zgrid_topic_options_t options = ZGRID_TOPIC_OPTIONS_INIT;
    options.key = server_key (NULL);
    options.cluster = server_cluster ();
    options.endpoints = server_is_in_key_file (self->endpoint) ? NULL : server_address (self->endpoint);
    options.timeout_ms = self->timeout_ms;
    options.pubsub = receive->pubsub;
    zgrid_topic_t *topic;
    int status = zgrid_topic_new (&topic, &options);
    if (status == ZGRID_MALFORMED && receive->pubsub)
        return tool_complain (self, "invalid --pubsub: expected tcp://HOST:PORT or ipc://PATH");
    if (server_no_client (status))
        return tool_report (self, status, server_no_client (status));
    if (status == ZGRID_UNAVAILABLE)
        return tool_report (self, status, "the server does not accept subscribers; set its pubsub.endpoint");
    if (status != ZGRID_OK)
        return tool_fail (self, status, NULL);
    int code = s_subscribe (self, receive, topic, names, count);
    if (code == EXIT_DONE)
        code = s_receive (self, receive, topic, print);
    zgrid_topic_destroy (&topic);
    return code;
}

static receive_options_t s_options;
static unsigned s_is_json;

static bool
s_apply_format (tool_t *tool)
{
    const char *format = options_find (commands_find ("subscribe"), "format")->given;
    if (tool->json && format && strcmp (format, "text") == 0)
        tool_warn (tool, "--format has no effect with --json");
    tool->json |= s_is_json;
    return true;
}

COMMAND (subscribe, HELP_PUBSUB + 2, 1, -1,
         "CHANNEL... [--pattern] [--count N] [--wait TIME] [--format text|json] [--pubsub ENDPOINT]",
         "Print the messages published to channels", .prepare = s_apply_format,
         .examples = "subscribe 'news.*' --pattern",
         OPTIONS (WAIT (s_options.wait_ms), CHOICE ("format", "text|json", s_is_json, "Output format"),
                  FLAG ("pattern", s_options.pattern, "Treat the channels as glob patterns"),
                  STRING ("pubsub", "ENDPOINT", s_options.pubsub, "Subscribe through this XPUB/XSUB proxy"),
                  COUNT (s_options.count, "Stop after N messages")))
{
    return tool_receive (tool, &s_options, tool->operands, tool->operand_count, s_print);
}

//  ------------------------------------------------------------------------------------------------
//  Who listens

COMMAND (channels, HELP_PUBSUB + 3, 0, 1, "[MATCH]", "List the channels that have subscribers",
         .examples = "channels 'news.*'")
{
    const char *match = tool->operand_count ? tool->operands[0] : NULL;
    const zgrid_bytes_t *channels;
    size_t count;
    int status = zgrid_client_channels (tool->client, match, &channels, &count);
    if (status != ZGRID_OK)
        return tool_fail_client (tool, status);
    for (size_t at = 0; at < count; at++) {
        if (tool->json) {
            json_t *object = json_object ();
            if (!object || !json_set_bytes (object, "channel", channels[at])) {
                json_decref (object);
                return tool_fail (tool, ZGRID_NOMEM, NULL);
            }
            tool_print_json (object);
        } else {
            tool_print_escaped (channels[at]);
            putchar ('\n');
        }
    }
    return EXIT_DONE;
}

COMMAND (numsub, HELP_PUBSUB + 4, 1, -1, "CHANNEL...", "Count the subscribers of channels",
         .examples = "numsub news")
{
    size_t count = (size_t) tool->operand_count;
    zgrid_bytes_t *channels = calloc (count, sizeof *channels);
    uint64_t *counts = calloc (count, sizeof *counts);
    int status = channels && counts ? ZGRID_OK : ZGRID_NOMEM;
    for (size_t at = 0; status == ZGRID_OK && at < count; at++)
        channels[at] = zgrid_str (tool->operands[at]);
    if (status == ZGRID_OK)
        status = zgrid_client_numsub (tool->client, channels, count, counts);
    for (size_t at = 0; status == ZGRID_OK && at < count; at++) {
        if (tool->json)
            tool_print_json (json_pack ("{s:s, s:I}", "channel", tool->operands[at], "subscribers",
                                        (json_int_t) counts[at]));
        else {
            tool_print_escaped (channels[at]);
            printf ("\t%" PRIu64 "\n", counts[at]);
        }
    }
    free (channels);
    free (counts);
    return status == ZGRID_OK ? EXIT_DONE : tool_fail_client (tool, status);
}

COMMAND (numpat, HELP_PUBSUB + 5, 0, 0, "", "Count the subscribed patterns")
{
    uint64_t patterns = 0;
    int status = zgrid_client_numpat (tool->client, &patterns);
    return tool_finish_integer (tool, status, "patterns", (int64_t) patterns);
}
