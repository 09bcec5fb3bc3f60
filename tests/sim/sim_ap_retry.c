//  sim_ap_retry: see sim_ap_retry.h.
//  SPDX-License-Identifier: MPL-2.0
#include "sim_ap_retry.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "protocol/slot.h"
#include "protocol/status.h"
#include "storage/ap/ap_writers.h"

#define S_KEYS 100
#define S_WORK_MAX (10 * SIM_SECOND)
#define S_RETRY 500000 // Microseconds without a reply, as in the real clients
#define S_ATTEMPTS 4
#define S_DEADLINE_MS 1000 // For how long a router keeps trying

//  An attempt may reach a router just before it counts as delayed, and so may the router's last attempt reach
//  a replica. The last second covers the differences between clocks.
#define S_OVERWRITE_MAX ((2 * WIRE_SENT_AGE_MAX + S_DEADLINE_MS + 1000) * UINT64_C (1000))

//  Writers whose hashes agree in these bits may displace each other from a replica's table.
#define S_WRITER_BITS 0xfff

typedef struct {
    op_t op;
    uint8_t session[SESSION_SIZE];
    uint32_t attempts;
    uint64_t first_sent, last_sent;
    bool is_over;
    const process_t *target; // The replica that all attempts went to directly; NULL if there is no such one
    uint64_t version;        // From its acknowledgment; 0 without one
    const process_t *keeper; // The replica that has acknowledged it, if that was asked directly
} ap_write_t;

typedef struct {
    char name[16];
    bool has_one_client;
    bool is_sticky;   // Its clients keep to one replica
    bool is_patient;  // They wait for the reply to their first attempt, as during a bulk load
    uint32_t arrived; // The attempts that are no longer held back
    ap_write_t writes[2];
} ap_key_t;

struct ap_retry {
    ap_key_t keys[S_KEYS];
    uint32_t count;
    uint64_t busy_until;
    bool is_judged;
};

static uint32_t
s_partition (const sim_t *sim, const ap_key_t *key)
{
    return slot_partition (slot_of_key (bytes_str (key->name)), sim->plan.partitions);
}

//  Writes are numbered across the keys: an even number is a key's first write, and an odd one its second.
static ap_key_t *
s_key (const sim_t *sim, uint64_t number)
{
    return &sim->ap_retry->keys[number / 2];
}

static ap_write_t *
s_write (const sim_t *sim, uint64_t number)
{
    return &s_key (sim, number)->writes[number % 2];
}

static void
s_later (sim_t *sim, uint64_t delay, event_t *event, uint32_t number)
{
    event->number = number;
    sim->ap_retry->busy_until = MAX (sim->ap_retry->busy_until, sim->now + delay + S_OVERWRITE_MAX / 2);
    sim_at (sim, sim->now + delay, event);
}

//  ------------------------------------------------------------------------------------------------
//  Clients

static event_fn s_on_attempt;

static void
s_on_release (sim_t *sim, event_t *event)
{
    s_key (sim, event->number)->arrived++;
    event->run = event->port == SIM_ROUTER_PORT ? router_on_request : actor_on_item;
    event->number = 0;
    network_send (sim, SIM_NOBODY, event->slot, event);
}

static void
s_send (sim_t *sim, uint32_t number, const process_t *process, bool is_direct)
{
    chance_t *chance = &sim->chance.retries;
    const ap_write_t *write = s_write (sim, number);
    const bytes_t name = bytes_str (s_key (sim, number)->name);
    const value_t value = value_bytes (bytes_str (number % 2 ? "second" : "first"));
    const options_t options = { .given = OPT_session | OPT_sent | OPT_deadline,
                                .session = value_bytes (bytes_of (write->session, SESSION_SIZE)),
                                .sent = process_moment (process).wall,
                                .deadline = S_DEADLINE_MS };
    buf_t body = BUF_INIT;
    wire_begin (&body);
    wire_request (&body, AP_RETRY_FIRST_ID + number, write->op, bytes_str (SIM_AP_MAP), &name,
                  write->op == OP_PUT ? &value : NULL, &options);
    event_t *event = event_new (s_on_release, buf_bytes (&body));
    buf_clear (&body);
    event->kind = ITEM_CLIENT;
    event->once = true;
    event->process = SIM_NOBODY;
    event->slot = process->slot;
    event->actor = is_direct ? s_partition (sim, s_key (sim, number)) % process->actors_count : 0;
    event->port = is_direct ? process->self.client_ports[event->actor] : SIM_ROUTER_PORT;
    event->route = (route_t) { .client = SIM_AP_CLIENT,
                               .via = SIM_NOBODY,
                               .mark = is_direct ? process->index + 1 : 0 };
    uint64_t most = chance_of (chance, 0.5) ? 2 * SIM_SECOND : 10 * SIM_SECOND;
    uint64_t delay = chance_of (chance, number % 2 ? 0.1 : 0.4) ? chance_between (chance, S_RETRY, most) : 0;
    TRACE (sim, "ap: write %u of %.*s goes to the %s of n%u, held until %.3f", number % 2 + 1,
           (int) name.size, name.data, is_direct ? "storage" : "router", process->slot,
           (double) (sim->now + delay) / 1e6);
    s_later (sim, delay, event, number);
}

