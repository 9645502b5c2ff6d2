"""Keeps the state of actors in PostgreSQL, which several systems can share.

Each transaction first locks the row of its system in ``nodes``. Whoever takes over the keys of a system deletes that
row, and therefore waits for a transaction that is still under way.
"""

from __future__ import annotations

import asyncio
import uuid
from collections.abc import Awaitable, Callable, Sequence
from typing import Any, TypeVar

import asyncpg

from actors.durable.store import Change, Holder, Stored, compute_prefix_end
from actors.errors import KeyRefused, LeaseLost, StoreFailed

T = TypeVar("T")

CONNECTIONS = 4
RETRY_SECONDS = 0.1
TABLES = """
CREATE SCHEMA IF NOT EXISTS {0};
CREATE TABLE IF NOT EXISTS {0}.nodes (node text PRIMARY KEY, lease text NOT NULL, ends timestamptz NOT NULL);
CREATE TABLE IF NOT EXISTS {0}.claims (
    key text COLLATE "C" PRIMARY KEY, node text NOT NULL REFERENCES {0}.nodes ON DELETE CASCADE, address text NOT NULL);
CREATE INDEX IF NOT EXISTS claims_of_node ON {0}.claims (node);
CREATE TABLE IF NOT EXISTS {0}.states (key text COLLATE "C" PRIMARY KEY, state bytea NOT NULL);
CREATE TABLE IF NOT EXISTS {0}.events (
    key text COLLATE "C", number bigint, event bytea NOT NULL, PRIMARY KEY (key, number));
"""
FAILURES = (asyncpg.PostgresError, asyncpg.InterfaceError, OSError, TimeoutError)
TRANSIENT = (
    asyncpg.PostgresConnectionError,
    asyncpg.InterfaceError,
    asyncpg.OperatorInterventionError,
    asyncpg.TransactionRollbackError,
    OSError,
    TimeoutError,
)
"""Failures after which the same may succeed."""


class PostgresStore:
    """A shared store in PostgreSQL. Needs the package asyncpg.

    Use it as ``System("web-1", store=PostgresStore("postgresql://user@host/db"))``. Systems with the same ``schema``
    share their keyed actors, and must have different names. The tables are created in that schema. ``lease_seconds`` is
    the time after which other systems take over the actors of a machine that is lost.
    """

    def __init__(self, url: str, schema: str = "actors", *, lease_seconds: float = 10.0) -> None:
        if not schema.isidentifier():
            raise ValueError(f"expected the name of a schema, found {schema!r}")
        self.url = url
        self.schema = schema
        self.lease_seconds = lease_seconds

    def session(self, node: str) -> PostgresSession:
        """The store for the system called ``node``."""
        return PostgresSession(self, node)


