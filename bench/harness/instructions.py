#  instructions: user-space instructions per pipelined operation, counted by callgrind in all servers of a deployment.
#  SPDX-License-Identifier: MPL-2.0
import hashlib
import os
import random
import socket
import subprocess
from functools import cache, partial
from pathlib import Path
from typing import Any, Iterable, NamedTuple, Sequence

from . import processes, servers
from .bench import VALUE_SIZE, Bench
from .lines import Line, Unit
from .pipelines import RATE_LIMITER

INSTRUCTIONS = Unit ('instructions', digits=0, lower_is_better=True)
DEPLOYMENTS = ['standalone', '3 members, 1 partition, at the primary']
CONNECTIONS, DEPTH, PIPELINES = 8, 16, 8
KEYS, ELEMENTS = 250, 5000
TIMEOUT_SECONDS = 120
SCRIPTS = {'limiter': RATE_LIMITER, 'job': """
    local number = redis.call('INCR', KEYS[1])
    local task, lease = 'task:' .. number, 'lease:' .. number
    redis.call('HSET', task, 'name', 'resize', 'input', ARGV[1], 'priority', 5)
    redis.call('RPUSH', KEYS[2], number)
    redis.call('XADD', KEYS[5], '*', 'task', number, 'event', 'queued')
    redis.call('LMOVE', KEYS[2], KEYS[3], 'LEFT', 'RIGHT')
    redis.call('SET', lease, 'token', 'EX', 300)
    redis.call('HINCRBY', task, 'attempts', 1)
    local size = #redis.call('HGETALL', task)
    if redis.call('GET', lease) then redis.call('DEL', lease) end
    redis.call('LREM', KEYS[3], 1, number)
    redis.call('ZADD', KEYS[4], number, number)
    redis.call('XADD', KEYS[5], '*', 'task', number, 'event', 'finished')
    return size"""}
CONSTANTS = {'value': 'x' * VALUE_SIZE, **{name: hashlib.sha1 (text.encode ()).hexdigest () for name, text in SCRIPTS.items ()}}


class Layout (NamedTuple):
    """The threads of each node, the partitions of a cluster, and the clients."""

    routers: int = 1
    actors: int = 2
    partitions: int = 1
    connections: int = CONNECTIONS
    depth: int = DEPTH


class Workload (NamedTuple):
    """Semicolons separate commands. `_expand` fills in their placeholders."""

    name: str
    commands: str
    targets: tuple [float, float]  # For each of DEPLOYMENTS
    setup: str = ''  # Runs `size` times on an empty database
    size: int = 0


STRINGS = 'SET string:{key} {value}', KEYS
HASH = 'HSET hash field:{index} {number}', 20
LIST = 'RPUSH list {value}', 2000
SCORES = 'ZADD scores {number} member:{index}', ELEMENTS
COUNTERS = 'INCR counter:{key}; HSET hash:{key} owner nobody count 1 status new', KEYS
SCATTERED_SET = Workload ('SET', 'SET string:{index} {value}', (0, 0), 'SET string:{index} {value}', ELEMENTS)
#  Nobody writes the watched key, so the transaction never fails.
WATCHED_MULTI = Workload ('WATCH and MULTI', 'WATCH guard; MULTI; SET first:{index} {value}; SET second:{index} {value}; EXEC',
                          (0, 0), 'SET first:{index} {value}; SET second:{index} {value}', KEYS)
WORKLOADS = [
    Workload ('GET', 'GET string:{key}', (0.6, 0.6), *STRINGS),
    Workload ('SET', 'SET string:{key} {value}', (0.8, 0.6), *STRINGS),
    Workload ('INCR', 'INCR counter:{key}', (0.9, 0.7), *COUNTERS),
    Workload ('MGET of 10 keys', 'MGET' + ''.join (f' string:{key}' for key in range (10)), (0.6, 0.6), *STRINGS),
    Workload ('HSET of 3 fields', 'HSET hash:{key} owner u{number} count {number} status open', (0.9, 0.5), *COUNTERS),
    Workload ('HGET', 'HGET hash field:{index}', (0.7, 0.7), *HASH),
    Workload ('HGETALL of 20 fields', 'HGETALL hash', (0.35, 0.35), *HASH),
    Workload ('LPUSH', 'LPUSH list {value}', (0.8, 0.5), *LIST),
    Workload ('RPOP', 'RPOP list', (0.8, 0.5), *LIST),
    Workload ('LRANGE of 100 elements', 'LRANGE list 0 99', (0.5, 0.55), 'RPUSH list e{number}', 1000),
    Workload ('SADD', 'SADD set new:{number}', (1.0, 0.7), 'SADD set old:{index}', ELEMENTS),
    Workload ('ZADD', SCORES [0], (1.9, 1.3), *SCORES),
    Workload ('ZRANGE of 20 members', 'ZRANGE scores 0 19 WITHSCORES', (1.2, 1.3), *SCORES),
    Workload ('XADD with MAXLEN', 'XADD stream MAXLEN ~ 200 * event view page {number}', (0.5, 0.3), 'XADD stream * a b', 200),
    Workload ('LMOVE', 'LMOVE list other RIGHT LEFT', (0.9, 0.6), *LIST),
    Workload ('MULTI of 3 commands', 'MULTI; INCR counter:{key}; HINCRBY hash:{key} count 1; EXPIRE hash:{key} 600; EXEC',
              (0.6, 0.4), *COUNTERS),
    Workload ("a rate limiter's script", 'EVALSHA {limiter} 1 limit:{key}', (0.75, 0.6)),
    Workload ("a job's script", 'EVALSHA {job} 5 tasks queued running finished history {value}', (0.6, 0.45))]


