//  beacon_alarms: conditions that block writes and copies: collects them from this node's storage actors, and
//  reports them to the log, to clients that listen to events, and to other members; and receives those of
//  other members.
//  SPDX-License-Identifier: MPL-2.0
#include "beacon_impl.h"

#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>

#include "monitoring/checkup/stuck_threads.h"

#define S_SKEW_MS 1000         // A clock error that is reported…
#define S_SKEW_STEADY_MS 1500  // …once it has lasted for so long
#define S_JITTER_MS 10         // Changes of the cluster's clock that are ignored
#define S_CERTIFICATES_MS 1000 // Interval between checks of the TLS certificates
#define S_REPORT_MS 1000       // Precision of the age of alarms

static alarm_t *
s_alarm (alarms_t *alarms, unsigned at)
{
    return &alarms->list[at];
}

//  For an alarm whose number is an age, the oldest case matters, not the one that was reported last.
static void
s_keep_oldest (beacon_t *self, finding_kind_t kind)
{
    alarm_t *oldest = &self->alarms.sum.list[kind - ALARM_FIRST];
    for (uint32_t actor = 0; actor < self->actors; actor++) {
        alarm_t alarm = self->alarms.actors[actor].list[kind - ALARM_FIRST];
        alarm.count = oldest->count;
        if (alarm.stands && alarm.number > oldest->number)
            *oldest = alarm;
    }
}

//  Totals of this node's storage actors.
static void
s_sum (beacon_t *self)
{
    beacon_alarms_t *alarms = &self->alarms;
    memset (&alarms->sum, 0, sizeof alarms->sum);
    for (uint32_t actor = 0; actor < self->actors; actor++)
        for (unsigned at = 0; at < ALARM_COUNT; at++)
            if (alarms->actors[actor].list[at].count)
                alarm_add (&alarms->sum.list[at], &alarms->actors[actor].list[at]);
    s_keep_oldest (self, FINDING_COMMIT_WAITING);
    s_keep_oldest (self, FINDING_LOCKED_KEYS);
    for (unsigned at = 0; at < ALARM_COUNT; at++)
        if (alarms->own.list[at].count)
            alarm_add (&alarms->sum.list[at], &alarms->own.list[at]);
}

void
beacon_receive_alarms (beacon_t *self, uint32_t actor, bytes_t encoded)
{
    beacon_alarms_t *alarms = &self->alarms;
    alarms_t fresh = { .changed = false };
    if (actor >= self->actors || !alarms_decode (&fresh, encoded, self->now))
        return;
    for (unsigned at = 0; at < ALARM_COUNT; at++)
        alarms->voices[at].unsaid += fresh.list[at].count - s_alarm (&alarms->actors[actor], at)->count;
    alarms->actors[actor] = fresh;
    alarms->any = true;
    alarms->report_at = 0;
    s_sum (self);
}

void
beacon_look_at_clock (beacon_t *self)
{
    beacon_alarms_t *alarms = &self->alarms;
    cluster_clock (self->cluster, self->now, self->wall);
    int64_t skew = cluster_skew (self->cluster);
    //  A node without cluster compares with its own clock
    const view_t *view = cluster_view (self->cluster);
    cluster_time_state_t state = cluster_time_state (self->cluster);
    bool others = state != CLUSTER_TIME_UNKNOWN && (!view || view->members_count > 1 || skew);
    //  Differences of a few milliseconds are those of messages; times that users give must not vary with them
    int64_t wall = others ? (int64_t) (self->wall - self->now) - skew : 0,
            known = atomic_load (&self->status->time.offset);
    if (!wall || !known || wall - known > S_JITTER_MS || known - wall > S_JITTER_MS)
        atomic_store (&self->status->time.offset, wall);
    atomic_store (&self->status->time.state, (int) state);
    uint64_t wrong = skew < 0 ? (uint64_t) -skew : (uint64_t) skew;
    bool skewed = wrong >= S_SKEW_MS;
    int64_t change = skew - alarms->skew;
    if (skewed == alarms->skewed
        && (!skewed || (change < (int64_t) S_SKEW_MS && -change < (int64_t) S_SKEW_MS))) {
        alarms->skew_at = 0;
        return;
    }
    //  Voters report the time one after the other
    if (alarms->skew_at == 0)
        alarms->skew_at = self->now;
    if (self->now - alarms->skew_at < S_SKEW_STEADY_MS)
        return;
    if (skewed)
        alarms_raise (&alarms->own, FINDING_CLOCK, wrong, 0, bytes_str (skew < 0 ? "behind" : "ahead of"),
                      self->now);
    alarms->voices[FINDING_CLOCK - ALARM_FIRST].unsaid += skewed;
    alarms_stand (&alarms->own, FINDING_CLOCK, skewed);
    alarms->skewed = skewed;
    alarms->skew = skew;
    alarms->skew_at = 0;
    alarms->any = true;
    alarms->report_at = 0;
    s_sum (self);
}

