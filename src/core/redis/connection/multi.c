//  multi: see multi.h.
//  SPDX-License-Identifier: MPL-2.0
#include "multi.h"

#include "base/text/args.h"
#include "base/mem.h"
#include "data/partition/intent.h"
#include "redis/protocol/resp_writer.h"
#include "protocol/feature.h"
#include "protocol/slot.h"
#include "route.h"

static const char s_cross[] = "CROSSSLOT Keys in request don't hash to the same slot";
static const char s_large[] = "ERR a transaction is larger than a value may be";

bool
multi_has_keys (const command_t *command)
{
    return (command->first || command->flags & COMMAND_MOVABLEKEYS) && !(command->flags & COMMAND_PUBSUB);
}

bool
multi_is_flush (const command_t *command)
{
    return command->flags & COMMAND_WRITE && !multi_has_keys (command);
}

bool
multi_selects (const queued_t *queued, uint32_t databases, uint32_t *database_p)
{
    int64_t number;
    if (queued->command->id != COMMAND_ID_SELECT || !word_int (queued->args[1], &number) || number < 0
        || number >= databases)
        return false;
    *database_p = (uint32_t) number;
    return true;
}

//  Checks the key's slot against the others. False: it differs.
static bool
s_take_slot (uint32_t *slot, bytes_t key)
{
    uint32_t own = slot_of_key (key) + 1;
    if (*slot && *slot != own)
        return false;
    *slot = own;
    return true;
}

//  Whether all keys of a command are in one slot, which is *slot unless that is 0.
static bool
s_take_all (uint32_t *slot, const bytes_t *args, const command_keys_t *keys)
{
    for (uint32_t at = 0; at < keys->count; at++)
        if (!s_take_slot (slot, args[command_key_at (keys, at)]))
            return false;
    return true;
}

const char *
multi_queue (multi_t *self, const command_t *command, const bytes_t *args, uint32_t count,
             const multi_limits_t *limits)
{
    command_keys_t keys = { 0 };
    uint32_t slot = self->slot;
    uint64_t bytes = 0, oversize = 0;
    if (multi_has_keys (command))
        command_keys (command, args, count, &keys);
    if (!limits->spread && !s_take_all (&slot, args, &keys))
        return s_cross;
    uint32_t records = keys.count ? keys.count : 1;
    if (self->records + (uint64_t) records > EXEC_RECORDS_LARGE)
        return MULTI_TOO_MANY;
    for (uint32_t at = 0; at < count; at++)
        if (args[at].size > limits->bytes_max)
            oversize += args[at].size;
        else
            bytes += args[at].size;
    size_t head = sizeof (queued_t) + count * sizeof (bytes_t);
    if (self->bytes + head + bytes > limits->bytes_max || self->oversize + oversize > limits->oversize_max)
        return s_large;
    queued_t *queued = mem_alloc (head + bytes + oversize + 1);
    if (!queued)
        return REDIS_OOM;
    *queued = (queued_t) { .command = command, .count = count };
    uint8_t *to = (uint8_t *) queued + head;
    for (uint32_t at = 0; at < count; at++) {
        queued->args[at] = bytes_of (to, args[at].size);
        if (args[at].size)
            memcpy (to, args[at].data, args[at].size);
        to += args[at].size;
    }
    if (self->last)
        self->last->next = queued;
    else
        self->first = queued;
    self->last = queued;
    self->slot = slot;
    self->count++;
    self->records += records;
    self->bytes += head + bytes;
    self->oversize += oversize;
    return NULL;
}

//  ------------------------------------------------------------------------------------------------
//  The order of commands
//
//  The commands with keys take effect together, in one *atomic step*, and the other commands between them run
//  afterwards. That is equivalent to the order of the queue unless one of those affects or observes keys.

bool
multi_is_atomic (const multi_t *self, const command_t *command)
{
    return multi_has_keys (command) || (self->has_atomic_flushes && multi_is_flush (command));
}

queued_t *
multi_end_of_step (const multi_t *self, queued_t *first)
{
    while (first && (self->has_atomic_flushes || !multi_is_flush (first->command)))
        first = first->next;
    return first;
}

static unsigned
s_command_obstacles (const queued_t *queued, const multi_t *multi)
{
    const command_t *command = queued->command;
    command_keys_t keys;
    uint32_t slot = 0;
    if (multi->oversize) // Only a sandbox can tell whether those arguments name stored values
        return OBSTACLE_OVERSIZE;
    if (command->flags & (COMMAND_REHEARSED | COMMAND_MOVABLEKEYS))
        return OBSTACLE_COMPUTES;
    if (!(command->flags & COMMAND_TOGETHER))
        return 0;
    command_keys (command, queued->args, queued->count, &keys);
    return s_take_all (&slot, queued->args, &keys) ? 0 : OBSTACLE_COMPUTES;
}

