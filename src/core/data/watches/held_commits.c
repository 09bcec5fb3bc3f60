//  held_commits: see held_commits.h. Each key and each hash tag has a queue of the commits that change it,
//  and a commit counts the queues in which it is not the first.
//  SPDX-License-Identifier: MPL-2.0
#include "held_commits.h"

#include "base/fault_rules.h"
#include "base/mem.h"

typedef enum { S_BY_KEY, S_BY_TAG, S_QUEUE_KINDS } s_queue_kind_t;

typedef struct held_commit {
    hash_link_t by_transaction; // Only while it is incomplete
    TAILQ_ENTRY (held_commit) link;
    held_list_t *list; // The one that it is in; NULL while it is being released
    STAILQ_HEAD (, watch_part) parts;
    uint32_t count;
    uint32_t waits[S_QUEUE_KINDS];
    uint64_t arrival; // Of its first part
} held_commit_t;

typedef struct {
    hash_link_t link;
    TAILQ_HEAD (held_links, held_link) links;
    s_queue_kind_t kind;
} s_queue_t;

struct held_link {
    TAILQ_ENTRY (held_link) link;
    s_queue_t *queue;
    held_commit_t *commit;
};

void
held_commits_init (held_commits_t *self, const hash_secret_t *secret)
{
    *self = (held_commits_t) { .secret = secret };
    TAILQ_INIT (&self->parts);
    TAILQ_INIT (&self->incomplete);
    TAILQ_INIT (&self->blocked);
    TAILQ_INIT (&self->overtaking);
    TAILQ_INIT (&self->free);
}

static size_t
s_size (const watch_part_t *part)
{
    return sizeof *part + sizeof (held_commit_t) + part->items.size
           + (size_t) part->count * S_QUEUE_KINDS * (sizeof (held_link_t) + sizeof (s_queue_t));
}

//  A key without a hash tag is its own tag, as in protocol/slot.h.
static bytes_t
s_tag_of (bytes_t key)
{
    bytes_t rest = key;
    (void) bytes_cut (&rest, '{');
    size_t size = rest.size;
    bytes_t tag = bytes_cut (&rest, '}');
    return tag.size && tag.size < size ? tag : key;
}

static uint64_t
s_hash (const held_commits_t *self, bytes_t key, s_queue_kind_t kind)
{
    return kind == S_BY_KEY ? hash_key (self->secret, key) : ~hash_key (self->secret, s_tag_of (key));
}

bool
held_commits_conflict (const held_commits_t *self, const watch_part_t *part)
{
    watch_item_t item;
    for (bytes_t rest = part->items; self->count && watch_item_next (&rest, &item);)
        if (hash_table_find (&self->queues, s_hash (self, item.key, S_BY_TAG)))
            return true;
    return false;
}

static void
s_move (held_commit_t *commit, held_list_t *list)
{
    if (commit->list == list)
        return;
    if (commit->list)
        TAILQ_REMOVE (commit->list, commit, link);
    commit->list = list;
    if (list)
        TAILQ_INSERT_TAIL (list, commit, link);
}

//  Two transactions can be in the queues of two tags in opposite orders, so tags do not bind them.
static void
s_file_complete (held_commits_t *self, held_commit_t *commit)
{
    bool is_blocked = commit->waits[S_BY_KEY] || (commit->waits[S_BY_TAG] && commit->count == 1);
    s_move (commit, is_blocked ? &self->blocked : commit->waits[S_BY_TAG] ? &self->overtaking : &self->free);
}

//  Returns NULL if out of memory.
static held_commit_t *
s_find_or_add_commit (held_commits_t *self, const watch_part_t *part)
{
    uint64_t name = part->transaction;
    held_commit_t *commit = name ? (held_commit_t *) hash_table_find (&self->by_transaction, name) : NULL;
    if (commit || !hash_table_reserve (&self->by_transaction))
        return commit;
    commit = mem_alloc (sizeof *commit);
    if (!commit)
        return NULL;
    *commit = (held_commit_t) { .by_transaction.hash = name, .arrival = part->arrival };
    STAILQ_INIT (&commit->parts);
    if (name)
        hash_table_add (&self->by_transaction, &commit->by_transaction);
    s_move (commit, name ? &self->incomplete : &self->blocked);
    return commit;
}

static bool
s_enqueue (held_commits_t *self, held_commit_t *commit, watch_part_t *part, bytes_t key, s_queue_kind_t kind)
{
    uint64_t hash = s_hash (self, key, kind);
    s_queue_t *queue = (s_queue_t *) hash_table_find (&self->queues, hash);
    if (queue && TAILQ_LAST (&queue->links, held_links)->commit == commit)
        return true;
    commit->waits[kind] += queue != NULL;
    if (!queue) {
        queue = hash_table_reserve (&self->queues) ? mem_alloc (sizeof *queue) : NULL;
        if (!queue)
            return false;
        *queue = (s_queue_t) { .link.hash = hash, .kind = kind };
        TAILQ_INIT (&queue->links);
        hash_table_add (&self->queues, &queue->link);
    }
    held_link_t *link = &part->links[part->links_count++];
    *link = (held_link_t) { .queue = queue, .commit = commit };
    TAILQ_INSERT_TAIL (&queue->links, link, link);
    return true;
}

