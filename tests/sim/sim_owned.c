//  sim_owned: see sim_owned.h.
//  SPDX-License-Identifier: MPL-2.0
#include "sim_owned.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "protocol/companion_name.h"
#include "protocol/feature.h"
#include "protocol/status.h"
#include "storage/requests/call.h"

#define S_TABLES 4
#define S_CLIENTS (S_TABLES + 1) // The last one is the leader. A reply's ID modulo this tells whose it is
#define S_MAP "tables"
#define S_GUARDED_MAP "guarded"
#define S_ROWS 32
#define S_ALL_ROWS UINT32_MAX
#define S_PIECE 12      // The most rows in one request
#define S_VALUE_MAX 600 // Some values get a separate node
#define S_LATE 6        // Earlier requests that may arrive again

typedef enum { S_OWN, S_RENEW, S_READ, S_FOREIGN_DELETE, S_FOREIGN_EXPIRE } s_action_t;

//  An OWN, in a form from which it can be sent again.
typedef struct {
    options_t options;
    uint32_t fields;         // One bit for each row that it sets or removes
    uint32_t values[S_ROWS]; // 0 removes the row
} s_write_t;

typedef struct {
    uint32_t index;
    uint64_t id, timer; // Of the only request whose reply is still awaited, and of the only valid timer
    uint64_t called;    // When that request was sent
    s_action_t action;
    uint64_t ttl, token, stored, step;
    uint64_t held_until; // The table must not lapse before this time
    uint32_t values[S_ROWS];
    uint32_t pending; // The rows that have not been acknowledged
    bool needs_reset;
    bool must_write; // Only an OWN can tell which state the table is in
    s_write_t last, late[S_LATE];
} s_table_t;

//  Each leader replaces its predecessor, reads the guarded key twice, and then writes its token there.
typedef enum { S_TAKE_OVER, S_FIRST_READ, S_SECOND_READ, S_WRITE } s_stage_t;

typedef struct {
    uint64_t id, timer;
    s_stage_t stage;
    int64_t token, first_read;
    char guarded[16];
} s_leader_t;

struct owned_side {
    s_table_t tables[S_TABLES];
    s_leader_t leader;
    bool has_ended;
};

static event_fn s_on_timer;

static void
s_set_timer (sim_t *sim, uint32_t client, uint64_t *timer, uint64_t delay)
{
    event_t *event = event_new (s_on_timer, bytes_of (NULL, 0));
    event->number = client;
    event->a = ++*timer;
    sim_at (sim, sim->now + delay, event);
}

static void
s_send (sim_t *sim, uint64_t id, op_t op, const char *map, const char *name, value_t value,
        const options_t *options)
{
    const bytes_t key = bytes_str (name ? name : "");
    buf_t body = BUF_INIT;
    wire_begin (&body);
    wire_request (&body, id, op, bytes_str (map), name ? &key : NULL, &value, options);
    event_t *event = event_new (router_on_request, buf_bytes (&body));
    buf_clear (&body);
    event->kind = ITEM_CLIENT;
    event->process = SIM_NOBODY;
    event->port = SIM_ROUTER_PORT;
    event->route = (route_t) { .client = SIM_OWNED_CLIENT, .via = SIM_NOBODY };
    network_send (sim, SIM_NOBODY, chance_below (&sim->chance.owned, sim->plan.slots), event);
}

static value_t
s_tree (const buf_t *encoded)
{
    return (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (encoded) };
}

static bool
s_is_temporary (unsigned status)
{
    return status == ZGRID_MOVED || status == ZGRID_TRYAGAIN || status == ZGRID_BUSY
           || status == ZGRID_UNAVAILABLE || status == ZGRID_TIMEOUT || status == ZGRID_MAYBE;
}

//  ------------------------------------------------------------------------------------------------
//  The owners' requests

