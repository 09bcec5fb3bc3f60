"""client_group: the base of the clients that run inside this process, as asyncio tasks in a thread of their own.

SPDX-License-Identifier: MPL-2.0
"""
import asyncio
import contextlib
import random
import threading
import time
from collections.abc import Coroutine, Iterator
from typing import Any

import zgrid
from cluster import check
from operation import Operation

#  This is much longer than any fault, so the client library retries a request until it has an answer.
CLIENT_TIMEOUT_SECONDS = 30
STOP_SECONDS = 4 * CLIENT_TIMEOUT_SECONDS
CANCEL_ATTEMPTS, CANCEL_SECONDS = 50, 0.1


class ClientGroup:
    """A subclass sets `kind`, and implements `run`, which returns soon after `stopping` is set."""
    kind: str

    def __init__(self, seed: int) -> None:
        self.dice = random.Random(f"{self.kind} {seed}")
        self.operations: list[Operation] = []
        self.last_success = 0
        self.failure: BaseException | None = None
        self.stopping = asyncio.Event()
        self.tasks: set[asyncio.Task[None]] = set()
        self.loop = asyncio.new_event_loop()
        self.thread = threading.Thread(target=self.loop.run_forever, daemon=True)

    async def run(self) -> None:
        raise NotImplementedError

    def start(self) -> None:
        self.thread.start()
        self.spawn(self.run())

    def spawn(self, work: Coroutine[Any, Any, None]) -> None:
        """Starts a task, from any thread. If it raises an exception, the check cannot be completed."""
        def finished(task: asyncio.Task[None]) -> None:
            self.tasks.remove(task)
            self.failure = self.failure or (None if task.cancelled() else task.exception())

        def create() -> None:
            self.tasks.add(task := self.loop.create_task(work))
            task.add_done_callback(finished)
        self.loop.call_soon_threadsafe(create)

    async def pause(self, shortest: float, longest: float) -> bool:
        """Waits for a random number of seconds. Returns False as soon as the group is stopping."""
        with contextlib.suppress(asyncio.TimeoutError):
            await asyncio.wait_for(self.stopping.wait(), self.dice.uniform(shortest, longest))
        return not self.stopping.is_set()

    @contextlib.contextmanager
    def record(self, user: object, op: str, key: str, value: int = 0) -> Iterator[Operation]:
        """Records the block as an operation, which is in doubt unless the block sets its status. An outage ends the block."""
        operation = Operation(f"{user} ({self.kind})", op, key, value, start=time.monotonic_ns())
        try:
            yield operation
        except zgrid.Maybe:
            pass
        except (zgrid.Timeout, zgrid.Unavailable, zgrid.Conflict, zgrid.Locked):
            operation.status = "nothing"
        finally:
            operation.end = time.monotonic_ns()
            self.operations.append(operation)
            if operation.completed:
                self.last_success = operation.end

    def check_running(self) -> None:
        check(self.failure is None, f"a {self.kind} client has failed: {self.failure!r}")

    def has_progressed_since(self, moment: int) -> bool:
        self.check_running()
        return self.last_success > moment

    def stop(self) -> None:
        """Starts no more operations, and waits for those in progress."""
        async def finish() -> bool:
            self.stopping.set()
            return not self.tasks or not (await asyncio.wait(self.tasks, timeout=STOP_SECONDS))[1]
        check(asyncio.run_coroutine_threadsafe(finish(), self.loop).result(), f"a {self.kind} client hangs")

    def end(self) -> None:
        """Cancels every task, including those of the client library."""
        async def cancel_all() -> None:
            self.stopping.set()
            #  A cancelled task may start to clean up, which waits for servers that can be down.
            for _ in range(CANCEL_ATTEMPTS):
                tasks = asyncio.all_tasks() - {asyncio.current_task()}
                if not tasks:
                    break
                for task in tasks:
                    task.cancel()
                await asyncio.wait(tasks, timeout=CANCEL_SECONDS)
        asyncio.run_coroutine_threadsafe(cancel_all(), self.loop).result()
        self.loop.call_soon_threadsafe(self.loop.stop)
        self.thread.join()
        self.loop.close()
