// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	readSize = 1 << 16
	lateMin  = 10      // Milliseconds by which the timer must be late to suggest that the program was paused
	graceMax = 50      // Milliseconds that the readers then get
	timerMax = 1 << 36 // Milliseconds; a much longer delay would overflow a time.Duration
	notSent  = "the request was not sent"
)

// sockets gives the state machine its connections and its time. What goroutines ask at the same time goes into one
// message.
type sockets struct {
	safety   *safety
	mutex    sync.Mutex
	machine  *machine
	begin    time.Time
	closed   bool
	flushing bool // Somebody is about to call act
	timer    *time.Timer
	timerAt  int64
	firesAt  int64           // Like timerAt, but never before the timer was set
	graced   bool            // The timer was late, and the readers have had time to catch up
	life     context.Context // Ends with the handle
	end      context.CancelFunc
	running  sync.WaitGroup
	leader   *request // Its goroutine reads leading
	leading  *transport
	called   bool // leading was told to stop reading
	online   bool // What states was last told
	states   stateFeed[ConnectionState]

	closeOnce   sync.Once
	closing     bool            // Only the release of a lock, a job or a claim may still start
	progress    chan struct{}   // Wakes close
	bulkCalls   int             // See addBulkCalls
	holders     int             // See addHolders
	renewals    context.Context // Ends when close releases the renewing locks and jobs
	endRenewals context.CancelFunc

	channel     atomic.Pointer[sockets]       // See channel.go
	reconnected atomic.Pointer[chan struct{}] // Closed and replaced whenever the channel has reconnected
}

// transport is the socket of a link. Its fields belong to the mutex of sockets.
type transport struct {
	link    *link
	conn    net.Conn // nil until it is connected
	raw     syscall.RawConn
	unsent  []byte
	writing bool // A goroutine sends what is unsent
	opened  bool // Its handshake has succeeded
	cancel  context.CancelFunc
	try     tryWriter
	reading
}

func newSockets(endpoints []string, timeout time.Duration, safety *safety) *sockets {
	s := &sockets{safety: safety, machine: newMachine(endpoints, timeout.Milliseconds()), begin: time.Now(), timerAt: never}
	s.machine.user = safety.user.Load
	reconnected := make(chan struct{})
	s.reconnected.Store(&reconnected)
	s.states.current, s.states.listeners = Disconnected, map[*stateListener[ConnectionState]]bool{}
	s.life, s.end = context.WithCancel(context.Background())
	s.renewals, s.endRenewals = context.WithCancel(s.life)
	s.progress = make(chan struct{}, 1)
	s.timer = time.AfterFunc(time.Hour, s.tick)
	return s
}

// now is in milliseconds.
func (s *sockets) now() int64 {
	return time.Since(s.begin).Milliseconds()
}

var signals = sync.Pool{New: func() any { return make(chan struct{}, 1) }}

// run executes requests, and returns when all are done. If the context ends before, their status says what is known.
func (s *sockets) run(ctx context.Context, requests ...*request) error {
	if len(requests) == 0 {
		return nil
	}
	if err := endOf(ctx); err != nil {
		for _, r := range requests {
			r.status, r.ended, r.meta = StatusTimeout, err, map[string]any{"error": notSent}
		}
		return nil
	}
	led, err := s.ask(ctx, requests)
	if err != nil {
		return err
	}
	if led != nil {
		s.lead(ctx, led, requests[0])
	}
	for _, r := range requests {
		s.await(ctx, r, requests)
		signals.Put(r.done)
		r.done = nil
	}
	for _, r := range requests {
		if r.status < 0 {
			return ErrClosed
		}
	}
	return nil
}

