// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"errors"
	"os"
	"strings"
	"testing"
	"time"
)

// eventually waits until a condition holds.
func eventually(t *testing.T, condition func() bool) {
	t.Helper()
	for ctx := patiently(t); !condition(); {
		if pause(ctx, 10*time.Millisecond) != nil {
			t.Fatal("the condition never held")
		}
	}
}

func startCluster(t *testing.T, name, endpoint string) (url string, stop func()) {
	return startServer(t, os.Getenv("ZGRIDD"), endpoint, "--peer", "tcp://127.0.0.1:0", "--set", "cluster.name="+name,
		"--set", "cluster.partitions=7")
}

func connectTo(t *testing.T, url string) *Grid {
	grid := must(Connect(patiently(t), url))
	t.Cleanup(func() { grid.Close() })
	return grid
}

func TestClientStaysWithItsCluster(t *testing.T) {
	url, stop := startCluster(t, "orders", "tcp://127.0.0.1:0")
	ctx, grid := patiently(t), connectTo(t, url)
	m := MapOf[int](grid, "m")
	want(t, nil, nil, m.Set(ctx, "k", 1))
	watch := must(m.Watch(ctx))
	must(grid.Subscribe(ctx, "news"))
	stop()

	_, stop = startCluster(t, "staging", url)
	staging := connectTo(t, url+"?cluster=staging")
	want(t, nil, nil, MapOf[int](staging, "m").Set(ctx, "k", 2))
	for _, err := range []error{errorOf(m.Get(ctx, "k")), m.Set(ctx, "k", 3), m.Clear(ctx), errorOf(watch.Next(ctx)),
		errorOf(grid.Publish(ctx, "news", "")), errorOf(m.Queue("q").Take(ctx)), errorOf(grid.Election(ctx, "e")),
		errorOf(Connect(ctx, url+"?cluster=orders")), errorOf(ConnectWith(ctx, url, ConnectOptions{Cluster: "orders"})),
		grid.sockets.checkMember(ctx, url)} {
		want(t, ErrClusterMismatch, nil, err)
		want(t, true, strings.Contains(err.Error(), `"staging", but this client expects cluster "orders"`), nil)
	}
	want(t, []any{2, int64(0)}, []any{must(MapOf[int](staging, "m").Get(ctx, "k")), must(staging.Publish(ctx, "news", ""))}, nil)
	stop()

	startCluster(t, "orders", url)
	eventually(t, func() bool { return !errors.Is(m.Set(ctx, "k", 4), ErrClusterMismatch) })
	want(t, 4, must(m.Get(ctx, "k")), grid.sockets.checkMember(ctx, url))
	eventually(t, func() bool { return must(grid.Publish(ctx, "news", "")) == 1 })
}

func TestPrimaryIsVerifiedBeforeUse(t *testing.T) {
	const router, primary = "tcp://a:3320", "tcp://a:4000"
	for _, one := range []struct{ id, name, target string }{{"c1", "orders", primary}, {"c1", "renamed", primary},
		{"c2", "staging", router}, {"c2", "", router}, {"silent", "", router}} {
		m := newMachine([]string{router}, 5000)
		m.cluster = clusterIdentity{id: "c1", name: "orders", named: true}
		m.router, m.owners, m.learnedAt, m.window = m.link(router), []*link{m.link(primary)}, 0, 100
		m.router.state, m.router.verified = open, true
		p := &player{machine: m, ids: map[string]any{}, requests: map[*request]string{}, did: map[string][]any{}}
		p.ask("get", []any{"GET", "m", "k"}, 0)
		want(t, nil, nil, errors.Join(p.expect(map[string]any{"connect": []any{primary}}), p.step(step{Open: primary}),
			p.expect(map[string]any{"send": []any{[]any{primary, []any{"$h", "HELLO"}}}})))
		if one.id == "silent" {
			p.wait(silence)
		} else {
			p.reply(primary, [][]any{{"$h", 0, map[string]any{"cluster": one.id, "cluster_name": one.name, "level": levelMin,
				"window": []any{9, 999}}}}, false)
			p.pump()
		}
		want(t, []any{flying, one.target}, []any{m.open.first.state, m.open.first.link.endpoint}, nil)
	}
}
