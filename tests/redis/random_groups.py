"""random_groups: seeded random commands on consumer groups, valid and invalid.

SPDX-License-Identifier: MPL-2.0
"""
from typing import Any

from random_commands import Commands

USUAL = """XADD key new_id pair; XADD key new_id pair; XDEL key id id*; XLEN key; XREVRANGE key + - COUNT 2;
    XGROUP CREATE key group position create_option?; XGROUP CREATECONSUMER key group consumer;
    XREADGROUP GROUP group consumer read_option* STREAMS key >; XREADGROUP GROUP group consumer COUNT 20 STREAMS key >;
    XREADGROUP GROUP group consumer read_option* STREAMS key key after after; XACK key group id id*; XPENDING key group;
    XPENDING key group idle_option? range_id range_id count consumer?; XPENDING key group - + 2000;
    XCLAIM key group consumer idle id id* claim_option*; XAUTOCLAIM key group consumer idle range_id autoclaim_option*;
    XINFO GROUPS key; XINFO CONSUMERS key group; XINFO STREAM key; XINFO STREAM key FULL count_option?;
    XGROUP DELCONSUMER key group consumer; XGROUP SETID key group position create_option?"""
RARE = """XGROUP DESTROY key group; XTRIM key trim; XTRIM key MAXLEN 0; DEL key; SET key value; RENAME key key;
    COPY key key REPLACE; XREAD read_option STREAMS key after; XREAD GROUP group consumer STREAMS key 0;
    XREADGROUP COUNT 1 NOACK STREAMS key >; XREADGROUP GROUP group consumer STREAMS key key >; XINFO STREAM key value;
    XPENDING key group id*; XGROUP CREATE key group position create_option*; XSETID key whole_id"""
#  Times are either recent or ten days ago, so that the servers' clocks do not matter.
DAY = 86400000


class GroupCommands(Commands):
    def next(self, in_multi: bool = False) -> list[str]:
        return self.make(RARE if self.random.random() < 0.07 else USUAL)

    def fill(self, key: str) -> list[list[str]]:
        """The consumers take turns, so that their pending entries are interleaved."""
        reads = [["XREADGROUP", "GROUP", "workers", self.consumer(), "COUNT", self.pick("1", "2", "9"), "STREAMS", key, ">"]
                 for _ in range(self.spread // 6)]
        return [*super().fill(key), ["XGROUP", "CREATE", key, "workers", "0"], *reads]

    def group(self) -> str:
        return self.pick(*["workers"] * 6, "", "STREAMS")

    def consumer(self) -> str:
        return self.pick("ann", "anna", "", "NOACK", "b" * 600)

    def position(self) -> Any:
        return self.pick("$", 0, self.id())

    def after(self) -> Any:
        return self.rarely(self.pick(">", 0, self.read_id()), "$")

    def idle(self) -> Any:
        return self.rarely(self.pick(0, 0, DAY), -1, "x")

    def idle_option(self) -> Any:
        return "IDLE", self.idle()

    def create_option(self) -> Any:
        return self.rarely(self.pick("MKSTREAM", ("ENTRIESREAD", self.integer())), "x", "ENTRIESREAD")

    def read_option(self) -> Any:
        return self.pick("NOACK", self.count_option(), self.count_option())

    def claim_option(self) -> Any:
        usual = self.pick("FORCE", "JUSTID", ("IDLE", 10 * DAY), ("TIME", self.pick(-5, 2 ** 62)),
                          ("RETRYCOUNT", self.count()), ("LASTID", self.id()))
        return self.rarely(usual, "x", ("IDLE", "x"), ("TIME", "x"))

    def autoclaim_option(self) -> Any:
        return self.rarely(self.pick("JUSTID", self.count_option()), "x")
