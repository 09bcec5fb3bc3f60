//  admin: operators' requests: at the node that received them, on the way to the coordinator, there, and
//  back.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "base/text/args.h"
#include "base/text/utf8.h"
#include "protocol/status.h"
#include "cluster/cluster_impl.h"
#include "cluster/membership/recovery.h"
#include "cluster/membership/view_barrier.h"
#include "forced_quorum.h"
#include "map_admin.h"
#include "master_choice.h"
#include "replica_floor.h"
#include "cluster/placement/master_role.h"
#include "cluster/placement/plan.h"

#define S_HANDOVER_MS 3000 // A handover that takes longer counts as failed

//  Reads the words of a request. 0: malformed.
static size_t
s_words_of (bytes_t encoded, bytes_t words[CLUSTER_WORDS_MAX])
{
    mp_reader_t reader = mp_of (encoded);
    uint32_t count;
    if (!mp_array (&reader, &count) || count == 0 || count > CLUSTER_WORDS_MAX)
        return 0;
    for (uint32_t index = 0; index < count; index++)
        if (!mp_bytes (&reader, &words[index]) || words[index].size > CLUSTER_WORD_MAX
            || !utf8_is_text (words[index]))
            return 0;
    return mp_at_end (&reader) ? count : 0;
}

static void
s_settle (cluster_t *self, admin_t *admin, unsigned status, const char *text)
{
    admin->answered = true;
    admin->status = status;
    admin->until = self->now;
    snprintf (admin->text, sizeof admin->text, "%s", text);
}

static void
s_settle_number (cluster_t *self, uint64_t number, unsigned status, const char *text)
{
    for (unsigned index = 0; index < CLUSTER_ADMIN_MAX; index++) {
        admin_t *admin = &self->admins[index];
        if (admin->number == number && number != 0 && !admin->answered)
            s_settle (self, admin, status, text);
    }
}

//  ------------------------------------------------------------------------------------------------
//  At the coordinator: each request is answered once, when it is committed or as soon as it is known to be
//  impossible. Answers are kept for nodes that repeat the request.

static void
s_answer (cluster_t *self, const order_t *request)
{
    if (request->from == self->id) {
        s_settle_number (self, request->number, request->status, request->text);
        return;
    }
    cluster_send (self, request->from,
                  PEER_MESSAGE (ADMIN_ANSWER, .number = request->number, .status = request->status,
                                .text = bytes_str (request->text)));
}

//  Number 0 expects no answer and may be repeated.
static void
s_finish (cluster_t *self, order_t *request)
{
    request->at = self->now;
    request->state = request->number ? REQUEST_ANSWERED : REQUEST_FREE;
    if (request->number)
        s_answer (self, request);
}

static void
s_request (cluster_t *self, node_id_t from, uint64_t number, bytes_t words)
{
    order_t *place = NULL;
    for (unsigned index = 0; index < CLUSTER_ADMIN_MAX; index++) {
        order_t *request = &self->coord.requests[index];
        if (request->state != REQUEST_FREE && request->from == from && request->number == number) {
            if (request->state == REQUEST_ANSWERED)
                s_answer (self, request);
            return;
        }
        //  A node that missed the answer repeats its request within a lease
        bool usable = request->state == REQUEST_FREE
                      || (request->state == REQUEST_ANSWERED
                          && self->now - request->at > self->config.timing.lease);
        if (usable && (!place || (place->state != REQUEST_FREE && request->at < place->at)))
            place = request;
    }
    if (!place || !consensus_coordinates (self))
        return; // The node repeats it, or reports TIMEOUT
    buf_reset (&place->words);
    buf_add (&place->words, words.data, words.size);
    if (place->words.failed)
        return;
    place->state = REQUEST_WAITING;
    place->from = from;
    place->number = number;
    place->at = self->now;
    place->asked_at = place->recovery.epoch = 0;
    place->status = ZGRID_OK;
    place->text[0] = 0;
    coordinator_wake (self);
}

static void
s_report (cluster_t *self, const order_t *request)
{
    bytes_t words[CLUSTER_WORDS_MAX];
    size_t count = s_words_of (buf_bytes (&request->words), words);
    char text[CLUSTER_TEXT_MAX];
    size_t used = 0;
    text[0] = 0;
    for (size_t index = 0; index < count && used < sizeof text - 1; index++) {
        int size = snprintf (text + used, sizeof text - used, "%s%.*s", index ? " " : "",
                             (int) words[index].size, (const char *) words[index].data);
        used += size > 0 ? (size_t) size : 0;
    }
    cluster_event (self, EVENT_ADMIN, UINT32_MAX, request->from, text);
}

void
coordinator_requests_committed (cluster_t *self)
{
    for (unsigned index = 0; index < CLUSTER_ADMIN_MAX; index++) {
        order_t *request = &self->coord.requests[index];
        if (request->state != REQUEST_PROPOSED)
            continue;
        s_report (self, request);
        s_finish (self, request);
    }
}

