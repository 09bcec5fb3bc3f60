//  placement_flow: the target of each copy. The fewest copies to make are a minimum-cost flow: from
//  partitions that miss copies, and members that have too many, to members that have too few. There is an
//  edge from one member to another if a copy of some partition can be on the latter instead of the former. It
//  costs 1 if the latter does not have that copy now, and one less if the former has not either. Each unit of
//  the flow takes the shortest path (successive shortest paths: Ahuja, Magnanti, Orlin, "Network Flows",
//  1993, section 9.7); nearly always it is a single edge.
//  SPDX-License-Identifier: MPL-2.0
#include "base/mem.h"
#include "master_role.h"
#include "placement_impl.h"

#define ENOUGH 256                // Candidate partitions for a pair of members
#define CHOICE 4                  // Candidate members for a copy
#define WORK (UINT64_C (1) << 26) // Words that one search for paths may read in all
#define COST 4096                 // Of a copy; each edge costs 1 in addition
#define FAR INT32_MAX

//  ------------------------------------------------------------------------------------------------
//  Changes of rows

static uint16_t *
s_shared (placement_t *self, uint32_t primary, uint32_t place)
{
    return &self->shared[(size_t) primary * self->members + place];
}

void
placement_add (placement_t *self, uint32_t partition, uint32_t place)
{
    placement_row_t *row = &self->rows[partition];
    row->places[row->count++] = (uint16_t) place;
    placement_flip (self->held, self, place, partition);
    self->count[place]++;
    if (row->primary != NOBODY)
        ++*s_shared (self, row->primary, place);
}

void
placement_role (placement_t *self, uint32_t partition, uint32_t place)
{
    placement_row_t *row = &self->rows[partition];
    for (unsigned at = 0; at < row->count; at++) {
        if (row->primary != NOBODY)
            --*s_shared (self, row->primary, row->places[at]);
        if (place != NOBODY)
            ++*s_shared (self, place, row->places[at]);
    }
    if (row->primary != NOBODY)
        self->roles[row->primary]--;
    if (place != NOBODY)
        self->roles[place]++;
    row->primary = (uint16_t) place;
}

static void
s_remove (placement_t *self, uint32_t partition, uint32_t place)
{
    placement_row_t *row = &self->rows[partition];
    if (row->primary == place)
        placement_role (self, partition, NOBODY);
    unsigned at = 0;
    while (row->places[at] != place)
        at++;
    row->count--;
    for (; at < row->count; at++)
        row->places[at] = row->places[at + 1];
    placement_flip (self->held, self, place, partition);
    self->count[place]--;
    if (row->primary != NOBODY)
        --*s_shared (self, row->primary, place);
}

//  ------------------------------------------------------------------------------------------------
//  How many copies each member should have, by D'Hondt's rule: copy after copy goes to the member that then
//  has the fewest for its weight. A member has a partition at most once. With enough zones a zone has it at
//  most once, otherwise at least once. Within these bounds a placement always exists: deal out the copies
//  zone by zone, partition by partition, round robin.

typedef struct {
    placement_t *self;
    uint64_t zone_max; // Copies that one zone may have
    uint32_t in_zone[VIEW_MEMBERS_MAX];
    uint16_t heap[VIEW_MEMBERS_MAX]; // A heap: the next one to get a copy is first
    uint32_t heap_count;
} deal_t;

//  On a tie the member that has a copy keeps it: fewer moves.
static bool
s_before (const placement_t *self, uint32_t a, uint32_t b)
{
    int order = placement_lighter (self, self->quota, a, b);
    if (order == 0)
        order = (self->count[b] > self->quota[b]) - (self->count[a] > self->quota[a]);
    return order ? order < 0 : a < b;
}

static void
s_sink (deal_t *deal, uint32_t at)
{
    uint16_t place = deal->heap[at];
    for (;;) {
        uint32_t child = 2 * at + 1;
        if (child >= deal->heap_count)
            break;
        if (child + 1 < deal->heap_count && s_before (deal->self, deal->heap[child + 1], deal->heap[child]))
            child++;
        if (!s_before (deal->self, deal->heap[child], place))
            break;
        deal->heap[at] = deal->heap[child];
        at = child;
    }
    deal->heap[at] = place;
}

