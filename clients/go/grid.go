// SPDX-License-Identifier: MPL-2.0

// Package zgrid is a client of zgrid, a distributed in-memory map. It goes to the owner of each key, tries again while
// a member of the cluster fails, and counts every write once. All handles may be used by many goroutines.
//
// A call ends with its context, and sends nothing if that has already ended. Without a deadline there, it ends after
// the timeout of the URL: 5 seconds.
package zgrid

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Grid is a cluster.
type Grid struct {
	sockets *sockets
	codec   Codec
	timeout time.Duration
	near    near
	loads   sync.Map // The loads in progress, from loadKey to *sharedLoad
	// configured are the endpoints that the program has named.
	configured []string
}

// Connect returns when a server has answered, or with the reason why none does.
//
// url: zgrid://host,host:port/?codec=json&timeout=2, or zgrids://user:secret@host/?ca=tls.crt or
// zgrids:///?key=app.key for an encrypted connection. "" stands for the variable ZGRID_SERVER, the servers in the key file
// ZGRID_KEY, or this machine. The context limits only this call.
func Connect(ctx context.Context, url string) (*Grid, error) {
	return ConnectWith(ctx, url, ConnectOptions{})
}

// ConnectWith is like Connect, with options that override those in the URL.
func ConnectWith(ctx context.Context, url string, files ConnectOptions) (*Grid, error) {
	endpoints, options, err := settingsOf(url, files)
	if err != nil {
		return nil, fmt.Errorf("zgrid: %w", err)
	}
	g := &Grid{codec: auto, timeout: 5 * time.Second, configured: endpoints}
	if name := options["codec"]; name != "" {
		if g.codec, err = codecNamed(name); err != nil {
			return nil, fmt.Errorf("zgrid: %w: %w", ErrURL, err)
		}
	}
	if text := options["timeout"]; text != "" {
		seconds, _ := strconv.ParseFloat(text, 64)
		g.timeout = max(time.Millisecond, time.Duration(seconds*float64(time.Second)))
	}
	safety, err := safetyOf(options)
	if err != nil {
		return nil, fmt.Errorf("zgrid: %w", err)
	}
	g.sockets = newSockets(endpoints, g.timeout, safety)
	g.sockets.machine.onInvalidate, g.sockets.machine.onDone = g.near.invalidated, g.near.done
	if name := options["cluster"]; name != "" {
		g.sockets.machine.cluster = clusterIdentity{name: name, named: true, stated: true}
	}
	if files.Lazy {
		return g, nil
	}
	if _, err := g.call(ctx, read, "PING"); err != nil {
		g.Close()
		return nil, err
	}
	return g, nil
}

// Close gives the requests in progress up to the client's timeout to finish. It then releases locks and jobs with
// AutoRenew, resigns leaderships, removes kept entries and closes the connections. New calls, and calls that wait for a
// job, a lock or a change, return ErrClosed. Other locks and jobs stay held until their leases end.
func (g *Grid) Close() error {
	g.sockets.close()
	return nil
}

// withTimeout gives a context the client's timeout, unless it has a deadline.
func (g *Grid) withTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, limited := ctx.Deadline(); limited {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, g.timeout)
}

// call executes an operation without a key.
func (g *Grid) call(ctx context.Context, kind kind, elements ...any) (*request, error) {
	r, err := newRequest(kind, -1, elements...)
	if err == nil {
		err = g.sockets.run(ctx, r)
	}
	if err != nil {
		return nil, err
	}
	table := ""
	if len(elements) > 1 {
		table = textOf(elements[1])
	}
	return r, check(r, textOf(elements[0]), table, "")
}

// Record is what Request sends.
type Record struct {
	Map     string
	Key     string // "": none
	Value   any    // nil, bool, int, int64, uint64, float64, string, []byte, []any or map[string]any
	Options map[string]any
}

// Reply is what a server has answered.
type Reply struct {
	Status  Status
	Value   any // nil, bool, int64, uint64, float64, string, []byte, []any or map[string]any
	Version uint64
	Meta    map[string]any
}

var (
	wholeOps = strings.Fields(`SCAN SIZE DESTROY HELLO ROUTES PING STATS CLUSTER ADMIN PUBLISH CHANNELS NUMSUB NUMPAT TRANSACT`)
	readOps  = strings.Fields(`GET EXISTS TTL TOUCH IDLE SCAN SIZE HELLO ROUTES PING STATS CLUSTER CHANNELS NUMSUB NUMPAT
		QUERY WAIT JOBS PREVIEW`)
)

// Request executes any operation of the protocol, and returns the reply as it is. It also returns an error if the
// context has ended the call.
func (g *Grid) Request(ctx context.Context, op string, record Record) (Reply, error) {
	kind, slot, wait := write, -1, int64(0)
	switch whole := slices.Contains(wholeOps, op); {
	case slices.Contains(readOps, op):
		kind = read
	case whole:
		kind = unguarded
	case op == "LOCK":
		kind = waits
	}
	if op == "WAIT" {
		wait = queueWaitMax.Milliseconds()
	}
	if kind == waits || op == "CHANGES" || op == "WAIT" {
		switch given := record.Options["wait"].(type) {
		case int:
			wait = int64(given)
		case int64:
			wait = given
		}
	}
	elements := []any{op, nil, nil, record.Value, map[string]any{}}
	if record.Map != "" {
		elements[1] = record.Map
	}
	if record.Key != "" {
		elements[2] = bin(record.Key)
		if !slices.Contains(wholeOps, op) {
			slot = slotOf(record.Key)
		}
	}
	if record.Options != nil {
		elements[4] = record.Options
	}
	r, err := newRequest(kind, slot, elements...)
	if err != nil {
		return Reply{}, err
	}
	r.wait = wait
	g.near.clear()
	if err := g.sockets.run(ctx, r); err != nil {
		return Reply{}, err
	}
	if r.ended != nil {
		err = check(r, op, record.Map, record.Key)
	}
	return Reply{r.status, r.value, r.version, r.meta}, err
}

// milliseconds of a duration that must be positive.
func milliseconds(given time.Duration, what string) (int64, error) {
	if given <= 0 {
		return 0, errors.New("zgrid: " + what + " must be more than 0, not " + given.String())
	}
	return max(1, given.Round(time.Millisecond).Milliseconds()), nil
}
