// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"strings"
	"time"
)

// The goroutine of a Subscription keeps a connection to any one member, which delivers the messages of the whole cluster
// (doc/reference/protocol.md, section 15).
//
// While nothing arrives, it subscribes to a token, which the server confirms. It measures silence by counting fruitless
// waits instead of reading the clock, so that a pause of this program is never blamed on the server.

// publishersMax is the number of members whose message numbers are remembered, for each topic.
const publishersMax = 1024

const (
	topicWait    = 250 * time.Millisecond
	topicQuiet   = 4                      // Waits until it asks for a confirmation
	topicDead    = 20                     // Waits until it gives the member up, which is longer than a failover takes
	topicStagger = 500 * time.Millisecond // Until it connects to another member as well
	topicAgain   = 50 * time.Millisecond
	topicPause   = time.Second // Without running for so long, the program was paused
	topicBacklog = 256 << 10   // With fewer bytes waiting, the server's queue cannot have been full
)

// work keeps a connection until the subscription is closed. Each member gets the timeout for its handshake.
func (s *Subscription) work(timeout time.Duration) {
	defer close(s.ended)
	for s.life.Err() == nil {
		t, err := s.connect(timeout)
		if err == nil {
			unwatch := context.AfterFunc(s.life, func() { t.Close() })
			err = t.serve()
			unwatch()
			t.Close()
			// Messages can arrive before all members have confirmed a connection, and then its end is a gap too
			if (t.confirmed || len(t.numbers) > 0) && s.life.Err() == nil && !errors.Is(err, ErrRefused) {
				s.lost.Add(1) // Nobody knows what is published until the next connection is confirmed
			}
		}
		if s.life.Err() == nil {
			s.failure = err
			if t != nil && errors.Is(err, ErrRefused) {
				s.end(err)
			}
		}
		select {
		case <-time.After(topicAgain):
		case <-s.life.Done():
		}
	}
}

// connect returns the first member that finishes the handshake. A dead member delays the others only briefly.
func (s *Subscription) connect(timeout time.Duration) (*subscriber, error) {
	asking, cancel := context.WithTimeout(s.life, timeout)
	defer cancel()
	r, err := s.grid.call(asking, read, "ROUTES")
	if err != nil {
		return nil, err
	}
	table, _ := r.value.(map[string]any)
	ports := "pubsub"
	if s.grid.sockets.safety.isEncrypted() {
		ports = "routers" // Only the client ports speak TLS
	}
	untried := endpointsOf(table[ports])
	// The member that has just answered is in the right cluster, but another one may have died and lost its address.
	unchecked := map[string]string{}
	if routers := endpointsOf(table["routers"]); len(routers) > 1 && len(routers) == len(untried) {
		for at, router := range routers {
			if r.source == nil || router != r.source.endpoint {
				unchecked[untried[at]] = router
			}
		}
	}
	rand.Shuffle(len(untried), func(one, other int) { untried[one], untried[other] = untried[other], untried[one] })
	// A single server may be behind NAT, where only the port that this client was given is reachable.
	if configured := s.grid.configured; len(untried) == 1 && len(configured) == 1 && untried[0] != configured[0] {
		untried = append(untried, configured[0])
	}
	return race(s.life, topicStagger, func() attempt[*subscriber] {
		if len(untried) == 0 {
			return nil
		}
		endpoint := untried[0]
		untried = untried[1:]
		return func(ctx context.Context) (*subscriber, error) {
			ctx, cancel := context.WithTimeout(ctx, timeout)
			defer cancel()
			t, err := s.handshake(ctx, endpoint)
			if router := unchecked[endpoint]; err == nil && router != "" {
				if err := s.grid.sockets.checkMember(ctx, router); err != nil {
					t.Close()
					return nil, err
				}
			}
			return t, err
		}
	})
}