void
coordinator_requests_again (cluster_t *self)
{
    for (unsigned index = 0; index < CLUSTER_ADMIN_MAX; index++)
        if (self->coord.requests[index].state == REQUEST_PROPOSED)
            self->coord.requests[index].state = REQUEST_WAITING;
}

void
coordinator_requests_drop (cluster_t *self)
{
    for (unsigned index = 0; index < CLUSTER_ADMIN_MAX; index++)
        self->coord.requests[index].state = REQUEST_FREE;
}

//  ------------------------------------------------------------------------------------------------
//  Words

static void
s_refuse (order_t *request, unsigned status, const char *text)
{
    request->status = status;
    snprintf (request->text, sizeof request->text, "%s", text);
}

//  A number of at most 5 digits. -1: not a number.
static int32_t
s_number (bytes_t word)
{
    uint64_t number;
    return word.size > 0 && word.size <= 5 && word_uint (word, &number) ? (int32_t) number : -1;
}

//  A member by its id: 16 hex digits. NULL: not an id, or unknown.
static member_t *
s_member_of_id (const view_t *view, bytes_t word)
{
    node_id_t id = 0;
    for (size_t index = 0; index < 16 && word.size == 16; index++) {
        static const char s_digits[] = "0123456789abcdef";
        const char *digit = word.data[index] ? strchr (s_digits, word.data[index]) : NULL;
        if (!digit)
            return NULL;
        id = id << 4 | (node_id_t) (digit - s_digits);
    }
    return view_member (view, id);
}

//  Several members have that name: the refusal lists their ids.
static void
s_refuse_name (const view_t *view, order_t *request, bytes_t word)
{
    size_t used = 0;
    request->status = ZGRID_MISMATCH;
    for (uint32_t index = 0; index < view->members_count && used < sizeof request->text; index++) {
        const member_t *member = &view->members[index];
        if (bytes_is (word, member->name))
            used += (size_t) snprintf (request->text + used, sizeof request->text - used, "%s%016llx",
                                       used ? ", " : "several members have that name; use one of these IDs: ",
                                       (unsigned long long) member->id);
    }
}

//  By name or id. A SUSPECT member counts only if no other one has its name: it may have been restarted.
//  NULL: none, or several; *request has the reason.
static member_t *
s_member (const view_t *view, order_t *request, bytes_t word)
{
    member_t *found[2] = { NULL };
    unsigned count[2] = { 0 };
    for (uint32_t index = 0; index < view->members_count; index++) {
        member_t *member = &view->members[index];
        bool suspect = member->status == MEMBER_SUSPECT;
        if (bytes_is (word, member->name) && ++count[suspect] == 1)
            found[suspect] = member;
    }
    bool suspects = count[0] == 0;
    member_t *member = count[suspects] ? found[suspects] : s_member_of_id (view, word);
    if (count[suspects] > 1) {
        s_refuse_name (view, request, word);
        return NULL;
    }
    if (!member)
        s_refuse (request, ZGRID_NOTFOUND, "no member has that name or ID");
    return member;
}

//  From then on nodes with another cluster.name are refused; existing members stay.
static void
s_set_name (draft_t *draft, order_t *request, bytes_t name)
{
    view_t *view = draft->view;
    if (name.size > VIEW_NAME_MAX)
        s_refuse (request, ZGRID_MALFORMED, "the cluster name must be at most 64 bytes long");
    else {
        memset (view->name, 0, sizeof view->name);
        if (name.size)
            memcpy (view->name, name.data, name.size);
        draft->changed = true;
    }
}

static void
s_set (draft_t *draft, order_t *request, const bytes_t *words)
{
    view_t *view = draft->view;
    int32_t number = s_number (words[2]);
    if (bytes_is (words[1], "name")) {
        s_set_name (draft, request, words[2]);
        return;
    }
    if (bytes_is (words[1], "copies") && number >= 1 && number <= VIEW_COPIES_MAX)
        replica_floor_set_copies (view, (uint8_t) number);
    else if (bytes_is (words[1], "min_sync") && number >= 1 && number <= VIEW_FLOOR) {
        if (!replica_floor_set_wanted (view, (uint8_t) number)) {
            s_refuse (
                request, ZGRID_MISMATCH,
                "min_sync needs a newer format level; upgrade all members and run `zgrid upgrade finish`");
            return;
        }
    } else if (bytes_is (words[1], "voters") && (number == 1 || number == 3 || number == 5))
        view->voters_max = (uint8_t) number;
    else if (bytes_is (words[1], "on_lost") && bytes_is (words[2], "refuse"))
        view->on_lost = ON_LOST_REFUSE;
    else if (bytes_is (words[1], "on_lost") && bytes_is (words[2], "wipe"))
        view->on_lost = ON_LOST_WIPE;
    else {
        s_refuse (request, ZGRID_MALFORMED,
                  "invalid setting; expected copies 1-7, min_sync 1|2, voters 1|3|5, on_lost refuse|wipe, or "
                  "name TEXT");
        return;
    }
    draft->changed = true;
}