static void
s_finish (sim_t *sim, uint32_t number)
{
    chance_t *chance = &sim->chance.retries;
    s_write (sim, number)->is_over = true;
    if (number % 2)
        return;
    bool waits = chance_of (chance, s_key (sim, number)->has_one_client ? 0.2 : 0.8);
    s_later (sim, waits ? chance_between (chance, S_OVERWRITE_MAX / 2, S_OVERWRITE_MAX + SIM_SECOND) : 1,
             event_new (s_on_attempt, bytes_of (NULL, 0)), number + 1);
}

static const process_t *
s_choose_member (sim_t *sim, const ap_key_t *key, bool is_direct)
{
    chance_t *chance = &sim->chance.retries;
    const part_t *part = &check_newest (sim)->parts[s_partition (sim, key)];
    if (key->is_sticky && key->writes[0].target)
        return key->writes[0].target;
    if (is_direct && part->reps_count)
        return process_of (sim, part->reps[chance_below (chance, part->reps_count)]);
    return process_at (sim, chance_below (chance, sim->plan.slots_max));
}

static void
s_attempt (sim_t *sim, uint32_t number)
{
    const ap_key_t *key = s_key (sim, number);
    ap_write_t *write = s_write (sim, number);
    bool is_direct = key->is_sticky || chance_of (&sim->chance.retries, 0.5);
    const process_t *process = s_choose_member (sim, key, is_direct);
    write->attempts++;
    if (!process || !process->alive || !process->actors_count)
        return;
    write->target = is_direct && (!write->first_sent || write->target == process) ? process : NULL;
    if (!write->first_sent)
        write->first_sent = sim->now;
    write->last_sent = sim->now;
    sim->totals.ap_retries += write->first_sent < sim->now;
    s_send (sim, number, process, is_direct);
}

static void
s_on_attempt (sim_t *sim, event_t *event)
{
    uint32_t number = event->number;
    const ap_write_t *write = s_write (sim, number);
    if (!write->is_over && write->attempts == (s_key (sim, number)->is_patient ? 1 : S_ATTEMPTS))
        s_finish (sim, number);
    if (write->is_over) {
        event_free (event);
        return;
    }
    s_attempt (sim, number);
    s_later (sim, s_key (sim, number)->is_patient ? 2 * S_RETRY * S_ATTEMPTS : S_RETRY, event, number);
}

static void
s_add_key (sim_t *sim)
{
    chance_t *chance = &sim->chance.retries;
    const view_t *view = check_newest (sim);
    uint32_t index = sim->ap_retry->count++;
    ap_key_t *key = &sim->ap_retry->keys[index];
    (void) snprintf (key->name, sizeof key->name, "retry%u", index);
    key->has_one_client = chance_of (chance, 0.5);
    key->is_sticky = chance_of (chance, 0.3);
    key->is_patient = chance_of (chance, 0.1);
    uint8_t random[SESSION_RANDOM];
    for (unsigned at = 0; at < 2; at++) {
        if (at == 0 || !key->has_one_client)
            sim_session_random (sim, random);
        session_make (view->cluster, view->era, random, key->writes[at].session);
        key->writes[at].op = at && chance_of (chance, 0.3) ? OP_DEL : OP_PUT;
    }
    s_later (sim, 1, event_new (s_on_attempt, bytes_of (NULL, 0)), 2 * index);
}

static void
s_on_step (sim_t *sim, event_t *event)
{
    if (sim->now >= sooner (sim->plan.quiet, S_WORK_MAX) || sim->ap_retry->count == S_KEYS) {
        event_free (event);
        return;
    }
    if (ap_side_is_served (sim))
        s_add_key (sim);
    sim_at (sim, sim->now + chance_between (&sim->chance.retries, 1000, 200000), event);
}