//  Deals out copies until none are left, or no member may have more. Returns how many are left.
static uint32_t
s_deal (deal_t *deal, uint32_t seats)
{
    const placement_t *self = deal->self;
    deal->heap_count = 0;
    for (uint32_t place = 0; place < self->members; place++)
        if (self->takes[place])
            deal->heap[deal->heap_count++] = (uint16_t) place;
    for (uint32_t at = deal->heap_count / 2; at-- > 0;)
        s_sink (deal, at);
    while (seats && deal->heap_count) {
        uint32_t place = deal->heap[0], *in_zone = &deal->in_zone[self->zone[place]];
        if (self->quota[place] >= self->partitions || *in_zone >= deal->zone_max)
            deal->heap[0] = deal->heap[--deal->heap_count];
        else {
            self->quota[place]++;
            ++*in_zone;
            seats--;
        }
        if (deal->heap_count)
            s_sink (deal, 0);
    }
    return seats;
}

static void
s_quotas (placement_t *self, uint32_t seats)
{
    deal_t deal = { .self = self };
    memset (self->quota, 0, self->members * sizeof *self->quota);
    uint64_t partitions = self->partitions;
    if (self->zones_all <= self->copies && !self->frozen) {
        //  Each zone gets every partition once before any gets one twice
        deal.zone_max = partitions;
        uint32_t first = self->zones_all * self->partitions;
        if (first > seats)
            first = seats;
        seats = seats - first + s_deal (&deal, first);
    }
    deal.zone_max = self->zones_all >= self->copies && !self->frozen
                        ? partitions
                        : (self->copies - self->zones + 1) * partitions;
    s_deal (&deal, seats);
}

//  ------------------------------------------------------------------------------------------------
//  Chooses primaries. A role moves from the member with the most for its weight along the shortest chain of
//  partitions to one with fewer, until there is no such chain.

//  Where a role could go from there: reached from `before` through that partition.
typedef struct {
    uint16_t before[VIEW_MEMBERS_MAX];
    uint32_t partition[VIEW_MEMBERS_MAX];
    uint16_t queue[VIEW_MEMBERS_MAX];
    bool seen[VIEW_MEMBERS_MAX];
    bool useless[VIEW_MEMBERS_MAX]; // No better member can be reached from it
    uint32_t fixed;                 // A partition whose primary must not change, or NO_PARTITION
} search_t;

//  For members without primaries or copies of their own: any member of the row, the present primary first.
static void
s_name (placement_t *self, uint32_t partition)
{
    const placement_row_t *row = &self->rows[partition];
    uint32_t best = NOBODY;
    for (unsigned at = 0; at < row->count; at++) {
        uint32_t place = row->places[at];
        if (!self->takes[place])
            continue;
        int order = best == NOBODY ? -1
                                   : placement_bit (self->had, self, best, partition)
                                         - placement_bit (self->had, self, place, partition);
        if (order == 0)
            order = placement_lighter (self, self->roles, place, best);
        if (order < 0)
            best = place;
    }
    if (best != NOBODY)
        placement_role (self, partition, best);
}

//  An empty row gets its first copy.
static void
s_begin (placement_t *self, uint32_t partition)
{
    uint32_t best = NOBODY;
    for (uint32_t place = 0; place < self->members; place++)
        if (self->takes[place] && (best == NOBODY || placement_lighter (self, self->roles, place, best) < 0))
            best = place;
    placement_add (self, partition, best);
    placement_role (self, partition, best);
}

void
placement_name_primaries (placement_t *self)
{
    for (uint32_t partition = 0; partition < self->partitions; partition++) {
        if (self->founding && self->rows[partition].count == 0)
            s_begin (self, partition);
        else if (self->rows[partition].primary == NOBODY)
            s_name (self, partition);
    }
}

//  ------------------------------------------------------------------------------------------------
//  Balance

//  True if moving a role from one to the other balances them better.
static bool
s_helps (const placement_t *self, uint32_t from, uint32_t to)
{
    return placement_compare (self->roles[to] + 1, placement_weight (self, to), self->roles[from],
                              placement_weight (self, from))
           < 0;
}

