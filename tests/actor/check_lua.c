//  check_lua: scripts of Redis clients: what they change, at once or not at all, and where they end. What
//  they answer is compared with redis-server in tests/redis.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>
#include <stdlib.h>

#include "actors/redis/lua_machine.h"
#include "host/threads.h"
#include "lib/redis_rig.h"
#include "lib/test.h"

#ifdef HAVE_LUA

static redis_rig_t s_rig;

static void
s_set_up (void)
{
    gateway_config_t config = redis_rig_config ();
    config.interpreter = lua_interpreter ();
    config.script_steps = 1000000;
    config.script_bytes = 8u << 20;
    redis_rig_open (&s_rig, &config);
    s_rig.local = true;
}

static void
s_tear_down (void)
{
    redis_rig_close (&s_rig);
}

//  For tests of other limits, which must be reached first even on a slow machine.
static void
s_allow_any_time (void)
{
    gateway_config_t config = redis_rig_config ();
    config.interpreter = lua_interpreter ();
    config.script_steps = 1000000000;
    config.script_bytes = 8u << 20;
    config.value_max = 1u << 20;
    redis_rig_close (&s_rig);
    redis_rig_open (&s_rig, &config);
    s_rig.local = true;
}

//  The words "EVAL", the script, and others behind it that spaces separate.
static void
s_say (unsigned talk, const char *script, const char *words)
{
    buf_t text = BUF_INIT;
    char head[64];
    size_t count = 3;
    for (const char *at = words; *at; at++)
        count += *at == ' ';
    buf_add (&text, head,
             (size_t) snprintf (head, sizeof head, "*%zu\r\n$4\r\nEVAL\r\n$%zu\r\n", count, strlen (script)));
    buf_add (&text, script, strlen (script));
    buf_add (&text, "\r\n", 2);
    for (const char *at = words; *at;) {
        size_t size = strcspn (at, " ");
        buf_add (&text, head, (size_t) snprintf (head, sizeof head, "$%zu\r\n", size));
        buf_add (&text, at, size);
        buf_add (&text, "\r\n", 2);
        at += size + (at[size] == ' ');
    }
    redis_rig_send (&s_rig, talk, buf_bytes (&text));
    buf_clear (&text);
}

static const char *
s_said (unsigned talk)
{
    buf_add (&s_rig.said[talk], "", 1);
    buf_reset (&s_rig.said[talk]);
    return (const char *) s_rig.said[talk].data;
}

static void
s_eval (const char *script, const char *words, const char *reply)
{
    s_say (0, script, words);
    ck_assert_str_eq (s_said (0), reply);
}

//  The reply is an error that contains this text.
static void
s_fails (const char *script, const char *text)
{
    s_say (0, script, "0");
    const char *said = s_said (0);
    ck_assert_msg (*said == '-' && strstr (said, text), "%.200s: %s", script, said);
}

TEST_CASE ("scripts", .setup = s_set_up, .teardown = s_tear_down, .timeout = 60);

TEST (a_script_changes_its_keys)
{
    s_eval ("redis.call('set', KEYS[1], ARGV[1]) return redis.call('get', KEYS[1])", "1 a x", "$1\r\nx\r\n");
    redis_rig_words (&s_rig, "GET a", "$1\r\nx");
    s_eval ("redis.call('incr', KEYS[1]) redis.call('incr', KEYS[1]) redis.call('pexpire', KEYS[1], 5000) "
            "return {redis.call('get', KEYS[1]), redis.call('pttl', KEYS[1])}",
            "1 n", "*2\r\n$1\r\n2\r\n:5000\r\n");
    redis_rig_words (&s_rig, "PTTL n", ":5000");
    s_eval ("redis.call('set', KEYS[1], 1) redis.call('rename', KEYS[1], KEYS[2]) "
            "return redis.call('exists', KEYS[1])",
            "2 {r}a {r}b", ":0\r\n");
    redis_rig_words (&s_rig, "GET {r}b", "$1\r\n1");
    s_eval (
        "redis.call('set', KEYS[1], 1) error('no')", "1 b",
        "-ERR user_script:1: no script: 4418e3854cfba9274558c57996f38e21a01f3f51, on @user_script:1.\r\n");
}