static void
s_report_unreached (beacon_t *self, uint32_t count)
{
    beacon_alarms_t *alarms = &self->alarms;
    if (!self->view || self->now < alarms->link_report_at)
        return;
    alarms->link_report_at = self->now + self->timing.detection / 4;
    for (uint32_t at = 0; at < count && at < REACH_MAX; at++)
        cluster_request (self->cluster, PEER_LINK_DOWN, 0, LINK_REQUESTS,
                         atomic_load (&self->reach->nodes[at]), self->now);
}

//  The router has logged it.
void
beacon_look_at_reach (beacon_t *self)
{
    beacon_alarms_t *alarms = &self->alarms;
    uint32_t count = self->reach ? atomic_load (&self->reach->count) : 0;
    char names[VIEW_MAP_MAX + 1] = "";
    s_report_unreached (self, count);
    if (count == alarms->unreached)
        return;
    for (uint32_t at = 0; self->view && at < count && at < REACH_MAX; at++) {
        const member_t *member = view_member (self->view, atomic_load (&self->reach->nodes[at]));
        size_t used = strlen (names);
        if (member && used + strlen (member->name) + 3 < sizeof names)
            snprintf (names + used, sizeof names - used, "%s%s", used ? ", " : "", member->name);
    }
    if (count)
        alarms_raise (&alarms->own, FINDING_UNREACHED, count, 0, bytes_str (names), self->now);
    alarms_stand (&alarms->own, FINDING_UNREACHED, count > 0);
    alarms->unreached = count;
    alarms->any = true;
    alarms->report_at = 0;
    s_sum (self);
}

//  The alarm is raised again each second for its countdown, but logged only once.
static void
s_set_countdown (beacon_t *self, finding_kind_t kind, uint32_t count, const char *names, uint64_t left)
{
    beacon_alarms_t *alarms = &self->alarms;
    const alarm_t *alarm = &alarms->own.list[kind - ALARM_FIRST];
    uint64_t seconds = (left + 999) / 1000;
    if (count ? alarm->stands && alarm->number == count && alarm->limit == seconds : !alarm->stands)
        return;
    alarms->voices[kind - ALARM_FIRST].unsaid += count && !alarm->stands;
    if (count)
        alarms_raise (&alarms->own, kind, count, seconds, bytes_str (names), self->now);
    alarms_stand (&alarms->own, kind, count > 0);
    alarms->any = true;
    alarms->report_at = 0;
    s_sum (self);
}

void
beacon_look_at_late_members (beacon_t *self)
{
    char names[VIEW_MAP_MAX + 1];
    uint64_t left = 0;
    uint32_t count = cluster_late_members (self->cluster, names, sizeof names, &left);
    s_set_countdown (self, FINDING_LATE_MEMBERS, count, names, left);
    count = cluster_deferred_rebuilds (self->cluster, REBUILD_WAIT_DISK, names, sizeof names, &left);
    s_set_countdown (self, FINDING_REBUILD_DEFERRED, count, names, left);
    count = cluster_deferred_rebuilds (self->cluster, REBUILD_WAIT_EVICTION, names, sizeof names, &left);
    s_set_countdown (self, FINDING_EVICTION_DEFERRED, count, names, left);
}

static void
s_set_certificate_alarm (beacon_t *self, finding_kind_t kind, bool stands, bytes_t text)
{
    beacon_alarms_t *alarms = &self->alarms;
    const alarm_t *alarm = &alarms->own.list[kind - ALARM_FIRST];
    if (stands == alarm->stands && (!stands || bytes_equal (text, bytes_str (alarm->map))))
        return;
    if (stands)
        alarms_raise (&alarms->own, kind, 0, 0, text, self->now);
    alarms->voices[kind - ALARM_FIRST].unsaid = stands;
    alarms_stand (&alarms->own, kind, stands);
    alarms->any = true;
    alarms->report_at = 0;
    s_sum (self);
}

