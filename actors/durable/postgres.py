"""Keeps the state of actors in PostgreSQL, which several systems can share.

Each transaction first locks the row of its system in ``nodes``. Whoever takes over the keys of a system deletes that
row, and therefore waits for a transaction that is still under way. If the client of that transaction is frozen or
lost, its server process is ended first.

Each transaction also writes its number after the lease in that row. If the row has a lower number than the database has
confirmed, the database has lost writes, and the lease is over.

No setting, lock or prepared statement outlasts a transaction, so a pooler may give each transaction another connection.
Statements without arguments are sent together, because they take one round trip and never wait for the client.
"""

import asyncio
import inspect
import uuid
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from typing import Any

import asyncpg

from actors.durable.postgres_pool import FAILURES, TRANSIENT, ConnectionPool
from actors.durable.postgres_states import PIECE_BYTES, SELECT_PIECES, insert_large_state, join_pieces
from actors.durable.store import Change, Holder, Stored, compute_prefix_end, report_lost_writes
from actors.errors import KeyRefused, LeaseLost, StoreFailed

RETRY_SECONDS = 0.1
SETTINGS = """
SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
SELECT set_config('synchronous_commit', 'on', true) WHERE current_setting('synchronous_commit') = 'off';
"""
"""What a transaction needs, whatever the defaults of the database are."""
TABLE_NAMES = ("nodes", "claims", "states", "events")
TABLES = """
CREATE TABLE IF NOT EXISTS {0}.nodes (node text PRIMARY KEY, lease text NOT NULL, ends timestamptz NOT NULL);
CREATE TABLE IF NOT EXISTS {0}.claims (
    key text COLLATE "C" PRIMARY KEY, node text NOT NULL REFERENCES {0}.nodes ON DELETE CASCADE, address text NOT NULL);
CREATE INDEX IF NOT EXISTS claims_of_node ON {0}.claims (node);
CREATE TABLE IF NOT EXISTS {0}.states (key text COLLATE "C" PRIMARY KEY, state bytea NOT NULL);
CREATE TABLE IF NOT EXISTS {0}.events (
    key text COLLATE "C", number bigint, event bytea NOT NULL, PRIMARY KEY (key, number));
"""


class PostgresStore:
    """A shared store in PostgreSQL. Needs the package asyncpg.

    Use it as ``System("web-1", store=PostgresStore("postgresql://user@host/db"))``. Systems with the same ``schema``
    share their keyed actors, and must have different names. The tables are created in that schema. ``lease_seconds`` is
    the time after which other systems take over the actors of a machine that is lost. ``options`` are passed to
    ``asyncpg.connect``, such as ``ssl`` or a function as ``password``.
    """

    def __init__(self, url: str, schema: str = "actors", *, lease_seconds: float = 10.0, **options: Any) -> None:
        if not schema.isidentifier():
            raise ValueError(f"expected the name of a schema, found {schema!r}")
        inspect.signature(asyncpg.connect).bind(url, **options)  # Names a misspelt option.
        self.url = url
        self.options = options
        self.schema = schema
        self.lease_seconds = lease_seconds

    def session(self, node: str) -> PostgresSession:
        """The store for the system called ``node``."""
        return PostgresSession(self, node)


