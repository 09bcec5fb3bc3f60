//  script_text: see script_text.h.
//  SPDX-License-Identifier: MPL-2.0
#include "script_text.h"

#include <sodium.h>

#include "base/mem.h"
#include "base/hash.h"
#include "confinement.h"

//  Scripts that some clients call by SHA-1 without loading them: RedisCluster of redis-py 4 loads them only
//  on some members. Each begins with S_TOKEN.
#define S_TOKEN                                                                                              \
    "\n        local token = redis.call('get', KEYS[1])\n        if not token or token ~= ARGV[1] then\n"    \
    "            return 0\n        end\n"

static const struct {
    const char *id, *text;
} s_unsent[] = {
    { "c3f8721cbb97f72bc19e972846bd7aaf91901658",
      S_TOKEN "        redis.call('del', KEYS[1])\n        return 1\n    " },
    { "a4e8783852e6b949f9ef3a97212805108459a890", S_TOKEN
      "        local expiration = redis.call('pttl', KEYS[1])\n        if not expiration then\n"
      "            expiration = 0\n        end\n        if expiration < 0 then\n            return 0\n"
      "        end\n\n        local newttl = ARGV[2]\n        if ARGV[3] == \"0\" then\n"
      "            newttl = ARGV[2] + expiration\n        end\n"
      "        redis.call('pexpire', KEYS[1], newttl)\n        return 1\n    " },
    { "1cac51482acf5858da00f6d685d68f886cd6b6b2",
      S_TOKEN "        redis.call('pexpire', KEYS[1], ARGV[2])\n        return 1\n    " },
};

void
script_id (bytes_t text, char id[SCRIPT_ID_SIZE + 1])
{
    uint8_t digest[SHA1_SIZE];
    sha1 (text, digest);
    sodium_bin2hex (id, SCRIPT_ID_SIZE + 1, digest, sizeof digest);
}

static bool
s_fail (buf_t *why, const char *text, bytes_t word)
{
    buf_add_text (why, text);
    buf_add (why, word.data, word.size);
    return false;
}

static bool
s_read_flags (bytes_t flags, bool *reads, buf_t *why)
{
    static const char *const known[] = { "no-writes", "allow-oom", "allow-stale", "no-cluster",
                                         "allow-cross-slot-keys" };
    while (flags.size) {
        bytes_t flag = bytes_cut (&flags, ',');
        size_t at = 0;
        while (at < sizeof known / sizeof known[0] && !bytes_equal (flag, bytes_str (known[at])))
            at++;
        if (at == sizeof known / sizeof known[0])
            return s_fail (why, "ERR Unexpected flag in script shebang: ", flag);
        *reads = *reads || at == 0;
    }
    return true;
}

bool
script_body (bytes_t text, bytes_t *body, bool *reads, buf_t *why)
{
    *body = text;
    *reads = false;
    if (text.size < 2 || memcmp (text.data, "#!", 2) != 0)
        return true;
    bytes_t line = bytes_cut (body, '\n');
    if (line.size == text.size)
        return s_fail (why, "ERR Invalid script shebang", bytes_of (NULL, 0));
    *body = bytes_of (text.data + line.size, text.size - line.size);
    bytes_t word = bytes_cut (&line, ' ');
    if (!bytes_equal (word, bytes_str ("#!lua")))
        return s_fail (why, "ERR Unexpected engine in script shebang: ", word);
    while (line.size) {
        word = bytes_cut (&line, ' ');
        if (word.size >= 6 && memcmp (word.data, "flags=", 6) == 0) {
            if (!s_read_flags (bytes_of (word.data + 6, word.size - 6), reads, why))
                return false;
        } else if (word.size)
            return s_fail (why, "ERR Unknown lua shebang option: ", word);
    }
    return true;
}

static unsigned
s_group (const char *id)
{
    return (unsigned) (hash_mix (bytes_load8 ((const uint8_t *) id)) % SCRIPT_GROUPS);
}

static const script_text_t *
s_find (const script_texts_t *self, const char *id)
{
    const script_text_t *group = self->texts[s_group (id)];
    for (unsigned place = 0; place < SCRIPT_PLACES; place++)
        if (group[place].data && memcmp (group[place].id, id, SCRIPT_ID_SIZE) == 0)
            return &group[place];
    return NULL;
}

bool
script_texts_recognize (const script_texts_t *self, bytes_t text, char id[SCRIPT_ID_SIZE + 1])
{
    const script_text_t *found = self->by_text[hash_bytes (text) % SCRIPT_GROUPS];
    if (!found || !bytes_equal (bytes_of (found->data, found->size), text))
        return false;
    memcpy (id, found->id, sizeof found->id);
    return true;
}

bool
script_texts_is_confined (const script_texts_t *self, const char *id)
{
    const script_text_t *found = s_find (self, id);
    return found && found->is_confined;
}

void
script_texts_clear (script_texts_t *self)
{
    for (unsigned group = 0; group < SCRIPT_GROUPS; group++)
        for (unsigned place = 0; place < SCRIPT_PLACES; place++)
            mem_free (self->texts[group][place].data);
    memset (self, 0, sizeof *self);
}

void
script_texts_add (script_texts_t *self, bytes_t text, const char *id)
{
    const script_text_t **recent = &self->by_text[hash_bytes (text) % SCRIPT_GROUPS];
    *recent = s_find (self, id);
    if (*recent || text.size > SCRIPT_TEXTS_BYTES)
        return;
    if (self->bytes + text.size > SCRIPT_TEXTS_BYTES)
        script_texts_clear (self);
    uint8_t *data = mem_alloc (text.size + 1);
    if (!data)
        return;
    if (text.size)
        memcpy (data, text.data, text.size);
    unsigned group = s_group (id);
    script_text_t *place = &self->texts[group][self->next[group]];
    self->next[group] = (uint8_t) ((self->next[group] + 1) % SCRIPT_PLACES);
    self->count += !place->data;
    self->bytes += text.size;
    self->bytes -= place->data ? place->size : 0;
    mem_free (place->data);
    place->data = data;
    place->size = (uint32_t) text.size;
    memcpy (place->id, id, SCRIPT_ID_SIZE);
    place->is_confined = script_is_confined (text);
    *recent = place;
}

bool
script_texts_find (const script_texts_t *self, bytes_t id, bytes_t *text, char small[SCRIPT_ID_SIZE + 1])
{
    if (id.size != SCRIPT_ID_SIZE)
        return false;
    //  This loop has no early exit and works on a copy, so that the compiler can vectorize it.
    uint8_t letters[SCRIPT_ID_SIZE], invalid = 0;
    memcpy (letters, id.data, sizeof letters);
    for (unsigned at = 0; at < SCRIPT_ID_SIZE; at++) {
        uint8_t lower = letters[at] | 0x20;
        invalid |= (uint8_t) (((uint8_t) (letters[at] - '0') > 9) & ((uint8_t) (lower - 'a') > 5));
        letters[at] = lower;
    }
    if (invalid)
        return false;
    memcpy (small, letters, sizeof letters);
    small[SCRIPT_ID_SIZE] = 0;
    const script_text_t *found = s_find (self, small);
    if (found) {
        *text = bytes_of (found->data, found->size);
        return true;
    }
    for (size_t at = 0; at < sizeof s_unsent / sizeof s_unsent[0]; at++)
        if (strcmp (s_unsent[at].id, small) == 0) {
            *text = bytes_str (s_unsent[at].text);
            return true;
        }
    return false;
}
