// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// queryCommands only read, so they need neither a session nor the write permission.
var queryCommands = strings.Fields(`HGET HMGET HEXISTS HSTRLEN HLEN HGETALL HKEYS HVALS HRANDFIELD HSCAN
	LLEN LRANGE LINDEX LPOS ISQUEUE SISMEMBER SMISMEMBER SCARD SMEMBERS SRANDMEMBER SSCAN
	ZCARD ZSCORE ZMSCORE ZRANK ZREVRANK ZCOUNT ZLEXCOUNT ZRANGE ZREVRANGE ZRANGEBYSCORE ZREVRANGEBYSCORE ZRANGEBYLEX
	ZREVRANGEBYLEX ZRANDMEMBER ZSCAN XLEN XRANGE XREVRANGE XINFO XAFTER XREADY XPENDING GETBIT BITCOUNT BITPOS PFCOUNT`)

// collection is what hashes, lists, sets and sorted sets have in common.
type collection[V any] struct {
	source *Map[V]
	key    string
	tx     *Tx // If it is set, commands run in this transaction; see tx_collection.go
}

// element marks an argument that goes through the map's codec.
type element struct{ value any }

func listOf[T any](values []T, convert func(T) any) []any {
	list := make([]any, len(values))
	for at, value := range values {
		list[at] = convert(value)
	}
	return list
}

func asElement[V any](value V) any { return element{value} }
func asField(name string) any      { return name }

// Do runs any Redis command for this collection, given without its key, such as Do(ctx, "HSTRLEN", "name"). Arguments
// are strings, byte slices or numbers. The result is nil, int64, float64, string, []byte or []any. The codec is not used.
func (c collection[V]) Do(ctx context.Context, command string, arguments ...any) (any, error) {
	if c.tx != nil {
		return c.tx.query(c.step(command, arguments))
	}
	m, command := c.source, strings.ToUpper(command)
	words, err := c.wordsOf(command, arguments)
	if err != nil {
		return nil, err
	}
	op, kind, options := "UPDATE", write, m.options.fencing()
	if slices.Contains(queryCommands, command) {
		op, kind = "QUERY", read
	} else if m.options.ttl != 0 {
		options = append(options, pair{"px", m.options.ttl})
	}
	r, _ := newRequest(kind, slotOf(c.key), op, m.name, bin(c.key), words, options)
	if err := cmp.Or(m.run(ctx, r), check(r, command, m.name, c.key)); err != nil {
		return nil, err
	}
	return r.value, nil
}

func (c collection[V]) wordsOf(command string, arguments []any) ([]any, error) {
	words := append(make([]any, 0, 1+len(arguments)), command)
	for _, argument := range arguments {
		word, err := c.wordOf(argument)
		if err != nil {
			return nil, err
		}
		words = append(words, word)
	}
	return words, nil
}

func (c collection[V]) wordOf(argument any) (any, error) {
	switch argument := argument.(type) {
	case element:
		return encodeWith(c.source.options.codec, argument.value)
	case string:
		return bin(argument), nil
	case []byte:
		return argument, nil
	case int, int8, int16, int32, int64, uint, uint8, uint16, uint32, uint64, float32, float64:
		return fmt.Sprint(argument), nil
	}
	return nil, fmt.Errorf("zgrid: an argument must be a string, a []byte or a number, not %T: %w", argument, ErrCodec)
}

// Clear removes the whole collection.
func (c collection[V]) Clear(ctx context.Context) error {
	_, err := c.source.Delete(ctx, c.key)
	return err
}

// doEach is Do for commands that take a list. The server rejects an empty list, so that sends nothing and returns nil.
func (c collection[V]) doEach(ctx context.Context, command string, arguments []any) (any, error) {
	if len(arguments) == 0 {
		return nil, c.source.err
	}
	return c.Do(ctx, command, arguments...)
}

// find is Do for commands whose nil result means ErrNotFound.
func (c collection[V]) find(ctx context.Context, command string, arguments ...any) (any, error) {
	result, err := c.Do(ctx, command, arguments...)
	if err == nil && result == nil {
		err = &Error{Op: command, Map: c.source.name, Key: c.key, Status: StatusNotFound, kind: ErrNotFound,
			Detail: "no such element"}
	}
	return result, err
}

func (c collection[V]) toValue(result any, err error) (value V, _ error) {
	if err != nil {
		return value, err
	}
	return c.source.decode(result)
}

func (c collection[V]) toValues(result any, err error) ([]V, error) {
	return toSlice(result, err, c.source.decode)
}

func toSlice[T any](result any, err error, convert func(any) (T, error)) ([]T, error) {
	items, _ := result.([]any)
	values := make([]T, len(items))
	for at := 0; at < len(items) && err == nil; at++ {
		values[at], err = convert(items[at])
	}
	if err != nil {
		return nil, err
	}
	return values, nil
}

func toInt(result any, err error) (int64, error) { return numberOf(result), err }
func toBool(result any, err error) (bool, error) { return numberOf(result) != 0, err }

func toFloat(result any, err error) (float64, error) {
	if number, ok := result.(float64); ok || err != nil {
		return number, err
	}
	return strconv.ParseFloat(textOf(result), 64)
}
