// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func statusNumber(err error) int {
	var failure *Error
	if errors.As(err, &failure) {
		return int(failure.Status)
	}
	return 0
}

// registrant is the Go client's part in tests/system/registrants.py, which describes its commands.
type registrant struct {
	grid     *Grid
	kept     *Kept[string]
	table    *Table[string]
	tableKey string
	observer *Observer
	leader   atomic.Value
	lock     *Lock
	job      *Job[string]
	changes  atomic.Int64
	tables   tableCommands
}

func (r *registrant) open(name, key string) {
	if r.kept != nil {
		r.kept.Close()
		r.table.Close()
	}
	r.changes.Store(0)
	m := MapOf[string](r.grid, name)
	r.kept = must(m.Keep(key, "here", TTL(3*time.Second)))
	r.table = must(m.Follow("config/", func(TableChange[string]) { r.changes.Add(1) }, MaxEntries(100)))
}

func (r *registrant) report() {
	state := TableSynced
	if r.table.Stale() {
		state = TableStale
	}
	fmt.Print(r.kept.State(), " ", statusNumber(r.kept.Err()), " ", state, " ", statusNumber(r.table.Err()), " ", r.changes.Load())
	for key, value := range r.table.All() {
		fmt.Printf(" %s=%s", key, value)
	}
	fmt.Println()
}

func panicOnPurpose[T any](T) { panic("this test expects it") }

func (r *registrant) start(kind, name, key string, lease time.Duration, panics bool) (err error) {
	ctx, m := context.Background(), MapOf[string](r.grid, name)
	switch kind {
	case "entry":
		if r.kept = must(m.Keep(key, "here", TTL(lease))); panics {
			r.kept.OnState(panicOnPurpose)
		}
	case "table":
		if r.tableKey = key; panics {
			r.table = must(m.Follow(key, panicOnPurpose))
			r.table.OnState(panicOnPurpose)
		} else {
			r.table = must(m.Follow(key, nil))
		}
	case "observer":
		r.observer = must(r.grid.Observe(ctx, key, ElectionMap(name)))
		go func() {
			for leader := range r.observer.All(ctx) {
				r.leader.Store(leader.Identity)
			}
		}()
	case "lock":
		r.lock, err = m.Lock(ctx, key, Lease(lease), AutoRenew)
	case "job":
		r.job, err = m.Queue(key).Take(ctx, Lease(lease), AutoRenew)
	}
	return err
}

func (r *registrant) wait(kind string, limit time.Duration) int {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	wait := r.table.WaitSynced
	if kind == "entry" {
		wait = r.kept.WaitUp
	} else if kind == "owned" {
		wait = r.tables.owned.WaitUp
	}
	return waitStatus(wait(ctx))
}

func waitStatus(err error) int {
	if !errors.Is(err, context.DeadlineExceeded) {
		return statusNumber(err)
	}
	return int(StatusTimeout)
}

func (r *registrant) show(kind string) {
	var isUp bool
	var value, text string
	var err error
	switch kind {
	case "entry":
		isUp, err = r.kept.State() == KeptUp, r.kept.Err()
	case "owned":
		isUp, err = r.tables.owned.State() == KeptUp, r.tables.owned.Err()
	case "table":
		isUp, err = !r.table.Stale(), r.table.Err()
		value, _ = r.table.Get(r.tableKey)
	case "observer":
		value, _ = r.leader.Load().(string)
		err = r.observer.Err()
		isUp = value != "" && err == nil
	case "lock":
		isUp, err = r.lock.Token() != 0, r.lock.Err()
	case "job":
		err = r.job.Err()
		isUp = err == nil
	}
	if err != nil {
		text = err.Error()
	}
	fmt.Println(map[bool]string{true: "up", false: "down"}[isUp], statusNumber(err), cmp.Or(value, "-"), text)
}

func (r *registrant) upload(name, key string, count, size int) {
	values, value := map[string][]byte{}, make([]byte, size)
	for number := range count {
		values[fmt.Sprint(key, number)] = value
	}
	MapOf[[]byte](r.grid, name).SetMany(context.Background(), values)
}

func TestRegistrant(t *testing.T) {
	if os.Getenv("REGISTRANT") == "" {
		t.Skip("REGISTRANT is not set")
	}
	r := &registrant{grid: must(ConnectWith(context.Background(), flag.Arg(0), ConnectOptions{Lazy: true}))}
	defer r.grid.Close()
	input := bufio.NewScanner(os.Stdin)
	for input.Buffer(nil, 64<<20); input.Scan(); {
		switch words := strings.Fields(input.Text()); words[0] {
		case "start":
			fmt.Println(statusNumber(r.start(words[1], words[2], words[3], must(time.ParseDuration(words[4]+"ms")), words[5] == "throw")))
		case "wait":
			fmt.Println(r.wait(words[1], must(time.ParseDuration(words[2]+"ms"))))
		case "show":
			r.show(words[1])
		case "upload":
			go r.upload(words[1], words[2], must(strconv.Atoi(words[3])), must(strconv.Atoi(words[4])))
			fmt.Println(0)
		case "open":
			r.open(words[1], words[2])
			r.report()
		default:
			if answer, known := r.tables.execute(r.grid, words); known {
				fmt.Println(answer...)
			} else {
				r.report()
			}
		}
	}
}
