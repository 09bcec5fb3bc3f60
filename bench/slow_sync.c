//  slow_sync: a library that harness/syncs.py preloads into a server, so that each sync takes 2 ms longer, as
//  on a network disk. On a fast disk, the number of syncs would mostly measure the speed of the processor.
//  SPDX-License-Identifier: MPL-2.0
#include <sys/syscall.h>
#include <unistd.h>

#define S_DELAY_US 2000

int
fdatasync (int file)
{
    usleep (S_DELAY_US);
    return (int) syscall (SYS_fdatasync, file);
}