// endOf is like ctx.Err, but does not depend on the context's timer having fired.
func endOf(ctx context.Context) error {
	if ctx.Done() == nil {
		return nil
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	if deadline, limited := ctx.Deadline(); limited && time.Until(deadline) <= 0 {
		return context.DeadlineExceeded
	}
	return nil
}

// await waits for one request. If the context ends, the whole batch is abandoned at once, so that none of it is sent later.
func (s *sockets) await(ctx context.Context, r *request, batch []*request) {
	if len(r.done) == 0 { // Whoever has read its own answer needs no select
		select {
		case <-r.done:
			return
		case <-ctx.Done():
			s.abandon(ctx, batch...)
		}
	}
	<-r.done
}

// ask hands requests to the state machine. Whoever is ready to run may ask, too, before they are sent. It returns the
// transport that the caller shall read, if any.
func (s *sockets) ask(ctx context.Context, requests []*request) (*transport, error) {
	deadline, limited := ctx.Deadline()
	for _, r := range requests {
		r.done = signals.Get().(chan struct{})
		if limited {
			r.deadline = never // The context's counts
			if !r.parks() {
				r.addDeadline(max(0, time.Until(deadline).Milliseconds()) + 1)
			}
		}
	}
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if s.closing && (!requests[0].continues || s.renewals.Err() != nil) {
		return nil, ErrClosed
	}
	now := s.now()
	if limited && s.machine.router == nil {
		s.machine.connectUntil = max(s.machine.connectUntil, deadline.Sub(s.begin).Milliseconds())
	}
	for _, r := range requests {
		s.machine.ask(r, now)
	}
	if s.flushing {
		return nil, nil
	}
	if len(s.machine.open.byID) > 1 {
		s.flushing = true
		s.mutex.Unlock()
		runtime.Gosched()
		s.mutex.Lock()
		s.flushing = false
	}
	s.act()
	led := s.mayLead(requests[0])
	if led == nil {
		s.recallReaders(requests...)
	}
	return led, nil
}

// start sends a request that continues whether or not a caller waits on its done channel.
func (s *sockets) start(r *request) {
	r.done = make(chan struct{}, 1)
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if s.closed || s.closing && r.poll {
		r.status = statusClosed
		r.done <- struct{}{}
		return
	}
	s.machine.ask(r, s.now())
	s.act()
	s.recallReaders(r)
}

// transferLeft returns for how long a transfer still explains that a request has no reply, or 0.
func (s *sockets) transferLeft(r *request) time.Duration {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if r.state != flying {
		return 0
	}
	return time.Duration(max(0, r.link.transferUntil-s.now())) * time.Millisecond
}

// abandon gives requests up because their context has ended.
func (s *sockets) abandon(ctx context.Context, requests ...*request) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if s.closed {
		return
	}
	for _, r := range requests {
		if r.state != done {
			r.ended = ctx.Err()
			s.machine.abandon(r, s.now())
		}
	}
	s.act()
}

func (s *sockets) tick() {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if s.closed {
		return
	}
	// After a pause of this program, replies that arrived in time must be read before anything counts as overdue
	if late := s.now() - s.firesAt; late >= lateMin && !s.graced {
		s.graced = true
		s.timer.Reset(time.Duration(min(late, graceMax)) * time.Millisecond)
		return
	}
	s.timerAt, s.graced = never, false
	s.machine.tick(s.now())
	s.act()
}

// act does what the machine wants.
func (s *sockets) act() {
	m := s.machine
	if s.closed {
		return
	}
	for len(m.busy)+len(m.sends)+len(m.closes)+len(m.connects) > 0 {
		m.flush(s.now())
		for _, link := range m.closes {
			link.transport.close()
			link.transport = nil
		}
		m.closes = m.closes[:0]
		for _, link := range m.connects {
			s.connect(link)
		}
		m.connects = m.connects[:0]
		for _, link := range m.sends {
			s.send(link)
			if t := link.transport; m.unblocked && t != nil && t.free {
				s.giveBack(t)
			}
		}
		m.sends = m.sends[:0]
	}
	for at, r := range m.finished {
		m.finished[at] = nil
		if r.done != nil {
			r.done <- struct{}{}
		}
	}
	m.finished, m.unblocked = m.finished[:0], false
	if s.closing {
		tell(s.progress)
	}
	s.callLeader()
	if s.online != m.connected() {
		if s.online = !s.online; s.online {
			s.states.set(Connected)
		} else {
			s.states.set(Disconnected)
		}
	}
	if due := m.nextAt(); due < s.timerAt {
		s.timerAt, s.firesAt = due, max(due, s.now())
		s.timer.Reset(max(0, time.Until(s.begin.Add(time.Duration(min(due, s.now()+timerMax))*time.Millisecond))))
	}
}