//  Whether other members can take over a member's partitions.
static bool
s_has_heir (const view_t *view, const member_t *leaving)
{
    for (uint32_t index = 0; index < view->members_count; index++) {
        const member_t *member = &view->members[index];
        if (member != leaving && member->status == MEMBER_UP && (leaving->witness || !member->witness))
            return true;
    }
    return false;
}

//  A process that is shutting down sends this itself, with number 0. It leaves in any case.
static void
s_drain (draft_t *draft, order_t *request, bytes_t word)
{
    member_t *member = s_member (draft->view, request, word);
    if (!member)
        return;
    peer_t *peer = peer_find (draft->cluster, member->id);
    bool itself = request->number == 0 && request->from == member->id;
    if (itself && peer)
        peer->coord.stops = true;
    if (member->status == MEMBER_SUSPECT)
        s_refuse (request, ZGRID_MISMATCH, "that member is unreachable (SUSPECT)");
    else if (member->status == MEMBER_UP && !itself && !s_has_heir (draft->view, member))
        s_refuse (request, ZGRID_UNAVAILABLE,
                  "no other member can take over its data and its vote; add one first");
    else if (member->status != MEMBER_LEAVING) {
        member->status = MEMBER_LEAVING;
        draft->changed = true;
    }
}

//  Partitions that have moved away by then return only through normal balancing.
static void
s_take_back (draft_t *draft, order_t *request, bytes_t word)
{
    member_t *member = s_member (draft->view, request, word);
    const peer_t *peer = member ? peer_find (draft->cluster, member->id) : NULL;
    if (!member)
        return;
    if (member->status == MEMBER_SUSPECT)
        s_refuse (request, ZGRID_MISMATCH, "that member is unreachable (SUSPECT)");
    else if (peer && peer->coord.stops)
        s_refuse (request, ZGRID_MISMATCH,
                  "that member is shutting down, which cannot be cancelled; restart it instead");
    else if (member->status == MEMBER_LEAVING) {
        member->status = MEMBER_UP;
        draft->changed = true;
    }
}

//  Lets the cluster forget an unreachable member although its data directory has diverged replicas.
static void
s_abandon (draft_t *draft, order_t *request, bytes_t word)
{
    member_t *member = s_member (draft->view, request, word);
    if (!member)
        return;
    //  `zgrid check` reports a silent member before it is SUSPECT, which can take long after a restart.
    if (coordinator_is_responsive (draft->cluster, member->id)) {
        s_refuse (request, ZGRID_MISMATCH,
                  "that member is running; for one that it has replaced, use the ID from `zgrid check`");
        return;
    }
    snprintf (request->text, sizeof request->text, "%s",
              member->diverged ? "its diverged replicas are given up, so the cluster can forget that member"
                               : "no diverged replicas are recorded for that member");
    draft->changed |= member->diverged != DIVERGED_NO;
    if (member->diverged == DIVERGED_RETAINED)
        view_remove_member (draft->view, member->id);
    else
        member->diverged = DIVERGED_NO;
}

//  The partition of a request; NULL: the request has been answered.
static part_t *
s_part (draft_t *draft, order_t *request, bytes_t word)
{
    int32_t number = s_number (word);
    if (number >= 0 && (uint32_t) number < draft->view->partitions)
        return &draft->view->parts[number];
    s_refuse (request, ZGRID_NOTFOUND, "no partition has that number");
    return NULL;
}

//  Answered when the handover is done or has become impossible.
static void
s_hand_over_to (draft_t *draft, order_t *request, const part_t *part, const member_t *member)
{
    cluster_t *self = draft->cluster;
    if (part->primary == member->id)
        return;
    if (member->status != MEMBER_UP || !part_has (part, member->id))
        s_refuse (request, ZGRID_MISMATCH, "the new primary must be UP and have an in-sync replica");
    else if (member_is (draft->view, part->primary, MEMBER_SUSPECT))
        s_refuse (request, ZGRID_UNAVAILABLE,
                  "the primary cannot hand over because it is unreachable (SUSPECT)");
    else if (part->learner)
        s_refuse (request, ZGRID_TRYAGAIN,
                  "that partition is being copied; try again when the copy is complete");
    else if (self->now - request->at > S_HANDOVER_MS)
        s_refuse (request, ZGRID_TRYAGAIN,
                  "the handover did not finish within 3 seconds; the primary is unchanged");
    else {
        request->waits = true;
        if (request->asked_at && self->now - request->asked_at < 2 * cluster_heartbeat (self))
            return;
        request->asked_at = self->now;
        coordinator_plea (self, (uint32_t) (part - draft->view->parts), member->id);
    }
}

