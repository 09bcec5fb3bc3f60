//  cmd_tracking: CLIENT TRACKING and what belongs to it: caches in clients (tracking.h).
//  SPDX-License-Identifier: MPL-2.0

#include <zgrid_error.h>

#include "base/text/args.h"
#include "redis/commands/commands.h"
#include "redis/connection/acl.h"
#include "redis/connection/connection_impl.h"
#include "redis/tracking/tracking.h"
#include "redis/tracking/tracking_feed.h"

//  ------------------------------------------------------------------------------------------------
//  The events that tracking needs

//  Replies when all members know that this one wants the events.
static void
s_confirm (redis_request_t *request, uint32_t database, bool fresh)
{
    redis_connection_t *connection = request_connection (request);
    subscriber_t *subscriber = redis_connection_subscriber (connection, true);
    buf_t *reply = request_scratch (request);
    tracking_watch (request_gateway (request), database, fresh);
    buf_reset (reply);
    buf_add_text (reply, "+OK\r\n");
    if (!subscriber)
        request_fail (request, REDIS_OOM);
    else if (!subscriber_wait (subscriber, request))
        request_ok (request);
}

static void
s_on_reply (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    (void) mark;
    if (reply->status != ZGRID_OK) {
        //  The SELECT or CLIENT TRACKING has taken effect, but its client is told that it has failed.
        redis_connection_close (request_connection (request), CONNECTION_REFUSED);
        request_fail_status (request, reply);
    } else
        s_confirm (request, request_database (request), true);
}

//  Has the map of the database tell of its changes, and replies OK. Permission to read the map is enough. A
//  user without it gets OK too, because clients turn tracking on before they select their database.
static void
s_watch (redis_request_t *request)
{
    gateway_t *gateway = request_gateway (request);
    const view_t *view = request_view (request);
    const map_settings_t *settings = view ? view_map (view, request_map (request)) : NULL;
    const redis_connection_t *connection = request_connection (request);
    if (tracking_watches (gateway, connection->database)
        || !acl_may_read (gateway, connection->user, connection->database)) {
        request_ok (request);
        return;
    }
    if (settings && settings->mode == MAP_AP) {
        request_fail (request, "ERR NOT_IN_AP_MODE client tracking is not supported on AP maps");
        return;
    }
    if (settings && settings->tracking) {
        s_confirm (request, connection->database, false);
        return;
    }
    grid_request_t record = tracking_feed_request (request_map (request), request_scratch (request));
    request_send_as_server (request, &record, s_on_reply, 0);
}

void
tracking_reply_to_select (redis_request_t *request)
{
    const view_t *view = request_view (request);
    const tracker_t *tracker = request_connection (request)->tracker;
    if (!tracker || tracker_options (tracker)->mode == TRACKER_OPTIN || request_in_multi (request)
        || (view && view_map (view, request_map (request))->mode == MAP_AP))
        request_ok (request);
    else
        s_watch (request);
}

//  ------------------------------------------------------------------------------------------------
//  CLIENT TRACKING

typedef struct {
    tracker_options_t options;
    bool bcast, optin, optout;
    uint32_t prefixes_count;
    bytes_t prefixes[TRACKING_PREFIXES_MAX]; // Further ones are only counted
} s_words_t;

//  False: an error was sent.
static bool
s_read_redirect (redis_request_t *request, uint32_t at, s_words_t *words)
{
    int64_t id;
    if (words->options.redirect)
        return request_fail (request, "ERR A client can only redirect to a single other client");
    if (!word_int (request_arg (request, at), &id))
        return request_fail_integer (request);
    words->options.redirect = redirect_find (request_gateway (request), (uint64_t) id);
    return words->options.redirect
           || request_fail (request, "ERR The client ID you want redirect to does not exist");
}

