"""Reads the logs of the node's machine: the files in its log directory, and the journal of its services.

The machine may be a workstation whose logs do not concern the cluster, so its owner has to enable both in the node's
settings. Pods with a hostPath volume can write to the log directory, so links that leave it are not followed.
"""

import asyncio
import html
import os
from collections.abc import AsyncIterator, Iterator, Sequence
from contextlib import AsyncExitStack, contextmanager, suppress
from pathlib import Path
from typing import BinaryIO
from urllib.parse import quote as quote_url

from actors import Context, Refused, temporary
from orchestrator.apimachinery.quoting import quote
from orchestrator.client.nodes.sessions import MAX_FRAME_BYTES, OpenSystemLog, SessionOpened
from orchestrator.kubelet.settings import NodeSettings
from orchestrator.kubelet.streaming.log_query import PARAMETERS, LogQuery, parse_log_query
from orchestrator.kubelet.streaming.sessions import MAX_SESSIONS, LogStream, SessionActor

JOURNALCTL = ("journalctl", "--no-pager")
JOURNAL_FORMAT = ("--utc", "--output=short-precise")
JOURNAL_SECONDS = 20.0
"""How long journalctl may run without output."""


class SystemLogStream(LogStream):
    """The output of some sources, one after the other. The stream owns the files and processes of the sources."""

    def __init__(self, directory: str) -> None:
        super().__init__(self._read_sources())
        self._directory = directory
        self._sources: list[AsyncIterator[bytes]] = []
        self._resources = AsyncExitStack()

    async def _read_sources(self) -> AsyncIterator[bytes]:
        for source in self._sources:
            async for chunk in source:
                yield chunk

    async def close(self) -> None:
        await self._resources.aclose()

    async def add_path(self, path: str) -> None:
        """Add a file, or the listing of a directory. Raises ``OSError``."""
        listing = await asyncio.to_thread(_list_directory, self._directory, path)
        if listing is None:
            await self._add_file(path)
        else:
            self._sources.append(_yield_once(listing))

    async def add_query(self, query: LogQuery) -> None:
        """Add the file or the services of a query. Raises ``OSError`` and ``Refused``."""
        if query.file:
            return await self._add_file(query.file)
        units = await self._list_units()
        journaled = [name for name in query.services if name in units or f"{name}.service" in units]
        if journaled:
            arguments = (*JOURNAL_FORMAT, *query.filters, *(f"--unit={name}" for name in journaled))
            self._sources.append(await self._run_journalctl(arguments))
        for name in query.services:
            if name not in journaled:
                await self._add_service_file(name)
                if query.filters:
                    raise Refused("invalid", f"the log of {quote(name)} is a file, and only the journal has filters")
        return None

    async def _add_service_file(self, service: str) -> None:
        for path in (service, f"{service}.log", f"{service}/{service}.log"):
            with suppress(FileNotFoundError, NotADirectoryError):
                return await self._add_file(path)
        raise Refused("not-found", f"the service {quote(service)} has no entries in the journal and no log file")

    async def _add_file(self, path: str) -> None:
        file = self._resources.enter_context(await asyncio.to_thread(_open_file, self._directory, path))
        self._sources.append(_read_file(file))

    async def _list_units(self) -> set[str]:
        """The units that have entries in the journal; none if the machine has no journalctl."""
        try:
            output = await self._run_journalctl(("--quiet", "--field=_SYSTEMD_UNIT"))
        except FileNotFoundError:
            return set()
        return set(b"".join([chunk async for chunk in output]).decode(errors="replace").splitlines())

    async def _run_journalctl(self, arguments: Sequence[str]) -> AsyncIterator[bytes]:
        """Start journalctl and return its output, which includes its error messages."""
        pipe, merge, null = asyncio.subprocess.PIPE, asyncio.subprocess.STDOUT, asyncio.subprocess.DEVNULL
        process = await asyncio.create_subprocess_exec(*JOURNALCTL, *arguments, stdin=null, stdout=pipe, stderr=merge)
        self._resources.push_async_callback(_stop_process, process)
        return _read_output(process)