//  The commands that are affected by the atomic step.
typedef struct {
    queued_t *first;            // From here on, commands without keys are postponed
    const queued_t *last_write; // NULL: none
    const queued_t *last;       // The last command with keys. NULL: none
    bool sandboxed;
} s_step_t;

static bool
s_is_ordered_message (const queued_t *queued, const multi_t *multi)
{
    return multi->orders_messages && queued->command->rights == RIGHT_PUBLISH;
}

//  With watched keys, no command may run before they have been checked.
static s_step_t
s_survey (queued_t *first, const queued_t *end, bool watches, const multi_t *multi)
{
    s_step_t step = { .first = watches ? first : NULL };
    unsigned obstacles = 0;
    bool listed = false;
    for (queued_t *queued = first; queued != end; queued = queued->next) {
        listed = listed || (step.first && queued->command->flags & COMMAND_LISTS_KEYS);
        if (s_is_ordered_message (queued, multi)) {
            step.first = step.first ? step.first : queued;
            obstacles |= OBSTACLE_PUBLISHES;
        }
        if (!multi_is_atomic (multi, queued->command))
            continue;
        bool writes = queued->command->flags & (COMMAND_WRITE | COMMAND_MAY_WRITE);
        //  Only a sandbox can hide the default TTL of a key that has just been stored
        //  (storage/writes/entry_ttl.h).
        if (multi->has_default_ttl && step.last_write && command_sees_ttl (queued->command, queued->count))
            obstacles |= OBSTACLE_SEES_DEFAULT_TTL;
        if (listed && writes)
            obstacles |= OBSTACLE_LISTS_KEYS;
        obstacles |= s_command_obstacles (queued, multi);
        step.first = step.first ? step.first : queued;
        step.last = queued;
        step.last_write = writes ? queued : step.last_write;
    }
    step.sandboxed = route_choose (ROUTE_RECORDS, obstacles) != ROUTE_RECORDS;
    return step;
}

static const char *
s_order_fault (const s_step_t *step, const queued_t *queued, bool before_write)
{
    const command_t *command = queued->command;
    if (command->flags & COMMAND_LISTS_KEYS)
        return NULL;
    //  HELLO may authenticate too, and the sandbox replies in one protocol
    bool greets = command->id == COMMAND_ID_HELLO && queued->count > (step->sandboxed ? 1 : 2);
    if (greets || command->flags & COMMAND_CHANGES_USER
        || (before_write && (command->rights == RIGHT_READ || command->id == COMMAND_ID_CONFIG_SET)))
        return "cannot take effect at its place in the transaction; send it before MULTI or after EXEC";
    return NULL;
}

//  A flush takes no locks, so it can join the atomic step only if one log entry holds it all. Without other
//  commands on data it need not, and then also works with an AP map or a full disk. Returns a flush that
//  has to be refused, or NULL.
static const command_t *
s_place_flushes (multi_t *self, uint32_t partitions, uint32_t level)
{
    const command_t *flush = nullptr;
    bool uses_keys = self->watched_count > 0, has_several = false;
    for (const queued_t *queued = self->first; queued; queued = queued->next)
        if (multi_has_keys (queued->command) || queued->command->rights == RIGHT_READ)
            uses_keys = true;
        else if (multi_is_flush (queued->command)) {
            has_several = flush != nullptr;
            flush = queued->command;
        }
    self->has_atomic_flushes = (uses_keys || has_several) && partitions == 1 && level >= FEATURE_ATOMIC_FLUSH;
    return uses_keys && partitions > 1 ? flush : nullptr;
}

static const char *
s_plan_step (multi_t *self, queued_t *first, const queued_t *end, const command_t **culprit_p)
{
    bool watches = first == self->first && self->watched_count;
    s_step_t step = s_survey (first, end, watches, self);
    bool before_write = step.last_write != NULL;
    for (queued_t *queued = step.first; step.last && queued != step.last->next; queued = queued->next) {
        const command_t *command = queued->command;
        bool is_atomic = multi_is_atomic (self, command);
        const char *fault = is_atomic ? nullptr : s_order_fault (&step, queued, before_write);
        *culprit_p = command;
        if (fault)
            return fault;
        queued->sandboxed = step.sandboxed
                            && (is_atomic || command->flags & COMMAND_LISTS_KEYS
                                || command->group == COMMAND_GROUP_SCRIPTING);
        before_write = before_write && queued != step.last_write;
    }
    bool has_keys = step.last || watches;
    for (queued_t *queued = step.first; has_keys && queued != end; queued = queued->next)
        queued->sandboxed = queued->sandboxed || s_is_ordered_message (queued, self);
    return NULL;
}

