//  signal_delivery: see signal_delivery.h.
//  SPDX-License-Identifier: MPL-2.0
#include "signal_delivery.h"

#include <signal.h>
#include <unistd.h>

#include "descendants.h"
#include "stop_signals.h"

#define S_TIME_ERROR_MS 20 // Start times are rounded, and a broadcast takes a moment
#define S_ASKED_MAX 65536

static const process_info_t *
s_find_asked (const signal_delivery_t *self, const process_info_t *process)
{
    const process_info_t *asked = (const process_info_t *) (const void *) self->asked.data;
    for (size_t at = 0; at < self->asked.size / sizeof *asked; at++)
        if (asked[at].id == process->id && asked[at].started_at == process->started_at)
            return &asked[at];
    return NULL;
}

//  Background commands ignore SIGINT and SIGQUIT, so they still need a SIGTERM afterward.
static void
s_remember (signal_delivery_t *self, const process_info_t *process, int number)
{
    if ((number == SIGTERM || !(process->ignored & SIGNAL_BIT (number))) && !s_find_asked (self, process)
        && self->asked.size < S_ASKED_MAX * sizeof *process)
        buf_add (&self->asked, process, sizeof *process);
}

//  A program may survive Ctrl-C and carry on, so only SIGTERM is remembered beyond the next request.
static void
s_begin_request (signal_delivery_t *self, int number)
{
    if (self->request != SIGTERM)
        buf_reset (&self->asked);
    self->request = number;
}

static bool
s_has_reached (signal_broadcast_t broadcast, pid_t id, pid_t group)
{
    return broadcast.at && (broadcast.to_unit ? process_info_is_in_own_unit (id) : group == broadcast.group);
}

static bool
s_is_command_of_selected_shell (const descendant_t *item)
{
    return item->parent && item->parent->is_selected
           && process_info_is_foreground_command (&item->process, &item->parent->process);
}

//  All processes are selected before the first is signalled, because a dead shell cannot be inspected.
static void
s_signal_selected (signal_delivery_t *self, const descendants_t *list, int number)
{
    for (size_t at = 0; at < list->count; at++) {
        descendant_t *item = &list->items[at];
        if (item->is_selected) {
            kill (item->process.id, number);
            s_remember (self, &item->process, number);
        }
        //  A suspended process could not act on the request, and its parent could wait for it forever.
        item->is_selected |= item->parent && item->parent->is_selected;
        if (item->is_selected && number == SIGTERM)
            kill (item->process.id, SIGCONT);
    }
}

static void
s_forward_request (signal_delivery_t *self, const descendants_t *list, pid_t program, int number,
                   signal_broadcast_t broadcast)
{
    for (size_t at = 0; at < list->count; at++) {
        descendant_t *item = &list->items[at];
        bool is_top = program ? item->process.id == program
                              : !item->parent && s_find_asked (self, &item->process);
        //  A command that the shell has started since the broadcast belongs to its cleanup.
        bool is_cleanup = broadcast.at && item->parent
                          && item->process.started_at + S_TIME_ERROR_MS > broadcast.at
                          && s_has_reached (broadcast, item->process.parent, item->parent->process.group);
        item->is_selected = is_top || (!is_cleanup && s_is_command_of_selected_shell (item));
    }
    s_begin_request (self, number);
    for (size_t at = 0; at < list->count; at++) {
        descendant_t *item = &list->items[at];
        if (!s_has_reached (broadcast, item->process.id, item->process.group))
            continue;
        item->is_selected = false;
        if (item->process.started_at <= broadcast.at + S_TIME_ERROR_MS)
            s_remember (self, &item->process, number);
        if (number == SIGTERM)
            kill (item->process.id, SIGCONT);
    }
    s_signal_selected (self, list, number);
}

void
signal_delivery_forward (signal_delivery_t *self, pid_t program, int number, signal_broadcast_t broadcast)
{
    descendants_t list = { .memory = BUF_INIT };
    if (stop_signals_is_request (number) && descendants_list (&list))
        s_forward_request (self, &list, program, number, broadcast);
    else if (program && !s_has_reached (broadcast, program, getpgid (program)))
        kill (program, number);
    descendants_clear (&list);
}

void
signal_delivery_terminate_all (signal_delivery_t *self, pid_t program)
{
    descendants_t list;
    if (!descendants_list (&list) && program)
        kill (program, SIGTERM);
    s_begin_request (self, SIGTERM);
    for (size_t at = 0; at < list.count; at++)
        list.items[at].is_selected = !s_find_asked (self, &list.items[at].process);
    s_signal_selected (self, &list, SIGTERM);
    descendants_clear (&list);
}

//  What counts is the moment of the request, because a handler may ignore further signals during its cleanup.
static bool
s_ignores_request (const signal_delivery_t *self, const descendant_t *item)
{
    const process_info_t *asked = s_find_asked (self, &item->process);
    return (asked ? asked : &item->process)->ignored & SIGNAL_BIT (SIGTERM);
}

bool
signal_delivery_terminate_orphans (signal_delivery_t *self)
{
    descendants_t list;
    bool is_stopping = false;
    (void) descendants_list (&list);
    for (size_t at = 0; at < list.count; at++) {
        descendant_t *item = &list.items[at];
        const descendant_t *responsible = item->parent;
        while (responsible && s_ignores_request (self, responsible))
            responsible = responsible->parent;
        item->is_selected = !s_find_asked (self, &item->process)
                            && (!responsible || s_is_command_of_selected_shell (item));
        is_stopping |= !s_ignores_request (self, item);
    }
    s_signal_selected (self, &list, SIGTERM);
    descendants_clear (&list);
    return is_stopping;
}
