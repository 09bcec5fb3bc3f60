// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strings"
)

// Frames of ZMTP 3, and slots of keys. No sockets.

const (
	signature    = "ZG\x01"
	frameMax     = math.MaxInt32
	handshakeMax = 2048 // Bytes of a server before the connection is open
	keptMax      = 1 << 20
)

var errLoginRefused = errors.New("unknown user or wrong password; use the secret from a key file")

// user is who a program is, if the servers want to know.
type user struct {
	name, password string
}

// mechanism is that of ZMTP.
func (u *user) mechanism() string {
	if u == nil {
		return "NULL"
	}
	return "PLAIN"
}

func appendCommand(out []byte, name, body string) []byte {
	out = append(out, 4, byte(1+len(name)+len(body)), byte(len(name)))
	return append(append(out, name...), body...)
}

func shortText(text string) string {
	return string([]byte{byte(len(text))}) + text
}

func metadataOf(socket string) string {
	return "\x0bSocket-Type\x00\x00\x00" + shortText(socket)
}

// greeting is what a client sends first: ZMTP 3.0, its mechanism, and who it is.
func greeting(socket string, u *user) []byte {
	first := make([]byte, 64, 128)
	copy(first, "\xff\x00\x00\x00\x00\x00\x00\x00\x01\x7f\x03\x00"+u.mechanism())
	if u == nil {
		return appendCommand(first, "READY", metadataOf(socket))
	}
	return appendCommand(first, "HELLO", shortText(u.name)+shortText(u.password))
}

// appendFrame begins a message of one frame with so many bytes.
func appendFrame(out []byte, size int) []byte {
	if size < 256 {
		return append(out, 0, byte(size))
	}
	return binary.BigEndian.AppendUint64(append(out, 2), uint64(size))
}

// frames takes a stream apart into messages.
type frames struct {
	socket         string // Its type
	user           *user
	greeted, open  bool
	rest           []byte // Holds no whole frame
	wanted         int    // Bytes until the next frame is complete
	parts          [][]byte
	answer         []byte // To be sent
	hasReport      bool   // The server has reported an arriving upload
	hasRelayReport bool   // The server has reported a transfer between members
}

// progressContext is the context of the PING that asks the server to repeat its PONG while a transfer delays replies.
const progressContext = "progress"

// relayingContext replaces it in the PONG if that transfer is between members.
const relayingContext = "relaying"

// takeProgress reports whether the bytes that were fed last show a transfer on this connection (an upload report, or a part
// of a message), and whether they report one between members.
func (f *frames) takeProgress() (isCarrying, isRelaying bool) {
	isCarrying, isRelaying = f.hasReport || len(f.rest) > 0 || len(f.parts) > 0, f.hasRelayReport
	f.hasReport, f.hasRelayReport = false, false
	return f.open && isCarrying, f.open && isRelaying
}

// feed calls take with the frames of each message that is complete with these bytes. They are valid until it returns.
// After an error the connection must end: the other side does not speak this protocol.
func (f *frames) feed(data []byte, take func(parts [][]byte) error) error {
	all := data
	if len(f.rest) > 0 {
		f.rest = append(f.rest, data...)
		if all = f.rest; len(all) < f.wanted {
			return nil
		}
	}
	if !f.greeted {
		if err := f.takeGreeting(all); err != nil {
			return err
		}
		if f.greeted {
			all = all[64:]
		}
	}
	for f.greeted {
		flags, body, left, err := f.next(all)
		if err != nil {
			return err
		}
		if left == nil {
			break
		}
		all = left
		if flags&4 != 0 {
			err = f.command(body)
		} else if !f.open {
			err = errors.New("received a message before READY")
		} else if f.parts = append(f.parts, body); flags&1 == 0 {
			err = take(f.parts)
			f.parts = f.parts[:0]
		}
		if err != nil {
			return err
		}
	}
	for at, part := range f.parts {
		f.parts[at] = bytes.Clone(part) // The rest of the message comes later
	}
	if len(all) == 0 && cap(f.rest) > keptMax {
		f.rest = nil // A large message does not keep its memory
	}
	f.rest = append(f.rest[:0], all...)
	return nil
}

