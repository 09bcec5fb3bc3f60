//  command: see command.h.
//  SPDX-License-Identifier: MPL-2.0
#include "command.h"

#include "base/args.h"
#include "base/text.h"

#define S_NAME_MAX 64 // Bytes; names are shorter

const command_t commands[] = {
#define COMMAND(function, name, arity, flags, right, first, last, step, group, since, complexity, state,     \
                summary, note)                                                                               \
    { name,  arity, flags,      RIGHT_##right, first,           last, step,                                  \
      group, since, complexity, summary,       COMMAND_##state, note, sizeof name - 1 },
#define CONTAINER(name, arity, group, since)                                                                 \
    { name, arity, 0, 0, 0, 0, 0, group, since, "", "", COMMAND_CONTAINER, "", sizeof name - 1 },
#define ABSENT(name, group)                                                                                  \
    { name, 0, 0, 0, 0, 0, 0, group, "", "", "", COMMAND_ABSENT, "", sizeof name - 1 },
#include "command.def"
#undef COMMAND
#undef CONTAINER
#undef ABSENT
};

const uint32_t commands_count = sizeof commands / sizeof commands[0];

static bool
s_is (bytes_t word, const char *text)
{
    for (size_t at = 0; at < word.size; at++)
        if ((uint8_t) text_upper (word.data[at]) != (uint8_t) text[at])
            return false;
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Lookup by name: open addressing (Knuth, TAOCP 3, 6.4, algorithm L), filled on first use. Several threads
//  may do that at the same time: all write the same values in the same order.

#define S_PLACES 1024
_Static_assert(sizeof commands / sizeof commands[0] < S_PLACES / 2, "the table of names is too full");

static uint16_t s_places[S_PLACES]; // Index plus 1; 0: free
static bool s_filled;

//  FNV-1a (Fowler, Noll, Vo) of the name in upper case.
static uint32_t
s_hash (bytes_t name)
{
    uint32_t hash = 2166136261u;
    for (size_t at = 0; at < name.size; at++)
        hash = (hash ^ (uint8_t) text_upper (name.data[at])) * 16777619u;
    return hash ^ hash >> 15;
}

static void
s_fill (void)
{
    for (uint32_t at = 0; at < commands_count; at++) {
        if (strchr (commands[at].name, '|'))
            continue;
        uint32_t place = s_hash (bytes_str (commands[at].name)) % S_PLACES;
        uint16_t there;
        while ((there = __atomic_load_n (&s_places[place], __ATOMIC_RELAXED)) && there != at + 1)
            place = (place + 1) % S_PLACES;
        __atomic_store_n (&s_places[place], (uint16_t) (at + 1), __ATOMIC_RELAXED);
    }
    __atomic_store_n (&s_filled, true, __ATOMIC_RELEASE);
}

const command_t *
command_find (bytes_t name)
{
    if (!__atomic_load_n (&s_filled, __ATOMIC_ACQUIRE))
        s_fill ();
    if (name.size > S_NAME_MAX)
        return NULL;
    for (uint32_t place = s_hash (name) % S_PLACES;; place = (place + 1) % S_PLACES) {
        uint16_t there = __atomic_load_n (&s_places[place], __ATOMIC_RELAXED);
        if (!there)
            return NULL;
        const command_t *command = &commands[there - 1];
        if (command->size == name.size && s_is (name, command->name))
            return command;
    }
}

const command_t *
command_find_sub (const command_t *container, bytes_t sub)
{
    size_t size = container->size + 1 + sub.size;
    //  Subcommands follow their container
    for (const command_t *at = container + 1; at < commands + commands_count; at++) {
        if (at->size <= container->size || memcmp (at->name, container->name, container->size) != 0
            || at->name[container->size] != '|')
            return NULL;
        if (at->size == size && s_is (sub, at->name + container->size + 1))
            return at;
    }
    return NULL;
}

const char *
command_lower_name (const command_t *command, char name[COMMAND_NAME_SIZE])
{
    size_t at = 0;
    for (; command->name[at] && at + 1 < COMMAND_NAME_SIZE; at++)
        name[at] = (char) text_lower ((uint8_t) command->name[at]);
    name[at] = 0;
    return name;
}

//  ------------------------------------------------------------------------------------------------
//  Keys

//  The keys of XREAD are the first half of what follows STREAMS. The options before it have one value each.
static void
s_find_streams (const bytes_t *args, uint32_t count, command_keys_t *keys)
{
    uint32_t at = 1;
    while (at < count && !word_is (args[at], "STREAMS"))
        at += 2;
    if (at < count && (count - at) % 2)
        *keys = (command_keys_t) { at + 1, 1, (count - at) / 2 };
}

void
command_keys (const command_t *command, const bytes_t *args, uint32_t count, command_keys_t *keys)
{
    *keys = (command_keys_t) { 0, 1, 0 };
    if (command->flags & COMMAND_MOVABLEKEYS) {
        uint32_t first = strcmp (command->group, "scripting") == 0 ? 3 : 2; // After the number of keys
        int64_t number;
        if (strcmp (command->group, "stream") == 0)
            s_find_streams (args, count, keys);
        else if (count > first && word_int (args[first - 1], &number) && number > 0
                 && number <= count - first)
            *keys = (command_keys_t) { first, 1, (uint32_t) number };
        return;
    }
    if (!command->first || count <= (uint32_t) command->first)
        return;
    uint32_t last = command->last < 0 ? count - (uint32_t) -command->last : (uint32_t) command->last;
    if (last >= count)
        last = count - 1;
    keys->first = (uint32_t) command->first;
    keys->step = (uint32_t) command->step;
    keys->count = last < keys->first ? 0 : (last - keys->first) / keys->step + 1;
}

//  From COMMAND of Redis 7.0; commands that are not listed have the usual flags.
const char *
command_key_flags (const command_t *command, int which)
{
    static const struct {
        const char *name, *flags, *second;
    } list[] = {
        { "APPEND", "RW insert", NULL },
        { "BITFIELD", "RW access update variable_flags", NULL },
        { "COPY", "RO access", "OW update" },
        { "DEL", "RM delete", NULL },
        { "EXISTS", "RO", NULL },
        { "EXPIRE", "RW update", NULL },
        { "EXPIREAT", "RW update", NULL },
        { "GETDEL", "RW access delete", NULL },
        { "MEMORY|USAGE", "RO", NULL },
        { "MSET", "OW update", NULL },
        { "MSETNX", "OW insert", NULL },
        { "OBJECT|ENCODING", "RO", NULL },
        { "OBJECT|FREQ", "RO", NULL },
        { "OBJECT|IDLETIME", "RO", NULL },
        { "OBJECT|REFCOUNT", "RO", NULL },
        { "PERSIST", "RW update", NULL },
        { "PEXPIRE", "RW update", NULL },
        { "PEXPIREAT", "RW update", NULL },
        { "PSETEX", "OW update", NULL },
        { "RENAME", "RW access delete", "OW update" },
        { "RENAMENX", "RW access delete", "OW insert" },
        { "RESTORE", "OW update", NULL },
        { "SET", "RW access update variable_flags", NULL },
        { "SETEX", "OW update", NULL },
        { "SETNX", "OW insert", NULL },
        { "SETRANGE", "RW update", NULL },
        { "SPUBLISH", "not_key", NULL },
        { "SSUBSCRIBE", "not_key", NULL },
        { "STRLEN", "RO", NULL },
        { "SUNSUBSCRIBE", "not_key", NULL },
        { "TOUCH", "RO", NULL },
        { "TYPE", "RO", NULL },
        { "UNLINK", "RM delete", NULL },
        { "WATCH", "RO", NULL },
    };
    for (size_t at = 0; at < sizeof list / sizeof list[0]; at++)
        if (strcmp (list[at].name, command->name) == 0)
            return which ? list[at].second : list[at].flags;
    if (which)
        return NULL;
    return command->flags & COMMAND_READONLY ? "RO access" : "RW access update";
}

uint32_t
command_map_position (const command_t *command)
{
    if (strncmp (command->name, "DM.", 3) != 0)
        return 0;
    return strcmp (command->name, "DM.SCAN") == 0 ? 2 : 1;
}
