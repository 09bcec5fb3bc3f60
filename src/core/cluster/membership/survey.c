//  survey: which members answer right now? Each is sent a SWIM ping. Other requests are sent before it, so
//  that their answers arrive first: for the coordinator's newer view, and for a report.
//  SPDX-License-Identifier: MPL-2.0
#include "agreed_settings.h"
#include "cluster/cluster_impl.h"
#include "late_members.h"
#include "recovery.h"

#define S_PATIENCE_MIN 200
#define S_PATIENCE_MAX 800 // Clients try another member after 2 s, and may have waited for a previous survey
#define S_REPORT_MAX 8192  // Bytes

//  Members that are SUSPECT by agreement are not waited for, except that only a stuck member can tell which
//  of its threads is at fault, and only a member whose connections fail can tell which ports it cannot reach.
static bool
s_is_requested (const cluster_t *self, const member_t *member)
{
    bool knows_cause = member->quarantined == LINK_STUCK || member->quarantined == LINK_REPLICATION;
    return member->id != self->id && (member->status != MEMBER_SUSPECT || knows_cause);
}

static void
s_send_ping (cluster_t *self, peer_t *peer)
{
    const node_id_t node = peer->id;
    peer->survey.asked = self->survey.number;
    if (node == self->coordinator)
        cluster_send (self, node, PEER_MESSAGE (FETCH, .version = self->known->view->version));
    cluster_send (self, node, &(peer_message_t) { .type = PEER_REPORT_PLEASE });
    bytes_t no_updates = bytes_str ("\x90"); // An empty array
    cluster_send (
        self, node,
        PEER_MESSAGE (SWIM_PING, .number = self->survey.mark + self->survey.number, .updates = no_updates));
}

//  Half a lease: about as long as SWIM and heartbeats need to suspect a member.
static uint64_t
s_ends (const cluster_t *self)
{
    uint64_t patience = self->config.timing.lease / 2;
    patience = patience < S_PATIENCE_MIN   ? S_PATIENCE_MIN
               : patience > S_PATIENCE_MAX ? S_PATIENCE_MAX
                                           : patience;
    return self->survey.begun_at + patience;
}

//  Once each, including members that join meanwhile.
static void
s_ping_all (cluster_t *self)
{
    const view_t *view = self->known ? self->known->view : NULL;
    for (uint32_t at = 0; view && at < view->members_count; at++) {
        peer_t *peer = peer_find (self, view->members[at].id);
        if (s_is_requested (self, &view->members[at]) && peer && peer->survey.asked != self->survey.number) {
            s_send_ping (self, peer);
            self->survey.repeat_at = (self->now + s_ends (self)) / 2;
        }
    }
}

static void
s_begin (cluster_t *self)
{
    survey_t *survey = &self->survey;
    if (survey->mark == 0)
        survey->mark = cluster_random (self) >> 1;
    survey->number++;
    survey->begun_at = self->now;
    survey->open = true;
    survey->repeat_at = 0;
    buf_t before = survey->reports_before;
    survey->reports_before = survey->reports;
    survey->reports = before;
    buf_reset (&survey->reports);
    s_ping_all (self);
}

//  True if no further answer can come. An address that refuses connections will not answer.
static bool
s_is_complete (const cluster_t *self)
{
    const view_t *view = self->known ? self->known->view : NULL;
    for (uint32_t at = 0; view && at < view->members_count; at++) {
        const peer_t *peer = peer_find (self, view->members[at].id);
        if (s_is_requested (self, &view->members[at]) && peer && !peer->liveness.gone_at
            && (peer->survey.surveyed < self->survey.number || peer->survey.reported < self->survey.number))
            return false;
    }
    return true;
}

//  A member that has only just joined ignores the first ping, because it does not know the sender yet. So
//  those that have not answered are asked again halfway to the end. Returns when to call this next.
static uint64_t
s_repeat (cluster_t *self)
{
    survey_t *survey = &self->survey;
    if (!survey->repeat_at || self->now < survey->repeat_at)
        return survey->repeat_at ? survey->repeat_at : s_ends (self);
    survey->repeat_at = 0;
    for (peer_t *peer = self->peers; peer < self->peers + self->peers_count; peer++)
        if (peer->survey.asked == survey->number && peer->survey.surveyed < survey->number)
            s_send_ping (self, peer);
    return s_ends (self);
}

uint64_t
survey_tick (cluster_t *self)
{
    survey_t *survey = &self->survey;
    for (;;) {
        if (survey->open)
            s_ping_all (self);
        survey->open = survey->open && self->now < s_ends (self) && !s_is_complete (self);
        if (survey->open || survey->wanted <= survey->number)
            return survey->open ? s_repeat (self) : CLUSTER_NEVER;
        s_begin (self);
    }
}

void
survey_answered (cluster_t *self, node_id_t from, uint64_t number)
{
    peer_t *peer = peer_find (self, from);
    if (!peer || !self->survey.number || number != self->survey.mark + self->survey.number)
        return;
    peer->liveness.gone_at = 0; // The next survey must wait for it, even if this one has not
    if (self->survey.open)
        peer->survey.surveyed = self->survey.number;
}

