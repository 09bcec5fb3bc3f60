//  voters: see voters.h.
//  SPDX-License-Identifier: MPL-2.0
#include "voters.h"

bool
members_share_zone (const member_t *first, const member_t *second)
{
    return first->id == second->id || (first->zone[0] && strcmp (first->zone, second->zone) == 0);
}

voters_t
voters_of (const view_t *view)
{
    voters_t set = { .count = view->voters_count };
    memcpy (set.ids, view->voters, sizeof set.ids);
    return set;
}

unsigned
voters_in_zone (const voters_t *self, const view_t *view, const member_t *member)
{
    unsigned count = 0;
    for (unsigned index = 0; member && index < self->count; index++) {
        const member_t *voter = view_member (view, self->ids[index]);
        count += voter && members_share_zone (voter, member);
    }
    return count;
}

const member_t *
voters_candidate (const voters_t *self, const view_t *view, view_has_fn *eligible, const void *arg)
{
    const member_t *best = NULL;
    unsigned fewest = VIEW_VOTERS_MAX + 1;
    for (uint32_t index = 0; index < view->members_count && fewest > 0; index++) {
        const member_t *member = &view->members[index];
        if (member->status != MEMBER_UP || node_is_among (self->ids, self->count, member->id)
            || (eligible && !eligible (arg, member->id)))
            continue;
        unsigned votes = voters_in_zone (self, view, member);
        if (votes < fewest) {
            best = member;
            fewest = votes;
        }
    }
    return best;
}

void
voters_fill (voters_t *self, const view_t *view, unsigned size, view_has_fn *eligible, const void *arg)
{
    while (self->count < size && self->count < VIEW_VOTERS_MAX) {
        const member_t *member = voters_candidate (self, view, eligible, arg);
        if (!member)
            return;
        self->ids[self->count++] = member->id;
    }
}

//  The index of the last voter in a zone with the most votes. The set must not be empty.
static unsigned
s_most_crowded (const voters_t *self, const view_t *view, unsigned *votes)
{
    unsigned found = 0;
    *votes = 0;
    for (unsigned index = 0; index < self->count; index++) {
        unsigned count = voters_in_zone (self, view, view_member (view, self->ids[index]));
        if (count >= *votes) {
            found = index;
            *votes = count;
        }
    }
    return found;
}

void
voters_trim (voters_t *self, const view_t *view, unsigned size)
{
    unsigned votes;
    while (self->count > size && self->count > 1) {
        unsigned index = s_most_crowded (self, view, &votes);
        self->count--;
        memmove (&self->ids[index], &self->ids[index + 1], (self->count - index) * sizeof *self->ids);
    }
}

bool
voters_spread (voters_t *self, const view_t *view, view_has_fn *eligible, const void *arg)
{
    unsigned votes, index = s_most_crowded (self, view, &votes);
    const member_t *member = votes > 1 ? voters_candidate (self, view, eligible, arg) : NULL;
    if (!member || voters_in_zone (self, view, member) + 2 > votes)
        return false;
    self->ids[index] = member->id;
    return true;
}

const member_t *
voters_majority_zone (const voters_t *self, const view_t *view)
{
    unsigned votes, index = s_most_crowded (self, view, &votes);
    return 2 * votes > self->count ? view_member (view, self->ids[index]) : NULL;
}

//  True if `size` voters can be chosen so that no zone holds a majority.
static bool
s_can_survive_zone (const view_t *view, unsigned size)
{
    voters_t set = { .count = 0 };
    voters_fill (&set, view, size, NULL, NULL);
    return !voters_majority_zone (&set, view);
}

unsigned
voters_wanted (const view_t *view)
{
    unsigned count = 0;
    for (uint32_t index = 0; index < view->members_count && count < view->voters_max; index++)
        count += view->members[index].status == MEMBER_UP;
    if (count < 3)
        return 1;
    if (count < 5 || (!s_can_survive_zone (view, 5) && s_can_survive_zone (view, 3)))
        return 3;
    return 5;
}
