//  log_entry: see log_entry.h.
//  SPDX-License-Identifier: MPL-2.0
#include "log_entry.h"

#include "base/string_patch.h"
#include "data/tree/pages.h"

static void
s_put64 (buf_t *out, uint64_t number)
{
    buf_add (out, &number, sizeof number);
}

size_t
log_entry_begin (buf_t *out)
{
    size_t begin = out->size;
    s_put64 (out, 0); // Placeholders for size and session offset
    return begin;
}

static void
s_add_change (buf_t *out, const uint8_t head[4], bytes_t map, bytes_t key, bytes_t first, bytes_t second,
              uint64_t left)
{
    const uint32_t sizes[] = { (uint32_t) key.size, (uint32_t) (first.size + second.size) };
    uint8_t fixed[LOG_ENTRY_CHANGE_HEAD];
    memcpy (fixed, head, 4);
    memcpy (fixed + 4, sizes, sizeof sizes);
    memcpy (fixed + 4 + sizeof sizes, &left, sizeof left);
    buf_add (out, fixed, sizeof fixed);
    buf_add (out, map.data, map.size);
    buf_add (out, key.data, key.size);
    buf_add (out, first.data, first.size);
    buf_add (out, second.data, second.size);
}

void
log_entry_change (buf_t *out, change_kind_t kind, bytes_t map, bytes_t key, bytes_t first, bytes_t second,
                  uint64_t left)
{
    uint8_t head[4] = { (uint8_t) kind, (uint8_t) map.size, REMOVAL_DELETED, 0 };
    s_add_change (out, head, map, key, first, second, left);
}

void
log_entry_cause (buf_t *out, size_t at, uint8_t cause)
{
    if (!out->failed)
        out->data[at + 3] = cause;
}

void
log_entry_set_type (buf_t *out, size_t at, unsigned type)
{
    if (!out->failed)
        out->data[at + 2] = (uint8_t) type;
}

void
log_entry_set_watched (buf_t *out, size_t at)
{
    if (!out->failed)
        out->data[at] |= LOG_ENTRY_WATCHED;
}

void
log_entry_remove (buf_t *out, bytes_t map, bytes_t key, removal_t reason)
{
    uint8_t head[4] = { CHANGE_REMOVE, (uint8_t) map.size, (uint8_t) reason, 0 };
    bytes_t none = bytes_of (NULL, 0);
    s_add_change (out, head, map, key, none, none, 0);
}

void
log_entry_lock (buf_t *out, const lock_change_t *change)
{
    uint8_t value[LOCK_VALUE_MAX];
    size_t size = lock_change_encode (change, value);
    log_entry_change (out, (change_kind_t) (CHANGE_LOCK + (int) change->kind), change->map, change->key,
                      bytes_of (value, size), bytes_of (NULL, 0), change->left);
}

bool
log_entry_lock_change (const change_t *change, lock_change_t *lock)
{
    if (change->kind < CHANGE_LOCK || change->kind >= CHANGE_LIMIT)
        return false;
    lock->kind = (lock_kind_t) (change->kind - CHANGE_LOCK);
    lock->map = change->map;
    lock->key = change->key;
    lock->left = change->left;
    return lock_change_decode (change->value, lock);
}

void
log_entry_session (buf_t *out, size_t begin, const request_key_t *request, bytes_t result)
{
    uint32_t at = (uint32_t) (out->size - begin);
    if (!out->failed)
        memcpy (out->data + begin + 4, &at, sizeof at);
    buf_add (out, request, LOG_ENTRY_SESSION_HEAD); // dedup.c asserts that it has no padding
    buf_add (out, result.data, result.size);
}

void
log_entry_keep_result (buf_t *out, size_t begin)
{
    if (!out->failed)
        out->data[begin + LOG_ENTRY_HEAD - 1] |= LOG_ENTRY_WHOLE_RESULT >> 24;
}

void
log_entry_end (buf_t *out, size_t begin)
{
    uint32_t size = (uint32_t) (out->size - begin);
    if (!out->failed)
        memcpy (out->data + begin, &size, sizeof size);
}

