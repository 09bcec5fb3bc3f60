//  followed_maps: see followed_maps.h.
//  SPDX-License-Identifier: MPL-2.0
#include "followed_maps.h"

#include <stdlib.h>

#include "limits_impl.h"

#define S_SHARE 20
#define S_REVIEW_MS 50
#define S_STORES_PER_MS 200 // With very many watched maps, reviews become less frequent
#define S_ABSENCE_MS 600000 // The protection outlasts the restart of a map's only follower
#define S_SHORT_REVIEWS 3   // By then, every actor has measured what it could evict
#define S_UNLIMITED (UINT64_C (1) << 62)

typedef struct {
    uint64_t order; // Must be first, for sorting
    map_t *map;
    room_t size;
    bool deserves_hints;
} s_followed_t;

//  Polls are not replicated, so a new primary assumes that its predecessor served one at the last moment.
static bool
s_is_followed (storage_t *storage, bytes_t name, uint64_t now, bool *deserves_hints)
{
    bool is_followed = false;
    for (uint32_t local = 0; local < storage->local_partitions && !*deserves_hints; local++) {
        const map_history_t *history = histories_find (&storage->histories, name, local);
        if (!history)
            continue;
        is_followed |= now < history->polled_at + S_ABSENCE_MS
                       || now < storage->partitions[local].primary.since + S_ABSENCE_MS;
        *deserves_hints = now < history->followed_until;
    }
    return is_followed;
}

//  Renews a hint only shortly before it ends, because each occurrence is logged.
static void
s_hint (storage_t *storage, finding_kind_t kind, const map_t *map, uint64_t now)
{
    if (!alarm_is_on (&storage->alarms.list[kind - ALARM_FIRST], now + ALARM_SAY_MS))
        alarms_raise (&storage->alarms, kind, 0, 0, map_name (map), now);
}

//  Ends a hint as soon as the operator has followed its advice, which also makes way for another map's.
static void
s_end_hint_if_resolved (storage_t *storage, finding_kind_t kind, uint64_t now)
{
    alarm_t *alarm = &storage->alarms.list[kind - ALARM_FIRST];
    if (!alarm_is_on (alarm, now))
        return;
    const map_t *map = map_find (storage, bytes_str (alarm->map));
    if (!map)
        return;
    const eviction_t *eviction = map->eviction ? map->eviction : &storage->limits->eviction;
    if (kind == FINDING_FOLLOWED_IDLE ? map->idle == 0 : eviction->policy == MAP_POLICY_NONE) {
        alarm->at = 0;
        storage->alarms.changed = true;
    }
}

//  Lists the followed maps with the smallest first.
static void
s_list (storage_t *storage, buf_t *list, uint64_t now)
{
    for (uint32_t at = 0; at < storage->histories.maps.count; at++) {
        bytes_t name = histories_map_at (&storage->histories, at);
        s_followed_t item = { .map = map_find (storage, name) };
        if (!item.map || !s_is_followed (storage, name, now, &item.deserves_hints))
            continue;
        if (item.deserves_hints && item.map->idle)
            s_hint (storage, FINDING_FOLLOWED_IDLE, item.map, now);
        item.size = footprint_of_map (storage, item.map);
        item.order = limits_node (storage)->bytes.account.share ? item.size.bytes : item.size.entries;
        buf_add (list, &item, sizeof item);
    }
    if (list->size)
        qsort (list->data, list->size / sizeof (s_followed_t), sizeof (s_followed_t), bytes_compare8);
}

static budget_pair_t *
s_budgets (const storage_t *storage)
{
    return storage->config.budgets ? budgets_node (storage->config.budgets) : NULL;
}

//  With `whole`, these two concern only the maps that fit completely.
static room_t
s_claimed_by_others (const storage_t *storage, bool whole)
{
    const followed_maps_t *self = &storage->limits->followed;
    const budget_pair_t *node = s_budgets (storage);
    if (!node)
        return (room_t) { 0, 0 };
    return whole ? (room_t) { .entries = node->entries.followed_whole - self->claimed_whole.entries,
                              .bytes = node->bytes.followed_whole - self->claimed_whole.bytes }
                 : (room_t) { .entries = node->entries.followed - self->claimed.entries,
                              .bytes = node->bytes.followed - self->claimed.bytes };
}

static void
s_claim (storage_t *storage, room_t room, bool whole)
{
    followed_maps_t *self = &storage->limits->followed;
    room_t *claimed = whole ? &self->claimed_whole : &self->claimed;
    budget_pair_t *node = s_budgets (storage);
    if (node) {
        atomic_fetch_add (whole ? &node->entries.followed_whole : &node->entries.followed,
                          room.entries - claimed->entries);
        atomic_fetch_add (whole ? &node->bytes.followed_whole : &node->bytes.followed,
                          room.bytes - claimed->bytes);
    }
    *claimed = room;
}

