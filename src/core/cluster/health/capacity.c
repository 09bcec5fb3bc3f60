//  capacity: see capacity.h. It places the replicas that would be missing, each on the member with the most
//  room, and adds up what then exceeds the limits.
//  SPDX-License-Identifier: MPL-2.0
#include "capacity.h"

#include <sys/param.h>

#include "base/mem.h"

#define S_MEMBERS_MAX 8 // Members that are reported by name

#define S_NO_ROOM                                                                                            \
    FINDING_NO_FLOOR_START "first raise memory.limit or add a member, because the members lack {limit} "     \
                           "bytes for {number} replicas"
#define S_ROOM_BY_EVICTION                                                                                   \
    FINDING_NO_FLOOR_START "raise the memory limits or add a member, and then run `zgrid set copies "        \
                           "{number}`; with the current limits, the new replicas would evict entries or "    \
                           "not fit"
#define S_ROOM_UNKNOWN                                                                                       \
    FINDING_NO_FLOOR_START "run `zgrid set copies {number}` if the members have memory for that many "       \
                           "replicas, which is not known at the moment"

static uint64_t
s_excess (const member_load_t *load)
{
    return load->limit && load->kept > load->limit ? load->kept - load->limit : 0;
}

static uint32_t
s_lasting (const view_t *view, const part_t *part)
{
    uint32_t count = part->learner != 0;
    for (unsigned rep = 0; rep < part->reps_count; rep++) {
        const member_t *member = view_member (view, part->reps[rep]);
        count += member && member_takes_replicas (member);
    }
    return count;
}

//  Returns true if some replica is missing.
static bool
s_place_missing (loads_t *loads)
{
    const view_t *view = loads->view;
    uint32_t copies = view_copies (view);
    bool missing = false;
    for (uint32_t partition = 0; partition < view->partitions; partition++) {
        const part_t *part = &view->parts[partition];
        if (s_lasting (view, part) >= copies)
            continue;
        missing = true;
        const member_t *member = view_live (view, part) ? loads_roomiest (loads, partition, 0, NULL, NULL)
                                                        : NULL;
        if (member)
            loads_add (loads, partition, member);
    }
    return missing;
}

static void
s_find_missing_memory (const loads_t *loads, health_fn *report, void *arg)
{
    unsigned count = 0;
    for (uint32_t at = 0; at < loads->view->members_count && count < S_MEMBERS_MAX; at++) {
        const member_t *member = &loads->view->members[at];
        const member_load_t *load = &loads->members[at];
        if (!member_takes_replicas (member) || s_excess (load) <= load->limit / SIZES_TOLERANCE)
            continue;
        report (arg, &(finding_t) { .kind = FINDING_MEMORY_MISSING,
                                    .node = member->id,
                                    .number = s_excess (load),
                                    .limit = load->limit });
        count++;
    }
}

//  The memory that the others would lack without this member. `before` has the loads, which are restored.
static uint64_t
s_lack_without (loads_t *loads, const member_load_t *before, node_id_t failed)
{
    const view_t *view = loads->view;
    for (uint32_t partition = 0; partition < view->partitions; partition++) {
        const member_t *heir = part_has (&view->parts[partition], failed) && loads->sizes[partition].kept
                                   ? loads_roomiest (loads, partition, failed, NULL, NULL)
                                   : NULL;
        if (heir)
            loads_add (loads, partition, heir);
    }
    uint64_t lack = 0;
    for (uint32_t at = 0; at < view->members_count; at++) {
        lack += loads->members[at].kept > before[at].kept ? s_excess (&loads->members[at]) : 0;
        loads->members[at] = before[at];
    }
    return lack;
}

static uint64_t
s_least_room (const loads_t *loads)
{
    uint64_t least = UINT64_MAX;
    for (uint32_t at = 0; at < loads->view->members_count; at++) {
        const member_load_t *load = &loads->members[at];
        uint64_t room = load->limit > load->kept ? load->limit - load->kept : 0;
        if (load->limit && member_takes_replicas (&loads->view->members[at]) && room < least)
            least = room;
    }
    return least;
}

//  Reports the member whose failure would be worst. Returns false without memory.
static bool
s_find_worst_failure (loads_t *loads, health_fn *report, void *arg)
{
    const view_t *view = loads->view;
    member_load_t *before = mem_alloc (view->members_count * sizeof *before);
    if (!before)
        return false;
    memcpy (before, loads->members, view->members_count * sizeof *before);
    uint64_t least_room = s_least_room (loads);
    finding_t worst = { .kind = FINDING_CAPACITY };
    for (uint32_t at = 0; at < view->members_count; at++) {
        uint64_t lack = before[at].kept > least_room ? s_lack_without (loads, before, view->members[at].id)
                                                     : 0;
        if (lack > worst.number) {
            worst.number = lack;
            worst.node = view->members[at].id;
        }
    }
    mem_free (before);
    if (worst.number)
        report (arg, &worst);
    return true;
}

static bool
s_is_chosen (const void *arg, uint32_t, node_id_t id)
{
    const node_id_t *chosen = arg;
    for (unsigned at = 0; at < VIEW_FLOOR_COPIES; at++)
        if (chosen[at] == id)
            return true;
    return false;
}

//  Returns false if there are too few members.
static bool
s_place_for_floor (loads_t *loads)
{
    const view_t *view = loads->view;
    for (uint32_t partition = 0; partition < view->partitions; partition++) {
        node_id_t chosen[VIEW_FLOOR_COPIES] = {};
        for (uint32_t count = s_lasting (view, &view->parts[partition]); count < VIEW_FLOOR_COPIES; count++) {
            const member_t *member = loads_roomiest (loads, partition, 0, s_is_chosen, chosen);
            if (!member)
                return false;
            chosen[count] = member->id;
            loads_add (loads, partition, member);
        }
    }
    return true;
}

//  A member that the new replicas would fill completely counts as too small, because it would reject writes.
static void
s_find_room_for_floor (loads_t *loads, bool is_known, health_fn *report, void *arg)
{
    finding_t finding = { .kind = FINDING_NO_FLOOR, .number = VIEW_FLOOR_COPIES };
    is_known = is_known && s_place_for_floor (loads);
    bool evicts = false;
    for (uint32_t at = 0; is_known && at < loads->view->members_count; at++) {
        const member_load_t *load = &loads->members[at];
        uint64_t room = load->limit ? load->limit - load->limit / SIZES_TOLERANCE : UINT64_MAX;
        finding.limit += load->kept - MIN (load->kept, room);
        evicts |= load->bytes > room || (load->entries_limit && load->entries > load->entries_limit);
    }
    finding.sentence = !is_known ? S_ROOM_UNKNOWN : finding.limit ? S_NO_ROOM : S_ROOM_BY_EVICTION;
    if (!is_known || finding.limit || evicts)
        report (arg, &finding);
}

void
capacity_find (loads_t *loads, health_fn *report, void *arg)
{
    bool missing = s_place_missing (loads);
    s_find_missing_memory (loads, report, arg);
    if (!missing && (!loads->complete || !s_find_worst_failure (loads, report, arg)))
        report (arg, &(finding_t) { .kind = FINDING_CAPACITY_UNKNOWN });
    if (loads->view->copies < VIEW_FLOOR_COPIES)
        s_find_room_for_floor (loads, !missing && loads->complete, report, arg);
}