TEST (keys_may_be_computed)
{
    redis_rig_words (&s_rig, "SET {k}1 one", "+OK");
    s_eval ("return redis.call('get', '{k}' .. ARGV[1])", "0 1", "$3\r\none\r\n");
    s_eval ("return redis.call('get', '{k}' .. ARGV[1])", "1 {k}2 1", "$3\r\none\r\n");
    s_eval ("return redis.call('get', 'elsewhere')", "1 {k}2 1", "$-1\r\n");
    //  The script cannot see that it begins again
    s_eval ("local good, value = pcall(redis.call, 'get', '{k}1') return {good, value}", "0",
            "*2\r\n:1\r\n$3\r\none\r\n");
}

//  Each ends with an error, and changes nothing.
TEST (a_script_cannot_go_on_for_ever)
{
    static const char *const scripts[] = {
        "while true do end",
        "while true do pcall(function() while true do end end) end",
        "local function f() return pcall(f) end while true do f() end",
        "for i = 1, 1e9 do coroutine.wrap(function() for j = 1, 900 do end end)() end",
        "return string.rep('a', 30000):find('.-.-.-.-b')",
        "local t = {} for i = 1, 1e7 do t[i] = {} end",
        "local s = 'x' while true do s = s .. s end",
        "local t = {} for i = 1, 1e9 do table.insert(t, 1, 'x') end",
        "xpcall(function() while true do end end, function() while true do end end)",
        "for i = 1, 1e9 do rawset(_G, i, i) end",
        "return string.rep('a', 1e6):find('(.*)%1b')",
    };
    for (size_t at = 0; at < sizeof scripts / sizeof scripts[0]; at++) {
        char text[256];
        snprintf (text, sizeof text, "redis.call('set', KEYS[1], 1) %s", scripts[at]);
        s_say (0, text, "1 a");
        const char *said = s_said (0);
        ck_assert_msg (strncmp (said, "-ERR Script killed: ", 20) == 0
                           && strstr (said, " than gateway.script_"),
                       "%s: %s", text, said);
        redis_rig_words (&s_rig, "EXISTS a", ":0");
    }
    ck_assert_uint_eq (gateway_stats (s_rig.gateway)->scripts_stopped, sizeof scripts / sizeof scripts[0]);
    s_fails ("local function f() return f() + 1 end return f()", "stack overflow");
    s_fails ("return string.rep('a', 40000):find(string.rep('a?', 20000))", "pattern too complex");
}

//  A table with 100 keys whose length is half a billion.
#    define SPARSE                                                                                           \
        "local t = {} for i = 1, 70 do t[-i] = 1 end for i = 0, 29 do t[2^i] = 1 end assert(#t > 5e8) "
//  7,000 times the same megabyte, which takes milliseconds to compare or to convert to a number.
#    define COPIES(text) "local s, t = ('" text "'):rep(1e6), {} for i = 1, 7000 do t[i] = s end "

//  Each would run for minutes or hours within a few instructions.
TEST (work_inside_one_function_is_limited)
{
    static const char *const scripts[] = {
        "table.insert({}, -2147483647, 1)",
        SPARSE "table.insert(t, 1, 1)",
        SPARSE "table.remove(t, 1)",
        SPARSE "table.foreachi(t, math.randomseed)",
        SPARSE "table.sort(t, rawequal)",
        COPIES ("\\0") "table.sort(t)",
        COPIES ("\\0") "while true do local less = s < s end",
        COPIES ("\\0") "coroutine.wrap(function() while true do local less = s < s end end)()",
        COPIES ("0") "while true do math.max(unpack(t)) end",
        COPIES ("0") "while true do bit.band(unpack(t)) end",
        COPIES ("0") "while true do struct.pack(('b'):rep(7000), unpack(t)) end",
        COPIES ("0") "while true do string.format(('%d'):rep(7000), unpack(t)) end",
        COPIES ("a") "redis.call('exists', unpack(t))",
        COPIES ("a") "s:find('[' .. s:upper() .. 'a]*b')",
        COPIES ("a") "s:gsub('(b?)', ('%1'):rep(1e5))",
        "loadstring('local a return a' .. (' and a'):rep(1e5))",
        "load(math.random)",
        "local t = {} for i = 1, 20 do t[i] = t end cmsgpack.pack(t)",
        "local t = {} for i = 1, 200 do t = {t, t} end cjson.encode(t)",
        "cjson.encode_sparse_array(false, 0) cjson.encode({[2e9] = 1})",
        "local t = {} for i = 1, 200 do t = {t, t} end return t",
        "return ('x'):rep(2^40)",
    };
    for (size_t at = 0; at < sizeof scripts / sizeof scripts[0]; at++)
        s_fails (scripts[at], "ERR Script killed: ");
    s_eval ("return 1", "0", ":1\r\n");
}

