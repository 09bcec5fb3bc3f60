//  resolver: see resolver.h.
//  SPDX-License-Identifier: MPL-2.0
#include "resolver.h"

#include <assert.h>
#include <sys/queue.h>

#include "base/fault_rules.h"
#include "base/mem.h"
#include "base/timer_heap.h"
#include "protocol/refusal.h"
#include "protocol/status.h"

#define S_PAGE 100 // Entries that one request of a scan looks at
#define S_SCAN_MARK RESOLVER_LIST_MAX
#define S_RETRY_MAX_MS 1000
//  This many tasks run at a time. One that has waited for S_STALLED_MS no longer counts, because its
//  partition may be unavailable.
#define S_PARALLEL 16
#define S_STALLED_MS 100

//  The request that a task is waiting for.
typedef enum {
    S_IDLE,
    S_READS,      // The intent itself
    S_ASKS,       // The intent at its home
    S_COUNTS,     // Whether another slice has been prepared
    S_CHECKS,     // Whether a part of an undecided transaction is prepared
    S_EXCLUDES,   // That a part which is not prepared records an abort
    S_DECIDES,    // That its home commits the transaction
    S_ABORTS,     // That its home aborts the transaction
    S_ENDS,       // That the intent is executed or removed
    S_READS_PARTS // Whether other parts of a committed transaction are left
} s_step_t;

//  Ends an intent, or all slices of a transaction in one partition.
typedef struct task {
    TAILQ_ENTRY (task) in_queue;
    uint32_t mark;
    uint32_t first_slice, last_slice;
    bool is_orphan;
    uint32_t tries;
    uint64_t due, asked_at;
    uint32_t prepared; // How many parts the transaction had prepared at the last count
    //  The current try
    s_step_t step;
    bool must_retry;
    uint32_t slice;
    char key[INTENT_KEY_MAX];
    buf_t value, home_parts;
    intent_t intent; // Points into `value`
    bytes_t home;    // The same
    uint64_t version, home_version;
    mp_reader_t parts; // Those that S_CHECKS or S_READS_PARTS has not reached
    bytes_t part;      // The one that S_CHECKS is at
    uint32_t parts_count;
    uint32_t low, high; // The bounds of the binary search in S_COUNTS
} intent_task_t;

struct resolver {
    commit_ask_fn *ask;
    resolver_gone_fn *gone;
    void *arg;
    intent_task_t *tasks[RESOLVER_LIST_MAX]; // By mark
    TAILQ_HEAD (, task) queue;               // All tasks, in the order of their next tries
    uint32_t count;
    uint64_t due; // No task can start earlier
    uint64_t ended;
    struct {
        uint64_t due; // UINT64_MAX: there is no scan
        uint64_t cursor;
        bool is_waiting;
    } scan;
};

resolver_t *
resolver_new (commit_ask_fn *ask, resolver_gone_fn *gone, void *arg)
{
    resolver_t *self = mem_alloc (sizeof (resolver_t));
    if (!self)
        return NULL;
    *self = (resolver_t) { .ask = ask, .gone = gone, .arg = arg, .due = UINT64_MAX, .scan.due = UINT64_MAX };
    TAILQ_INIT (&self->queue);
    return self;
}

static void
s_remove (resolver_t *self, intent_task_t *task)
{
    TAILQ_REMOVE (&self->queue, task, in_queue);
    self->tasks[task->mark] = NULL;
    self->count--;
    buf_clear (&task->value);
    buf_clear (&task->home_parts);
    mem_free (task);
}

void
resolver_destroy (resolver_t **self_p)
{
    resolver_t *self = *self_p;
    if (!self)
        return;
    for (uint32_t mark = 0; mark < RESOLVER_LIST_MAX; mark++)
        if (self->tasks[mark])
            s_remove (self, self->tasks[mark]);
    mem_free (self);
    *self_p = NULL;
}

bool
resolver_is_busy (const resolver_t *self)
{
    return self->count || self->scan.due != UINT64_MAX;
}

uint64_t
resolver_ended (const resolver_t *self)
{
    return self->ended;
}

//  ------------------------------------------------------------------------------------------------
//  Ending one intent. These functions return true if they have sent a request.

//  If a transaction may have been acknowledged, the resolver acts only on what has the floor of replicas.
//  Otherwise the loss of one disk could undo a step that another partition has relied on.
static bool
s_needs_floor (const intent_task_t *task)
{
    return task->intent.by_parts && !LEFT_OUT (parts_floor);
}

