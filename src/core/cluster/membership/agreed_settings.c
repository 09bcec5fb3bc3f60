//  agreed_settings: see agreed_settings.h.
//  SPDX-License-Identifier: MPL-2.0
#include "agreed_settings.h"

#include <sys/param.h>

#include "cluster/view/map_settings_text.h"
#include "renewals.h"
#include "cluster/health/settings_report.h"

static bool
s_equal (const agreed_settings_t *one, const agreed_settings_t *other)
{
    return memcmp (one, other, sizeof *one) == 0;
}

//  ------------------------------------------------------------------------------------------------
//  Every member

void
agreed_settings_init (cluster_t *self)
{
    const cluster_config_t *config = &self->config;
    self->settings.requested = (agreed_settings_t) { .lease = config->timing.lease,
                                                     .detection = config->timing.detection,
                                                     .return_wait = config->return_wait,
                                                     .slow_wait = config->slow_wait,
                                                     .ap_grace = config->ap_grace,
                                                     .policy = MAP_POLICY_NONE };
}

void
agreed_settings_bootstrap (const cluster_t *self, view_t *view)
{
    const agreed_settings_t *own = &self->settings.requested;
    view->agreed = settings_timing_is_usable (own) ? *own : (agreed_settings_t) { 0 };
    //  Chance decides which member bootstraps, so its word alone must not turn on eviction for the others.
    view->agreed.policy = view->members_count == 1 ? own->policy : MAP_POLICY_NONE;
    view->former_lease = view->lease_version = 0;
}

//  Silence that was normal at the old heartbeat interval must not count against the new timeouts.
static void
s_restart_timeouts (cluster_t *self)
{
    for (uint32_t index = 0; index < self->peers_count; index++) {
        peer_t *peer = &self->peers[index];
        peer->liveness.heard_at = peer->voter.accepted_at = self->now;
        peer->liveness.heard = false;
    }
    self->heartbeat_at = self->leased_at = self->unleased_at = self->now;
}

void
agreed_settings_follow (cluster_t *self)
{
    const agreed_settings_t *agreed = &self->known->view->agreed;
    cluster_config_t *config = &self->config;
    if (!agreed->lease || LEFT_OUT (agreed_lease))
        return;
    if (agreed->lease != config->timing.lease || agreed->detection != config->timing.detection)
        s_restart_timeouts (self);
    if (agreed->lease != config->timing.lease) {
        //  A longer lease must not revive an old renewal, because a failover may have followed it.
        if (!LEFT_OUT (agreed_renewal))
            self->generation_at = self->now;
        lease_enable_read_lease (self->lease, agreed->lease);
    }
    //  A restart replays the data directory with the grace period of the stored view.
    self->reg.unkept |= agreed->ap_grace != config->ap_grace;
    config->timing.lease = agreed->lease;
    config->timing.detection = agreed->detection;
    config->return_wait = agreed->return_wait;
    config->slow_wait = agreed->slow_wait;
    config->ap_grace = agreed->ap_grace;
}

static void
s_send (cluster_t *self, node_id_t to, bytes_t report)
{
    const agreed_settings_t *own = &self->settings.requested;
    if (self->known)
        cluster_send (self, to,
                      PEER_MESSAGE (SETTINGS, .starts = member_starts (&self->config.self),
                                    .serial = self->settings.serial, .lease = own->lease,
                                    .detection = own->detection, .return_wait = own->return_wait,
                                    .slow_wait = own->slow_wait, .ap_grace = own->ap_grace,
                                    .policy = own->policy, .report = report));
}

void
agreed_settings_report (cluster_t *self, node_id_t to)
{
    s_send (self, to, buf_bytes (&self->settings.report));
}

//  A new member does not know the coordinator yet, so requests go to all voters, like heartbeats.
static void
s_send_request (cluster_t *self)
{
    node_id_t voters[2 * VIEW_VOTERS_MAX];
    size_t count = self->known ? view_voters (self->known->view, voters) : 0;
    for (size_t index = 0; index < count; index++)
        s_send (self, voters[index], bytes_of (NULL, 0));
}

