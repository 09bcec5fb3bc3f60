//  permission: see permission.h. The right of an operation is a column of op.def; here is what its options
//  and its value need besides.
//  SPDX-License-Identifier: MPL-2.0
#include "permission.h"

#include <stdio.h>

#include "protocol/command_name.h"
#include "base/text/printable.h"
#include "base/text/utf8.h"
#include "protocol/event_heartbeat.h"
#include "protocol/topic.h"
#include "protocol/status.h"

#define S_SHOWN 80 // Bytes of a name in a message

static const struct {
    uint32_t right;
    const char *verb;
    bool named;
} s_rights[] = {
#define MAP true
#define CHANNEL true
#define ALL false
#define RIGHT(name, bit, word, over, verb, purpose) { RIGHT_##name, verb, over },
#include "protocol/right.def"
#undef RIGHT
#undef ALL
#undef CHANNEL
#undef MAP
};

static bool
s_malformed (denial_t *denial, const char *why)
{
    *denial = (denial_t) { .status = ZGRID_MALFORMED };
    snprintf (denial->text, sizeof denial->text, "%s", why);
    return false;
}

//  The name as text: what is not printable becomes '?', and the end is left out.
static void
s_show (bytes_t name, char shown[S_SHOWN + 1])
{
    size_t to = 0, size;
    for (size_t at = 0; at < name.size; at += size ? size : 1) {
        size = utf8_sequence (name.data + at, name.size - at);
        if (to + (size ? size : 1) > S_SHOWN)
            break;
        if (!printable (name.data + at, size))
            shown[to++] = '?';
        else {
            memcpy (shown + to, name.data + at, size);
            to += size;
        }
    }
    shown[to] = 0;
}

static void
s_explain (const user_t *user, uint32_t right, bytes_t name, denial_t *denial)
{
    *denial = (denial_t) { .status = ZGRID_DENIED, .right = right };
    char shown[S_SHOWN + 1];
    s_show (name, shown);
    for (size_t at = 0; at < sizeof s_rights / sizeof s_rights[0]; at++)
        if (s_rights[at].right == right)
            snprintf (denial->text, sizeof denial->text, "user %s may not %s%s%s", user ? user->name : "",
                      s_rights[at].verb, s_rights[at].named ? " " : "", s_rights[at].named ? shown : "");
}

static bool
s_deny_revoked (denial_t *denial)
{
    *denial = (denial_t) { .status = ZGRID_DENIED, .text = "this key has been revoked" };
    return false;
}

bool
permission_has (const user_t *user, uint32_t rights, bytes_t name, denial_t *denial)
{
    if (!user)
        return s_deny_revoked (denial);
    if (users_may (user, rights, name))
        return true;
    for (uint32_t right = 1; right <= rights; right <<= 1)
        if ((rights & right) && !users_may (user, right, name)) {
            s_explain (user, right, name, denial);
            break;
        }
    return false;
}

//  The same over all names that a pattern matches.
static bool
s_has_all (const user_t *user, uint32_t right, bytes_t pattern, denial_t *denial)
{
    if (users_may_all (user, right, pattern))
        return true;
    s_explain (user, right, pattern, denial);
    return false;
}

//  Events of the cluster show the names of members.
bool
permission_subscribe (const user_t *user, bytes_t name, bool pattern, denial_t *denial)
{
    static const char events[] = KEY_EVENT_CHANNEL;
    size_t prefix = sizeof events - 1, literal = pattern ? users_literal (name) : name.size;
    bytes_t counted;
    if (!pattern && event_heartbeat_map_of (name, EVENT_HEARTBEAT_CHANNEL, &counted))
        return permission_has (user, RIGHT_READ, counted, denial); // Heartbeats count the map's changes
    if (!pattern
        && (event_heartbeat_map_of (name, KEY_EVENT_TRACKING_CHANNEL, &counted)
            || event_heartbeat_map_of (name, EVENT_HEARTBEAT_TRACKING_CHANNEL, &counted)))
        return permission_has (user, RIGHT_READ, counted, denial);
    bool alike = memcmp (name.data, events, literal < prefix ? literal : prefix) == 0;
    if (alike && literal >= prefix) {
        bytes_t map = bytes_of (name.data + prefix, name.size - prefix);
        return pattern ? s_has_all (user, RIGHT_READ, map, denial)
                       : permission_has (user, RIGHT_READ, map, denial);
    }
    if (!pattern)
        return permission_has (user, name.size == prefix - 1 && alike ? RIGHT_MONITOR : RIGHT_SUBSCRIBE, name,
                               denial);
    //  A pattern such as * matches the channels of all maps and of the cluster besides
    return s_has_all (user, RIGHT_SUBSCRIBE, name, denial)
           && (!alike
               || (s_has_all (user, RIGHT_READ, bytes_str ("*"), denial)
                   && permission_has (user, RIGHT_MONITOR, name, denial)));
}

