"""Watchers that receive all changes from the first one on, and continue at another member if theirs fails."""

import asyncio
import contextlib

from tests.store.members.gateway_client import FIRST_REVISION, GatewayClient, Json, from_base64, revision_of
from tests.store.simulation.watchers import WatchSpan

RETRY_SECONDS = 0.1


class RecordingWatcher:
    """A watcher that records all received events in ``stretch``. After a lost watch it resumes at the next member,
    after the last revision received."""

    def __init__(self, hosts: list[str], prefix: str) -> None:
        self.stretch = WatchSpan(0, prefix)
        self.values: dict[tuple[int, str], bytes | None] = {}
        self.begun = 0
        """The number of watches that it has opened."""
        self._hosts = hosts
        self._progressed = asyncio.Event()

    async def run(self) -> None:
        while True:
            gateway = GatewayClient(self._hosts[self.begun % len(self._hosts)])
            self.begun += 1
            with contextlib.suppress(OSError, EOFError, ValueError):
                async for message in gateway.watch(self.stretch.prefix, self.stretch.end + 1):
                    if "result" not in message or message["result"].get("canceled"):
                        break
                    self._record_result(message["result"])
            gateway.close()
            await asyncio.sleep(RETRY_SECONDS)

    async def reached(self, revision: int) -> None:
        while self.stretch.end < revision:
            await self._progressed.wait()
            self._progressed.clear()

    def _record_result(self, result: Json) -> None:
        if result.get("created"):
            return  # it has the store's current revision, but the missed events follow in later messages
        for event in result.get("events", []):
            revision, key = int(event["kv"]["mod_revision"]) - FIRST_REVISION, from_base64(event["kv"]["key"]).decode()
            deleted = event.get("type") == "DELETE"
            self.stretch.events.append((revision, key, deleted))
            self.values[revision, key] = None if deleted else from_base64(event["kv"].get("value", ""))
        self.stretch.end = max(self.stretch.end, revision_of(result))
        self._progressed.set()

    def cut(self, revision: int) -> None:
        """Drop everything after ``revision``: a write whose result is unknown may still be applied later."""
        self.stretch.end = min(self.stretch.end, revision)
        self.stretch.events = [event for event in self.stretch.events if event[0] <= revision]
        self.values = {position: value for position, value in self.values.items() if position[0] <= revision}
