//  resolver: see resolver.h.
//  SPDX-License-Identifier: MPL-2.0
#include "resolver.h"

#include "base/hash.h"
#include "base/mem.h"
#include "wire/status.h"

#define S_PAGE 100    // Entries that a request looks at
#define S_QUIET 3     // Rounds without an intent, after which it rests
#define S_HURRIED 100 // Quick rounds after a wake-up, at most: a partition may be unavailable for long
#define S_OVER 16384  // Places for those that are over

//  What a worker has asked for last.
typedef enum {
    S_READS,      // The intent itself
    S_ASKS,       // The intent at its home
    S_ABORTS,     // That its home aborts the transaction
    S_ENDS,       // That the intent is executed or removed
    S_READS_PARTS // Whether other parts of a committed transaction are left
} s_step_t;

//  An intent, or all slices of a transaction in one partition.
typedef struct {
    char key[INTENT_KEY_MAX]; // Without the slice
    uint32_t first_slice, last_slice;
    uint64_t since;    // When it was first seen
    uint64_t grown_at; // When a new intent of its transaction was last seen
    bool seen;         // In this round
} s_found_t;

//  Ends one intent after the other. Its index is the mark of its requests.
typedef struct {
    s_step_t step;
    const s_found_t *found; // NULL: it is idle
    uint32_t slice;
    char key[INTENT_KEY_MAX];
    buf_t value;
    intent_t intent; // Points into the value
    uint64_t version;
    bytes_t home;
    mp_reader_t parts; // Still to be looked for
} s_worker_t;

struct resolver {
    commit_ask_fn *ask;
    resolver_gone_fn *gone;
    void *arg;
    uint32_t pending; // Requests without a reply. There are some throughout a round
    uint64_t due;     // Time of the next round; UINT64_MAX: none
    uint32_t quiet;
    bool urgent;      // This round has found an abandoned intent, or could not list all intents
    uint32_t hurried; // Quick rounds since the last wake-up
    uint64_t cursor;
    s_found_t *found;
    uint32_t count, room, at; // `at` is the next one for a worker
    //  The hashes of keys that only say that a transaction was aborted. Those stay for an hour, and must not
    //  keep others out of the list.
    uint64_t over[S_OVER];
    bool crowded; // Not all that were found in this round are in the list
    s_worker_t workers[RESOLVER_WORKERS];
    uint64_t ended;
};

resolver_t *
resolver_new (commit_ask_fn *ask, resolver_gone_fn *gone, void *arg)
{
    resolver_t *self = mem_alloc_zero (1, sizeof (resolver_t));
    if (!self)
        return NULL;
    self->ask = ask;
    self->gone = gone;
    self->arg = arg;
    self->due = UINT64_MAX;
    return self;
}

void
resolver_destroy (resolver_t **self_p)
{
    resolver_t *self = *self_p;
    if (!self)
        return;
    mem_free (self->found);
    for (uint32_t at = 0; at < RESOLVER_WORKERS; at++)
        buf_clear (&self->workers[at].value);
    mem_free (self);
    *self_p = NULL;
}

bool
resolver_is_busy (const resolver_t *self)
{
    return self->urgent || self->pending;
}

uint64_t
resolver_ended (const resolver_t *self)
{
    return self->ended;
}

//  ------------------------------------------------------------------------------------------------
//  Ending one intent. These functions return true if they have sent a request, and false if the worker is
//  done with the intent for this round.

static bool
s_send (resolver_t *self, const commit_ask_t *ask, uint32_t mark)
{
    bool sent = self->ask (self->arg, ask, mark);
    self->pending += sent;
    return sent;
}

static bool
s_get (resolver_t *self, s_worker_t *worker, s_step_t step, bytes_t key)
{
    commit_ask_t ask = { .op = step == S_READS_PARTS ? OP_EXISTS : OP_GET, .key = key };
    worker->step = step;
    return s_send (self, &ask, (uint32_t) (worker - self->workers));
}