//  The syntax check gives up, and the script is stopped when it is compiled to be run.
TEST (compiling_is_limited)
{
    buf_t text = BUF_INIT;
    buf_add (&text, "local a return a", 16);
    for (unsigned count = 0; count < 60000; count++)
        buf_add (&text, " and a", 6);
    buf_add (&text, "", 1);
    s_fails ((const char *) text.data, "ERR Script killed: ");
    buf_clear (&text);
}

//  Compiling it takes longer than a short script may run. One success is enough, because it is then cached.
TEST (a_long_text_can_be_a_short_script)
{
    gateway_config_t config = redis_rig_config ();
    config.interpreter = lua_interpreter ();
    config.script_steps = 20000;
    config.script_bytes = 8u << 20;
    redis_rig_close (&s_rig);
    redis_rig_open (&s_rig, &config);
    buf_t text = BUF_INIT;
    buf_add_text (&text, "do return 1 end local a ");
    while (text.size < 80000)
        buf_add_text (&text, "a = a + 1 ");
    buf_add (&text, "", 1);
    for (unsigned attempts = 0; strcmp (s_said (0), ":1\r\n") != 0; attempts++) {
        ck_assert_uint_lt (attempts, 100);
        s_say (0, (const char *) text.data, "0");
    }
    buf_clear (&text);
}

TEST (extreme_arguments_are_errors)
{
    s_fails ("return unpack({}, 0, 2147483647)", "too many results to unpack");
    s_fails ("return unpack({}, -2147483648, 2147483647)", "too many results to unpack");
    s_fails ("return struct.unpack('dc0', struct.pack('d', 0/0))", "data string too short");
    s_fails ("return struct.pack('c99999999999', 'x')", "integral size overflow");
    s_fails ("redis.log(0/0, 'x')", "Invalid debug level");
    s_eval ("return bit.tohex(65535, -2147483648)", "0", "$8\r\n0000FFFF\r\n");
    s_eval ("return redis.error_reply('A b\\r\\n+OK')", "0", "-A b  +OK\r\n");
}

//  Lua ends the process if an allocation fails outside a protected call, as it does here when the stack of
//  the suspended coroutine grows.
TEST (memory_may_run_out_between_coroutines)
{
    s_allow_any_time ();
    s_fails ("local all, t = {}, {('x'):rep(7000):byte(1, -1)} "
             "for i = 1, 1000 do all[i] = coroutine.create(function() coroutine.yield() end) end "
             "for i = 1, 1000 do coroutine.resume(all[i], unpack(t)) end",
             "gateway.script_bytes");
    s_eval ("return 1", "0", ":1\r\n");
}

TEST (commands_cannot_multiply_a_value)
{
    s_allow_any_time ();
    s_fails ("redis.call('set', 'k', ('x'):rep(1e5)) local t = {} for i = 1, 7000 do t[i] = 'k' end "
             "return #redis.call('mget', unpack(t))",
             "the command reads more than gateway.script_bytes");
}

static void *
s_nest_deeply (void *arg)
{
    s_fails ("local function f() string.gsub('a', 'a', f) end f()", "C stack overflow");
    s_fails ("local function f() load(f) end f()", "C stack overflow");
    s_fails ("local function f() coroutine.wrap(f)() end f()", "C stack overflow");
    s_fails ("assert(loadstring('return ' .. ('('):rep(1000)))", "too many syntax levels");
    s_fails ("cmsgpack.unpack(('\\145'):rep(9000))", "nested too deeply");
    s_fails ("cjson.encode_max_depth(1e9) local t = {} t[1] = t cjson.encode(t)", "excessive nesting");
    s_fails ("cjson.decode_max_depth(1e9) local function f(n) "
             "if n == 0 then cjson.decode(('['):rep(9000)) end "
             "string.gsub('a', 'a', function() f(n - 1) end) end f(190)",
             "too many nested data structures");
    return arg;
}

//  The default size of a thread's stack is what `ulimit -s` sets.
TEST (the_deepest_scripts_fit_into_a_thread)
{
    pthread_attr_t normal, small;
    pthread_t thread;
    s_allow_any_time ();
    pthread_getattr_default_np (&normal);
    pthread_attr_init (&small);
    pthread_attr_setstacksize (&small, 256u << 10);
    ck_assert_int_eq (pthread_setattr_default_np (&small), 0);
    ck_assert_int_eq (threads_start (&thread, s_nest_deeply, NULL), 0);
    pthread_join (thread, NULL);
    pthread_setattr_default_np (&normal);
    pthread_attr_destroy (&small);
    pthread_attr_destroy (&normal);
}

