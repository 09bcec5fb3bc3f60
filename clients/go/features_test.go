// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// TestFeatures is started by tests/system/check_client_features.py, with the URL of one member of a cluster and that of an
// unrelated server. The checks use separate maps and run at the same time, because most of them wait for leases.
func TestFeatures(t *testing.T) {
	if flag.NArg() != 2 {
		t.Skip("no cluster is named")
	}
	ctx, cancel := context.WithTimeout(context.Background(), 90*time.Second)
	defer cancel()
	var all sync.WaitGroup
	for name, check := range map[string]func(context.Context, *testing.T, *Grid){"watch": checkWatch,
		"bad watches": checkBadWatches, "transactions": checkTransactions, "bad transactions": checkBadTransactions,
		"election": checkElection, "cut off": checkCutOff, "loader": checkLoader, "failing loaders": checkFailingLoaders,
		"counters and deadlines": checkCountersAndDeadlines, "queue": checkQueue, "waiting takes": checkWaitingTakes,
		"collections": checkCollections, "closed watch": checkClosedWatch} {
		all.Add(1)
		go func() {
			defer all.Done()
			t.Run(name, func(t *testing.T) { check(ctx, t, member(t)) })
		}()
	}
	all.Wait()
	fmt.Println("ready")
	must(bufio.NewReader(os.Stdin).ReadString('\n'))
	failoverCtx, cancelFailover := context.WithTimeout(context.Background(), 90*time.Second)
	defer cancelFailover()
	checkFailover(failoverCtx, t, member(t))
}

