//  sim_mixed: see sim_mixed.h.
//  SPDX-License-Identifier: MPL-2.0
#include "sim_mixed.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "protocol/slot.h"
#include "protocol/status.h"

#define S_ALL ((1U << SERIAL_KEYS) - 1)
#define S_WORK 200000 // States that the check may try

static bytes_t
s_key (unsigned key)
{
    static const char *const names[SERIAL_KEYS] = { "a", "b", "c", "d" };
    return bytes_str (names[key]);
}

static uint32_t
s_partition (const sim_t *sim, unsigned key)
{
    return slot_partition (slot_of_key (s_key (key)), sim->plan.partitions);
}

//  ------------------------------------------------------------------------------------------------
//  Choosing operations

static void
s_command (mixed_client_t *self, op_t op, bytes_t key, option_set_t options)
{
    self->options = (options_t) { .given = options };
    self->command = (commit_ask_t) { .op = op, .key = key, .value = value_nil (), .options = &self->options };
}

static void
s_read (mixed_client_t *self, unsigned key, bool watches)
{
    s_command (self, OP_GET, s_key (key), watches ? OPT_watch : 0);
    self->event.reads |= 1U << key;
    self->event.watches |= (unsigned) watches << key;
}

//  Stores a value, for some with a time to live about as long as a transaction, or removes the key.
static void
s_write (chance_t *chance, mixed_history_t *history, mixed_client_t *self, unsigned key)
{
    self->event.writes |= 1U << key;
    if (chance_of (chance, 0.3)) {
        s_command (self, OP_DEL, s_key (key), 0);
        return;
    }
    bool expires = chance_of (chance, 0.5);
    int32_t value = ++history->last_value;
    self->event.stored[key] = expires ? -value : value;
    snprintf (self->text, sizeof self->text, "%" PRId32, self->event.stored[key]);
    s_command (self, OP_PUT, s_key (key), expires ? OPT_px : 0);
    self->options.time = chance_between (chance, 50, 500);
    self->command.value = value_bytes (bytes_str (self->text));
}

static void
s_destroy (const sim_t *sim, mixed_client_t *self, uint32_t partition)
{
    s_command (self, OP_DESTROY, bytes_of (NULL, 0), OPT_partition);
    self->options.partition = partition;
    for (unsigned key = 0; key < SERIAL_KEYS; key++)
        self->event.writes |= (unsigned) (s_partition (sim, key) == partition) << key;
}

static void
s_transaction (chance_t *chance, mixed_history_t *history, mixed_client_t *self, unsigned keys, double writes)
{
    const commit_ask_t *command = &self->command;
    for (unsigned key = 0; key < SERIAL_KEYS; key++) {
        if (self->watched >> key & 1) {
            wire_add_array (&self->conditions, 3);
            wire_add_text (&self->conditions, MIXED_MAP);
            wire_add_bytes (&self->conditions, s_key (key));
            wire_add_uint (&self->conditions, self->versions[key]);
            self->conditions_count++;
        }
        if (!(keys >> key & 1))
            continue;
        if (chance_of (chance, writes))
            s_write (chance, history, self, key);
        else
            s_read (self, key, false);
        wire_request (&self->records, ++self->records_count, command->op, bytes_str (MIXED_MAP),
                      &command->key, &command->value, command->options);
    }
    self->event.unchanged = self->watched;
    self->watched = 0;
}

void
mixed_begin (sim_t *sim, chance_t *chance, mixed_history_t *history, mixed_client_t *self, bool final)
{
    uint32_t kind = chance_below (chance, 100), key = chance_below (chance, SERIAL_KEYS);
    self->event = (serial_event_t) { .client = self->event.client, .called = sim->now };
    self->conditions_count = self->records_count = 0;
    buf_reset (&self->conditions);
    buf_reset (&self->records);
    if (mixed_has_transactions (self) && !final && kind < 40)
        s_read (self, key, true);
    else if (final || (mixed_has_transactions (self) && kind < 55))
        s_transaction (chance, history, self, S_ALL, 0);
    else if (mixed_has_transactions (self))
        s_transaction (chance, history, self, 1U << key | chance_below (chance, S_ALL + 1), 0.8);
    else if (kind < 60)
        s_read (self, key, false);
    else if (kind < 88)
        s_write (chance, history, self, key);
    else
        s_destroy (sim, self, s_partition (sim, key));
}

