"""The conformance checks that every store must pass."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable

from actors.durable.store import Change, Store, Stored
from actors.errors import StoreFailed

ConformanceCheck = Callable[[Store], Awaitable[None]]


async def a_state_replaces_the_events_before_it(store: Store) -> None:
    await store.commit([Change("a", None, [b"1", b"2"]), Change("b", b"B"), Change("ä", b"x", [b"y"])])
    assert await store.load(["a", "b", "c", "ä"]) == [
        Stored(None, [b"1", b"2"]),
        Stored(b"B"),
        Stored(),
        Stored(b"x", [b"y"]),
    ]
    for _ in range(2):  # A failed commit is repeated, though it may have been stored.
        await store.commit([Change("a", None, [b"2", b"3"], 1), Change("b", None, [b"4"])])
        assert await store.load(["a", "b"]) == [Stored(None, [b"1", b"2", b"3"]), Stored(b"B", [b"4"])]
    await store.commit([Change("a", b"A", [b"4"])])
    assert await store.load(["a"]) == [Stored(b"A", [b"4"])]
    await store.commit([Change("a", b""), Change("b", b"", [b"5"])])
    assert await store.load(["a", "b"]) == [Stored(), Stored(None, [b"5"])]


async def a_scan_finds_the_keys_below_a_prefix(store: Store) -> None:
    keys = ["shop", "shop-2/a", "shop/b", "shop/a", "shop//c", "shop0"]
    await store.commit([Change(key, key.encode()) for key in keys])
    assert await store.scan("shop/") == [("shop//c", b"shop//c"), ("shop/a", b"shop/a"), ("shop/b", b"shop/b")]


async def many_changes_are_stored_at_once(store: Store) -> None:
    keys = [f"many/{number:03}" for number in range(250)]
    await store.commit([Change(key, key.encode(), [b"1", b"2"]) for key in keys])
    assert await store.scan("many/") == [(key, key.encode()) for key in keys]
    assert await store.load(keys) == [Stored(key.encode(), [b"1", b"2"]) for key in keys]


async def a_listing_also_finds_the_keys_with_only_events(store) -> None:
    await store.commit([Change(key, b"1") for key in ("list", "list/b", "list/ä", "list0")])
    for first in range(3):
        await store.commit([Change(f"list/{name}", None, [b"1"], first) for name in ("a", "a-b", "b")])
    assert await store._list_stored_keys("list/", "list/", 2) == ["list/a", "list/a-b"]
    assert await store._list_stored_keys("list/", "list/a", 9) == ["list/a-b", "list/b", "list/ä"]


CONFORMANCE_CHECKS: list[ConformanceCheck] = [
    a_listing_also_finds_the_keys_with_only_events,
    a_state_replaces_the_events_before_it,
    a_scan_finds_the_keys_below_a_prefix,
    many_changes_are_stored_at_once,
]


async def every_call_fails_until_a_session_has_reopened(session, break_database) -> None:
    """``break_database`` is a context in which the database cannot be reached."""
    calls = [
        session.renew,
        lambda: session.claim(["a"], ""),
        lambda: session.release(["a"]),
        lambda: session.load(["a"]),
        lambda: session.scan("a"),
        lambda: session._list_stored_keys("a", "a", 1),
        lambda: session.commit([Change("a", b"2")]),
    ]
    await session.commit([Change("a", b"1")])
    with break_database:
        failures = await asyncio.gather(session.open(), *(call() for call in calls), return_exceptions=True)
    failures += await asyncio.gather(*(call() for call in calls), return_exceptions=True)
    assert [failure for failure in failures if not isinstance(failure, StoreFailed)] == []
    await asyncio.wait_for(session.open(), session.lease_seconds / 2)  # It does not wait for its own earlier lease.
    assert await session.load(["a"]) == [Stored(b"1")]
