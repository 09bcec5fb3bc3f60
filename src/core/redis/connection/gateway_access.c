//  gateway_access: see gateway_access.h.
//  SPDX-License-Identifier: MPL-2.0
#include "gateway_access.h"

#include "base/mem.h"
#include "gateway_impl.h"

//  ------------------------------------------------------------------------------------------------
//  Connections

redis_connection_t *
gateway_connection (const gateway_t *self, uint64_t id)
{
    return (redis_connection_t *) hash_table_find (&self->by_id, id);
}

redis_connection_t *
gateway_first_connection (const gateway_t *self)
{
    return TAILQ_FIRST (&self->connections);
}

//  ------------------------------------------------------------------------------------------------
//  Requests that continue later

void
gateway_defer (gateway_t *self, deferred_t *deferred)
{
    TAILQ_INSERT_TAIL (&self->deferred, deferred, list);
}

void
gateway_defer_first (gateway_t *self, deferred_t *deferred)
{
    TAILQ_INSERT_HEAD (&self->deferred, deferred, list);
}

void
gateway_postpone (gateway_t *self, deferred_t *deferred)
{
    TAILQ_INSERT_TAIL (&self->postponed, deferred, list);
}

void
gateway_wake_postponed (gateway_t *self)
{
    deferred_t *next = TAILQ_FIRST (&self->postponed);
    if (!next)
        return;
    TAILQ_REMOVE (&self->postponed, next, list);
    gateway_defer (self, next);
}

//  ------------------------------------------------------------------------------------------------
//  Objects that all connections share

subscriptions_t *
gateway_subscriptions (const gateway_t *self)
{
    return self->subscriptions;
}

script_texts_t *
gateway_texts (gateway_t *self)
{
    return &self->texts;
}

command_stats_t *
gateway_command_stats (gateway_t *self)
{
    return &self->command_stats;
}

buf_t *
gateway_words (gateway_t *self)
{
    return &self->words;
}

hash_table_t *
gateway_key_queues (gateway_t *self)
{
    return &self->queues;
}

lazy_queue_t *
gateway_garbage (gateway_t *self)
{
    return &self->garbage;
}

//  ------------------------------------------------------------------------------------------------
//  Batches and sandboxes

void
gateway_suspend_spanning (gateway_t *self, uint64_t duration)
{
    self->context.no_spanning_until = gateway_now (self) + duration;
}

uint32_t
gateway_next_batch_seed (gateway_t *self)
{
    const gateway_port_t *port = gateway_port (self);
    if (!self->batch_seed && port->random)
        port->random (port->arg, (uint8_t *) &self->batch_seed, sizeof self->batch_seed);
    return ++self->batch_seed * 2654435761U;
}

void
gateway_prepare_sandbox (gateway_t *self, view_format_t format)
{
    self->context.format = format;
}

void
gateway_prepare_executor (gateway_t *self, timestamps_t moment, view_format_t format)
{
    self->context.moment = moment;
    self->context.format = format;
}

//  ------------------------------------------------------------------------------------------------
//  INFO and CONFIG

void
gateway_count_error (gateway_t *self, const char *text)
{
    info_count_errors (&self->error_codes, text, 1);
    gateway_counters (self)->errors++;
}

const info_errors_t *
gateway_error_codes (const gateway_t *self)
{
    return &self->error_codes;
}

const info_sample_t *
gateway_older_sample (const gateway_t *self)
{
    return &self->samples[1];
}

bool
gateway_is_probe_due (const gateway_t *self)
{
    return gateway_now (self) >= self->probe_at;
}

void
gateway_schedule_probe (gateway_t *self, uint64_t delay)
{
    self->probe_at = gateway_now (self) + delay;
}

const char *
gateway_tuned_value (const gateway_t *self, size_t place)
{
    return self->tuned ? self->tuned[place] : NULL;
}

bool
gateway_tune (gateway_t *self, size_t place, uint32_t count, bytes_t value)
{
    if (!self->tuned && (self->tuned = mem_alloc_zero (count, sizeof (char *))))
        self->tuned_count = count;
    char *text = self->tuned ? mem_alloc_zero (1, value.size + 1) : NULL;
    if (!text)
        return false;
    memcpy (text, value.data, value.size);
    mem_free (self->tuned[place]);
    self->tuned[place] = text;
    return true;
}
