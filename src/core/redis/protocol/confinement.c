//  confinement: see confinement.h.
//  SPDX-License-Identifier: MPL-2.0
#include "confinement.h"

#include "command.h"

#define S_TEXT_MAX 16384
#define S_ALIASES_MAX 8

typedef struct {
    bytes_t rest;
    bytes_t aliases[S_ALIASES_MAX];
    unsigned aliases_count;
} scanner_t;

static bool
s_is_word_character (uint8_t character)
{
    unsigned letter = character | 0x20U;
    return character == '_' || (character >= '0' && character <= '9') || (letter >= 'a' && letter <= 'z');
}

//  Takes a word or a single other character. The token is empty at the end.
static bytes_t
s_next (bytes_t *rest)
{
    while (rest->size && rest->data[0] <= ' ')
        *rest = bytes_after (*rest, 1);
    bytes_t token = bytes_of (rest->data, rest->size > 0);
    while (token.size < rest->size && s_is_word_character (token.data[0])
           && s_is_word_character (token.data[token.size]))
        token.size++;
    *rest = bytes_after (*rest, token.size);
    return token;
}

//  The choices are separated by spaces.
static bool
s_is_one_of (bytes_t token, const char *choices)
{
    for (bytes_t rest = bytes_str (choices); rest.size;)
        if (bytes_equal (bytes_cut (&rest, ' '), token))
            return true;
    return false;
}

static bool
s_accept (bytes_t *rest, const char *choices)
{
    bytes_t after = *rest;
    if (!s_is_one_of (s_next (&after), choices))
        return false;
    *rest = after;
    return true;
}

static bool
s_accept_index (bytes_t *rest)
{
    return s_accept (rest, "[") && s_accept (rest, "1 2 3 4 5 6 7 8 9") && s_accept (rest, "]");
}

static bool
s_is_alias (const scanner_t *self, bytes_t word)
{
    for (unsigned index = 0; index < self->aliases_count; index++)
        if (bytes_equal (self->aliases[index], word))
            return true;
    return false;
}

//  Skips `name = KEYS[1]` if a new statement follows it, and notes the name.
static void
s_scan_local (scanner_t *self)
{
    bytes_t rest = self->rest, name = s_next (&rest);
    if (!s_accept (&rest, "=") || !s_accept (&rest, "KEYS") || !s_accept_index (&rest))
        return;
    bytes_t following = rest;
    bool is_new = !s_is_alias (self, name);
    if (!s_accept (&following, "; local if for return redis")
        || (is_new && self->aliases_count == S_ALIASES_MAX))
        return;
    if (is_new)
        self->aliases[self->aliases_count++] = name;
    self->rest = rest;
}

//  Checks what follows the word `redis`.
static bool
s_scan_call (scanner_t *self)
{
    bytes_t *rest = &self->rest;
    if (!s_accept (rest, "."))
        return false;
    if (s_accept (rest, "error_reply status_reply replicate_commands"))
        return true;
    if (!s_accept (rest, "call pcall") || !s_accept (rest, "(") || !s_accept (rest, "' \""))
        return false;
    const command_t *command = command_find (s_next (rest));
    if (!command || !s_accept (rest, "' \""))
        return false;
    if (command->flags & COMMAND_STATELESS)
        return s_accept (rest, ")");
    return command->first == 1 && command->last == 1
           && !(command->flags & (COMMAND_MOVABLEKEYS | COMMAND_PUBSUB)) && s_accept (rest, ",")
           && (s_accept (rest, "KEYS") ? s_accept_index (rest) : s_is_alias (self, s_next (rest)))
           && s_accept (rest, ", )");
}

static bool
s_scan (scanner_t *self, bytes_t text)
{
    self->rest = text;
    for (bytes_t token = s_next (&self->rest); token.size; token = s_next (&self->rest)) {
        if (s_is_alias (self, token) || s_is_one_of (token, "KEYS server _G getfenv setfenv load loadstring")
            || (bytes_is (token, "redis") && !s_scan_call (self)))
            return false;
        if (bytes_is (token, "local"))
            s_scan_local (self);
    }
    return true;
}

//  The second pass finds uses of an alias that precede its declaration.
bool
script_is_confined (bytes_t text)
{
    scanner_t self = { .aliases_count = 0 };
    return text.size <= S_TEXT_MAX && s_scan (&self, text)
           && (self.aliases_count == 0 || s_scan (&self, text));
}

//  Looks at each `call(`, which also finds `pcall` and aliases such as `rcall`.
bool
script_seems_read_only (bytes_t text)
{
    static const char call[] = "call(";
    bool has_call = false;
    for (const uint8_t *found; (found = memmem (text.data, text.size, call, sizeof call - 1));
         has_call = true) {
        text = bytes_after (text, (size_t) (found - text.data) + sizeof call - 1);
        const uint8_t *end = text.size ? memchr (text.data + 1, text.data[0], text.size - 1) : NULL;
        const command_t *command = end ? command_find (
                                       bytes_of (text.data + 1, (size_t) (end - text.data) - 1))
                                       : NULL;
        if (!command || command->flags & (COMMAND_WRITE | COMMAND_MAY_WRITE))
            return false;
    }
    return has_call;
}

bool
script_may_add (bytes_t text)
{
    static const char call[] = "call";
    for (const uint8_t *found; (found = memmem (text.data, text.size, call, sizeof call - 1));) {
        text = bytes_after (text, (size_t) (found - text.data) + sizeof call - 1);
        if (!s_accept (&text, "(") || !s_accept (&text, "' \""))
            return true;
        const command_t *command = command_find (s_next (&text));
        if (!command || command_may_add (command) || !s_accept (&text, "' \"") || !s_accept (&text, ", )"))
            return true;
    }
    return false;
}
