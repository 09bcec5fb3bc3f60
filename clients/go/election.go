// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"math"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"
)

const electionLease = 10 * time.Second

// ElectionOption is Identity, ElectionMap, Lease or Wait.
type ElectionOption interface{ electionOption(*electionOptions) }

// Identity is the name under which observers see a leader. The default is "host:pid".
type Identity string

// ElectionMap is the map that holds an election's lock and its leader's record. The default is "elections".
type ElectionMap string

type electionOptions struct {
	identity, table string
	lease           Lease
	wait            Wait
}

func (o Identity) electionOption(e *electionOptions)    { e.identity = string(o) }
func (o ElectionMap) electionOption(e *electionOptions) { e.table = string(o) }
func (o Lease) electionOption(e *electionOptions)       { e.lease = o }
func (o Wait) electionOption(e *electionOptions)        { e.wait = o }

func (g *Grid) electionOf(options []ElectionOption) (electionOptions, *Map[string]) {
	host, _ := os.Hostname()
	chosen := electionOptions{fmt.Sprintf("%s:%d", host, os.Getpid()), "elections", Lease(electionLease), math.MaxInt64}
	for _, option := range options {
		option.electionOption(&chosen)
	}
	return chosen, MapOf[string](g, chosen.table, With(Text))
}

// leaderRecord is the entry through which a leader is observed. It expires with the lease, and every access is fenced.
type leaderRecord struct {
	records        *Map[string]
	name, identity string
	lease          time.Duration
}

func (r *leaderRecord) text(token uint64) string { return fmt.Sprintf("%d %s", token, r.identity) }

func (r *leaderRecord) publish(ctx context.Context, token uint64) error {
	return r.records.Set(ctx, r.name, r.text(token), TTL(r.lease), Fence(token))
}

func (r *leaderRecord) refresh(ctx context.Context, token uint64) error {
	sockets, px := r.records.grid.sockets, max(1, r.lease.Milliseconds())
	expire, _ := r.records.writeOf("PEXPIRE", r.name, px, []pair{{"fence", token}})
	expire.urgent = true
	if err := sockets.forRenewal().run(ctx, expire); err != nil {
		return err
	}
	if expire.status == StatusNotFound {
		// It was evicted or deleted. The write must stay in order with withdraw, and the next renewal must not wait for it.
		put, _ := r.records.writeOf("PUT", r.name, bin(r.text(token)), []pair{{"px", px}, {"fence", token}})
		sockets.start(put)
	}
	return check(expire, "PEXPIRE", r.records.name, r.name, StatusNotFound)
}

// withdraw sends the deletion without waiting for it. The UNLOCK that follows has the same key, and cannot overtake it.
func (r *leaderRecord) withdraw(token uint64) {
	deletion, _ := r.records.writeOf("DEL", r.name, nil, []pair{{"fence", token}})
	r.records.grid.sockets.start(deletion)
}

// Leadership is one term as the leader of an election. It renews itself until Resign is called, or until it is lost.
type Leadership struct{ lock *Lock }

// Election returns when this program is the leader. It waits until the context ends or Wait has passed, also while the
// cluster is unreachable. If a leader dies, the next one takes over after the Lease, which defaults to 10 seconds.
func (g *Grid) Election(ctx context.Context, name string, options ...ElectionOption) (*Leadership, error) {
	chosen, records := g.electionOf(options)
	record := &leaderRecord{records, name, chosen.identity, time.Duration(chosen.lease)}
	for begin := time.Now(); ; {
		left := max(0, time.Duration(chosen.wait)-time.Since(begin))
		lock, err := records.Lock(ctx, name, chosen.lease, Wait(left), AutoRenew, record)
		if err == nil {
			if err = record.publish(ctx, lock.Token()); err == nil {
				return &Leadership{lock}, nil
			}
			if errors.Is(lock.Release(ctx), ErrLockLost) && errors.Is(err, ErrFenced) {
				err = lock.notHeld("PUT") // The program was paused, and another candidate has taken over
			}
		}
		again := isTransient(err) || errors.Is(err, ErrLockLost)
		if !again || endOf(ctx) != nil || time.Since(begin) >= time.Duration(chosen.wait) {
			return nil, err
		}
		pause(ctx, retryPause) // If the context ends meanwhile, the next call reports it
	}
}

func (r *leaderRecord) lockOption(l *Lock) error {
	l.record = r
	return nil
}