//  Sends an EXEC that starts with the record `first`, which it frees.
static bool
s_exec (resolver_t *self, const s_worker_t *worker, const intent_under_t *under,
        const intent_list_t *conditions, buf_t *first, const intent_list_t *records)
{
    buf_t value = BUF_INIT;
    intent_exec (&value, under, conditions, first, records);
    commit_ask_t ask = { .op = OP_EXEC,
                         .key = under->key,
                         .value = { .kind = VALUE_TREE, .bytes = buf_bytes (&value) } };
    bool sent = !value.failed && s_send (self, &ask, (uint32_t) (worker - self->workers));
    buf_clear (&value);
    buf_clear (first);
    return sent;
}

//  Aborts the transaction, if the intent at its home still has this version.
static bool
s_abort (resolver_t *self, s_worker_t *worker, s_step_t step, uint64_t version)
{
    static const options_t life = { .given = OPT_px, .time = INTENT_GONE_MS };
    buf_t aborted = BUF_INIT, put = BUF_INIT;
    intent_write (&aborted, &(intent_t) { .state = INTENT_ABORTED });
    value_t value = value_bytes (buf_bytes (&aborted));
    wire_request (&put, 1, OP_PUT, intent_map (), &worker->home, &value, &life);
    put.failed = put.failed || aborted.failed;
    buf_clear (&aborted);
    worker->step = step;
    return s_exec (self, worker, &(intent_under_t) { worker->home, version }, NULL, &put, NULL);
}

//  Removes the intent if it is unchanged, and executes the records. Both lists may be NULL.
static bool
s_end (resolver_t *self, s_worker_t *worker, const intent_list_t *conditions, const intent_list_t *records)
{
    intent_under_t under = { bytes_str (worker->key), worker->version };
    buf_t removal = BUF_INIT;
    wire_request (&removal, 1, OP_DEL, intent_map (), &under.key, NULL, NULL);
    worker->step = S_ENDS;
    return s_exec (self, worker, &under, conditions, &removal, records);
}

//  A slice is executed only once the one before it is gone. The home stays, but the decision has executed it.
static bool
s_execute (resolver_t *self, s_worker_t *worker)
{
    char previous[INTENT_KEY_MAX];
    buf_t condition = BUF_INIT;
    if (worker->slice > 1) {
        intent_slice_key (previous, bytes_str (worker->key), worker->slice - 1);
        if (!bytes_is (worker->home, previous))
            intent_add_condition (&condition, intent_map (), bytes_str (previous), 0);
    }
    intent_list_t conditions = { condition.size != 0, buf_bytes (&condition) };
    bool sent = !condition.failed && s_end (self, worker, &conditions, &worker->intent.records);
    buf_clear (&condition);
    return sent;
}

//  Looks for the next part of a committed transaction. If none is left, the decision may be removed.
static bool
s_next_part (resolver_t *self, s_worker_t *worker)
{
    bytes_t key;
    return mp_bytes (&worker->parts, &key) ? s_get (self, worker, S_READS_PARTS, key)
                                           : s_end (self, worker, NULL, NULL);
}

static bool
s_receive_intent (resolver_t *self, s_worker_t *worker, const reply_t *reply)
{
    if (reply->status != ZGRID_OK || reply->value.kind != VALUE_BYTES)
        return false;
    buf_add (&worker->value, reply->value.bytes.data, reply->value.bytes.size);
    worker->version = reply->version;
    if (worker->value.failed || !intent_read (buf_bytes (&worker->value), &worker->intent))
        return false;
    if (worker->intent.state == INTENT_ABORTED) {
        uint64_t hash = hash_bytes (bytes_str (worker->key));
        self->over[hash % S_OVER] = hash;
        return false;
    }
    worker->parts = mp_of (worker->intent.parts.bytes);
    if (!mp_bytes (&worker->parts, &worker->home))
        return false;
    if (!bytes_is (worker->home, worker->key))
        return s_get (self, worker, S_ASKS, worker->home);
    return worker->intent.state == INTENT_COMMITTED ? s_next_part (self, worker)
                                                    : s_abort (self, worker, S_ENDS, worker->version);
}