void
ap_retry_start (sim_t *sim)
{
    if (!(sim->plan.ingredients & WITH (retries)))
        return;
    sim->ap_retry = calloc (1, sizeof *sim->ap_retry);
    assert (sim->ap_retry);
    sim_at (sim, 0, event_new (s_on_step, bytes_of (NULL, 0)));
}

//  ------------------------------------------------------------------------------------------------
//  The judge

void
ap_retry_on_reply (sim_t *sim, const event_t *event, const reply_t *reply)
{
    uint32_t number = (uint32_t) (reply->id - AP_RETRY_FIRST_ID);
    const ap_key_t *key = s_key (sim, number);
    ap_write_t *write = s_write (sim, number);
    const process_t *replica = event->a ? sim->processes[event->a - 1] : NULL;
    TRACE (sim, "ap: write %u of %s gets %s from n%u, version %llu", number % 2 + 1, key->name,
           status_name ((int) reply->status), event->from, (unsigned long long) reply->version);
    meta_t meta;
    bool is_outdated = reply->status == ZGRID_UNAVAILABLE && meta_decode (reply->meta, &meta)
                       && meta.given & META_error && bytes_has_prefix (meta.error, "the write was delayed");
    sim->totals.ap_outdated += is_outdated;
    if (is_outdated && replica && key->arrived == 1)
        sim_fail (sim, "ap: the only write of %s is refused because it was delayed", key->name);
    if (write->is_over || (reply->status != ZGRID_OK && reply->status != ZGRID_NOTFOUND))
        return;
    write->version = reply->version;
    write->keeper = replica;
    s_finish (sim, number);
}

static uint64_t
s_writer (const ap_key_t *key, unsigned which)
{
    bytes_t session = bytes_of (key->writes[which].session, SESSION_SIZE);
    return ap_writer_of (session, bytes_str (SIM_AP_MAP), bytes_str (key->name), 1).hash & S_WRITER_BITS;
}

//  True if all attempts of the first write went to a replica that remembers the same client's second one.
static bool
s_must_be_skipped (const struct ap_retry *self, const ap_key_t *key)
{
    const process_t *keeper = key->writes[1].keeper;
    if (!key->has_one_client || !keeper || !keeper->alive || key->writes[0].target != keeper)
        return false;
    for (const ap_key_t *other = self->keys; other < self->keys + self->count; other++)
        if (other != key
            && (s_writer (other, 0) == s_writer (key, 1) || s_writer (other, 1) == s_writer (key, 1)))
            return false;
    return true;
}

//  Versions tell an overwritten second write from one that was lost with its member.
static void
s_judge (sim_t *sim, const ap_key_t *key, const reply_t *reply)
{
    const ap_write_t *first = &key->writes[0], *second = &key->writes[1];
    if (!second->version || reply->status != ZGRID_OK || !bytes_is (reply->value.bytes, "first"))
        return;
    if (reply->version < second->version) {
        if (second->keeper && second->keeper->alive)
            sim_fail (sim, "ap: the second write of %s is lost, although its member is running", key->name);
    } else if (second->first_sent > first->last_sent + S_OVERWRITE_MAX)
        sim_fail (sim, "ap: an attempt to write %s has overwritten a write that began %.1f s later",
                  key->name, (double) (second->first_sent - first->last_sent) / 1e6);
    else if (s_must_be_skipped (sim->ap_retry, key))
        sim_fail (sim, "ap: an attempt to write %s has overwritten its own client's next write", key->name);
}

bool
ap_retry_settled (sim_t *sim, char *why, size_t size)
{
    struct ap_retry *self = sim->ap_retry;
    if (!self || self->is_judged)
        return true;
    (void) snprintf (why, size, "attempts to write the AP map are in transit");
    if (sim->now < self->busy_until)
        return false;
    buf_t out = BUF_INIT;
    for (const ap_key_t *key = self->keys; key < self->keys + self->count; key++) {
        const part_t *part = &check_newest (sim)->parts[s_partition (sim, key)];
        reply_t reply;
        if (ap_side_read (process_of (sim, part->primary), bytes_str (key->name), &out, &reply))
            s_judge (sim, key, &reply);
        else
            sim_fail (sim, "ap: the primary does not answer for %s", key->name);
    }
    buf_clear (&out);
    self->is_judged = true;
    return true;
}
