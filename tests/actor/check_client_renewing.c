//  check_client_renewing: renewing locks, elections and get_or_load, against a real node.
//  SPDX-License-Identifier: MPL-2.0
#include <poll.h>
#include <sys/wait.h>

#include "client/renewer.h"
#include "one_node.h"

#define S_LONG_MS 3600000
#define S_FAILED (-3)

TEST_CASE ("renewing", .setup = one_node_setup, .teardown = one_node_teardown, .timeout = TEST_TIMEOUT);

static zgrid_lock_t *
s_acquire (zgrid_client_t *client, uint32_t lease_ms)
{
    zgrid_lock_options_t options = ZGRID_LOCK_OPTIONS_INIT;
    options.lease_ms = lease_ms;
    zgrid_lock_t *lock;
    ck_assert_int_eq (zgrid_lock_acquire (&lock, client, "m", zgrid_str ("k"), &options), ZGRID_OK);
    return lock;
}

static int
s_try (zgrid_client_t *client)
{
    uint64_t token;
    return zgrid_client_trylock (client, "m", zgrid_str ("k"), S_LONG_MS, &token);
}

static bool
s_is_readable (zgrid_lock_t *lock, int timeout_ms)
{
    return poll (&(struct pollfd) { zgrid_lock_fd (lock), POLLIN, 0 }, 1, timeout_ms) == 1;
}

static void
s_renew_now (zgrid_lock_t *lock)
{
    pthread_mutex_lock (&lock->renewer->mutex);
    lock->due_at = 0;
    renewer_wake (lock->renewer);
    pthread_mutex_unlock (&lock->renewer->mutex);
}

TEST_LOOP (a_lock_outlives_its_lease_while_its_client_is_idle, 0, 2)
{
    //  A loaded machine may really lose a short lease, so longer ones follow
    int status = ZGRID_TIMEOUT;
    for (uint32_t lease_ms = 100; status != ZGRID_OK; lease_ms *= 2) {
        zgrid_lock_t *lock = s_acquire (one_node_clients[_i], lease_ms);
        uint64_t token;
        int rival = zgrid_client_lock (one_node_clients[1 - _i], "m", zgrid_str ("k"), 1, 2 * lease_ms,
                                       &token);
        status = zgrid_lock_release (lock);
        ck_assert (status != ZGRID_OK || rival == ZGRID_LOCKED);
        ck_assert_int_ne (zgrid_lock_status (lock), ZGRID_OK);
        zgrid_lock_destroy (&lock);
    }
    ck_assert_int_eq (s_try (one_node_clients[_i]), ZGRID_OK);
}

TEST (the_holder_learns_that_its_lock_was_taken_away)
{
    zgrid_lock_t *lock = s_acquire (one_node_clients[1], S_LONG_MS);
    ck_assert (!s_is_readable (lock, 0) && !*zgrid_lock_error (lock));
    ck_assert_int_eq (
        zgrid_client_unlock (one_node_clients[0], "m", zgrid_str ("k"), zgrid_lock_token (lock)), ZGRID_OK);
    s_renew_now (lock);
    ck_assert_int_eq (zgrid_lock_wait (lock, -1), ZGRID_NOSUCHLOCK);
    ck_assert (s_is_readable (lock, 0) && *zgrid_lock_error (lock));
    ck_assert_int_eq (zgrid_lock_release (lock), ZGRID_NOSUCHLOCK);
    zgrid_lock_destroy (&lock);
}

TEST (a_loss_is_reported_while_a_tenth_of_the_lease_is_left)
{
    zgrid_lock_t *lock = s_acquire (one_node_clients[1], S_LONG_MS);
    //  Shortening the lease in place also works on a machine that has only just booted
    pthread_mutex_lock (&lock->renewer->mutex);
    uint64_t now = background_clock (), elapsed = now / 10 * 9 < 900000 ? now / 10 * 9 : 900000;
    lock->lease_ms = (uint32_t) (elapsed / 9 * 10);
    lock->renewed_at = now - elapsed;
    pthread_mutex_unlock (&lock->renewer->mutex);
    ck_assert_int_eq (zgrid_lock_status (lock), ZGRID_TIMEOUT);
    s_renew_now (lock);
    int rival = s_try (one_node_clients[0]);
    ck_assert (rival == ZGRID_LOCKED || zgrid_lock_remaining (lock) == 0);
    ck_assert_int_eq (zgrid_lock_status (lock), ZGRID_TIMEOUT);
    zgrid_lock_destroy (&lock);
    lock = rival == ZGRID_LOCKED ? s_acquire (one_node_clients[0], S_LONG_MS) : NULL;
    zgrid_lock_destroy (&lock);
}

