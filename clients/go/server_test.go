// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// The client against a server, with what goes wrong in programs: go test -args tcp://127.0.0.1:3320

type person struct {
	Age int `json:"age"`
}

// server is what the arguments of the test name.
func server(t *testing.T) string {
	t.Helper()
	if flag.NArg() != 1 {
		t.Skip("no server is named")
	}
	return flag.Arg(0)
}

func connect(t *testing.T, options string) *Grid {
	t.Helper()
	url := server(t)
	if strings.Contains(url, "?") {
		options = strings.Replace(options, "?", "&", 1)
	}
	grid, err := Connect(context.Background(), url+options)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { grid.Close() })
	return grid
}

// want checks a result, or the kind of an error.
func want(t *testing.T, wanted, found any, err error) {
	t.Helper()
	if kind, ok := wanted.(error); ok {
		if !errors.Is(err, kind) {
			t.Errorf("%v, %v instead of the error: %v", found, err, kind)
		}
	} else if err != nil || !reflect.DeepEqual(wanted, found) {
		t.Errorf("%v, %v instead of %v", found, err, wanted)
	}
}

func TestEntries(t *testing.T) {
	ctx := context.Background()
	users := MapOf[person](connect(t, ""), "go users", TTL(time.Hour))
	ann := person{41}
	want(t, nil, nil, users.Set(ctx, "ann", ann))
	found, err := users.Get(ctx, "ann")
	want(t, ann, found, err)
	_, err = users.Get(ctx, "nobody")
	want(t, ErrNotFound, nil, err)
	want(t, ErrConflict, nil, users.Set(ctx, "ann", ann, IfAbsent))
	want(t, ErrConflict, nil, users.Set(ctx, "bob", ann, IfPresent))
	want(t, nil, nil, users.Set(ctx, "bob", person{1}, IfAbsent, TTL(time.Minute)))
	left, err := users.TTL(ctx, "bob")
	want(t, true, left > 50*time.Second && left <= time.Minute, err)
	left, err = users.TTL(ctx, "ann")
	want(t, true, left > 50*time.Minute, err)
	want(t, nil, nil, users.Set(ctx, "bob", person{2}, KeepTTL))
	left, err = users.TTL(ctx, "bob")
	want(t, true, left <= time.Minute, err)

	found, version, err := users.Entry(ctx, "ann")
	want(t, ann, found, err)
	newer, err := users.Replace(ctx, "ann", person{42}, Version(version))
	want(t, true, newer > version, err)
	_, err = users.Replace(ctx, "ann", person{43}, Version(version))
	want(t, ErrConflict, nil, err)
	_, err = users.Replace(ctx, "ann", person{43}, Equals(person{7}))
	want(t, ErrConflict, nil, err)
	_, err = users.Replace(ctx, "ann", person{43}, Equals(person{42}))
	want(t, true, true, err)
	_, err = users.Replace(ctx, "nobody", person{1})
	want(t, ErrConflict, nil, err)

	old, was, err := users.Exchange(ctx, "bob", person{3})
	want(t, []any{person{2}, true}, []any{old, was}, err)
	_, was, err = users.Exchange(ctx, "eve", person{3})
	want(t, false, was, err)
	old, err = users.Pop(ctx, "eve")
	want(t, person{3}, old, err)
	_, err = users.Pop(ctx, "eve")
	want(t, ErrNotFound, nil, err)
	was, err = users.Has(ctx, "eve")
	want(t, false, was, err)
	was, err = users.Expire(ctx, "bob", 0)
	want(t, true, was, err)
	left, err = users.TTL(ctx, "bob")
	want(t, time.Duration(0), left, err)
	was, err = users.Expire(ctx, "eve", time.Minute)
	want(t, false, was, err)
	was, err = users.Touch(ctx, "bob")
	want(t, true, was, err)
	was, err = users.Delete(ctx, "bob")
	want(t, true, was, err)
	was, err = users.Delete(ctx, "bob")
	want(t, false, was, err)
	_, err = users.Delete(ctx, "ann", IfAbsent)
	want(t, true, err != nil && strings.Contains(err.Error(), "DEL has no option"), nil)
	want(t, nil, nil, users.Clear(ctx))
}

