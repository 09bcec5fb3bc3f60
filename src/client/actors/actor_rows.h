//  actor_rows: the commands that change the rows of an owned table. zgrid_czmq.h describes the frames.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ACTOR_ROWS_H_INCLUDED
#define ACTOR_ROWS_H_INCLUDED

#include <zgrid_czmq.h>

//  Returns ZGRID_OK or an error. It sets *why if the status does not explain the error well enough.
int
actor_rows_execute (zgrid_presence_t *table, zframe_t *command, zmsg_t *message, const char **why);

#endif