TEST_LOOP (a_waiter_gets_the_lock_when_the_holder_closes_its_client, 0, 2)
{
    zgrid_client_t *client = one_node_clients[1 - _i];
    zgrid_lock_t *holder = s_acquire (one_node_clients[_i], S_LONG_MS), *waiter;
    zgrid_lock_options_t options = ZGRID_LOCK_OPTIONS_INIT;
    options.wait_ms = 5;
    ck_assert_int_eq (zgrid_lock_acquire (&waiter, client, "m", zgrid_str ("k"), &options), ZGRID_LOCKED);
    ck_assert_ptr_null (waiter);
    options.lease_ms = S_LONG_MS + 1;
    ck_assert_int_eq (zgrid_lock_acquire (&waiter, client, "m", zgrid_str ("k"), &options), ZGRID_TOOBIG);
    for (int cancelled = 1; cancelled >= 0; cancelled--) {
        ck_assert_int_eq (zgrid_lock_start (&waiter, client, "m", zgrid_str ("k"), NULL), ZGRID_OK);
        ck_assert (zgrid_lock_wait (waiter, 5) == ZGRID_TRYAGAIN && zgrid_lock_token (waiter) == 0);
        if (cancelled)
            zgrid_lock_destroy (&waiter);
    }
    zgrid_client_destroy (&one_node_clients[_i]);
    ck_assert_int_eq (zgrid_lock_status (holder), ZGRID_UNAVAILABLE);
    ck_assert (s_is_readable (waiter, -1) && zgrid_lock_status (waiter) == ZGRID_OK
               && !s_is_readable (waiter, 0));
    ck_assert_uint_gt (zgrid_lock_token (waiter), zgrid_lock_token (holder));
    zgrid_lock_destroy (&holder);
    zgrid_lock_destroy (&waiter);
}

//  ------------------------------------------------------------------------------------------------

static void
s_expect_leader (zgrid_observer_t *observer, uint64_t token, const char *identity)
{
    zgrid_leader_t leader;
    ck_assert_int_eq (zgrid_observer_next (observer, &leader, -1), ZGRID_OK);
    ck_assert_uint_eq (leader.token, token);
    one_node_expect_bytes (leader.identity, identity);
}

TEST_LOOP (an_observer_sees_each_leader_once, 0, 2)
{
    zgrid_client_t *client = one_node_clients[_i];
    zgrid_observer_t *observer;
    zgrid_leader_t leader;
    ck_assert_int_eq (zgrid_observer_new (&observer, client, NULL, "e"), ZGRID_OK);
    ck_assert_int_eq (zgrid_election_leader (client, NULL, "e", &leader), ZGRID_NOTFOUND);
    s_expect_leader (observer, 0, "");

    zgrid_lock_options_t options = ZGRID_LOCK_OPTIONS_INIT;
    options.lease_ms = S_LONG_MS;
    options.identity = "first one";
    zgrid_lock_t *first, *second;
    ck_assert_int_eq (zgrid_election_campaign (&first, client, NULL, "e", &options), ZGRID_OK);
    ck_assert_int_eq (zgrid_election_leader (client, "elections", "e", &leader), ZGRID_OK);
    one_node_expect_bytes (leader.identity, "first one");
    s_expect_leader (observer, zgrid_lock_token (first), "first one");

    //  The next renewal restores a missing entry, and a change of its TTL is no news
    ck_assert_int_eq (zgrid_client_del (client, "elections", zgrid_str ("e"), NULL, NULL), ZGRID_OK);
    s_renew_now (first);
    s_expect_leader (observer, 0, "");
    s_expect_leader (observer, zgrid_lock_token (first), "first one");
    ck_assert_int_eq (zgrid_client_persist (client, "elections", zgrid_str ("e")), ZGRID_OK);

    options.identity = "second";
    ck_assert_int_eq (zgrid_election_start (&second, one_node_clients[1 - _i], NULL, "e", &options),
                      ZGRID_OK);
    ck_assert_int_eq (zgrid_lock_release (first), ZGRID_OK);
    ck_assert_int_eq (zgrid_lock_wait (second, -1), ZGRID_OK);
    s_expect_leader (observer, 0, "");
    s_expect_leader (observer, zgrid_lock_token (second), "second");
    zgrid_lock_destroy (&first);
    zgrid_lock_destroy (&second);
    zgrid_observer_destroy (&observer);
    ck_assert_int_eq (zgrid_client_put_str (client, "m", "e", "text"), ZGRID_OK);
    ck_assert_int_eq (zgrid_election_leader (client, "m", "e", &leader), ZGRID_WRONGTYPE);
}