TEST (messages_cannot_fill_the_memory)
{
    s_allow_any_time ();
    s_fails ("local s = ('x'):rep(50000) for i = 1, 300 do redis.pcall('publish', 'c', s) end",
             "larger than limits.value_max");
}

TEST (json_settings_last_for_one_script)
{
    s_eval ("cjson.encode_number_precision(2) return cjson.encode(1/3)", "0", "$4\r\n0.33\r\n");
    s_eval ("return server.call('echo', cjson.encode(1/3))", "0", "$16\r\n0.33333333333333\r\n");
}

TEST (a_script_sees_nothing_but_redis)
{
    static const char *const names[] = { "io",       "os",    "require", "package", "dofile",
                                         "loadfile", "print", "debug",   "newproxy" };
    for (size_t at = 0; at < sizeof names / sizeof names[0]; at++) {
        char text[64];
        snprintf (text, sizeof text, "return %s", names[at]);
        s_fails (text, "Script attempted to access nonexistent global variable");
    }
    s_fails ("return loadstring('\\27Lua')()", "attempt to call a nil value");
    s_fails ("local n = 0 return load(function() n = n + 1 return n == 1 and '\\27Lua' or nil end)()",
             "attempt to call a nil value");
    s_fails ("\033Lua", "bytecode is not allowed");
    s_fails ("return string.dump(function() end)", "attempt to call field 'dump'");
}

TEST (a_script_leaves_nothing_behind)
{
    static const char *const wrong[] = { "x = 1", "string.x = 1", "redis.call = nil", "_G.x = 1",
                                         "KEYS = {}" };
    for (size_t at = 0; at < sizeof wrong / sizeof wrong[0]; at++)
        s_fails (wrong[at], "Attempt to modify a readonly table");
    s_eval ("rawset(_G, 'x', 1) rawset(redis, 'call', 1) table.insert(string, 2) return x", "0", ":1\r\n");
    s_fails ("return x", "nonexistent global variable 'x'");
    s_eval ("return {#string, type(redis.call)}", "0", "*2\r\n:0\r\n$8\r\nfunction\r\n");
    s_eval ("setfenv(1, {}) return 1", "0", ":1\r\n");
    s_eval ("setfenv(1, {}) return 1", "0", ":1\r\n");
    s_eval ("setfenv(0, {}) return 1", "0", ":1\r\n");
    s_eval ("return type(loadstring('return redis.call')())", "0", "$8\r\nfunction\r\n");
    s_eval ("return getmetatable('')", "0", "$-1\r\n");
}

//  Whatever it catches.
TEST (a_script_begins_again_if_it_lacks_a_key)
{
    s_rig.local = false;
    s_eval ("local function get(key) pcall(coroutine.wrap(function() redis.call('get', key) end)) end "
            "get('a') get('b') return 1",
            "0", ":1\r\n");
}

TEST (errors_have_handlers)
{
    s_eval ("local good, text = xpcall(function() error('x', 0) end, function(why) return why .. 'y' end) "
            "return {good, text}",
            "0", "*2\r\n$-1\r\n$2\r\nxy\r\n");
    s_eval ("return {xpcall(function() return 1, 2 end, error)}", "0", "*3\r\n:1\r\n:1\r\n:2\r\n");
}

TEST (arguments_may_be_missing)
{
    s_fails ("return #struct.pack('c0c0', string.rep('x', 1000000))", "string expected, got nil");
}

//  They are kept while there is memory for them, and for others.
TEST (compiled_scripts_make_room)
{
    static char text[60100];
    for (unsigned count = 0; count < 200; count++) {
        int size = snprintf (text, sizeof text, "return %u + #'", count);
        memset (text + size, 'x', 60000);
        memcpy (text + size + 60000, "'", 2);
        char reply[16];
        snprintf (reply, sizeof reply, ":%u\r\n", 60000 + count);
        s_eval (text, "0", reply);
    }
}

//  Tables grow, texts are copied: what a script has used is free for the next one.
TEST (memory_is_given_back)
{
    for (unsigned count = 0; count < 300; count++)
        s_eval ("local t = {} for i = 1, 2000 do t[i] = 'x' .. i end return #t", "0", ":2000\r\n");
}

#else

TEST_CASE ("without");

TEST (there_is_no_interpreter)
{
    ck_assert_ptr_null (lua_interpreter ());
}

#endif
