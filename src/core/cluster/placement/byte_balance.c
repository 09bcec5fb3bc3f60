//  byte_balance: see byte_balance.h.
//  SPDX-License-Identifier: MPL-2.0
#include "byte_balance.h"

#include "master_role.h"

//  Fractions of a member's memory limit
#define S_TIGHT 0.75
#define S_RELAXED 0.65
#define S_GAIN 0.05 // A move must leave its target this much emptier than its source was

//  Multiples of the bytes that a member's weight entitles it to
#define S_UNEVEN 1.4
#define S_EVEN 1.25
#define S_EXCESS_BYTES (16.0 * 1024 * 1024) // A smaller excess is not worth a migration

#define S_NEGLIGIBLE 20 // Moving all partitions of a negligible size would relieve a member by less than 1/20
#define S_TARGETS 4     // Only this many of the emptiest members are tried, for each reason

//  The reasons for a move, the most urgent first
typedef enum { S_FOR_MEMORY, S_FOR_BYTES, S_FOR_COUNT, S_REASONS } s_reason_t;

typedef struct {
    const member_t *member;
    member_load_t load;
} s_side_t;

static double
s_bytes_per_weight (const loads_t *loads)
{
    double bytes = 0, weight = 0;
    for (uint32_t at = 0; at < loads->view->members_count; at++)
        if (member_takes_replicas (&loads->view->members[at])) {
            bytes += (double) loads->members[at].bytes;
            weight += loads->view->members[at].weight;
        }
    return weight > 0 ? bytes / weight : 0;
}

static double
s_fullness (const s_side_t *side)
{
    return load_fraction (&side->load, side->load.kept);
}

static double
s_density (const s_side_t *side)
{
    return (double) side->load.bytes / side->member->weight;
}

static double
s_count (const s_side_t *side)
{
    return (double) side->load.replicas / side->member->weight;
}

static bool
s_is_uneven (const s_side_t *side, double mean, bool strictly)
{
    double share = mean * side->member->weight, bytes = (double) side->load.bytes;
    return strictly ? bytes > share * S_EVEN && bytes - share > S_EXCESS_BYTES / 2
                    : bytes > share * S_UNEVEN && bytes - share > S_EXCESS_BYTES;
}

static s_side_t
s_side (const loads_t *loads, const member_t *member)
{
    return (s_side_t) { member, loads->members[member - loads->view->members] };
}

bool
byte_balance_is_needed (const loads_t *loads)
{
    const view_t *view = loads->view;
    double mean = s_bytes_per_weight (loads);
    uint32_t takers = 0;
    bool strained = false;
    for (uint32_t at = 0; at < view->members_count; at++) {
        s_side_t side = s_side (loads, &view->members[at]);
        if (!member_takes_replicas (side.member))
            continue;
        takers++;
        strained |= s_fullness (&side) > (view->by_bytes ? S_RELAXED : S_TIGHT)
                    || s_is_uneven (&side, mean, view->by_bytes);
    }
    return strained && takers > view_copies (view); // Otherwise every member needs every partition
}

bool
byte_balance_would_be_tight (loads_t *loads, uint32_t partition, const member_t *member)
{
    const member_load_t *load = loads_of (loads, member);
    return load_fraction (load, load->kept + loads->sizes[partition].kept) > S_TIGHT;
}

bool
byte_move_loses_zone (const view_t *view, const byte_move_t *move)
{
    const part_t *part = &view->parts[move->partition];
    return loads_zone_is_used (view, part, move->to, move->from->id)
           && !loads_zone_is_used (view, part, move->from, move->from->id);
}

//  ------------------------------------------------------------------------------------------------
//  Judging one move

typedef struct {
    partition_size_t size;
    double mean;
    s_side_t from, from_after, to_after;
} s_trial_t;

static bool
s_relieves_memory (const s_trial_t *trial)
{
    double before = s_fullness (&trial->from), after = s_fullness (&trial->to_after);
    return before > S_TIGHT && after < before - S_GAIN && after <= 1
           && trial->size.kept * S_NEGLIGIBLE * trial->from.load.replicas >= trial->from.load.limit;
}

//  The target must keep plenty of room. That also rules out full caches, whose sizes follow their limits.
static bool
s_evens_bytes (const s_trial_t *trial)
{
    const member_load_t *to = &trial->to_after.load;
    return s_is_uneven (&trial->from, trial->mean, false) && load_fraction (to, to->bytes) <= S_RELAXED
           && s_density (&trial->to_after) < s_density (&trial->from) * (1 - S_GAIN)
           && trial->size.bytes * S_NEGLIGIBLE * trial->from.load.replicas >= trial->from.load.bytes;
}

//  Counts still matter, because the load on a member follows its partitions. But such a move must never give
//  one of the other reasons something to undo.
static bool
s_evens_counts (const s_trial_t *trial)
{
    const s_side_t *from = &trial->from_after, *to = &trial->to_after;
    return s_count (to) < s_count (&trial->from)
           && (s_fullness (to) <= S_RELAXED || s_fullness (to) <= s_fullness (from))
           && (!s_is_uneven (to, trial->mean, true) || s_density (to) <= s_density (from));
}

