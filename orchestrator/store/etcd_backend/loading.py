"""Fills the mirror when the store starts, however large the state and however slow the link."""

import asyncio
from collections.abc import Callable
from contextlib import aclosing, suppress
from typing import NamedTuple

from actors import Clock
from orchestrator.store.etcd_backend.client import (
    CALL_SECONDS,
    COMPACTED,
    EtcdClient,
    EtcdCompacted,
    EtcdOutcomeUnknown,
    EtcdRefused,
    EtcdUnavailable,
    sleep_with_backoff,
)
from orchestrator.store.etcd_backend.encoding import FIRST_REVISION, prefix_range_end, to_store_value
from orchestrator.store.etcd_backend.encryption import EtcdKeyMissing, read_key_name
from orchestrator.store.etcd_backend.messages import RANGE
from orchestrator.store.etcd_backend.mirror import EtcdMirror
from orchestrator.store.log.encryption import SECRET_PREFIXES
from orchestrator.store.protocol import Value

PAGE_BYTES, PAGE_SECONDS = 4 << 20, 2.0
"""The intended size and duration of a page."""
FIRST_PAGE_KEYS, MAX_PAGE_KEYS = 16, 256
"""etcd limits a page only by its number of keys, and the next keys may have a megabyte each."""
MAX_PAGE_GROWTH = 4
SINGLE_KEY_SECONDS = 45.0
"""The time limit of a page that cannot shrink. It suffices for the largest value at 400 kbit/s."""
MAX_FAILURES = 15
"""After this many failed requests in a row, the start fails."""
REPLAY_SECONDS = 15.0
"""How long the history may take. Without the history, clients that resume a watch must list again."""


class Page(NamedTuple):
    keys: int
    size: int
    seconds: float

    def choose_next_limit(self) -> int:
        load = max(self.size / PAGE_BYTES, self.seconds / PAGE_SECONDS, 1 / MAX_PAGE_GROWTH)
        return max(1, min(MAX_PAGE_KEYS, int(self.keys / load)))


class MirrorLoader:
    """Revisions are in the numbering of ``client``."""

    def __init__(
        self, client: EtcdClient, mirror: EtcdMirror, prefix: str, clock: Clock, report_progress: Callable[[str], None]
    ) -> None:
        self._client = client
        self._mirror = mirror
        self._prefix = prefix
        self._clock = clock
        self._report_progress = report_progress

    async def load_mirror(self, oldest: int, current: int) -> None:
        """Bring the mirror to ``current`` or later, if possible with the history that etcd has since ``oldest``.

        Raises ``EtcdUnavailable``, ``EtcdRefused`` and ``EtcdKeyMissing``.
        """
        with suppress(EtcdKeyMissing):  # The history may need a key that was removed after a rotation.
            has_state = await self._read_state(oldest)
            if not has_state and (compacted := await self._find_compacted_revision(oldest)):
                has_state = await self._read_state(compacted)
            if has_state and await self._replay_history(current):
                return
        if not await self._read_state(await self._client.read_revision(self._prefix)):
            raise EtcdUnavailable("etcd was compacted while Podium read its state; start again, or keep more history")

    async def _find_compacted_revision(self, missing_revision: int) -> int:
        """The oldest revision that etcd has, which only a watch reports; 0 if the watch fails."""
        try:
            async with asyncio.timeout(CALL_SECONDS), aclosing(self._client.watch(missing_revision)) as responses:
                async for _ in responses:
                    pass
        except EtcdCompacted as compacted:
            return compacted.revision
        except TimeoutError, EtcdUnavailable:
            pass
        return 0

    async def _replay_history(self, until: int) -> bool:
        """Returns whether the mirror has reached the revision ``until`` in time."""
        machine = self._mirror.machine
        start = machine.revision + FIRST_REVISION + 1
        if start > until:
            return True
        with suppress(TimeoutError, EtcdUnavailable, EtcdCompacted):
            async with asyncio.timeout(REPLAY_SECONDS), aclosing(self._client.watch(start)) as responses:
                async for response in responses:
                    self._mirror.apply(response.events, round(self._clock.time() * 1000))
                    if (remaining := until - machine.revision - FIRST_REVISION) <= 0:
                        return True
                    self._report_progress(f"reading etcd: {remaining:,} recent changes remain")
        return False

    async def _read_state(self, revision: int) -> bool:
        """Reset the mirror to etcd's state at ``revision``. Returns False if etcd has compacted that revision."""
        values: list[Value] = []
        encrypted_with: dict[str, str] = {}
        limit, failures, total_size, has_more = FIRST_PAGE_KEYS, 0, 0, True
        query = {"range_end": prefix_range_end(self._prefix).encode(), "revision": revision}
        while has_more:
            key, began = self._prefix + (f"{values[-1].key}\0" if values else ""), self._clock.monotonic()
            body = {**query, "key": key.encode(), "limit": limit}
            try:
                response = await self._client.call(RANGE, body, seconds=SINGLE_KEY_SECONDS if limit == 1 else None)
            except (EtcdRefused, EtcdUnavailable, EtcdOutcomeUnknown) as error:
                if str(error) == COMPACTED:
                    return False
                limit, failures = 1, failures + 1  # A proxy may also refuse a response for its size.
                if failures == MAX_FAILURES:
                    raise EtcdUnavailable(f"cannot read the state from {self._client.endpoints}: {error}") from None
                self._report_progress(f"reading etcd: {len(values):,} keys, trying a smaller page")
                await sleep_with_backoff(failures)
                continue
            page = [to_store_value(kv, self._prefix, self._mirror.cipher) for kv in response.get("kvs", [])]
            for value, kv in zip(page, response.get("kvs", []), strict=True):
                if value.key.startswith(SECRET_PREFIXES):
                    encrypted_with[value.key] = read_key_name(kv.get("value", b""))
            size = sum(len(part) for value in page for part in value.parts)
            key_count = len(values) + response.get("count", 0)
            values += page
            limit = Page(len(page), size, self._clock.monotonic() - began).choose_next_limit()
            failures, total_size, has_more = 0, total_size + size, bool(response.get("more"))
            self._report_progress(f"reading etcd: {len(values):,} of {key_count:,} keys, {total_size / 1e6:,.0f} MB")
        self._mirror.reset(revision - FIRST_REVISION, values)
        self._mirror.encrypted_with = encrypted_with
        return True
