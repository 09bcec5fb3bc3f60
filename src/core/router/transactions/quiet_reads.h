//  quiet_reads: lets a transaction that only reads finish in one round (ADR 128).
//
//  Before the round, it notes how far each partition's log is known to be committed. Each part then sends
//  one PROBE, which returns the versions of its keys with their values. A key is *quiet* if its version is no
//  later than the noted position, because it then has not changed since the round began. If all keys are
//  quiet, everything that was read held at that instant. Otherwise a second round checks the versions.
//
//  These functions replace those of commit_probes.h if the commit has a table of positions.
//  SPDX-License-Identifier: MPL-2.0
#ifndef QUIET_READS_H_INCLUDED
#define QUIET_READS_H_INCLUDED

#include "commit_impl.h"

//  Notes the positions. Call it before the first request of PROBING is sent.
void
quiet_reads_begin (commit_t *self);

//  Sends the part's request for PROBING or VALIDATING. Returns false if out of memory.
[[nodiscard]] bool
quiet_reads_send (commit_t *self, commit_part_t *part);

//  Takes a successful reply in PROBING, and clears `is_quiet` unless the part's keys are quiet. Returns false
//  if the reply is malformed or memory is short.
[[nodiscard]] bool
quiet_reads_accept (commit_t *self, commit_part_t *part, const reply_t *reply);

#endif
