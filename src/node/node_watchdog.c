//  node_watchdog: lists the threads that the beacon watches.
//  SPDX-License-Identifier: MPL-2.0
#include "node_impl.h"

static void
s_add_journal (zgrid_node_t *self, watchdog_t *watchdog)
{
    static const char *const helpers[] = {
        [DISK_WORK_FILES] = "disk-files", [DISK_WORK_VOTES] = "disk-votes"
    };
    journal_status_t *status = &self->journal_status;
    watched_thread_t thread = {
        .name = "journal", .actor = self->journal, .flags = &status->stuck, .flag = 1
    };
    thread.disk[0] = &status->work[DISK_WORK_LOG];
    thread.disk[1] = &status->work[DISK_WORK_FILES]; // It may be waiting for a snapshot to be synced
    watchdog_add (watchdog, &thread);
    for (unsigned kind = DISK_WORK_FILES; kind <= DISK_WORK_VOTES; kind++) {
        thread = (watched_thread_t) { .tasks = &status->tasks[kind],
                                      .disk = { &status->work[kind] },
                                      .flags = &status->stuck,
                                      .flag = 1u << kind };
        snprintf (thread.name, sizeof thread.name, "%s", helpers[kind]);
        watchdog_add (watchdog, &thread);
    }
}

void
node_list_threads (zgrid_node_t *self, watchdog_t *watchdog)
{
    if (self->journal)
        s_add_journal (self, watchdog);
    for (uint32_t index = 0; index < self->router_count; index++) {
        watched_thread_t thread = { .actor = self->routers[index],
                                    .flags = &self->directory.stuck_routers,
                                    .flag = 1u << index };
        snprintf (thread.name, sizeof thread.name, "router-%u", index);
        watchdog_add (watchdog, &thread);
    }
    for (uint32_t index = 0; index < self->actors; index++) {
        watched_thread_t thread = { .actor = self->storage_actors[index] };
        snprintf (thread.name, sizeof thread.name, "storage-%u", index);
        watchdog_add (watchdog, &thread);
    }
    watchdog_add (watchdog, &(watched_thread_t) { .name = "rebalancer", .actor = self->rebalancer });
    watchdog_add (watchdog, &(watched_thread_t) { .name = "pubsub", .actor = self->pubsub });
    node_list_script_threads (self, watchdog);
    node_list_login_threads (self, watchdog);
}
