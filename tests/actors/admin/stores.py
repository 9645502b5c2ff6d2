"""Reads and writes the bytes of a store."""

from contextlib import asynccontextmanager

from actors.durable.sqlite import SqliteStore


@asynccontextmanager
async def open_session(place, node="test"):
    session = place.store.session(node) if hasattr(place.store, "session") else SqliteStore(place.store)
    await session.open()
    try:
        yield session
    finally:
        await session.close()


async def commit(place, *changes):
    async with open_session(place) as session:
        for change in changes:
            await session.commit([change])


async def read_all(place):
    async with open_session(place) as session:
        keys = await session._list_stored_keys("", "", 100_000)
        return dict(zip(keys, await session.load(keys), strict=True))