static bool
s_get (resolver_t *self, intent_task_t *task, s_step_t step, bytes_t key)
{
    static const options_t at_floor = { .given = OPT_minsync };
    commit_ask_t ask = { .op = step == S_READS || step == S_ASKS ? OP_GET : OP_TTL,
                         .key = key,
                         .options = step != S_READS && s_needs_floor (task) ? &at_floor : nullptr };
    task->step = step;
    return self->ask (self->arg, &ask, task->mark);
}

//  Interprets the reply to a TTL. Only the record of an abort has one.
static bool
s_has_no_intent (const reply_t *reply)
{
    return reply->status == ZGRID_NOTFOUND || (reply->status == ZGRID_OK && reply->value.integer >= 0);
}

//  Sends an EXEC that starts with the record `first`, which it frees. Unless `records` is NULL, it executes
//  the part. An intent with `by_parts` brings its records itself.
static bool
s_exec (resolver_t *self, const intent_task_t *task, const intent_under_t *under,
        const intent_list_t *conditions, buf_t *first, const intent_list_t *records)
{
    bool is_stored = records && task->intent.by_parts;
    options_t options = { .given = (is_stored ? OPT_execute : 0) | (s_needs_floor (task) ? OPT_minsync : 0) };
    buf_t value = BUF_INIT;
    intent_exec (&value, under, conditions, first, is_stored ? nullptr : records);
    commit_ask_t ask = { .op = OP_EXEC,
                         .key = under->key,
                         .options = options.given ? &options : nullptr,
                         .value = { .kind = VALUE_TREE, .bytes = buf_bytes (&value) } };
    bool sent = !value.failed && self->ask (self->arg, &ask, task->mark);
    buf_clear (&value);
    buf_clear (first);
    return sent;
}

//  Replaces an intent with a decision, if it still has that version.
static bool
s_record (resolver_t *self, intent_task_t *task, s_step_t step, intent_under_t under,
          const intent_t *decision)
{
    static const options_t life = { .given = OPT_px, .time = INTENT_GONE_MS };
    bool commits = decision->state == INTENT_COMMITTED;
    buf_t encoded = BUF_INIT, put = BUF_INIT;
    intent_write (&encoded, decision);
    value_t value = value_bytes (buf_bytes (&encoded));
    wire_request (&put, 1, OP_PUT, intent_map (), &under.key, &value, commits ? nullptr : &life);
    put.failed = put.failed || encoded.failed;
    buf_clear (&encoded);
    task->step = step;
    return s_exec (self, task, &under, NULL, &put, commits ? &decision->records : nullptr);
}

static const intent_t s_aborted = { .state = INTENT_ABORTED };

//  Aborts the transaction, if the intent at its home still has this version.
static bool
s_abort (resolver_t *self, intent_task_t *task, uint64_t version)
{
    s_step_t step = bytes_is (task->home, task->key) ? S_ENDS : S_ABORTS;
    return s_record (self, task, step, (intent_under_t) { task->home, version }, &s_aborted);
}

//  Removes the intent if it is unchanged, and executes the records. Both lists may be NULL.
static bool
s_end (resolver_t *self, intent_task_t *task, const intent_list_t *conditions, const intent_list_t *records)
{
    intent_under_t under = { bytes_str (task->key), task->version };
    buf_t removal = BUF_INIT;
    wire_request (&removal, 1, OP_DEL, intent_map (), &under.key, NULL, NULL);
    task->step = S_ENDS;
    return s_exec (self, task, &under, conditions, &removal, records);
}

//  A slice is executed only once the one before it is gone. The home stays, but the decision has executed it.
static bool
s_execute (resolver_t *self, intent_task_t *task)
{
    char previous[INTENT_KEY_MAX];
    buf_t condition = BUF_INIT;
    if (task->slice > 1) {
        intent_slice_key (previous, bytes_str (task->key), task->slice - 1);
        if (!bytes_is (task->home, previous))
            intent_add_condition (&condition, intent_map (), bytes_str (previous), 0);
    }
    intent_list_t conditions = { condition.size != 0, buf_bytes (&condition) };
    bool sent = !condition.failed && s_end (self, task, &conditions, &task->intent.records);
    buf_clear (&condition);
    return sent;
}

//  Looks for the next part of a committed transaction. If none is left, the decision may be removed.
static bool
s_next_part (resolver_t *self, intent_task_t *task)
{
    bytes_t key;
    return mp_bytes (&task->parts, &key) ? s_get (self, task, S_READS_PARTS, key)
                                         : s_end (self, task, NULL, NULL);
}