//  EXEC and TRANSACT: [[[map, key, version]…], [record…]]. A condition tells whether its key has changed,
//  which is reading.
static bool
s_check_exec (const user_t *user, const request_t *request, bool has_fence, denial_t *denial)
{
    static const char why[] = "the value must be an array of conditions and requests";
    mp_reader_t reader = mp_of (request->value.bytes);
    uint32_t parts, count, size;
    uint64_t version;
    bytes_t map, key;
    request_t inner;
    if (request->value.kind != VALUE_TREE || !mp_array (&reader, &parts) || parts != 2
        || !mp_array (&reader, &count))
        return s_malformed (denial, why);
    while (count--) {
        if (!mp_array (&reader, &size) || size != 3 || !mp_bytes (&reader, &map) || !mp_bytes (&reader, &key)
            || !mp_uint (&reader, &version))
            return s_malformed (denial, "a condition must be an array of map, key and version");
        //  That a key is absent is what a write with `nx` tells, too
        if (!(version == 0 && users_may (user, RIGHT_WRITE, map))
            && !permission_has (user, RIGHT_READ, map, denial))
            return false;
    }
    if (!mp_array (&reader, &count))
        return s_malformed (denial, why);
    while (count--) {
        if (wire_next_request (&reader, &inner) != WIRE_RECORD || op_has_trait (inner.op, TRAIT_RECORDS))
            return s_malformed (denial, why);
        if (!permission_check (user, &inner, denial))
            return false;
        //  The results of writes reveal stored data, and a preview could ask for them without a trace.
        if (request->op == OP_PREVIEW && !permission_has (user, RIGHT_READ, inner.map, denial))
            return false;
        if (has_fence && !users_may (user, RIGHT_LOCK, inner.map)
            && !permission_has (user, RIGHT_WRITE, inner.map, denial))
            return false;
    }
    return true;
}

//  The map of intents contains values of all maps, and what is stored there will be executed.
static bool
s_may_touch (const user_t *user, uint32_t rights, bytes_t map, denial_t *denial)
{
    static const char intents[] = WIRE_INTENT_MAP;
    return !(rights & (RIGHT_READ | RIGHT_WRITE))
           || !bytes_equal (map, bytes_of (intents, sizeof intents - 1))
           || (s_has_all (user, RIGHT_READ, bytes_str ("*"), denial)
               && s_has_all (user, RIGHT_WRITE, bytes_str ("*"), denial));
}

//  Finds the map in ADMIN ["map", NAME, "mirrored", STATE, ...], which a mirror sends without being an admin.
static bool
s_marks_mirrored_map (const request_t *request, bytes_t *map)
{
    if (request->op != OP_ADMIN || request->value.kind != VALUE_TREE)
        return false;
    mp_reader_t reader = mp_of (request->value.bytes);
    uint32_t count;
    bytes_t verb, setting, state;
    return mp_array (&reader, &count) && (count == 4 || count == 5) && mp_bytes (&reader, &verb)
           && bytes_is (verb, "map") && mp_bytes (&reader, map) && mp_bytes (&reader, &setting)
           && bytes_is (setting, "mirrored") && mp_bytes (&reader, &state)
           && (bytes_is (state, "on") || bytes_is (state, "off"));
}

static bool
s_may_mirror (const user_t *user, denial_t *denial)
{
    return permission_has (user, RIGHT_WRITE | RIGHT_LOCK, bytes_str (WIRE_MIRROR_MAP), denial);
}

bool
permission_check_options (const user_t *user, const request_t *request, const options_t *options,
                          denial_t *denial)
{
    if (!user)
        return s_deny_revoked (denial);
    uint32_t rights = op_info (request->op)->rights;
    bytes_t mirrored;
    if (s_marks_mirrored_map (request, &mirrored))
        return s_may_mirror (user, denial) && permission_has (user, RIGHT_WRITE, mirrored, denial);
    if (options->given & OPT_mirror && !s_may_mirror (user, denial))
        return false;
    if (options->given & OPT_mirror && request->op == OP_DESTROY)
        rights |= RIGHT_ADMIN;
    if (options->given & OPT_get)
        rights |= RIGHT_READ;
    if (request->op == OP_UPDATE && command_name_reveals (request->value))
        rights |= RIGHT_READ;
    if (request->op == OP_WAIT && options->given & OPT_ticket) // A ticket holds up writers
        rights |= RIGHT_WRITE;
    if (options->given & OPT_locks)
        rights |= RIGHT_LOCK;
    //  A fence on a read shuts out writers, so a user who may only read must not set one
    if ((options->given & OPT_fence) && !users_may (user, RIGHT_LOCK, request->map))
        rights |= RIGHT_WRITE;
    if (request->op == OP_HELLO && (options->given & OPT_events))
        rights |= RIGHT_MONITOR;
    if (request->op == OP_EXEC || request->op == OP_TRANSACT)
        return s_check_exec (user, request, options->given & OPT_fence, denial);
    if ((request->op == OP_PREVIEW || request->op == OP_PROBE)
        && !s_check_exec (user, request, false, denial))
        return false;
    if ((options->given & OPT_into)
        && (!permission_has (user, RIGHT_WRITE, options->into, denial)
            || !s_may_touch (user, RIGHT_WRITE, options->into, denial)))
        return false;
    if (!s_may_touch (user, rights, request->map, denial))
        return false;
    return rights == RIGHT_NONE
           || permission_has (user, rights, rights & RIGHT_PUBLISH ? request->key : request->map, denial);
}

bool
permission_check (const user_t *user, const request_t *request, denial_t *denial)
{
    options_t options = { .given = 0 };
    const char *why = NULL;
    if (request->faulty)
        return true;
    if (request->options.size && !options_decode (request->options, &options, &why))
        return s_malformed (denial, why);
    return permission_check_options (user, request, &options, denial);
}

uint32_t
permission_filter (const user_t *user, mp_reader_t records, buf_t *out, denial_t *denial)
{
    const uint8_t *kept = records.at; // What is not yet in `out`
    uint32_t refused = 0;
    request_t request;
    denial_t later;
    while (wire_next_request (&records, &request) == WIRE_RECORD) {
        denial_t *present = refused ? &later : denial;
        if (permission_check (user, &request, present))
            continue;
        if (!refused++)
            wire_begin (out);
        buf_add (out, kept, (size_t) (request.raw.data - kept));
        wire_refusal (out, request.id, present->status, present->text);
        kept = records.at;
    }
    if (refused)
        buf_add (out, kept, (size_t) (records.end - kept));
    return refused;
}