static void
s_hand_over (draft_t *draft, order_t *request, const bytes_t *words)
{
    const part_t *part = s_part (draft, request, words[1]);
    const member_t *member = part ? s_member (draft->view, request, words[2]) : NULL;
    if (member)
        s_hand_over_to (draft, request, part, member);
}

static bool
s_moves_master (const bytes_t *words, size_t count)
{
    return count == 4 && bytes_is (words[0], "handover")
           && (bytes_is (words[3], "master") || bytes_is (words[3], "replica"));
}

static bool
s_is_moving_master (const order_t *request)
{
    bytes_t words[CLUSTER_WORDS_MAX];
    return request->state == REQUEST_WAITING && request->asked_at
           && s_moves_master (words, s_words_of (buf_bytes (&request->words), words));
}

//  A handover that balancing does not undo. Requests are decided before balancing, so the pin is in time.
static void
s_move_master (draft_t *draft, order_t *request, const bytes_t *words)
{
    const order_t *requests = draft->cluster->coord.requests;
    for (const order_t *other = requests; other < requests + CLUSTER_ADMIN_MAX; other++)
        if (other != request && s_is_moving_master (other)) {
            s_refuse (request, ZGRID_EXISTS, MASTER_ROLE_BUSY);
            return;
        }
    part_t *part = s_part (draft, request, words[1]);
    const member_t *named = part ? s_member (draft->view, request, words[2]) : NULL;
    if (!named)
        return;
    bool is_heir = bytes_is (words[3], "master"); // Otherwise it is the member that gives up the role
    if ((part->primary == named->id) != is_heir) {
        master_choice_t choice = master_role_choose (draft->cluster, draft->view, is_heir ? named : NULL,
                                                     request->at);
        if (choice.status != ZGRID_OK)
            s_refuse (request, choice.status, choice.why);
        else if (choice.member)
            s_hand_over_to (draft, request, part, choice.member);
        else
            request->waits = true;
        return;
    }
    const member_t *master = view_member (draft->view, part->primary);
    if (!part->pinned && master_role_needs_pin (draft->view, master))
        part->pinned = draft->changed = true;
    snprintf (request->text, sizeof request->text, "%s is the master", master->name);
}

static void
s_learn (draft_t *draft, order_t *request, const bytes_t *words)
{
    part_t *part = s_part (draft, request, words[1]);
    const member_t *member = part ? s_member (draft->view, request, words[2]) : NULL;
    if (!member)
        return;
    if (member->status != MEMBER_UP || member->witness)
        s_refuse (request, ZGRID_MISMATCH, "a new replica needs a member that is UP and is not a witness");
    else if (part->learner == member->id || part_has (part, member->id))
        return;
    else if (part->learner || part->reps_count >= VIEW_REPS_MAX
             || member_is (draft->view, part->primary, MEMBER_SUSPECT)
             || !part_raise (draft, (uint32_t) (part - draft->view->parts)))
        s_refuse (request, ZGRID_TRYAGAIN, "that partition cannot take another replica now; try again later");
    else
        part->learner = member->id;
}

//  "move" P FROM TO, or "unpin" P.
static void
s_move (draft_t *draft, order_t *request, const bytes_t *words, size_t count)
{
    part_t *part = s_part (draft, request, words[1]);
    if (part && count == 2) {
        draft->changed |= part->pinned;
        part->pinned = false;
        return;
    }
    const member_t *from = part ? s_member (draft->view, request, words[2]) : NULL;
    const member_t *to = from ? s_member (draft->view, request, words[3]) : NULL;
    if (to)
        coordinator_move (draft, request,
                          &(byte_move_t) { (uint32_t) (part - draft->view->parts), from, to });
}

static void
s_recover (draft_t *draft, order_t *request, const bytes_t *words)
{
    if (bytes_is (words[1], "all")) {
        recovery_decide_all (draft, request);
        return;
    }
    const part_t *part = s_part (draft, request, words[1]);
    if (!part)
        return;
    uint32_t partition = (uint32_t) (part - draft->view->parts);
    //  The tool reports a partition as lost once its replicas fall silent, even before they are SUSPECT.
    bool live = false;
    for (unsigned index = 0; index < part->reps_count; index++) {
        node_id_t id = part->reps[index];
        live |= !member_is (draft->view, id, MEMBER_SUSPECT)
                && (id == draft->cluster->id || cluster_hears (draft->cluster, id));
    }
    if (!draft->cluster->coord.lost[partition] && !live)
        request->waits = true; // Until the lease of its primary has certainly expired
    else if (!draft->cluster->coord.lost[partition])
        s_refuse (request, ZGRID_MISMATCH, "that partition has a reachable replica and needs no recovery");
    else
        recovery_decide (draft, request, partition);
}

//  Bytes a second. False: not a number.
static bool
s_rate (bytes_t word, uint64_t *rate)
{
    return word.size > 0 && word.size <= 15 && word_uint (word, rate);
}

