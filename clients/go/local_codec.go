// SPDX-License-Identifier: MPL-2.0

package zgrid

import "fmt"

// localCodec converts the values that tables hold in memory. They are kept as encoded strings, because only those can be
// compared, measured and shared for every type.
type localCodec[V any] struct {
	codec      Codec
	isVerbatim bool // V is string or []byte, and the codec stores it as is
}

func localCodecOf[V any](m *Map[V]) localCodec[V] {
	c := localCodec[V]{codec: m.options.codec}
	switch any((*V)(nil)).(type) {
	case *string, *[]byte:
		builtIn, _ := c.codec.(codec)
		c.isVerbatim = builtIn.name == "auto" || builtIn.name == "text" || builtIn.name == "bytes"
	}
	return c
}

func (c localCodec[V]) encode(value V) (string, error) {
	if !c.isVerbatim {
		data, err := encodeWith(c.codec, value)
		return string(data), err
	}
	if text, ok := any(&value).(*string); ok {
		return *text, nil
	}
	return string(*any(&value).(*[]byte)), nil
}

func (c localCodec[V]) decode(data string) (value V, err error) {
	if !c.isVerbatim {
		return c.unmarshal(data)
	}
	switch into := any(&value).(type) {
	case *string:
		*into = data
	case *[]byte:
		*into = []byte(data)
	}
	return value, nil
}

// unmarshal turns a codec's panic into an error, because the program cannot recover from one on a follower's goroutine.
func (c localCodec[V]) unmarshal(data string) (_ V, err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("zgrid: %w: the codec panicked: %v", ErrCodec, cause)
		}
	}()
	var decoded, zero V
	if err := decodeWith(c.codec, []byte(data), &decoded); err != nil {
		return zero, err
	}
	return decoded, nil
}

// find decodes the result of a lookup.
func (c localCodec[V]) find(data string, found bool) (value V, _ bool) {
	if !found {
		return value, false
	}
	value, err := c.decode(data)
	return value, err == nil
}

// each yields the decoded values.
func (c localCodec[V]) each(values map[string]string, yield func(string, V) bool) {
	for name, data := range values {
		if value, err := c.decode(data); err == nil && !yield(name, value) {
			return
		}
	}
}
