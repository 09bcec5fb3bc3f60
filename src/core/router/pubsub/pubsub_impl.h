//  pubsub_impl: shared by pubsub*.c; not for others.
//  SPDX-License-Identifier: MPL-2.0
#ifndef PUBSUB_IMPL_H_INCLUDED
#define PUBSUB_IMPL_H_INCLUDED

#include "backlog.h"
#include "pubsub.h"
#include "recent_channels.h"
#include "sequencer.h"

//  Barriers: tokens of subscribers that wait, and members that have not answered. One round is in flight at a
//  time; later tokens wait for the next.
typedef struct {
    buf_t now, next;  // Tokens of the current and the next round, each after a byte with its size
    uint32_t waiting; // Tokens in both
    uint64_t round;   // 0: none in flight
    uint64_t rounds;  // Number of rounds so far
    uint64_t begun, ended; // The same, including those that had no other member to wait for
    bool is_wanted;        // Another round is needed even if no token waits for it
    uint64_t asked_at; // When the current round's token was last sent
    bool announces;    // The current round is also the announcement of a publisher
    node_id_t *missing;
    uint32_t missing_count;
} pubsub_syncs_t;

typedef struct {
    bool is_pending;
    uint64_t waiting_since;
} pubsub_announcement_t;

//  The reports of one hop (tally.h). Each topic with receivers is in one of the queues.
typedef struct {
    struct topic_queue changed, reported;
    uint64_t report_at, repeat_at;
    bool is_wanted; // A receiver subscribes to TALLY_CHANNEL
} pubsub_hop_t;

typedef enum {
    SENDER_RUNNING,
    SENDER_RETURNING, // It is back in the view, perhaps as a new process, but has not reported yet
    SENDER_MISSING,
    SENDER_REMOVED
} pubsub_sender_status_t;

//  Another member, as the source of reports.
typedef struct {
    node_id_t member;
    uint64_t process; // Of its last report, or 0
    uint64_t announced; // The last process that announced a publisher, or 0
    uint64_t known_since; // Since when its reports have been expected
    uint64_t silent_since;
    uint64_t running_at; // When that process was last known to be running
    uint64_t leased_until; // Since it went missing, it may have acknowledged messages until then
    uint32_t generation;   // In the last view, without member_starts
    uint32_t primaries;    // How many partitions it led in that view
    pubsub_sender_status_t status;
    bool is_stopping;
    bool takes_publishers; // Redis clients may publish through it at any time
    bool has_published; // It has said so, or it may have gained a publisher unnoticed since its last report
    bool was_cut_off;   // It has run for some time since that report
    bool has_ended;     // Its unreported messages have been counted as lost
} pubsub_sender_t;

typedef struct {
    pubsub_hop_t hops[TOPIC_HOPS];
    pubsub_sender_t *senders;
    uint32_t senders_count;
    uint64_t flags;          // For this node's reports to other members
    uint64_t process;        // Identifies this run of the node
    uint64_t failed_matches; // Messages that reached no pattern for lack of memory
    uint64_t generation;     // This member's in the last view
    uint64_t checked_since;  // When this node began to expect reports from other members
    bool reports_native;     // The other members understand entries with TALLY_NATIVE
    recent_channels_t recent;
} pubsub_tallies_t;

//  The checks on behalf of native subscribers.
typedef struct {
    bool exist;             // There has been one
    uint64_t confirm_round; // The first barrier after the subscription to TALLY_CHANNEL; 0 before that
    uint64_t losses, failed_matches; // The values of these counters that the subscribers know of
    uint64_t check_at;
} pubsub_natives_t;

