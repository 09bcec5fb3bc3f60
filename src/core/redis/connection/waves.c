//  waves: see waves.h.
//  SPDX-License-Identifier: MPL-2.0
#include "waves.h"

#include "base/mem.h"

#define S_WAVE_MAX 4096 // Requests

bool
waves_reserve (wave_queue_t **queue_p)
{
    if (!*queue_p && !(*queue_p = mem_alloc_zero (1, sizeof **queue_p)))
        return false;
    wave_queue_t *queue = *queue_p;
    if (queue->count < queue->capacity)
        return true;
    if (queue->begin > queue->count / 2) {
        queue->count -= queue->begin;
        queue->end -= queue->begin;
        memmove (queue->items, queue->items + queue->begin, queue->count * sizeof *queue->items);
        queue->begin = 0;
    }
    return mem_reserve (&queue->items, &queue->capacity, queue->count, sizeof *queue->items);
}

static bool
s_fits_wave (const wave_queue_t *queue, uint32_t actor, bool continues, bool would_follow)
{
    return queue->begin == queue->end
           || (queue->end - queue->begin < S_WAVE_MAX
               && ((would_follow && queue->actors == UINT64_C (1) << actor)
                   || (continues && queue->is_one_command)));
}

static void
s_extend_wave (wave_queue_t *queue)
{
    bool is_first = queue->begin == queue->end;
    const wave_item_t *item = &queue->items[queue->end++];
    queue->actors = (is_first ? 0 : queue->actors) | UINT64_C (1) << item->actor;
    queue->is_one_command = is_first || (queue->is_one_command && item->continues);
}

bool
waves_must_defer (const wave_queue_t *queue, const void *command, uint32_t actor, bool would_follow)
{
    return queue->end < queue->count
           || !s_fits_wave (queue, actor, command == queue->last_command, would_follow);
}

void
waves_add (waves_t *self, wave_queue_t *queue, const void *command, wave_item_t item, bool defers)
{
    if (defers && queue->end == queue->count)
        LIST_INSERT_HEAD (self, queue, list);
    item.continues = command == queue->last_command;
    queue->last_command = command;
    queue->items[queue->count++] = item;
    queue->unanswered++;
    if (!defers)
        s_extend_wave (queue);
}

static bool
s_may_be_locked (const wave_queue_t *queue, const waves_port_t *port, uint32_t at)
{
    return port->may_be_locked && port->may_be_locked (port->arg, queue->items[at].key_hash);
}

//  A request for a locked key is refused, and only its reply would reveal that.
static bool
s_is_executed (const wave_queue_t *queue, const waves_port_t *port)
{
    if (queue->unanswered == queue->count - queue->end)
        return true;
    if (queue->refused || queue->actors & port->busy_actors)
        return false;
    for (uint32_t at = queue->begin; at < queue->end; at++)
        if (s_may_be_locked (queue, port, at))
            return false;
    return true;
}

static void
s_send_wave (wave_queue_t *queue, const waves_port_t *port)
{
    queue->begin = queue->end;
    while (queue->end < queue->count) {
        const wave_item_t *item = &queue->items[queue->end];
        bool would_follow = queue->begin < queue->end && queue->actors >> item->actor & 1
                            && port->would_follow (port->arg, item->slot);
        if (!s_fits_wave (queue, item->actor, item->continues, would_follow)
            || !port->send (port->arg, item->slot))
            return;
        s_extend_wave (queue);
    }
    LIST_REMOVE (queue, list);
}

void
waves_advance (waves_t *self, const waves_port_t *port)
{
    for (wave_queue_t *queue = LIST_FIRST (self), *next; queue; queue = next) {
        next = LIST_NEXT (queue, list);
        if (s_is_executed (queue, port))
            s_send_wave (queue, port);
    }
}

static void
s_reset (wave_queue_t *queue)
{
    if (queue->end < queue->count)
        LIST_REMOVE (queue, list);
    queue->begin = queue->end = queue->count = 0;
    if (queue->is_closed || queue->capacity > S_WAVE_MAX) {
        mem_free (queue->items);
        queue->items = NULL;
        queue->capacity = 0;
    }
    if (queue->is_closed)
        mem_free (queue);
}

void
waves_finish (wave_queue_t *queue)
{
    if (--queue->unanswered == 0)
        s_reset (queue);
}

void
waves_close (wave_queue_t **queue_p)
{
    wave_queue_t *queue = *queue_p;
    *queue_p = NULL;
    if (!queue)
        return;
    queue->is_closed = true;
    if (!queue->unanswered)
        s_reset (queue);
}
