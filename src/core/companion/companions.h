//  companions: what a storage actor keeps for the companions of all its maps.
//  SPDX-License-Identifier: MPL-2.0
#ifndef COMPANIONS_H_INCLUDED
#define COMPANIONS_H_INCLUDED

#include "companion_due.h"
#include "draft.h"
#include "past_versions.h"

struct companions {
    tree_draft_t draft;   // Of the current command
    tree_draft_t cleanup; // Frees nodes, which an eviction may have to do while a command's draft is open
    uint64_t drafts;      // How many have been begun
    past_versions_t past_versions;
    companion_due_t due;
};

#endif
