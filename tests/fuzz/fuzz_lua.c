//  fuzz_lua: the Lua libraries that zgrid implements itself. The first byte of the input selects a check. The
//  rest is split at its first two line ends into the strings A, B and C.
//
//  Encoders must survive a round trip. Functions that replace Lua's own must give the same results as the
//  originals, which run in a plain Lua state.
//  SPDX-License-Identifier: MPL-2.0
#include "fuzz.h"

#ifdef HAVE_LUA
#    include <assert.h>
#    include <lauxlib.h>
#    include <lualib.h>
#    include <stdio.h>
#    include <string.h>

#    include "actors/redis/lua_machine.h"
#    include "redis/protocol/script_text.h"

#    define S_INPUT_MAX 4096
#    define S_STEPS 200000

//  `show` turns the results of pcall into a string, and `same` compares values in depth.
#    define S_PRELUDE                                                                                        \
        "local A, B, C = ARGV[1], ARGV[2], ARGV[3] "                                                         \
        "local function show(good, ...) "                                                                    \
        "  if not good then return 'error' end "                                                             \
        "  local t = {...} for i = 1, select('#', ...) do t[i] = tostring(t[i]) end "                        \
        "  return table.concat(t, '|') end "                                                                 \
        "local function same(x, y) "                                                                         \
        "  if type(x) ~= 'table' or type(y) ~= 'table' then return x == y or x ~= x and y ~= y end "         \
        "  for k, v in pairs(x) do if type(k) ~= 'table' and not same(v, y[k]) then return false end end "   \
        "  return true end "

typedef struct {
    uint8_t letter;
    bool has_original;
    const char *script; // Returns a string; an error is a fault
} s_check_t;

static const s_check_t s_checks[] = {
    { 'j', false,
      S_PRELUDE "assert(cjson.decode(cjson.encode(B)) == B) "
                "local good, value = pcall(cjson.decode, A) if not good then return '' end "
                "local good, text = pcall(cjson.encode, value) if not good then return '' end "
                "local again = cjson.decode(text) "
                "local good, text = pcall(cjson.encode, again) "
                "assert(not good or same(again, cjson.decode(text))) return ''" },
    { 'm', false,
      S_PRELUDE "pcall(cmsgpack.unpack_limit, A, tonumber(B), tonumber(C)) "
                "local good, value = pcall(cmsgpack.unpack, A) if not good then return '' end "
                "local good, cut = pcall(cmsgpack.unpack, cmsgpack.pack(value)) " // Deep tables become nil
                "assert(type(value) == 'table' or good and same(value, cut)) "
                "assert(not good or same(cut, value)) return ''" },
    { 's', false,
      S_PRELUDE "pcall(struct.unpack, A, B, tonumber(C)) pcall(struct.pack, A, B, C, B, C) "
                "local values = {pcall(struct.unpack, A, B)} if not values[1] then return '' end "
                "local good, size = pcall(struct.size, A) if not good then return '' end "
                "assert(values[#values] == size + 1) "
                "assert(#struct.pack(A, unpack(values, 2, #values - 1)) == size) return ''" },
    { 'b', false,
      S_PRELUDE "local x, n = bit.tobit(tonumber(A) or #A), tonumber(B) or #B "
                "assert(bit.ror(bit.rol(x, n), n) == x and bit.bswap(bit.bswap(x)) == x) "
                "assert(bit.bxor(x, bit.bnot(x)) == -1 and #bit.tohex(x, n) <= 8) "
                "assert(bit.tobit(tonumber(bit.tohex(x), 16)) == x) "
                "assert(bit.lshift(bit.arshift(x, n), n) == bit.lshift(bit.rshift(x, n), n)) return ''" },
    //  Every five bytes of A choose a library function and extreme arguments for it
    { 'c', false,
      "local A, all = ARGV[1], {} "
      "for _, library in ipairs{_G, string, table, math, coroutine, bit, struct, cjson, cmsgpack} do "
      "  for _, f in pairs(library) do all[#all + 1] = type(f) == 'function' and f or nil end end "
      "local cycle = {1, 2} cycle[3] = cycle "
      "local values = {0, 1, -1, 2^31 - 1, -2^31, 2^31, 2^53, -2^63, 1/0, 0/0, 7999, '', '%s%d', '(.-)%1', "
      "  ARGV[2], ('9'):rep(3000), {}, {3, 1, 2}, cycle, false, cjson.null, _G, pcall, coroutine.yield, "
      "  function(...) return ... end, coroutine.create(function() coroutine.yield() end)} "
      "local pcall, byte, unpack = pcall, string.byte, unpack "
      "for at = 1, #A - 4, 5 do local args = {} "
      "  for i = 1, 4 do args[i] = values[byte(A, at + i) % 32] end "
      "  local f = all[byte(A, at) % #all + 1] "
      "  local _, _, result = pcall(pcall, f, unpack(args, 1, byte(A, at + 4) % 5)) "
      "  values[27 + at % 4] = result end return ''" },
    { 'p', true,
      S_PRELUDE "A = A:sub(1, 60):gsub('%z', '') " // The original ends a pattern at a zero byte
                "local all = {pcall(function() local t = {} "
                "  for x in B:gmatch(A) do t[#t + 1] = x end return table.concat(t, ',') end)} "
                "return show(pcall(string.find, B, A, tonumber(C))) .. show(pcall(string.match, B, A)) "
                "  .. show(pcall(string.find, B, A, 1, true)) .. show(pcall(string.gsub, B, A, C)) "
                "  .. show(pcall(string.gsub, B, A, string.upper)) .. show(unpack(all)) .. C:rep(#A)" },
    { 't', true,
      S_PRELUDE "local t, first, last, out = {A:byte(1, 50)}, tonumber(B) or 1, tonumber(C) or 1, {} "
                "table.sort(t) out[1] = show(pcall(unpack, t, first, last)) "
                "table.insert(t, first, 7) out[2] = show(pcall(table.remove, t, last)) "
                "return table.concat(out) .. show(pcall(unpack, t, -3, 60))" },
};

