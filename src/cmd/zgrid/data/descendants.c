//  descendants: see descendants.h.
//  SPDX-License-Identifier: MPL-2.0
#include "descendants.h"

#include <dirent.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "host/clocks.h"

#define KILL_AGAIN_MS 50 // A process can fork between the listing and the signal

//  Lists all processes, because many kernels are built without /proc/PID/task/TID/children.
static bool
s_list_processes (buf_t *list)
{
    DIR *directory = process_info_is_available () ? opendir ("/proc") : NULL;
    if (!directory)
        return false;
    for (const struct dirent *entry; (entry = readdir (directory));) {
        descendant_t item = { .parent = NULL };
        pid_t id = (pid_t) strtol (entry->d_name, NULL, 10);
        if (id > 0 && process_info_read (&item.process, id))
            buf_add (list, &item, sizeof item);
    }
    closedir (directory);
    return !list->failed;
}

bool
descendants_list (descendants_t *self)
{
    *self = (descendants_t) { .memory = BUF_INIT };
    if (!s_list_processes (&self->memory))
        return false;
    self->items = (descendant_t *) (void *) self->memory.data;
    size_t total = self->memory.size / sizeof *self->items;
    //  This breadth-first search collects the descendants at the front of the list.
    for (size_t visited = 0; visited <= self->count; visited++) {
        const descendant_t *parent = visited ? &self->items[visited - 1] : NULL;
        pid_t parent_id = parent ? parent->process.id : getpid ();
        for (size_t at = self->count; at < total; at++) {
            descendant_t item = self->items[at];
            if (item.process.parent != parent_id)
                continue;
            item.parent = parent;
            self->items[at] = self->items[self->count];
            self->items[self->count++] = item;
        }
    }
    return true;
}

void
descendants_clear (descendants_t *self)
{
    buf_clear (&self->memory);
    self->count = 0;
}

//  Parents are signalled first, because a shell would otherwise see its child end and start its next command.
bool
descendants_signal (int number)
{
    descendants_t list;
    bool listed = descendants_list (&list);
    for (size_t at = 0; at < list.count; at++)
        kill (list.items[at].process.id, number);
    descendants_clear (&list);
    return listed;
}

bool
descendants_exist (void)
{
    siginfo_t info;
    return waitid (P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT) == 0;
}

void
descendants_await (uint64_t kill_at)
{
    sigset_t children;
    sigemptyset (&children);
    sigaddset (&children, SIGCHLD);
    for (pid_t reaped; (reaped = waitpid (-1, NULL, WNOHANG)) >= 0;) {
        if (reaped > 0)
            continue;
        if (clocks_ms (CLOCK_BOOTTIME) >= kill_at)
            (void) descendants_signal (SIGKILL);
        sigtimedwait (&children, NULL, &(struct timespec) { .tv_nsec = KILL_AGAIN_MS * 1000000L });
    }
}
