//  signal_delivery: see signal_delivery.h.
//  SPDX-License-Identifier: MPL-2.0
#include "signal_delivery.h"

#include <poll.h>
#include <signal.h>
#include <sys/param.h>
#include <unistd.h>

#include "host/clocks.h"
#include "descendants.h"
#include "stop_signals.h"

#define S_TIME_ERROR_MS 20 // Start times are rounded, and a broadcast takes a moment
#define S_ASKED_MAX 65536
#define S_PAUSE_MS 200 // The time that a trap gets to forward the request
#define S_PAUSE_POLL_MS 2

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
s_is_newest_child (const descendants_t *list, const descendant_t *item)
{
    const process_info_t *own = &item->process;
    for (size_t at = 0; at < list->count; at++) {
        const process_info_t *other = &list->items[at].process;
        if (other->parent == own->parent
            && (other->started_at == own->started_at ? other->id > own->id
                                                     : other->started_at > own->started_at))
            return false;
    }
    return true;
}

static bool
s_is_command_of_selected_shell (const descendants_t *list, const descendant_t *item)
{
    return item->parent && item->parent->is_selected
           && process_info_is_foreground_command (&item->process, &item->parent->process,
                                                  s_is_newest_child (list, item));
}

//  A process that is gone is not waited for, here and in s_has_pending_sigterm.
static bool
s_is_suspended (pid_t id)
{
    process_info_t process;
    return !process_info_read (&process, id) || process.is_suspended;
}

static bool
s_has_pending_sigterm (pid_t id)
{
    return process_info_pending_signals (id) & SIGNAL_BIT (SIGTERM) || kill (id, 0) != 0;
}

static void
s_await (bool (*condition) (pid_t id), pid_t id, uint64_t until)
{
    while (!condition (id) && clocks_ms (CLOCK_BOOTTIME) < until)
        poll (NULL, 0, S_PAUSE_POLL_MS);
}

//  A command that only seems to run in the foreground would get a second SIGTERM from the script's trap. It
//  is therefore suspended until it has been sent both, which the kernel then merges into one.
static void
s_pause_doubtful_commands (const descendants_t *list, uint64_t until)
{
    for (size_t at = 0; at < list->count; at++) {
        descendant_t *item = &list->items[at];
        item->is_paused = item->is_selected && item->parent && item->parent->is_selected
                          && process_info_may_get_trap_signal (&item->process, &item->parent->process)
                          && kill (item->process.id, SIGSTOP) == 0;
        if (item->is_paused)
            s_await (s_is_suspended, item->process.id, until);
    }
}

//  All processes are selected before the first is signalled, because a dead shell cannot be inspected.
static void
s_signal_selected (signal_delivery_t *self, const descendants_t *list, int number, uint64_t paused_until)
{
    for (size_t at = 0; at < list->count; at++) {
        descendant_t *item = &list->items[at];
        if (item->is_paused)
            s_await (s_has_pending_sigterm, item->process.id, paused_until);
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
                   signal_broadcast_t broadcast, uint64_t deadline)
{
    for (size_t at = 0; at < list->count; at++) {
        descendant_t *item = &list->items[at];
        bool is_top = program ? item->process.id == program
                              : !item->parent && s_find_asked (self, &item->process);
        //  A command that the shell has started since the broadcast belongs to its cleanup.
        bool is_cleanup = broadcast.at && item->parent
                          && item->process.started_at + S_TIME_ERROR_MS > broadcast.at
                          && s_has_reached (broadcast, item->process.parent, item->parent->process.group);
        item->is_selected = is_top || (!is_cleanup && s_is_command_of_selected_shell (list, item));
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
    uint64_t now = clocks_ms (CLOCK_BOOTTIME), until = MIN (now + S_PAUSE_MS, deadline);
    if (number == SIGTERM)
        s_pause_doubtful_commands (list, until);
    s_signal_selected (self, list, number, until);
}

void
signal_delivery_forward (signal_delivery_t *self, pid_t program, int number, signal_broadcast_t broadcast,
                         uint64_t deadline)
{
    descendants_t list = { .memory = BUF_INIT };
    if (stop_signals_is_request (number) && descendants_list (&list))
        s_forward_request (self, &list, program, number, broadcast, deadline);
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
    s_signal_selected (self, &list, SIGTERM, 0);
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
                            && (!responsible || s_is_command_of_selected_shell (&list, item));
        is_stopping |= !s_ignores_request (self, item);
    }
    s_signal_selected (self, &list, SIGTERM, 0);
    descendants_clear (&list);
    return is_stopping;
}