// next returns the first frame, and what is behind it: nil if it is not complete.
func (f *frames) next(all []byte) (flags byte, body, left []byte, err error) {
	f.wanted = 0
	if len(all) < 2 {
		return 0, nil, nil, nil
	}
	flags = all[0]
	start, size := 2, uint64(all[1])
	if flags&0xf8 != 0 {
		return 0, nil, nil, errors.New("the peer is not a ZeroMQ socket")
	}
	if flags&2 != 0 {
		if start = 9; len(all) < start {
			return 0, nil, nil, nil
		}
		size = binary.BigEndian.Uint64(all[1:])
	}
	if size > frameMax || (!f.open && size > handshakeMax) {
		return 0, nil, nil, fmt.Errorf("received an oversized frame of %d bytes", size)
	}
	end := start + int(size)
	if len(all) < end {
		f.wanted = end
		return 0, nil, nil, nil
	}
	return flags, all[start:end], all[end:], nil
}

func (f *frames) takeGreeting(all []byte) error {
	if len(all) == 0 {
		return nil
	}
	if all[0] != 0xff || (len(all) > 9 && all[9]&1 == 0) {
		return fmt.Errorf("not a zgrid server: it sent %q", all[:min(len(all), 20)])
	}
	if len(all) > 10 && all[10] < 3 {
		return errors.New("the server uses a ZMTP version older than 3.0")
	}
	if len(all) < 64 {
		return nil
	}
	if mechanism := strings.TrimRight(string(all[12:32]), "\x00"); mechanism != f.user.mechanism() {
		return fmt.Errorf("the server requires security mechanism %q", mechanism)
	}
	f.greeted = true
	return nil
}

func (f *frames) command(body []byte) error {
	if len(body) == 0 || len(body) < 1+int(body[0]) {
		return errors.New("received a malformed ZMTP command")
	}
	name, rest := string(body[1:1+body[0]]), body[1+body[0]:]
	switch name {
	case "READY":
		f.open = true
	case "WELCOME":
		f.answer = appendCommand(f.answer, "INITIATE", metadataOf(f.socket))
	case "ERROR":
		if f.open {
			return &Error{Op: "SUBSCRIBE", Status: StatusDenied, Detail: string(rest[min(len(rest), 1):]), kind: ErrRefused}
		}
		if f.user != nil {
			return errLoginRefused
		}
		return fmt.Errorf("handshake rejected: %q", rest[min(len(rest), 1):])
	case "PONG":
		f.hasReport = f.hasReport || string(rest) == progressContext
		f.hasRelayReport = f.hasRelayReport || string(rest) == relayingContext
	case "PING": // Two bytes are a time to live, up to 16 are sent back
		f.answer = appendCommand(f.answer, "PONG", string(rest[min(len(rest), 2):min(len(rest), 18)]))
	}
	return nil
}

var crcTable = func() (table [256]uint16) {
	for at := range table {
		crc := uint16(at) << 8
		for range 8 {
			if crc&0x8000 != 0 {
				crc = crc<<1 ^ 0x1021
			} else {
				crc <<= 1
			}
		}
		table[at] = crc
	}
	return table
}()

// slotOf says where a key belongs: the part in braces counts, if there is one.
func slotOf(key string) int {
	if start := strings.IndexByte(key, '{'); start >= 0 {
		if size := strings.IndexByte(key[start+1:], '}'); size > 0 {
			key = key[start+1 : start+1+size]
		}
	}
	crc := uint16(0)
	for at := 0; at < len(key); at++ {
		crc = crc<<8 ^ crcTable[byte(crc>>8)^key[at]]
	}
	return int(crc & 16383)
}