def _expand (template: str, indexes: Iterable [int], size: int, dice: random.Random) -> list [list [str]]:
    texts = (template.format (index=index % max (size, 1), key=index % KEYS, number=dice.randint (1, 999999), **CONSTANTS)
             for index in indexes)
    return [command.split () for text in texts for command in text.split (';')]


class Connection:
    def __init__ (self, port: int) -> None:
        self._stream = socket.create_connection (('127.0.0.1', port), TIMEOUT_SECONDS).makefile ('rwb')
        self._unanswered = 0

    def send (self, commands: Sequence [Sequence [str]]) -> None:
        lines = (line for words in commands for line in (f'*{len (words)}', *(f'${len (word)}\r\n{word}' for word in words)))
        self._stream.write (''.join (line + '\r\n' for line in lines).encode ())
        self._stream.flush ()
        self._unanswered += len (commands)

    def receive (self) -> list [Any]:
        count, self._unanswered = self._unanswered, 0
        return [self._reply () for _ in range (count)]

    def call (self, *words: str) -> Any:
        self.send ([words])
        return self.receive () [0]

    def _reply (self) -> Any:
        line = self._stream.readline ().decode ().rstrip ()
        if not line or line.startswith (('-', '$-', '*-')):
            raise processes.Failed (f'a command has failed or found nothing: {line or "the server has disconnected"}')
        if line [0] == '$':
            return self._stream.read (int (line [1:]) + 2).decode ().rstrip ()
        return [self._reply () for _ in range (int (line [1:]))] if line [0] == '*' else line [1:]