static bool
s_receive_decision (resolver_t *self, s_worker_t *worker, const reply_t *reply)
{
    intent_t home;
    if (reply->status != ZGRID_OK)
        return reply->status == ZGRID_NOTFOUND && s_abort (self, worker, S_ABORTS, 0);
    if (!intent_read (reply->value.bytes, &home) || home.state == INTENT_PREPARED)
        return s_abort (self, worker, S_ABORTS, reply->version);
    return home.state == INTENT_COMMITTED ? s_execute (self, worker) : s_end (self, worker, NULL, NULL);
}

static bool
s_continue (resolver_t *self, s_worker_t *worker, const reply_t *reply)
{
    switch (worker->step) {
        case S_READS:
            return s_receive_intent (self, worker, reply);
        case S_ASKS:
            return s_receive_decision (self, worker, reply);
        case S_ABORTS: // If the home has changed, the next round knows more
            return reply->status == ZGRID_OK && s_end (self, worker, NULL, NULL);
        case S_READS_PARTS:
            return reply->status == ZGRID_NOTFOUND && s_next_part (self, worker);
        default:
            self->ended += reply->status == ZGRID_OK;
            return false;
    }
}

//  ------------------------------------------------------------------------------------------------
//  Rounds

#define S_LIST_MARK RESOLVER_WORKERS

static void
s_list (resolver_t *self)
{
    options_t options = { .given = OPT_cursor | OPT_count, .cursor = self->cursor, .count = S_PAGE };
    (void) s_send (self, &(commit_ask_t) { .op = OP_SCAN, .options = &options }, S_LIST_MARK);
}

static void
s_rest (resolver_t *self, uint64_t now)
{
    self->due = self->quiet < S_QUIET ? now + RESOLVER_ROUND_MS : UINT64_MAX;
    if (self->urgent && self->hurried < S_HURRIED) {
        self->hurried++;
        self->due = now + RESOLVER_HURRY_MS;
    }
}

//  A sliced transaction is left alone for as long as it keeps preparing slices, in any partition.
static void
s_note_growth (resolver_t *self, const s_found_t *grown, uint64_t now)
{
    const char *transaction = grown->key + strcspn (grown->key, "}");
    for (s_found_t *found = self->found; found < self->found + self->count; found++)
        if (strcmp (found->key + strcspn (found->key, "}"), transaction) == 0)
            found->grown_at = now;
}

static void
s_add (resolver_t *self, bytes_t key, uint64_t now)
{
    uint32_t at = 0;
    uint64_t hash = hash_bytes (key);
    intent_name_t name = intent_name (key);
    if (!name.owner || self->over[hash % S_OVER] == hash)
        return;
    key = intent_key_without_slice (key);
    while (at < self->count && !bytes_equal (bytes_str (self->found[at].key), key))
        at++;
    self->crowded = self->crowded || at == RESOLVER_LIST_MAX;
    if (at == RESOLVER_LIST_MAX || !mem_reserve (&self->found, &self->room, at, sizeof (s_found_t)))
        return; // It waits until others are gone
    s_found_t *found = &self->found[at];
    if (at == self->count) {
        memcpy (found->key, key.data, key.size);
        found->key[key.size] = 0;
        found->since = found->grown_at = now;
        found->last_slice = 0;
        found->seen = false;
        self->count++;
    }
    if (!found->seen || name.slice < found->first_slice)
        found->first_slice = name.slice;
    if (name.slice > found->last_slice) {
        found->last_slice = name.slice;
        s_note_growth (self, found, now);
    }
    found->seen = true;
}