class PostgresSession:
    """The store of one system."""

    def __init__(self, store: PostgresStore, node: str) -> None:
        self.lease_seconds = store.lease_seconds
        self._url = store.url
        self._schema = f'"{store.schema}"'
        self._node = node
        self._lease = ""
        self._transaction_in_doubt = False  # a transaction may still be under way
        self._pool: Any = None

    # The lease

    async def open(self) -> None:
        """Begin a lease. Waits for the end of an earlier one of the same name. Raises ``StoreFailed``."""
        old_lease, self._lease, lease = self._lease, "", uuid.uuid4().hex
        loop = asyncio.get_running_loop()
        deadline = loop.time() + 1.5 * self.lease_seconds
        try:
            if self._pool is None:
                seconds = self.lease_seconds / 4
                self._pool = await asyncpg.create_pool(
                    self._url, min_size=1, max_size=CONNECTIONS, timeout=seconds, command_timeout=seconds
                )
                await self._create_tables()
            while not await self._register_node(lease, old_lease):
                if loop.time() >= deadline:
                    raise StoreFailed("PostgreSQL", f"another system is called {self._node!r}")
                await asyncio.sleep(RETRY_SECONDS)
        except FAILURES as error:
            await self._terminate_pool()
            raise StoreFailed("PostgreSQL", _format_error(error)) from error
        except BaseException:
            await self._terminate_pool()
            raise
        self._lease = lease

    async def _create_tables(self) -> None:
        async with self._pool.acquire() as connection, connection.transaction():
            await connection.execute("SELECT pg_advisory_xact_lock(1094931538)")  # Others may create them, too.
            await connection.execute(TABLES.format(self._schema))

    async def _register_node(self, lease: str, old_lease: str) -> bool:
        await self._pool.execute(
            self._format_sql("DELETE FROM {0}.nodes WHERE node = $1 AND lease = $2"), self._node, old_lease
        )
        await self._delete_expired_nodes()
        insert = "INSERT INTO {0}.nodes VALUES ($1, $2, clock_timestamp() + $3 * interval '1 s') ON CONFLICT DO NOTHING"
        status = await self._pool.execute(self._format_sql(insert), self._node, lease, self.lease_seconds)
        return bool(status == "INSERT 0 1")

    async def _delete_expired_nodes(self) -> None:
        """Free the keys of the systems whose lease is over."""
        await self._pool.execute(self._format_sql("DELETE FROM {0}.nodes WHERE ends < clock_timestamp()"))

    async def renew(self) -> None:
        """Extend the lease. Raises ``LeaseLost`` if it is over."""
        update = """UPDATE {0}.nodes SET ends = clock_timestamp() + $3 * interval '1 s'
            WHERE node = $1 AND lease = $2 AND ends > clock_timestamp()"""
        try:
            status = await self._pool.execute(self._format_sql(update), self._node, self._lease, self.lease_seconds)
        except FAILURES as error:
            raise StoreFailed("PostgreSQL", _format_error(error)) from error
        if status != "UPDATE 1":
            raise self._build_lease_lost_error()

    async def close(self) -> None:
        """End the lease, and with it all claims."""
        lease, self._lease = self._lease, ""
        try:
            await self._pool.execute(self._format_sql("DELETE FROM {0}.nodes WHERE lease = $1"), lease)
        except FAILURES as error:
            raise StoreFailed("PostgreSQL", _format_error(error)) from error
        finally:
            await self._terminate_pool()

    async def _terminate_pool(self) -> None:
        pool, self._pool = self._pool, None
        if pool is not None:
            pool.terminate()

    # Keys

    async def claim(self, keys: Sequence[str], address: str) -> list[Holder]:
        """Take each of ``keys`` that nobody holds. Returns who holds them now."""

        async def insert_claims(connection: Any) -> list[Holder]:
            insert = """INSERT INTO {0}.claims SELECT key, $2, $3 FROM unnest($1::text[]) key ORDER BY key
                ON CONFLICT DO NOTHING"""
            await connection.execute(self._format_sql(insert), list(keys), self._node, address)
            select = "SELECT key, node, address FROM {0}.claims WHERE key = ANY($1::text[])"
            rows = await connection.fetch(self._format_sql(select), list(keys))
            holders = {key: Holder(node, holder_address) for key, node, holder_address in rows}
            if len(holders) < len(set(keys)):  # A holder ended between the two statements.
                raise asyncpg.SerializationError("a key was released meanwhile")
            return [holders[key] for key in keys]

        try:
            await self._delete_expired_nodes()
        except FAILURES as error:
            raise StoreFailed("PostgreSQL", _format_error(error)) from error
        return await self._write_under_lease(insert_claims)

    async def release(self, keys: Sequence[str]) -> None:
        """Give up claims."""
        delete = self._format_sql("DELETE FROM {0}.claims WHERE node = $1 AND key = ANY($2::text[])")
        await self._write_under_lease(lambda connection: connection.execute(delete, self._node, list(keys)))

    # States

    async def load(self, keys: Sequence[str]) -> list[Stored]:
        """The state of each of ``keys`` and the events after it."""
        states = await self._fetch_rows("SELECT key, state FROM {0}.states WHERE key = ANY($1::text[])", list(keys))
        rows = await self._fetch_rows(
            "SELECT key, event FROM {0}.events WHERE key = ANY($1::text[]) ORDER BY key, number", list(keys)
        )
        state, events = dict(states), {}  # type: dict[str, bytes], dict[str, list[bytes]]
        for key, event in rows:
            events.setdefault(key, []).append(event)
        return [Stored(state.get(key), events.get(key, [])) for key in keys]

    async def scan(self, prefix: str) -> list[tuple[str, bytes]]:
        """The keys that begin with ``prefix``, in order, with their states."""
        select = "SELECT key, state FROM {0}.states WHERE starts_with(key, $1) ORDER BY key"
        return [(key, state) for key, state in await self._fetch_rows(select, prefix)]

    async def _list_stored_keys(self, prefix: str, after: str, limit: int) -> list[str]:
        page = "WHERE key > $1 AND key < $2 ORDER BY key LIMIT $3"
        select = f"(SELECT key FROM {{0}}.states {page}) UNION (SELECT DISTINCT key FROM {{0}}.events {page})"
        return sorted(key for (key,) in await self._fetch_rows(select, after, compute_prefix_end(prefix), limit))[
            :limit
        ]

    async def commit(self, changes: Sequence[Change]) -> None:
        """Store all ``changes`` in one transaction."""
        replaced = [change.key for change in changes if change.state is not None]
        states = [(change.key, change.state) for change in changes if change.state]
        events = [
            (change.key, number, event)
            for change in changes
            for number, event in enumerate(change.events, change.first)
        ]

        async def write_changes(connection: Any) -> None:
            for table in ("states", "events"):
                await connection.execute(
                    self._format_sql(f"DELETE FROM {{0}}.{table} WHERE key = ANY($1::text[])"), replaced
                )
            await connection.executemany(self._format_sql("INSERT INTO {0}.states VALUES ($1, $2)"), states)
            insert = """INSERT INTO {0}.events VALUES ($1, $2, $3)
                ON CONFLICT (key, number) DO UPDATE SET event = excluded.event"""
            await connection.executemany(self._format_sql(insert), events)

        await self._write_under_lease(write_changes)

    # Transactions

    async def _fetch_rows(self, sql: str, *args: Any) -> list[Any]:
        if self._transaction_in_doubt:
            await self._write_under_lease(lambda connection: asyncio.sleep(0))
        try:
            rows: list[Any] = await self._pool.fetch(self._format_sql(sql), *args)
        except FAILURES as error:
            raise _convert_error(error) from error
        return rows

    async def _write_under_lease(self, work: Callable[[Any], Awaitable[T]]) -> T:
        """Do ``work`` in a transaction under the lease. Repeats it when the connection was lost."""
        lease, loop = self._lease, asyncio.get_running_loop()
        deadline = loop.time() + self.lease_seconds
        while lease and lease == self._lease:
            try:
                async with self._pool.acquire() as connection, connection.transaction():
                    lock = "SELECT 1 FROM {0}.nodes WHERE lease = $1 AND ends > clock_timestamp() FOR UPDATE"
                    if await connection.fetchval(self._format_sql(lock), lease) is None:
                        break
                    result = await work(connection)
                self._transaction_in_doubt = False
            except FAILURES as error:
                self._transaction_in_doubt = True
                if not isinstance(error, TRANSIENT) or loop.time() >= deadline:
                    raise _convert_error(error) from error
                await asyncio.sleep(RETRY_SECONDS)
            else:
                return result
        raise self._build_lease_lost_error()

    def _format_sql(self, statement: str) -> str:
        return statement.format(self._schema)

    def _build_lease_lost_error(self) -> LeaseLost:
        return LeaseLost("PostgreSQL", f"the lease of {self._node} is over (lease_seconds)")


def _convert_error(error: BaseException) -> StoreFailed:
    """Text cannot contain a NUL, and an entry of an index has a limit of about 2,700 bytes after compression."""
    is_key = isinstance(error, asyncpg.DataError | asyncpg.ProgramLimitExceededError)
    return (KeyRefused if is_key else StoreFailed)("PostgreSQL", _format_error(error))


def _format_error(error: BaseException) -> str:
    return str(error) or type(error).__name__