static void
s_rebalance (draft_t *draft, order_t *request, const bytes_t *words, size_t count)
{
    view_t *view = draft->view;
    coordinator_t *coord = &draft->cluster->coord;
    bool pause = count == 2 && bytes_is (words[1], "pause");
    uint64_t rate = view->move_rate;
    if (count == 1) {
        //  Retry at once, even what failed a short while ago
        memset (coord->blocked, 0, sizeof coord->blocked);
        coord->even_version = 0;
        coordinator_hurry (draft->cluster);
    } else if (!pause && !(count == 2 && bytes_is (words[1], "resume"))
               && !(count == 3 && bytes_is (words[1], "rate") && s_rate (words[2], &rate))) {
        s_refuse (request, ZGRID_MALFORMED,
                  "expected rebalance [pause | resume | rate BYTES_PER_SECOND]; a rate of 0 means no limit");
        return;
    }
    uint8_t paused = count == 2 ? pause : view->moves_paused;
    draft->changed |= paused != view->moves_paused || rate != view->move_rate;
    view->moves_paused = paused;
    view->move_rate = rate;
    plan_t *plan = plan_new (view);
    if (plan)
        snprintf (request->text, sizeof request->text, "%u move%s%s", plan->count,
                  plan->count == 1 ? " is planned" : "s are planned", paused ? "; moves are paused" : "");
    plan_destroy (&plan);
}

//  Raises the format level. Every member must know the new one.
static void
s_upgrade (draft_t *draft, order_t *request)
{
    view_t *view = draft->view;
    cluster_t *self = draft->cluster;
    uint8_t level;
    if (view->level >= self->config.level)
        snprintf (request->text, sizeof request->text, "the cluster already uses the newest format level, %u",
                  view->level);
    else if ((level = about_level (self, view, request->text)) <= view->level)
        request->status = ZGRID_MISMATCH;
    else {
        view_raise_level (view, level);
        draft->changed = true;
        snprintf (request->text, sizeof request->text, "the cluster now uses format level %u", level);
    }
}

//  For `zgrid restore`. "begin ID" keeps clients out; "empty EPOCH" lets all partitions begin anew, once,
//  above the epochs of the backup; "end" lets clients in, and "end current" adds that the backup had no
//  old hashes. "abort" does the same, unless something may have
//  been stored, which must be removed first. The answer "begun" or "remove" tells that partitions have begun
//  anew.
static uint64_t
s_restoring (draft_t *draft, order_t *request, bytes_t verb, uint64_t number)
{
    view_t *view = draft->view;
    uint64_t awaits = view->restoring & VIEW_AWAITS_RESTORE, restoring = view->restoring & ~awaits;
    bool begun = restoring & VIEW_EMPTIED, begins = bytes_is (verb, "begin");
    if (bytes_is (verb, "end") || (awaits && !restoring && bytes_is (verb, "abort")))
        return 0;
    if (begins && restoring && (restoring & ~VIEW_EMPTIED) != number)
        s_refuse (request, ZGRID_MISMATCH, "another backup is being restored; see `zgrid restore --abort`");
    else if (begins && !view->restoring && map_admin_has_protected (view))
        s_refuse (request, ZGRID_DENIED,
                  "a restore replaces all maps, but some are protected; find them with `zgrid map list`, and "
                  "run `zgrid map set NAME protected no`");
    else if (!begins && restoring == 0)
        s_refuse (request, ZGRID_MISMATCH, "no backup is being restored");
    else if (begins) {
        snprintf (request->text, sizeof request->text, "%s", begun ? "begun" : "");
        return awaits | (restoring ? restoring : number);
    } else if (bytes_is (verb, "abort")) {
        snprintf (request->text, sizeof request->text, "%s", begun ? "remove" : "");
        //  No map was protected when the restore began, and the partly restored ones must now be destroyed.
        if (begun)
            map_admin_lift_protection (view);
        return begun ? VIEW_EMPTIED : awaits; // A restore that was refused must not open an empty cluster
    } else if (begun || numbering_restore (view, number, cluster_random (draft->cluster)))
        return restoring | VIEW_EMPTIED;
    else
        s_refuse (request, ZGRID_OVERFLOW, "the backup's partition epochs are too large");
    return view->restoring;
}

//  The restore has replaced all data, so only the backup decides whether there are old hashes.
static void
s_note_restored_format (view_t *view, bool is_current)
{
    if (!(view->restoring & VIEW_EMPTIED) || !(view->restoring & ~(VIEW_EMPTIED | VIEW_AWAITS_RESTORE)))
        return;
    view->hash_sweep = 0;
    if (!is_current)
        view_begin_hash_sweep (view);
}

