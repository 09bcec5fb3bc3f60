//  audit: see audit.h.
//  SPDX-License-Identifier: MPL-2.0
#include "audit.h"

#include "base/hash.h"
#include "base/text/text.h"

//  Appends a word. The log escapes other characters, but a zero byte would hide the rest of the text.
static void
s_add (audit_action_t *action, bytes_t word)
{
    size_t size = strlen (action->text);
    if (size && size + 1 < AUDIT_TEXT_MAX)
        action->text[size++] = ' ';
    for (size_t at = 0; at < word.size && size + 1 < AUDIT_TEXT_MAX; at++)
        action->text[size++] = (char) (word.data[at] ? word.data[at] : '?');
    action->text[size] = 0;
    if (size + 1 == AUDIT_TEXT_MAX)
        memcpy (action->text + size - 3, "...", 4);
}

void
audit_describe_request (const request_t *request, audit_action_t *action)
{
    *action = (audit_action_t) { .scope = AUDIT_WHOLE };
    s_add (action, bytes_str (op_info (request->op)->name));
    if (request->op == OP_ADMIN) {
        mp_reader_t reader = mp_of (request->value.bytes);
        uint32_t count;
        bytes_t word;
        if (request->value.kind == VALUE_TREE && mp_array (&reader, &count))
            while (count-- && mp_bytes (&reader, &word))
                s_add (action, word);
        return;
    }
    bool chooses = request->op == OP_VERIFY && request->value.kind == VALUE_BYTES
                   && request->value.bytes.size > 5 && memcmp (request->value.bytes.data, "keep ", 5) == 0;
    if (chooses)
        s_add (action, request->value.bytes);
    else if (request->op != OP_BACKUP && request->op != OP_VERIFY) // These read all maps of a partition
        s_add (action, request->map);
    options_t options;
    const char *why;
    if (!request->options.size || !options_decode (request->options, &options, &why))
        options.given = 0;
    action->forwarded = options.given & (OPT_fwd | OPT_relayed);
    if (request->op == OP_REVOKE) {
        s_add (action, request->key);
        return;
    }
    if (request->op != OP_DESTROY) {
        action->scope = chooses ? AUDIT_WHOLE : AUDIT_CHUNK;
        return;
    }
    if (options.given & OPT_locks)
        s_add (action, bytes_str ("(with locks)"));
    if (options.given & OPT_partition) {
        action->scope = AUDIT_PARTITION;
        action->partition = options.partition;
    }
}

static bool
s_names_secret (bytes_t name)
{
    static const char *const endings[] = { "pass", "password", "auth" };
    for (size_t at = 0; at < sizeof endings / sizeof endings[0]; at++) {
        bytes_t ending = bytes_str (endings[at]);
        if (name.size >= ending.size
            && text_same (bytes_of (name.data + name.size - ending.size, ending.size), ending))
            return true;
    }
    return false;
}

void
audit_describe_words (const bytes_t *words, size_t count, audit_action_t *action)
{
    *action = (audit_action_t) { .scope = AUDIT_WHOLE };
    bool settings = count && text_same (words[0], bytes_str ("CONFIG"));
    for (size_t at = 0; at < count && strlen (action->text) + 1 < AUDIT_TEXT_MAX; at++)
        s_add (action,
               settings && at && s_names_secret (words[at - 1]) ? bytes_str ("(redacted)") : words[at]);
}

bool
audit_is_new (audit_series_t *self, const audit_action_t *action, const char *user, bytes_t host,
              uint64_t now)
{
    if (action->scope == AUDIT_WHOLE)
        return true;
    const bytes_t parts[] = { bytes_of (user, strlen (user) + 1), host, bytes_str (action->text) };
    uint64_t hash = hash_sum (0, parts, sizeof parts / sizeof parts[0]);
    size_t at = hash % AUDIT_SERIES_MAX;
    //  The partition that was logged comes again only if the whole action is repeated
    bool repeated = action->scope == AUDIT_PARTITION && action->partition == self->slots[at].partition;
    if (self->slots[at].hash == hash && now < self->slots[at].until && !repeated)
        return false;
    self->slots[at].hash = hash;
    self->slots[at].partition = action->partition;
    self->slots[at].until = now + AUDIT_SERIES_MS;
    return true;
}