//  Queues all members that can take a role from that one. Returns the lightest of them that is better for it
//  than `first`, or NOBODY.
static uint32_t
s_widen (const placement_t *self, search_t *search, uint32_t first, uint32_t from, uint32_t *queued)
{
    uint32_t best = NOBODY;
    for (uint32_t word = 0; word < self->words; word++)
        for (uint64_t bits = self->held[(size_t) from * self->words + word]; bits; bits &= bits - 1) {
            uint32_t partition = word * 64 + (uint32_t) __builtin_ctzll (bits);
            const placement_row_t *row = &self->rows[partition];
            for (unsigned at = 0; row->primary == from && partition != search->fixed && at < row->count;
                 at++) {
                uint32_t to = row->places[at];
                if (search->seen[to] || search->useless[to] || !self->takes[to])
                    continue;
                search->seen[to] = true;
                search->before[to] = (uint16_t) from;
                search->partition[to] = partition;
                search->queue[(*queued)++] = (uint16_t) to;
                if (s_helps (self, first, to)
                    && (best == NOBODY || placement_lighter (self, self->roles, to, best) < 0))
                    best = to;
            }
        }
    return best;
}

//  Moves one role away from that member. False: no better member for it.
static bool
s_relieve (placement_t *self, search_t *search, uint32_t first)
{
    memset (search->seen, 0, sizeof search->seen);
    search->seen[first] = true;
    search->queue[0] = (uint16_t) first;
    uint32_t queued = 1, best = NOBODY;
    for (uint32_t next = 0; next < queued && best == NOBODY; next++)
        best = s_widen (self, search, first, search->queue[next], &queued);
    if (best == NOBODY) {
        for (uint32_t next = 0; next < queued; next++)
            search->useless[search->queue[next]] = true;
        return false;
    }
    for (; best != first; best = search->before[best])
        placement_role (self, search->partition[best], best);
    return true;
}

//  The heaviest member for its weight from which others may still be reached; NOBODY if it is balanced with
//  the lightest.
static uint32_t
s_heaviest (const placement_t *self, const search_t *search)
{
    uint32_t heaviest = NOBODY, lightest = NOBODY;
    for (uint32_t place = 0; place < self->members; place++) {
        if (!self->takes[place])
            continue;
        if (lightest == NOBODY || placement_lighter (self, self->roles, place, lightest) < 0)
            lightest = place;
        if (!search->useless[place]
            && (heaviest == NOBODY
                || placement_compare (self->roles[place], placement_weight (self, place),
                                      self->roles[heaviest], placement_weight (self, heaviest))
                       > 0))
            heaviest = place;
    }
    return heaviest != NOBODY && s_helps (self, heaviest, lightest) ? heaviest : NOBODY;
}

static void
s_even_primaries (placement_t *self, search_t *search, uint32_t fixed)
{
    search->fixed = fixed;
    memset (search->useless, 0, sizeof search->useless);
    uint32_t heaviest;
    while ((heaviest = s_heaviest (self, search)) != NOBODY)
        if (s_relieve (self, search, heaviest))
            memset (search->useless, 0, sizeof search->useless);
}

