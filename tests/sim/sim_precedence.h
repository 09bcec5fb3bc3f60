//  sim_precedence: checks that operations can be put into one sequence, given the interval in which each took
//  effect and the pairs whose order is known.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SIM_PRECEDENCE_H_INCLUDED
#define SIM_PRECEDENCE_H_INCLUDED

#include "base/buf.h"

typedef struct precedence precedence_t;

//  Operations are numbered from 0 to count - 1.
precedence_t *
precedence_new (uint32_t count);
void
precedence_destroy (precedence_t **self_p);

//  These narrow an operation's interval, which includes both ends. A time of 0 is ignored.
void
precedence_not_before (precedence_t *self, uint32_t operation, uint64_t time);
void
precedence_not_after (precedence_t *self, uint32_t operation, uint64_t time);

void
precedence_add (precedence_t *self, uint32_t earlier, uint32_t later);

//  Returns false if there is no such sequence. Then *later must follow *earlier, but cannot. They are equal
//  if an operation's own interval is empty.
bool
precedence_check (precedence_t *self, uint32_t *earlier, uint32_t *later);

#endif
