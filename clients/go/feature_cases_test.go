// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"cmp"
	"context"
	"errors"
	"runtime"
	"testing"
	"time"
)

// The cases in clients/cases.json for watches and transactions.

type cursorCase struct {
	Name, Cursor string
	InSnapshot   bool `json:"in_snapshot"`
	Reply        any
	After        []any
}

type transactionCase struct {
	Name      string
	Function  [][]any
	Fence     uint64
	Exchanges [][2][]any
	Result    any
}

func TestCursorCases(t *testing.T) {
	for _, one := range readCases(t).Cursors {
		t.Run(one.Name, func(t *testing.T) {
			f := feed{cursor: one.Cursor, inSnapshot: one.InSnapshot}
			err := f.accept(&request{value: real(one.Reply)})
			found := []any{[]any{f.cursor, f.inSnapshot}}
			for f.take() != nil {
				found = append(found, []any{f.cursor, f.inSnapshot})
			}
			want(t, one.After, found, err)
		})
	}
}

var errFromProgram = errors.New("from the program")

// play runs the function of a case, and returns the values that it has read.
func (c transactionCase) play(tx *Tx) (values []any, err error) {
	for _, words := range c.Function {
		action, _ := toSlice(words, nil, func(word any) (string, error) { return textOf(word), nil })
		if action[0] == "throw" {
			return nil, errFromProgram
		}
		switch m := MapOf[string](tx.grid, action[1]).In(tx); action[0] {
		case "set":
			m.Set(action[2], action[3])
		case "push":
			m.source.Queue(action[2]).In(tx).PushAfter(time.Duration(words[4].(float64))*time.Millisecond, action[3])
		case "ack":
			tx.Ack(m.source.Queue(action[2]).Job(action[3]))
		case "delete":
			m.Delete(action[2])
		default:
			if value, err := m.Get(action[2]); errors.Is(err, ErrNotFound) {
				values = append(values, nil)
			} else {
				values = append(values, value)
			}
		}
	}
	return values, nil
}

// trimmed removes the trailing nulls and empty options of a record, and of those inside it.
func trimmed(value any) any {
	list, ok := value.([]any)
	if !ok {
		return value
	}
	found := []any{}
	for _, one := range list {
		found = append(found, trimmed(one))
	}
	for ; len(found) > 0; found = found[:len(found)-1] {
		if options, ok := found[len(found)-1].(map[string]any); found[len(found)-1] != nil && (!ok || len(options) > 0) {
			break
		}
	}
	return found
}

// answer stands in for the servers. It replies to the open request and returns its record, or nil if there is none.
func answer(s *sockets, reply []any) (record []any) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if r := cmp.Or(s.machine.open.first, s.machine.polls.first); r != nil {
		for d := (&decoder{data: r.body}); d.more(); {
			record = append(record, plain(d.next(0)))
		}
		s.machine.finish(r, Status(numberOf(reply[0])), reply[1], versionOf(reply[2]), nil)
		s.act()
	}
	return record
}

func TestTransactionCases(t *testing.T) {
	for _, one := range readCases(t).Transactions {
		t.Run(one.Name, func(t *testing.T) {
			grid := &Grid{codec: auto, sockets: newSockets(nil, 20*time.Second, &safety{})}
			defer grid.Close()
			result := make(chan any, 1)
			go func() {
				var values []any
				transact := grid.Transact
				if one.Fence != 0 {
					transact = func(ctx context.Context, fn func(*Tx) error) error { return grid.TransactWithFence(ctx, one.Fence, fn) }
				}
				err := transact(context.Background(), func(tx *Tx) (err error) {
					values, err = one.play(tx)
					return err
				})
				switch {
				case err == nil:
					result <- append([]any{}, values...)
				case errors.Is(err, ErrLeaseLost):
					result <- "lease lost"
				case errors.Is(err, ErrFenced):
					result <- "fenced"
				case err == errFromProgram:
					result <- "thrown"
				default:
					result <- err
				}
			}()
			for _, exchange := range one.Exchanges {
				var sent []any
				for ; sent == nil && len(result) == 0; runtime.Gosched() {
					sent = answer(grid.sockets, real(exchange[1]).([]any))
				}
				want(t, trimmed(exchange[0]), trimmed(sent), nil)
			}
			want(t, one.Result, <-result, nil)
		})
	}
}