func TestNumbers(t *testing.T) {
	ctx := context.Background()
	grid := connect(t, "")
	numbers := MapOf[int64](grid, "go numbers")
	sum, err := numbers.Add(ctx, "n", 1)
	want(t, int64(1), sum, err)
	sum, err = numbers.Add(ctx, "n", -5)
	want(t, int64(-4), sum, err)
	sum, err = numbers.Get(ctx, "n")
	want(t, int64(-4), sum, err)
	float, err := numbers.AddFloat(ctx, "f", 0.5, Initial(1))
	want(t, 1.5, float, err)
	words := MapOf[string](grid, "go numbers")
	want(t, nil, nil, words.Set(ctx, "w", "word"))
	_, err = numbers.Add(ctx, "w", 1)
	want(t, ErrRefused, nil, err)
	_, err = numbers.Get(ctx, "w")
	want(t, ErrCodec, nil, err)
	size, err := words.Append(ctx, "w", []byte("s"))
	want(t, int64(5), size, err)

	sums := make([]int64, 500) // Each goroutine counts once, and none twice
	var all sync.WaitGroup
	for at := range sums {
		all.Add(1)
		go func() {
			defer all.Done()
			sums[at], _ = numbers.Add(ctx, "sum", 1)
		}()
	}
	all.Wait()
	slices.Sort(sums)
	want(t, []int64{1, 500}, []int64{sums[0], sums[499]}, nil)
	want(t, 500, len(slices.Compact(sums)), nil)
	want(t, nil, nil, words.Clear(ctx))
}

func TestMany(t *testing.T) {
	ctx := context.Background()
	words := MapOf[string](connect(t, ""), "go many")
	values := map[string]string{"\xff{": "odd"}
	for number := range 3000 {
		values[fmt.Sprint("key ", number)] = fmt.Sprint(number)
	}
	want(t, nil, nil, words.SetMany(ctx, values, TTL(time.Hour)))
	keys := []string{"nobody"}
	for key, err := range words.Keys(ctx, "") {
		want(t, true, true, err)
		keys = append(keys, key)
	}
	found, err := words.GetMany(ctx, keys...)
	want(t, values, found, err)
	found = map[string]string{}
	for entry, err := range words.All(ctx, "key 1*") {
		want(t, true, true, err)
		found[entry.Key] = entry.Value
	}
	want(t, 1111, len(found), nil)
	count, err := words.DeleteMany(ctx, "key 1", "key 2", "nobody")
	want(t, 2, count, err)
	size, err := words.Size(ctx)
	want(t, int64(2999), size, err)
	want(t, nil, nil, words.Clear(ctx))
	size, err = words.Size(ctx)
	want(t, int64(0), size, err)
}

func TestLarge(t *testing.T) {
	ctx := context.Background()
	large := MapOf[[]byte](connect(t, ""), "go large")
	values := map[string][]byte{"largest": bytes.Repeat([]byte{7}, 20<<20), "empty": {}}
	for at := range 6 {
		values[fmt.Sprint(at)] = bytes.Repeat([]byte{byte(at)}, 1<<20)
	}
	want(t, nil, nil, large.SetMany(ctx, values))
	keys := []string{}
	for key := range values {
		keys = append(keys, key)
	}
	found, err := large.GetMany(ctx, keys...)
	if err != nil || !reflect.DeepEqual(found, values) {
		t.Errorf("other values than were stored: %v", err)
	}
	want(t, ErrRefused, nil, large.Set(ctx, "x", make([]byte, 100<<20)))
	want(t, ErrRefused, nil, large.Set(ctx, strings.Repeat("k", 70000), nil))
	want(t, nil, nil, large.Clear(ctx))
}

