//  health: see health.h.
//  SPDX-License-Identifier: MPL-2.0
#include "health.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "cluster/placement/voters.h"
#include "protocol/feature.h"
#include "capacity.h"

#define S_NUMBER_MAX 24
#define S_ID_SIZE 17 // In a name: # and 16 digits
#define S_STANDALONE "a standalone node has only one replica of its data; take backups, or add members"
#define S_BELOW_FLOOR                                                                                        \
    "{number} partitions reject writes because they have fewer than {limit} replicas in sync; start the "    \
    "missing members or add one, or accept writes to a single replica with `zgrid set min_sync 1`"

static const finding_info_t s_infos[FINDING_LIMIT] = {
#define FINDING(NAME, name, level, unsafe, sentence) { name, sentence, FINDING_##level, unsafe },
#include "finding.def"
#undef FINDING
};

const finding_info_t *
finding_info (finding_kind_t kind)
{
    return &s_infos[kind];
}

//  ------------------------------------------------------------------------------------------------
//  In words

//  The value of a placeholder in braces; "?": not known.
static const char *
s_word (const finding_t *self, const view_t *view, bytes_t word, char text[S_NUMBER_MAX])
{
    const member_t *member = view ? view_member (view, self->node) : NULL;
    if (bytes_equal (word, bytes_str ("number")) || bytes_equal (word, bytes_str ("limit"))) {
        snprintf (text, S_NUMBER_MAX, "%" PRIu64, word.data[0] == 'n' ? self->number : self->limit);
        return text;
    }
    if (bytes_equal (word, bytes_str ("member")))
        return member ? member->name : "?";
    return self->map ? self->map : "?";
}

const char *
health_slow_part (link_kind_t cause)
{
    return cause == LINK_SLOW_DISK  ? "disk"
           : cause == LINK_SLOW_CPU ? "CPU limit and load"
                                    : "network and load";
}

void
finding_describe (const finding_t *self, const view_t *view, buf_t *out)
{
    char text[S_NUMBER_MAX];
    const char *at = self->sentence ? self->sentence : s_infos[self->kind].sentence, *open, *close;
    while ((open = strchr (at, '{')) && (close = strchr (open, '}'))) {
        bytes_t word = bytes_of (open + 1, (size_t) (close - open) - 1);
        const char *meant = s_word (self, view, word, text);
        buf_add (out, at, (size_t) (open - at));
        buf_add_text (out, meant);
        at = close + 1;
    }
    buf_add_text (out, at);
}

//  ------------------------------------------------------------------------------------------------
//  Checks

//  Two processes have the same name, which can mean only one of them. The other one's id is appended.
static void
s_rename (member_t *member)
{
    size_t size = strlen (member->name);
    if (size > VIEW_NAME_MAX - S_ID_SIZE)
        size = VIEW_NAME_MAX - S_ID_SIZE;
    while (size && ((uint8_t) member->name[size] & 0xc0) == 0x80) // Not within a character
        size--;
    snprintf (member->name + size, sizeof member->name - size, "#%016" PRIx64, member->id);
}

//  The member of a name: the one that is UP, if several have it.
static const member_t *
s_named (const view_t *view, const char *name)
{
    const member_t *found = NULL;
    for (uint32_t at = 0; at < view->members_count; at++) {
        const member_t *member = &view->members[at];
        if (strcmp (member->name, name) == 0 && (!found || found->status != MEMBER_UP))
            found = member;
    }
    return found;
}

view_t *
health_observe (const view_t *view, health_answers_fn *answers, const void *arg)
{
    view_t *copy = view_copy (view);
    for (uint32_t at = 0; copy && at < copy->members_count; at++)
        if (!answers (arg, copy->members[at].id))
            copy->members[at].status = MEMBER_SUSPECT;
    for (uint32_t at = 0; copy && at < copy->members_count; at++)
        if (s_named (copy, copy->members[at].name) != &copy->members[at])
            s_rename (&copy->members[at]);
    return copy;
}

typedef struct {
    health_fn *report;
    void *arg;
} s_reporter_t;

static void
s_report (const s_reporter_t *reporter, finding_kind_t kind, uint64_t number, uint64_t limit)
{
    finding_t finding = { .kind = kind, .number = number, .limit = limit };
    if (number)
        reporter->report (reporter->arg, &finding);
}

