//  port_check: finds ports of other members that this member cannot connect to, usually because a firewall
//  rule is missing. It opens TCP connections and sends nothing, so it finds a blocked port before there is
//  traffic for it. The result is only reported. Detours and quarantine depend on real traffic
//  (link_monitor.c, quarantine.c).
//
//  Each round tests the next member in the view, so that every member is tested by someone, and one of the
//  others in turn. The cost therefore does not grow with the cluster.
//  SPDX-License-Identifier: MPL-2.0
#ifndef PORT_CHECK_H_INCLUDED
#define PORT_CHECK_H_INCLUDED

#include "alarm.h"

#define PORT_CHECK_ROUND_MS 10000
#define PORT_CHECK_TIMEOUT_MS 4000 // Of one attempt, in which TCP sends its SYN at least three times
#define PORT_CHECK_ATTEMPTS 3      // A port is blocked once this many attempts in a row have failed
#define PORT_CHECK_TARGETS 5       // The most members that are being tested or have a blocked port
#define PORT_CHECK_SAMPLES 4       // The most ports that a round tests of a range with one per storage actor
#define PORT_CHECK_PORTS (4 + 2 * PORT_CHECK_SAMPLES)

typedef enum {
    PORT_ACCEPTED,
    PORT_FAILED,
    PORT_UNTESTED // For a local reason, such as a lack of file descriptors
} port_result_t;

typedef struct {
    void *arg;
    //  Starts to connect. If it returns true, port_check_on_result must follow later, once the attempt has
    //  ended or PORT_CHECK_TIMEOUT_MS have passed.
    bool (*dial) (void *arg, const member_t *member, uint16_t port);
    //  Returns when the member's last message arrived at the control port, or 0. Messages that say that it
    //  is loading do not count.
    uint64_t (*heard_at) (void *arg, node_id_t node);
    //  Announces that ports have become blocked, or work again. `ports` is a list such as "3400, 3401".
    void (*announce) (void *arg, const member_t *member, const char *setting, const char *ports,
                      bool blocked);
} port_check_io_t;

typedef struct {
    uint16_t number;  // 0 if the member has no such port
    uint8_t failures; // In a row, up to PORT_CHECK_ATTEMPTS
    bool is_pending;
    bool is_announced; // As blocked
    bool is_judged; // The last attempt says something about the port, and not just about its member
    port_result_t result;
} checked_port_t;

typedef struct {
    node_id_t node;  // 0 if the entry is free
    uint64_t starts; // The member's start at the last verdict
    uint32_t sample; // Selects the ports of the ranges
    uint32_t inconclusive; // Attempts in a row that said nothing
    bool is_dialing;
    uint64_t retry_at; // 0 unless a failure has to be confirmed before the next round
    checked_port_t ports[PORT_CHECK_PORTS];
} port_target_t;

//  The owner sets the first two fields, and zeroes the rest.
typedef struct {
    port_check_io_t io;
    node_id_t own_id;
    uint32_t rounds, cursor;
    uint64_t round_at;
    port_target_t targets[PORT_CHECK_TARGETS];
} port_check_t;

void
port_check_on_result (port_check_t *self, node_id_t node, uint16_t port, port_result_t result);

//  Judges the results so far, starts the attempts that are due, and keeps FINDING_BLOCKED_PORT in `alarms`
//  up to date. `view` may be NULL. Returns the milliseconds until the next call, which is also needed after
//  each result. Without a coordinator, the view may still list the ports of a member's earlier start, or a
//  member whose control port now belongs to its replacement.
uint64_t
port_check_tick (port_check_t *self, const view_t *view, bool has_lease, bool has_coordinator,
                 alarms_t *alarms, uint64_t now);

#endif