func TestLocks(t *testing.T) {
	ctx := context.Background()
	grid, other := connect(t, ""), connect(t, "")
	words := MapOf[string](grid, "go locked")
	lock, err := grid.Lock(ctx, "go job", Lease(20*time.Second))
	want(t, true, lock != nil, err)
	_, err = other.Lock(ctx, "go job", Wait(0))
	want(t, ErrLocked, nil, err)
	_, err = other.Lock(ctx, "go job", Wait(20*time.Millisecond))
	want(t, ErrLocked, nil, err)
	short, cancel := context.WithTimeout(ctx, 20*time.Millisecond)
	defer cancel()
	_, err = other.Lock(short, "go job")
	want(t, ErrTimeout, nil, err)
	want(t, context.DeadlineExceeded, nil, err)
	want(t, nil, nil, lock.Renew(ctx))
	former := lock.Token()
	want(t, nil, nil, words.Set(ctx, "x", "1", Fence(former)))
	want(t, nil, nil, lock.Release(ctx))
	want(t, ErrLockLost, nil, lock.Release(ctx))
	lock, err = other.Lock(ctx, "go job") // What was given up above is free again
	want(t, true, lock != nil, err)
	want(t, nil, nil, words.Set(ctx, "x", "2", Fence(lock.Token())))
	want(t, ErrFenced, nil, words.Set(ctx, "x", "3", Fence(former)))
	want(t, ErrConflict, nil, words.Set(ctx, "x", "3", Fence(former)))
	want(t, nil, nil, lock.Release(ctx))
	want(t, nil, nil, words.Clear(ctx))
}

func TestMessages(t *testing.T) {
	ctx := context.Background()
	grid := connect(t, "?codec=json")
	messages, err := grid.Subscribe(ctx, "go.*", "go weather")
	if err != nil {
		t.Fatal(err)
	}
	count, err := grid.Publish(ctx, "go.today", person{1})
	want(t, int64(1), count, err)
	_, err = grid.Publish(ctx, "others", "?")
	want(t, true, true, err)
	_, err = grid.Publish(ctx, "go weather", "rain")
	want(t, true, true, err)
	message, err := messages.Next(ctx)
	want(t, "go.today", message.Channel, err)
	found := person{}
	want(t, nil, nil, message.Decode(&found))
	want(t, person{1}, found, nil)
	for message = range messages.All(ctx) {
		break
	}
	want(t, `go weather "rain"`, message.Channel+" "+string(message.Data), nil)
	want(t, nil, nil, messages.Close())
	_, err = messages.Next(ctx)
	want(t, ErrClosed, nil, err)
	_, err = grid.Subscribe(ctx)
	want(t, true, err != nil, nil)
}

// A busy program keeps its messages up to a limit, and Lost counts the rest exactly although no later message follows.
func TestSlowReader(t *testing.T) {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	grid := connect(t, "")
	messages, err := grid.Subscribe(ctx, "go many")
	if err != nil {
		t.Fatal(err)
	}
	messages.mutex.Lock()
	messages.room = 100 * Message{Channel: "go many", Data: []byte("one")}.size()
	messages.mutex.Unlock()
	for range 150 {
		_, err = grid.Publish(ctx, "go many", "one")
		want(t, nil, nil, err)
	}
	for messages.Lost() < 50 && ctx.Err() == nil {
		runtime.Gosched()
	}
	for range 100 {
		_, err = messages.Next(ctx)
	}
	want(t, uint64(50), messages.Lost(), err)
	grid.Publish(ctx, "go many", "later")
	message, err := messages.Next(ctx)
	want(t, "later", string(message.Data), err)
}

func TestNear(t *testing.T) {
	ctx := context.Background()
	grid, other := connect(t, ""), connect(t, "")
	near, far := MapOf[[]byte](grid, "go near", Near(time.Minute)), MapOf[string](other, "go near")
	want(t, nil, nil, far.Set(ctx, "x", "1"))
	value, err := near.Get(ctx, "x")
	want(t, []byte("1"), value, err)
	value[0] = '?'
	value, err = near.Get(ctx, "x")
	want(t, []byte("1"), value, err)
	grid.near.mutex.Lock()
	want(t, 1, len(grid.near.copies), nil)
	grid.near.mutex.Unlock()
	want(t, nil, nil, far.Set(ctx, "x", "2"))
	for end := time.Now().Add(10 * time.Second); string(value) != "2" && time.Now().Before(end); {
		value, err = near.Get(ctx, "x")
	}
	want(t, []byte("2"), value, err)
	want(t, nil, nil, near.Set(ctx, "x", []byte("3")))
	value, err = near.Get(ctx, "x")
	want(t, []byte("3"), value, err)
	want(t, nil, nil, near.Clear(ctx))
	_, err = near.Get(ctx, "x")
	want(t, ErrNotFound, nil, err)
}