static bool
s_read_words (redis_request_t *request, s_words_t *words)
{
    uint32_t count = request_count (request);
    *words = (s_words_t) { .bcast = false };
    for (uint32_t at = 3; at < count; at++) {
        bytes_t word = request_arg (request, at);
        if (word_is (word, "REDIRECT") && at + 1 < count) {
            if (!s_read_redirect (request, ++at, words))
                return false;
        } else if (word_is (word, "BCAST"))
            words->bcast = true;
        else if (word_is (word, "OPTIN"))
            words->optin = true;
        else if (word_is (word, "OPTOUT"))
            words->optout = true;
        else if (word_is (word, "NOLOOP"))
            words->options.noloop = true;
        else if (word_is (word, "PREFIX") && at + 1 < count) {
            at++;
            if (words->prefixes_count < TRACKING_PREFIXES_MAX)
                words->prefixes[words->prefixes_count] = request_arg (request, at);
            words->prefixes_count++;
        } else
            return request_fail_syntax (request);
    }
    words->options.mode = words->bcast    ? TRACKER_BCAST
                          : words->optin  ? TRACKER_OPTIN
                          : words->optout ? TRACKER_OPTOUT
                                          : TRACKER_ALL;
    return true;
}

//  The first rule that the words break. NULL: none.
static const char *
s_fault (const s_words_t *words, const tracker_t *present)
{
    tracker_mode_t mode = present ? tracker_options (present)->mode : words->options.mode;
    if (words->prefixes_count && !words->bcast)
        return "ERR PREFIX option requires BCAST mode to be enabled";
    if ((mode == TRACKER_BCAST) != words->bcast)
        return "ERR You can't switch BCAST mode on/off before disabling tracking for this client, and then "
               "re-enabling it with a different mode.";
    if (words->bcast && (words->optin || words->optout))
        return "ERR OPTIN and OPTOUT are not compatible with BCAST";
    if (words->optin && words->optout)
        return "ERR You can't specify both OPTIN mode and OPTOUT mode";
    if ((words->optin && mode == TRACKER_OPTOUT) || (words->optout && mode == TRACKER_OPTIN))
        return "ERR You can't switch OPTIN/OPTOUT mode before disabling tracking for this client, and then "
               "re-enabling it with a different mode.";
    return NULL;
}

static bool
s_overlap (bytes_t a, bytes_t b)
{
    size_t size = a.size < b.size ? a.size : b.size;
    return size == 0 || memcmp (a.data, b.data, size) == 0;
}

static bool
s_fail_overlap (redis_request_t *request, bytes_t prefix, const char *which, bytes_t other)
{
    resp_write_errorf (
        request_writer (request),
        "ERR Prefix '%.*s' overlaps with %s prefix '%.*s'. Prefixes for a single client must not "
        "overlap.",
        (int) prefix.size, (const char *) prefix.data, which, (int) other.size, (const char *) other.data);
    request_done (request);
    return false;
}

//  Returns false if an error was sent.
static bool
s_check_prefixes (redis_request_t *request, const s_words_t *words)
{
    const tracker_t *tracker = request_connection (request)->tracker;
    uint32_t count = words->prefixes_count;
    bytes_t present;
    if (count > TRACKING_PREFIXES_MAX
        || (count && tracker && tracker_prefix (tracker, TRACKING_PREFIXES_MAX - count, &present)))
        return request_fail (request, "ERR too many prefixes: the maximum is 256");
    for (uint32_t at = 0; at < count; at++) {
        for (uint32_t number = 0; tracker && tracker_prefix (tracker, number, &present); number++)
            if (s_overlap (present, words->prefixes[at]))
                return s_fail_overlap (request, words->prefixes[at], "an existing", present);
        for (uint32_t later = at + 1; later < count; later++)
            if (s_overlap (words->prefixes[at], words->prefixes[later]))
                return s_fail_overlap (request, words->prefixes[at], "another provided",
                                       words->prefixes[later]);
    }
    return true;
}

//  Refuses requests whose invalidations could never be delivered. Returns false if an error was sent.
static bool
s_check_permissions (redis_request_t *request, const s_words_t *words)
{
    const gateway_t *gateway = request_gateway (request);
    const redis_connection_t *connection = request_connection (request);
    const redirect_t *receiver = words->options.redirect;
    bool allowed = !words->bcast && !receiver;
    for (uint32_t database = 0; !allowed && database < request_config (request)->databases; database++)
        allowed = acl_may_read (gateway, connection->user, database)
                  && (!receiver || database >= 64 || receiver->readable >> database & 1);
    if (!allowed)
        request_refuse (request, ACL_KEY);
    return allowed;
}

