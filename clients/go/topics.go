// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// Bytes of messages that wait for the program. Later ones are dropped here and not left to the server, because the
	// server does not say how many it drops.
	topicRoom       = 128 << 20
	messageOverhead = 128
)

// Message is what was published.
type Message struct {
	Channel string
	Data    []byte
	codec   Codec
}

// Decode reads the data with the codec of the grid. into is a pointer.
func (m Message) Decode(into any) error {
	return decodeWith(m.codec, m.Data, into)
}

func (m Message) size() int {
	return messageOverhead + len(m.Channel) + len(m.Data)
}

// Subscription receives messages until it is closed. Up to 128 MiB of them wait for a program that is busy. Later ones are
// dropped, and Lost counts them.
type Subscription struct {
	grid      *Grid
	topics    map[string]bool
	life      context.Context
	end       context.CancelCauseFunc
	confirmed chan struct{} // All members know of it
	ended     chan struct{} // Its goroutine has
	news      chan struct{} // There are messages
	failure   error         // Of the last connection; it belongs to the goroutine until that has ended
	lost      atomic.Uint64
	mutex     sync.Mutex
	messages  []Message
	room      int
}

// topicOf: a name with one of * ? [ and \ is a pattern.
func topicOf(channel string) (string, error) {
	if channel == "" || len(channel) > 255 || strings.Contains(channel, "\x00") {
		return "", fmt.Errorf("zgrid: a channel name must be 1 to 255 bytes with no zero byte: %.100q", channel)
	}
	if strings.ContainsAny(channel, "*?[\\") {
		return "p" + channel + "\x00", nil
	}
	return "c" + channel + "\x00", nil
}

// Publish sends a message to all subscribers, and returns their number.
func (g *Grid) Publish(ctx context.Context, channel string, message any) (int64, error) {
	data, err := encodeWith(g.codec, message)
	if err != nil {
		return 0, err
	}
	r, err := g.call(ctx, unguarded, "PUBLISH", nil, bin(channel), data)
	if err != nil {
		return 0, err
	}
	return numberOf(r.value), nil
}

// Subscribe returns when all members know of it. Names with * ? or [ are patterns. The context limits only this call.
func (g *Grid) Subscribe(ctx context.Context, channels ...string) (*Subscription, error) {
	s := &Subscription{grid: g, topics: map[string]bool{}, confirmed: make(chan struct{}, 1), ended: make(chan struct{}),
		news: make(chan struct{}, 1), room: topicRoom, failure: errors.New("no server has confirmed the subscription")}
	for _, channel := range channels {
		topic, err := topicOf(channel)
		if err != nil {
			return nil, err
		}
		s.topics[topic] = true
	}
	if len(channels) == 0 {
		return nil, errors.New("zgrid: at least one channel or pattern is required")
	}
	if err := endOf(ctx); err != nil {
		return nil, &Error{Op: "subscribe", Status: StatusUnavailable, kind: ErrUnavailable, ended: err, Detail: notSent}
	}
	limit := ctx
	if _, limited := ctx.Deadline(); !limited {
		var cancel context.CancelFunc
		limit, cancel = context.WithTimeout(ctx, g.timeout)
		defer cancel()
	}
	deadline, _ := limit.Deadline()
	s.life, s.end = context.WithCancelCause(g.sockets.life)
	go s.work(max(g.timeout, connectMin*time.Millisecond, min(time.Until(deadline), time.Minute)))
	select {
	case <-s.confirmed:
		return s, nil
	case <-limit.Done():
		s.Close()
		if errors.Is(s.failure, ErrClusterMismatch) {
			return nil, s.failure
		}
		return nil, &Error{Op: "subscribe", Status: StatusUnavailable, kind: ErrUnavailable, ended: ctx.Err(),
			Detail: s.failure.Error()}
	case <-s.life.Done():
		return nil, s.why()
	}
}

// why there are no more messages.
func (s *Subscription) why() error {
	if cause := context.Cause(s.life); errors.Is(cause, ErrRefused) {
		return cause
	}
	return ErrClosed
}

func (s *Subscription) deliver(message Message) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if s.room <= 0 {
		s.lost.Add(1)
		return
	}
	s.room -= message.size()
	s.messages = append(s.messages, message)
	tell(s.news)
}

// Next returns the next message. ErrClosed: there will be none. ErrRefused: the user may not subscribe to it any more.
// A canceled context takes no message. One whose deadline has passed still gets a message that has already arrived.
func (s *Subscription) Next(ctx context.Context) (Message, error) {
	for {
		if ctx.Err() == context.Canceled {
			return Message{}, context.Canceled
		}
		s.mutex.Lock()
		if len(s.messages) > 0 {
			first := s.messages[0]
			s.messages[0] = Message{}
			if s.messages = s.messages[1:]; len(s.messages) > 0 {
				tell(s.news) // Another one who waits
			}
			s.room += first.size()
			s.mutex.Unlock()
			return first, nil
		}
		s.mutex.Unlock()
		select {
		case <-s.news:
		case <-ctx.Done():
			return Message{}, ctx.Err()
		case <-s.life.Done():
			return Message{}, s.why()
		}
	}
}

// All returns messages until the subscription is closed or the context ends.
func (s *Subscription) All(ctx context.Context) iter.Seq[Message] {
	return func(yield func(Message) bool) {
		for ctx.Err() == nil {
			message, err := s.Next(ctx)
			if err != nil || !yield(message) {
				return
			}
		}
	}
}

// Lost is the number of messages that did not arrive. A possible gap of unknown size, such as a reconnection, counts as one.
// A program that sees this number grow should reload whatever state it derives from the messages.
func (s *Subscription) Lost() uint64 {
	return s.lost.Load()
}

// Close returns when the connection is gone.
func (s *Subscription) Close() error {
	s.end(nil)
	<-s.ended
	return nil
}

func tell(whom chan struct{}) bool {
	select {
	case whom <- struct{}{}:
		return true
	default:
		return false
	}
}