func TestContexts(t *testing.T) {
	grid := connect(t, "")
	words := MapOf[string](grid, "go contexts")
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	_, err := words.Get(ctx, "x")
	want(t, context.Canceled, nil, err)
	want(t, ErrTimeout, nil, err)
	reply, err := grid.Request(context.Background(), "PUT", Record{Map: "go contexts", Key: "x", Value: "1",
		Options: map[string]any{"px": 10000}})
	want(t, StatusOK, reply.Status, err)
	want(t, nil, nil, words.Clear(context.Background()))
}

func TestClosing(t *testing.T) {
	before := runtime.NumGoroutine()
	grid, other := connect(t, ""), connect(t, "")
	lock, err := grid.Lock(context.Background(), "go closing")
	want(t, true, lock != nil, err)
	waits := make(chan error)
	go func() {
		_, err := other.Lock(context.Background(), "go closing", Lease(time.Second))
		waits <- err
	}()
	_, err = MapOf[string](other, "x").Get(context.Background(), "x")
	want(t, ErrNotFound, nil, err)
	want(t, nil, nil, other.Close())
	want(t, ErrClosed, nil, <-waits)
	want(t, nil, nil, lock.Release(context.Background()))
	want(t, nil, nil, grid.Close())
	want(t, nil, nil, grid.Close())
	_, err = grid.Subscribe(context.Background(), "x")
	want(t, ErrClosed, nil, err)
	_, err = MapOf[string](grid, "x").Get(context.Background(), "x")
	want(t, ErrClosed, nil, err)
	for end := time.Now().Add(5 * time.Second); runtime.NumGoroutine() > before && time.Now().Before(end); {
		runtime.Gosched()
	}
	want(t, true, runtime.NumGoroutine() <= before, nil)
}

func TestBadServers(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			conn.Write([]byte("-ERR unknown command\r\n"))
			conn.Close()
		}
	}()
	url := "zgrid://" + listener.Addr().String() + "/?timeout=0.3"
	_, err = Connect(context.Background(), url)
	want(t, ErrUnavailable, nil, err)
	want(t, true, strings.Contains(err.Error(), "not a zgrid server: it sent"), nil)
	silent, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close() // It has a port of its own, and does not listen
	_, err = Connect(context.Background(), "zgrid://"+silent.LocalAddr().String()+"/?timeout=0.3")
	want(t, ErrUnavailable, nil, err)
	want(t, true, strings.Contains(err.Error(), "refused"), nil)
	listener.Close()
	for url, reason := range map[string]string{"127.0.0.1/?codec=yaml": "yaml", "127.0.0.1/?timeout=0": "timeout",
		"127.0.0.1:x": "server 1 in the URL"} {
		_, err = Connect(context.Background(), url)
		want(t, true, err != nil && strings.Contains(err.Error(), reason), nil)
		want(t, ErrURL, nil, err)
	}
	_, err = Connect(context.Background(), "redis://127.0.0.1/")
	want(t, true, strings.Contains(err.Error(), "must begin with zgrid://"), nil)
}

// One goroutine that calls alone reads the answers itself: it must notice that they will not come.
func TestAlone(t *testing.T) {
	ctx := context.Background()
	grid := connect(t, "")
	numbers := MapOf[int64](grid, "go alone")
	s := grid.sockets
	led := false
	for turn := range int64(300) {
		if turn%30 == 29 {
			s.mutex.Lock()
			for _, link := range s.machine.links {
				if link.transport != nil && link.transport.conn != nil {
					led = led || link.transport.free
					link.transport.conn.Close()
				}
			}
			s.mutex.Unlock()
		}
		sum, err := numbers.Add(ctx, "n", 1)
		want(t, turn+1, sum, err)
	}
	want(t, true, led, nil)
	want(t, nil, nil, numbers.Clear(ctx))
}
