"""Lets the requests of a user take turns at work that needs much memory."""

import asyncio
from collections import Counter

from orchestrator.apimachinery import errors
from orchestrator.apiserver.flowcontrol.fairness import FifoSemaphore

WAIT_SECONDS = 30.0
"""How long a request waits for its turn."""


class TurnQueue:
    """At most ``max_running`` requests of each key run at once, and at most ``max_waiting`` wait in FIFO order."""

    def __init__(self, max_running: int, max_waiting: int) -> None:
        self._max_running = max_running
        self._max_requests = max_running + max_waiting
        self._semaphores: dict[str, FifoSemaphore] = {}
        self._request_counts: Counter[str] = Counter()

    async def acquire(self, key: str) -> None:
        """Wait for a turn, which ``release`` ends. Raises TooManyRequests."""
        if self._request_counts[key] >= self._max_requests:
            raise errors.too_many_requests("too many large requests are waiting, please try again later")
        if key not in self._semaphores:
            self._semaphores[key] = FifoSemaphore(self._max_running)
        self._request_counts[key] += 1
        if self._semaphores[key].take_nowait():
            return
        try:
            async with asyncio.timeout(WAIT_SECONDS):
                await self._semaphores[key].take()
        except BaseException as error:
            self._forget_request(key)
            if isinstance(error, TimeoutError):
                raise errors.too_many_requests("too many large requests are running, please try again later") from error
            raise

    def release(self, key: str) -> None:
        self._semaphores[key].release()
        self._forget_request(key)

    def _forget_request(self, key: str) -> None:
        self._request_counts[key] -= 1
        if not self._request_counts[key]:
            del self._request_counts[key], self._semaphores[key]


class TimedTurn:
    """An acquired turn that ends with ``release``, or after ``seconds`` at the latest."""

    def __init__(self, queue: TurnQueue, key: str, seconds: float) -> None:
        self._queue = queue
        self._key = key
        self._timer: asyncio.TimerHandle | None = asyncio.get_running_loop().call_later(seconds, self.release)

    @property
    def has_ended(self) -> bool:
        return self._timer is None

    def end_within(self, seconds: float) -> None:
        """Replace the remaining time of the turn, unless the turn has ended."""
        if self._timer is not None:
            self._timer.cancel()
            self._timer = asyncio.get_running_loop().call_later(seconds, self.release)

    def release(self) -> None:
        """End the turn. The second call does nothing."""
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
            self._queue.release(self._key)