//  A change of master disconnects every Sentinel client, so that role moves only if the other partitions
//  cannot restore the balance, and never if an operator has pinned it.
bool
placement_even_primaries (placement_t *self)
{
    placement_name_primaries (self);
    if (self->frozen)
        return true;
    search_t *search = mem_alloc_zero (1, sizeof *search);
    if (!search)
        return false;
    s_even_primaries (self, search, self->master_partition);
    if (!master_role_is_pinned (self->view))
        s_even_primaries (self, search, NO_PARTITION);
    mem_free (search);
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Copies

typedef struct {
    int32_t distance[VIEW_MEMBERS_MAX];
    uint32_t by[VIEW_MEMBERS_MAX];     // The partition of the last edge of the path
    uint16_t before[VIEW_MEMBERS_MAX]; // The start of that edge; NOBODY: the start of the path
    uint16_t queue[VIEW_MEMBERS_MAX];  // A ring buffer
    bool queued[VIEW_MEMBERS_MAX];
    uint32_t first, length;
    uint64_t work;
} path_t;

static int32_t
s_over (const placement_t *self, uint32_t place)
{
    return (int32_t) self->count[place] - (int32_t) self->quota[place];
}

static unsigned
s_in_zone (const placement_t *self, const placement_row_t *row, uint32_t zone)
{
    unsigned count = 0;
    for (unsigned at = 0; at < row->count; at++)
        count += self->zone[row->places[at]] == zone;
    return count;
}

//  Copies in zones that have another one of the same partition.
static unsigned
s_doubles (const placement_t *self, const placement_row_t *row)
{
    unsigned doubles = 0;
    for (unsigned at = 1; at < row->count; at++)
        for (unsigned before = 0; before < at; before++)
            if (self->zone[row->places[before]] == self->zone[row->places[at]]) {
                doubles++;
                break;
            }
    return doubles;
}

//  Whether a row with one more copy there can still cover enough zones when it is full.
static bool
s_may_join (const placement_t *self, const placement_row_t *row, uint32_t place)
{
    return s_in_zone (self, row, self->zone[place]) == 0
           || s_doubles (self, row) < self->copies - self->zones;
}

//  Whether a copy can be at `to` instead of `from` without covering fewer zones.
static bool
s_may_go (const placement_t *self, const placement_row_t *row, uint32_t from, uint32_t to)
{
    return self->zone[from] == self->zone[to] || s_in_zone (self, row, self->zone[to]) == 0
           || s_in_zone (self, row, self->zone[from]) > 1;
}

static void
s_move (placement_t *self, uint32_t partition, uint32_t from, uint32_t to)
{
    bool primary = self->rows[partition].primary == from;
    s_remove (self, partition, from);
    placement_add (self, partition, to);
    if (primary)
        placement_role (self, partition, to);
}

//  ------------------------------------------------------------------------------------------------
//  Edges and paths

static int
s_new_at (const placement_t *self, uint32_t partition, uint32_t place)
{
    return !placement_bit (self->had, self, place, partition);
}

//  Chooses the cheapest copy to move from one member to another. Among equals, it avoids the master's copy
//  and then other primaries, and prefers the partition whose primary shares the fewest with the target.
static uint32_t
s_best (const placement_t *self, uint32_t from, uint32_t to, int32_t *cost, uint32_t *rank_p)
{
    const uint64_t *mine = self->held + (size_t) from * self->words,
                   *its = self->held + (size_t) to * self->words;
    uint32_t best = NO_PARTITION, best_rank = UINT32_MAX;
    unsigned seen = 0;
    for (uint32_t word = 0; word < self->words && seen < ENOUGH; word++)
        for (uint64_t bits = mine[word] & ~its[word]; bits && seen < ENOUGH; bits &= bits - 1) {
            uint32_t partition = word * 64 + (uint32_t) __builtin_ctzll (bits);
            const placement_row_t *row = &self->rows[partition];
            if (self->view->parts[partition].pinned || !s_may_go (self, row, from, to))
                continue;
            int price = s_new_at (self, partition, to) - s_new_at (self, partition, from);
            uint32_t rank = (uint32_t) (price + 1) << 25;
            rank |= (uint32_t) (partition == self->master_partition && row->primary == from) << 24;
            rank |= (uint32_t) (row->primary == from && self->copies > 1) << 23;
            if (row->primary != NOBODY)
                rank |= self->shared[(size_t) row->primary * self->members + to];
            if (rank < best_rank) {
                best_rank = rank;
                best = partition;
                *cost = price;
            }
            seen++;
        }
    *rank_p = best_rank;
    return best;
}

static void
s_reach (path_t *path, uint32_t place, int32_t distance, uint32_t before, uint32_t by)
{
    path->distance[place] = distance;
    path->before[place] = (uint16_t) before;
    path->by[place] = by;
    if (path->queued[place])
        return;
    path->queued[place] = true;
    path->queue[(path->first + path->length++) % VIEW_MEMBERS_MAX] = (uint16_t) place;
}

static uint32_t
s_next (path_t *path)
{
    uint32_t place = path->queue[path->first];
    path->first = (path->first + 1) % VIEW_MEMBERS_MAX;
    path->length--;
    path->queued[place] = false;
    return place;
}

//  Relaxes all edges from the queue.
static void
s_spread (const placement_t *self, path_t *path)
{
    //  This ends because no cycle has a negative cost
    for (uint64_t rounds = (uint64_t) 8 * self->members * self->members + 64;
         path->length && rounds && path->work < WORK; rounds--) {
        uint32_t from = s_next (path);
        path->work += (uint64_t) self->members * (self->words + 8);
        for (uint32_t to = 0; to < self->members; to++) {
            int32_t cost;
            uint32_t rank;
            if (!self->takes[to] || self->closed[to] || to == from
                || path->distance[to] <= path->distance[from] - COST)
                continue;
            uint32_t partition = s_best (self, from, to, &cost, &rank);
            if (partition != NO_PARTITION && path->distance[from] + cost * COST + 1 < path->distance[to])
                s_reach (path, to, path->distance[from] + cost * COST + 1, from, partition);
        }
    }
}

//  Follows a path from its end. False: it is broken by now. *last: its start.
static bool
s_follow (placement_t *self, const path_t *path, uint32_t *last)
{
    uint32_t end = NOBODY;
    for (uint32_t place = 0; place < self->members; place++)
        if (path->distance[place] != FAR && s_over (self, place) < 0 && !self->closed[place]
            && (end == NOBODY || path->distance[place] < path->distance[end]))
            end = place;
    if (end == NOBODY)
        return false;
    for (; path->before[end] != NOBODY; end = path->before[end]) {
        uint32_t from = path->before[end], partition = path->by[end];
        if (!placement_bit (self->held, self, from, partition)
            || placement_bit (self->held, self, end, partition)
            || !s_may_go (self, &self->rows[partition], from, end))
            return false;
        s_move (self, partition, from, end);
    }
    *last = end;
    return true;
}

static void
s_clear (const placement_t *self, path_t *path)
{
    memset (path->queued, 0, sizeof path->queued);
    path->first = path->length = 0;
    for (uint32_t place = 0; place < self->members; place++)
        path->distance[place] = FAR;
}

//  ------------------------------------------------------------------------------------------------
//  Surplus copies

//  True if a's copy is the better one to remove.
static bool
s_rather (const placement_t *self, uint32_t partition, uint32_t a, uint32_t b)
{
    const placement_row_t *row = &self->rows[partition];
    int spares_primary = (row->primary == b) - (row->primary == a);
    int order = (int) self->takes[b] - (int) self->takes[a];
    if (order == 0)
        order = (s_in_zone (self, row, self->zone[a]) > 1) - (s_in_zone (self, row, self->zone[b]) > 1);
    if (order == 0 && partition == self->master_partition)
        order = spares_primary;
    if (order == 0)
        order = s_over (self, a) - s_over (self, b);
    if (order == 0)
        order = spares_primary;
    return order > 0;
}

//  Removes surplus copies from a row, or those of a zone that has too many.
static void
s_trim (placement_t *self, uint32_t partition)
{
    const placement_row_t *row = &self->rows[partition];
    while (row->count > self->copies
           || (!self->frozen && s_doubles (self, row) > self->copies - self->zones)) {
        uint32_t goes = row->places[0];
        for (unsigned at = 1; at < row->count; at++)
            if (s_rather (self, partition, row->places[at], goes))
                goes = row->places[at];
        s_remove (self, partition, goes);
    }
}

//  Reaches members whose present copy would be removed, and could stay instead of the one at `from`.
static void
s_reach_free (const placement_t *self, path_t *path, uint32_t from)
{
    const uint64_t *mine = self->held + (size_t) from * self->words;
    for (uint32_t word = 0; word < self->words; word++)
        for (uint64_t bits = mine[word] & self->pending[word]; bits; bits &= bits - 1) {
            uint32_t partition = word * 64 + (uint32_t) __builtin_ctzll (bits);
            const part_t *part = &self->view->parts[partition];
            for (unsigned rep = 0; rep <= part->reps_count; rep++) {
                node_id_t id = rep < part->reps_count ? part->reps[rep] : part->learner;
                const member_t *member = id ? view_member (self->view, id) : NULL;
                uint32_t to = member ? (uint32_t) (member - self->view->members) : from;
                if (self->takes[to] && path->distance[to] == FAR
                    && !placement_bit (self->held, self, to, partition)
                    && s_may_go (self, &self->rows[partition], from, to))
                    s_reach (path, to, path->distance[from] + 1, from, partition);
            }
        }
}

//  Surplus copies were chosen partition by partition: a better choice among them costs nothing.
static void
s_set_right (placement_t *self, path_t *path)
{
    for (uint32_t place = 0; place < self->members; place++)
        while (self->takes[place] && s_over (self, place) > 0) {
            uint32_t last;
            s_clear (self, path);
            s_reach (path, place, 0, NOBODY, NO_PARTITION);
            while (path->length)
                s_reach_free (self, path, s_next (path));
            if (!s_follow (self, path, &last))
                break;
        }
}

//  ------------------------------------------------------------------------------------------------
//  Missing copies

static bool
s_is_barred (const placement_t *self, uint32_t partition, uint32_t place)
{
    return self->barred && self->barred (self->arg, partition, placement_id (self, place));
}

//  True if a is the better place for a further copy. First, backups of one primary spread over all other
//  members, as each gets its quota anyway; where quotas do not count, the member with fewer copies.
static bool
s_better (const placement_t *self, const placement_row_t *row, bool quotas, uint32_t a, uint32_t b)
{
    int order = (s_in_zone (self, row, self->zone[a]) > 0) - (s_in_zone (self, row, self->zone[b]) > 0);
    if (order)
        return order < 0;
    int copies = placement_lighter (self, self->count, a, b), shared = 0;
    if (row->primary != NOBODY) {
        const uint16_t *with = self->shared + (size_t) row->primary * self->members;
        shared = placement_compare (with[a] + 1U, placement_weight (self, a), with[b] + 1U,
                                    placement_weight (self, b));
    }
    return quotas ? (shared ? shared < 0 : copies < 0) : (copies ? copies < 0 : shared < 0);
}

//  The place of a further copy, or NOBODY. quotas: only members below theirs; zones: only if the row can then
//  cover enough zones.
static uint32_t
s_place (const placement_t *self, uint32_t partition, bool quotas, bool zones)
{
    const placement_row_t *row = &self->rows[partition];
    uint32_t best = NOBODY;
    for (uint32_t place = 0; place < self->members; place++)
        if (self->takes[place] && !placement_bit (self->held, self, place, partition)
            && (!quotas || s_over (self, place) < 0) && (!zones || s_may_join (self, row, place))
            && (best == NOBODY || s_better (self, row, quotas, place, best))
            && !s_is_barred (self, partition, place))
            best = place;
    return best;
}

//  Places a further copy on a member that has enough and passes on another one, and so on.
static bool
s_place_by_path (placement_t *self, path_t *path, uint32_t partition)
{
    const placement_row_t *row = &self->rows[partition];
    uint32_t last;
    s_clear (self, path);
    for (uint32_t place = 0; place < self->members; place++)
        if (self->takes[place] && !placement_bit (self->held, self, place, partition)
            && s_may_join (self, row, place) && !s_is_barred (self, partition, place))
            s_reach (path, place, s_new_at (self, partition, place) * COST + 1, NOBODY, partition);
    s_spread (self, path);
    if (!s_follow (self, path, &last) || placement_bit (self->held, self, last, partition)
        || !s_may_join (self, row, last))
        return false;
    placement_add (self, partition, last);
    return true;
}

//  By D'Hondt's rule either of two members could have the last copy, and the chosen one cannot be reached:
//  take the other.
static uint32_t
s_place_instead (placement_t *self, uint32_t partition)
{
    for (uint32_t place = 0; place < self->members; place++) {
        if (!self->takes[place] || s_over (self, place) != 0 || self->quota[place] >= self->partitions
            || placement_bit (self->held, self, place, partition)
            || !s_may_join (self, &self->rows[partition], place) || s_is_barred (self, partition, place))
            continue;
        for (uint32_t other = 0; other < self->members; other++)
            if (self->takes[other] && s_over (self, other) < 0
                && (self->one_each || self->zone[place] == self->zone[other])
                && placement_compare (self->quota[place] + 1, placement_weight (self, place),
                                      self->quota[other], placement_weight (self, other))
                       == 0) {
                self->quota[place]++;
                self->quota[other]--;
                return place;
            }
    }
    return NOBODY;
}

//  Whether replicas may move to even out the members' counts.
static bool
s_balances (const placement_t *self)
{
    return !self->frozen && !self->view->by_bytes;
}

static void
s_fill (placement_t *self, path_t *path, uint32_t partition)
{
    while (self->rows[partition].count < self->copies) {
        uint32_t place = self->frozen ? NOBODY : s_place (self, partition, true, true);
        if (place == NOBODY && !self->frozen)
            place = s_place_instead (self, partition);
        if (place == NOBODY && s_balances (self) && s_place_by_path (self, path, partition))
            continue;
        if (place == NOBODY)
            place = s_place (self, partition, false, !self->frozen);
        if (place == NOBODY)
            place = s_place (self, partition, false, false);
        if (place == NOBODY)
            return;
        placement_add (self, partition, place);
    }
}

//  ------------------------------------------------------------------------------------------------
//  Members above and below their quota

//  The member furthest above its quota among those not tried yet.
static uint32_t
s_richest (const placement_t *self, const bool *tried)
{
    uint32_t richest = NOBODY;
    for (uint32_t place = 0; place < self->members; place++)
        if (self->takes[place] && !tried[place] && s_over (self, place) > 0
            && (richest == NOBODY || s_over (self, place) > s_over (self, richest)))
            richest = place;
    return richest;
}

static uint32_t
s_poorest (const placement_t *self, const bool *tried)
{
    uint32_t poorest = NOBODY;
    for (uint32_t place = 0; place < self->members; place++)
        if (self->takes[place] && !self->closed[place] && !tried[place] && s_over (self, place) < 0
            && (poorest == NOBODY || s_over (self, place) < s_over (self, poorest)))
            poorest = place;
    return poorest;
}

//  Gives copies directly to members below their quota. All of them get theirs in the end, so the order may
//  depend on how well backups are spread.
static bool
s_give_directly (placement_t *self, uint32_t from)
{
    bool tried[VIEW_MEMBERS_MAX] = { false };
    uint32_t to, best = NO_PARTITION, best_to = NOBODY, best_rank = UINT32_MAX;
    unsigned found = 0;
    while (found < CHOICE && (to = s_poorest (self, tried)) != NOBODY) {
        int32_t cost;
        uint32_t rank, partition = s_best (self, from, to, &cost, &rank);
        tried[to] = true;
        if (partition == NO_PARTITION || cost > 1)
            continue;
        found++;
        if (rank >= best_rank)
            continue;
        best_rank = rank;
        best_to = to;
        best = partition;
    }
    if (best != NO_PARTITION)
        s_move (self, best, from, best_to);
    return best != NO_PARTITION;
}

static bool
s_give (placement_t *self, path_t *path, uint32_t from)
{
    uint32_t last;
    if (s_give_directly (self, from))
        return true;
    s_clear (self, path);
    s_reach (path, from, 0, NOBODY, NO_PARTITION);
    s_spread (self, path);
    return s_follow (self, path, &last);
}

bool
placement_make_even (placement_t *self)
{
    path_t *path = mem_alloc_zero (1, sizeof *path);
    if (!path)
        return false;
    uint32_t seats = self->partitions * self->copies;
    for (uint32_t place = 0; place < self->members; place++)
        seats -= self->takes[place] || self->count[place] > seats ? 0 : self->count[place];
    s_quotas (self, seats);
    for (uint32_t partition = 0; partition < self->partitions; partition++)
        s_trim (self, partition);
    s_quotas (self, seats); // On ties, the member that kept it
    if (!self->frozen)
        s_set_right (self, path);
    placement_name_primaries (self);
    for (uint32_t partition = 0; partition < self->partitions; partition++)
        s_fill (self, path, partition);
    bool tried[VIEW_MEMBERS_MAX] = { false };
    uint32_t from;
    while (s_balances (self) && (from = s_richest (self, tried)) != NOBODY)
        tried[from] = !s_give (self, path, from);
    mem_free (path);
    return true;
}
