//  cmd_script: EVAL and its variants. An interpreter executes them (evaluation.h). Without one, the usual
//  lock scripts (script.h) are built in: as a single record where possible, and otherwise optimistically
//  (optimistic.h).
//  SPDX-License-Identifier: MPL-2.0

#include <stdckdint.h>
#include <zgrid_error.h>

#include "protocol/slot.h"
#include "redis/commands/commands.h"
#include "redis/scripting/interpreter.h"
#include "redis/scripting/evaluation.h"
#include "redis/transactions/optimistic.h"
#include "redis/connection/far_expiry.h"
#include "base/text/args.h"
#include "redis/topology/cluster_redirect.h"
#include "redis/connection/connection_impl.h"
#include "redis/connection/gateway_access.h"
#include "redis/connection/request_impl.h"
#include "redis/scripting/script.h"
#include "redis/protocol/script_text.h"
#include "redis/connection/multi.h"

typedef struct {
    optimistic_t attempt;
    const script_t *script;
    bool reads;           // EVAL_RO, EVALSHA_RO
    uint32_t keys, words; // Number of KEYS that the script uses; of ARGV
    uint32_t argv;        // Index of ARGV[1]
} s_way_t;

static const char s_not_words[] = "ERR Lua redis lib command arguments must be strings or integers";

static s_way_t *
s_way (redis_request_t *request)
{
    return request_state (request, sizeof (s_way_t));
}

static bytes_t
s_key (const redis_request_t *request, uint32_t index)
{
    return request_arg (request, 3 + index);
}

//  Replies that the check failed.
static void
s_reply_failure (redis_request_t *request, const script_t *script)
{
    if (script->check == SCRIPT_ABSENT && script->answer == SCRIPT_STATUS) {
        resp_write_nil (request_writer (request));
        request_done (request);
    } else
        request_int (request, 0);
}

static void
s_reply_success (redis_request_t *request, const script_t *script, uint32_t changes)
{
    if (script->answer == SCRIPT_STATUS)
        request_ok (request);
    else
        request_int (request, script->answer == SCRIPT_COUNT ? (int64_t) changes : 1);
}

//  ------------------------------------------------------------------------------------------------
//  The change

//  The operation that changes a key; `left`: its TTL. False: an error was sent.
static bool
s_change (redis_request_t *request, int64_t left, grid_request_t *record, options_t *options)
{
    const s_way_t *way = s_way (request);
    script_change_t change = way->script->change;
    int64_t time;
    record->op = OP_DEL;
    if (change == SCRIPT_DELETE)
        return true;
    if (way->words < 2)
        return request_fail (request, s_not_words);
    if (!word_int (request_arg (request, way->argv + 1), &time))
        return request_fail_integer (request);
    if (change == SCRIPT_SET) {
        if (time <= 0)
            return request_fail (request, "ERR invalid expire time in 'set' command");
        options->given |= OPT_px;
        options->time = (uint64_t) time;
        record->op = OP_PUT;
        record->value = value_bytes (request_arg (request, way->argv));
        record->options = options;
        return true;
    }
    bool adds = change == SCRIPT_ADD
                || (change == SCRIPT_PROLONG && way->words > 2
                    && bytes_equal (request_arg (request, way->argv + 2), bytes_str ("0")));
    if (change == SCRIPT_EXPIRE)
        time = time > INT64_MAX / 1000 ? INT64_MAX : time < 0 ? 0 : time * 1000;
    if (adds && ckd_add (&time, time, left))
        time = INT64_MAX;
    record->op = OP_PEXPIRE;
    record->value = value_int (time);
    return true;
}

static const read_key_t *
s_read_key (const s_way_t *way, uint32_t index)
{
    const redis_request_t *request = way->attempt.request;
    return read_set_find (&way->attempt.keys, request->connection->database, s_key (request, index));
}

static bool
s_is_own (const s_way_t *way, const read_key_t *key)
{
    return key->version && way->words
           && bytes_equal (buf_bytes (&key->value), request_arg (way->attempt.request, way->argv));
}

