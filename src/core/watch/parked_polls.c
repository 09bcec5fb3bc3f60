//  parked_polls: see parked_polls.h.
//  SPDX-License-Identifier: MPL-2.0
#include "parked_polls.h"

#include "base/mem.h"

//  A group is never empty, and its first poll tells its map and filter.
typedef struct poll_group {
    hash_link_t link;
    TAILQ_HEAD (, parked_poll) polls;
} poll_group_t;

typedef struct {
    size_t length, groups;
} s_prefix_t;

void
parked_polls_init (parked_polls_t *self, const hash_secret_t *secret)
{
    *self = (parked_polls_t) { .secret = secret };
    TAILQ_INIT (&self->due);
}

void
parked_polls_clear (parked_polls_t *self)
{
    while (parked_polls_first (self))
        parked_polls_wake (self, parked_polls_first (self));
    for (parked_poll_t *poll = TAILQ_FIRST (&self->due), *next; poll; poll = next) {
        next = TAILQ_NEXT (poll, link);
        parked_polls_remove (self, poll);
    }
    hash_table_clear (&self->groups, NULL);
    buf_clear (&self->prefixes);
    mem_free (self->timeouts.timers);
}

static uint64_t
s_hash (const parked_polls_t *self, uint64_t map_hash, const watch_filter_t *filter)
{
    return hash_key (self->secret, filter->key) ^ hash_mix (map_hash + filter->scope);
}

static poll_group_t *
s_find_group (const parked_polls_t *self, bytes_t map, uint64_t map_hash, const watch_filter_t *filter)
{
    for (hash_link_t *link = hash_table_find (&self->groups, s_hash (self, map_hash, filter)); link;
         link = hash_table_next (link)) {
        const parked_poll_t *poll = TAILQ_FIRST (&((poll_group_t *) link)->polls);
        if (poll->request.filter.scope == filter->scope && bytes_equal (poll->request.filter.key, filter->key)
            && bytes_equal (poll->map, map))
            return (poll_group_t *) link;
    }
    return NULL;
}

static s_prefix_t *
s_prefixes (const parked_polls_t *self, size_t *count)
{
    *count = self->prefixes.size / sizeof (s_prefix_t);
    return (s_prefix_t *) (void *) self->prefixes.data;
}

//  Counts a group that is added or removed. Space for another length must be reserved.
static void
s_count_group (parked_polls_t *self, const watch_filter_t *filter, bool added)
{
    size_t count, at = 0;
    s_prefix_t *prefixes = s_prefixes (self, &count);
    if (filter->scope == WATCH_KEY) {
        self->key_groups += added ? 1 : UINT32_MAX;
        return;
    }
    while (at < count && prefixes[at].length != filter->key.size)
        at++;
    if (at == count)
        buf_add (&self->prefixes, &(s_prefix_t) { filter->key.size, 1 }, sizeof (s_prefix_t));
    else if (added)
        prefixes[at].groups++;
    else if (--prefixes[at].groups == 0) {
        prefixes[at] = prefixes[count - 1];
        self->prefixes.size -= sizeof (s_prefix_t);
    }
}

static poll_group_t *
s_open_group (parked_polls_t *self, bytes_t map, const watch_filter_t *filter)
{
    uint64_t map_hash = hash_bytes (map);
    poll_group_t *group = s_find_group (self, map, map_hash, filter);
    if (group)
        return group;
    bool reserved = hash_table_reserve (&self->groups) && buf_reserve (&self->prefixes, sizeof (s_prefix_t));
    self->prefixes.failed = false;
    group = reserved ? mem_alloc (sizeof *group) : NULL;
    if (!group)
        return NULL;
    group->link = (hash_link_t) { .hash = s_hash (self, map_hash, filter) };
    TAILQ_INIT (&group->polls);
    hash_table_add (&self->groups, &group->link);
    s_count_group (self, filter, true);
    return group;
}

parked_poll_t *
parked_polls_add (parked_polls_t *self, bytes_t map, const watch_poll_t *request, lock_waiter_t *envelope,
                  uint64_t until)
{
    bytes_t key = request->filter.key;
    size_t spans = request->count * sizeof (watch_span_t);
    size_t size = sizeof (parked_poll_t) + spans + request->count + map.size + key.size;
    if (self->bytes + size > PARKED_POLLS_BYTES_MAX
        || !timer_heap_reserve (&self->timeouts, self->timeouts.count + 1))
        return NULL;
    parked_poll_t *poll = mem_alloc (size);
    poll_group_t *group = poll ? s_open_group (self, map, &request->filter) : NULL;
    if (!group) {
        mem_free (poll);
        return NULL;
    }
    *poll = (parked_poll_t) { .group = group, .envelope = envelope, .size = size, .request = *request };
    poll->advanced = memset ((uint8_t *) poll->spans + spans, 0, request->count);
    uint8_t *names = (uint8_t *) poll->advanced + request->count;
    memcpy (poll->spans, request->spans, spans);
    memcpy (names, map.data, map.size);
    if (key.size)
        memcpy (names + map.size, key.data, key.size);
    poll->request.spans = poll->spans;
    poll->map = bytes_of (names, map.size);
    poll->request.filter.key = bytes_of (names + map.size, key.size);
    TAILQ_INSERT_TAIL (&group->polls, poll, link);
    timer_heap_set (&self->timeouts, &poll->timeout, until);
    self->bytes += size;
    return poll;
}

parked_poll_t *
parked_polls_match (const parked_polls_t *self, bytes_t map, bytes_t key)
{
    size_t count;
    const s_prefix_t *prefixes = s_prefixes (self, &count);
    uint64_t map_hash = hash_bytes (map);
    const poll_group_t *group = self->key_groups
                                    ? s_find_group (self, map, map_hash, &(watch_filter_t) { WATCH_KEY, key })
                                    : NULL;
    for (size_t at = 0; !group && at < count; at++) {
        watch_filter_t filter = { WATCH_PREFIX, bytes_of (key.data, prefixes[at].length) };
        if (filter.key.size <= key.size)
            group = s_find_group (self, map, map_hash, &filter);
    }
    return group ? TAILQ_FIRST (&group->polls) : NULL;
}

void
parked_polls_wake (parked_polls_t *self, parked_poll_t *poll)
{
    poll_group_t *group = poll->group;
    TAILQ_REMOVE (&group->polls, poll, link);
    if (TAILQ_EMPTY (&group->polls)) {
        s_count_group (self, &poll->request.filter, false);
        hash_table_remove (&self->groups, &group->link);
        mem_free (group);
    }
    poll->group = NULL;
    timer_heap_unset (&self->timeouts, &poll->timeout);
    TAILQ_INSERT_TAIL (&self->due, poll, link);
}

void
parked_polls_remove (parked_polls_t *self, parked_poll_t *poll)
{
    TAILQ_REMOVE (&self->due, poll, link);
    lock_waiters_destroy (&self->envelopes, &poll->envelope);
    self->bytes -= poll->size;
    mem_free (poll);
}
