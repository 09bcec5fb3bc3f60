//  script: see script.h.
//  SPDX-License-Identifier: MPL-2.0
#include "script.h"

#define S_TEXT_MAX 8192  // Longer scripts are not examined; the known ones are shorter
#define S_PLAIN_MAX 1024 // After normalisation

static const script_t s_scripts[] = {
#define SCRIPT(name, check, change, answer, text)                                                            \
    { name, SCRIPT_##check, SCRIPT_##change, SCRIPT_##answer, text },
#include "script.def"
#undef SCRIPT
};

static bool
s_is_space (uint8_t letter)
{
    return letter == ' ' || (letter >= '\t' && letter <= '\r') || letter == ';';
}

static bool
s_is_word (uint8_t letter)
{
    return (letter >= 'a' && letter <= 'z') || (letter >= '0' && letter <= '9') || letter == '_';
}

//  Skips a Lua comment: to the end of the line, or "--[[ ]]".
static size_t
s_pass (bytes_t text, size_t at)
{
    if (at + 3 < text.size && text.data[at + 2] == '[' && text.data[at + 3] == '[') {
        for (at += 4; at + 1 < text.size; at++)
            if (text.data[at] == ']' && text.data[at + 1] == ']')
                return at + 2;
        return text.size;
    }
    while (at < text.size && text.data[at] != '\n')
        at++;
    return at;
}

//  Normalises the script: lower case, and spaces only where they separate words. False: too long.
static bool
s_plain (bytes_t text, uint8_t plain[S_PLAIN_MAX], size_t *size)
{
    bool space = false;
    *size = 0;
    for (size_t at = 0; at < text.size;) {
        uint8_t letter = text.data[at];
        if (s_is_space (letter)) {
            space = true;
            at++;
            continue;
        }
        if (letter == '-' && at + 1 < text.size && text.data[at + 1] == '-') {
            at = s_pass (text, at);
            space = true;
            continue;
        }
        letter = letter == '\'' ? '"' : letter >= 'A' && letter <= 'Z' ? (uint8_t) (letter + 32) : letter;
        if (*size + 2 > S_PLAIN_MAX)
            return false;
        if (space && *size && s_is_word (plain[*size - 1]) && s_is_word (letter))
            plain[(*size)++] = ' ';
        plain[(*size)++] = letter;
        space = false;
        at++;
    }
    return true;
}

const script_t *
script_find (bytes_t text)
{
    uint8_t plain[S_PLAIN_MAX], own[S_PLAIN_MAX];
    size_t size, own_size;
    if (text.size > S_TEXT_MAX || !s_plain (text, plain, &size))
        return NULL;
    for (size_t at = 0; at < sizeof s_scripts / sizeof s_scripts[0]; at++)
        if (s_plain (bytes_str (s_scripts[at].text), own, &own_size)
            && bytes_equal (bytes_of (plain, size), bytes_of (own, own_size)))
            return &s_scripts[at];
    return NULL;
}