static bool
s_passes_check (const s_way_t *way)
{
    const script_t *script = way->script;
    bool needs_ttl = script->change == SCRIPT_PROLONG || script->change == SCRIPT_ADD;
    uint32_t good = 0;
    for (uint32_t at = 0; at < way->keys; at++) {
        const read_key_t *key = s_read_key (way, at);
        good += script->check == SCRIPT_ABSENT ? !key->version
                                               : s_is_own (way, key) && (!needs_ttl || key->expires_at);
    }
    return script->check == SCRIPT_OWN ? good > 0 : good == way->keys;
}

static void
s_compute (optimistic_t *attempt)
{
    const s_way_t *way = (s_way_t *) attempt;
    redis_request_t *request = attempt->request;
    bool passes = s_passes_check (way);
    if (passes && way->reads) {
        optimistic_end (attempt);
        request_fail (request, "ERR Write commands are not allowed from read-only scripts.");
        return;
    }
    for (uint32_t at = 0; passes && at < way->keys; at++) {
        const read_key_t *key = s_read_key (way, at);
        options_t options = { .given = 0 };
        grid_request_t record = { .map = request_map (request), .key = s_key (request, at), .has_key = true };
        if (way->script->check == SCRIPT_OWN && !s_is_own (way, key))
            continue;
        if (!s_change (request, read_key_ttl (key, request_moment (request).wall), &record, &options))
            return;
        (void) far_expiry_adapt (request->gateway, &record, &record, &options);
        exec_value_record (&attempt->changes, &record);
    }
    optimistic_commit (attempt);
}

static void
s_finish (optimistic_t *attempt, const reply_t *outcome)
{
    const s_way_t *way = (s_way_t *) attempt;
    if (outcome->status != ZGRID_OK)
        request_fail_status (attempt->request, outcome);
    else if (attempt->changes.records_count)
        s_reply_success (attempt->request, way->script, attempt->changes.records_count);
    else
        s_reply_failure (attempt->request, way->script);
}

//  ------------------------------------------------------------------------------------------------
//  Scripts that a single record can execute

static void
s_single_done (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    const script_t *script = s_way (request)->script;
    (void) mark;
    if (reply->status == ZGRID_OK)
        s_reply_success (request, script, 1);
    else if (reply->status == ZGRID_NOTFOUND || reply->status == ZGRID_MISMATCH
             || reply->status == ZGRID_EXISTS)
        s_reply_failure (request, script);
    else
        request_fail_status (request, reply);
}

//  False: several records are needed.
static bool
s_send_single (redis_request_t *request)
{
    const s_way_t *way = s_way (request);
    const script_t *script = way->script;
    options_t options = { .given = 0 };
    grid_request_t record = {
        .map = request_map (request), .key = s_key (request, 0), .has_key = true, .options = &options
    };
    if (way->reads || way->keys != 1 || !way->words)
        return false;
    if (script->check != SCRIPT_ABSENT && script->change == SCRIPT_DELETE) {
        options = (options_t) { .given = OPT_ifeq, .ifeq = value_bytes (request_arg (request, way->argv)) };
        record.op = OP_DEL;
    } else if (script->check == SCRIPT_ABSENT && script->change == SCRIPT_SET) {
        if (!s_change (request, -1, &record, &options))
            return true;
        options.given |= OPT_nx;
    } else
        return false;
    request_send (request, &record, s_single_done, 0);
    return true;
}

static bool
s_in_one_slot (const redis_request_t *request, uint32_t keys)
{
    for (uint32_t at = 1; at < keys; at++)
        if (slot_of_key (s_key (request, at)) != slot_of_key (s_key (request, 0)))
            return false;
    return true;
}

//  The sandbox has no script cache, so it gets the text of the script.
static void
s_add_to_transaction (redis_request_t *request, const script_t *script, bool reads)
{
    evaluation_add_command (request->connection->multi.evaluation, request);
    if (request_is_done (request))
        return;
    request->kept_args[0] = bytes_str (reads ? "EVAL_RO" : "EVAL");
    request->kept_args[1] = bytes_str (script->text);
}

