//  op_stats: see op_stats.h.
//  SPDX-License-Identifier: MPL-2.0
#include "op_stats.h"

#include "base/mem.h"
#include "stats_table.h"

op_stats_t *
op_stats_new (const op_stats_config_t *config)
{
    op_stats_t *self = mem_alloc_zero (1, sizeof (op_stats_t));
    if (!self)
        return NULL;
    self->config = *config;
    self->random = 0x9e3779b97f4a7c15;
    self->hot = hot_keys_new (HOT_ROOM);
    self->slow = slow_log_new ();
    if (!self->hot || !self->slow)
        op_stats_destroy (&self);
    else
        op_stats_set_sample (self);
    return self;
}

void
op_stats_destroy (op_stats_t **self_p)
{
    op_stats_t *self = *self_p;
    if (!self)
        return;
    for (unsigned op = 0; op < OP_LIMIT; op++) {
        mem_free (self->execute[op]);
        mem_free (self->answer[op]);
    }
    hot_keys_destroy (&self->hot);
    slow_log_destroy (&self->slow);
    mem_free (self);
    *self_p = NULL;
}

void
op_stats_set_sample (op_stats_t *self)
{
    //  xorshift64* (Vigna, 2016); 1 to 2 * sampling - 1, so that its mean is sampling
    uint64_t random = self->random;
    random ^= random >> 12;
    random ^= random << 25;
    random ^= random >> 27;
    self->random = random;
    uint64_t span = 2 * (uint64_t) self->config.sampling - 1;
    self->until_sample = 1 + (uint32_t) ((random * 0x2545f4914f6cdd1d >> 32) % span);
}

//  ------------------------------------------------------------------------------------------------
//  Latencies

//  If out of memory for a histogram, its values are not reported.
static void
s_add (histogram_t **histogram_p, uint64_t value, uint64_t times)
{
    if (!*histogram_p) {
        histogram_t *fresh = mem_alloc (sizeof (histogram_t) + STATS_TABLE_ROOM * sizeof (uint64_t));
        if (!fresh)
            return;
        histogram_init (fresh, STATS_TABLE_BITS, STATS_TABLE_TOP, (uint64_t *) (void *) (fresh + 1));
        *histogram_p = fresh;
    }
    histogram_add_many (*histogram_p, value, times);
}

static inline void
s_count (op_tally_t *tally, unsigned op, uint32_t records)
{
    if (records && !tally->records[op])
        tally->ops[tally->size++] = (uint16_t) op;
    tally->records[op] += records;
}

void
op_stats_begin (op_stats_t *self, bytes_t client)
{
    while (self->body.size) // The previous message got no reply
        self->body.records[self->body.ops[--self->body.size]] = 0;
    self->began = self->lapped = self->config.clock ();
    self->client = client;
    self->sender = NULL;
    self->clients = NULL;
    self->is_forwarded = false;
}

void
op_stats_add (op_stats_t *self, const op_stats_run_t *run)
{
    unsigned op = run->op < OP_LIMIT ? run->op : OP_NONE;
    op_stats_op_t *counts = &self->ops[op];
    counts->records += run->records;
    counts->failed += run->failed;
    counts->bytes_in += run->bytes_in;
    counts->bytes_out += run->bytes_out;
    if (op == OP_WITH) // It has no reply of its own; its time counts for the records it belongs to
        return;
    s_count (&self->group, op, run->records);
    self->group_count += run->records;
}

uint64_t
op_stats_lap (op_stats_t *self)
{
    if (self->group_count == 0)
        return 0;
    uint64_t now = self->config.clock (), took = now - self->lapped, each = took / self->group_count;
    while (self->group.size) {
        unsigned op = self->group.ops[--self->group.size];
        s_add (&self->execute[op], each, self->group.records[op]);
        self->ops[op].time += each * self->group.records[op];
        s_count (&self->body, op, self->group.records[op]);
        self->group.records[op] = 0;
    }
    self->group_count = 0;
    self->lapped = now;
    return self->config.slow && took >= self->config.slow ? took : 0;
}

void
op_stats_slow (op_stats_t *self, slow_log_record_t *record, uint64_t took, uint32_t group, uint64_t wall)
{
    const client_stat_t *sender = self->sender;
    if (self->is_forwarded || (sender && sender->is_member))
        return;
    record->address = bytes_str (sender ? sender->address : "");
    record->user = bytes_str (sender ? sender->user : "");
    record->at = wall;
    record->took = took;
    record->group = group;
    record->client = self->client;
    slow_log_add (self->slow, record);
}

//  ------------------------------------------------------------------------------------------------
//  Replies

void
op_stats_answer (op_stats_t *self)
{
    uint64_t took = self->lapped - self->began;
    while (self->body.size) {
        unsigned op = self->body.ops[--self->body.size];
        s_add (&self->answer[op], took, self->body.records[op]);
        self->body.records[op] = 0;
    }
    self->client = bytes_of (NULL, 0);
    self->sender = NULL;
}

size_t
op_stats_pack (op_stats_t *self, uint8_t packed[OP_STATS_PACKED_MAX])
{
    uint8_t *at = packed;
    memcpy (at, &self->began, sizeof self->began);
    at += sizeof self->began;
    while (self->body.size) {
        unsigned op = self->body.ops[--self->body.size];
        *at++ = (uint8_t) op;
        memcpy (at, &self->body.records[op], sizeof self->body.records[op]);
        at += sizeof self->body.records[op];
        self->body.records[op] = 0;
    }
    self->client = bytes_of (NULL, 0);
    self->sender = NULL;
    return (size_t) (at - packed);
}

void
op_stats_answer_later (op_stats_t *self, bytes_t packed)
{
    uint64_t began;
    uint32_t times;
    if (packed.size < sizeof began)
        return;
    memcpy (&began, packed.data, sizeof began);
    uint64_t took = self->config.clock () - began;
    for (size_t at = sizeof began; at + 1 + sizeof times <= packed.size; at += 1 + sizeof times) {
        memcpy (&times, packed.data + at + 1, sizeof times);
        if (packed.data[at] < OP_LIMIT)
            s_add (&self->answer[packed.data[at]], took, times);
    }
}
