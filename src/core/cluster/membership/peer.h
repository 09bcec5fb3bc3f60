//  peer: messages between nodes. A message is
//
//  "ZP\1" [cluster, from, to] message message…
//
//  each of them a MessagePack array; a message is [type, …] with a type of peer.def. Control messages travel
//  between beacons, data messages between storage actors; neither accepts the other's. All are one-way: an
//  answer is another message.
//  SPDX-License-Identifier: MPL-2.0
#ifndef PEER_H_INCLUDED
#define PEER_H_INCLUDED

#include "cluster/view/view.h"

#define PEER_SIGNATURE "ZP\1"
#define PEER_SIGNATURE_SIZE 3
#define PEER_SLOWEST_LINK 1250 // Bytes per millisecond, or 10 Mbit/s: timeouts allow for links this slow
#define BALLOT_COUNTER_MAX (UINT64_C (1) << 48)

typedef enum {
    PEER_NONE = 0,
#define LAYOUT(name, fields)
#define PEER(name, number, plane, layout, purpose) PEER_##name = number,
#include "peer.def"
    PEER_LIMIT
} peer_type_t;

//  A struct for each layout, such as repl_ack_msg_t. Decoded bytes point into the body.
#define FIELD(type, kind, name) type name;
#define OPTIONAL(flag) bool flag;
#define IGNORABLE(flag) bool flag;
#define LAYOUT(name, fields)                                                                                 \
    typedef struct {                                                                                         \
        fields                                                                                               \
    } name##_msg_t;
#define PEER(name, number, plane, layout, purpose)
#include "peer.def"

//  Any message. Its fields are in the member that is named after its layout.
typedef struct {
    peer_type_t type;
    union {
#define LAYOUT(name, fields) name##_msg_t name;
#define PEER(name, number, plane, layout, purpose) layout##_msg_t as_##name;
#include "peer.def"
    };
} peer_message_t;

//  A pointer to a message that lives until the end of the block: PEER_MESSAGE (FETCH, .version = 7).
#define PEER_MESSAGE(name, ...) (&(peer_message_t) { PEER_##name, .as_##name = { __VA_ARGS__ } })

typedef struct {
    uint64_t cluster; // 0: the sender knows none
    node_id_t from;
    node_id_t to; // 0: unknown (the sender has only an address)
} peer_head_t;

//  Begins a body.
void
peer_begin (buf_t *out, const peer_head_t *head);

//  Reads the beginning of a body. False: not a message between nodes.
bool
peer_open (bytes_t body, peer_head_t *head, mp_reader_t *reader);

//  Reads the head of the next message: its type and how many fields follow. PEER_NONE at the end, or
//  where the bytes are not a message; *count is then 0 at the end and 1 otherwise.
peer_type_t
peer_next (mp_reader_t *reader, uint32_t *count);

//  Reads the fields of the message that peer_next has found, and skips any that a later release has appended.
//  False: the message is malformed.
bool
peer_decode (mp_reader_t *reader, peer_type_t type, uint32_t count, peer_message_t *message);

//  Appends a message to a body.
void
peer_encode (buf_t *out, const peer_message_t *message);

//  "REQ_VOTE" and so on, "?" for what is not in the list.
const char *
peer_name (unsigned type);

#endif
