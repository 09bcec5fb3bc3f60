//  node_state: texts, log and settings, used by all parts of a node.
//  SPDX-License-Identifier: MPL-2.0
#include "node_impl.h"

#include <stdarg.h>

#include "host/context.h"

bool
node_fail (zgrid_node_t *self, const char *format, ...)
{
    char text[1024];
    va_list arguments;
    va_start (arguments, format);
    int size = vsnprintf (text, sizeof text, format, arguments);
    va_end (arguments);
    buf_reset (&self->why);
    buf_add (&self->why, text, size < (int) sizeof text ? (size_t) size : sizeof text - 1);
    buf_add (&self->why, "", 1);
    return false;
}

actor_t *
node_start_actor (zgrid_node_t *self, const char *subject, const actor_spec_t *spec, const void *args)
{
    buf_t why = BUF_INIT;
    actor_t *actor = actor_new (spec, args, &why);
    if (!actor)
        node_fail (self, "%s: %.*s", subject, (int) why.size, (const char *) why.data);
    buf_clear (&why);
    return actor;
}

const char *
node_text (const zgrid_node_t *self, setting_t id)
{
    return settings_text (self->settings, id);
}

static void
s_line (void *arg, log_fn_level_t level, const char *event, const char *const *pairs)
{
    static const log_level_t levels[] = { LEVEL_ERROR, LEVEL_WARNING, LEVEL_INFO };
    const zgrid_node_t *self = arg;
    log_pairs (self->log, levels[level], event, pairs);
}

log_fn_t
node_log_fn (zgrid_node_t *self)
{
    return (log_fn_t) { s_line, self };
}

int
node_peer_affinity (const zgrid_node_t *self)
{
    return context_io_threads (self->context) < 2 ? 0 : 2;
}

bool
node_inherited (zgrid_node_t *self)
{
    bool inherited = self->running && self->life != context_life ();
    if (inherited)
        node_fail (self, "the node belongs to the parent process and cannot be used after fork");
    return inherited;
}

uint64_t
node_memory_ceiling (const zgrid_node_t *self)
{
    return self->limits.process ? self->limits.process : self->limits.container;
}

uint64_t
node_buffer_bytes (const zgrid_node_t *self, setting_t id, uint64_t share, uint64_t least)
{
    uint64_t bytes = settings_uint (self->settings, id), fitting = self->limits.container / share;
    if (!self->limits.container || !settings_is_default (self->settings, id))
        return bytes;
    return sooner (bytes, fitting > least ? fitting : least);
}