TEST (actors_report_an_election)
{
    zgrid_observer_t *observer;
    ck_assert_int_eq (zgrid_observer_new (&observer, one_node_connect (), NULL, "e"), ZGRID_OK);
    zactor_t *observing = zgrid_czmq_observer_actor (observer);
    one_node_expect_message (observing, "LEADER|0|");
    zgrid_lock_options_t options = ZGRID_LOCK_OPTIONS_INIT;
    options.lease_ms = S_LONG_MS;
    for (int closed = 0; closed < 2; closed++) {
        zgrid_lock_t *lock;
        ck_assert_int_eq (zgrid_election_start (&lock, one_node_clients[0], NULL, "e", &options), ZGRID_OK);
        zactor_t *candidate = zgrid_czmq_lock_actor (lock);
        one_node_expect_message (candidate, "HELD|[1-9]*");
        one_node_expect_message (observing, "LEADER|[1-9]*|*:[1-9]*");
        if (closed) {
            zgrid_client_destroy (&one_node_clients[0]);
            one_node_expect_message (candidate, "LOST|UNAVAILABLE|?*");
        }
        zactor_destroy (&candidate);
        one_node_expect_message (observing, "LEADER|0|");
    }
    zactor_destroy (&observing);
}

//  ------------------------------------------------------------------------------------------------

static int
s_load (void *text, zgrid_bytes_t key, zgrid_bytes_t *value)
{
    one_node_expect_bytes (key, "k");
    *value = zgrid_str (text);
    return text ? ZGRID_OK : S_FAILED;
}

static int
s_load_too_late (void *client, zgrid_bytes_t key, zgrid_bytes_t *value)
{
    *value = zgrid_str ("stale");
    return zgrid_client_put (client, "n", key, zgrid_str ("newer"), NULL, NULL);
}

TEST_LOOP (a_failed_loader_stores_nothing_and_the_next_one_loads, 0, 2)
{
    static char loaded[] = "loaded";
    zgrid_client_t *client = one_node_clients[_i];
    zgrid_bytes_t key = zgrid_str ("k");
    zgrid_options_t options = ZGRID_OPTIONS_INIT;
    options.ttl_ms = S_LONG_MS;
    zgrid_entry_t entry;
    ck_assert_int_eq (zgrid_client_get_or_load (client, "m", key, s_load, NULL, &options, &entry), S_FAILED);
    ck_assert (entry.status == S_FAILED && zgrid_client_exists (client, "m", key) == ZGRID_NOTFOUND);
    for (int cached = 0; cached < 2; cached++) {
        ck_assert_int_eq (
            zgrid_client_get_or_load (client, "m", key, s_load, cached ? NULL : loaded, &options, &entry),
            ZGRID_OK);
        one_node_expect_bytes (entry.value, "loaded");
    }
    int64_t ttl;
    ck_assert (zgrid_client_ttl (client, "m", key, &ttl) == ZGRID_OK && ttl > 0);
    ck_assert_int_eq (zgrid_client_get_or_load (client, "n", key, s_load_too_late, client, NULL, &entry),
                      ZGRID_OK);
    one_node_expect_bytes (entry.value, "newer");
}

static int
s_load_and_delete (void *client, zgrid_bytes_t key, zgrid_bytes_t *value)
{
    *value = zgrid_str ("stale");
    ck_assert_int_eq (zgrid_client_del (client, "m", key, NULL, NULL), ZGRID_NOTFOUND);
    return ZGRID_OK;
}

TEST_LOOP (a_delete_during_a_load_wins, 0, 2)
{
    zgrid_client_t *client = one_node_clients[_i], *other = one_node_clients[1 - _i];
    zgrid_entry_t entry;
    ck_assert_int_eq (
        zgrid_client_get_or_load (client, "m", zgrid_str ("k"), s_load_and_delete, other, NULL, &entry),
        ZGRID_OK);
    one_node_expect_bytes (entry.value, "stale");
    ck_assert_int_eq (zgrid_client_exists (client, "m", zgrid_str ("k")), ZGRID_NOTFOUND);
}

typedef struct {
    zgrid_client_t *client;
    pthread_t thread;
    _Atomic bool waiting;
    int expected, status;
} waiter_t;

//  A request runs callbacks only after it has ended, so the second of two timers runs during the wait.
static void
s_on_second_timer (zgrid_future_t *timer, void *waiter)
{
    ((waiter_t *) waiter)->waiting = true;
    zgrid_future_destroy (&timer);
}

static void
s_on_first_timer (zgrid_future_t *timer, void *waiter)
{
    zgrid_future_then (future_timer (((waiter_t *) waiter)->client, 0), s_on_second_timer, waiter);
    zgrid_future_destroy (&timer);
}

