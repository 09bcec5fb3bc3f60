//  queue_keys: see queue_keys.h.
//  SPDX-License-Identifier: MPL-2.0
#include "queue_keys.h"

static bool
s_has_hash_tag (bytes_t key)
{
    const uint8_t *open = memchr (key.data, '{', key.size);
    const uint8_t *close = open ? memchr (open, '}', (size_t) (key.data + key.size - open)) : NULL;
    return close && close > open + 1;
}

bool
queue_key_with (bytes_t queue, const char *suffix, buf_t *out)
{
    if (queue.size == 0)
        return false;
    bool has_tag = s_has_hash_tag (queue);
    buf_reset (out);
    if (!has_tag)
        buf_add_text (out, "{");
    buf_add (out, queue.data, queue.size);
    buf_add_text (out, has_tag ? ":" : "}.");
    buf_add_text (out, suffix);
    return has_tag || !memchr (queue.data, '}', queue.size);
}

bytes_t
queue_key_of_schedule (bytes_t key)
{
    size_t suffix = strlen (QUEUE_SCHEDULE);
    if (key.size <= suffix + strlen ("{}.")
        || !bytes_is (bytes_after (key, key.size - suffix), QUEUE_SCHEDULE))
        return key;
    size_t separator = key.size - suffix - 1;
    return key.data[separator] == ':' ? bytes_of (key.data, separator)
                                      : bytes_of (key.data + 1, separator - 2);
}