static bytes_t
s_value (uint32_t number, uint8_t room[S_VALUE_MAX])
{
    memset (room, 'v', S_VALUE_MAX);
    memcpy (room, &number, sizeof number);
    return bytes_of (room, sizeof number + number % (S_VALUE_MAX - sizeof number));
}

static void
s_ask (sim_t *sim, const s_table_t *self, uint64_t id, op_t op, value_t value, const options_t *options)
{
    char name[32];
    (void) snprintf (name, sizeof name, "table%" PRIu32, self->index);
    s_send (sim, id, op, S_MAP, name, value, options);
}

static void
s_send_write (sim_t *sim, const s_table_t *self, uint64_t id, const s_write_t *write)
{
    buf_t rows = BUF_INIT;
    uint8_t room[S_VALUE_MAX];
    wire_add_array (&rows, 2 * (uint32_t) __builtin_popcount (write->fields));
    for (uint8_t row = 0; row < S_ROWS; row++) {
        if (!(write->fields >> row & 1))
            continue;
        wire_add_bytes (&rows, bytes_of (&row, 1));
        if (write->values[row])
            wire_add_bytes (&rows, s_value (write->values[row], room));
        else
            wire_add_nil (&rows);
    }
    s_ask (sim, self, id, OP_OWN, s_tree (&rows), &write->options);
    buf_clear (&rows);
}

static void
s_write (sim_t *sim, s_table_t *self)
{
    s_write_t *write = &self->last;
    uint32_t rest = self->pending;
    for (unsigned count = 0; rest && count < S_PIECE; count++)
        rest &= rest - 1;
    write->fields = self->pending & ~rest;
    memcpy (write->values, self->values, sizeof write->values);
    write->options = (options_t) { .given = OPT_px | OPT_instance | OPT_step,
                                   .time = self->ttl,
                                   .instance = 1 + self->index,
                                   .step = ++self->step,
                                   .owner = self->token,
                                   .stored = self->stored };
    write->options.given |= (self->token ? OPT_owner | OPT_stored : 0) | (self->index % 2 ? OPT_nx : 0)
                            | (self->needs_reset ? OPT_reset : 0) | (rest ? OPT_loading : 0);
    //  Resets are rare, so half of the places are reserved for them.
    self->late[chance_below (&sim->chance.owned, S_LATE / 2) + (self->needs_reset ? S_LATE / 2 : 0)] = *write;
    self->must_write = true;
    s_send_write (sim, self, self->id, write);
}

static void
s_change_rows (sim_t *sim, s_table_t *self)
{
    if (chance_of (&sim->chance.owned, 0.1)) {
        memset (self->values, 0, sizeof self->values);
        self->pending = S_ALL_ROWS;
        return;
    }
    for (uint32_t count = 1 + chance_below (&sim->chance.owned, S_PIECE); count; count--) {
        uint32_t row = chance_below (&sim->chance.owned, S_ROWS);
        self->values[row] = chance_of (&sim->chance.owned, 0.2)
                                ? 0
                                : 1 + chance_below (&sim->chance.owned, 1000000);
        self->pending |= 1u << row;
    }
}

static void
s_send_command (sim_t *sim, const s_table_t *self, op_t op, const char *command)
{
    buf_t words = BUF_INIT;
    wire_add_array (&words, op == OP_UPDATE ? 2 : 1);
    wire_add_text (&words, command);
    if (op == OP_UPDATE)
        wire_add_bytes (&words, bytes_of ("", 1));
    s_ask (sim, self, self->id, op, s_tree (&words), NULL);
    buf_clear (&words);
}