class PostgresSession:
    """The store of one system."""

    def __init__(self, store: PostgresStore, node: str) -> None:
        self.lease_seconds = store.lease_seconds
        self._pool = ConnectionPool(store.url, store.options, store.lease_seconds / 4)
        self._is_reader = False
        self._schema = f'"{store.schema}"'
        self._store, self._node = store, node
        self._lease_prefix = uuid.uuid4().hex  # A lease is this prefix and a number.
        self._lease_count = 0
        self._lease = ""
        self._transaction_count = 0
        self._confirmed = ""  # the lease and the number of the last confirmed transaction
        self._writing = asyncio.Lock()
        self._transaction_in_doubt = False  # a transaction may still be under way

    # The lease

    async def open(self) -> None:
        """Begin a lease. Waits for the end of an earlier one of the same name. Raises ``StoreFailed``."""
        loop = asyncio.get_running_loop()
        deadline = loop.time() + 1.5 * self.lease_seconds
        self._give_up_lease()
        self._pool.open()
        try:
            await self._create_tables()
            await self._look_for_lost_writes()
            while not await self._register_node():
                if loop.time() >= deadline:
                    raise StoreFailed("PostgreSQL", f"another system is called {self._node!r}")
                await asyncio.sleep(RETRY_SECONDS)
        except BaseException:
            self._pool.close()
            raise
        self._lease = self._confirmed = self._format_latest_lease()

    async def _look_for_lost_writes(self) -> None:
        """The row can be missing, and then shows nothing: other systems delete it when the lease has expired."""
        select = 'SELECT FROM {0}.nodes WHERE starts_with(lease, $1) AND lease COLLATE "C" < $2'
        if self._confirmed and await self._execute(select, self._lease_prefix, self._confirmed):
            report_lost_writes("PostgreSQL", self._node)
        self._confirmed = ""

    def _format_lease_condition(self) -> str:
        """Selects the row of this system, if its lease lasts and no write is lost. Raises ``LeaseLost``."""
        if not self._lease:
            raise self._build_lease_lost_error()
        return f"""starts_with(lease, '{self._lease}') AND lease COLLATE "C" >= '{self._confirmed}'
            AND ends > clock_timestamp()"""

    async def _open_for_reading(self) -> None:
        """Open without a lease, so that nothing is or can be written. Raises ``StoreFailed``."""
        self._is_reader = True
        self._pool.open()
        if not await self._has_tables():
            raise StoreFailed("PostgreSQL", f"the schema {self._schema} has no tables of actors")

    def _give_up_lease(self) -> None:
        self._lease = ""
        self._lease_count += 1

    def _format_latest_lease(self) -> str:
        return f"{self._lease_prefix}{self._lease_count:012}"

    async def _has_tables(self) -> bool:
        tables = " AND ".join(f"to_regclass('{{0}}.{name}') IS NOT NULL" for name in TABLE_NAMES)
        return bool(await self._execute(f"SELECT WHERE {tables}"))

    async def _create_tables(self) -> None:
        """Create only what is missing: ``IF NOT EXISTS`` needs the privilege, and takes the locks, in any case."""
        if await self._has_tables():
            return
        has_schema = await self._execute("SELECT WHERE to_regnamespace('{0}') IS NOT NULL")
        lock = "SELECT pg_advisory_xact_lock(1094931538);"  # Others may create them, too.
        await self._execute(
            SETTINGS + lock + ("" if has_schema else "CREATE SCHEMA IF NOT EXISTS {0};") + TABLES + "SELECT"
        )

    async def _register_node(self) -> bool:
        await self._delete_ended_leases()
        insert = "INSERT INTO {0}.nodes VALUES ($1, $2, clock_timestamp() + $3 * interval '1 s') ON CONFLICT DO NOTHING"
        return bool(await self._execute(insert, self._node, self._format_latest_lease(), self.lease_seconds))

    async def _delete_ended_leases(self) -> None:
        """Free the keys of the leases that have expired, and of this system's earlier ones. Waits for no lock."""
        ended = f"""ends < clock_timestamp()
            OR (starts_with(lease, '{self._lease_prefix}') AND lease COLLATE "C" < '{self._format_latest_lease()}')"""
        delete = f"""{SETTINGS}
            DELETE FROM {{0}}.nodes WHERE node IN (SELECT node FROM {{0}}.nodes WHERE {ended} FOR UPDATE SKIP LOCKED);
            SELECT FROM {{0}}.nodes WHERE {ended}"""
        if await self._execute(delete) and await self._end_abandoned_transactions(ended):
            await asyncio.sleep(RETRY_SECONDS)  # The server process needs a moment to end.
            await self._execute(delete)

    async def _end_abandoned_transactions(self, nodes: str) -> bool:
        """End the server processes that have locked one of ``nodes``, a condition, and wait for their clients.

        No timeout of PostgreSQL covers a client that stops between two messages of one statement. A role sees what its
        own processes wait for, and may end these.
        """
        terminate = f"""SELECT pg_terminate_backend(pid) FROM {{0}}.nodes JOIN pg_stat_activity ON backend_xid = xmax
            WHERE ({nodes}) AND wait_event_type = 'Client' AND pg_has_role(usesysid, 'USAGE')"""
        with suppress(StoreFailed):  # The transaction may still end by its timeout.
            return bool(await self._execute(terminate))
        return False

    async def renew(self) -> None:
        """Extend the lease. Raises ``LeaseLost`` if it is over."""
        update = f"""{SETTINGS} UPDATE {{0}}.nodes SET ends = clock_timestamp() + interval '{self.lease_seconds:f} s'
            WHERE {self._format_lease_condition()}"""
        if not await self._execute(update, urgent=True):
            raise self._build_lease_lost_error()

    async def _renew_from_other_loop(self) -> None:
        """Like ``renew``, while the session's own event loop is held. That loop repeats an unfinished transaction."""
        other = PostgresSession(self._store, self._node)
        other._lease, other._confirmed = self._lease, self._confirmed
        other._pool.open()
        try:
            await other._end_abandoned_transactions(other._format_lease_condition())
            await other.renew()
        finally:
            other._pool.close()

    async def close(self) -> None:
        """End the lease, and with it all claims."""
        self._give_up_lease()
        try:
            if not self._is_reader:
                await self._execute("DELETE FROM {0}.nodes WHERE starts_with(lease, $1)", self._lease_prefix)
        finally:
            self._pool.close()

    # Keys

    async def claim(self, keys: Sequence[str], address: str) -> list[Holder]:
        """Take each of ``keys`` that nobody holds. Returns who holds them now."""

        async def insert_claims(connection: Any) -> list[Holder]:
            # A frozen system may have locked one of the keys, and this transaction holds up the commits of its own.
            await connection.execute(f"SET LOCAL lock_timeout = {self._compute_milliseconds(1 / 20)}")
            insert = """INSERT INTO {0}.claims SELECT key, $2, $3 FROM unnest($1::text[]) key ORDER BY key
                ON CONFLICT DO NOTHING"""
            await connection.execute(self._format_sql(insert), list(keys), self._node, address)
            select = "SELECT key, node, address FROM {0}.claims WHERE key = ANY($1::text[])"
            rows = await connection.fetch(self._format_sql(select), list(keys))
            holders = {key: Holder(node, holder_address) for key, node, holder_address in rows}
            if len(holders) < len(set(keys)):  # A holder ended between the two statements.
                raise asyncpg.SerializationError("a key was released meanwhile")
            return [holders[key] for key in keys]

        await self._delete_ended_leases()
        return await self._write_under_lease(insert_claims)

    async def release(self, keys: Sequence[str]) -> None:
        """Give up claims."""
        delete = self._format_sql("DELETE FROM {0}.claims WHERE node = $1 AND key = ANY($2::text[])")
        await self._write_under_lease(lambda connection: connection.execute(delete, self._node, list(keys)))

    async def _list_claims(self) -> dict[str, str]:
        """The name of the system that holds each claimed key."""
        select = "SELECT key, node FROM {0}.claims JOIN {0}.nodes USING (node) WHERE ends > clock_timestamp()"
        return dict(await self._fetch_rows(select))

    async def _list_nodes(self) -> list[str]:
        """The names of the systems that have a lease."""
        return [node for (node,) in await self._fetch_rows("SELECT node FROM {0}.nodes WHERE ends > clock_timestamp()")]

    # States

    async def load(self, keys: Sequence[str]) -> list[Stored]:
        """The state of each of ``keys`` and the events after it."""
        select = f"{SELECT_PIECES} UNION ALL SELECT key, number, event FROM {{0}}.events WHERE key = ANY($1::text[])"
        pieces, events = dict[str, dict[int, bytes]](), dict[str, dict[int, bytes]]()
        for key, number, value in await self._fetch_rows(select, list(keys)):
            (pieces if number < 0 else events).setdefault(key, {})[number] = value
        states = {key: await join_pieces(pieces[key]) for key in pieces}
        return [Stored(states.get(key), [event for _, event in sorted(events.get(key, {}).items())]) for key in keys]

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
            if replaced:
                delete = """WITH deleted AS (DELETE FROM {0}.states WHERE key = ANY($1::text[]))
                    DELETE FROM {0}.events WHERE key = ANY($1::text[])"""
                await connection.execute(self._format_sql(delete), replaced)
            if small := [row for row in states if len(row[1]) <= PIECE_BYTES]:
                await connection.executemany(self._format_sql("INSERT INTO {0}.states VALUES ($1, $2)"), small)
            for row in (row for row in states if len(row[1]) > PIECE_BYTES):
                await insert_large_state(connection, self._schema.strip('"'), row, self.lease_seconds / 2)
            if events:
                insert = """INSERT INTO {0}.events VALUES ($1, $2, $3)
                    ON CONFLICT (key, number) DO UPDATE SET event = excluded.event"""
                await connection.executemany(self._format_sql(insert), events)

        await self._write_under_lease(write_changes)

    # Transactions

    async def _execute(self, sql: str, *args: Any, urgent: bool = False) -> int:
        """Run ``sql`` as one transaction, and return the number of rows of its last statement."""
        try:
            async with self._pool.acquire(urgent=urgent) as connection:
                status = await connection.execute(self._format_sql(sql), *args)
        except FAILURES as error:
            raise StoreFailed("PostgreSQL", _format_error(error)) from error
        return int(status.rpartition(" ")[2])

    async def _fetch_rows(self, sql: str, *args: Any) -> list[Any]:
        if self._transaction_in_doubt or not (self._lease or self._is_reader):
            await self._write_under_lease(lambda connection: asyncio.sleep(0))
        try:
            async with self._pool.acquire() as connection:
                rows: list[Any] = await connection.fetch(self._format_sql(sql), *args)
        except FAILURES as error:
            raise _convert_error(error) from error
        return rows

    async def _write_under_lease[T](self, work: Callable[[Any], Awaitable[T]]) -> T:
        """Do ``work`` in a transaction under the lease. Repeats it when the connection was lost."""
        lease, loop = self._lease, asyncio.get_running_loop()
        deadline = loop.time() + self.lease_seconds
        async with self._writing:
            while lease and lease == self._lease:
                if self._transaction_in_doubt:
                    await self._end_abandoned_transactions(f"starts_with(lease, '{lease}')")
                try:
                    return await self._try_transaction(lease, work)
                except FAILURES as error:
                    if not isinstance(error, TRANSIENT) or loop.time() >= deadline:
                        raise _convert_error(error) from error
                await asyncio.sleep(RETRY_SECONDS)
        raise self._build_lease_lost_error()

    async def _try_transaction[T](self, lease: str, work: Callable[[Any], Awaitable[T]]) -> T:
        if lease != self._lease:
            raise self._build_lease_lost_error()
        self._transaction_count += 1
        numbered = f"{lease}{self._transaction_count:016}"
        begin = f"""BEGIN; {SETTINGS}
            SET LOCAL idle_in_transaction_session_timeout = {self._compute_milliseconds(1 / 2)};
            UPDATE {self._schema}.nodes SET lease = '{numbered}' WHERE {self._format_lease_condition()}"""
        try:
            async with self._pool.acquire() as connection:
                if await connection.execute(begin) != "UPDATE 1":
                    if self._lease == lease:
                        self._lease = ""
                    raise self._build_lease_lost_error()
                result = await work(connection)
                await connection.execute("COMMIT")
        except BaseException:
            self._transaction_in_doubt = True
            raise
        self._transaction_in_doubt = False
        if lease == self._lease:
            self._confirmed = numbered
        return result

    def _compute_milliseconds(self, share_of_lease: float) -> int:
        return max(1, round(1000 * share_of_lease * self.lease_seconds))

    def _format_sql(self, statement: str) -> str:
        return statement.format(self._schema)

    def _build_lease_lost_error(self) -> LeaseLost:
        return LeaseLost("PostgreSQL", f"the lease of {self._node} is over (lease_seconds), or writes were lost")


def _convert_error(error: BaseException) -> StoreFailed:
    """Text cannot contain a NUL, and an entry of an index has a limit of about 2,700 bytes after compression."""
    is_key = isinstance(error, asyncpg.DataError | asyncpg.ProgramLimitExceededError)
    return (KeyRefused if is_key else StoreFailed)("PostgreSQL", _format_error(error))


def _format_error(error: BaseException) -> str:
    return str(error) or type(error).__name__