func (s *Subscription) handshake(ctx context.Context, endpoint string) (*subscriber, error) {
	safety := s.grid.sockets.safety
	conn, err := safety.dial(ctx, endpoint)
	if err != nil {
		return nil, err
	}
	login := safety.user.Load()
	t := &subscriber{Conn: conn, owner: s, frames: frames{socket: "SUB", user: login, answer: greeting("SUB", login)},
		data: make([]byte, readSize), numbers: map[string]uint64{}, backlog: -1}
	unwatch := context.AfterFunc(ctx, func() { conn.Close() })
	for err == nil && !t.frames.open {
		_, err = t.step()
	}
	if !unwatch() {
		err = errors.New("not responding")
	}
	if err != nil {
		conn.Close()
		safety.handshakeFailed()
		return nil, err
	}
	return t, nil
}

// subscriber is one connection of a subscription.
type subscriber struct {
	net.Conn
	owner     *Subscription
	frames    frames
	data      []byte
	numbers   map[string]uint64 // The last one, by publisher and topic
	token     string
	confirmed bool
	backlog   int // Bytes read since a pause, until the next confirmation; otherwise -1
}

// step sends what is queued, waits once, and returns the number of bytes that have arrived.
func (t *subscriber) step() (int, error) {
	if out := t.frames.answer; len(out) > 0 {
		t.frames.answer = nil
		t.Write(out) // After an error, the read below fails too
	}
	t.SetReadDeadline(time.Now().Add(topicWait))
	size, err := t.Read(t.data)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		err = nil
	}
	if size > 0 {
		err = errors.Join(t.frames.feed(t.data[:size], t.take), err)
	}
	return size, err
}

// serve returns why the connection has ended.
func (t *subscriber) serve() error {
	for topic := range t.owner.topics {
		t.queue(1, topic)
	}
	t.ask()
	for waits, ranAt := 0, time.Now(); ; {
		size, err := t.step()
		if err != nil {
			return err
		}
		now := time.Now()
		if now.Sub(ranAt) >= topicPause && t.confirmed {
			t.backlog = max(t.backlog, 0)
			t.ask()
		}
		if ranAt = now; t.backlog >= 0 {
			t.backlog += size
		}
		if size > 0 {
			waits = 0
		} else if waits++; waits >= topicDead {
			return errors.New("the server stopped responding")
		} else if waits%topicQuiet == 0 || !t.confirmed && waits%(topicQuiet/2) == 0 {
			t.ask()
		}
	}
}

func (t *subscriber) queue(first byte, topic string) {
	t.frames.answer = append(append(appendFrame(t.frames.answer, 1+len(topic)), first), topic...)
}

func (t *subscriber) ask() {
	if t.token != "" {
		t.queue(0, t.token)
	}
	t.token = fmt.Sprintf("s%016x\x00", rand.Uint64())
	t.queue(1, t.token)
}

func (t *subscriber) take(parts [][]byte) error {
	topic, body := string(parts[0]), parts[len(parts)-1]
	if strings.HasPrefix(topic, "s") { // Any token counts, because a distant server answers after the next one was sent
		if t.backlog >= topicBacklog {
			t.owner.lost.Add(1) // The server drops messages while its queue is full, and no later one may reveal that
		}
		t.backlog, t.confirmed = -1, true
		tell(t.owner.confirmed)
	}
	if !t.owner.topics[topic] || len(body) < 3 || string(body[:3]) != signature {
		return nil
	}
	if len(t.numbers) > publishersMax*len(t.owner.topics) {
		// Most of these members have left the cluster. Forgetting their numbers could hide a gap, so it counts as one.
		clear(t.numbers)
		t.owner.lost.Add(1)
	}
	for d := (&decoder{data: body[3:]}); d.more(); {
		record, _ := d.next(0).([]any)
		if d.err != nil || len(record) < 4 {
			return errors.Join(errors.New("received a malformed pub/sub message"), d.err)
		}
		from, number := fmt.Sprint(record[0], " ", topic), uint64(numberOf(record[2]))
		if last, ok := t.numbers[from]; ok && number != last+1 {
			t.owner.lost.Add(max(number, last+2) - last - 1) // A lower number: the publisher has restarted
			t.backlog = -1
		}
		t.numbers[from] = number
		t.owner.deliver(Message{textOf(record[1]), dataOf(record[3]), t.owner.grid.codec})
	}
	return nil
}
