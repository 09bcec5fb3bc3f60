#  published: the tables of README.md and doc/benchmarks.md. Their cells name the lines that bench/publish measures.
#  SPDX-License-Identifier: MPL-2.0
from fnmatch import fnmatchcase
from typing import NamedTuple


class Figure (NamedTuple):
    """A line of bench/run. The pattern matches the end of its label, and `*` stands for a version or a size."""

    row: str
    pattern: str

    def __str__ (self) -> str:
        return f'{self.row}: {self.pattern}'

    def matches (self, label: str) -> bool:
        return fnmatchcase (label, '*' + self.pattern)


class Cell (NamedTuple):
    figure: Figure
    part: str  # One of the parts in pages.py


Row = list [str | Cell]


class Table (NamedTuple):
    head: list [str]
    rows: list [Row]


#  These rows measure sizes, which hardly vary, or idle servers, which take long to settle
ONE_ROUND = ('memory', 'small-collections', 'collection-memory', 'members', 'registry-idle')
BETTER = 'Times better'


def _cells (figure: Figure, *parts: str) -> Row:
    return [Cell (figure, part) for part in parts]


def _against (what: str, row: str, pattern: str) -> Row:
    return [what, *_cells (Figure (row, pattern), 'ours', 'theirs', 'range')]


def _against_named (what: str, row: str, pattern: str) -> Row:
    return [what, *_cells (Figure (row, pattern), 'ours', 'peer', 'theirs', 'range')]


class Store (NamedTuple):
    row: str
    peer: str

    def figure (self, operation: str, metric: str = 'throughput') -> Figure:
        return Figure (self.row, f'{operation}, 50 tasks, {metric}, against {self.peer}')

    def cells (self, side: str) -> Row:
        """The columns for zgrid (`ours`) or for this store (`theirs`)."""
        row: Row = []
        for operation in ('writes', 'reads'):
            row += [Cell (self.figure (operation), side), Cell (self.figure (operation, 'p99'), side),
                    '' if side == 'ours' else Cell (self.figure (operation), 'range')]
        return row

    def multiples (self) -> Row:
        return [Cell (self.figure (operation), 'multiple') for operation in ('writes', 'reads')]


def _stores (replicas: str, *stores: Store) -> list [Row]:
    ours: Row = [replicas, 'zgrid', *stores [0].cells ('ours')]
    theirs: list [Row] = [['', Cell (store.figure ('writes'), 'peer'), *store.cells ('theirs')] for store in stores]
    return [ours, *theirs]


def _redis (setup: str, shape: str, peer: str = 'no waiting') -> Figure:
    return Figure ('three-replicas', f'{setup}: {shape}, against *{peer}*')


def _redis_rows (name: str, setup: str) -> list [Row]:
    return [[name if number == 0 else '', what, *_cells (figure, 'ours', 'theirs', 'range')]
            for number, (what, figure) in enumerate ((
                ('`SET`', _redis (setup, 'PUT, 50 connections', 'WAITAOF')),
                ('`SET`, pipelined', _redis (setup, 'PUT, 50 x 64 in flight', 'WAITAOF')),
                ('`GET`', _redis (setup, 'GET, 50 connections')),
                ('`GET`, pipelined', _redis (setup, 'GET, 50 x 64 in flight'))))]


def _client (language: str) -> Row:
    workloads = ('one PUT at a time', 'one GET at a time', '50 tasks, PUT', '50 tasks, GET')
    return [language, *(Cell (Figure ('client-libraries', f'{language} client: {what}'), 'named') for what in workloads)]


def _members (what: str, pattern: str) -> Row:
    return [what, *(Cell (Figure ('members', f'{count} real members synced: {pattern}'), 'ours') for count in (3, 39))]


ETCD, NATS = Store ('stores-3-synced', 'etcd *'), Store ('stores-3-synced', 'NATS *')
VALKEY_CLUSTER, OLRIC = Store ('stores-2-synced', '* rueidis, no waiting'), Store ('stores-2-in-memory', 'Olric *')
CHANGES = Figure ('followers-changes', 'that reach ten followers')
SYNC = Figure ('followers-bulk', 'follow * rows, until synced')
OWN = Figure ('followers-owned', 'until a follower has them')

README = {
    'stores': Table (['zgrid compared with', 'Notes', 'Writes', 'Reads'], [
        ['etcd; three synced replicas', 'It promises the same as zgrid', *ETCD.multiples ()],
        ['Olric; two replicas in memory', 'Its consistency is best effort', *OLRIC.multiples ()],
        ['Valkey Cluster with rueidis; two synced replicas', 'It does not wait for the replica, so a failover can lose writes',
         *VALKEY_CLUSTER.multiples ()]])}

