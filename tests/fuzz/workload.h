//  workload: what clients and operators do to the cluster of members.h. Each task has a name.
//  SPDX-License-Identifier: MPL-2.0
#ifndef WORKLOAD_H_INCLUDED
#define WORKLOAD_H_INCLUDED

#include "members.h"

//  Returns the name of a task. Any number selects one.
const char *
workload_name (uint64_t number);

//  Starts a task, unless the name is unknown. Operators' tasks concern the member at position `index`.
void
workload_start (members_t *members, const char *name, unsigned index);

#endif