//  Other members send clients to this member's advertised host. Returns that host if the certificate is not
//  valid for it, and otherwise "". This is only a hint, because the cluster may have no TLS clients at all.
static bytes_t
s_uncovered_host (const beacon_t *self, const certificate_t *certificate)
{
    const member_t *member = self->peers && self->view ? view_member (self->view, self->id) : NULL;
    bool serves_clients = member && !member->witness && (member->router_port || member->gateway_port);
    if (!serves_clients || !certificate->context || certificate_covers (certificate, member->host))
        return bytes_str ("");
    return bytes_of (member->host, strnlen (member->host, VIEW_MAP_MAX));
}

uint64_t
beacon_look_at_certificates (beacon_t *self)
{
    beacon_alarms_t *alarms = &self->alarms;
    if (!self->ring)
        return UINT64_MAX;
    if (self->now < alarms->certificates_at && keyring_version (self->ring) == alarms->keyring_version)
        return alarms->certificates_at - self->now;
    buf_t text = BUF_INIT;
    const keyring_state_t *keys = keyring_acquire (self->ring, &alarms->keyring_version);
    certificate_state_t state = certificate_state (&keys->certificate, CERTIFICATE_CLIENT_CA,
                                                   (int64_t) (self->wall / 1000), &text);
    bytes_t uncovered = s_uncovered_host (self, &keys->certificate);
    keyring_release (self->ring, keys);
    s_set_certificate_alarm (self, FINDING_CERTIFICATE_HOST, uncovered.size > 0, uncovered);
    s_set_certificate_alarm (self, FINDING_CERTIFICATE_INVALID, state == CERTIFICATE_INVALID,
                             buf_bytes (&text));
    s_set_certificate_alarm (self, FINDING_CERTIFICATE_EXPIRING, state == CERTIFICATE_EXPIRING,
                             buf_bytes (&text));
    buf_clear (&text);
    alarms->certificates_at = self->now + S_CERTIFICATES_MS;
    return S_CERTIFICATES_MS;
}

uint64_t
beacon_look_at_threads (beacon_t *self)
{
    beacon_alarms_t *alarms = &self->alarms;
    char names[VIEW_MAP_MAX + 1];
    if (self->now < self->watchdog_at)
        return self->watchdog_at - self->now;
    self->watchdog_at = self->now + WATCHDOG_INTERVAL_MS;
    uint64_t stalled = watchdog_sample (&self->watchdog, self->now, names, sizeof names);
    if (!atomic_exchange (&self->status->stuck, stalled != 0) && !stalled)
        return WATCHDOG_INTERVAL_MS;
    stuck_threads_report (self->cluster, self->id, &alarms->own, stalled, names, self->now);
    alarms->voices[FINDING_STUCK_THREAD - ALARM_FIRST].unsaid = stalled != 0;
    alarms->any = true;
    alarms->report_at = 0;
    s_sum (self);
    return WATCHDOG_INTERVAL_MS;
}

//  This is only advice, so it is neither logged nor published as an event.
uint64_t
beacon_look_at_contention (beacon_t *self)
{
    beacon_alarms_t *alarms = &self->alarms;
    bool was_long = alarms->transactions.is_long;
    uint64_t next = queue_watch_sample (&alarms->transactions, self->queued_ms ? *self->queued_ms : 0,
                                        self->now);
    if (alarms->transactions.is_long == was_long)
        return next;
    if (!was_long)
        alarms_raise (&alarms->own, FINDING_CONTENTION, 0, 0, bytes_str (""), self->now);
    alarms_stand (&alarms->own, FINDING_CONTENTION, !was_long);
    alarms->any = true;
    alarms->report_at = 0;
    s_sum (self);
    return next;
}

//  The log lines of an alarm.
typedef struct {
    const char *raised, *ended;
    const char *detail; // The name under which the alarm's text is logged
} s_wording_t;