//  Slices are prepared in order, so a binary search finds how far the transaction has come. It is aborted if
//  that has not changed since the last count.
static bool
s_count_prepared (resolver_t *self, intent_task_t *task)
{
    if (task->low < task->high) {
        mp_reader_t parts = mp_of (buf_bytes (&task->home_parts));
        bytes_t key = { 0 };
        for (uint32_t at = 0; at <= (task->low + task->high) / 2; at++)
            if (!mp_bytes (&parts, &key))
                return false;
        return s_get (self, task, S_COUNTS, key);
    }
    if (task->low <= task->prepared || task->is_orphan)
        return s_abort (self, task, task->home_version);
    task->prepared = task->low;
    task->due = task->asked_at + INTENT_PATIENCE_MS;
    return false;
}

//  Asks the next part whether it is prepared. If all are, the transaction commits.
static bool
s_check_next_part (resolver_t *self, intent_task_t *task)
{
    if (mp_bytes (&task->parts, &task->part))
        return s_get (self, task, S_CHECKS, task->part);
    intent_t decision = { .state = INTENT_COMMITTED,
                          .by_parts = true,
                          .parts = { task->parts_count, buf_bytes (&task->home_parts) } };
    return s_record (self, task, S_DECIDES, (intent_under_t) { task->home, task->home_version }, &decision);
}

//  A part that is missing may still be on its way, so it records an abort first. It may also have been
//  executed already, but then the home has changed, and the abort fails there.
static bool
s_receive_check (resolver_t *self, intent_task_t *task, const reply_t *reply)
{
    if (!s_has_no_intent (reply))
        return reply->status == ZGRID_OK && s_check_next_part (self, task);
    if (LEFT_OUT (parts_excluded))
        return s_abort (self, task, task->home_version);
    uint64_t version = reply->status == ZGRID_OK ? reply->version : 0;
    return s_record (self, task, S_EXCLUDES, (intent_under_t) { task->part, version }, &s_aborted);
}

//  A decision is never changed (invariant I9 in replication 12). It is conditional on this version of the
//  home's intent, so it fails if another member decides meanwhile.
static bool
s_decide (resolver_t *self, intent_task_t *task, const intent_t *home, uint64_t version)
{
    assert (home->state != INTENT_COMMITTED);
    task->home_version = version;
    task->parts_count = home->parts.count;
    buf_reset (&task->home_parts);
    buf_add (&task->home_parts, home->parts.bytes.data, home->parts.bytes.size);
    if (task->home_parts.failed)
        return false;
    if (home->by_parts && !LEFT_OUT (parts_resolved)) {
        task->parts = mp_of (buf_bytes (&task->home_parts));
        return mp_skip (&task->parts) && s_check_next_part (self, task);
    }
    task->low = 0;
    task->high = task->slice && !task->is_orphan ? home->parts.count : 0;
    return s_count_prepared (self, task);
}

static bool
s_receive_intent (resolver_t *self, intent_task_t *task, const reply_t *reply)
{
    buf_reset (&task->value);
    buf_add (&task->value, reply->value.bytes.data, reply->value.bytes.size);
    task->version = reply->version;
    if (task->value.failed || !intent_read (buf_bytes (&task->value), &task->intent))
        return false;
    task->parts = mp_of (task->intent.parts.bytes);
    if (!mp_bytes (&task->parts, &task->home))
        return false;
    if (!bytes_is (task->home, task->key))
        return s_get (self, task, S_ASKS, task->home);
    return task->intent.state == INTENT_COMMITTED ? s_next_part (self, task)
                                                  : s_decide (self, task, &task->intent, task->version);
}

static bool
s_receive_decision (resolver_t *self, intent_task_t *task, const reply_t *reply)
{
    intent_t home;
    if (reply->status != ZGRID_OK)
        return reply->status == ZGRID_NOTFOUND && s_abort (self, task, 0);
    if (!intent_read (reply->value.bytes, &home))
        return s_abort (self, task, reply->version);
    if (home.state == INTENT_PREPARED)
        return s_decide (self, task, &home, reply->version);
    return home.state == INTENT_COMMITTED ? s_execute (self, task) : s_end (self, task, NULL, NULL);
}