static void
s_find_members (const view_t *view, const s_reporter_t *reporter)
{
    for (uint32_t at = 0; at < view->members_count; at++) {
        const member_t *member = &view->members[at];
        finding_t finding = { .node = member->id };
        if (member->status == MEMBER_UP)
            continue;
        if (member->status == MEMBER_LEAVING)
            finding.kind = FINDING_LEAVING;
        else if (member->quarantined == LINK_STUCK)
            finding.kind = FINDING_STUCK_QUARANTINED;
        else if (member_is_slow (member)) {
            finding.kind = FINDING_SLOW_QUARANTINED;
            finding.map = health_slow_part ((link_kind_t) member->quarantined);
        } else if (member->quarantined) {
            finding.kind = FINDING_QUARANTINED;
            finding.map = member->quarantined == LINK_REQUESTS ? "connections for forwarded requests"
                                                               : "replication links";
        } else
            finding.kind = view_is_voter (view, member->id) ? FINDING_SILENT_VOTER : FINDING_SILENT;
        if (member->diverged != DIVERGED_RETAINED) // It holds nothing, so other members can safely be stopped
            reporter->report (reporter->arg, &finding);
        if (member->status == MEMBER_LEAVING && member_has_diverged_disk (member))
            reporter->report (reporter->arg, &(finding_t) { .kind = FINDING_UNCOMPARED, .node = member->id });
        if (member->status == MEMBER_SUSPECT && !member->quarantined && member_has_diverged_disk (member)) {
            char id[S_ID_SIZE]; // A replacement may have taken its name
            snprintf (id, sizeof id, "%016" PRIx64, member->id);
            reporter->report (
                reporter->arg,
                &(finding_t) { .kind = FINDING_SILENT_DIVERGED, .node = member->id, .map = id });
        }
    }
}

static bool
s_has_member_outside (const view_t *view, const member_t *member)
{
    for (uint32_t at = 0; at < view->members_count; at++)
        if (!members_share_zone (&view->members[at], member))
            return true;
    return false;
}

//  The primary of a partition with several replicas that are all in one zone; NULL for other partitions.
static const member_t *
s_only_zone (const view_t *view, const part_t *part)
{
    const member_t *primary = part->reps_count > 1 ? view_member (view, part->primary) : NULL;
    if (!primary || !primary->zone[0])
        return NULL;
    for (unsigned rep = 0; rep < part->reps_count; rep++) {
        const member_t *member = view_member (view, part->reps[rep]);
        if (!member || !members_share_zone (member, primary))
            return NULL;
    }
    return primary;
}

//  A cluster that lies entirely in one zone does not expect to survive it, and gets no hints. If several
//  zones hold all replicas of some partitions, only the first is reported.
static void
s_find_zones (const view_t *view, const s_reporter_t *reporter)
{
    voters_t voters = voters_of (view);
    const member_t *member = voters.count > 1 ? voters_majority_zone (&voters, view) : NULL;
    if (member && s_has_member_outside (view, member))
        reporter->report (reporter->arg, &(finding_t) { .kind = FINDING_ZONE_QUORUM,
                                                        .number = voters_in_zone (&voters, view, member),
                                                        .limit = voters.count,
                                                        .map = member->zone });
    const member_t *first = NULL;
    uint64_t count = 0;
    for (uint32_t partition = 0; partition < view->partitions; partition++) {
        member = s_only_zone (view, &view->parts[partition]);
        first = first ? first : member;
        count += member && members_share_zone (member, first);
    }
    if (first && s_has_member_outside (view, first))
        reporter->report (
            reporter->arg,
            &(finding_t) { .kind = FINDING_ZONE_REPLICAS, .number = count, .map = first->zone });
}

static uint32_t
s_count_data_members_outside (const view_t *view, const member_t *member)
{
    uint32_t count = 0;
    for (const member_t *other = view->members; other < view->members + view->members_count; other++)
        count += !other->witness && other != member && !members_share_zone (other, member);
    return count;
}

