// SPDX-License-Identifier: MPL-2.0

//go:build !unix

package zgrid

import "syscall"

// tryWriter leaves the work to a goroutine.
type tryWriter struct{}

func (*tryWriter) write(syscall.RawConn, []byte) int {
	return 0
}

type quickReader struct{}

func (t *transport) readQuickly() (int, error) {
	return t.conn.Read(t.data)
}