static s_wording_t
s_wording (finding_kind_t kind)
{
    if (kind == FINDING_LINK)
        return (s_wording_t) { "the replication link to a member fails", "no replication link fails any more",
                               "member" };
    if (kind == FINDING_LATE_MEMBERS)
        return (s_wording_t) { "partitions are waiting for members that have not restarted yet",
                               "no partition is waiting for a late member any more", "members" };
    if (kind == FINDING_REBUILD_DEFERRED)
        return (s_wording_t) { "a rebuild is waiting for members that have the replicas on disk",
                               "no rebuild is waiting for a member's disk any more", "members" };
    if (kind == FINDING_EVICTION_DEFERRED)
        return (s_wording_t) { "a rebuild is waiting for missing members, because it would evict entries",
                               "no rebuild is waiting to avoid evictions any more", "members" };
    if (kind == FINDING_STUCK_THREAD)
        return (s_wording_t) { "a thread is stuck", "no thread is stuck any more", "threads" };
    if (kind == FINDING_COMMIT_WAITING)
        return (s_wording_t) { "commits make no progress", "commits make progress again", "waiting_for" };
    if (kind == FINDING_SLOW_DISK)
        return (s_wording_t) { "the disk of storage.path is slow", "the disk of storage.path is fast again",
                               "detail" };
    if (kind == FINDING_CLOCK)
        return (s_wording_t) { "the clock is wrong", "the clock is correct again", "how" };
    if (kind == FINDING_LOCKED_KEYS)
        return (s_wording_t) { "a transaction keeps keys locked", "no transaction keeps keys locked any more",
                               "intent" };
    if (kind == FINDING_HIDDEN_ENTRIES)
        return (s_wording_t) { "an AP map hides entries from before it was declared",
                               "no AP map hides entries any more", "map" };
    if (kind == FINDING_FOLLOWED_LARGE || kind == FINDING_FOLLOWED_IDLE)
        return (s_wording_t) { "a followed map can lose entries; run `zgrid check`",
                               "the notice about a followed map has ended", "map" };
    if (kind == FINDING_NEAR_LIMIT)
        return (s_wording_t) { "a limit is almost reached", "no limit is close any more", "of" };
    if (kind == FINDING_BEHIND)
        return (s_wording_t) { "the data directory lacks committed writes, which other replicas will supply",
                               "no further replica has turned out to lack writes", "detail" };
    if (kind == FINDING_DIVERGED)
        return (s_wording_t) { "this member had committed writes that the cluster has continued without, "
                               "or has other contents for",
                               "this member keeps no diverged replica any more", "detail" };
    if (kind == FINDING_UNCONFIRMED)
        return (s_wording_t) { "unconfirmed writes were saved; run `zgrid check`",
                               "the backups of unconfirmed writes were removed", "detail" };
    if (kind == FINDING_CERTIFICATE_INVALID)
        return (s_wording_t) { "a TLS certificate is not valid", "all TLS certificates are valid again",
                               "detail" };
    if (kind == FINDING_CERTIFICATE_HOST)
        return (s_wording_t) { "no TLS certificate covers the advertised host; run `zgrid check`",
                               "a TLS certificate now covers the advertised host", "host" };
    if (kind == FINDING_REPLICAS_DIFFER)
        return (s_wording_t) { "the replicas of a partition differ; run `zgrid verify`",
                               "this member no longer reports replicas that differ", "detail" };
    if (kind == FINDING_REPLICA_REPAIRED)
        return (s_wording_t) { "repairing a partition whose replicas differ",
                               "the notice about a repaired partition has ended", "detail" };
    if (kind == FINDING_CERTIFICATE_EXPIRING)
        return (s_wording_t) { "a TLS certificate expires soon",
                               "the expiry notice for a TLS certificate has ended", "detail" };
    return (s_wording_t) { "rejecting writes or new replicas", "accepting writes and new replicas again",
                           "map" };
}

static void
s_publish_event (beacon_t *self, finding_kind_t kind)
{
    const alarm_t *alarm = &self->alarms.sum.list[kind - ALARM_FIRST];
    const finding_t finding = {
        .kind = kind, .node = self->id, .number = alarm->number, .limit = alarm->limit, .map = alarm->map
    };
    buf_t text = BUF_INIT;
    finding_describe (&finding, self->view, &text);
    buf_add (&text, "", 1);
    beacon_happened (self, EVENT_ALARM, UINT32_MAX, self->id, text.failed ? "" : (const char *) text.data);
    buf_clear (&text);
}