uint64_t
cluster_survey (cluster_t *self, uint64_t now)
{
    survey_t *survey = &self->survey;
    if (now > self->now)
        self->now = now;
    survey->wanted = survey->number + 1; // A running survey may have received its answers before this call
    if (!survey->open)
        s_begin (self);
    return survey->wanted;
}

bool
cluster_surveyed (const cluster_t *self, uint64_t survey)
{
    return self->survey.number > survey || (self->survey.number == survey && !self->survey.open)
           || self->state > CLUSTER_MEMBER;
}

bool
cluster_answers (const cluster_t *self, uint64_t survey, node_id_t node)
{
    const peer_t *peer = peer_find (self, node);
    return node == self->id || (peer && peer->survey.surveyed >= survey)
           || self->state > CLUSTER_MEMBER; // Has no members to ask
}

//  ------------------------------------------------------------------------------------------------
//  Reports

void
cluster_set_report (cluster_t *self, bytes_t report)
{
    buf_t *own = &self->survey.report;
    buf_reset (own);
    if (report.size <= S_REPORT_MAX)
        buf_add (own, report.data, report.size);
    if (own->failed)
        buf_clear (own);
}

bool
survey_on_report_please (cluster_t *self, node_id_t from, const peer_message_t *message)
{
    cluster_sizes_send (self, from);
    agreed_settings_report (self, from);
    const member_t *own = self->listed ? heartbeat_self (self) : NULL;
    slow_members_repeat (self, from);
    buf_reset (&self->list);
    if (cluster_doubts (self))
        recovery_write_report (self, &self->list);
    cluster_send (self, from,
                  PEER_MESSAGE (REPORT, .alarms = buf_bytes (&self->survey.report),
                                .has_state = !self->list.failed, .leased = self->leased_until > self->now,
                                .generation = own ? own->generation : 0,
                                .known_version = own ? self->known->view->version : 0,
                                .doubts = buf_bytes (&self->list)));
    return true;
}

//  Only voters receive heartbeats, so the report repeats the part of them that a health check needs.
static bool
s_read_state (cluster_t *self, peer_t *peer, const report_msg_t *report)
{
    const hb_msg_t hb = { .generation = report->generation,
                          .known_version = report->known_version,
                          .doubts = report->doubts };
    peer->survey.unleased = report->has_state && !report->leased;
    return !report->has_state || recovery_read_report (self, peer, &hb);
}

bool
survey_on_report (cluster_t *self, node_id_t from, const peer_message_t *message)
{
    survey_t *survey = &self->survey;
    bytes_t report = message->report.alarms;
    peer_t *peer = peer_find (self, from);
    if (report.size > S_REPORT_MAX)
        return false;
    if (!peer || peer->survey.reported == peer->survey.asked)
        return true;
    if (!s_read_state (self, peer, &message->report))
        return false;
    peer->survey.reported = peer->survey.asked;
    if (!survey->open || peer->survey.asked != survey->number || report.size == 0)
        return true;
    size_t before = survey->reports.size;
    wire_add_uint (&survey->reports, from);
    wire_add_bytes (&survey->reports, report);
    if (survey->reports.failed) { // Sent with the next survey
        survey->reports.failed = false;
        survey->reports.size = before;
    }
    return true;
}

bytes_t
cluster_report (const cluster_t *self, uint64_t number, node_id_t node)
{
    const survey_t *survey = &self->survey;
    bytes_t none = bytes_of (NULL, 0), report;
    if (node == self->id)
        return buf_bytes (&survey->report);
    if (number != survey->number && number + 1 != survey->number)
        return none;
    mp_reader_t reader = mp_of (
        buf_bytes (number == survey->number ? &survey->reports : &survey->reports_before));
    uint64_t from;
    while (!mp_at_end (&reader) && mp_uint (&reader, &from) && mp_bytes (&reader, &report))
        if (from == node)
            return report;
    return none;
}

typedef struct {
    const cluster_t *cluster;
    uint64_t number;
} s_survey_t;

static bool
s_answers (const void *arg, node_id_t node)
{
    const s_survey_t *survey = arg;
    return cluster_answers (survey->cluster, survey->number, node);
}

view_t *
cluster_observe (cluster_t *self, uint64_t survey)
{
    const view_t *agreed = self->known && self->listed ? self->known->view : NULL;
    view_t *view = agreed ? health_observe (agreed, s_answers, &(s_survey_t) { self, survey }) : NULL;
    if (!view)
        return NULL;
    for (uint32_t at = 0; at < view->members_count; at++) {
        member_t *member = &view->members[at];
        const peer_t *peer = peer_find (self, member->id);
        member->unleased = member->id == self->id ? self->leased_until <= self->now
                                                  : peer && peer->survey.unleased;
        member->heard = cluster_hears (self, member->id);
    }
    const draft_t draft = { .cluster = self, .base = agreed, .view = view };
    for (uint32_t partition = 0; partition < view->partitions; partition++) {
        part_t *part = &view->parts[partition];
        part->is_delayed = late_members_is_delayed (self, partition);
        for (unsigned rep = 0; rep < part->reps_count; rep++)
            part->unusable |= (uint8_t) (recovery_is_unusable (&draft, partition, part->reps[rep]) << rep);
    }
    return view;
}

void
survey_free (cluster_t *self)
{
    buf_clear (&self->survey.report);
    buf_clear (&self->survey.reports);
    buf_clear (&self->survey.reports_before);
}