static void
s_split (bytes_t rest, bytes_t parts[3])
{
    for (unsigned at = 0; at < 2; at++) {
        const uint8_t *end = memchr (rest.data, '\n', rest.size);
        parts[at] = bytes_of (rest.data, end ? (size_t) (end - rest.data) : rest.size);
        size_t used = parts[at].size + (end != NULL);
        rest = bytes_of (rest.data + used, rest.size - used);
    }
    parts[2] = rest;
}

static int
s_to_int (lua_State *lua)
{
    lua_pushinteger (lua, luaL_checkint (lua, 1));
    return 1;
}

//  The original unpack crashes if its range overflows, so the model refuses such ranges itself.
static void
s_compare_with_original (const char *script, const bytes_t parts[3], bytes_t reply)
{
    static const char guard[] = "local original = unpack unpack = function(t, i, j) "
                                "if i and j and int(j) - int(i) > 9000 then error('range') end "
                                "return original(t, i, j) end";
    lua_State *lua = luaL_newstate ();
    assert (lua);
    luaL_openlibs (lua);
    lua_register (lua, "int", s_to_int);
    lua_newtable (lua);
    for (int at = 0; at < 3; at++) {
        lua_pushlstring (lua, (const char *) parts[at].data, parts[at].size);
        lua_rawseti (lua, -2, at + 1);
    }
    lua_setglobal (lua, "ARGV");
    bool failed = luaL_dostring (lua, guard) || luaL_dostring (lua, script);
    assert (!failed);
    size_t size;
    const char *wanted = lua_tolstring (lua, -1, &size);
    char head[32];
    size_t head_size = (size_t) snprintf (head, sizeof head, "$%zu\r\n", size);
    bool same = reply.size == head_size + size + 2 && memcmp (reply.data + head_size, wanted, size) == 0;
    if (!same)
        fprintf (stderr, "A: %.*s\nLua: %s\nzgrid: %.*s", (int) parts[0].size, (const char *) parts[0].data,
                 wanted, (int) reply.size, (const char *) reply.data);
    assert (same);
    lua_close (lua);
}

int
LLVMFuzzerTestOneInput (const uint8_t *data, size_t size)
{
    static void *machine; // It is kept, as in a server, so that scripts can disturb later ones
    const interpreter_port_t *port = lua_interpreter ();
    const s_check_t *check = NULL;
    for (size_t at = 0; size && at < sizeof s_checks / sizeof s_checks[0]; at++)
        check = s_checks[at].letter == data[0] ? &s_checks[at] : check;
    if (!check || size > S_INPUT_MAX)
        return 0;
    if (!machine)
        machine = port->create (4u << 20);
    assert (machine);
    bytes_t parts[3];
    char id[SCRIPT_ID_SIZE + 1];
    buf_t reply = BUF_INIT;
    s_split (bytes_of (data + 1, size - 1), parts);
    script_run_t run = { .text = bytes_str (check->script),
                         .id = id,
                         .argv = parts,
                         .argv_count = 3,
                         .protocol = 2,
                         .steps = S_STEPS,
                         .reply_max = 4u << 20 };
    script_id (run.text, id);
    if (port->run (machine, &run, &reply) == SCRIPT_ENDED) {
        if (*reply.data != '$')
            fprintf (stderr, "%.*s", (int) reply.size, (const char *) reply.data);
        assert (*reply.data == '$');
        if (check->has_original)
            s_compare_with_original (check->script, parts, buf_bytes (&reply));
    }
    buf_clear (&reply);
    return 0;
}

#else

int
LLVMFuzzerTestOneInput (const uint8_t *data, size_t size)
{
    (void) data;
    (void) size;
    return 0;
}

#endif
