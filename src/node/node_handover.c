//  node_handover: before a member with persistence stops, it waits until others have taken over its work.
//  SPDX-License-Identifier: MPL-2.0
#include "node_impl.h"

#define S_WAIT_MS 90000
#define S_LOG_MS 5000
#define S_QUIET_MS 250
#define S_HINT "send the signal again to stop now"

static void
s_log_waiting (const zgrid_node_t *self, bool keeps_quorum, uint32_t only_replicas, uint64_t waited)
{
    char partitions[24], seconds[24];
    snprintf (partitions, sizeof partitions, "%u", only_replicas);
    snprintf (seconds, sizeof seconds, "%u", (unsigned) ((S_WAIT_MS - waited) / 1000));
    if (keeps_quorum)
        log_line (self->log, LEVEL_WARNING, "still serving until a failed voter is back", "why",
                  "the cluster would lose its quorum without this member", "seconds_left", seconds, "hint",
                  "start the member that `zgrid check` names, or " S_HINT, NULL);
    else
        log_line (self->log, LEVEL_WARNING, "still serving until another member has caught up", "why",
                  "this member has the only current replica of some partitions", "partitions", partitions,
                  "seconds_left", seconds, "hint", S_HINT, NULL);
}

//  Returns the reason for giving up, or NULL.
static const char *
s_await_handover (zgrid_node_t *self)
{
    //  A handover takes a few views, so it has failed if there is none in the time of several elections.
    uint64_t patience = 3 * (self->timing.lease + self->timing.detection);
    uint64_t began = actor_moment ().now, progress_at = began, log_at = began;
    for (uint32_t least = UINT32_MAX; atomic_load (&self->status.stop.state) == STOP_WAITING;) {
        uint64_t now = actor_moment ().now;
        uint32_t left = atomic_load (&self->status.stop.left);
        uint32_t only_replicas = atomic_load (&self->status.stop.only_replicas);
        bool keeps_quorum = atomic_load (&self->status.stop.keeps_quorum);
        if (left < least || only_replicas || keeps_quorum) {
            least = keeps_quorum ? UINT32_MAX : left;
            progress_at = now;
        }
        if (atomic_load (&self->interrupted))
            return "the wait was interrupted";
        if (now - began >= S_WAIT_MS)
            return "the time limit of 90 seconds has passed";
        if (now - progress_at >= patience)
            return "the handover makes no progress";
        //  Members that are stopped together need a moment to hear of each other, so the warning waits.
        bool is_held_up = keeps_quorum ? now - began >= S_QUIET_MS : only_replicas != 0;
        if (is_held_up && now >= log_at) {
            s_log_waiting (self, keeps_quorum, only_replicas, now - began);
            log_at = now + S_LOG_MS;
        }
        node_pause (began);
    }
    return NULL;
}

void
node_hand_over (zgrid_node_t *self, bool may_keep_quorum)
{
    if (node_inherited (self) || !self->running || self->has_handed_over || !self->beacon
        || !node_has_disk (self) || !node_has_peers (self)
        || settings_uint (self->settings, SETTING_limits_leave) == 0)
        return;
    self->has_handed_over = true;
    atomic_store (&self->status.stop.may_keep_quorum, may_keep_quorum);
    free (actor_command (self->beacon, "HAND_OVER"));
    const char *why = s_await_handover (self);
    if (why)
        log_line (self->log, LEVEL_WARNING, "stopping before the handover is complete", "why", why, NULL);
    else if (atomic_load (&self->status.stop.state) == STOP_HANDED_OVER) {
        log_line (self->log, LEVEL_INFO, "other members have taken over", NULL);
        node_farewell ();
    }
}

void
zgrid_node_hand_over (zgrid_node_t *self)
{
    node_hand_over (self, true);
}