class Deployment:
    """Servers under callgrind. Against three members, Valkey has one replica."""

    def __init__ (self, bench: Bench, is_zgrid: bool, replicated: bool, layout: Layout = Layout ()) -> None:
        self._layout = layout
        self._bench, self._directory = bench, Path (bench.directory ())
        self._controls: list [socket.socket] = []
        self._awaits_replica = replicated and not is_zgrid
        processes.output (['cc', '-O2', '-shared', '-fPIC', '-pthread', '-o', str (self._directory / 'hooks.so'),
                           str (Path (__file__).parents [1] / 'callgrind_hooks.c')])
        port = self._start_zgrid (3 if replicated else 1) if is_zgrid else self._start_valkey ()
        self._connections = [Connection (port) for _ in range (layout.connections)]
        for text in SCRIPTS.values ():
            self._connections [0].call ('SCRIPT', 'LOAD', text)

    def _start (self, program: str, *flags: str) -> None:
        environment = {**os.environ, 'LD_PRELOAD': str (self._directory / 'hooks.so')}
        binary = Path (program).parent / '.libs' / Path (program).name
        if binary.exists ():  # The program is libtool's wrapper script
            program, environment ['LD_LIBRARY_PATH'] = str (binary), str (binary.parent)
        control, stdin = socket.socketpair ()
        with stdin:
            processes.start (['valgrind', '--quiet', '--tool=callgrind', '--instr-atstart=no', '--vgdb=no',
                              '--toggle-collect=serverCron', '--collect-atstart=yes',
                              f'--callgrind-out-file={self._directory}/counts.%p', program, *flags],
                             env=environment, stdin=stdin, stdout=subprocess.DEVNULL)
        control.settimeout (TIMEOUT_SECONDS)
        self._controls.append (control)

    def _start_zgrid (self, members: int) -> int:
        clients, peers = ([f'tcp://127.0.0.1:{processes.free_port ()}' for _ in range (members)] for _ in range (2))
        settings = ['log.level=error', f'node.routers={self._layout.routers}', f'storage.actors={self._layout.actors}',
                    'gateway.deadline=60000', 'stats.slow=60000000', 'storage.path=']
        for index in range (members):
            cluster = ['--peer', peers [index], '--seeds', ','.join (peers), '--expect', str (members),
                       '--set', f'cluster.partitions={self._layout.partitions}',
                       '--set', 'cluster.copies=2', '--set', 'cluster.profile=wan'] if members > 1 else []
            self._start (self._bench.program ('zgridd'), '--name', f'member{index}', '--client', clients [index], *cluster,
                         *(word for setting in settings for word in ('--set', setting)))
        ports = [processes.port_of (client) for client in clients]
        for port in ports:
            processes.until ('zgridd under callgrind', partial (processes.is_listening, port))
        if members == 1:
            return ports [0]
        processes.until ('a cluster under callgrind', lambda: self._bench.is_balanced (clients [0], members), pause=0.5)
        return ports [int (self._bench.ask (clients [0], 'partitions') [0] ['primary'].removeprefix ('member'))]

    def _start_valkey (self) -> int:
        """Valkey may read the processor's clock, which cannot be slowed. So its timer, serverCron, is left out of the
        counts, and must not shrink the reply buffers of connections that only appear to be idle."""
        port = processes.free_port ()
        start = partial (self._start, self._bench.options.valkey, '--bind', '127.0.0.1', '--dir', str (self._directory),
                         '--save', '', '--hz', '1', '--slowlog-log-slower-than', '-1', '--repl-diskless-sync-delay', '0')
        start ('--port', str (port), '--enable-debug-command', 'local')
        processes.until ('Valkey under callgrind', lambda: processes.is_listening (port))
        connection = Connection (port)
        connection.call ('DEBUG', 'REPLYBUFFER', 'RESIZING', '0')
        if self._awaits_replica:
            start ('--port', str (processes.free_port ()), '--replicaof', '127.0.0.1', str (port))
            connection.call ('SET', 'probe', '1')
            processes.until ("Valkey's replica", lambda: bool (connection.call ('WAIT', '1', '100') == '1'))
        return port

    def _count (self) -> int:
        """The instructions since the last call."""
        if self._awaits_replica:
            self._connections [0].send ([('SET', 'probe', '1'), ('WAIT', '1', '0')])
            self._connections [0].receive ()
        for control in self._controls:
            control.sendall (b'.')
        if not all (control.recv (1) for control in self._controls):
            raise processes.Failed ('a server has exited under callgrind')
        total = 0
        for profile in self._directory.glob ('counts.*.*'):
            total += int (profile.read_bytes ().rpartition (b'\ntotals:') [2])
            profile.unlink ()
        return total

    def _run (self, workload: Workload, pipelines: int, dice: random.Random) -> float:
        for _ in range (pipelines):
            batches = [_expand (workload.commands, dice.sample (range (ELEMENTS), self._layout.depth), workload.size, dice)
                       for _ in self._connections]
            for connection, batch in zip (self._connections, batches):
                connection.send (batch)
            for connection in self._connections:
                connection.receive ()
        return self._count () / (pipelines * self._layout.connections * self._layout.depth)

    def measure (self, workload: Workload) -> float:
        dice, connection = random.Random (1), self._connections [0]
        connection.call ('FLUSHDB')
        for first in range (0, workload.size, KEYS):
            connection.send (_expand (workload.setup, range (first, min (first + KEYS, workload.size)), workload.size, dice))
            connection.receive ()
        self._count ()
        self._run (workload, 1, dice)  # Compiles scripts and grows buffers
        return self._run (workload, min (PIPELINES, self._bench.size (PIPELINES)), dice)


def instructions (bench: Bench) -> list [Line]:
    deployment = cache (partial (Deployment, bench))

    def count (is_zgrid: bool, replicated: bool, workload: Workload) -> float:
        try:
            return deployment (is_zgrid, replicated).measure (workload)
        except OSError as error:
            raise processes.Failed (f'{workload.name}: {error}')

    peer = servers.release_name (bench.options.valkey)
    return [Line (f'Instructions for {workload.name}: {label}', INSTRUCTIONS, partial (count, True, index > 0, workload),
                  {peer: partial (count, False, index > 0, workload)}, workload.targets [index])
            for index, label in enumerate (DEPLOYMENTS) for workload in WORKLOADS]


def scattered (bench: Bench) -> list [Line]:
    """Pipelines of SET, and transactions, whose keys are in many partitions."""
    @bench.once_per_round
    def count (replicated: bool, layout: Layout, workload: Workload = SCATTERED_SET) -> float:
        try:
            return Deployment (bench, True, replicated, layout).measure (workload)
        except OSError as error:
            raise processes.Failed (f'{workload.name}: {error}')
        finally:
            processes.kill_all ()

    shallow, deep = Layout (partitions=271), Layout (partitions=271, connections=50, depth=64)
    return [*(Line (f'Instructions for SET: through one of 3 members, {layout.connections} x {layout.depth}', INSTRUCTIONS,
                    partial (count, True, layout), target=14000) for layout in (shallow, deep)),
            Line ('Instructions for SET: standalone, 3 routers and 4 storage actors, 50 x 64', INSTRUCTIONS,
                  partial (count, False, deep._replace (routers=3, actors=4)),
                  {'1 router and 2 storage actors': partial (count, False, deep)}, 1.1),
            *(Line (f'Instructions for {WATCHED_MULTI.name} across partitions: {label}', INSTRUCTIONS,
                    partial (count, replicated, shallow._replace (depth=1), WATCHED_MULTI))
              for label, replicated in (('standalone', False), ('through one of 3 members', True)))]