func member(t *testing.T) *Grid {
	grid := must(Connect(context.Background(), flag.Arg(0)))
	t.Cleanup(func() { grid.Close() })
	return grid
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func briefly(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
	t.Cleanup(cancel)
	return ctx
}

func panicOf(action func()) (cause any) {
	defer func() { cause = recover() }()
	action()
	return nil
}

func checkWatch(ctx context.Context, t *testing.T, grid *Grid) {
	users := MapOf[int](grid, "go users")
	want(t, nil, nil, users.SetMany(ctx, map[string]int{"eu:ann": 1, "eu:bob": 2, "us:eve": 3}))
	changes, saved, seen := must(users.Watch(ctx, Prefix("eu:"), Snapshot)), "", []string{}
	want(t, true, changes.InSnapshot() && changes.Cursor() != "", nil)
	for change, err := range changes.All(ctx) {
		want(t, nil, nil, err)
		seen, saved = append(seen, fmt.Sprintf("%s %s %d", change.Kind, change.Key, change.Value)), changes.Cursor()
		if len(seen) == 2 {
			want(t, nil, nil, errors.Join(users.Set(ctx, "us:eve", 4), errorOf(users.Delete(ctx, "eu:ann"))))
		} else if len(seen) == 3 {
			changes.Close()
		}
	}
	slices.Sort(seen)
	want(t, []string{"delete eu:ann 0", "put eu:ann 1", "put eu:bob 2"}, seen, nil)

	want(t, nil, nil, users.Set(ctx, "eu:cy", 5, TTL(200*time.Millisecond)))
	changes = must(users.Watch(ctx, Prefix("eu:"), Snapshot, Cursor(saved)))
	put, expired := must(changes.Next(ctx)), must(changes.Next(ctx))
	want(t, []any{"eu:cy", 5, true, ChangeExpire, false},
		[]any{put.Key, put.Value, put.TTL > 0 && put.Version > 0, expired.Kind, changes.InSnapshot()}, nil)
	want(t, context.DeadlineExceeded, nil, errorOf(changes.Next(briefly(t))))
	want(t, nil, nil, errors.Join(MapOf[string](grid, "go users").Set(ctx, "eu:bad", "text"), users.Set(ctx, "eu:bad", 6)))
	want(t, ErrCodec, nil, errorOf(changes.Next(ctx)))
	want(t, 6, must(changes.Next(ctx)).Value, nil)

	ended, other := make(chan error), must(users.Watch(ctx, Key("nobody")))
	go func() { ended <- errorOf(changes.Next(ctx)) }()
	go func() { ended <- errorOf(other.Next(ctx)) }()
	must(users.Size(ctx))
	changes.Close()
	want(t, ErrClosed, nil, <-ended)
	grid.Close()
	want(t, ErrClosed, nil, <-ended)
}

func checkClosedWatch(ctx context.Context, t *testing.T, _ *Grid) {
	grid := must(Connect(ctx, flag.Arg(1))) // The cluster's user may not monitor
	defer grid.Close()
	isListed := func() bool {
		return strings.Contains(fmt.Sprint(must(grid.Request(ctx, "STATS", Record{Value: "watchers"})).Value), "go closed")
	}
	watch := must(MapOf[int](grid, "go closed").Watch(ctx))
	want(t, true, isListed(), watch.Close())
	for isListed() {
		time.Sleep(10 * time.Millisecond)
	}
}

func checkBadWatches(ctx context.Context, t *testing.T, grid *Grid) {
	unrelated := must(Connect(ctx, flag.Arg(1)))
	defer unrelated.Close()
	users := MapOf[int](grid, "go bad watches")
	for _, cursor := range []string{"garbled", must(MapOf[int](unrelated, "go bad watches").Watch(ctx)).Cursor(),
		must(MapOf[int](grid, "go other").Watch(ctx)).Cursor()} {
		want(t, ErrInvalidCursor, nil, errorOf(users.Watch(ctx, Cursor(cursor))))
	}
	var refusal *Error
	errors.As(errorOf(MapOf[int](grid, "loose").Watch(ctx)), &refusal)
	want(t, StatusNotInAPMode, refusal.Status, nil)
	want(t, Connected, grid.State(), nil)
}

func checkTransactions(ctx context.Context, t *testing.T, grid *Grid) {
	accounts, log := MapOf[int](grid, "go accounts", Near(time.Minute)), MapOf[string](grid, "go log", TTL(time.Hour))
	want(t, nil, nil, accounts.SetMany(ctx, map[string]int{"ann": 10, "bob": 0}))
	must(accounts.Get(ctx, "ann"))
	attempts := 0
	err := grid.Transact(ctx, func(tx *Tx) error {
		ann, bob := must(accounts.In(tx).Get("ann")), must(accounts.In(tx).Get("bob"))
		want(t, ErrNotFound, nil, errorOf(log.In(tx).Get("missing")))
		if attempts++; attempts == 1 { // A key that appears and disappears again is a conflict too
			want(t, nil, nil, errors.Join(log.Set(ctx, "missing", ""), errorOf(log.Delete(ctx, "missing"))))
		}
		accounts.In(tx).Set("ann", ann-3)
		accounts.In(tx).Set("bob", bob+3)
		log.In(tx).Set("last", "first", TTL(time.Minute))
		return log.In(tx).Set("last", "second", KeepTTL)
	})
	want(t, []any{true, 7, 3}, []any{attempts > 1, must(accounts.Get(ctx, "ann")), must(accounts.Get(ctx, "bob"))}, err)
	left := must(log.TTL(ctx, "last"))
	want(t, true, left > 0 && left <= time.Minute, nil)

	_, version, err := accounts.Entry(ctx, "ann")
	steps := []Step{accounts.IfVersion("ann", version), log.IfVersion("new", 0), accounts.ThenDelete("ann"),
		log.ThenSet("new", "x")}
	want(t, []bool{true, false, false},
		[]bool{must(grid.Commit(ctx, steps...)), must(grid.Commit(ctx, steps...)), must(accounts.Has(ctx, "ann"))}, err)

	limited, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	attempts = 0
	err = grid.Transact(limited, func(tx *Tx) error {
		if attempts++; attempts > 1 {
			<-limited.Done()
		}
		log.In(tx).Get("hot")
		log.In(tx).Set("hot", "never")
		return log.Set(ctx, "hot", "changed")
	})
	if attempts > 1 { // A slow machine may use up the time before the first conflict
		want(t, ErrConflict, nil, err)
	}
}

func checkBadTransactions(ctx context.Context, t *testing.T, grid *Grid) {
	numbers := MapOf[int](grid, "go bad transactions")
	after := func(action func(tx *Tx) error) error {
		return grid.Transact(ctx, func(tx *Tx) error {
			numbers.In(tx).Set("a", 1)
			return action(tx)
		})
	}
	want(t, errFromProgram, nil, after(func(*Tx) error { return errFromProgram }))
	want(t, "boom", panicOf(func() { after(func(*Tx) error { panic("boom") }) }), nil)
	want(t, ErrRefused, nil, after(func(tx *Tx) error { return numbers.WithFence(1).In(tx).Set("b", 1) }))
	want(t, ErrRefused, nil, after(func(tx *Tx) error { return MapOf[int](grid, "loose").In(tx).Set("b", 1) }))
	var escaped *Tx
	want(t, ErrCodec, nil, after(func(tx *Tx) error {
		escaped = tx
		MapOf[func()](grid, "go bad transactions").In(tx).Set("b", nil) // Ignoring its error does not help
		return nil
	}))
	want(t, errTxOver, nil, numbers.In(escaped).Delete("a"))
	err := after(func(tx *Tx) error {
		for number := range 10000 {
			numbers.In(tx).Set(fmt.Sprint(number), 1)
		}
		return nil
	})
	want(t, true, errors.Is(err, ErrRefused) && strings.Contains(err.Error(), "TOOBIG"), nil)
	want(t, int64(0), must(numbers.Size(ctx)), nil)
}

func checkElection(ctx context.Context, t *testing.T, grid *Grid) {
	const name, lease = "go scheduler", 3 * time.Second
	other, jobs := member(t), MapOf[string](grid, "go jobs")
	observer := must(other.Observe(ctx, name))
	defer observer.Close()
	want(t, Leader{}, must(observer.Next(ctx)), nil)
	want(t, ErrNotFound, nil, errorOf(other.Leader(ctx, name)))

	leader := must(grid.Election(ctx, name, Identity("first one"), Lease(lease)))
	first := Leader{leader.Token(), "first one"}
	want(t, nil, nil, jobs.Set(ctx, "next", "job", Fence(leader.Token())))
	want(t, first, must(observer.Next(ctx)), nil)
	want(t, ErrLocked, nil, errorOf(other.Election(ctx, name, Wait(lease+lease/10)))) // It outlives its first lease
	want(t, first, must(other.Leader(ctx, name)), nil)
	want(t, nil, nil, leader.Resign(ctx))
	want(t, Leader{}, must(observer.Next(ctx)), nil)
	select {
	case <-leader.Lost():
		t.Error("resigning counts as a loss")
	default:
	}

	successor := must(other.Election(ctx, name))
	want(t, true, strings.HasSuffix(must(observer.Next(ctx)).Identity, fmt.Sprint(":", os.Getpid())), nil)
	want(t, nil, nil, jobs.Set(ctx, "next", "newer", Fence(successor.Token())))
	want(t, ErrFenced, nil, jobs.Set(ctx, "next", "stale", Fence(first.Token)))
	other.Close()
	<-successor.Lost()
}

func checkCutOff(ctx context.Context, t *testing.T, grid *Grid) {
	other := member(t)
	contested := must(grid.Lock(ctx, "go contested", Lease(3*time.Second), AutoRenew))
	untouched := must(grid.Lock(ctx, "go untouched", Lease(3*time.Second), AutoRenew))
	resume := cutOff(grid)
	_, err := other.Lock(ctx, "go contested")
	want(t, uint64(0), contested.Token(), err)
	select {
	case <-untouched.Lost():
	case <-ctx.Done():
		t.Error("the holder was not told")
	}
	resume()
	want(t, ErrLockLost, nil, contested.Release(ctx))

	// A holder that is told of the loss has the rest of its lease to stop.
	began := time.Now()
	must(grid.Lock(ctx, "go lost", Lease(3*time.Second), AutoRenew)).renewal.finish(true)
	_, err = other.Lock(ctx, "go lost")
	want(t, true, time.Since(began) > 2900*time.Millisecond, err)
}

func constant(value string) func(context.Context, string) (string, error) {
	return func(context.Context, string) (string, error) { return value, nil }
}

func checkLoader(ctx context.Context, t *testing.T, grid *Grid) {
	caches := []*Map[string]{MapOf[string](grid, "go pages", Near(time.Minute)), MapOf[string](member(t), "go pages")}
	var loads atomic.Int32
	render := func(_ context.Context, key string) (string, error) { return fmt.Sprint(key, loads.Add(1)), nil }
	pages := make(chan string)
	for caller := range 8 {
		go func() { pages <- must(caches[caller%2].GetOrLoad(ctx, "home", render, TTL(time.Hour))) }()
	}
	for range 8 {
		want(t, "home1", <-pages, nil)
	}
	want(t, true, must(caches[0].TTL(ctx, "home")) > 0, nil)
	page, err := caches[0].GetOrLoad(ctx, "raced", func(ctx context.Context, key string) (string, error) {
		return "loaded", caches[1].Set(ctx, key, "written")
	})
	want(t, "written", page, err)
}

func checkFailingLoaders(ctx context.Context, t *testing.T, grid *Grid) {
	cache, dying := MapOf[string](grid, "go failing loaders"), member(t)
	_, err := cache.GetOrLoad(ctx, "k", func(context.Context, string) (string, error) { return "x", errFromProgram })
	want(t, errFromProgram, nil, err)
	want(t, "boom", panicOf(func() {
		cache.GetOrLoad(ctx, "k", func(context.Context, string) (string, error) { panic("boom") })
	}), nil)
	want(t, nil, nil, must(cache.Lock(ctx, loaderLockPrefix+"k", Wait(0))).Release(ctx))
	_, err = MapOf[string](dying, cache.name).GetOrLoad(ctx, "k", func(context.Context, string) (string, error) {
		want(t, context.DeadlineExceeded, nil, errorOf(cache.GetOrLoad(briefly(t), "k", constant("impatient"))))
		return "dead", dying.Close()
	})
	want(t, ErrClosed, nil, err)
	want(t, "next", must(cache.GetOrLoad(ctx, "k", constant("next"))), nil)
}

func checkCountersAndDeadlines(ctx context.Context, t *testing.T, grid *Grid) {
	counters := MapOf[int64](grid, "go counters", TTL(100*time.Hour))
	must(counters.Add(ctx, "n", 1, InitialTTL(time.Hour)))
	must(counters.AddFloat(ctx, "n", 1, InitialTTL(10*time.Hour)))
	left := must(counters.TTL(ctx, "n"))
	want(t, true, left > 0 && left <= time.Hour, nil)
	reply, err := grid.Request(ctx, "GET", Record{Map: "go counters", Key: "n", Options: map[string]any{"deadline": 60000}})
	want(t, StatusOK, reply.Status, err)
}

func checkQueue(ctx context.Context, t *testing.T, grid *Grid) {
	jobs, hour := QueueOf[int](grid, "go queue"), Lease(time.Hour)
	want(t, ErrEmpty, nil, errorOf(jobs.Take(ctx, Wait(0))))
	want(t, []int64{3, 3}, []int64{must(jobs.Push(ctx, 1, 2, 3)), must(jobs.Push(ctx))}, nil)
	job := must(jobs.Take(ctx, hour))
	want(t, []any{1, int64(2), true, false, false, false}, []any{job.Value, must(jobs.Len(ctx)), must(job.Ack(ctx)),
		must(job.Ack(ctx)), must(job.Extend(ctx, time.Hour)), must(job.Release(ctx))}, nil)

	job = must(jobs.Take(ctx, hour))
	want(t, true, must(QueueOf[int](member(t), "go queue").Job(job.Receipt).Release(ctx)), nil)
	seen := []int{}
	for job, err := range jobs.All(ctx, hour, Wait(20*time.Millisecond)) {
		want(t, true, must(job.Ack(ctx)), err)
		seen = append(seen, job.Value)
	}
	want(t, []int{2, 3}, seen, nil)

	must(jobs.Push(ctx, 4))
	expired := must(jobs.Take(ctx, Lease(50*time.Millisecond)))
	job = must(jobs.Take(ctx, hour, Wait(20*time.Second))) // The default lease would be too long for this
	want(t, []any{4, false, true}, []any{job.Value, must(expired.Ack(ctx)), must(job.Extend(ctx, 50*time.Millisecond))}, nil)
	job = must(jobs.Take(ctx, hour))
	ended, cancel := context.WithCancel(ctx)
	cancel()
	// On a busy machine, the grace period can end before the request is sent or answered.
	for attempt := 0; ; attempt++ {
		if released, err := job.Release(ended); !isTransient(err) || ctx.Err() != nil {
			want(t, true, released || attempt > 0, err)
			break
		}
	}
	want(t, true, must(must(jobs.Take(ctx)).Ack(ctx)), nil)

	must(QueueOf[string](grid, "go queue").Push(ctx, "text"))
	job, err := jobs.Take(ctx)
	want(t, ErrCodec, nil, err)
	want(t, true, must(job.Ack(ctx)), nil)
	want(t, ErrRefused, nil, errorOf(jobs.Job("garbled").Ack(ctx)))
	want(t, true, errorOf(jobs.Take(ctx, Lease(0))) != nil && errorOf(job.Extend(ctx, 0)) != nil, nil)
	want(t, ErrRefused, nil, errorOf(MapOf[int](grid, "loose").Queue("go queue").Take(ctx)))
	want(t, ErrRefused, nil, errorOf(jobs.source.WithFence(1).Queue("go queue").Push(ctx, 1)))
}

// startTake returns once the client has sent a WAIT. The channel gets the job's value, or the error.
func startTake(ctx context.Context, jobs *Queue[string]) chan any {
	result, s := make(chan any, 1), jobs.source.grid.sockets
	go func() {
		if job, err := jobs.Take(ctx, Lease(time.Hour)); err == nil {
			result <- job.Value
		} else {
			result <- err
		}
	}()
	for waiting := false; !waiting && len(result) == 0; time.Sleep(time.Millisecond) {
		s.mutex.Lock()
		waiting = slices.ContainsFunc(all(&s.machine.polls), func(r *request) bool {
			return r.key == jobs.key && r.state == flying
		})
		s.mutex.Unlock()
	}
	return result
}

func checkWaitingTakes(ctx context.Context, t *testing.T, grid *Grid) {
	jobs := MapOf[string](grid, "go queues").Queue("idle")
	taken := startTake(ctx, jobs)
	must(jobs.Push(ctx, "wake up"))
	want(t, "wake up", <-taken, nil)
	want(t, context.DeadlineExceeded, nil, errorOf(jobs.Take(briefly(t))))

	cancelled, cancel := context.WithCancel(ctx)
	taken = startTake(cancelled, jobs)
	cancel()
	want(t, context.Canceled, nil, (<-taken).(error))
	taken = startTake(ctx, jobs)
	grid.Close()
	want(t, ErrClosed, nil, (<-taken).(error))
}

func checkCollections(ctx context.Context, t *testing.T, grid *Grid) {
	mixed := MapOf[string](grid, "go collections", Near(time.Minute))
	changes := must(MapOf[int](grid, mixed.name).Watch(ctx, Key("list")))
	defer changes.Close()
	want(t, ErrNotFound, nil, errorOf(mixed.Get(ctx, "list")))
	want(t, nil, nil, errors.Join(mixed.Set(ctx, "empty", ""), errorOf(mixed.Queue("list").Push(ctx, "a"))))
	change := must(changes.Next(ctx))
	want(t, []any{ChangeCollection, "list"}, []any{change.Kind, change.Type}, nil)
	for _, err := range []error{errorOf(mixed.Get(ctx, "list")), errorOf(mixed.Queue("empty").Take(ctx))} {
		var refusal *Error
		want(t, true, errors.Is(err, ErrRefused) && errors.As(err, &refusal) && refusal.Status == StatusWrongType, nil)
	}
	var entries, keys []string
	for entry, err := range mixed.All(ctx, "") {
		entries = append(entries, must(entry, err).Key)
	}
	for key, err := range mixed.Keys(ctx, "") {
		keys = append(keys, must(key, err))
	}
	slices.Sort(keys)
	want(t, [][]string{{"empty"}, {"empty", "list"}}, [][]string{entries, keys}, nil)
	want(t, []any{true, true, ChangeDelete},
		[]any{must(mixed.Has(ctx, "list")), must(mixed.Delete(ctx, "list")), must(changes.Next(ctx)).Kind}, nil)
}

// checkFailover has the client's member killed while a watch is open, workers are waiting, one transaction has read its
// keys, and others are committing. Each transfer also counts itself, so the watch must deliver the numbers from 1 up
// without a gap or repeat.
func checkFailover(ctx context.Context, t *testing.T, grid *Grid) {
	states, stuck := make(chan ConnectionState, 100), make(chan struct{})
	defer close(stuck)
	grid.OnState(func(ConnectionState) { <-stuck })
	grid.OnState(func(state ConnectionState) {
		if states <- state; state == Disconnected {
			panic("this is expected")
		}
	})
	want(t, Connected, <-states, nil)
	accounts, transfers := MapOf[int64](grid, "go bank"), MapOf[int64](grid, "go transfers")
	changes := must(transfers.Watch(ctx))
	var wanted atomic.Int64
	made := make(chan int64)
	go func() {
		count := int64(0)
		for ; (wanted.Load() == 0 || wanted.Add(-1) > 0) && pause(ctx, 5*time.Millisecond) == nil; count++ {
			want(t, nil, nil, grid.Transact(ctx, func(tx *Tx) error { return transfer(tx, accounts, transfers, "n") }))
		}
		made <- count
	}()
	want(t, int64(1), must(changes.Next(ctx)).Value, nil)
	rest := make(chan int64, 1<<16)
	go func() {
		defer close(rest)
		for change, err := range changes.All(ctx) {
			if want(t, nil, nil, err); change.Kind == ChangeDelete {
				return
			}
			rest <- change.Value
		}
	}()
	workers := map[*Queue[string]]chan any{}
	for number := range 8 { // With this many queues, the member that is killed is likely to own one
		jobs := QueueOf[string](grid, fmt.Sprint("go failover ", number))
		workers[jobs] = startTake(ctx, jobs)
	}
	killed := sync.OnceFunc(func() {
		fmt.Println("kill")
		must(bufio.NewReader(os.Stdin).ReadString('\n'))
	})
	want(t, nil, nil, grid.Transact(ctx, func(tx *Tx) error {
		err := transfer(tx, MapOf[int64](grid, "go second bank"), MapOf[int64](grid, "go second count"), "n")
		killed()
		return err
	}))
	want(t, int64(1), must(MapOf[int64](grid, "go second count").Get(ctx, "n")), nil)
	for jobs, taken := range workers {
		must(jobs.Push(ctx, "after"))
		want(t, "after", <-taken, nil)
	}
	wanted.Store(10)
	count, last := <-made, int64(1)
	want(t, count, must(transfers.Pop(ctx, "n")), nil)
	for number := range rest {
		want(t, last+1, number, nil)
		last = number
	}
	want(t, []int64{count, 0}, []int64{last, must(totalOf(ctx, accounts))}, nil)
	grid.Close()
	seen := []ConnectionState{<-states}
	for seen[len(seen)-1] != Closed {
		seen = append(seen, <-states)
	}
	want(t, true, len(seen) >= 3 && seen[0] == Disconnected && seen[1] == Connected, nil)
}