BENCHMARKS = {
    'followers': Table (['', 'zgrid', 'etcd', BETTER], [
        _against ('List a map of ten rows', 'followers-small', 'list a map of ten rows'),
        _against ('Connect, and follow those ten', 'followers-small', 'follow ten rows'),
        _against ('From the start of a write to one follower', 'followers-delay', 'to one follower'),
        _against ('The same to the last of 100 followers', 'followers-delay', 'to the last of * followers'),
        _against ('Changes from 500 tasks that reach ten followers', *CHANGES),
        _against ('Store 300,000 rows', 'followers-bulk', 'store * rows'),
        _against ('Follow those, until synced', *SYNC),
        _against ('Own 50,000 rows, until a follower has them', *OWN),
        _against ('Release them, until they have left that follower', 'followers-owned', 'have left that follower'),
        _against ("The servers' CPU time for an idle registry of 1,000 workers and 100 followers", 'registry-idle',
                  'followers, CPU time')]),
    'stores': Table (['Replicas', 'Store', 'Writes', 'p99', "zgrid's speed", 'Reads', 'p99', "zgrid's speed"], [
        *_stores ('3, synced', ETCD, NATS), *_stores ('2, synced', VALKEY_CLUSTER), *_stores ('2, in memory', OLRIC)]),
    'redis': Table (['Setup', 'Command', 'zgrid', 'Valkey', BETTER], [
        *_redis_rows ('Sentinel mode, at the master', 'sentinel mode'),
        ['', '`SET`, if Valkey does not wait for its replicas', '',
         *_cells (_redis ('sentinel mode', 'PUT, 50 connections'), 'theirs', 'range')],
        *_redis_rows ('Partitioned, at one member', 'partitioned')]),
    'standalone': Table (['', 'zgrid', 'Compared with', 'Its result', BETTER], [
        _against_named ('`SET`', 'in-memory', 'PUT, 50 connections, Redis protocol'),
        _against_named ('`GET`', 'in-memory', 'GET, 50 connections, Redis protocol'),
        _against_named ('Embedded read', 'embedded', 'Embedded GET, value copied')]),
    'clients': Table (['Client', 'One write at a time', 'One read at a time', 'Writes from 50 tasks', 'Reads from 50 tasks'], [
        ['C', *(Cell (Figure ('client', f'Single {mix}, C client, p50'), 'named') for mix in ('PUT', 'GET')), '', ''],
        *map (_client, ('Python', 'Node.js', 'Java', 'Go'))]),
    'failover': Table (['The coordinator', 'All keys are writable after'], [
        [what.capitalize (), Cell (Figure ('failover', f'the coordinator {what}'), 'ours')]
        for what in ('is killed', 'goes silent')]),
    'memory': Table (['', 'zgrid', 'Compared with', 'Its result', BETTER], [
        _against_named ('Overhead of an entry with a TTL, under eviction', 'memory', 'against VmRSS'),
        _against_named ('An element of a hash with a million', 'collection-memory', 'Hash of * per element, resident'),
        _against_named ('A hash of ten short elements', 'small-collections', 'Hashes with *'),
        _against_named ('A set of ten integers', 'small-collections', 'Sets of integers with *'),
        _against_named ('A sorted set of ten short elements', 'small-collections', 'Sorted sets with *'),
        _against_named ('A short entry of a stream', 'small-collections', 'Stream of *')]),
    'slower': Table (['', 'zgrid', 'Valkey', BETTER], [
        _against ('`GET` from one connection, partitioned', 'replicated', 'GET, 1 connection, Redis protocol'),
        _against ('A script on two random keys, partitioned', 'several-keys', 'two random keys: 3 members'),
        _against ('The same with one partition', 'several-keys', 'two random keys: 3 members, 1 partition, at the primary'),
        _against ('BullMQ without a hash tag, partitioned', 'bullmq', 'in memory, without a hash tag'),
        _against ('The same with a hash tag', 'bullmq', 'with a hash tag, at another member'),
        _against ('`SINTER` of two sets of 1,000, standalone', 'several-keys', 'sets of 1,000: standalone')]),
    'members': Table (['Members', '3', '39'], [
        _members ('Idle CPU time of the busiest member', 'idle CPU time of the busiest member'),
        _members ('Idle CPU time of the median member', 'idle CPU time of the median member'),
        _members ('Resident memory of the largest member', 'resident memory *'),
        _members ('Failover after the coordinator goes silent', 'failover *')])}

PAGES = {'README.md': README, 'doc/benchmarks.md': BENCHMARKS}


def figures () -> dict [str, list [Figure]]:
    """Every published figure, by its row of bench/run."""
    unique = dict.fromkeys (cell.figure for tables in PAGES.values () for table in tables.values ()
                            for row in table.rows for cell in row if isinstance (cell, Cell))
    return {name: [figure for figure in unique if figure.row == name] for name, _ in unique}
