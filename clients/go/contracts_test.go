// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

func TestEndedContextSendsNothing(t *testing.T) {
	ctx, grid := context.Background(), connect(t, "")
	words := MapOf[string](grid, "go ended", Near(time.Minute))
	want(t, nil, nil, words.Set(ctx, "cached", "1"))
	words.Get(ctx, "cached")
	canceled, cancel := context.WithCancel(ctx)
	cancel()
	expired, cancel := context.WithDeadline(ctx, time.Now())
	defer cancel()
	for _, ended := range []context.Context{canceled, expired} {
		errs := []error{words.Set(ended, "a", "1"), words.SetMany(ended, map[string]string{"b": "1"}), words.Clear(ended),
			errorOf(words.Get(ended, "cached")), errorOf(grid.Lock(ended, "go ended")), errorOf(grid.Subscribe(ended, "x")),
			errorOf(grid.Request(ended, "PUT", Record{Map: "go ended", Key: "c", Value: "1"}))}
		for at, err := range errs {
			if !errors.Is(err, ended.Err()) || errors.Is(err, ErrMaybe) {
				t.Errorf("call %d: %v", at, err)
			}
		}
	}
	size, err := words.Size(ctx)
	want(t, int64(1), size, err)
	found, err := words.GetMany(ctx)
	want(t, map[string]string{}, found, err)
	want(t, nil, nil, words.Clear(ctx))
}

func errorOf[T any](_ T, err error) error {
	return err
}

func TestValuesReadBack(t *testing.T) {
	ctx, grid := context.Background(), connect(t, "")
	for _, codec := range []Codec{auto, JSON, Gob, Text} {
		anything := MapOf[any](grid, "go values", With(codec))
		for _, value := range []any{nil, "word", "123", "null", `"quoted"`, "", 1.5, true} {
			if _, text := value.(string); codec.Name() == "text" && !text {
				want(t, ErrCodec, nil, anything.Set(ctx, "x", value))
				continue
			}
			want(t, nil, nil, anything.Set(ctx, "x", value))
			found, err := anything.Get(ctx, "x")
			want(t, value, found, err)
		}
	}
	want(t, nil, nil, MapOf[any](grid, "go values", With(Gob)).Set(ctx, "x", "typed"))
	word, err := MapOf[string](grid, "go values", With(Gob)).Get(ctx, "x")
	want(t, "typed", word, err)
	want(t, ErrCodec, nil, MapOf[*person](grid, "go values", With(Gob)).Set(ctx, "x", nil))
	people := MapOf[*person](grid, "go values")
	want(t, nil, nil, people.Set(ctx, "", nil))
	nobody, err := people.Pop(ctx, "")
	want(t, (*person)(nil), nobody, err)
	want(t, nil, nil, people.Clear(ctx))
}

func TestLockMisuse(t *testing.T) {
	ctx, grid := context.Background(), connect(t, "")
	words := MapOf[string](grid, "go misuse", Near(time.Minute))
	former, err := grid.Lock(ctx, "go misuse", Lease(time.Hour))
	want(t, nil, nil, err)
	stale := words.WithFence(former.Token())
	want(t, nil, nil, stale.Set(ctx, "x", "1"))
	var released atomic.Int32
	var all sync.WaitGroup
	for range 8 {
		all.Add(1)
		go func() {
			defer all.Done()
			if err := former.Release(ctx); err == nil {
				released.Add(1)
			} else {
				want(t, ErrLockLost, nil, err)
			}
		}()
	}
	all.Wait()
	want(t, int32(1), released.Load(), nil)
	for _, lock := range []*Lock{former, nil, {}} {
		want(t, ErrLockLost, nil, words.Set(ctx, "new", "1", Fence(lock.Token())))
		want(t, ErrLockLost, nil, errorOf(words.WithFence(lock.Token()).Get(ctx, "x")))
		want(t, ErrLockLost, nil, lock.Renew(ctx))
		want(t, ErrLockLost, nil, lock.Release(ctx))
	}

	lock, err := grid.Lock(ctx, "go misuse", Lease(time.Hour))
	want(t, nil, nil, err)
	words.Get(ctx, "x") // The fenced read must not be served from this copy
	found, err := words.WithFence(lock.Token()).Get(ctx, "x")
	want(t, "1", found, err)
	want(t, ErrFenced, nil, stale.Set(ctx, "x", "2"))
	want(t, ErrFenced, nil, errorOf(stale.GetMany(ctx, "x")))
	want(t, ErrFenced, nil, errorOf(stale.DeleteMany(ctx, "x")))
	canceled, cancel := context.WithCancel(ctx)
	cancel()
	lock.Release(canceled)
	lock, err = grid.Lock(ctx, "go misuse", Wait(20*time.Second))
	want(t, nil, nil, errors.Join(err, lock.Release(ctx), words.Clear(ctx)))
}

// relay forwards connections to an endpoint, and returns its own. edit gets whatever the server sends.
func relay(t *testing.T, endpoint string, accepted chan<- net.Conn, edit func([]byte) []byte) string {
	host, _, _ := net.SplitHostPort(addressOf(endpoint))
	listener, err := net.Listen("tcp", host+":0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	go func() {
		for near, err := listener.Accept(); err == nil; near, err = listener.Accept() {
			far, err := net.Dial("tcp", addressOf(endpoint))
			if err != nil {
				return
			}
			accepted <- near
			go func() {
				io.Copy(far, near)
				far.Close()
			}()
			go func() {
				data := make([]byte, readSize)
				for size, err := far.Read(data); err == nil; size, err = far.Read(data) {
					near.Write(edit(data[:size]))
				}
			}()
		}
	}()
	return "tcp://" + listener.Addr().String()
}

