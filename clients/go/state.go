// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"log"
	"sync"
)

const stateBacklog = 64 // Changes that wait for a callback that is blocked

// ConnectionState says whether a client can reach the cluster.
type ConnectionState string

// The states of a client. It keeps trying to reconnect while it is Disconnected.
const (
	Connected    ConnectionState = "connected"
	Disconnected ConnectionState = "disconnected"
	Closed       ConnectionState = "closed"
)

// stateFeed passes changes of the state to callbacks without ever waiting for them.
type stateFeed[S any] struct {
	mutex     sync.Mutex
	current   S
	listeners map[*stateListener[S]]bool
}

type stateListener[S any] struct {
	callback func(S)
	backlog  []S
	running  bool
}

// State returns the current state of the connection.
func (g *Grid) State() ConnectionState {
	f := &g.sockets.states
	f.mutex.Lock()
	defer f.mutex.Unlock()
	return f.current
}

// OnState calls a function with the current state, and then with every change, until stop is called. The calls are made
// in order on another goroutine. The function may block or use the client, and a panic in it is logged.
func (g *Grid) OnState(callback func(ConnectionState)) (stop func()) {
	return g.sockets.states.listen(callback)
}

func (f *stateFeed[S]) listen(callback func(S)) (stop func()) {
	listener := &stateListener[S]{callback: callback}
	f.mutex.Lock()
	defer f.mutex.Unlock()
	f.listeners[listener] = true
	f.notify(listener)
	return func() {
		f.mutex.Lock()
		defer f.mutex.Unlock()
		delete(f.listeners, listener)
		listener.backlog = nil
	}
}

// set reports whether any callback gets the new state.
func (f *stateFeed[S]) set(state S) bool {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	f.current = state
	for listener := range f.listeners {
		f.notify(listener)
	}
	return len(f.listeners) > 0
}

func (f *stateFeed[S]) notify(listener *stateListener[S]) {
	if len(listener.backlog) >= stateBacklog {
		listener.backlog = listener.backlog[2:] // Dropping a pair keeps the states alternating
	}
	listener.backlog = append(listener.backlog, f.current)
	if !listener.running {
		listener.running = true
		go f.deliver(listener)
	}
}

func (f *stateFeed[S]) deliver(listener *stateListener[S]) {
	for {
		f.mutex.Lock()
		if listener.running = len(listener.backlog) > 0; !listener.running {
			f.mutex.Unlock()
			return
		}
		state := listener.backlog[0]
		listener.backlog = listener.backlog[1:]
		f.mutex.Unlock()
		listener.call(state)
	}
}

func (l *stateListener[S]) call(state S) {
	if cause := runCallback(func() { l.callback(state) }); cause != nil {
		log.Printf("zgrid: the OnState callback panicked: %v", cause)
	}
}
