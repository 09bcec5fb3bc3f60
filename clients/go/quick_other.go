// SPDX-License-Identifier: MPL-2.0

//go:build unix && !linux

package zgrid

import "syscall"

// Only Linux promises the numbers of its system calls.

func quickRead(socket uintptr, data []byte) (int, error) {
	return syscall.Read(int(socket), data)
}

func quickWrite(socket uintptr, data []byte) (int, error) {
	return syscall.Write(int(socket), data)
}