static bool
s_store_report (member_settings_t *settings, bytes_t report)
{
    buf_reset (&settings->report);
    buf_add (&settings->report, report.data, report.size);
    if (!settings->report.failed)
        return true;
    buf_clear (&settings->report);
    return false;
}

bool
cluster_set_settings (cluster_t *self, map_policy_t policy, bytes_t report)
{
    self->settings.requested.policy = policy;
    self->settings.serial++;
    s_send_request (self); // This withdraws an earlier request at once
    return s_store_report (&self->settings, report);
}

bool
agreed_settings_on_message (cluster_t *self, node_id_t from, const peer_message_t *message)
{
    const settings_msg_t *sent = &message->settings;
    if (MAX (MAX (sent->lease, sent->detection), MAX (sent->return_wait, sent->slow_wait)) > VIEW_TIMEOUT_MAX
        || sent->ap_grace > VIEW_TTL_MAX || sent->policy < MAP_POLICY_NONE
        || sent->policy > MAP_POLICY_VOLATILE_LRU || !settings_report_is_valid (sent->report))
        return false;
    peer_t *peer = peer_find (self, from);
    member_settings_t *known = peer ? &peer->settings : NULL;
    if (!known || sent->starts < known->starts
        || (sent->starts == known->starts && sent->serial < known->serial))
        return true;
    if (sent->report.size || sent->starts != known->starts)
        (void) s_store_report (known, sent->report);
    //  A new cache rejects writes at its limit until its policy is agreed, so this must not wait for a tick.
    if (consensus_coordinates (self) && sent->policy != known->requested.policy
        && sent->policy != self->known->view->agreed.policy)
        coordinator_wake (self);
    known->requested = (agreed_settings_t) { sent->lease,     sent->detection, sent->return_wait,
                                             sent->slow_wait, sent->ap_grace,  sent->policy };
    known->starts = sent->starts;
    known->serial = sent->serial;
    known->expires_at = self->now + MAX (sent->lease, self->config.timing.lease);
    return true;
}

const member_settings_t *
agreed_settings_of (const cluster_t *self, const member_t *member)
{
    if (member->id == self->id)
        return &self->settings;
    const peer_t *peer = peer_find (self, member->id);
    return peer && peer->settings.expires_at && peer->settings.starts == member_starts (member)
               ? &peer->settings
               : NULL;
}

//  ------------------------------------------------------------------------------------------------
//  The coordinator

typedef struct {
    agreed_settings_t lowest, highest;
    uint32_t members, requests; // Witnesses do not count
    bool awaits_member;         // One that may only be restarting
} s_tally_t;

static void
s_widen (uint64_t *lowest, uint64_t *highest, uint64_t value)
{
    *lowest = value < *lowest ? value : *lowest;
    *highest = MAX (*highest, value);
}

static void
s_count (s_tally_t *tally, const agreed_settings_t *request)
{
    agreed_settings_t *lowest = &tally->lowest, *highest = &tally->highest;
    if (tally->requests++ == 0)
        *lowest = *highest = *request;
    s_widen (&lowest->lease, &highest->lease, request->lease);
    s_widen (&lowest->detection, &highest->detection, request->detection);
    s_widen (&lowest->return_wait, &highest->return_wait, request->return_wait);
    s_widen (&lowest->slow_wait, &highest->slow_wait, request->slow_wait);
    s_widen (&lowest->ap_grace, &highest->ap_grace, request->ap_grace);
    s_widen (&lowest->policy, &highest->policy, request->policy);
}

