// SPDX-License-Identifier: MPL-2.0

package zgrid

import (
	"syscall"
	"unsafe"
)

// An ordinary system call wakes the runtime's monitor thread if the program has been idle, in case the call blocks. A
// program that waits for each answer pays for that again and again. These sockets never block, so short calls on them
// leave the scheduler out.

func quickCall(call, socket uintptr, data []byte) (int, error) {
	size, _, failure := syscall.RawSyscall(call, socket, uintptr(unsafe.Pointer(unsafe.SliceData(data))), uintptr(len(data)))
	if failure != 0 {
		return 0, failure
	}
	return int(size), nil
}

func quickRead(socket uintptr, data []byte) (int, error) {
	return quickCall(syscall.SYS_READ, socket, data)
}

func quickWrite(socket uintptr, data []byte) (int, error) {
	if len(data) > readSize {
		return syscall.Write(int(socket), data)
	}
	return quickCall(syscall.SYS_WRITE, socket, data)
}