//  A zone that holds a quorum stops the cluster anyway, and has been reported for that.
static void
s_find_zone_below_floor (const view_t *view, const s_reporter_t *reporter)
{
    voters_t voters = voters_of (view);
    if (view_floor (view) < VIEW_FLOOR || voters_majority_zone (&voters, view))
        return;
    for (const member_t *member = view->members; member < view->members + view->members_count; member++)
        if (member->zone[0] && s_count_data_members_outside (view, member) < view_floor (view)) {
            reporter->report (
                reporter->arg,
                &(finding_t) { .kind = FINDING_ZONE_FLOOR, .limit = view_floor (view), .map = member->zone });
            return;
        }
}

//  A standalone node is not reported: it is obviously a single point of failure.
static void
s_find_single_voter (const view_t *view, const s_reporter_t *reporter)
{
    if (view->voters_count == 1 && view->members_count > 1)
        reporter->report (reporter->arg,
                          &(finding_t) { .kind = FINDING_SINGLE_VOTER, .node = view->voters[0] });
}

//  Partitions with fewer copies in sync than `least`, without those that have lost all.
static uint32_t
s_fewer (const view_t *view, uint32_t least)
{
    uint32_t count = 0;
    for (uint32_t partition = 0; partition < view->partitions; partition++) {
        uint32_t live = view_live (view, &view->parts[partition]);
        count += live > 0 && live < least;
    }
    return count;
}

static bool
s_has_folder (const view_t *view, node_id_t node)
{
    const member_t *member = view_member (view, node);
    return member && member_starts (member);
}

bool
health_is_on_disk (const view_t *view, const part_t *part)
{
    for (unsigned rep = 0; rep < part->reps_count; rep++)
        if (s_has_folder (view, part->reps[rep]))
            return true;
    return false;
}

bool
health_is_serving (const view_t *view, const part_t *part)
{
    const member_t *primary = view_member (view, part->primary);
    if (!primary || primary->status == MEMBER_SUSPECT || primary->unleased || part->is_delayed
        || part->sealed)
        return false;
    for (unsigned rep = 0; rep < part->reps_count; rep++)
        if (part->reps[rep] == part->primary && part->unusable >> rep & 1)
            return false;
    return true;
}

uint32_t
health_count_unavailable (const view_t *view)
{
    uint32_t count = 0;
    for (uint32_t partition = 0; partition < view->partitions; partition++)
        count += !health_is_serving (view, &view->parts[partition]);
    return count;
}

static bool
s_is_running (const void *view, node_id_t node)
{
    const member_t *member = view_member (view, node);
    return member && (member->status != MEMBER_SUSPECT || member->heard);
}

//  True if a running member has all of the partition's data, so that it needs no help from an operator. A
//  quarantined member counts, because it returns when it has the last replica.
static bool
s_recovers_by_itself (const view_t *view, const part_t *part)
{
    for (unsigned rep = 0; rep < part->reps_count; rep++)
        if (s_is_running (view, part->reps[rep]) && !(part->unusable >> rep & 1))
            return true;
    return part->electable && !part->unusable && s_is_running (view, part->standby);
}

//  The members whose return would bring a partition back. A replica that may be incomplete waits for all the
//  others, including those without persistence, because they may still be running.
static unsigned
s_list_awaited (const view_t *view, const part_t *part, const member_t *awaited[VIEW_REPS_MAX])
{
    unsigned count = 0;
    for (unsigned rep = 0; rep < part->reps_count; rep++) {
        const member_t *member = view_member (view, part->reps[rep]);
        if (member && member->status == MEMBER_SUSPECT && (member_starts (member) || part->unusable))
            awaited[count++] = member;
    }
    return count;
}

//  Names each awaited member once, with the first partition that waits for it (durability 20).
static void
s_find_awaited (const view_t *view, const s_reporter_t *reporter)
{
    bool named[VIEW_MEMBERS_MAX] = { false };
    for (uint32_t partition = 0; partition < view->partitions; partition++) {
        const part_t *part = &view->parts[partition];
        const member_t *awaited[VIEW_REPS_MAX];
        unsigned count = s_recovers_by_itself (view, part) ? 0 : s_list_awaited (view, part, awaited);
        char names[VIEW_REPS_MAX * (VIEW_NAME_MAX + 4) + 1] = "";
        size_t size = 0;
        bool is_new = false;
        for (unsigned at = 0; at < count; at++) {
            size += (size_t) snprintf (names + size, sizeof names - size, "%s%s", size ? " or " : "",
                                       awaited[at]->name);
            is_new = is_new || !named[awaited[at] - view->members];
            named[awaited[at] - view->members] = true;
        }
        if (is_new)
            reporter->report (reporter->arg,
                              &(finding_t) { .kind = FINDING_AWAITED, .number = partition, .map = names });
    }
}

