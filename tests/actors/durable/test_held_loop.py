"""The lease of a system whose handler holds the event loop for longer than the lease lasts."""

import asyncio
import threading
from unittest import mock

import pytest

from actors import Actor, Ask, Down, Durable, Keyed, LargeDict, System
from actors.testing import SharedMemoryStore
from actors.testing.store import MemorySession


class Scan(Ask[int]):
    reads_entries: bool
    pauses: bool = False


class History(Actor):
    entries: Durable[LargeDict[int, int]]

    def __init__(self, key):
        pass

    async def receive(self, message: Scan):
        if not self.entries:
            self.entries.update(dict.fromkeys(range(60), 1))
            return 0
        for key in list(self.entries):
            asyncio.get_running_loop()._now += 0.5
            if message.reads_entries:
                self.entries[key]
            for thread in threading.enumerate():
                if thread.name == "actors lease":
                    thread.join()
            if message.pauses:
                await asyncio.sleep(0.01)
        self.entries[0] += 1
        return self.entries[0]


@pytest.fixture
async def history(monkeypatch):
    """An actor with encoded entries, and the times at which a thread has renewed its lease."""
    loop, store, renewals = asyncio.get_running_loop(), SharedMemoryStore(), []

    async def renew(session):
        if loop.time() < store.leases["a"][1]:
            renewals.append(loop.time())
            store.leases["a"] = store.leases["a"][0], loop.time() + store.lease_seconds

    monkeypatch.setattr(loop, "call_soon_threadsafe", loop.call_soon)
    with mock.patch.object(MemorySession, "_renew_from_other_loop", renew, create=True):
        async with System("a", store=store) as system:
            await (await system.spawn(Keyed(History), name="histories")).of("ann").ask(Scan(False))
        async with System("a", store=store) as system:
            yield (await system.spawn(Keyed(History), name="histories")).of("ann"), renewals


async def test_a_scan_without_a_pause_keeps_the_lease(history):
    """SEMANTICS 22.30"""
    ref, renewals = history
    assert await ref.ask(Scan(reads_entries=True), None) == 2
    assert 3 <= len(renewals) <= 24


async def test_a_scan_with_pauses_needs_no_thread(history):
    ref, renewals = history
    assert await ref.ask(Scan(reads_entries=True, pauses=True), None) == 2
    assert not renewals


async def test_other_code_that_holds_the_loop_loses_the_lease(history):
    with pytest.raises(Down):
        await history[0].ask(Scan(reads_entries=False), None)
