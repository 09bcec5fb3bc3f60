//  sim_precedence: see sim_precedence.h.
//  SPDX-License-Identifier: MPL-2.0
#include "sim_precedence.h"

#include <assert.h>
#include <stdlib.h>

typedef struct {
    uint64_t earliest, latest;
    uint32_t cause; // The operation whose interval determines `earliest`
    enum { S_UNVISITED, S_VISITING, S_VISITED } state;
    buf_t predecessors;
} operation_t;

struct precedence {
    uint32_t count;
    operation_t operations[];
};

precedence_t *
precedence_new (uint32_t count)
{
    precedence_t *self = calloc (1, sizeof *self + count * sizeof (operation_t));
    assert (self);
    self->count = count;
    for (uint32_t at = 0; at < count; at++)
        self->operations[at] = (operation_t) { .latest = UINT64_MAX, .cause = at };
    return self;
}

void
precedence_destroy (precedence_t **self_p)
{
    for (uint32_t at = 0; at < (*self_p)->count; at++)
        buf_clear (&(*self_p)->operations[at].predecessors);
    free (*self_p);
    *self_p = NULL;
}

void
precedence_not_before (precedence_t *self, uint32_t operation, uint64_t time)
{
    if (time > self->operations[operation].earliest)
        self->operations[operation].earliest = time;
}

void
precedence_not_after (precedence_t *self, uint32_t operation, uint64_t time)
{
    if (time && time < self->operations[operation].latest)
        self->operations[operation].latest = time;
}

void
precedence_add (precedence_t *self, uint32_t earlier, uint32_t later)
{
    buf_add (&self->operations[later].predecessors, &earlier, sizeof earlier);
}

//  A depth-first search that finds cycles, and places each operation as early as its predecessors allow.
static bool
s_place (precedence_t *self, uint32_t number, uint32_t *earlier, uint32_t *later)
{
    operation_t *operation = &self->operations[number];
    if (operation->state != S_UNVISITED)
        return operation->state == S_VISITED;
    operation->state = S_VISITING;
    bytes_t rest = buf_bytes (&operation->predecessors);
    for (uint32_t other; bytes_take (&rest, &other, sizeof other);) {
        *earlier = other;
        *later = number;
        if (!s_place (self, other, earlier, later))
            return false;
        if (self->operations[other].earliest > operation->earliest) {
            operation->earliest = self->operations[other].earliest;
            operation->cause = self->operations[other].cause;
        }
    }
    operation->state = S_VISITED;
    *earlier = operation->cause;
    *later = number;
    return operation->earliest <= operation->latest;
}

bool
precedence_check (precedence_t *self, uint32_t *earlier, uint32_t *later)
{
    for (uint32_t at = 0; at < self->count; at++)
        self->operations[at].state = S_UNVISITED;
    for (uint32_t at = 0; at < self->count; at++)
        if (!s_place (self, at, earlier, later))
            return false;
    return true;
}