static bool
s_votes_promptly (const void *view, node_id_t node)
{
    const member_t *member = view_member (view, node);
    return member
           && (member->quarantined ? member->quarantined != LINK_SLOW_DISK
                                   : member->status != MEMBER_SUSPECT);
}

static bool
s_votes (const void *view, node_id_t node)
{
    const member_t *member = view_member (view, node);
    return member && (member->quarantined || member->status != MEMBER_SUSPECT);
}

//  A vote counts only once it is on disk, so a slow disk delays each step of a failover. Returns a voter with
//  a slow disk if there is no quorum without such voters, and otherwise 0.
static node_id_t
s_needed_slow_voter (const view_t *view)
{
    if (view_quorum (view, s_votes_promptly, view) || !view_quorum (view, s_votes, view))
        return 0;
    for (uint32_t at = 0; at < view->members_count; at++)
        if (view->members[at].quarantined == LINK_SLOW_DISK && view_is_voter (view, view->members[at].id))
            return view->members[at].id;
    return 0;
}

//  Reports each partition that does not answer under one of four causes. Without a quorum no member has a
//  lease, and with a slow one a failover takes long. Both have their own findings, and so have late members.
static void
s_find_unavailable (const health_t *self, const s_reporter_t *reporter)
{
    const view_t *view = self->view;
    uint32_t lost = 0, waiting = 0, unusable = 0, leaderless = 0;
    node_id_t slow_voter = s_needed_slow_voter (view);
    if (slow_voter)
        reporter->report (reporter->arg, &(finding_t) { .kind = FINDING_SLOW_QUORUM, .node = slow_voter });
    for (uint32_t partition = 0; partition < view->partitions; partition++) {
        const part_t *part = &view->parts[partition];
        const member_t *awaited[VIEW_REPS_MAX];
        if (s_recovers_by_itself (view, part))
            leaderless += !slow_voter && !part->is_delayed && !health_is_serving (view, part);
        else if (s_list_awaited (view, part, awaited))
            waiting++;
        else if (part->unusable)
            unusable++;
        else
            lost++;
    }
    //  A member without a coordinator may be cut off while the others serve the data, so it must not advise
    //  `zgrid recover`.
    s_report (reporter, self->coordinator ? FINDING_LOST : FINDING_UNDECIDED,
              self->coordinator ? lost : lost + unusable, 0);
    s_report (reporter, FINDING_UNAVAILABLE, waiting, 0);
    if (!self->coordinator)
        return;
    s_find_awaited (view, reporter);
    s_report (reporter, FINDING_UNUSABLE, unusable, 0);
    s_report (reporter, FINDING_NO_PRIMARY, leaderless, 0);
}

//  Who has a folder relies on it when all members stop. Clusters without any are meant to be in memory.
static void
s_find_in_memory (const view_t *view, const s_reporter_t *reporter)
{
    uint32_t folders = 0, voters = 0, partitions = 0;
    for (uint32_t at = 0; at < view->members_count; at++)
        folders += member_starts (&view->members[at]) != 0;
    for (uint32_t at = 0; at < view->voters_count; at++)
        voters += !s_has_folder (view, view->voters[at]);
    for (uint32_t partition = 0; partition < view->partitions; partition++) {
        const part_t *part = &view->parts[partition];
        uint32_t kept = 0;
        for (unsigned rep = 0; rep < part->reps_count; rep++)
            kept += s_has_folder (view, part->reps[rep]);
        partitions += kept == 0;
    }
    if (folders && 2 * voters >= view->voters_count)
        s_report (reporter, FINDING_VOTERS_IN_MEMORY, voters, view->voters_count);
    if (folders)
        s_report (reporter, FINDING_IN_MEMORY, partitions, 0);
}