// subscribeThroughRelay returns a subscription, and a function that breaks its connection. edit gets what the server sends.
func subscribeThroughRelay(ctx context.Context, t *testing.T, channel string, edit func([]byte) []byte) (*Subscription, func()) {
	routes, err := connect(t, "").Request(ctx, "ROUTES", Record{})
	want(t, nil, nil, err)
	subscribers, relays := make(chan net.Conn, 100), map[string]string{}
	for _, end := range endpointsOf(routes.Value.(map[string]any)["pubsub"]) {
		relays[end] = relay(t, end, subscribers, edit)
		if len(relays[end]) != len(end) {
			t.Skip("the relay's endpoint does not fit into the routes")
		}
	}
	grid, err := Connect(ctx, relay(t, server(t), make(chan net.Conn, 100), func(data []byte) []byte {
		for end, other := range relays {
			data = bytes.ReplaceAll(data, []byte(end), []byte(other))
		}
		return data
	}))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { grid.Close() })
	messages, err := grid.Subscribe(ctx, channel)
	if err != nil {
		t.Fatal(err)
	}
	return messages, func() {
		for len(subscribers) > 0 {
			(<-subscribers).Close()
		}
	}
}

// A connection that has delivered messages leaves a gap when it breaks, even if it was never confirmed.
func TestUnconfirmedConnectionLeavesGap(t *testing.T) {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	var withhold atomic.Bool
	token := regexp.MustCompile(`s([0-9a-f]{16}\x00)`)
	messages, disconnect := subscribeThroughRelay(ctx, t, "go unconfirmed", func(data []byte) []byte {
		if withhold.Load() {
			return token.ReplaceAll(data, []byte("x$1"))
		}
		return data
	})
	withhold.Store(true)
	disconnect()
	for ctx.Err() == nil && errorOf(messages.Next(briefly(t))) != nil {
		must(messages.grid.Publish(ctx, "go unconfirmed", "1"))
	}
	want(t, uint64(1), messages.Lost(), nil)
	disconnect()
	for messages.Lost() == 1 && ctx.Err() == nil {
		runtime.Gosched()
	}
	want(t, uint64(2), messages.Lost(), nil)
}

// The subscriber's round trip takes longer than it waits before it asks for another confirmation.
func TestDistantSubscriberReportsReconnection(t *testing.T) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	messages, disconnect := subscribeThroughRelay(ctx, t, "go distant", func(data []byte) []byte {
		time.Sleep(600 * time.Millisecond)
		return data
	})
	want(t, uint64(0), messages.Lost(), nil)
	disconnect()
	for messages.Lost() == 0 && ctx.Err() == nil {
		runtime.Gosched()
	}
	want(t, uint64(1), messages.Lost(), nil)
}

func TestRaceKeepsSlowAttempts(t *testing.T) {
	second, started := make(chan struct{}), 0
	winner, err := race(context.Background(), time.Millisecond, func() attempt[io.Closer] {
		switch started++; started {
		case 1: // Distant
			return func(ctx context.Context) (io.Closer, error) {
				<-second
				return io.NopCloser(nil), ctx.Err()
			}
		case 2: // Dead
			return func(ctx context.Context) (io.Closer, error) {
				close(second)
				<-ctx.Done()
				return nil, ctx.Err()
			}
		}
		return nil
	})
	want(t, true, winner != nil, err)
}

func TestKeyFiles(t *testing.T) {
	secret, dir := strings.Repeat("5e", 32), t.TempDir()
	key, damaged, ca := filepath.Join(dir, "app.key"), filepath.Join(dir, "bad.key"), filepath.Join(dir, "tls.crt")
	want(t, nil, nil, errors.Join(os.WriteFile(damaged, []byte("user app\n"+secret+"\n"), 0o600), os.WriteFile(ca, nil, 0o600),
		os.WriteFile(key, []byte("\uFEFFuser app\r\nsecret "+secret+"\r\nserver 00\r\nendpoints tcp://k:1\r\n"), 0o600)))
	t.Setenv("ZGRID_SERVER", "")
	t.Setenv("ZGRID_KEY", key)
	for url, wanted := range map[string][]string{"": {"tcp://k:1", "app", ca}, "zgrid://a": {"tcp://a:3320", "", ""},
		"zgrids://a/?ca=other": {"tcp://a:3320", "app", "other"}, "zgrids://ann:pw@a": {"tcp://a:3320", "ann", ""},
		"a?key=" + key: {"tcp://a:3320", "app", ca}} {
		endpoints, options, err := settingsOf(url, ConnectOptions{})
		want(t, wanted, append(endpoints, options["user"], options["ca"]), err)
	}
	for _, file := range []string{damaged, secret} {
		_, _, err := settingsOf("", ConnectOptions{KeyFile: file})
		want(t, true, err != nil && !strings.Contains(err.Error(), secret), nil)
	}
	grid := &Grid{sockets: newSockets(nil, time.Second, must(safetyOf(map[string]string{"tls": "true", "user": "app", "password": secret})))}
	defer grid.Close()
	for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%q"} {
		want(t, false, strings.Contains(fmt.Sprintf(verb, []any{grid, MapOf[int](grid, "m")})+fmt.Sprintf(verb, grid), secret), nil)
	}
}
