//  lua_relay: passes a reply with many long strings straight to the client, if the script only returns it.
//
//  Lua hashes just 32 bytes of a string, so creating thousands of similar long ones takes quadratic time. Job
//  queues do that when they end with `return redis.call("HMGET", …)`. The script therefore gets an empty
//  table, and may execute one more instruction. If that does not end it, it is run again with the real reply.
//  SPDX-License-Identifier: MPL-2.0
#include "redis/protocol/resp_writer.h"

#ifdef HAVE_LUA
#    include <stdlib.h>

#    include "lua_impl.h"

//  A script that does read such a reply runs twice, so smaller ones are not worth it.
#    define S_LONG_BYTES 1024
#    define S_LONG_STRINGS 256

//  Takes a line such as "$5" or "*2" from the gateway's own RESP, and returns its number.
static int64_t
s_take_line (bytes_t *reply)
{
    bytes_t line = bytes_cut (reply, '\n');
    return strtoll ((const char *) line.data + 1, NULL, 10);
}

//  The data is NULL for nil.
static bytes_t
s_take_string (bytes_t *reply)
{
    int64_t size = s_take_line (reply);
    if (size < 0)
        return bytes_of (NULL, 0);
    bytes_t string = bytes_of (reply->data, (size_t) size);
    *reply = bytes_after (*reply, string.size + strlen ("\r\n"));
    return string;
}

//  Only a flat array of strings and nils is certain to survive the conversion to Lua and back unchanged.
static bool
s_has_many_long_strings (bytes_t reply)
{
    uint32_t long_strings = 0;
    if (reply.size < (size_t) S_LONG_BYTES * S_LONG_STRINGS || *reply.data != '*')
        return false;
    for (int64_t count = s_take_line (&reply); count > 0; count--) {
        if (*reply.data != '$')
            return false;
        long_strings += s_take_string (&reply).size >= S_LONG_BYTES;
    }
    return long_strings >= S_LONG_STRINGS;
}

//  Any other caller would execute instructions without the hook, or at least need more than one to return.
static bool
s_is_called_by_script (lua_State *lua)
{
    lua_Debug caller;
    return lua == machine_of (lua)->state && lua_getstack (lua, 1, &caller) && lua_getinfo (lua, "S", &caller)
           && strcmp (caller.what, "main") == 0;
}

bool
machine_begin_relay (lua_State *lua, bytes_t reply)
{
    machine_t *self = machine_of (lua);
    if (!self->run->may_relay || self->protocol != 2 || !s_has_many_long_strings (reply)
        || self->reply->size + reply.size > machine_reply_max (self) || !s_is_called_by_script (lua))
        return false;
    lua_newtable (lua);
    self->relay.reply = reply;
    self->relay.table = lua_topointer (lua, -1);
    machine_check_after_one (self);
    return true;
}

bool
machine_finish_relay (lua_State *lua)
{
    const machine_t *self = machine_of (lua);
    resp_writer_t writer = { self->reply, self->run->protocol };
    bytes_t reply = self->relay.reply;
    if (!self->relay.table || lua_topointer (lua, -1) != self->relay.table)
        return false;
    lua_pop (lua, 1);
    (void) buf_reserve (self->reply, reply.size);
    int64_t count = s_take_line (&reply);
    resp_write_array (writer, (uint64_t) count);
    while (count--) {
        bytes_t string = s_take_string (&reply);
        if (string.data)
            resp_write_bulk (writer, string);
        else
            resp_write_nil (writer);
    }
    return true;
}

#endif
