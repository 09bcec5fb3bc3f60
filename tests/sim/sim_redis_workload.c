//  sim_redis_workload: generates the commands of the Redis clients. See sim_redis_history.h.
//  SPDX-License-Identifier: MPL-2.0
#include <assert.h>
#include <stdarg.h>
#include <stdio.h>

#include "redis/protocol/resp_writer.h"
#include "sim_interpreter.h"
#include "sim_redis_history.h"

#define S_RECENT 8 // Reads and removals choose among this many of the newest cells

//  A call that is being built. In its text, commas separate the words and newlines separate the commands.
typedef struct {
    redis_history_t *history;
    chance_t *chance;
    redis_call_t *call;
    uint32_t number;
    char text[256];
} builder_t;

__attribute__ ((format (printf, 2, 3))) static void
s_print (builder_t *self, const char *format, ...)
{
    size_t used = strlen (self->text);
    va_list arguments;
    va_start (arguments, format);
    (void) vsnprintf (self->text + used, sizeof self->text - used, format, arguments);
    va_end (arguments);
}

static void
s_begin (builder_t *self, const char *name, call_kind_t kind)
{
    self->call->name = name;
    self->call->kind = kind;
    s_print (self, "%s", name);
}

static redis_access_t *
s_add_access (builder_t *self, unsigned kind, uint32_t key)
{
    redis_access_t *access = &self->call->accesses[self->call->count++];
    *access = (redis_access_t) { .kind = kind, .key = key };
    return access;
}

static redis_access_t *
s_add_key (builder_t *self, unsigned kind, uint32_t key)
{
    s_print (self, "," REDIS_KEY, key);
    return s_add_access (self, kind, key);
}

//  Returns a log below `limit` that the call does not use yet.
static uint32_t
s_choose_log (builder_t *self, uint32_t limit)
{
    uint32_t key = chance_below (self->chance, limit);
    return self->call->count && self->call->accesses[0].key == key ? (key + 1) % limit : key;
}

//  Returns a recent cell that nobody removes yet, or 0.
static uint32_t
s_choose_cell (builder_t *self)
{
    uint32_t age = chance_below (self->chance, S_RECENT) + 1, count = self->history->keys_count;
    return count >= REDIS_LOGS + age && !self->history->keys[count - age].removal ? count - age : 0;
}

//  Prints the command for an access to a log, and returns its name.
static const char *
s_print_log_command (builder_t *self, const redis_access_t *access)
{
    static const char *const names[2][2] = { { "LLEN", "RPUSH" }, { "STRLEN", "APPEND" } };
    const char *name = names[access->key < REDIS_STRINGS][access->kind == ACCESS_APPEND];
    if (access->key < REDIS_STRINGS && access->kind == ACCESS_READ && chance_of (self->chance, 0.5))
        name = "GET";
    s_print (self, "%s," REDIS_KEY, name, access->key);
    if (access->kind == ACCESS_APPEND)
        s_print (self, "," REDIS_TOKEN, self->number);
    return name;
}

static void
s_use_log (builder_t *self, unsigned kind, uint32_t limit)
{
    const redis_access_t *access = s_add_access (self, kind, s_choose_log (self, limit));
    self->call->name = s_print_log_command (self, access);
    self->call->kind = CALL_PLAIN;
}

static void
s_create (builder_t *self)
{
    static const struct {
        const char *name, *arguments;
        uint32_t keys;
        bool is_string;
    } commands[] = {
        { "SET", "v", 1, true },       { "MSET", "v", 2, true },    { "SET", "v,NX", 1, true },
        { "SETNX", "v", 1, true },     { "INCRBY", "1", 1, true },  { "HSET", "f,v", 1, false },
        { "SADD", "v", 1, false },     { "ZADD", "1,v", 1, false }, { "LPUSH", "v", 1, false },
        { "XADD", "*,f,v", 1, false },
    };
    uint32_t which = chance_below (self->chance, sizeof commands / sizeof commands[0]);
    s_begin (self, commands[which].name, CALL_PLAIN);
    for (uint32_t at = 0; at < commands[which].keys; at++) {
        uint32_t key = self->history->keys_count++;
        self->history->keys[key].creation = s_add_key (self, ACCESS_CREATE, key);
        self->history->keys[key].is_string = commands[which].is_string;
        s_print (self, ",%s", commands[which].arguments);
    }
}

static void
s_remove (builder_t *self, uint32_t key)
{
    bool renames = chance_of (self->chance, 0.25);
    s_begin (self, renames ? "RENAME" : key % 4 ? "DEL" : "UNLINK", renames ? CALL_RENAME : CALL_PLAIN);
    self->history->keys[key].removal = s_add_key (self, ACCESS_REMOVE, key);
    uint32_t second = s_choose_cell (self);
    if (renames)
        s_print (self, ",renamed%u", key);
    else if (second && chance_of (self->chance, 0.5))
        self->history->keys[second].removal = s_add_key (self, ACCESS_REMOVE, second);
}