bool
held_commits_add (held_commits_t *self, watch_part_t *part)
{
    TAILQ_INSERT_TAIL (&self->parts, part, link);
    self->count++;
    self->bytes += s_size (part);
    part->links = mem_alloc ((size_t) part->count * S_QUEUE_KINDS * sizeof (held_link_t));
    held_commit_t *commit = part->links ? s_find_or_add_commit (self, part) : NULL;
    if (!commit)
        return false;
    STAILQ_INSERT_TAIL (&commit->parts, part, in_commit);
    commit->count++;
    watch_item_t item;
    for (bytes_t rest = part->items; !LEFT_OUT (follow_depends) && watch_item_next (&rest, &item);)
        if (!s_enqueue (self, commit, part, item.key, S_BY_KEY)
            || !s_enqueue (self, commit, part, item.key, S_BY_TAG))
            return false;
    if (!part->transaction)
        s_file_complete (self, commit);
    return true;
}

void
held_commits_complete (held_commits_t *self, const watch_round_result_t *round)
{
    for (held_commit_t *commit = TAILQ_FIRST (&self->incomplete), *next; commit; commit = next) {
        next = TAILQ_NEXT (commit, link);
        if (!HOLDS (follow_later_round, commit->arrival < round->began)
            || watch_round_lists (round, commit->by_transaction.hash))
            continue;
        hash_table_remove (&self->by_transaction, &commit->by_transaction);
        s_file_complete (self, commit);
    }
}

uint64_t
held_commits_newest_incomplete (const held_commits_t *self)
{
    uint64_t newest = 0;
    for (const held_commit_t *commit = TAILQ_FIRST (&self->incomplete); commit;
         commit = TAILQ_NEXT (commit, link))
        newest = commit->arrival > newest ? commit->arrival : newest;
    return newest;
}

static void
s_dequeue (held_commits_t *self, held_link_t *link)
{
    s_queue_t *queue = link->queue;
    bool was_first = TAILQ_FIRST (&queue->links) == link;
    TAILQ_REMOVE (&queue->links, link, link);
    if (TAILQ_EMPTY (&queue->links)) {
        hash_table_remove (&self->queues, &queue->link);
        mem_free (queue);
    } else if (was_first) {
        held_commit_t *next = TAILQ_FIRST (&queue->links)->commit;
        next->waits[queue->kind]--;
        if (next->list && next->list != &self->incomplete)
            s_file_complete (self, next);
    }
}

static void
s_hand_over (held_commits_t *self, watch_part_t *part, watch_parts_t *to)
{
    mem_free (part->links);
    part->links = NULL;
    self->count--;
    self->bytes -= s_size (part);
    TAILQ_REMOVE (&self->parts, part, link);
    TAILQ_INSERT_TAIL (to, part, link);
}

static void
s_clear_tables (held_commits_t *self)
{
    hash_table_clear (&self->by_transaction, NULL);
    hash_table_clear (&self->queues, mem_free);
}

bool
held_commits_release (held_commits_t *self, watch_parts_t *to)
{
    held_commit_t *commit = TAILQ_FIRST (TAILQ_EMPTY (&self->free) ? &self->overtaking : &self->free);
    if (!commit)
        return false;
    s_move (commit, NULL);
    for (watch_part_t *part = STAILQ_FIRST (&commit->parts); part; part = STAILQ_NEXT (part, in_commit)) {
        for (uint32_t at = 0; at < part->links_count; at++)
            s_dequeue (self, &part->links[at]);
        s_hand_over (self, part, to);
    }
    mem_free (commit);
    if (self->count == 0)
        s_clear_tables (self);
    return true;
}

void
held_commits_give_up (held_commits_t *self, watch_parts_t *to)
{
    held_list_t *const lists[] = { &self->incomplete, &self->blocked, &self->overtaking, &self->free };
    s_clear_tables (self);
    for (size_t at = 0; at < sizeof lists / sizeof lists[0]; at++) {
        for (held_commit_t *commit = TAILQ_FIRST (lists[at]), *next; commit; commit = next) {
            next = TAILQ_NEXT (commit, link);
            mem_free (commit);
        }
        TAILQ_INIT (lists[at]);
    }
    while (self->count)
        s_hand_over (self, TAILQ_FIRST (&self->parts), to);
}