static void
s_restore (draft_t *draft, order_t *request, const bytes_t *words, size_t count)
{
    uint64_t number = 0;
    bool begins = bytes_is (words[1], "begin"), numbered = begins || bytes_is (words[1], "empty");
    bool ends = bytes_is (words[1], "end"), is_current = ends && count == 3 && bytes_is (words[2], "current");
    if (numbered ? count != 3 || !s_rate (words[2], &number)
                       || (begins && (number < 2 || number & (VIEW_EMPTIED | VIEW_AWAITS_RESTORE)))
                 : count != 2U + is_current || !(ends || bytes_is (words[1], "abort")))
        s_refuse (
            request, ZGRID_MALFORMED,
            "expected restore begin EVEN_ID, restore empty EPOCH, restore abort or restore end [current]");
    else {
        bool had_protected = map_admin_has_protected (draft->view);
        uint64_t restoring = s_restoring (draft, request, words[1], number);
        draft->changed |= restoring != draft->view->restoring
                          || had_protected != map_admin_has_protected (draft->view);
        if (ends)
            s_note_restored_format (draft->view, is_current);
        draft->view->restoring = restoring;
    }
}

//  Records the time of a backup in the view, so that every member can report its age, also after a restart.
static void
s_record_backup (draft_t *draft, order_t *request, bytes_t word)
{
    uint64_t seconds;
    if (!s_rate (word, &seconds))
        s_refuse (request, ZGRID_MALFORMED, "expected backup done UNIX_SECONDS");
    else {
        draft->changed |= seconds != draft->view->last_backup;
        draft->view->last_backup = seconds;
    }
}

//  Applies one request to the draft: sets status, and text if it is refused.
static void
s_words (draft_t *draft, order_t *request)
{
    bytes_t words[CLUSTER_WORDS_MAX];
    size_t count = s_words_of (buf_bytes (&request->words), words);
    database_events_t events;
    if (count == 3 && bytes_is (words[0], "set"))
        s_set (draft, request, words);
    else if (map_admin_is_request (words, count))
        request->status = map_admin_apply (draft->view, words, count, &draft->changed, request->text);
    else if (database_events_read (&events, words, count))
        request->status = map_admin_set_events (draft->view, &events, &draft->changed, request->text);
    else if (count == 2 && bytes_is (words[0], "drain"))
        s_drain (draft, request, words[1]);
    else if (count == 3 && bytes_is (words[0], "drain") && bytes_is (words[2], "cancel"))
        s_take_back (draft, request, words[1]);
    else if (count == 3 && bytes_is (words[0], "drain") && bytes_is (words[2], "accept-data-loss"))
        s_abandon (draft, request, words[1]);
    else if (count == 3 && bytes_is (words[0], "handover"))
        s_hand_over (draft, request, words);
    else if (s_moves_master (words, count))
        s_move_master (draft, request, words);
    else if (count == 3 && bytes_is (words[0], "learner"))
        s_learn (draft, request, words);
    else if ((count == 4 && bytes_is (words[0], "move")) || (count == 2 && bytes_is (words[0], "unpin")))
        s_move (draft, request, words, count);
    else if (count == 3 && bytes_is (words[0], "recover") && bytes_is (words[2], "accept-data-loss"))
        s_recover (draft, request, words);
    else if (count == 2 && bytes_is (words[0], "upgrade") && bytes_is (words[1], "finish"))
        s_upgrade (draft, request);
    else if (count >= 2 && bytes_is (words[0], "restore"))
        s_restore (draft, request, words, count);
    else if (count == 3 && bytes_is (words[0], "backup") && bytes_is (words[1], "done"))
        s_record_backup (draft, request, words[2]);
    else if (count >= 1 && bytes_is (words[0], "rebalance"))
        s_rebalance (draft, request, words, count);
    else
        s_refuse (request, ZGRID_MALFORMED, "unknown admin request");
}

void
coordinator_requests (draft_t *draft)
{
    cluster_t *self = draft->cluster;
    for (unsigned index = 0; index < CLUSTER_ADMIN_MAX; index++) {
        order_t *request = &self->coord.requests[index];
        if (request->state != REQUEST_WAITING)
            continue;
        //  The client already got TIMEOUT
        if (self->now - request->at > CLUSTER_ADMIN_MS) {
            request->state = REQUEST_FREE;
            continue;
        }
        request->waits = false;
        s_words (draft, request);
        if (request->waits)
            self->coord.restless = true;
        else if (request->status == ZGRID_OK)
            request->state = REQUEST_PROPOSED;
        else
            s_finish (self, request);
    }
}

//  ------------------------------------------------------------------------------------------------
//  At the node that received the request

void
admin_free (cluster_t *self)
{
    for (unsigned index = 0; index < CLUSTER_ADMIN_MAX; index++)
        buf_clear (&self->admins[index].words);
}

void
admin_post (cluster_t *self, const peer_message_t *message)
{
    if (self->coordinator && self->now - self->coordinator_at < self->config.timing.lease
        && peer_find (self, self->coordinator)) {
        cluster_send (self, self->coordinator, message);
        return;
    }
    node_id_t voters[2 * VIEW_VOTERS_MAX];
    size_t count = self->known ? view_voters (self->known->view, voters) : 0;
    for (size_t index = 0; index < count; index++)
        cluster_send (self, voters[index], message);
}