//  Returns false unless every live data member has a current request. They must also be a majority of the
//  data members, so that one member cannot change the rules while the others are restarting.
static bool
s_tally (const cluster_t *self, s_tally_t *tally)
{
    const view_t *view = self->known->view;
    for (uint32_t index = 0; index < view->members_count; index++) {
        const member_t *member = &view->members[index];
        if (member->witness)
            continue;
        const member_settings_t *settings = agreed_settings_of (self, member);
        tally->members++;
        if (settings && (member->id == self->id || self->now < settings->expires_at))
            s_count (tally, &settings->requested);
        else if ((member->status != MEMBER_SUSPECT || member->quarantined) && !LEFT_OUT (agreed_by_all))
            return false;
        else if (coordinator_awaits (self, member))
            tally->awaits_member = true;
    }
    return 2 * tally->requests > tally->members;
}

static agreed_settings_t
s_next_values (const cluster_t *self)
{
    agreed_settings_t next = self->known->view->agreed;
    s_tally_t tally = { .members = 0 };
    if (!s_tally (self, &tally))
        return next;
    const agreed_settings_t *lowest = &tally.lowest, *highest = &tally.highest;
    //  Until a value is first agreed, every member uses its own, so all must be heard.
    bool is_complete = tally.requests == tally.members;
    //  Evictions cannot be undone, so a mere restart of the last member that objects must not start them.
    bool is_premature = tally.awaits_member && next.policy == MAP_POLICY_NONE;
    if (lowest->policy == highest->policy && (next.policy || is_complete) && !is_premature)
        next.policy = highest->policy;
    bool is_first = !next.lease;
    if (is_first && (!is_complete || !settings_timing_is_usable (highest)))
        return next;
    //  These two change together, because the lease sets the interval of the heartbeats.
    if (is_first
        || (lowest->lease == highest->lease && lowest->detection == highest->detection
            && settings_timing_is_usable (highest))) {
        next.lease = highest->lease;
        next.detection = highest->detection;
    }
    if (is_first || lowest->return_wait == highest->return_wait)
        next.return_wait = highest->return_wait;
    if (is_first || lowest->slow_wait == highest->slow_wait)
        next.slow_wait = highest->slow_wait;
    if (is_first || lowest->ap_grace == highest->ap_grace)
        next.ap_grace = highest->ap_grace;
    return next;
}

//  A member gives up its long lease when it learns of the shorter one. A SUSPECT member cannot renew its
//  lease without learning a newer view, so it is enough that the lease has run out.
static bool
s_former_lease_has_ended (const cluster_t *self)
{
    const view_t *view = self->known->view;
    for (uint32_t index = 0; view->former_lease && index < view->members_count; index++) {
        node_id_t id = view->members[index].id;
        if (id != self->id && peer_find (self, id)->known_version < view->lease_version
            && self->now < renewals_lease_end (self, id) && !LEFT_OUT (agreed_former_lease))
            return false;
    }
    return view->former_lease != 0;
}

void
agreed_settings_decide (draft_t *draft)
{
    view_t *view = draft->view;
    if (s_former_lease_has_ended (draft->cluster)) {
        view->former_lease = view->lease_version = 0;
        draft->changed = true;
    }
    agreed_settings_t next = s_next_values (draft->cluster);
    if (next.lease < view->agreed.lease) {
        view->former_lease = MAX (view->former_lease, view->agreed.lease);
        view->lease_version = draft->base->version + 1;
    }
    draft->changed |= !s_equal (&next, &view->agreed);
    view->agreed = next;
}

//  A member that is content with the values in force sends nothing, which blocks any change.
void
agreed_settings_tick (cluster_t *self)
{
    if (!self->known)
        return;
    const agreed_settings_t *agreed = &self->known->view->agreed;
    if (consensus_coordinates (self)) {
        agreed_settings_t next = s_next_values (self);
        if (!s_equal (&next, agreed) || s_former_lease_has_ended (self))
            coordinator_wake (self);
    } else if (!self->config.self.witness && !s_equal (&self->settings.requested, agreed))
        s_send_request (self);
}
