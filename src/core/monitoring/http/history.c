//  history: see history.h.
//  SPDX-License-Identifier: MPL-2.0
#include "history.h"

#include <inttypes.h>
#include <stddef.h>
#include <stdio.h>

#include "base/mem.h"
#include "monitoring/statistics/stats_table.h"
#include "protocol/wire.h"

#define S_UNKNOWN UINT64_MAX

typedef struct {
    uint64_t reads, writes, p50, p99;
} s_sample_t;

//  What a node has counted since its start.
typedef struct {
    uint64_t reads, writes;
    uint64_t buckets[STATS_TABLE_ROOM];
} s_sum_t;

struct history {
    uint64_t at; // Of `sum`; 0: there is none
    s_sum_t sum;
    uint32_t count;
    s_sample_t samples[HISTORY_ROOM]; // Sample n is at n modulo size
};

history_t *
history_new (void)
{
    return mem_alloc_zero (1, sizeof (history_t));
}

void
history_destroy (history_t **self_p)
{
    mem_free (*self_p);
    *self_p = NULL;
}

static bool
s_read (bytes_t latency, s_sum_t *sum)
{
    stats_table_t *table = latency.size ? stats_table_new (TABLE_latency, 0) : NULL;
    bool whole = table && stats_table_merge (table, latency);
    uint32_t rows = whole ? stats_table_settle (table) : 0;
    for (uint32_t row = 0; row < rows; row++) {
        const cell_t *cells = stats_table_row (table, row);
        const histogram_t *answer = cells[CELL_latency_answer].histogram;
        op_t op = op_find (cells[CELL_latency_op].bytes);
        if (!answer || op == OP_NONE || op == OP_LOCK || op_has_trait (op, TRAIT_WAITS)
            || op_info (op)->routing != ROUTING_KEY)
            continue;
        *(op_info (op)->writes ? &sum->writes : &sum->reads) += answer->count;
        for (unsigned at = 0; at < STATS_TABLE_ROOM; at++)
            sum->buckets[at] += answer->buckets[at];
    }
    stats_table_destroy (&table);
    return whole;
}

//  Makes `sum` what was added to it since the sample before.
static void
s_subtract (s_sum_t *sum, const s_sum_t *before)
{
    sum->reads -= before->reads;
    sum->writes -= before->writes;
    for (unsigned at = 0; at < STATS_TABLE_ROOM; at++)
        sum->buckets[at] -= before->buckets[at];
}

//  took: milliseconds since the sample before.
static s_sample_t
s_sample (s_sum_t *added, uint64_t took)
{
    histogram_t answers = { .buckets = added->buckets,
                            .bits = STATS_TABLE_BITS,
                            .top = STATS_TABLE_TOP,
                            .count = added->reads + added->writes };
    for (unsigned at = 0; at < STATS_TABLE_ROOM; at++)
        if (added->buckets[at])
            answers.max = histogram_low (&answers, at);
    return (s_sample_t) { .reads = added->reads * 1000 / took,
                          .writes = added->writes * 1000 / took,
                          .p50 = answers.count ? histogram_percentile (&answers, 50) : S_UNKNOWN,
                          .p99 = answers.count ? histogram_percentile (&answers, 99) : S_UNKNOWN };
}

void
history_add (history_t *self, uint64_t now, bytes_t latency)
{
    s_sum_t sum = { 0 };
    s_sample_t *sample = &self->samples[self->count % HISTORY_ROOM];
    bool known = s_read (latency, &sum), first = self->at == 0;
    *sample = (s_sample_t) { S_UNKNOWN, S_UNKNOWN, S_UNKNOWN, S_UNKNOWN };
    if (known && !first && now > self->at) {
        s_sum_t added = sum;
        s_subtract (&added, &self->sum);
        *sample = s_sample (&added, now - self->at);
    }
    self->count += !first;
    if (known) {
        self->sum = sum;
        self->at = now;
    }
}

static void
s_figure (const history_t *self, const char *name, size_t offset, buf_t *out)
{
    uint32_t from = self->count > HISTORY_ROOM ? self->count - HISTORY_ROOM : 0;
    char text[32];
    buf_add_text (out, name);
    for (uint32_t at = from; at < self->count; at++) {
        const uint8_t *sample = (const uint8_t *) &self->samples[at % HISTORY_ROOM];
        uint64_t number;
        memcpy (&number, sample + offset, sizeof number);
        snprintf (text, sizeof text, "%s%" PRIu64, at > from ? "," : "", number);
        buf_add_text (out, number == S_UNKNOWN ? (at > from ? ",null" : "null") : text);
    }
    buf_add_text (out, "]");
}

void
history_json (const history_t *self, buf_t *out)
{
    char text[40];
    snprintf (text, sizeof text, "\"step_ms\":%d", HISTORY_STEP_MS);
    buf_add_text (out, text);
    s_figure (self, ",\"reads\":[", offsetof (s_sample_t, reads), out);
    s_figure (self, ",\"writes\":[", offsetof (s_sample_t, writes), out);
    s_figure (self, ",\"p50_ns\":[", offsetof (s_sample_t, p50), out);
    s_figure (self, ",\"p99_ns\":[", offsetof (s_sample_t, p99), out);
}
