//  tally: lets a receiver find out which topics have lost messages. ZeroMQ drops messages silently when a
//  queue is full or a connection breaks, and message numbers reveal that only if another message follows. So
//  the sender reports how many messages of each topic it has sent, through the same queue, and the receiver
//  compares that with its own count.
//
//  Messages take up to two hops, and each is checked separately: from the publishing member to the
//  subscriber's member, and from there to a gateway. A member passes on a loss in the first hop by counting
//  a message that it never sends.
//
//  A report is a message on TALLY_CHANNEL: a sequence of MessagePack values, which are the fields of one
//  tally_entry_t for each topic. The message's number identifies the sender's process, and between members
//  its lowest bits are flags. Reports are sent only while the channel has subscribers.
//  SPDX-License-Identifier: MPL-2.0
#ifndef TALLY_H_INCLUDED
#define TALLY_H_INCLUDED

#include "redis_pattern.h"
#include "protocol/topic.h"
#include "protocol/wire.h"

#define TALLY_CHANNEL "zgrid.tally"
#define TALLY_TOPIC bytes_of ("c" TALLY_CHANNEL, sizeof TALLY_CHANNEL + 1)
#define TALLY_MS 100           // How soon a changed count is reported
#define TALLY_REPEAT_MS 1000   // Reports can be lost too, so one batch of unchanged counts is sent this often
#define TALLY_SILENCE_MS 10000 // After this time without a report, a member counts as gone or cut off

#define TALLY_HAS_PUBLISHED 1 // The process has accepted a message from a client, or would not announce that
#define TALLY_IS_FINAL 2      // The process is stopping. Its very last report is empty
#define TALLY_FLAGS UINT64_C (3)

static inline uint64_t
tally_process (uint64_t report_number)
{
    return report_number & ~TALLY_FLAGS;
}

//  Some channels reach only the native subscribers of a pattern (redis_pattern.h). Their messages are counted
//  separately between members, so that losing one does not disconnect the pattern's Redis subscribers.
typedef enum { TALLY_ALL, TALLY_NATIVE, TALLY_SCOPES } tally_scope_t;

typedef struct {
    topic_kind_t kind;
    bytes_t name;
    uint64_t count;
    //  The rest is only for other members, which have nothing to compare their first report with. A "join" is
    //  the last time that the sender learned of a member's subscription. The ages come from tally_age.
    uint64_t since_join;      // Messages sent since the join
    uint64_t before_join_age; // Of the last message before the join
    uint64_t last_age;        // Of the last message
    tally_scope_t scope;      // TALLY_NATIVE needs FEATURE_NATIVE_TALLY
} tally_entry_t;

//  An age is one more than the elapsed milliseconds, which leaves 0 for a message that does not exist. Only
//  members of the previous release look at more than whether it is 0.
static inline uint64_t
tally_age (uint64_t published_at, uint64_t now)
{
    return published_at ? now - published_at + 1 : 0;
}

//  Tells which of a topic's subscribers receive a message on this channel.
static inline tally_scope_t
tally_scope (topic_kind_t kind, bytes_t name, bytes_t channel)
{
    return kind != TOPIC_PATTERN || redis_pattern_may_match (name, channel) ? TALLY_ALL : TALLY_NATIVE;
}

void
tally_add_entry (buf_t *report, const tally_entry_t *entry);

//  Returns false at the end of the report, or if the rest is malformed.
bool
tally_next_entry (mp_reader_t *report, tally_entry_t *entry);

//  A receiver's count of one sender's messages to one topic. Start with zeros, and add received messages to
//  `count`.
typedef struct {
    uint64_t process; // Of the last report; 0 before the first
    uint64_t count;
} message_tally_t;

//  Adopts a reported count, and returns true if messages were lost since the previous report. The first
//  report of a process only sets the starting point.
bool
tally_shows_loss (message_tally_t *self, uint64_t process, uint64_t count);

//  Checks the first report of a process. Returns true if it has published a message that is not among the
//  `received` ones. That message may be older than the subscription, but the receiver cannot tell, because
//  its clock may have stood still since then.
[[nodiscard]] bool
tally_shows_early_loss (const tally_entry_t *first, uint64_t received);

#endif
