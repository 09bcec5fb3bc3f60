//  scenario: runs a script against the cluster of members.h, and corrupts the messages of one plane on the
//  way. A script has one command on each line. Invalid lines are ignored, and missing numbers are 0.
//
//      bootstrap REPLICAS DISKS OLD     Starts three members. Unless OLD is 0, they have the previous
//                                       release until they restart
//      run MILLISECONDS
//      do TASK MEMBER                   Starts a task of workload.c
//      start | kill | stop | leave | check MEMBER
//      cut FROM TO PLANES               Drops packets. PLANES is 1 for control, 2 for data, or 3 for both
//      heal
//      alter TYPE EDIT ITEM VALUE OFFSET   Changes the next message of a type in peer.def, as in tamper.h
//      repeat TYPE EDIT ITEM VALUE OFFSET  Delivers a changed copy of the last such message
//      redirect TYPE FROM TO            Delivers the last such message with another sender and receiver
//      flood TYPE SEED COUNT            Delivers many copies of it, with random changes
//      forge TYPE MODEL                 Delivers a rare type, with the fields of the last MODEL message
//      noise SEED PERCENT               From now on, changes random messages
//
//  If FUZZ_TRACE is set, each command and each changed message is printed.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SCENARIO_H_INCLUDED
#define SCENARIO_H_INCLUDED

#include "members.h"

void
scenario_run (plane_t plane, bytes_t script);

//  Inserts, replaces or removes a few lines, as LLVMFuzzerCustomMutator does. Returns the new size.
size_t
scenario_mutate (plane_t plane, uint8_t *script, size_t size, size_t size_max, uint64_t seed);

static inline bool
scenario_has_type (plane_t plane, unsigned type)
{
    static const uint8_t planes[PEER_LIMIT] = {
#define LAYOUT(name, fields)
#define PEER(name, number, plane, layout, purpose) [number] = 1 << PLANE_##plane,
#include "cluster/membership/peer.def"
    };
    return type < PEER_LIMIT && planes[type] == 1 << plane;
}

#endif