static void *
s_wait_for_load (void *arg)
{
    static char unused[] = "unused";
    waiter_t *self = arg;
    zgrid_future_then (future_timer (self->client, 0), s_on_first_timer, self);
    self->status = zgrid_client_get_or_load (self->client, "m", zgrid_str ("k"), s_load, unused, NULL, NULL);
    return NULL;
}

static int
s_load_with_waiter (void *arg, zgrid_bytes_t key, zgrid_bytes_t *value)
{
    waiter_t *waiter = arg;
    ck_assert_int_eq (pthread_create (&waiter->thread, NULL, s_wait_for_load, waiter), 0);
    while (!waiter->waiting)
        (void) poll (NULL, 0, 1);
    *value = key;
    return waiter->expected;
}

TEST_LOOP (threads_share_one_load_and_its_error, 0, 2)
{
    waiter_t waiter = { .client = one_node_connect (), .expected = _i ? S_FAILED : ZGRID_OK };
    ck_assert_int_eq (zgrid_client_get_or_load (one_node_clients[1], "m", zgrid_str ("k"), s_load_with_waiter,
                                                &waiter, NULL, NULL),
                      waiter.expected);
    pthread_join (waiter.thread, NULL);
    ck_assert_int_eq (waiter.status, waiter.expected);
    ck_assert_msg (!waiter.client->renewer, "the waiter asked for the lock");
    zgrid_client_destroy (&waiter.client);
}

static int
s_read_key (zgrid_transaction_t *transaction, void *unused)
{
    return zgrid_transaction_get (transaction, "m", zgrid_str ("k"), NULL);
}

static int
s_stop_the_node (void *unused, zgrid_bytes_t key, zgrid_bytes_t *value)
{
    zgrid_client_destroy (&one_node_clients[0]);
    zgrid_node_destroy (&one_node);
    return ZGRID_OK;
}

TEST (timeouts_limit_loads_and_transactions_during_an_outage)
{
    zgrid_client_t *client = one_node_clients[1];
    zgrid_options_t options = ZGRID_OPTIONS_INIT;
    options.timeout_ms = 500;
    (void) zgrid_client_set_timeout (client, 4000);
    uint64_t start = wait_clock ();
    ck_assert (reply_is_transient (
        zgrid_client_get_or_load (client, "m", zgrid_str ("k"), s_stop_the_node, NULL, &options, NULL)));
    ck_assert_int_ne (zgrid_client_transact (client, s_read_key, NULL, 50), ZGRID_OK);
    ck_assert_uint_lt (wait_clock () - start, 4000);
}

//  A loader that has died leaves behind a lock that nobody renews.
TEST (a_caller_waits_for_another_loader_until_its_lease_ends)
{
    static char loaded[] = "loaded";
    zgrid_client_t *client = one_node_clients[1];
    zgrid_bytes_t name = zgrid_str ("zgrid.load:k");
    uint64_t token;
    ck_assert_int_eq (zgrid_client_trylock (client, "m", name, S_LONG_MS, &token), ZGRID_OK);
    zgrid_options_t options = ZGRID_OPTIONS_INIT;
    options.timeout_ms = 20;
    ck_assert_int_eq (zgrid_client_get_or_load (client, "m", zgrid_str ("k"), s_load, NULL, &options, NULL),
                      ZGRID_TIMEOUT);
    ck_assert_int_eq (zgrid_client_lease (client, "m", name, token, 50), ZGRID_OK);
    ck_assert_int_eq (zgrid_client_get_or_load (client, "m", zgrid_str ("k"), s_load, loaded, NULL, NULL),
                      ZGRID_OK);
}

#ifndef __SANITIZE_THREAD__ // It cannot start threads after a fork
TEST (a_forked_child_leaves_the_parents_lock_alone_and_takes_its_own)
{
    zgrid_client_t *client = one_node_clients[1];
    zgrid_lock_t *lock = s_acquire (client, S_LONG_MS), *own;
    pid_t child = fork ();
    if (child == 0) {
        bool good = zgrid_lock_status (lock) == ZGRID_UNAVAILABLE
                    && zgrid_lock_release (lock) == ZGRID_UNAVAILABLE
                    && zgrid_lock_acquire (&own, client, "m", zgrid_str ("own"), NULL) == ZGRID_OK;
        zgrid_lock_destroy (&lock);
        zgrid_client_destroy (&client);
        _exit (good ? 0 : 1);
    }
    int result;
    ck_assert (waitpid (child, &result, 0) == child && result == 0);
    ck_assert_int_eq (s_try (client), ZGRID_LOCKED);
    ck_assert_int_eq (zgrid_lock_release (lock), ZGRID_OK);
    zgrid_lock_destroy (&lock);
}
#endif
