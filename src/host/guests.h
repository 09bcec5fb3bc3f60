//  guests: memory held for clients that have not shown who they are yet: in the whole process, because a
//  stranger can make many connections at each port (limits.guest_bytes).
//  SPDX-License-Identifier: MPL-2.0
#ifndef GUESTS_H_INCLUDED
#define GUESTS_H_INCLUDED

#include <stdbool.h>
#include <stdint.h>

//  Sets the limit.
void
    guests_set_limit (uint64_t bytes);

//  Changes what is held for one client. False: the limit would be exceeded, and the client is to be refused;
//  `held` is as before. Less is always possible.
bool
    guests_hold (uint64_t *held, uint64_t bytes);

//  True if so much memory is in use that the rest should be left to the clients that hold some already.
bool
guests_are_crowded (void);

//  Counts a connection that stays open although it has sent nothing, as those of a pool do. Returns false if
//  there are `most` already, or if half of the memory is in use, which is left to clients that log in.
bool
guests_admit_silent (uint32_t most);
void
guests_release_silent (void);

//  Clients refused since the start of the process; bytes held now.
uint64_t
    guests_refused (void);
uint64_t
    guests_bytes (void);

#endif
