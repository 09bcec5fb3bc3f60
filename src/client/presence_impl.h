//  presence_impl: the internal functions of a presence, for owned tables and for the client actor.
//  SPDX-License-Identifier: MPL-2.0
#ifndef PRESENCE_IMPL_H_INCLUDED
#define PRESENCE_IMPL_H_INCLUDED

#include "presence_steps.h"

//  Starts a presence of any kind, and returns as zgrid_presence_new does.
int
presence_new (zgrid_presence_t **self_p, zgrid_client_t *client, const presence_spec_t *spec);

//  Takes the renewer's mutex, and returns the state machine. Returns NULL in a forked child.
presence_steps_t *
presence_enter (zgrid_presence_t *self);

//  Releases the mutex. With `has_work`, the renewer's thread advances the state machine at once.
void
presence_leave (zgrid_presence_t *self, bool has_work);

#endif