//  An actor can always have its equal share, and beyond that whatever the others leave.
static uint64_t
s_available (const account_t *account, uint64_t claimed_by_others)
{
    if (!account->share)
        return S_UNLIMITED;
    uint64_t whole = account_limit (account) / S_SHARE, equal = account->share / S_SHARE;
    uint64_t left = whole - sooner (whole, claimed_by_others);
    return left > equal ? left : equal;
}

//  `size` includes backups and the nodes of collections, but an allowance is compared with the map's tally,
//  which does not.
static uint64_t
s_allowance (uint64_t tally, uint64_t size, uint64_t available)
{
    return size <= available ? tally + available - size
                             : (uint64_t) ((double) tally * (double) available / (double) size);
}

//  Returns true if the followed maps have to give up their protection.
static bool
s_are_last (storage_t *storage)
{
    followed_maps_t *self = &storage->limits->followed;
    bool is_short = (self->eviction_failed || self->short_reviews)
                    && footprint_node_evictable (storage)
                           <= s_claimed_by_others (storage, false).bytes + self->claimed.bytes;
    self->short_reviews = is_short ? (unsigned) sooner (self->short_reviews + 1, S_SHORT_REVIEWS) : 0;
    self->eviction_failed = false;
    return self->short_reviews == S_SHORT_REVIEWS;
}

//  Returns the room for the next map, after this actor has given `used` to smaller ones.
static room_t
s_room_left (const storage_t *storage, room_t used, bool whole)
{
    const room_t others = s_claimed_by_others (storage, whole);
    uint64_t entries = s_available (&limits_node (storage)->entries.account, others.entries);
    uint64_t bytes = s_available (&limits_node (storage)->bytes.account, others.bytes);
    return (room_t) { .entries = entries - sooner (entries, used.entries),
                      .bytes = bytes - sooner (bytes, used.bytes) };
}

//  A map that is too large anyway must not take the room of a small one that lives in another actor.
static void
s_share_out (storage_t *storage, bytes_t list, uint64_t now)
{
    followed_maps_t *self = &storage->limits->followed;
    room_t used = { 0, 0 }, used_whole = { 0, 0 };
    self->protects = !s_are_last (storage) && list.size;
    for (s_followed_t item; bytes_take (&list, &item, sizeof item);) {
        map_t *map = item.map;
        room_t left = s_room_left (storage, used, true);
        if (item.size.entries <= left.entries && item.size.bytes <= left.bytes) {
            used_whole.entries += item.size.entries;
            used_whole.bytes += item.size.bytes;
        } else {
            left = s_room_left (storage, used, false);
            if (item.deserves_hints)
                s_hint (storage, FINDING_FOLLOWED_LARGE, map, now);
        }
        if (self->protects) {
            map->allowance.entries = s_allowance (map->tally.entries, item.size.entries, left.entries);
            map->allowance.bytes = s_allowance (map->tally.used_bytes, item.size.bytes, left.bytes);
        }
        used.entries += sooner (left.entries, item.size.entries);
        used.bytes += sooner (left.bytes, item.size.bytes);
    }
    s_claim (storage, used, false);
    s_claim (storage, used_whole, true);
}

void
followed_maps_review (storage_t *storage, uint64_t now)
{
    struct limits *limits = storage->limits;
    followed_maps_t *self = &limits->followed;
    bool has_limit = limit_exists (&limits->eviction);
    bool is_needed = histories_were_used (&storage->histories) && (has_limit || limits->idle.shortest);
    if (now < self->due_at)
        return;
    s_end_hint_if_resolved (storage, FINDING_FOLLOWED_IDLE, now);
    s_end_hint_if_resolved (storage, FINDING_FOLLOWED_LARGE, now);
    if (!(is_needed || self->protects || self->claimed.bytes))
        return;
    self->due_at = now + S_REVIEW_MS + storage->histories.count / S_STORES_PER_MS;
    map_t *map;
    for (uint32_t number = 0; self->protects && (map = map_numbered (storage, number)); number++)
        map->allowance = (room_t) { 0, 0 };
    buf_t list = BUF_INIT;
    if (is_needed && storage->histories.count) {
        footprint_measure (storage, now);
        s_list (storage, &list, now);
    }
    s_share_out (storage, buf_bytes (&list), now);
    buf_clear (&list);
}