static bool
s_continue (resolver_t *self, intent_task_t *task, const reply_t *reply)
{
    switch (task->step) {
        case S_READS:
            return reply->status == ZGRID_OK && s_receive_intent (self, task, reply);
        case S_ASKS:
            return s_receive_decision (self, task, reply);
        case S_COUNTS:
            if (reply->status == ZGRID_OK)
                task->low = (task->low + task->high) / 2 + 1;
            else
                task->high = reply->status == ZGRID_NOTFOUND ? (task->low + task->high) / 2 : task->low;
            return s_count_prepared (self, task);
        case S_CHECKS:
            return s_receive_check (self, task, reply);
        case S_EXCLUDES:
            return reply->status == ZGRID_OK && s_abort (self, task, task->home_version);
        case S_DECIDES: // After a MISMATCH, another member has decided
            return (reply->status == ZGRID_OK || reply->status == ZGRID_MISMATCH)
                   && s_get (self, task, S_READS, bytes_str (task->key));
        case S_ABORTS: // If the home has changed, the next try reads it again
            return reply->status == ZGRID_OK && s_end (self, task, NULL, NULL);
        case S_READS_PARTS:
            return s_has_no_intent (reply) && s_next_part (self, task);
        default:
            return false;
    }
}

//  ------------------------------------------------------------------------------------------------
//  Tasks

static void
s_retry_later (resolver_t *self, intent_task_t *task, uint64_t now)
{
    task->step = S_IDLE;
    task->tries++;
    if (task->due <= now)
        task->due = now + sooner ((uint64_t) task->tries * RESOLVER_RETRY_MS, S_RETRY_MAX_MS);
    buf_clear (&task->value);
    buf_clear (&task->home_parts);
    TAILQ_REMOVE (&self->queue, task, in_queue);
    TAILQ_INSERT_TAIL (&self->queue, task, in_queue);
}

static bool
s_read_slice (resolver_t *self, intent_task_t *task, uint32_t slice)
{
    char sibling[INTENT_KEY_MAX];
    memcpy (sibling, task->key, sizeof sibling);
    intent_slice_key (task->key, bytes_str (sibling), slice);
    task->slice = slice;
    return s_get (self, task, S_READS, bytes_str (task->key));
}

//  True if nothing is left to do for the current slice. The record of an abort expires automatically.
static bool
s_is_resolved (const intent_task_t *task, const reply_t *reply)
{
    intent_t intent;
    if (task->step == S_ENDS)
        return reply->status == ZGRID_OK || refusal_is (reply, REFUSAL_ENDED_BELOW_MIN_SYNC);
    if (task->step != S_READS)
        return false;
    if (reply->status != ZGRID_OK)
        return reply->status == ZGRID_NOTFOUND;
    return reply->value.kind != VALUE_BYTES || !intent_read (reply->value.bytes, &intent)
           || intent.state == INTENT_ABORTED;
}

static void
s_advance (resolver_t *self, intent_task_t *task, const reply_t *reply, uint64_t now)
{
    bool is_resolved = s_is_resolved (task, reply);
    task->asked_at = now;
    if (!is_resolved && s_continue (self, task, reply))
        return;
    self->ended += is_resolved && task->step == S_ENDS;
    //  A MAYBE may hide a MISMATCH, so the next try has to look again.
    task->must_retry = task->must_retry || !is_resolved || reply->status == ZGRID_MAYBE;
    //  A decision stays until the later slices are gone, so it must not hold them up.
    bool goes_on = (is_resolved || task->step == S_READS_PARTS) && task->slice < task->last_slice;
    if (goes_on && s_read_slice (self, task, task->slice + 1))
        return;
    self->due = 0;
    if (goes_on || task->must_retry)
        s_retry_later (self, task, now);
    else
        s_remove (self, task);
}

//  In a full list, a task that has failed makes room, so that stuck intents cannot keep others out. Returns
//  NULL if there is no room or no memory.
static intent_task_t *
s_new_task (resolver_t *self, bytes_t key, uint32_t slice)
{
    uint32_t mark = 0;
    for (; mark < RESOLVER_LIST_MAX && self->tasks[mark]; mark++)
        if (self->count == RESOLVER_LIST_MAX && self->tasks[mark]->step == S_IDLE
            && self->tasks[mark]->tries) {
            s_remove (self, self->tasks[mark]);
            break;
        }
    intent_task_t *task = mark < RESOLVER_LIST_MAX ? mem_alloc (sizeof (intent_task_t)) : NULL;
    if (!task)
        return NULL;
    *task = (intent_task_t) { .mark = mark, .first_slice = slice, .last_slice = slice };
    memcpy (task->key, key.data, key.size);
    self->tasks[mark] = task;
    self->count++;
    TAILQ_INSERT_HEAD (&self->queue, task, in_queue);
    return task;
}

