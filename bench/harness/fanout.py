#  fanout: messages that are published to one channel and read by its subscribers, against a bare XPUB socket.
#  SPDX-License-Identifier: MPL-2.0
from functools import cache, partial

from .bench import VALUE_SIZE, Bench
from .lines import MILLIONS, Line

BATCH = 64


def fanout (bench: Bench) -> list [Line]:
    node = cache (bench.zgridd)

    def rate (bare: bool, subscribers: int, messages: int, batch: int) -> float:
        mode = ['bare'] if bare else ['zgrid', node () [1]]
        return float (bench.run ('bench-fanout', *mode, '-s', subscribers, '-n', bench.size (messages), '-z', VALUE_SIZE,
                                 '-b', batch) ['messages_per_second'])

    return [Line (f'{what}, fan-out {subscribers}, messages delivered', MILLIONS,
                  partial (rate, False, subscribers, messages // share, batch),
                  {'bare XPUB and SUB': partial (rate, True, subscribers, messages // share, batch)}, target)
            for batch, target, what, share in ((BATCH, 0.7, f'PUBLISH in batches of {BATCH}', 1),
                                               (1, 0.25, 'Unbatched PUBLISH', 10))
            for subscribers, messages in ((1, 2000000), (10, 600000), (100, 60000))]
