//  ap_ping: notices when pushes do not arrive. They are not acknowledged, so a ping follows them on the same
//  connection. While its answer is late, the partition's writes count as stranded (ap_stranded.h). For the
//  files of this directory only.
//  SPDX-License-Identifier: MPL-2.0
#ifndef AP_PING_H_INCLUDED
#define AP_PING_H_INCLUDED

#include "ap_impl.h"

void
ap_tick_pings (ap_t *self, uint64_t now);

//  Call it when this member refuses another's write, for example because it is full.
void
ap_note_refusal (ap_t *self, uint32_t local, uint64_t now);

void
ap_pinged (ap_t *self, node_id_t from, uint32_t local, uint64_t number, uint64_t now);

//  Returns true if the link has just recovered, so that the partition's shares should be compared.
bool
ap_ponged (ap_t *self, uint32_t local, uint64_t number, uint64_t now);

#endif