void
beacon_publish_own_alarm (beacon_t *self, finding_kind_t kind)
{
    self->alarms.any = true;
    self->alarms.report_at = 0;
    s_sum (self);
    if (self->alarms.sum.list[kind - ALARM_FIRST].stands)
        s_publish_event (self, kind);
    else
        beacon_happened (self, EVENT_ALARM_OVER, UINT32_MAX, self->id, finding_info (kind)->name);
}

static void
s_report (beacon_t *self, unsigned at)
{
    beacon_alarms_t *alarms = &self->alarms;
    const alarm_t *alarm = &alarms->sum.list[at];
    finding_kind_t kind = (finding_kind_t) (ALARM_FIRST + at);
    char count[24], number[24], limit[24];
    snprintf (count, sizeof count, "%" PRIu64, alarms->voices[at].unsaid);
    snprintf (number, sizeof number, "%" PRIu64, alarm->number);
    snprintf (limit, sizeof limit, "%" PRIu64, alarm->limit);
    s_wording_t wording = s_wording (kind);
    const char *const pairs[] = { "reason",
                                  finding_info (kind)->name,
                                  "count",
                                  count,
                                  "number",
                                  number,
                                  "limit",
                                  limit,
                                  wording.detail,
                                  alarm->map,
                                  NULL };
    const log_fn_t *logger = &self->words.logger;
    logger->line (logger->arg, LOG_FN_WARNING, wording.raised, pairs);
    s_publish_event (self, kind);
    alarms->voices[at].unsaid = 0;
}

//  The reported condition has ended.
static void
s_report_over (beacon_t *self, unsigned at)
{
    const alarm_t *alarm = &self->alarms.sum.list[at];
    const finding_info_t *info = finding_info ((finding_kind_t) (ALARM_FIRST + at));
    s_wording_t wording = s_wording ((finding_kind_t) (ALARM_FIRST + at));
    bool names_map = strcmp (wording.detail, "map") == 0;
    const char *const pairs[] = { "reason", info->name, "map", names_map ? alarm->map : "", NULL };
    const log_fn_t *logger = &self->words.logger;
    logger->line (logger->arg, LOG_FN_INFO, wording.ended, pairs);
    beacon_happened (self, EVENT_ALARM_OVER, UINT32_MAX, self->id, info->name);
}

//  A member's alarms leave the cluster with it, and its disk may be erased next. So it stays in the view
//  while it reports diverged replicas. Returns the milliseconds until the request must be repeated.
static uint64_t
s_ask_to_stay (beacon_t *self)
{
    beacon_alarms_t *alarms = &self->alarms;
    if (!alarm_is_on (&alarms->sum.list[FINDING_DIVERGED - ALARM_FIRST], self->now))
        return UINT64_MAX;
    if (self->now >= alarms->stay_at) {
        alarms->stay_at = self->now + self->timing.detection / 8 + 1;
        cluster_request (self->cluster, PEER_STAY, 0, 0, 0, self->now);
    }
    return alarms->stay_at - self->now;
}

uint64_t
beacon_alarms_turn (beacon_t *self)
{
    beacon_alarms_t *alarms = &self->alarms;
    if (!alarms->any)
        return UINT64_MAX;
    uint64_t next = s_ask_to_stay (self);
    for (unsigned at = 0; at < ALARM_COUNT; at++) {
        //  A quiet finding only makes `zgrid safe` wait, and is part of normal operation.
        if (finding_info ((finding_kind_t) (ALARM_FIRST + at))->level == FINDING_QUIET)
            continue;
        alarm_word_t word = alarm_report (&alarms->voices[at], &alarms->sum.list[at], self->now, &next);
        if (word == ALARM_HAPPENED)
            s_report (self, at);
        else if (word == ALARM_OVER)
            s_report_over (self, at);
    }
    if (self->now >= alarms->report_at) {
        buf_t report = BUF_INIT;
        alarms_encode (&alarms->sum, self->now, &report);
        cluster_set_report (self->cluster, buf_bytes (&report));
        buf_clear (&report);
        alarms->report_at = self->now + S_REPORT_MS;
    }
    return next;
}