struct pubsub {
    pubsub_config_t config;
    pubsub_port_t port;
    topics_t *topics;
    pubsub_stats_t stats;
    topic_t *waiting, *last_waiting; // Topics with messages to send, in order
    topic_t *changed;                // Topics with counts to send to other members
    uint64_t report_at;
    uint64_t now;                  // Of the last turn
    LIST_HEAD (, topic) heartbeats; // Heartbeat channels with subscribers (event_heartbeat.h)
    uint64_t heartbeat_at;         // 0: a new subscriber is waiting for its first heartbeat
    uint64_t streams;              // State of the generator of stream ids
    uint64_t losses;               // Counts the times that events were dropped before they were numbered
    pubsub_syncs_t syncs;
    pubsub_tallies_t tallies;
    pubsub_announcement_t announcement;
    pubsub_natives_t natives;
    backlog_t backlog;
    node_id_t *members; // Other members that can answer
    uint32_t members_count;
    bool is_master; // For Sentinel clients
    buf_t body;
    sequencer_t *sequencer;    // NULL without an audience
    uint64_t released_channel; // The hash of the channel of the last message from a publication
};

//  pubsub_tally.c

void
pubsub_tally_init (pubsub_t *self);
//  Schedules a report of the topic's counts.
void
pubsub_tally_changed (pubsub_t *self, topic_t *topic);
void
pubsub_tally_subscribers_changed (pubsub_t *self, topic_t *topic);
//  Counts a valid body from another member that is passed on to this node's subscribers.
void
pubsub_tally_relayed (pubsub_t *self, topic_t *topic, node_id_t member, bytes_t body);
//  Checks another member's report.
void
pubsub_tally_receive (pubsub_t *self, const message_t *report);
//  Reports all changed counts now.
void
pubsub_tally_report (pubsub_t *self, topic_hop_t hop);
//  Sends the reports that are due. Returns the milliseconds until the next call, or UINT64_MAX.
uint64_t
pubsub_tally_turn (pubsub_t *self);
//  Counts a loss if that member's process may have sent the topic more messages than it has reported.
void
pubsub_tally_assume_loss (pubsub_t *self, topic_t *topic, const pubsub_sender_t *sender,
                          bool may_have_published);
//  Notes that a client has published, which the other members must learn at once.
void
pubsub_tally_client_published (pubsub_t *self);
//  Sends the final counts of all topics to the other members.
void
pubsub_tally_finish (pubsub_t *self);

//  pubsub_natives.c

void
pubsub_natives_changed (pubsub_t *self, const topic_t *topic);
//  Subscribes to the other members' reports once there is a native subscriber. Returns the topic whose count
//  that has changed, or NULL. It must precede pubsub_sync_turn.
topic_t *
pubsub_natives_follow_reports (pubsub_t *self);
//  Tells the topic's native subscribers that messages were lost before they reached their queues.
void
pubsub_natives_lose (pubsub_t *self, const topic_t *topic);
//  Returns the milliseconds until the next call, or UINT64_MAX.
uint64_t
pubsub_natives_turn (pubsub_t *self);

//  pubsub_senders.c

void
pubsub_senders_set_view (pubsub_t *self, const view_t *view);
//  Must be called before the report's entries are checked.
void
pubsub_senders_heard (pubsub_t *self, const message_t *report);
void
pubsub_senders_announced (pubsub_t *self, node_id_t member, uint64_t process);
void
pubsub_senders_turn (pubsub_t *self);

//  pubsub_announcement.c

//  Call it for the first message of a client in sentinel mode.
void
pubsub_announcement_begin (pubsub_t *self);
void
pubsub_announcement_turn (pubsub_t *self);

//  pubsub_query.c

//  Answers CHANNELS, NUMSUB, NUMPAT.
void
    pubsub_execute_query (pubsub_t *self, const request_t *request, buf_t *out);

//  pubsub_barrier.c

//  Applies a new view: stops waiting for members that have left.
void
    pubsub_sync_view (pubsub_t *self);
//  A member has answered.
void
    pubsub_synced (pubsub_t *self, bytes_t token, node_id_t node);
//  Passes on the announcement in another member's token, if there is one.
void
pubsub_sync_read_token (pubsub_t *self, bytes_t token);
//  Starts the next round or repeats the current one, if needed.
void
    pubsub_sync_turn (pubsub_t *self);
void
    pubsub_sync_clear (pubsub_t *self);

#endif