static void
s_read_keys (builder_t *self, uint32_t cell)
{
    bool is_collection = cell && !self->history->keys[cell].is_string;
    s_begin (self, is_collection ? "EXISTS" : "MGET", CALL_PLAIN);
    s_add_key (self, ACCESS_READ, cell ? cell : s_choose_log (self, REDIS_STRINGS));
    if (!is_collection)
        s_add_key (self, ACCESS_READ, s_choose_log (self, REDIS_STRINGS));
}

static void
s_transaction (builder_t *self, bool is_script)
{
    redis_call_t *call = self->call;
    for (uint32_t left = chance_of (self->chance, 0.3) ? 2 : 1; left > 0; left--) {
        uint32_t key = s_choose_log (self, REDIS_LOGS);
        s_add_access (self, chance_of (self->chance, 0.8) ? ACCESS_APPEND : ACCESS_READ, key);
    }
    bool first_writes = call->accesses[0].kind == ACCESS_APPEND;
    call->publishes = first_writes && chance_of (self->chance, 0.6);
    s_begin (self, is_script ? "EVAL" : "MULTI", is_script ? CALL_SCRIPT : CALL_EXEC);
    if (is_script) {
        const char *text = first_writes ? SIM_SCRIPT_WRITES : SIM_SCRIPT_READS;
        s_print (self, ",%s,%u", chance_of (self->chance, 0.1) ? SIM_SCRIPT_LONG : text, call->count);
        for (uint32_t at = 0; at < call->count; at++)
            s_print (self, "," REDIS_KEY, call->accesses[at].key);
    }
    for (uint32_t at = 0; at < call->count + call->publishes; at++) {
        s_print (self, "%s", is_script ? "," : "\n");
        if (at < call->count)
            s_print_log_command (self, &call->accesses[at]);
        else
            s_print (self, "PUBLISH," REDIS_CHANNEL "," REDIS_TOKEN, self->number);
        s_print (self, "%s", is_script ? ",;" : "");
    }
    if (!is_script) {
        s_print (self, "\nEXEC");
        call->preamble = 1 + call->count + call->publishes;
    }
}

static void
s_encode (const char *text, buf_t *out)
{
    const resp_writer_t writer = { out, 2 };
    for (bytes_t rest = bytes_str (text); rest.size;) {
        bytes_t line = bytes_cut (&rest, '\n');
        uint64_t words = 1;
        for (size_t at = 0; at < line.size; at++)
            words += line.data[at] == ',';
        resp_write_array (writer, words);
        while (line.size)
            resp_write_bulk (writer, bytes_cut (&line, ','));
    }
}

redis_call_t *
redis_workload_add (redis_history_t *history, uint32_t theme, buf_t *out)
{
    //  The letters stand for append and read (capitals use only two strings), create, delete, get several,
    //  publish, script and transaction. O always reads the same key, so that its reads overlap in any order.
    static const char *const themes[REDIS_THEMES] = { "AR",    "aarrg", "aacccrg",     "acccddg",
                                                      "aarcp", "ssst",  "aarrccdgpst", "OOOOOA" };
    assert (history->calls_count < REDIS_CALLS_MAX);
    uint32_t number = history->calls_count++;
    builder_t self = { history, &history->sim->chance.redis, &history->calls[number], number, "" };
    char letter = themes[theme][chance_below (self.chance, (uint32_t) strlen (themes[theme]))];
    uint32_t cell = s_choose_cell (&self);
    if (letter == 'A' || letter == 'R')
        s_use_log (&self, letter == 'A' ? ACCESS_APPEND : ACCESS_READ, 2);
    else if (letter == 'O')
        s_use_log (&self, ACCESS_READ, 1);
    else if (letter == 'a' || letter == 'r')
        s_use_log (&self, letter == 'a' ? ACCESS_APPEND : ACCESS_READ, REDIS_LOGS);
    else if (letter == 'd' && cell)
        s_remove (&self, cell);
    else if (letter == 'g')
        s_read_keys (&self, cell);
    else if (letter == 's' || letter == 't')
        s_transaction (&self, letter == 's');
    else if (letter == 'p') {
        s_begin (&self, "PUBLISH", CALL_PUBLISH);
        s_print (&self, "," REDIS_CHANNEL "," REDIS_TOKEN, number);
        self.call->publishes = true;
    } else
        s_create (&self);
    s_encode (self.text, out);
    for (char *newline; (newline = strchr (self.text, '\n'));)
        *newline = ' ';
    TRACE (history->sim, "redis: call %u is %s", number, self.text);
    return self.call;
}
