// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"fmt"
	"time"
)

// MapOption is TTL, Near or With.
type MapOption interface{ mapOption(*mapOptions) error }

// WriteOption is TTL, Fence, Version, Equals, Initial, InitialTTL, IfAbsent, IfPresent or KeepTTL.
type WriteOption interface{ writeOption(*writing) error }

// LockOption is Lease, Wait or AutoRenew.
type LockOption interface{ lockOption(*Lock) error }

// TTL is how long entries live: those of a map, or of one write.
type TTL time.Duration

// Near keeps copies of what was read in the client, for so long at most. Servers tell when a key changes.
type Near time.Duration

// Fence is the token of the lock that protects an entry. Use Map.WithFence to fence reads as well.
type Fence uint64

// Version is that of the entry that may be replaced or deleted, as Entry has returned it; 0: there is none.
type Version uint64

// Initial is what Add begins with if there is no entry.
type Initial int64

// InitialTTL is the TTL that Add and AddFloat give to an entry that they create. An existing entry keeps its own.
type InitialTTL time.Duration

// Lease is how long a lock or a job is held if this program fails: 30 seconds without it.
type Lease time.Duration

// Wait is how long to wait for a lock or a job before failing with ErrLocked or ErrEmpty. Without it, the wait lasts
// until the context ends.
type Wait time.Duration

// Condition is one of the constants.
type Condition int

// When Set writes, and what it keeps.
const (
	IfAbsent  Condition = iota // Only if there is no entry
	IfPresent                  // Only if there is one
	KeepTTL                    // The entry lives as long as it would have without the write
)

type equals struct{ value any }

// Equals lets a write happen only if the entry has this value.
func Equals(value any) WriteOption { return equals{value} }

type with struct{ codec Codec }

// With sets the codec of a map.
func With(codec Codec) MapOption { return with{codec} }

type mapOptions struct {
	codec Codec
	ttl   int64 // Milliseconds; 0: forever
	near  int64 // Milliseconds; 0: no copies
	fence Fence // 0: none
}

// fencing returns the option that every request for a key carries, if there is one.
func (m mapOptions) fencing() []pair {
	if m.fence == 0 {
		return nil
	}
	return []pair{{"fence", uint64(m.fence)}}
}

func (o TTL) mapOption(m *mapOptions) (err error) {
	m.ttl, err = milliseconds(time.Duration(o), "TTL")
	return err
}

func (o Near) mapOption(m *mapOptions) (err error) {
	m.near, err = milliseconds(time.Duration(o), "Near")
	return err
}

func (o with) mapOption(m *mapOptions) error {
	m.codec = o.codec
	return nil
}

func (o Lease) lockOption(l *Lock) (err error) {
	l.lease, err = milliseconds(time.Duration(o), "Lease")
	return err
}

func (o Wait) lockOption(l *Lock) error {
	l.wait = max(0, time.Duration(o))
	return nil
}

// optionOf returns the value of a request's option, or nil if it is not set.
func optionOf(options []pair, name string) any {
	for _, option := range options {
		if option.name == name {
			return option.value
		}
	}
	return nil
}

// writing has the options of one write.
type writing struct {
	codec Codec
	pairs []pair
}

// writingOf reads the options that an operation takes: names of the protocol.
func writingOf(op string, of mapOptions, options []WriteOption, taken ...string) ([]pair, error) {
	if len(options) == 0 && of.ttl == 0 && of.fence == 0 {
		return nil, nil
	}
	w := writing{codec: of.codec}
	for _, option := range options {
		if err := option.writeOption(&w); err != nil {
			return nil, err
		}
	}
	timed, fenced := false, false
	for at, one := range w.pairs {
		known := false
		for _, name := range taken {
			known = known || name == one.name
		}
		if !known {
			return nil, fmt.Errorf("zgrid: %s has no option %T", op, options[at])
		}
		if one.name == "newttl" {
			w.pairs[at].name = "px"
			w.pairs = append(w.pairs, pair{"newttl", true})
		}
		timed = timed || w.pairs[at].name == "px" || one.name == "keepttl"
		fenced = fenced || one.name == "fence"
	}
	if !fenced {
		w.pairs = append(w.pairs, of.fencing()...)
	}
	if of.ttl != 0 && !timed && len(taken) > 0 && taken[0] == "px" {
		w.pairs = append(w.pairs, pair{"px", of.ttl})
	}
	return w.pairs, nil
}

func (w *writing) add(name string, value any) error {
	w.pairs = append(w.pairs, pair{name, value})
	return nil
}

func (o TTL) writeOption(w *writing) error {
	px, err := milliseconds(time.Duration(o), "TTL")
	if err != nil {
		return err
	}
	return w.add("px", px)
}

func (o InitialTTL) writeOption(w *writing) error {
	px, err := milliseconds(time.Duration(o), "InitialTTL")
	if err != nil {
		return err
	}
	return w.add("newttl", px)
}

func (o equals) writeOption(w *writing) error {
	data, err := encodeWith(w.codec, o.value)
	if err != nil {
		return err
	}
	return w.add("ifeq", data)
}

func (o Fence) check() error {
	if o == 0 {
		return fmt.Errorf("zgrid: the fencing token is 0: %w", ErrLockLost)
	}
	return nil
}

func (o Fence) writeOption(w *writing) error {
	if err := o.check(); err != nil {
		return err
	}
	return w.add("fence", uint64(o))
}

func (o Version) writeOption(w *writing) error { return w.add("ifversion", uint64(o)) }
func (o Initial) writeOption(w *writing) error { return w.add("initial", int64(o)) }

func (o Condition) writeOption(w *writing) error {
	return w.add([]string{"nx", "xx", "keepttl"}[o], true)
}