static const struct {
    bool (*holds) (const s_trial_t *trial);
    double (*measure) (const s_side_t *side);
} s_reasons[S_REASONS] = { { s_relieves_memory, s_fullness },
                           { s_evens_bytes, s_density },
                           { s_evens_counts, s_count } };

//  How far the move lowers the higher of the two members.
static double
s_gain (const s_trial_t *trial, double (*measure) (const s_side_t *side))
{
    double from = measure (&trial->from_after), to = measure (&trial->to_after);
    return measure (&trial->from) - (from > to ? from : to);
}

//  ------------------------------------------------------------------------------------------------
//  Searching

typedef struct {
    loads_t *loads;
    placement_barred_fn *barred;
    const void *arg;
    s_reason_t reason;
    double mean;
    const member_t *targets[S_TARGETS];
    unsigned target_count;
    byte_move_t best;
    double best_source, best_gain; // The source that is worst off comes first, and then the largest gain
    uint32_t master_partition;
} s_search_t;

static bool
s_is_barred (const s_search_t *search, uint32_t partition, const member_t *member)
{
    return search->barred && search->barred (search->arg, partition, member->id);
}

//  Inserts the member into the sorted list of the emptiest ones.
static void
s_consider_target (s_search_t *search, const member_t *member)
{
    double (*measure) (const s_side_t *) = s_reasons[search->reason].measure;
    s_side_t side = s_side (search->loads, member);
    unsigned at = search->target_count;
    for (; at > 0; at--) {
        s_side_t other = s_side (search->loads, search->targets[at - 1]);
        if (measure (&other) <= measure (&side))
            break;
        if (at < S_TARGETS)
            search->targets[at] = other.member;
    }
    if (at < S_TARGETS)
        search->targets[at] = member;
    search->target_count += search->target_count < S_TARGETS;
}

//  A change of master disconnects every Sentinel client, so its partition moves last. That includes the
//  backups, because a new member that had only this partition would be made its primary.
static bool
s_is_better (const s_search_t *search, const byte_move_t *move, double source, double gain)
{
    if (!search->best.from)
        return true;
    bool is_masters = move->partition == search->master_partition;
    if (is_masters != (search->best.partition == search->master_partition))
        return !is_masters;
    return source > search->best_source || (source >= search->best_source && gain > search->best_gain);
}

static void
s_try (s_search_t *search, const byte_move_t *move)
{
    partition_size_t size = search->loads->sizes[move->partition];
    s_side_t from = s_side (search->loads, move->from), to = s_side (search->loads, move->to);
    s_trial_t trial = {
        .size = size, .mean = search->mean, .from = from, .from_after = from, .to_after = to
    };
    trial.from_after.load = (member_load_t) { .limit = from.load.limit,
                                              .bytes = from.load.bytes - size.bytes,
                                              .kept = from.load.kept - size.kept,
                                              .replicas = from.load.replicas - 1 };
    trial.to_after.load = (member_load_t) { .limit = to.load.limit,
                                            .bytes = to.load.bytes + size.bytes,
                                            .kept = to.load.kept + size.kept,
                                            .replicas = to.load.replicas + 1 };
    if (!s_reasons[search->reason].holds (&trial))
        return;
    double source = s_reasons[search->reason].measure (&from);
    double gain = s_gain (&trial, search->reason == S_FOR_MEMORY ? s_fullness : s_density);
    if (!s_is_better (search, move, source, gain) || byte_move_loses_zone (search->loads->view, move)
        || s_is_barred (search, move->partition, move->to))
        return;
    search->best = *move;
    search->best_source = source;
    search->best_gain = gain;
}

static void
s_try_partition (s_search_t *search, uint32_t partition, uint32_t copies)
{
    const view_t *view = search->loads->view;
    const part_t *part = &view->parts[partition];
    if (part->pinned || part->learner || part->replaced || part->reps_count != copies)
        return;
    for (unsigned rep = 0; rep < part->reps_count; rep++) {
        const member_t *from = view_member (view, part->reps[rep]);
        for (unsigned at = 0; from && at < search->target_count; at++)
            if (!part_has (part, search->targets[at]->id))
                s_try (search, &(byte_move_t) { partition, from, search->targets[at] });
    }
}

bool
byte_balance_next (loads_t *loads, placement_barred_fn *barred, const void *arg, byte_move_t *move)
{
    const view_t *view = loads->view;
    uint32_t copies = view_copies (view);
    s_search_t search = { .loads = loads,
                          .barred = barred,
                          .arg = arg,
                          .mean = s_bytes_per_weight (loads),
                          .master_partition = master_role_partition (view) };
    for (search.reason = 0; search.reason < S_REASONS && !search.best.from; search.reason++) {
        search.target_count = 0;
        for (uint32_t at = 0; at < view->members_count; at++)
            if (member_takes_replicas (&view->members[at])
                && !s_is_barred (&search, UINT32_MAX, &view->members[at]))
                s_consider_target (&search, &view->members[at]);
        for (uint32_t partition = 0; partition < view->partitions; partition++)
            s_try_partition (&search, partition, copies);
    }
    *move = search.best;
    return move->from != NULL;
}