static void
s_turn_on (redis_request_t *request, const s_words_t *words)
{
    redis_connection_t *connection = request_connection (request);
    bool good = tracker_set (connection, &words->options);
    if (good && words->bcast && !words->prefixes_count)
        good = tracker_add_prefix (connection->tracker, bytes_str (""));
    for (uint32_t at = 0; good && at < words->prefixes_count; at++)
        good = tracker_add_prefix (connection->tracker, words->prefixes[at]);
    if (!good) {
        tracker_destroy (&connection->tracker);
        request_fail (request, REDIS_OOM);
    } else if (words->optin)
        request_ok (request); // Many clients ask for it and never use it: events begin with CLIENT CACHING
    else
        s_watch (request);
}

static void
s_switch (redis_request_t *request, const s_words_t *words)
{
    redis_connection_t *connection = request_connection (request);
    bytes_t word = request_arg (request, 2);
    //  Libraries turn it on for all their connections, but a Sentinel has no keys to track.
    if (word_is (word, "OFF") || (connection->is_sentinel && word_is (word, "ON"))) {
        tracker_destroy (&connection->tracker);
        request_ok (request);
        return;
    }
    const char *why = s_fault (words, connection->tracker);
    if (!word_is (word, "ON"))
        request_fail_syntax (request);
    else if (why)
        request_fail (request, why);
    else if (s_check_prefixes (request, words) && s_check_permissions (request, words))
        s_turn_on (request, words);
}

void
cmd_client_tracking (redis_request_t *request)
{
    s_words_t words;
    if (s_read_words (request, &words))
        s_switch (request, &words);
    redirect_release (&words.options.redirect);
}

void
cmd_client_caching (redis_request_t *request)
{
    tracker_t *tracker = request_connection (request)->tracker;
    tracker_mode_t mode = tracker ? tracker_options (tracker)->mode : TRACKER_ALL;
    bool yes = word_is (request_arg (request, 2), "YES"), no = word_is (request_arg (request, 2), "NO");
    if (request_connection (request)->is_sentinel && (yes || no))
        request_ok (request);
    else if (mode != TRACKER_OPTIN && mode != TRACKER_OPTOUT)
        request_fail (
            request,
            "ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or "
            "OPTOUT mode enabled");
    else if (!yes && !no)
        request_fail_syntax (request);
    else if (yes != (mode == TRACKER_OPTIN))
        request_fail (request,
                      yes ? "ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode."
                          : "ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode.");
    else {
        tracker_except (tracker);
        s_watch (request);
    }
}

//  ------------------------------------------------------------------------------------------------
//  What is set

void
cmd_client_getredir (redis_request_t *request)
{
    request_int (request, tracker_redirect_id (request_connection (request)->tracker));
}

void
cmd_client_trackinginfo (redis_request_t *request)
{
    static const tracker_options_t none = { .mode = TRACKER_ALL };
    const tracker_t *tracker = request_connection (request)->tracker;
    const tracker_options_t *options = tracker ? tracker_options (tracker) : &none;
    const char *flags[5];
    uint32_t count = 0, prefixes = 0;
    bytes_t prefix;
    flags[count++] = tracker ? "on" : "off";
    if (options->mode != TRACKER_ALL)
        flags[count++] = options->mode == TRACKER_BCAST   ? "bcast"
                         : options->mode == TRACKER_OPTIN ? "optin"
                                                          : "optout";
    if (tracker && tracker_is_excepted (tracker) && options->mode != TRACKER_ALL)
        flags[count++] = options->mode == TRACKER_OPTIN ? "caching-yes" : "caching-no";
    if (options->noloop)
        flags[count++] = "noloop";
    if (tracker && tracker_is_broken (tracker))
        flags[count++] = "broken_redirect";
    while (tracker && tracker_prefix (tracker, prefixes, &prefix))
        prefixes++;
    resp_writer_t writer = request_writer (request);
    resp_write_map (writer, 3);
    resp_write_text (writer, "flags");
    resp_write_set (writer, count);
    for (uint32_t at = 0; at < count; at++)
        resp_write_text (writer, flags[at]);
    resp_write_text (writer, "redirect");
    resp_write_int (writer, tracker_redirect_id (tracker));
    resp_write_text (writer, "prefixes");
    resp_write_array (writer, prefixes);
    for (uint32_t at = 0; at < prefixes && tracker_prefix (tracker, at, &prefix); at++)
        resp_write_bulk (writer, prefix);
    request_done (request);
}
