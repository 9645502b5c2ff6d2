"""Connections to the primary server of PostgreSQL.

asyncpg's own pool waits for a server that has fallen silent when it takes a connection back, and gives all hosts of a
URL one timeout, which the first host can use up.
"""

import asyncio
import os
from collections import deque
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager, nullcontext, suppress
from itertools import cycle
from typing import Any
from urllib.parse import parse_qsl, unquote, urlencode

import asyncpg

CONNECTIONS = 3
"""The number of calls that run at the same time. The renewal of the lease may use one more connection."""
FAILURES = (asyncpg.PostgresError, asyncpg.InterfaceError, asyncpg.InternalClientError, OSError)
TRANSIENT = (
    asyncpg.PostgresConnectionError,
    asyncpg.InterfaceError,
    asyncpg.InternalClientError,
    asyncpg.OperatorInterventionError,
    asyncpg.TransactionRollbackError,
    asyncpg.IdleInTransactionSessionTimeoutError,
    asyncpg.ReadOnlySQLTransactionError,
    asyncpg.TooManyConnectionsError,
    OSError,
)
"""Failures after which the same may succeed on a new connection. ``OSError`` includes timeouts."""


class ConnectionPool:
    """Gives each host and each statement ``seconds``. ``options`` are those of ``asyncpg.connect``."""

    def __init__(self, url: str, options: Mapping[str, Any], seconds: float) -> None:
        address, _, query_text = url.partition("?")
        query = dict(parse_qsl(query_text))
        timeout = float(query.pop("connect_timeout", 0)) or seconds  # asyncpg would send it to the server.
        self._url = f"{address}?{urlencode(query)}" if query else address
        self._options = {
            "timeout": timeout,
            "command_timeout": seconds,
            "statement_cache_size": 0,  # A pooler does not keep the named statements of its clients apart.
            "target_session_attrs": "read-write",
            **options,
        }
        self._hosts = deque(list_hosts(address, query, options))  # the one that has worked last comes first
        self._idle: deque[Any] = deque()
        self._slots = asyncio.Semaphore(CONNECTIONS)
        self._is_open = False

    def open(self) -> None:
        self._is_open = True

    def close(self) -> None:
        """Close the idle connections now, and the others at the end of their calls."""
        self._is_open = False
        self._close_idle_connections()

    @asynccontextmanager
    async def acquire(self, *, urgent: bool = False) -> AsyncIterator[Any]:
        """A connection for one call. An exception rolls back its transaction."""
        async with nullcontext() if urgent else self._slots:
            connection, is_usable = await self._take_connection(), False
            try:
                yield connection
                is_usable = True
            except TRANSIENT:
                self._close_idle_connections()  # Each of them would take its own timeout to fail.
                raise
            except asyncpg.PostgresError:
                with suppress(*FAILURES):
                    await connection.execute("ROLLBACK")
                    is_usable = True
                raise
            finally:
                if is_usable and self._is_open:
                    self._idle.append(connection)
                else:
                    connection.terminate()

    def _close_idle_connections(self) -> None:
        while self._idle:
            self._idle.pop().terminate()

    async def _take_connection(self) -> Any:
        if not self._is_open:
            raise asyncpg.InterfaceError("the store is closed")
        while self._idle:
            connection = self._idle.popleft()  # In turns, so that no firewall forgets an unused connection.
            if not connection.is_closed():
                return connection
        failures = []
        for _ in range(len(self._hosts)):
            host = self._hosts[0]
            try:
                return await asyncpg.connect(self._url, **{**self._options, **host})
            except FAILURES as error:
                failures.append(error)
                if self._hosts[0] is host:  # Otherwise another call has already moved on.
                    self._hosts.rotate(-1)
        # A wrong password says more than a host that is down.
        raise min(failures, key=lambda error: isinstance(error, TRANSIENT))


def list_hosts(address: str, query: Mapping[str, str], options: Mapping[str, Any]) -> list[dict[str, Any]]:
    """The options that select each host, from the places in which asyncpg looks for hosts and ports."""
    in_address = unquote(address.partition("://")[2].partition("/")[0].rpartition("@")[2])
    hosts = _split_list(options.get("host") or in_address or query.get("host") or os.environ.get("PGHOST"))
    if len(hosts) < 2:
        return [{}]
    ports = _split_list(options.get("port") or query.get("port") or os.environ.get("PGPORT") or 5432)
    selections = []
    for host, port in zip(hosts, cycle(ports)):
        name, _, own_port = host.rpartition(":")
        if not own_port.isdigit() or (":" in name and not name.endswith("]")):
            name, own_port = host, port
        selections.append({"host": name.strip("[]"), "port": int(own_port)})
    return selections


def _split_list(value: Any) -> list[str]:
    return list(map(str, value)) if isinstance(value, list | tuple) else str(value or "").split(",")
