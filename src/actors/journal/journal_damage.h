//  journal_damage: what a start finds missing in a folder although it was on disk, and which partitions need
//  it (durability 14).
//  SPDX-License-Identifier: MPL-2.0
#ifndef JOURNAL_DAMAGE_H_INCLUDED
#define JOURNAL_DAMAGE_H_INCLUDED

#include "journal_writer.h"

//  One for each place of the table.
typedef struct {
    bool hit;       // It needs something that is damaged
    bool snapshot;  // Its snapshot is, behind so many bytes:
    uint64_t sound;
} journal_hit_t;

typedef struct {
    journal_state_at_start_t *start;
    journal_hit_t *places;
    uint64_t end; // Of the last damage in the log
    buf_t found;  // Describes damage that affects a partition, preferably in the log; may be empty
} journal_damage_t;

//  start: must live as long. False: out of memory.
bool
    journal_damage_begin (journal_damage_t *self, journal_state_at_start_t *start);
void
    journal_damage_end (journal_damage_t *self);

//  The log is missing between two positions. Ignored if an earlier start has accepted that.
void
    journal_damage_log (journal_damage_t *self, uint64_t position, uint64_t end);
//  It has no file at all.
void
    journal_damage_no_log (journal_damage_t *self);
//  The snapshot of a place is damaged behind so many bytes, or not there.
void
    journal_damage_part (journal_damage_t *self, uint32_t place, bool there, uint64_t sound);

//  Enters it in what a member reports of its copies (sound_to.h). accepted: by an operator, and so is what
//  earlier starts have found.
void
    journal_damage_mark (const journal_damage_t *self, bool accepted, buf_t *sound_to);

//  Changes the table and the snapshots, so that later starts find no damage. False: see why.
bool
    journal_damage_accept (journal_damage_t *self, buf_t *why);

#endif
