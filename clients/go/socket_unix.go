// SPDX-License-Identifier: MPL-2.0

//go:build unix

package zgrid

import (
	"io"
	"syscall"
)

// tryWriter writes without waiting.
type tryWriter struct {
	data []byte
	size int
	call func(socket uintptr) bool
}

// write returns how many bytes the system has taken. After an error none: whoever sends the rest meets it.
func (w *tryWriter) write(raw syscall.RawConn, data []byte) int {
	if raw == nil {
		return 0
	}
	if w.call == nil {
		w.call = func(socket uintptr) bool {
			w.size, _ = quickWrite(socket, w.data)
			return true
		}
	}
	w.data, w.size = data, 0
	err := raw.Write(w.call)
	w.data = nil
	if err != nil {
		return 0
	}
	return max(0, w.size)
}

// quickReader is the state of readQuickly.
type quickReader struct {
	size int
	err  error
	call func(socket uintptr) bool
}

// readQuickly is conn.Read into data, by quickRead unless the connection is encrypted.
func (t *transport) readQuickly() (int, error) {
	if t.raw == nil {
		return t.conn.Read(t.data)
	}
	r := &t.quick
	if r.call == nil {
		r.call = func(socket uintptr) bool {
			for r.err = syscall.EINTR; r.err == syscall.EINTR; {
				r.size, r.err = quickRead(socket, t.data)
			}
			return r.err != syscall.EAGAIN
		}
	}
	if err := t.raw.Read(r.call); err != nil {
		return 0, err
	}
	if r.err == nil && r.size == 0 {
		return 0, io.EOF
	}
	return max(0, r.size), r.err
}