//  Writes need all copies that are in sync by agreement, whether they answer or not.
static uint32_t
s_count_rejecting (const view_t *view, uint32_t needed)
{
    uint32_t count = 0;
    for (uint32_t partition = 0; needed > 1 && partition < view->partitions; partition++)
        count += view->parts[partition].reps_count < needed;
    return count;
}

static void
s_find_min_sync (const view_t *view, const s_reporter_t *reporter)
{
    finding_t finding = { .kind = FINDING_MIN_SYNC, .limit = view_floor (view), .sentence = S_BELOW_FLOOR };
    finding.number = s_count_rejecting (view, view_floor (view));
    if (finding.number)
        reporter->report (reporter->arg, &finding);
    for (uint32_t at = 0; view->members_count > 1 && at < view->maps_count; at++) {
        const char *map = view->maps[at].name;
        uint32_t needed = view_min_sync (view, bytes_str (map));
        finding = (finding_t) { .kind = FINDING_MIN_SYNC, .limit = needed, .map = map };
        finding.number = needed > view_floor (view) ? s_count_rejecting (view, needed) : 0;
        if (finding.number)
            reporter->report (reporter->arg, &finding);
    }
}

static uint32_t
s_count_data_members (const view_t *view)
{
    uint32_t count = 0;
    for (uint32_t at = 0; at < view->members_count; at++)
        count += !view->members[at].witness && !member_gives_up_replicas (&view->members[at]);
    return count;
}

//  Names the next step that raises a floor of one. More replicas are advised only if they fit.
static finding_t
s_advise_on_floor (const health_t *self)
{
    const view_t *view = self->view;
    finding_t advice = { .kind = FINDING_NO_FLOOR, .number = MAX (view->copies, VIEW_FLOOR_COPIES) };
    if (s_count_data_members (view) < VIEW_FLOOR_COPIES) {
        advice.sentence = FINDING_NO_FLOOR_START "add members until three hold data";
        return advice;
    }
    for (uint32_t at = 0; at < self->alarms_count; at++)
        if (self->alarms[at].kind == FINDING_NO_FLOOR)
            return self->alarms[at];
    if (view->level < FEATURE_REPLICA_FLOOR)
        advice.sentence = FINDING_NO_FLOOR_START
            "run `zgrid set copies {number}` after `zgrid upgrade finish`";
    else if (view->copies >= VIEW_FLOOR_COPIES && view->floor_wanted >= VIEW_FLOOR)
        advice.sentence = FINDING_NO_FLOOR_START "wait until every partition has three replicas in sync";
    else if (view->copies >= VIEW_FLOOR_COPIES && view->floor_wanted)
        advice.sentence = FINDING_NO_FLOOR_START "run `zgrid set min_sync 2`";
    return advice;
}

//  A new cluster of two data members is complete as it is. A floor above one shows that it once had more.
static void
s_find_few_replicas (const health_t *self, const s_reporter_t *reporter)
{
    const view_t *view = self->view;
    uint32_t copies = view_copies (view);
    bool is_pair = copies == 2 && view->copies == VIEW_FLOOR_COPIES && view->floor_wanted == VIEW_FLOOR
                   && !view->floor;
    if (copies < view->copies && !is_pair)
        reporter->report (
            reporter->arg,
            &(finding_t) { .kind = self->solitary ? FINDING_ALONE : FINDING_FEW_MEMBERS,
                           .number = view->copies,
                           .limit = copies,
                           .sentence = self->solitary && self->standalone ? S_STANDALONE : nullptr });
    if (view->floor)
        s_report (reporter, FINDING_AT_FLOOR, copies <= view->floor ? copies : 0, view->floor);
    else if (view->members_count > 1) {
        const finding_t advice = s_advise_on_floor (self);
        reporter->report (reporter->arg, &advice);
    }
}

//  One partition stands for all.
static void
s_find_pinned (const view_t *view, const s_reporter_t *reporter)
{
    uint32_t count = 0, first = 0;
    for (uint32_t partition = 0; partition < view->partitions; partition++)
        if (view->parts[partition].pinned && count++ == 0)
            first = partition;
    s_report (reporter, FINDING_PINNED, count, first);
}

//  A link to a member that is down says nothing about the network, and that member has its own finding.
static bool
s_is_link_to_absent_member (const view_t *view, const finding_t *alarm)
{
    const member_t *peer = alarm->kind == FINDING_LINK ? s_named (view, alarm->map) : NULL;
    return peer && peer->status == MEMBER_SUSPECT && !peer->quarantined;
}