// Token is the fencing token of this term, for Fence and WithFence. It is 0 once the term has ended.
func (l *Leadership) Token() uint64 { return l.lock.Token() }

// Lost returns a channel that is closed if the leadership is lost, which happens before another leader can be elected.
func (l *Leadership) Lost() <-chan struct{} { return l.lock.Lost() }

// Err returns why the leadership was lost, like Lock.Err.
func (l *Leadership) Err() error { return l.lock.Err() }

// Resign lets the next candidate take over at once. Like Lock.Release, it works even if the context has ended.
func (l *Leadership) Resign(ctx context.Context) error { return l.lock.Release(ctx) }

// Leader identifies the leader of an election. The zero value means that there is none.
type Leader struct {
	Token    uint64
	Identity string
}

func parseLeader(name, record string) (Leader, error) {
	digits, identity, _ := strings.Cut(record, " ")
	token, err := strconv.ParseUint(digits, 10, 63)
	if err != nil {
		return Leader{}, fmt.Errorf("zgrid: the entry %.100q was not written by an election; use another name: %w", name, ErrCodec)
	}
	return Leader{token, identity}, nil
}

// Leader returns the current leader of an election, or ErrNotFound. Of the options, only ElectionMap applies.
func (g *Grid) Leader(ctx context.Context, name string, options ...ElectionOption) (Leader, error) {
	_, records := g.electionOf(options)
	record, err := records.Get(ctx, name)
	if err != nil {
		return Leader{}, err
	}
	return parseLeader(name, record)
}

// Observer reports the current leader of an election, and then every change of leader.
type Observer struct {
	watch   *Watch[string]
	mutex   sync.Mutex
	started bool // Next has returned a state
	current bool // The watch has delivered its snapshot
	last    Leader
}

// Observe follows an election without taking part. The context limits only this call. Only ElectionMap applies.
func (g *Grid) Observe(ctx context.Context, name string, options ...ElectionOption) (*Observer, error) {
	_, records := g.electionOf(options)
	watch, err := records.openWatch(ctx, Key(name), Snapshot)
	if err != nil {
		return nil, err
	}
	watch.retrier = &retrier{sockets: g.sockets, subject: fmt.Sprintf("the observer of the election %.100q", name)}
	return &Observer{watch: watch}, nil
}

// Next returns the current state on its first call, and then waits until the leader differs. The zero Leader means that
// there is none. If the context ends first, it returns the context's error. It keeps waiting through outages and rejections.
func (o *Observer) Next(ctx context.Context) (Leader, error) {
	o.mutex.Lock()
	defer o.mutex.Unlock()
	for {
		var leader Leader
		change, err := o.watch.next(ctx, !o.current)
		if errors.Is(err, ErrCursorExpired) { // Only the current leader matters, so the lost history does no harm
			o.watch.restart()
			o.current = false
			continue
		}
		if err == nil && change.Kind == ChangePut {
			leader, err = parseLeader(change.Key, change.Value)
		}
		if err != nil {
			return Leader{}, err
		}
		if o.current = true; !o.started || leader.Token != o.last.Token {
			o.started, o.last = true, leader
			return leader, nil
		}
	}
}

// All yields what Next returns until the observer is closed. It also ends after it has yielded an error.
func (o *Observer) All(ctx context.Context) iter.Seq2[Leader, error] {
	return func(yield func(Leader, error) bool) {
		for {
			leader, err := o.Next(ctx)
			if err == ErrClosed && o.watch.life.Err() != nil || !yield(leader, err) || err != nil {
				return
			}
		}
	}
}

// observerStaleAfter allows for two long polls, and some slack.
const observerStaleAfter = 2*changesWait*time.Millisecond + 2*time.Second

// Err returns why the last leader may be out of date, or nil. That is the failure that Next is retrying, or ErrTimeout if
// the leader has not been confirmed for 12 s.
func (o *Observer) Err() error {
	w := o.watch
	w.mutex.Lock()
	defer w.mutex.Unlock()
	if err := w.retrier.lastError(); err != nil || w.life.Err() != nil || time.Since(w.confirmedAt) < observerStaleAfter {
		return err
	}
	return &Error{Op: "CHANGES", Status: StatusTimeout, kind: ErrTimeout, Detail: "the cluster has not confirmed the leader in time"}
}

// Close stops observing.
func (o *Observer) Close() error { return o.watch.Close() }