static void
s_run (redis_request_t *request, const script_t *script, uint32_t keys, bool reads)
{
    static const optimistic_ops_t ops = { .compute = s_compute, .finish = s_finish };
    uint32_t count = request_count (request), used = script->answer == SCRIPT_COUNT || keys < 1 ? keys : 1;
    if (keys == 0 && script->answer == SCRIPT_COUNT)
        request_int (request, 0);
    else if (keys == 0 || (script->check == SCRIPT_ABSENT && count == 3 + keys))
        request_fail (request, s_not_words);
    else if (used > EXEC_RECORDS_LARGE)
        request_fail (request, MULTI_TOO_MANY);
    else if (!cluster_spans (request) && !s_in_one_slot (request, used))
        request_fail (request, "CROSSSLOT Keys in request don't hash to the same slot");
    else if (request->connection->multi.evaluation)
        s_add_to_transaction (request, script, reads);
    else {
        s_way_t *way = optimistic_new (request, &ops, sizeof (s_way_t));
        if (!way)
            return;
        way->script = script;
        way->reads = reads;
        way->keys = used;
        way->argv = 3 + keys;
        way->words = count - 3 - keys;
        if (s_send_single (request))
            return;
        for (uint32_t at = 0; at < used; at++)
            optimistic_declare (&way->attempt, request->connection->database, s_key (request, at));
        optimistic_start (&way->attempt, optimistic_queue_of (&way->attempt, s_key (request, 0)));
    }
}

//  ------------------------------------------------------------------------------------------------
//  EVAL and EVALSHA

//  Checks a script and stores it in this gateway's cache. Returns false if an error was sent.
static bool
s_load (redis_request_t *request, bytes_t text, char id[SCRIPT_ID_SIZE + 1])
{
    gateway_t *gateway = request_gateway (request);
    if (script_texts_recognize (gateway_texts (gateway), text, id))
        return true;
    script_id (text, id);
    if (scripting_of (gateway)) {
        if (!scripting_compile (request, text, id))
            return false;
    } else if (!script_find (text)) {
        gateway_counters (gateway)->scripts_refused++;
        return request_fail (request, "ERR this server was built without Lua and supports only common lock "
                                      "scripts; see doc/reference/redis.md");
    }
    script_texts_add (gateway_texts (gateway), text, id);
    return true;
}

typedef struct {
    bytes_t id;
    buf_t text;
    bool found;
} s_search_t;

static void
s_search (void *arg, gateway_t *gateway)
{
    s_search_t *search = arg;
    char id[SCRIPT_ID_SIZE + 1];
    bytes_t text;
    if (!search->found
        && (search->found = script_texts_find (gateway_texts (gateway), search->id, &text, id)))
        buf_add (&search->text, text.data, text.size);
}

//  As script_texts_find. A script that another gateway has loaded is copied on its first use, so that EVAL
//  never has to stop the other gateways.
static bool
s_find_text (gateway_t *gateway, bytes_t given, bytes_t *text, char id[SCRIPT_ID_SIZE + 1])
{
    s_search_t search = { .id = given };
    if (script_texts_find (gateway_texts (gateway), given, text, id))
        return true;
    gateway_visit (gateway, s_search, &search);
    if (search.found && !search.text.failed)
        script_texts_add (gateway_texts (gateway), buf_bytes (&search.text), id);
    buf_clear (&search.text);
    return script_texts_find (gateway_texts (gateway), given, text, id);
}

//  Parses the number of keys. False: an error was sent.
static bool
s_keys (redis_request_t *request, uint32_t *keys)
{
    int64_t number;
    if (!word_int (request_arg (request, 2), &number))
        request_fail_integer (request);
    else if (number > (int64_t) request_count (request) - 3)
        request_fail (request, "ERR Number of keys can't be greater than number of args");
    else if (number < 0)
        request_fail (request, "ERR Number of keys can't be negative");
    else {
        *keys = (uint32_t) number;
        return true;
    }
    return false;
}