//  Forgets those that were not seen in this round. True if none is left but those that were new in it.
static bool
s_tidy (resolver_t *self, uint64_t now)
{
    uint32_t kept = 0;
    bool quiet = true;
    for (uint32_t at = 0; at < self->count; at++)
        if (self->found[at].seen) {
            quiet = quiet && now - self->found[at].since < RESOLVER_ROUND_MS / 2;
            self->found[kept] = self->found[at];
            self->found[kept++].seen = false;
        }
    self->count = kept;
    return quiet;
}

//  Returns NULL if no other intent has to be ended in this round.
static const s_found_t *
s_next_abandoned (resolver_t *self, uint64_t now)
{
    while (self->at < self->count) {
        const s_found_t *found = &self->found[self->at++];
        intent_name_t name = intent_name (bytes_str (found->key));
        if (now - found->grown_at >= RESOLVER_PATIENCE_MS || self->gone (self->arg, &name))
            return found;
    }
    return NULL;
}

static void
s_assign (resolver_t *self, s_worker_t *worker, uint64_t now)
{
    buf_clear (&worker->value);
    if (worker->found && worker->slice < worker->found->last_slice)
        worker->slice++;
    else if ((worker->found = s_next_abandoned (self, now)))
        worker->slice = worker->found->first_slice;
    else
        return;
    self->urgent = true;
    intent_slice_key (worker->key, bytes_str (worker->found->key), worker->slice);
    if (!s_get (self, worker, S_READS, bytes_str (worker->key)))
        worker->found = NULL;
}

static void
s_listed (resolver_t *self, const reply_t *reply, uint64_t now)
{
    mp_reader_t reader = mp_of (reply->value.bytes);
    uint32_t count = 0;
    bytes_t key;
    meta_t meta = { .given = 0 };
    bool whole = reply->status == ZGRID_OK && meta_decode (reply->meta, &meta) && mp_array (&reader, &count);
    while (count-- && mp_bytes (&reader, &key))
        s_add (self, key, now);
    self->cursor = whole && meta.given & META_cursor ? meta.cursor : 0;
    if (self->cursor) {
        s_list (self);
        return;
    }
    self->quiet = whole && s_tidy (self, now) && !self->crowded ? self->quiet + 1 : 0;
    self->urgent = self->urgent || !whole;
    self->at = 0;
    for (uint32_t at = 0; at < RESOLVER_WORKERS; at++)
        s_assign (self, &self->workers[at], now);
}

uint64_t
resolver_turn (resolver_t *self, uint64_t now)
{
    if (self->pending)
        return UINT64_MAX;
    if (now < self->due)
        return self->due == UINT64_MAX ? UINT64_MAX : self->due - now;
    self->due = UINT64_MAX;
    self->crowded = self->urgent = false;
    self->cursor = 0;
    s_list (self);
    if (self->pending)
        return UINT64_MAX;
    s_rest (self, now);
    return RESOLVER_ROUND_MS;
}

void
resolver_wake (resolver_t *self, uint64_t now)
{
    self->quiet = self->hurried = 0;
    self->urgent = true; // A round in progress may have missed it
    if (!self->pending && self->due > now + RESOLVER_HURRY_MS)
        self->due = now + RESOLVER_HURRY_MS;
}

void
resolver_reply (resolver_t *self, const reply_t *reply, uint32_t mark, uint64_t now)
{
    self->pending--;
    if (mark == S_LIST_MARK)
        s_listed (self, reply, now);
    else if (!s_continue (self, &self->workers[mark], reply)) {
        //  Each further slice of an unreachable partition would take another timeout.
        if (reply->status != ZGRID_OK && reply->status != ZGRID_NOTFOUND && reply->status != ZGRID_MISMATCH)
            self->workers[mark].found = NULL;
        s_assign (self, &self->workers[mark], now);
    }
    if (!self->pending)
        s_rest (self, now);
}