void
resolver_add (resolver_t *self, bytes_t key, bool is_orphan)
{
    intent_name_t name = intent_name (key);
    if (!name.owner || key.size >= INTENT_KEY_MAX)
        return;
    bytes_t shared = intent_key_without_slice (key);
    intent_task_t *task = TAILQ_FIRST (&self->queue);
    while (task && !bytes_equal (intent_key_without_slice (bytes_str (task->key)), shared))
        task = TAILQ_NEXT (task, in_queue);
    task = task ? task : s_new_task (self, key, name.slice);
    if (!task && is_orphan && self->count < RESOLVER_LIST_MAX) // Out of memory, but it must stay busy
        self->scan.due = 0;
    if (!task)
        return;
    if (name.slice < task->first_slice) {
        task->first_slice = name.slice;
        task->must_retry = true;
    }
    if (name.slice > task->last_slice)
        task->last_slice = name.slice;
    if (is_orphan && !task->is_orphan) {
        task->is_orphan = true;
        task->due = 0;
    }
    self->due = 0;
}

static void
s_start_tasks (resolver_t *self, uint64_t now)
{
    uint32_t running = 0;
    self->due = UINT64_MAX;
    for (const intent_task_t *task = TAILQ_FIRST (&self->queue); task; task = TAILQ_NEXT (task, in_queue))
        running += task->step != S_IDLE && now < task->asked_at + S_STALLED_MS;
    for (intent_task_t *task = TAILQ_FIRST (&self->queue); task; task = TAILQ_NEXT (task, in_queue)) {
        if (task->step != S_IDLE)
            continue;
        task->must_retry = false;
        task->asked_at = now;
        if (now >= task->due && running < S_PARALLEL && s_read_slice (self, task, task->first_slice)) {
            running++;
            continue;
        }
        task->step = S_IDLE;
        self->due = sooner (self->due, now < task->due ? task->due : now + S_STALLED_MS);
    }
}

//  ------------------------------------------------------------------------------------------------
//  Scans

void
resolver_scan (resolver_t *self, uint64_t now)
{
    self->scan.due = sooner (self->scan.due, now + RESOLVER_RETRY_MS);
}

//  Returns the time at which it has to be called again.
static uint64_t
s_request_page (resolver_t *self, uint64_t now)
{
    if (self->scan.is_waiting || self->count > RESOLVER_LIST_MAX / 2)
        return UINT64_MAX;
    if (now >= self->scan.due) {
        options_t options = { .given = OPT_cursor | OPT_count, .cursor = self->scan.cursor, .count = S_PAGE };
        commit_ask_t ask = { .op = OP_SCAN, .options = &options };
        self->scan.is_waiting = self->ask (self->arg, &ask, S_SCAN_MARK);
        self->scan.due = now + RESOLVER_RETRY_MS;
    }
    return self->scan.is_waiting ? UINT64_MAX : self->scan.due;
}

static void
s_receive_page (resolver_t *self, const reply_t *reply, uint64_t now)
{
    mp_reader_t reader = mp_of (reply->value.bytes);
    uint32_t count;
    meta_t meta;
    self->scan.is_waiting = false;
    if (reply->status != ZGRID_OK || !meta_decode (reply->meta, &meta) || !mp_array (&reader, &count)) {
        self->scan.cursor = 0;
        return;
    }
    for (bytes_t key; count-- && mp_bytes (&reader, &key);) {
        intent_name_t name = intent_name (key);
        if (name.owner && self->gone (self->arg, &name))
            resolver_add (self, key, true);
    }
    self->scan.cursor = meta.given & META_cursor ? meta.cursor : 0;
    self->scan.due = self->scan.cursor ? now : UINT64_MAX;
}

//  ------------------------------------------------------------------------------------------------
//  Events

uint64_t
resolver_turn (resolver_t *self, uint64_t now)
{
    if (now >= self->due)
        s_start_tasks (self, now);
    uint64_t due = sooner (self->due, s_request_page (self, now));
    return due == UINT64_MAX ? UINT64_MAX : due - now;
}

void
resolver_reply (resolver_t *self, const reply_t *reply, uint32_t mark, uint64_t now)
{
    if (mark == S_SCAN_MARK)
        s_receive_page (self, reply, now);
    else
        s_advance (self, self->tasks[mark], reply, now);
    (void) resolver_turn (self, now);
}
