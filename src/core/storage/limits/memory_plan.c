//  memory_plan: see memory_plan.h.
//  SPDX-License-Identifier: MPL-2.0
#include "memory_plan.h"

#include <sys/param.h>

#define S_OUTLIER 2
#define S_BISECTIONS 40
#define S_ERROR 1e-6 // Of rounding, which must not cost an entry

static uint64_t
s_round_up (double amount)
{
    return amount > S_ERROR ? (uint64_t) (amount - S_ERROR) + 1 : 0;
}

//  A group's proportion of `need`, as far as that leaves it `least`.
static uint64_t
s_part (double need, uint64_t weight, uint64_t all_weights, double least)
{
    if (weight == 0)
        return 0;
    double proportion = need * (double) weight / (double) MAX (all_weights, weight);
    return s_round_up (MIN (proportion, (double) weight - least));
}

memory_plan_t
memory_plan (const plan_input_t *input)
{
    const budget_report_t *node = &input->node, *own = &input->own;
    uint64_t weights = node->primaries + node->backups, count = node->primary_count + node->backup_count;
    if (weights == 0 || count == 0 || node->reducible == 0)
        return (memory_plan_t) { .room = 0 };

    //  Tables and unusually large values have no weight, and are expected to shrink with the rest.
    double scale = (double) weights / (double) node->reducible;
    double room = (double) (input->limit - MIN (input->limit, node->fixed)) * scale;
    int64_t excess = MIN (input->excess, (int64_t) (node->fixed + node->reducible - input->limit));
    double share = MIN (room, (double) weights) / (double) count;
    memory_plan_t plan = { .room = (uint64_t) room,
                           .is_below_share = 2 * (double) own->primaries
                                             < share * (double) own->primary_count };
    //  Other actors may not have heard yet that a policy lets them evict, so the room may seem too small.
    if (node->settings != own->settings * node->reporters && !input->is_overdue)
        return plan;

    uint64_t headroom = node->starved ? plan.room / PLAN_HEADROOM : 0;
    double need = (double) excess * scale + (double) headroom;
    if (need <= 0)
        return plan;
    bool is_small = excess <= 0 || (uint64_t) excess <= input->small;
    if (is_small && (double) node->primaries - need >= share * (double) node->primary_count / 2)
        plan.primaries = s_part (need, own->primaries, node->primaries,
                                 share * (double) own->primary_count / 2);
    else {
        //  A request to another member takes a while, in which writes would exceed the limit again.
        plan.is_by_replica = node->backups > 0;
        headroom = plan.is_by_replica ? plan.room / PLAN_HEADROOM : headroom;
        need = (double) excess * scale + (double) headroom;
        share = (room - (double) headroom) / (double) count;
        plan.primaries = s_part (need, own->primaries, weights, share * (double) own->primary_count);
        plan.backups = s_part (need, own->backups, weights, share * (double) own->backup_count);
    }
    if (input->is_overdue) {
        plan.primaries = s_part (need, own->primaries, node->primaries, 0);
        plan.is_by_replica = false;
    }
    return plan;
}

uint64_t
memory_plan_weight (uint64_t size, uint64_t entries, double average)
{
    double most = S_OUTLIER * (double) entries * average;
    return (double) size > most ? (uint64_t) most : size;
}

//  The level above which the replicas hold `cut` together.
static double
s_level (uint64_t cut, const plan_replica_t *replicas, size_t count)
{
    double low = 0, high = 0;
    for (size_t at = 0; at < count; at++)
        high = MAX (high, (double) replicas[at].weight);
    for (unsigned round = 0; round < S_BISECTIONS; round++) {
        double middle = (low + high) / 2, above = 0;
        for (size_t at = 0; at < count; at++)
            above += MAX (0, (double) replicas[at].weight - middle);
        if (above >= (double) cut)
            low = middle;
        else
            high = middle;
    }
    return low;
}

static double
s_entry_weight (const plan_replica_t *replica)
{
    return (double) replica->weight / (double) MAX (replica->entries, 1);
}

//  Only whole entries can be evicted. Each replica first gives up those that lie wholly above the level, and
//  some then give up one more. Rounding up everywhere would empty replicas that have few entries.
void
memory_plan_divide (uint64_t cut, plan_replica_t *replicas, size_t count, double chance)
{
    double level = s_level (cut, replicas, count), rest = (double) cut;
    bool is_last_step = true;
    for (plan_replica_t *replica = replicas; replica < replicas + count; replica++) {
        double above = (double) replica->weight - level;
        uint64_t entries = above > 0 ? (uint64_t) (above / s_entry_weight (replica) + S_ERROR) : 0;
        replica->cut = level == 0 ? entries : MIN (entries, MAX (replica->entries / PLAN_STEP, 1));
        is_last_step = is_last_step && replica->cut == entries;
        rest -= (double) replica->cut * s_entry_weight (replica);
    }
    for (plan_replica_t *replica = replicas; replica < replicas + count; replica++) {
        double each = s_entry_weight (replica);
        bool is_above = (double) replica->weight - (double) replica->cut * each > level + each * S_ERROR;
        if (is_last_step && is_above && rest > chance * each) {
            replica->cut++;
            rest -= each;
        }
        //  Eviction overshoots a target by half an entry on average.
        replica->cut = s_round_up (((double) replica->cut - 0.5) * each);
    }
}