func (t *transport) close() {
	if t != nil {
		t.cancel()
		if t.conn != nil {
			t.conn.Close()
		}
	}
}

func (s *sockets) connect(link *link) {
	ctx, cancel := context.WithCancel(s.life)
	t := &transport{link: link, cancel: cancel, unsent: link.out, reading: reading{back: make(chan struct{}, 1)}}
	link.out = nil
	link.transport = t
	s.running.Go(func() {
		defer cancel()
		err := s.serve(ctx, t)
		s.mutex.Lock()
		defer s.mutex.Unlock()
		if t.conn != nil {
			t.conn.Close()
		}
		if t.conn != nil && !t.opened && !s.closed {
			s.safety.handshakeFailed()
		}
		if link.transport == t && !s.closed {
			if errors.Is(err, io.EOF) {
				err = errors.New("connection closed by the server")
			} else if t.conn != nil && !t.opened && s.safety.isEncrypted() {
				err = fmt.Errorf("%w: %w", errHandshake, err) // TLS 1.3 rejects a client certificate this late
			}
			link.transport, link.obstructed = nil, isObstacle(err)
			s.machine.closed(link, err, s.now())
			s.act()
		}
	})
}

// serve connects, and reads until the connection ends. It returns the reason.
func (s *sockets) serve(ctx context.Context, t *transport) error {
	conn, err := s.safety.dial(ctx, t.link.endpoint)
	if err != nil {
		return err
	}
	s.mutex.Lock()
	if t.conn = conn; ctx.Err() != nil {
		s.mutex.Unlock()
		return ctx.Err()
	}
	if raw, ok := conn.(syscall.Conn); ok {
		t.raw, _ = raw.SyscallConn()
	}
	s.sendUnsent(t)
	s.mutex.Unlock()
	for t.data = make([]byte, readSize); ; {
		size, err := conn.Read(t.data)
		if size > 0 && !s.received(t, t.data[:size]) {
			return net.ErrClosed
		}
		if err != nil {
			return err
		}
		if s.lend(t) {
			select {
			case <-t.back:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	}
}

func (s *sockets) received(t *transport, data []byte) bool {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	return s.take(t, data)
}

func (s *sockets) take(t *transport, data []byte) bool {
	if t.link.transport != t || s.closed {
		return false
	}
	s.machine.receive(t.link, data, s.now())
	t.opened = t.link.frames.open
	s.act()
	return true
}

// send sends what a link has, as far as the system takes it at once. A goroutine sends the rest, so that nobody who
// holds the mutex waits for a server.
func (s *sockets) send(link *link) {
	t, out := link.transport, link.out
	if link.out = out[:0]; cap(out) > keptMax {
		link.out = nil
	}
	if t == nil || len(out) == 0 {
		return
	}
	if t.conn != nil && !t.writing && len(t.unsent) == 0 {
		out = out[t.try.write(t.raw, out):]
	}
	if len(out) == 0 {
		return
	}
	if len(t.unsent) == 0 {
		t.unsent, link.out = out, nil
	} else {
		t.unsent = append(t.unsent, out...)
	}
	s.sendUnsent(t)
}

func (s *sockets) sendUnsent(t *transport) {
	if t.conn == nil || t.writing || len(t.unsent) == 0 {
		return
	}
	t.writing = true
	s.running.Go(func() {
		s.mutex.Lock()
		defer s.mutex.Unlock()
		for len(t.unsent) > 0 {
			data := t.unsent
			t.unsent = nil
			s.mutex.Unlock()
			_, err := t.conn.Write(data)
			s.mutex.Lock()
			if err != nil {
				t.conn.Close() // The reader says so
				return
			}
		}
		t.writing = false
		if s.closing {
			tell(s.progress)
		}
	})
}