//  Every member reports a followed map's idle timeout, in the same words.
static bool
s_is_repeated_hint (const finding_t *alarms, uint32_t index)
{
    for (uint32_t at = 0; alarms[index].kind == FINDING_FOLLOWED_IDLE && at < index; at++)
        if (alarms[at].kind == FINDING_FOLLOWED_IDLE && strcmp (alarms[at].map, alarms[index].map) == 0)
            return true;
    return false;
}

static const char *
s_why_not_ready (const health_t *self)
{
    const member_t *own = self->coordinator ? view_member (self->view, self->node) : NULL;
    if (own && own->quarantined)
        return "is quarantined";
    if (own && own->status == MEMBER_LEAVING)
        return "is leaving the cluster";
    return "is not serving requests and may be the one that is cut off";
}

void
health_find (const health_t *self, health_fn *report, void *arg)
{
    const view_t *view = self->view;
    const s_reporter_t reporter = { report, arg };
    view_health_t health = view_health (view);
    uint32_t copies = view_copies (view), voters = voters_wanted (view);
    s_report (&reporter, FINDING_GONE, self->gone, 0);
    if (self->gone) {
        //  Its data directory must not be erased while it has saved replicas.
        for (uint32_t at = 0; at < self->alarms_count; at++)
            if (self->alarms[at].kind == FINDING_DIVERGED || self->alarms[at].kind == FINDING_UNCONFIRMED)
                report (arg, &self->alarms[at]);
        return;
    }
    if (!self->coordinator)
        s_report (&reporter,
                  view_quorum (view, s_is_running, view) ? FINDING_ELECTING : FINDING_NO_COORDINATOR, 1, 0);
    s_find_members (view, &reporter);
    s_find_unavailable (self, &reporter);
    s_report (&reporter, FINDING_SHORT, health.under_replicated, copies);
    s_report (&reporter, FINDING_MOVING, health.moving, 0);
    s_find_few_replicas (self, &reporter);
    s_find_min_sync (view, &reporter);
    if (self->foreign && *self->foreign)
        report (arg, &(finding_t) { .kind = FINDING_FOREIGN, .map = self->foreign });
    for (uint32_t at = 0; at < self->alarms_count; at++)
        if (self->alarms[at].kind != FINDING_NO_FLOOR && !s_is_link_to_absent_member (view, &self->alarms[at])
            && !s_is_repeated_hint (self->alarms, at))
            report (arg, &self->alarms[at]);
    s_report (&reporter, FINDING_PAUSED, view->moves_paused, 0);
    s_find_pinned (view, &reporter);
    s_report (&reporter, FINDING_RESTORING, view->restoring != 0, 0);
    s_find_single_voter (view, &reporter);
    s_find_zones (view, &reporter);
    s_find_zone_below_floor (view, &reporter);
    s_find_in_memory (view, &reporter);
    if (self->level_known > view->level)
        s_report (&reporter, FINDING_UPGRADE, self->level_known, view->level);
    s_report (&reporter, FINDING_VOTERS_CHANGE, health.swapping, 0);
    if (view->voters_count < voters)
        s_report (&reporter, FINDING_FEW_VOTERS, view->voters_count, voters);
    s_report (&reporter, FINDING_ONE_COPY, s_fewer (view, 2), 0);
    if (!self->leased)
        report (arg, &(finding_t) { .kind = FINDING_NO_LEASE, .number = 1, .map = s_why_not_ready (self) });
}

typedef struct {
    health_stop_t stop;
    bool safe;
} s_verdict_t;

static void
s_note_unsafe (void *arg, const finding_t *finding)
{
    s_verdict_t *verdict = arg;
    bool excused = verdict->stop == HEALTH_STOP_ORDERLY && finding->kind == FINDING_SINGLE_VOTER;
    verdict->safe = verdict->safe && (excused || !s_infos[finding->kind].unsafe);
}

bool
health_is_safe (const health_t *self, health_stop_t stop)
{
    s_verdict_t verdict = { stop, true };
    health_find (self, s_note_unsafe, &verdict);
    return verdict.safe;
}
