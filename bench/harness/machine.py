#  machine: what the figures were taken on and with.
#  SPDX-License-Identifier: MPL-2.0
import mmap
import os
import platform
import re
import subprocess
import time


def _ask (*command):
    try:
        done = subprocess.run (command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
    except OSError:
        return ''
    return done.stdout.strip () if done.returncode == 0 else ''


def _processor ():
    with open ('/proc/cpuinfo') as info:
        found = re.search (r'^model name\s*:\s*(.*)$', info.read (), re.M)
    return found.group (1) if found else platform.machine ()


def _is_virtual ():
    with open ('/proc/cpuinfo') as info:
        return bool (re.search (r'^flags\s*:.* hypervisor\b', info.read (), re.M))


def _memory_gib ():
    return os.sysconf ('SC_PAGE_SIZE') * os.sysconf ('SC_PHYS_PAGES') / 2**30


def _system ():
    with open ('/etc/os-release') as release:
        found = re.search (r'^PRETTY_NAME="?([^"\n]*)', release.read (), re.M)
    return found.group (1) if found else platform.system ()


def _commit (source):
    """The last commit that changed the server or a client."""
    paths = ('--', 'src', 'include', 'clients')
    commit = _ask ('git', '-C', source, 'log', '-1', '--format=%h', '--abbrev=12', *paths)
    if not commit:
        return 'unknown'
    changed = _ask ('git', '-C', source, 'status', '--porcelain', '--untracked-files=no', *paths)
    return commit + (' and changes' if changed else '')


def _uthash ():
    try:
        with open ('/usr/include/uthash.h') as header:
            found = re.search (r'define UTHASH_VERSION (\S+)', header.read ())
        return found.group (1) if found else 'unknown'
    except OSError:
        return 'none'


def _msgpack ():
    return _ask ('pkg-config', '--modversion', 'msgpack-c') or _ask ('pkg-config', '--modversion', 'msgpack')


def redis_release (program: str) -> tuple [str, str] | None:
    """The product and version of a redis-server or valkey-server, or None if it is not installed."""
    found = re.match (r'(\w+) .*?v=(\S+)', _ask (program, '--version'))
    return (found.group (1), found.group (2)) if found else None


def _redis (program):
    return ' '.join (redis_release (program) or ['none'])


def facts (source: str, build: str, valkey: str) -> list [tuple [str, str]]:
    """Pairs of a name and its value."""
    zgridd = _ask (os.path.join (build, 'zgridd'), '--version')
    return [
        ('Machine', f'{_processor ()}, {os.cpu_count ()} cores, {_memory_gib ():.0f} GiB'
                    + (', virtual' if _is_virtual () else '')),
        ('System', f'{_system ()}, Linux {".".join (platform.release ().split (".") [:2])}'),
        ('commit', _commit (source)),
        ('zgrid', zgridd.splitlines () [0] if zgridd else 'unknown'),
        ('libzmq', _ask ('pkg-config', '--modversion', 'libzmq')),
        ('czmq', _ask ('pkg-config', '--modversion', 'libczmq')),
        ('msgpack-c', _msgpack ()),
        ('redis-server', _redis ('redis-server')),
        ('valkey-server', _redis (valkey)),
        ('uthash', _uthash ()),
        ('Load average before the run', f'{os.getloadavg () [0]:.2f}'),
    ]


def _ticks () -> list [int]:
    """The CPU time of all cores, from user to steal. The guest times after these are already part of user and nice."""
    with open ('/proc/stat') as stat:
        return [int (word) for word in stat.readline ().split () [1:9]]


def _ticks_since (began: list [int]) -> list [int]:
    return [now - before for now, before in zip (_ticks (), began)]


def busy_cores (seconds: float) -> float:
    """Waits, and returns how many cores were busy meanwhile."""
    began = _ticks ()
    time.sleep (seconds)
    user, nice, system, _, _, irq, softirq, _ = _ticks_since (began)
    return (user + nice + system + irq + softirq) / os.sysconf ('SC_CLK_TCK') / seconds


class StolenTime:
    """The share of all CPU time since its creation in which a hypervisor ran something else instead of this machine."""

    def __init__ (self) -> None:
        self._began = _ticks ()

    def share (self) -> float:
        ticks = _ticks_since (self._began)
        return ticks [-1] / max (1, sum (ticks))

    def fact (self) -> tuple [str, str]:
        return 'Stolen CPU time during the run', f'{self.share ():.1%}'


def touch_memory (size: int) -> None:
    """Uses large pages once: a virtual machine gets new ones from its host slowly, which would be measured."""
    block = b'x' * (2 << 20)
    with mmap.mmap (-1, size, flags=mmap.MAP_PRIVATE) as memory:  # Shared memory gets no large pages
        memory.madvise (mmap.MADV_HUGEPAGE)
        while memory.tell () + len (block) <= size:
            memory.write (block)


def first_touch_ms (megabytes: int) -> float:
    """What a MiB of unused memory costs to touch. The pause lets a virtual machine return its free memory to the host."""
    time.sleep (3)
    began = time.monotonic ()
    touch_memory (megabytes << 20)
    return (time.monotonic () - began) * 1000 / megabytes