static void
s_act (sim_t *sim, s_table_t *self)
{
    const s_write_t *late = &self->late[chance_below (&sim->chance.owned, S_LATE)];
    if (late->options.step && chance_of (&sim->chance.owned, 0.3))
        s_send_write (sim, self, (self->id += S_CLIENTS), late);
    if (chance_of (&sim->chance.owned, 0.2))
        s_change_rows (sim, self);
    uint32_t choice = chance_below (&sim->chance.owned, 100);
    self->action = self->pending || self->must_write ? S_OWN
                   : choice < 55                     ? S_RENEW
                   : choice < 90                     ? S_READ
                   : choice < 95                     ? S_FOREIGN_DELETE
                                                     : S_FOREIGN_EXPIRE;
    self->id += S_CLIENTS;
    self->called = sim->now;
    if (self->action == S_OWN)
        s_write (sim, self);
    else if (self->action == S_RENEW)
        s_ask (sim, self, self->id, OP_RENEW, value_int ((int64_t) self->token),
               &(options_t) { .given = OPT_stored, .stored = self->stored });
    else if (self->action == S_FOREIGN_EXPIRE)
        s_ask (sim, self, self->id, OP_EXPIRE, value_int (3600), NULL);
    else if (self->action == S_READ)
        s_send_command (sim, self, OP_QUERY, "HGETALL");
    else
        s_send_command (sim, self, OP_UPDATE, "HDEL");
    s_set_timer (sim, self->index, &self->timer, chance_between (&sim->chance.owned, 100000, 300000));
}

//  ------------------------------------------------------------------------------------------------
//  The owners' replies

static bool
s_has_rows (const s_table_t *self, value_t result)
{
    mp_reader_t reader = mp_of (result.bytes);
    uint32_t words, expected = 0;
    uint8_t room[S_VALUE_MAX];
    for (uint32_t row = 0; row < S_ROWS; row++)
        expected += self->values[row] ? 2 : 0;
    if (result.kind != VALUE_TREE || !mp_array (&reader, &words) || words != expected)
        return false;
    for (bytes_t field, value; words; words -= 2)
        if (!mp_bytes (&reader, &field) || !mp_bytes (&reader, &value) || field.size != 1
            || field.data[0] >= S_ROWS || !bytes_equal (value, s_value (self->values[field.data[0]], room)))
            return false;
    return true;
}

//  Nobody competes for the keys, so only a lapse can explain a state that the owner does not expect.
static bool
s_is_allowed (const sim_t *sim, const s_table_t *self, const reply_t *reply)
{
    bool may_have_lapsed = sim->now >= self->held_until;
    unsigned status = reply->status;
    switch (self->action) {
        case S_OWN:
            return status == ZGRID_OK ? may_have_lapsed || (uint64_t) reply->value.integer == self->token
                                      : status == ZGRID_NOTFOUND && may_have_lapsed && !self->needs_reset;
        case S_RENEW: // After a lapse, a late request may have got a new token
            return status == ZGRID_OK
                       ? reply->version == self->stored
                       : may_have_lapsed && (status == ZGRID_NOTFOUND || status == ZGRID_REPLACED);
        case S_READ:
            return status == ZGRID_OK
                   && (reply->version == self->stored ? s_has_rows (self, reply->value) : may_have_lapsed);
        case S_FOREIGN_DELETE:
            return status == ZGRID_WRONGTYPE || (may_have_lapsed && status == ZGRID_OK && !reply->version);
        case S_FOREIGN_EXPIRE:
            return status == ZGRID_WRONGTYPE || (may_have_lapsed && status == ZGRID_NOTFOUND);
    }
    return false;
}

static void
s_apply (sim_t *sim, s_table_t *self, const reply_t *reply)
{
    if (reply->status == ZGRID_OK) // The members' clocks may run fast
        self->held_until = self->called + self->ttl * 900;
    if (reply->status == ZGRID_OK && self->action == S_OWN) {
        self->token = (uint64_t) reply->value.integer;
        self->stored = reply->version;
        self->pending &= ~self->last.fields;
        self->needs_reset = self->must_write = false;
        sim->totals.owned_commits++;
    } else if (reply->status == ZGRID_NOTFOUND) {
        self->pending = S_ALL_ROWS;
        self->needs_reset = true;
        sim->totals.owned_reloads++;
    } else if (reply->status == ZGRID_REPLACED)
        self->must_write = true;
}

