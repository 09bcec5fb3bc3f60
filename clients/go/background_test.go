// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestRetryPauses(t *testing.T) {
	r := &retrier{sockets: newSockets(nil, time.Second, &safety{}), subject: "this test expects it"}
	defer r.sockets.close()
	denied := &Error{Status: StatusDenied, kind: ErrRefused}
	want(t, 300*time.Millisecond, r.failed(denied, 3*time.Second), nil)
	for _, seconds := range []time.Duration{1, 2, 4, 4} {
		want(t, seconds, r.failed(denied, 0)/time.Second, nil)
	}
	want(t, time.Second, r.failed(&Error{Status: StatusNoMem, kind: ErrFull}, 0), nil)
	want(t, []reason{{rejection, StatusDenied}, {obstacle, StatusNoMem}}, r.reported, nil)
}

func TestTableOutlivesGoexit(t *testing.T) {
	ctx, m := patiently(t), MapOf[int](connect(t, ""), "go table exit")
	want(t, nil, nil, m.Set(ctx, "k", 1))
	want(t, nil, nil, must(m.Follow("", func(TableChange[int]) { runtime.Goexit() })).WaitSynced(ctx))
}

func TestRenewalsPassANewValue(t *testing.T) {
	t.Parallel()
	ctx, grid := patiently(t), connect(t, "?timeout=60")
	kept := mustKeep(t, MapOf[int](grid, "go stuck"), "k", 1, TTL(3*time.Second))
	s, stored := grid.sockets, make(chan error)
	s.mutex.Lock()
	s.machine.later[slotOf("k")] = &lane{due: never - 1} // The program's requests for this key now wait
	s.mutex.Unlock()
	go func() { stored <- kept.Set(ctx, 2) }()
	expiry := time.Now().Add(5 * time.Second)
	eventually(t, func() bool { return kept.keeper.health.timeLeft() > max(0, time.Until(expiry)) })
	s.mutex.Lock()
	s.machine.later[slotOf("k")].due, s.machine.laterAt = 0, 0
	s.act()
	s.mutex.Unlock()
	want(t, nil, nil, receive(t, stored))
}

func TestCloseLetsBulkCallFinish(t *testing.T) {
	ctx, grid, m := patiently(t), connect(t, "?timeout=60"), MapOf[int](connect(t, ""), "go bulk")
	rows, stored := map[string]int{}, make(chan error)
	for number := range 2*bulkPart + 1 {
		rows[fmt.Sprint(number)] = number
	}
	go func() { stored <- MapOf[int](grid, m.name).SetMany(ctx, rows) }()
	eventually(t, func() bool { return must(m.Size(ctx)) > 0 })
	grid.Close()
	want(t, nil, nil, receive(t, stored))
	want(t, int64(len(rows)), must(m.Size(ctx)), m.Clear(ctx))
}

func TestCredentialsChange(t *testing.T) {
	t.Parallel()
	ctx, directory, program := patiently(t), t.TempDir()+"/", os.Getenv("ZGRIDD")
	if server(t); program == "" {
		t.Skip("no server program is named")
	}
	keys := func(words ...string) {
		tool := filepath.Join(filepath.Dir(program), "zgrid")
		must(exec.Command(tool, slices.Concat([]string{"keys"}, words, []string{"--members", "127.0.0.1"})...).Output())
	}
	install := func(from, to string) {
		want(t, nil, nil, os.WriteFile(directory+to, must(os.ReadFile(directory+from)), 0o600))
	}
	for _, name := range []string{directory + "old", directory + "new"} {
		keys("new", name, "--key", t.TempDir()+"/admin.key")
		keys("user", "app", "admin", "read,write:*", "--dir", name, "--key", name+".key")
	}
	if !isRegularFile(directory + "old/tls.crt") {
		t.Skip("zgrid was built without TLS")
	}
	url, stop := startServer(t, program, "tcp://127.0.0.1:0", "--set", "node.keys="+directory+"old")
	install("old.key", "app.key")
	grid := must(ConnectWith(ctx, url, ConnectOptions{KeyFile: directory + "app.key", Lazy: true}))
	defer grid.Close()
	kept := must(MapOf[int](grid, "m").Keep("me", 1))
	eventually(t, func() bool { return strings.Contains(fmt.Sprint(kept.WaitUp(briefly(t))), "certificate") })
	install("old/tls.crt", "tls.crt")
	want(t, nil, nil, kept.WaitUp(ctx))

	news := must(grid.Subscribe(ctx, "news"))
	install("new/tls.crt", "tls.crt")
	install("new.key", "app.key")
	stop()
	startServer(t, program, url, "--set", "node.keys="+directory+"new")
	eventually(t, func() bool { count, _ := grid.Publish(ctx, "news", "back"); return count > 0 })
	want(t, "back", string(must(news.Next(ctx)).Data), nil)
	eventually(t, func() bool { return must(MapOf[int](grid, "m").Has(ctx, "me")) })
}