static admin_t *
s_place (cluster_t *self)
{
    admin_t *abandoned = NULL;
    for (admin_t *admin = self->admins; admin < self->admins + CLUSTER_ADMIN_MAX; admin++) {
        if (admin->number == 0)
            return admin;
        //  Nobody has fetched the result, although the request was answered or timed out a while ago.
        if (!abandoned && self->now > admin->until + CLUSTER_ADMIN_MS)
            abandoned = admin;
    }
    return abandoned;
}

//  Returns false if out of memory.
static bool
s_set_words (admin_t *admin, const bytes_t *words, size_t count)
{
    buf_reset (&admin->words);
    wire_add_array (&admin->words, (uint32_t) count);
    for (size_t index = 0; index < count; index++)
        wire_add_bytes (&admin->words, words[index]);
    return !admin->words.failed;
}

static bool
s_is_refound (const bytes_t *words, size_t count)
{
    return count == 2 && bytes_is (words[0], "refound") && bytes_is (words[1], "accept-data-loss");
}

static void
s_send (cluster_t *self, admin_t *admin)
{
    admin->sent_at = self->now;
    if (admin->barrier)
        view_barrier_ask (self, admin->barrier);
    else if (consensus_coordinates (self))
        s_request (self, self->id, admin->number, buf_bytes (&admin->words));
    else if (self->known)
        admin_post (self, PEER_MESSAGE (ADMIN, .number = admin->number, .words = buf_bytes (&admin->words)));
}

//  This node continues alone with the state it knows (replication 11, "voter loss"). Refused while a majority
//  may exist: both would continue.
static void
s_refound (cluster_t *self, admin_t *admin)
{
    const char *why;
    unsigned refusal = forced_quorum_check (self, &why);
    if (refusal != ZGRID_OK)
        s_settle (self, admin, refusal, why);
    else if (consensus_refound (self, recovery_newest_view (self))) {
        cluster_event (self, EVENT_ADMIN, UINT32_MAX, self->id, "refound accept-data-loss");
        s_settle (self, admin, ZGRID_OK, "");
    } else
        s_settle (self, admin, ZGRID_NOMEM, "out of memory");
}

static void
s_init (cluster_t *self, admin_t *admin)
{
    const char *why;
    unsigned status = bootstrap_init (self, &why);
    s_settle (self, admin, status, why);
}

//  A coordinator of the previous release would reply that the cluster already has the newest level. So the
//  member that receives the request checks first which members are in the way.
static bool
s_cannot_upgrade (cluster_t *self, admin_t *admin, const bytes_t *words, size_t count)
{
    char text[CLUSTER_TEXT_MAX];
    if (count != 2 || !bytes_is (words[0], "upgrade") || !bytes_is (words[1], "finish") || !self->known
        || self->known->view->level >= self->config.level
        || about_level (self, self->known->view, text) > self->known->view->level)
        return false;
    s_settle (self, admin, ZGRID_MISMATCH, text);
    return true;
}

//  A request may be repeated, and must not move the role twice. So it names either the new master, or the one
//  that is to become a replica.
static void
s_fail_over (cluster_t *self, admin_t *admin, const bytes_t *name)
{
    order_t refusal = { .status = ZGRID_UNAVAILABLE, .text = "this node has not joined a cluster yet" };
    const view_t *view = self->known ? self->known->view : NULL;
    const member_t *heir = view && name ? s_member (view, &refusal, *name) : NULL;
    master_choice_t choice = { .status = refusal.status, .why = refusal.text };
    if (view && (heir || !name))
        choice = master_role_choose (self, view, heir, 0);
    if (!view || choice.status != ZGRID_OK) {
        s_settle (self, admin, choice.status, choice.why);
        return;
    }
    uint32_t number = master_role_partition (view);
    char partition[12], id[17];
    snprintf (partition, sizeof partition, "%u", number);
    snprintf (id, sizeof id, "%016llx", (unsigned long long) (heir ? heir->id : view->parts[number].primary));
    const bytes_t words[] = { bytes_str ("handover"), bytes_str (partition), bytes_str (id),
                              bytes_str (heir ? "master" : "replica") };
    if (s_set_words (admin, words, 4))
        s_send (self, admin);
    else
        s_settle (self, admin, ZGRID_NOMEM, "out of memory");
}