static void
s_take_reply (sim_t *sim, s_table_t *self, const reply_t *reply)
{
    if (reply->id != self->id || s_is_temporary (reply->status) || chance_of (&sim->chance.owned, 0.15))
        return;
    TRACE (sim, "table %" PRIu32 ": action %d gets %s", self->index, self->action,
           status_name ((int) reply->status));
    self->id += S_CLIENTS; // A duplicate of the reply must not count
    if (!s_is_allowed (sim, self, reply))
        sim_fail (sim,
                  "table %" PRIu32 ": action %d gets %s with version %" PRIu64 ", but version %" PRIu64
                  " is held until %" PRIu64,
                  self->index, self->action, status_name ((int) reply->status), reply->version, self->stored,
                  self->held_until);
    else if (self->action <= S_RENEW)
        s_apply (sim, self, reply);
    bool falls_silent = self->index >= S_TABLES / 2 && chance_of (&sim->chance.owned, 0.05);
    s_set_timer (sim, self->index, &self->timer,
                 falls_silent ? self->ttl * 1500 : chance_between (&sim->chance.owned, 1000, 150000));
}

//  ------------------------------------------------------------------------------------------------
//  The leaders

static void
s_write_fenced (sim_t *sim, const s_leader_t *self)
{
    char text[24];
    (void) snprintf (text, sizeof text, "%" PRId64, self->token);
    const bytes_t name = bytes_str ("leader"), guarded = bytes_str (self->guarded);
    const value_t token = value_int (self->token), value = value_bytes (bytes_str (text));
    buf_t transaction = BUF_INIT;
    wire_add_array (&transaction, 2);
    wire_add_array (&transaction, 0);
    wire_add_array (&transaction, 2);
    wire_request (&transaction, 1, OP_HELD, bytes_str (S_MAP), &name, &token, NULL);
    wire_request (&transaction, 2, OP_PUT, bytes_str (S_GUARDED_MAP), &guarded, &value, NULL);
    s_send (sim, self->id, OP_TRANSACT, S_MAP, NULL, s_tree (&transaction), NULL);
    buf_clear (&transaction);
}

static void
s_lead (sim_t *sim, s_leader_t *self)
{
    uint64_t delay = 200000;
    self->id += S_CLIENTS;
    if (self->stage == S_TAKE_OVER)
        s_send (sim, self->id, OP_KEEP, S_MAP, "leader", value_bytes (bytes_str ("here")),
                &(options_t) { .given = OPT_px, .time = 1000 });
    else if (self->stage != S_WRITE)
        s_send (sim, self->id, OP_GET, S_GUARDED_MAP, self->guarded, value_nil (), NULL);
    else { // The next leader does not wait for the outcome
        s_write_fenced (sim, self);
        self->id += S_CLIENTS;
        self->stage = S_TAKE_OVER;
        delay = chance_between (&sim->chance.owned, 100, 10000);
    }
    s_set_timer (sim, S_TABLES, &self->timer, delay);
}

static void
s_take_leader_reply (sim_t *sim, s_leader_t *self, const reply_t *reply)
{
    int64_t read = 0;
    if (reply->id != self->id || s_is_temporary (reply->status))
        return;
    if (self->stage != S_TAKE_OVER && reply->status == ZGRID_OK)
        (void) call_number (reply->value, &read);
    if (self->stage == S_TAKE_OVER && reply->status != ZGRID_OK)
        sim_fail (sim, "a new leader gets %s", status_name ((int) reply->status));
    else if (self->stage == S_TAKE_OVER)
        self->token = reply->value.integer;
    else if (self->stage == S_FIRST_READ) {
        sim->totals.fenced_writes += read != self->first_read;
        self->first_read = read;
    } else if (read != self->first_read)
        sim_fail (sim,
                  "the leader with token %" PRId64 " has written after the one with %" PRId64 " took over",
                  read, self->token);
    self->id += S_CLIENTS;
    self->stage++;
    s_set_timer (sim, S_TABLES, &self->timer, self->stage == S_SECOND_READ ? 100000 : 1);
}

