"""Sends HTTP requests at a steady rate."""

import asyncio
import threading
import time
from collections import Counter
from typing import Any

import aiohttp

RATE = 220
CONCURRENT = 200
MIN_RATE = 200
"""The least average rate that the traffic tests accept. Timers make it slightly lower than ``RATE``."""


class LoadGenerator:
    """Requests to each URL in turn, from a thread of its own, between ``start`` and ``stop``."""

    def __init__(self, *urls: str, rate: int = RATE) -> None:
        self.urls = urls
        self._per_second = rate
        self.answers: Counter[str] = Counter()
        self.failures: list[str] = []
        self.seconds = 0.0
        self._stop = threading.Event()
        self._thread = threading.Thread(target=lambda: asyncio.run(self._generate_load()), name="load")

    def start(self) -> None:
        self._thread.start()

    def stop(self) -> None:
        self._stop.set()
        self._thread.join()

    @property
    def rate(self) -> float:
        return (sum(self.answers.values()) + len(self.failures)) / self.seconds

    async def _generate_load(self) -> None:
        began = time.monotonic()
        connector = aiohttp.TCPConnector(force_close=True, limit=0)
        # Waits in front of the session, so that the timeout of a request begins when it is sent.
        self._request_slots = asyncio.Semaphore(CONCURRENT)
        session = aiohttp.ClientSession(connector=connector, trace_configs=[_create_trace_config()])
        async with session, asyncio.TaskGroup() as group:
            sent = 0
            while not self._stop.is_set():
                due = int((time.monotonic() - began) * self._per_second)
                for number in range(sent, due):
                    group.create_task(self._send_request(session, self.urls[number % len(self.urls)]))
                sent = max(sent, due)
                await asyncio.sleep(0.005)
        self.seconds = time.monotonic() - began

    async def _send_request(self, session: aiohttp.ClientSession, url: str) -> None:
        async with self._request_slots:
            steps = {"began": time.time()}
            try:
                async with session.get(
                    url, timeout=aiohttp.ClientTimeout(total=15), trace_request_ctx=steps
                ) as response:
                    text = await response.text()
                    if response.status == 200 and "web-" in text:
                        self.answers[text] += 1
                    else:
                        self.failures.append(f"{url}: {response.status} {text[:80]!r}")
            except (aiohttp.ClientError, TimeoutError, OSError) as error:
                timeline = ", ".join(f"{name} {timestamp:.2f}" for name, timestamp in steps.items())
                self.failures.append(f"{url}: {error!r} ({timeline}, failed {time.time():.2f})")


def _create_trace_config() -> aiohttp.TraceConfig:
    """Notes in the context of each request when it was connected and when it was sent."""

    def make_recorder(name: str) -> Any:
        async def record_time(session: aiohttp.ClientSession, context: Any, event: Any) -> None:
            context.trace_request_ctx[name] = time.time()

        return record_time

    config = aiohttp.TraceConfig()
    config.on_connection_create_end.append(make_recorder("connected"))
    config.on_request_headers_sent.append(make_recorder("sent"))
    return config