const char *
multi_plan (multi_t *self, uint32_t partitions, uint32_t level, const command_t **culprit_p)
{
    if ((*culprit_p = s_place_flushes (self, partitions, level)))
        return "cannot be atomic together with commands on keys; send it before MULTI or after EXEC";
    const char *fault = nullptr;
    for (queued_t *first = self->first, *end; first && !fault; first = end ? end->next : nullptr) {
        end = multi_end_of_step (self, first);
        fault = s_plan_step (self, first, end, culprit_p);
    }
    return fault;
}

//  ------------------------------------------------------------------------------------------------
//  Watched keys

//  False: out of memory.
static bool
s_watch (multi_t *self, uint32_t database, bytes_t key)
{
    if (!mem_reserve (&self->watched, &self->watched_room, self->watched_count, sizeof (watched_t)))
        return false;
    watched_t watched = { .database = database };
    buf_add (&watched.key, key.data, key.size);
    if (watched.key.failed
        || !key_index_add (&self->watched_index, database, buf_bytes (&watched.key), self->watched_count)) {
        buf_clear (&watched.key);
        return false;
    }
    self->watched[self->watched_count++] = watched;
    self->bytes += key.size + sizeof (watched_t);
    return true;
}

static uint64_t
s_guard_hash (bytes_t key)
{
    return hash_bytes (key) | 1;
}

void
multi_note_failed_watch (multi_t *self, bytes_t key)
{
    if (!self->unguarded)
        self->unguarded = s_guard_hash (key);
}

const char *
multi_watch (multi_t *self, uint32_t database, const bytes_t *keys, uint32_t count,
             const multi_limits_t *limits)
{
    uint32_t slot = self->slot;
    uint64_t bytes = 0;
    for (uint32_t at = 0; at < count; at++) {
        if (!limits->spread && !s_take_slot (&slot, keys[at]))
            return s_cross;
        bytes += keys[at].size + sizeof (watched_t);
    }
    if (self->watched_count + (uint64_t) count > EXEC_RECORDS_LARGE)
        return MULTI_TOO_MANY;
    if (self->bytes + bytes > limits->bytes_max)
        return s_large;
    self->watched_index.secret = limits->secret;
    for (uint32_t at = 0; at < count; at++)
        if (key_index_find (&self->watched_index, database, keys[at]) == KEY_INDEX_NONE
            && !s_watch (self, database, keys[at])) {
            multi_unwatch_unknown (self);
            return REDIS_OOM;
        }
    for (uint32_t at = 0; self->unguarded && at < count; at++)
        if (s_guard_hash (keys[at]) == self->unguarded)
            self->unguarded = 0;
    self->slot = slot;
    return NULL;
}

static void
s_unwatch_from (multi_t *self, uint32_t first)
{
    for (uint32_t at = first; at < self->watched_count; at++) {
        self->bytes -= self->watched[at].key.size + sizeof (watched_t);
        buf_clear (&self->watched[at].key);
    }
    self->watched_count = first;
    key_index_reset (&self->watched_index);
    for (uint32_t at = 0; at < first; at++)
        (void) key_index_add (&self->watched_index, self->watched[at].database,
                              buf_bytes (&self->watched[at].key), at);
    if (first == 0 && self->count == 0)
        self->slot = 0;
}

void
multi_unwatch_unknown (multi_t *self)
{
    uint32_t first = 0;
    while (first < self->watched_count && self->watched[first].known)
        first++; // The newest are at the end
    s_unwatch_from (self, first);
}

void
multi_unwatch (multi_t *self)
{
    s_unwatch_from (self, 0);
    mem_free (self->watched);
    key_index_clear (&self->watched_index);
    self->watched = NULL;
    self->watched_room = 0;
    self->unguarded = 0;
}

void
multi_clear (multi_t *self)
{
    for (queued_t *queued = self->first, *next; queued; queued = next) {
        next = queued->next;
        mem_free (queued);
    }
    multi_unwatch (self);
    *self = (multi_t) { .open = false };
}