//  ------------------------------------------------------------------------------------------------
//  The schedule

static void
s_on_timer (sim_t *sim, event_t *event)
{
    struct owned_side *self = sim->owned;
    uint32_t client = event->number;
    uint64_t *timer = client < S_TABLES ? &self->tables[client].timer : &self->leader.timer;
    bool is_current = event->a == *timer && !self->has_ended;
    const view_t *view = check_newest (sim);
    event_free (event);
    if (is_current && !view)
        s_set_timer (sim, client, timer, 100000);
    else if (is_current && client < S_TABLES)
        s_act (sim, &self->tables[client]);
    else if (is_current)
        s_lead (sim, &self->leader);
}

void
owned_side_on_reply (sim_t *sim, event_t *event)
{
    mp_reader_t reader;
    reply_t reply;
    network_arrived (sim, event);
    bool opened = wire_open (event_body (event), &reader);
    while (opened && wire_next_reply (&reader, &reply) == WIRE_RECORD)
        if (reply.id % S_CLIENTS < S_TABLES)
            s_take_reply (sim, &sim->owned->tables[reply.id % S_CLIENTS], &reply);
        else
            s_take_leader_reply (sim, &sim->owned->leader, &reply);
    event_free (event);
}

void
owned_side_plan (plan_t *plan)
{
    plan->owned = true;
    plan->quiet = 12 * SIM_SECOND;
}

void
owned_side_start (sim_t *sim)
{
    if (!sim->plan.owned)
        return;
    struct owned_side *self = sim->owned = calloc (1, sizeof *self);
    assert (self);
    for (uint32_t index = 0; index < S_TABLES; index++) {
        s_table_t *table = &self->tables[index];
        table->id = table->index = index;
        table->ttl = chance_between (&sim->chance.owned, 500, 3000);
        table->needs_reset = table->must_write = true;
        s_set_timer (sim, index, &table->timer, 100000);
    }
    self->leader.id = S_TABLES;
    (void) snprintf (self->leader.guarded, sizeof self->leader.guarded, "key%" PRIu32,
                     chance_below (&sim->chance.owned, 1000));
    s_set_timer (sim, S_TABLES, &self->leader.timer, 100000);
}

static uint64_t
s_count_entries (storage_t *storage, uint32_t local, bytes_t name)
{
    const map_t *map = map_find (storage, name);
    const store_t *store = map ? map_store (map, local) : NULL;
    return store ? store_entries (store) : 0;
}

void
owned_side_stop (sim_t *sim)
{
    if (sim->owned)
        sim->owned->has_ended = true;
}

bool
owned_side_settled (sim_t *sim, char *why, size_t size)
{
    if (!sim->owned)
        return true;
    owned_side_stop (sim);
    const view_t *view = check_newest (sim);
    companion_name_t companion;
    uint64_t remains = 0;
    for (uint32_t partition = 0; partition < view->partitions; partition++)
        for (unsigned at = 0; at < view->parts[partition].reps_count; at++) {
            const process_t *process = process_of (sim, view->parts[partition].reps[at]);
            storage_t *storage = process->actors[partition % process->actors_count].storage;
            uint32_t local = partition / process->actors_count;
            if (!sim->plan.followers) // Their owners never stop, and have records in the same table
                remains += storage->partitions[local].locks.lapses.count;
            remains += s_count_entries (storage, local, bytes_str (S_MAP))
                       + s_count_entries (storage, local, companion_name (bytes_str (S_MAP), &companion));
        }
    if (remains)
        (void) snprintf (why, size, "%" PRIu64 " tables, nodes or records have outlived their owners",
                         remains);
    return remains == 0;
}