uint64_t
cluster_admin (cluster_t *self, const bytes_t *words, size_t count, uint64_t now)
{
    if (now > self->now)
        self->now = now;
    admin_t *admin = s_place (self);
    if (!admin || !s_set_words (admin, words, count))
        return 0;
    admin->number = ++self->admin_number;
    admin->answered = false;
    admin->barrier = count == 1 && bytes_is (words[0], "barrier") && self->known ? self->known->view->version
                                                                                 : 0;
    admin->until = self->now + CLUSTER_ADMIN_MS;
    bytes_t checked[CLUSTER_WORDS_MAX];
    if (s_words_of (buf_bytes (&admin->words), checked) == 0)
        s_settle (self, admin, ZGRID_MALFORMED,
                  "a request must have 1 to 24 words, each at most 255 bytes of UTF-8");
    else if (self->state > CLUSTER_MEMBER)
        s_settle (self, admin, ZGRID_UNAVAILABLE,
                  "this node has left the cluster; send the request to a current member");
    else if (s_is_refound (words, count))
        s_refound (self, admin);
    else if (count == 1 && bytes_is (words[0], "init"))
        s_init (self, admin);
    else if (count <= 2 && bytes_is (words[0], "failover"))
        s_fail_over (self, admin, count == 2 ? &words[1] : NULL);
    else if (!s_cannot_upgrade (self, admin, words, count))
        s_send (self, admin);
    return admin->number;
}

bool
cluster_answer (cluster_t *self, uint64_t number, unsigned *status, const char **text, uint64_t now)
{
    if (now > self->now)
        self->now = now;
    for (unsigned index = 0; index < CLUSTER_ADMIN_MAX; index++) {
        admin_t *admin = &self->admins[index];
        if (admin->number != number || number == 0)
            continue;
        if (!admin->answered && admin->barrier && view_barrier_is_passed (self, admin->barrier))
            s_settle (self, admin, ZGRID_OK, "");
        if (!admin->answered && self->now >= admin->until)
            s_settle (self, admin, ZGRID_TIMEOUT,
                      admin->barrier
                          ? "not all members have confirmed the change; run `zgrid check`, and try again"
                          : "no coordinator answered in time; the request may still take effect");
        if (!admin->answered)
            return false;
        *status = admin->status;
        *text = admin->text;
        admin->number = 0;
        return true;
    }
    *status = ZGRID_NOTFOUND;
    *text = "no pending request has that number";
    return true;
}

//  An operator drained this member, and it was SUSPECT since, which cancelled the drain: it repeats the
//  request. Not after a refusal.
static void
s_drain_again (cluster_t *self, const char *id)
{
    unsigned status = ZGRID_OK;
    const char *text;
    if (self->drain_number && !cluster_answer (self, self->drain_number, &status, &text, self->now))
        return;
    self->drain_number = 0;
    if (status != ZGRID_OK && status != ZGRID_TIMEOUT) {
        self->drained = false;
        return;
    }
    const bytes_t words[] = { bytes_str ("drain"), bytes_str (id) };
    self->drain_number = cluster_admin (self, words, 2, self->now);
}

//  A leaving node repeats its request until the view shows it.
static void
s_leave (cluster_t *self)
{
    const member_t *member = heartbeat_self (self);
    if (!member || member->status != MEMBER_UP || self->now < self->leave_at)
        return;
    self->leave_at = self->now + 2 * cluster_heartbeat (self);
    char id[17];
    snprintf (id, sizeof id, "%016llx", (unsigned long long) self->id);
    if (!self->leaving) {
        s_drain_again (self, id);
        return;
    }
    buf_t *words = &self->list;
    buf_reset (words);
    wire_add_array (words, 2);
    wire_add_text (words, "drain");
    wire_add_text (words, id);
    if (words->failed)
        return;
    if (consensus_coordinates (self))
        s_request (self, self->id, 0, buf_bytes (words));
    else
        admin_post (self, PEER_MESSAGE (ADMIN, .number = 0, .words = buf_bytes (words)));
}

void
admin_tick (cluster_t *self)
{
    for (unsigned index = 0; index < CLUSTER_ADMIN_MAX; index++) {
        admin_t *admin = &self->admins[index];
        if (admin->number && !admin->answered && self->now < admin->until
            && self->now - admin->sent_at >= 2 * cluster_heartbeat (self))
            s_send (self, admin);
    }
    if (self->leaving || self->drained)
        s_leave (self);
}

//  ------------------------------------------------------------------------------------------------
//  Messages

bool
admin_on_request (cluster_t *self, node_id_t from, const peer_message_t *message)
{
    const admin_msg_t *request = &message->admin;
    bytes_t checked[CLUSTER_WORDS_MAX];
    if (s_words_of (request->words, checked) == 0)
        return false;
    if (!peer_find (self, from))
        cluster_refuse (self, from, "admin request from a non-member");
    else if (consensus_coordinates (self))
        s_request (self, from, request->number, request->words);
    return true;
}

bool
admin_on_answer (cluster_t *self, node_id_t from, const peer_message_t *message)
{
    const admin_answer_msg_t *answer = &message->admin_answer;
    char copy[CLUSTER_TEXT_MAX];
    if (answer->status > UINT16_MAX || !cluster_copy_text (answer->text, copy, sizeof copy))
        return false;
    if (!peer_find (self, from)) {
        cluster_refuse (self, from, "admin reply from a non-member");
        return true;
    }
    s_settle_number (self, answer->number, (unsigned) answer->status, copy);
    return true;
}
