//  sim_ports: runs the production port_check_t for each process, and fails if it blames a port that the
//  network has not blocked. With the ingredient `firewall`, one machine's pub/sub connections are blocked in
//  one direction until a check reports that after the other faults have ended.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SIM_PORTS_H_INCLUDED
#define SIM_PORTS_H_INCLUDED

#include "cluster/health/alarm.h"
#include "sim.h"

void
ports_start (sim_t *sim);

//  To be called for each message that a beacon receives.
void
ports_on_message (const process_t *process, const event_t *event);

const alarm_t *
ports_alarm (const process_t *process);

//  Returns true if the firewall keeps the subscriber from connecting to the publisher.
bool
ports_block_pubsub (const process_t *subscriber, const process_t *publisher);

//  To be called when a check reports a blocked port.
void
ports_on_finding (sim_t *sim);

//  Returns true until the firewall, if the schedule has one, has been repaired.
bool
ports_have_firewall (void);

#endif