async def open_system_log(message: OpenSystemLog, settings: NodeSettings, context: Context) -> SessionOpened:
    """Start the child actor that sends the log. Raises ``Refused``."""
    if not settings.system_log_directory:
        raise Refused("disabled", "logs endpoint is disabled; the node setting enableSystemLogHandler enables it")
    if len(context.children) >= MAX_SESSIONS:
        raise Refused("failed", f"expected at most {MAX_SESSIONS} open sessions on this node, found as many")
    query, stream = _read_query(message, settings), SystemLogStream(settings.system_log_directory)
    try:
        with _translate_file_errors():
            await (stream.add_path(message.path) if query is None else stream.add_query(query))
        return SessionOpened(await context.spawn(SessionActor, stream, message.subscriber, restart=temporary))
    except BaseException:
        await stream.close()
        raise


def _read_query(message: OpenSystemLog, settings: NodeSettings) -> LogQuery | None:
    """The query of a request; None if it asks only for a path. Raises ``Refused``."""
    if message.parameters.keys().isdisjoint(PARAMETERS):
        return None
    if not settings.system_log_query:
        raise Refused("disabled", "log queries are disabled; the node setting enableSystemLogQuery enables them")
    if message.path:
        raise Refused("invalid", "expected either a path or a query, found both")
    try:
        return parse_log_query(message.parameters)
    except ValueError as error:
        raise Refused("invalid", str(error)) from error


@contextmanager
def _translate_file_errors() -> Iterator[None]:
    try:
        yield
    except (FileNotFoundError, NotADirectoryError, ValueError) as error:  # A null character is a ValueError.
        raise Refused("not-found", "the node has no such log") from error
    except OSError as error:
        raise Refused("failed", f"the log cannot be read: {error.strerror or 'journalctl does not respond'}") from error


@contextmanager
def _pin_path(directory: str, path: str) -> Iterator[str]:
    """Yield a name for ``path`` in ``directory`` that no later change of links affects. Blocking.

    Raises ``FileNotFoundError`` if the path leads out of the directory. ``O_PATH`` does not open devices or pipes.
    """
    descriptor = os.open(f"{directory}/{path}", os.O_PATH)
    try:
        pinned = f"/proc/self/fd/{descriptor}"
        if not Path(os.readlink(pinned)).is_relative_to(os.path.realpath(directory)):
            raise FileNotFoundError(path)
        yield pinned
    finally:
        os.close(descriptor)


def _open_file(directory: str, path: str) -> BinaryIO:
    with _pin_path(directory, path) as pinned:
        if not os.path.isfile(pinned):
            raise FileNotFoundError(path)
        return open(pinned, "rb")


def _list_directory(directory: str, path: str) -> bytes | None:
    """An HTML page with a link to each entry, as the kubelet serves it; None if ``path`` is not a directory."""
    with _pin_path(directory, path) as pinned:
        if not os.path.isdir(pinned):
            return None
        with os.scandir(pinned) as entries:
            names = sorted(entry.name + "/" * entry.is_dir(follow_symlinks=False) for entry in entries)
    links = "".join(f'<a href="{quote_url(os.fsencode(name))}">{html.escape(name)}</a>\n' for name in names)
    return f"<pre>\n{links}</pre>\n".encode(errors="replace")


async def _yield_once(data: bytes) -> AsyncIterator[bytes]:
    yield data


async def _read_file(file: BinaryIO) -> AsyncIterator[bytes]:
    """Yield the file up to its present size, so that a log that keeps growing has an end."""
    remaining = os.fstat(file.fileno()).st_size
    while chunk := await asyncio.to_thread(file.read, min(remaining, MAX_FRAME_BYTES)):
        remaining -= len(chunk)
        yield chunk


async def _read_output(process: asyncio.subprocess.Process) -> AsyncIterator[bytes]:
    assert process.stdout is not None
    while chunk := await asyncio.wait_for(process.stdout.read(MAX_FRAME_BYTES), JOURNAL_SECONDS):
        yield chunk
    await process.wait()


async def _stop_process(process: asyncio.subprocess.Process) -> None:
    with suppress(ProcessLookupError):
        process.kill()
    await process.communicate()