static void
s_eval (redis_request_t *request, bool by_id, bool reads)
{
    static const char none[] = "NOSCRIPT No matching script. Please use EVAL.";
    gateway_t *gateway = request_gateway (request);
    bytes_t given = request_arg (request, 1), text = given;
    char id[SCRIPT_ID_SIZE + 1];
    const script_t *script;
    uint32_t keys;
    if (by_id && given.size != SCRIPT_ID_SIZE) {
        request_fail (request, none);
        return;
    }
    if (!s_keys (request, &keys) || (!by_id && !s_load (request, text, id)))
        return;
    if (by_id && !s_find_text (gateway, given, &text, id))
        request_fail (request, none);
    else if (scripting_of (gateway))
        evaluation_run (request, &(evaluation_script_t) { text, id, keys, reads });
    else if ((script = script_find (text)))
        s_run (request, script, keys, reads);
    else // There is an interpreter, but no memory for it
        request_fail (request, REDIS_OOM);
}

void
cmd_eval (redis_request_t *request)
{
    s_eval (request, false, false);
}

void
cmd_eval_ro (redis_request_t *request)
{
    s_eval (request, false, true);
}

void
cmd_evalsha (redis_request_t *request)
{
    s_eval (request, true, false);
}

void
cmd_evalsha_ro (redis_request_t *request)
{
    s_eval (request, true, true);
}

//  ------------------------------------------------------------------------------------------------
//  SCRIPT

void
cmd_script_load (redis_request_t *request)
{
    char id[SCRIPT_ID_SIZE + 1];
    if (!s_load (request, request_arg (request, 2), id))
        return;
    resp_write_text (request_writer (request), id);
    request_done (request);
}

static void
s_mark_known (void *arg, gateway_t *gateway)
{
    redis_request_t *request = arg;
    char id[SCRIPT_ID_SIZE + 1];
    bytes_t text;
    bool *known = request->memory;
    for (uint32_t at = 2; at < request_count (request); at++)
        known[at] = known[at]
                    || script_texts_find (gateway_texts (gateway), request_arg (request, at), &text, id);
}

void
cmd_script_exists (redis_request_t *request)
{
    const bool *known = request_state (request, request_count (request) * sizeof *known);
    if (!known)
        return;
    gateway_visit (request_gateway (request), s_mark_known, request);
    resp_write_array (request_writer (request), request_count (request) - 2);
    for (uint32_t at = 2; at < request_count (request); at++)
        resp_write_int (request_writer (request), known[at]);
    request_done (request);
}

static void
s_flush (void *arg, gateway_t *gateway)
{
    const gateway_config_t *config = gateway_config (gateway);
    (void) arg;
    script_texts_clear (gateway_texts (gateway));
    if (config->interpreter && config->interpreter->flush)
        config->interpreter->flush ();
}

void
cmd_script_flush (redis_request_t *request)
{
    uint32_t count = request_count (request);
    if (count > 3
        || (count == 3 && !word_is (request_arg (request, 2), "SYNC")
            && !word_is (request_arg (request, 2), "ASYNC"))) {
        request_fail (request, "ERR SCRIPT FLUSH only support SYNC|ASYNC option");
        return;
    }
    gateway_visit (request_gateway (request), s_flush, NULL);
    request_ok (request);
}

typedef struct {
    char user[KEYS_USER_MAX + 1]; // Empty: all users
    bool any;
} s_kill_t;

static void
s_kill (void *arg, gateway_t *gateway)
{
    s_kill_t *kill = arg;
    kill->any = scripting_kill (gateway, *kill->user ? kill->user : NULL) || kill->any;
}

void
cmd_script_kill (redis_request_t *request)
{
    const user_t *user = request->connection->user;
    s_kill_t kill = { .any = false };
    if (user && !users_may (user, RIGHT_ADMIN, bytes_of (NULL, 0)))
        memcpy (kill.user, user->name, sizeof kill.user);
    gateway_visit (request->gateway, s_kill, &kill);
    if (kill.any)
        request_ok (request);
    else
        request_fail (request, "NOTBUSY No scripts in execution right now.");
}

void
cmd_script_help (redis_request_t *request)
{
    static const char *const lines[] = { "EXISTS <sha1> [<sha1> ...]",
                                         "    Check whether these scripts are stored.",
                                         "FLUSH [ASYNC|SYNC]",
                                         "    Remove all stored scripts.",
                                         "KILL",
                                         "    Stop the long scripts on this member. They change nothing.",
                                         "LOAD <script>",
                                         "    Store a script and return its SHA-1." };
    request_help (request, "SCRIPT", lines, sizeof lines / sizeof lines[0]);
}