//  ------------------------------------------------------------------------------------------------
//  The history

static void
s_note_read (mixed_client_t *self, unsigned key, const reply_t *reply)
{
    char text[16] = "0";
    if (reply->status != ZGRID_OK && reply->status != ZGRID_NOTFOUND) {
        self->event.reads &= ~(1U << key); // The reply of this part of the transaction was lost
        return;
    }
    if (reply->status == ZGRID_OK)
        snprintf (text, sizeof text, "%.*s", (int) reply->value.bytes.size,
                  (const char *) reply->value.bytes.data);
    self->event.seen[key] = (int32_t) strtol (text, NULL, 10);
    if (self->event.watches >> key & 1) {
        self->watched |= 1U << key;
        self->versions[key] = reply->version;
    }
}

static void
s_note_reads (sim_t *sim, mixed_client_t *self, const reply_t *reply)
{
    mp_reader_t reader = mp_of (reply->value.bytes);
    uint32_t count = 0;
    reply_t part = *reply;
    bool is_rejected = false;
    if (self->records_count && (!mp_array (&reader, &count) || count != self->records_count))
        sim_fail (sim, "mixed: a transaction has the wrong number of replies");
    for (unsigned key = 0; key < SERIAL_KEYS; key++) {
        if (count && (self->event.reads | self->event.writes) >> key & 1
            && wire_next_reply (&reader, &part) != WIRE_RECORD)
            sim_fail (sim, "mixed: a reply of a transaction cannot be read");
        if (self->event.reads >> key & 1)
            s_note_read (self, key, &part);
        is_rejected = is_rejected || (self->event.writes >> key & 1 && part.status == ZGRID_UNAVAILABLE);
    }
    //  On a full disk, an EXEC within one partition succeeds but rejects its writes. None may take effect.
    if (is_rejected)
        self->event.writes = 0;
}

void
mixed_end (sim_t *sim, mixed_history_t *history, mixed_client_t *self, const reply_t *reply)
{
    unsigned status = reply->status;
    if (status == ZGRID_MISMATCH || status == ZGRID_TIMEOUT || status == ZGRID_UNAVAILABLE
        || status == ZGRID_BUSY || (status == ZGRID_NOMEM && sim->plan.full))
        return; // It has not happened
    if (status == ZGRID_OK || status == ZGRID_NOTFOUND) {
        self->event.returned = sim->now;
        s_note_reads (sim, self, reply);
    } else if (status == ZGRID_MAYBE || status == ZGRID_PARTIAL) {
        self->event.returned = LINEAR_NEVER;
        self->event.reads = self->event.watches = 0;
    } else
        sim_fail (sim, "mixed: unexpected status %s", status_name ((int) status));
    if (history->count == history->capacity) {
        history->capacity = history->capacity ? history->capacity * 2 : 256;
        serial_event_t *events = realloc (history->events, history->capacity * sizeof *events);
        assert (events);
        history->events = events;
    }
    history->events[history->count++] = self->event;
}

void
mixed_check (sim_t *sim, mixed_history_t *history)
{
    char text[200];
    size_t stuck = 0;
    for (unsigned key = 0; key < SERIAL_KEYS; key++)
        if (sim->check.cut[s_partition (sim, key)])
            return; // A power cut has taken acknowledged single writes, as storage.sync allows
    linear_verdict_t verdict = serial_check (history->events, history->count, S_WORK, &stuck);
    sim->totals.commits_mixed += verdict == LINEAR_YES ? history->count : 0;
    sim->totals.commits_undecided += verdict == LINEAR_UNDECIDED;
    if (verdict != LINEAR_NO)
        return;
    serial_print (&history->events[stuck], text, sizeof text);
    sim_fail (sim, "mixed: not strictly serializable: %s", text);
    for (uint32_t at = 0; at < history->count && sim->trace; at++) {
        serial_print (&history->events[at], text, sizeof text);
        sim_say (sim, "%s", text);
    }
}
