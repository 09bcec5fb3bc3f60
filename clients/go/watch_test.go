// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"
)

// startServer runs a standalone server without persistence until stop is called or the test ends.
func startServer(t *testing.T, program, endpoint string, flags ...string) (url string, stop func()) {
	url, stop, _ = startProcess(t, program, endpoint, flags...)
	return url, stop
}

func startProcess(t *testing.T, program, endpoint string, flags ...string) (url string, stop func(), process *os.Process) {
	if server(t); program == "" {
		t.Skip("no server program is named")
	}
	command := exec.Command(program, append(flags, "--client", endpoint, "--set", "storage.actors=1")...)
	command.Env = append(os.Environ(), "ZGRID_STORAGE_PATH=") // A restart at the same port must start empty.
	output := must(command.StdoutPipe())
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	stop = func() {
		command.Process.Kill()
		command.Wait()
	}
	t.Cleanup(stop)
	return regexp.MustCompile(`client=(\S+)`).FindStringSubmatch(must(bufio.NewReader(output).ReadString('\n')))[1], stop, command.Process
}

func TestSnapshotLoopEnds(t *testing.T) {
	ctx, m, entries := patiently(t), MapOf[int](connect(t, ""), "go snapshot"), map[string]int{}
	for number := range 9000 {
		entries[fmt.Sprint(number)] = number
	}
	want(t, nil, nil, m.SetMany(ctx, entries))
	for prefix, wanted := range map[Prefix]int{"none": 0, "4711": 1, "": len(entries)} {
		watch, count, longest := must(m.Watch(ctx, prefix, Snapshot)), 0, 0
		for ; watch.InSnapshot(); count++ {
			must(watch.Next(ctx))
			longest = max(longest, len(watch.Cursor()))
		}
		want(t, wanted, count, watch.Close())
		if longest >= 8192 {
			t.Errorf("a cursor has %d bytes", longest)
		}
	}
	want(t, nil, nil, m.Clear(ctx))
}

func TestSnapshotEndsWithEmptyReply(t *testing.T) {
	f, entry := feed{cursor: "c1"}, []any{"put", "k", "v", 1, -1, ".x"}
	err := f.accept(&request{value: []any{"c2", []any{entry}, map[string]any{"snapshot": true}}})
	want(t, []any{false, "c1", "c2"}, []any{f.ready(), f.cursor, f.end()}, err)
	err = f.accept(&request{value: []any{"c3", []any{}, nil}})
	want(t, []any{true, true, "c1"}, []any{f.ready(), f.inSnapshot, f.cursor}, err)
	want(t, entry, f.take(), nil)
	want(t, []any{false, "c3"}, []any{f.inSnapshot, f.cursor}, nil)
}

func TestServerRestart(t *testing.T) {
	ctx := patiently(t)
	url, stop := startServer(t, os.Getenv("ZGRIDD"), "tcp://127.0.0.1:0")
	grid := must(Connect(ctx, url))
	defer grid.Close()
	m := MapOf[string](grid, "m")
	observer, watch := must(grid.Observe(ctx, "e")), must(m.Watch(ctx))
	want(t, Leader{}, must(observer.Next(ctx)), nil)
	stop()
	begin := time.Now()
	want(t, context.DeadlineExceeded, nil, grid.Transact(briefly(t), func(tx *Tx) error { return errorOf(m.In(tx).Get("k")) }))
	want(t, context.DeadlineExceeded, nil, errorOf(m.GetOrLoad(briefly(t), "k", constant("v"))))
	want(t, true, time.Since(begin) < grid.timeout, nil)

	startServer(t, os.Getenv("ZGRIDD"), url)
	must(grid.Election(ctx, "e", Identity("new")))
	want(t, "new", must(observer.Next(ctx)).Identity, nil)
	_, err := watch.Next(ctx)
	want(t, ErrCursorExpired, nil, err)
	want(t, ErrInvalidCursor, nil, err)
}

func TestWatchNamesUndecodableKey(t *testing.T) {
	ctx, m := patiently(t), MapOf[int](connect(t, ""), "go undecodable")
	watch := must(m.Watch(ctx))
	defer watch.Close()
	want(t, nil, nil, MapOf[string](m.grid, m.name).Set(ctx, "db.port", "not a number"))
	change, err := watch.Next(ctx)
	want(t, ErrCodec, nil, err)
	want(t, []any{"db.port", true}, []any{change.Key, strings.Contains(fmt.Sprint(err), `"db.port"`)}, m.Clear(ctx))
}
