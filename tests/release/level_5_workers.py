"""level_5_workers: the clients of level_4_workers.py, and those that need format level 5. Native transactions compete for the
same keys, and dead letters return to their queues.

SPDX-License-Identifier: MPL-2.0
"""
from typing import Any

from deployment import Deployment, Worker
from level_4_workers import LEVEL_4_WORKERS
from upgrades import HOUR
from cluster import check


class OldClientWorker(Worker):
    def __init__(self, deployment: Deployment) -> None:
        super().__init__(deployment)
        self.grid = deployment.old_client()

    def finish(self) -> None:
        super().finish()
        self.grid.close()


class Orders(OldClientWorker):
    """Several of these change the same keys in different partitions. Each transaction must take effect once and as a whole."""

    def step(self) -> None:
        def order(transaction: Any) -> list[int]:
            shop = transaction.map("shop")
            counts = [int(shop.get(key) or 0) for key in ("sold", "billed")]
            shop["sold"], shop["billed"] = ("%d" % (count + 1) for count in counts)
            shop.add(self.name)
            return counts

        sold, billed = self.grid.transact(order, timeout=60)
        self.done += 1
        own = int(self.grid.map("shop")[self.name])
        check(sold == billed and own == self.done, "order %d saw %d sold, %d billed and %d own" % (self.done, sold, billed, own))


class DeadLetters(OldClientWorker):
    """Each job fails with a reason, is requeued, and then succeeds."""

    def step(self) -> None:
        queue = self.grid.map("work").queue("failing:%d" % (self.done % 6), lease=HOUR, max_attempts=1)
        value, reason = b"%d" % self.done, "failure %d" % self.done
        queue.push(value)
        check(queue.take(timeout=30).release(reason=reason), "the lease of job %d was lost" % self.done)
        letters = self.grid.request("JOBS", "work", "failing:%d" % (self.done % 6), 0).value["dead_letters"]
        check([list(one) for one in letters] == [[value, reason]], "the dead letters are %r" % letters)
        check(queue.requeue_dead() == 1, "job %d was not requeued" % self.done)
        job = queue.take(timeout=30)
        check(job and job.value == value and job.ack(), "job %d did not return" % self.done)
        self.done += 1


LEVEL_5_WORKERS = *LEVEL_4_WORKERS, Orders, Orders, DeadLetters