//  Reads one change; false if it is incomplete.
static bool
s_change (const uint8_t **at, const uint8_t *end, change_t *change)
{
    const uint8_t *head = *at;
    if (end - head < LOG_ENTRY_CHANGE_HEAD)
        return false;
    change->kind = (change_kind_t) (head[0] & ~LOG_ENTRY_WATCHED);
    change->watched = head[0] & LOG_ENTRY_WATCHED;
    bool stores = change->kind == CHANGE_PUT || change->kind == CHANGE_PATCH;
    change->reason = stores ? REMOVAL_DELETED : (removal_t) head[2];
    change->type = stores ? head[2] : 0;
    change->cause = head[3];
    size_t map = head[1], key = bytes_load4 (head + 4), value = bytes_load4 (head + 8);
    change->left = bytes_load8 (head + 12);
    if (change->kind < CHANGE_PUT || change->kind > CHANGE_OUTCOME
        || (change->kind >= CHANGE_LIMIT && change->kind < CHANGE_RESTORE)
        || head[2] > (change->kind == CHANGE_REMOVE ? REMOVAL_EVICTED
                      : stores                      ? COLLECTION_STREAM
                                                    : 0)
        || map + key + value > (size_t) (end - head - LOG_ENTRY_CHANGE_HEAD))
        return false;
    head += LOG_ENTRY_CHANGE_HEAD;
    change->map = bytes_of (head, map);
    change->key = bytes_of (head + map, key);
    change->value = bytes_of (head + map + key, value);
    *at = head + map + key + value;
    if (change->kind == CHANGE_OUTCOME)
        return value == LOG_ENTRY_SESSION_HEAD;
    if (change->kind == CHANGE_STRING_PATCH)
        return string_patch_is_valid (change->value);
    lock_change_t lock;
    return change->kind < CHANGE_LOCK || change->kind >= CHANGE_RESTORE
           || log_entry_lock_change (change, &lock);
}

bool
log_entry_reopen (bytes_t bytes, log_entry_t *decoded)
{
    if (bytes.size < LOG_ENTRY_HEAD)
        return false;
    uint32_t size = bytes_load4 (bytes.data), session_at = bytes_load4 (bytes.data + 4);
    decoded->whole_result = session_at & LOG_ENTRY_WHOLE_RESULT;
    session_at &= ~LOG_ENTRY_WHOLE_RESULT;
    if (size < LOG_ENTRY_HEAD || size > bytes.size)
        return false;
    if (session_at
        && (session_at < LOG_ENTRY_HEAD || session_at > size || size - session_at < LOG_ENTRY_SESSION_HEAD))
        return false;
    decoded->entry = bytes_of (bytes.data, size);
    decoded->at = bytes.data + LOG_ENTRY_HEAD;
    decoded->end = bytes.data + (session_at ? session_at : size);
    decoded->has_session = session_at != 0;
    if (session_at) {
        const uint8_t *at = bytes.data + session_at;
        memcpy (decoded->request.session, at, SESSION_SIZE);
        decoded->request.id = bytes_load8 (at + SESSION_SIZE);
        decoded->request.ack = bytes_load8 (at + SESSION_SIZE + 8);
        decoded->result = bytes_of (at + LOG_ENTRY_SESSION_HEAD, size - session_at - LOG_ENTRY_SESSION_HEAD);
    }
    return true;
}

bool
log_entry_open (bytes_t bytes, log_entry_t *decoded)
{
    if (!log_entry_reopen (bytes, decoded))
        return false;
    const uint8_t *at = decoded->at;
    change_t change;
    while (at < decoded->end)
        if (!s_change (&at, decoded->end, &change))
            return false;
    return true;
}

bool
log_entry_next (log_entry_t *decoded, change_t *change)
{
    return decoded->at < decoded->end && s_change (&decoded->at, decoded->end, change);
}

//  It stands in front of the map's name.
void
log_entry_set_left (uint8_t *entry, const change_t *change, uint64_t left)
{
    memcpy (entry + (change->map.data - entry) - sizeof left, &left, sizeof left);
}

void
log_entry_age (uint8_t *entry, uint64_t passed)
{
    uint32_t size = bytes_load4 (entry), session_at = bytes_load4 (entry + 4) & ~LOG_ENTRY_WHOLE_RESULT;
    const uint8_t *end = entry + (session_at ? session_at : size), *next = entry + LOG_ENTRY_HEAD;
    change_t change;
    while (next < end && s_change (&next, end, &change))
        if (change.kind == CHANGE_RESTORE)
            log_entry_set_left (entry, &change, change.left + passed);
        else if (change_sets_ttl (change.kind) && change.left)
            log_entry_set_left (entry, &change, change.left > passed ? change.left - passed : 1);
}

//  A lock's lease counts too, because a replica that catches up late gets only what is left of it.
static bool
s_has_ttl (const change_t *change)
{
    bool sets_lease = change->kind == CHANGE_LOCK + LOCK_GRANTED || change->kind == CHANGE_LOCK + LOCK_LEASED;
    return change->kind == CHANGE_RESTORE || ((change_sets_ttl (change->kind) || sets_lease) && change->left);
}

//  Everything but `left` stands at the same places.
bool
log_entry_agrees (bytes_t one, bytes_t other)
{
    log_entry_t own, theirs;
    change_t change, changed;
    const uint8_t *from = one.data;
    if (one.size != other.size || !log_entry_open (one, &own) || !log_entry_open (other, &theirs))
        return false;
    while (log_entry_next (&own, &change) && log_entry_next (&theirs, &changed)) {
        const uint8_t *left = change.map.data - sizeof change.left;
        if (change.left != changed.left && !(s_has_ttl (&change) && s_has_ttl (&changed)))
            return false;
        if (memcmp (from, other.data + (from - one.data), (size_t) (left - from)) != 0)
            return false;
        from = change.map.data;
    }
    return memcmp (from, other.data + (from - one.data), (size_t) (one.data + one.size - from)) == 0;
}
