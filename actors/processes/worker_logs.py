"""Passes the log records of a worker process to the handlers of its parent, and the parent's levels to the worker.

Both are lines of JSON on a socket of their own. The worker writes a record before the logging call returns, so the
record arrives even if the worker's event loop is blocked or the process dies next.
"""

import asyncio
import json
import logging
import socket
import threading
from collections.abc import Iterable
from contextlib import suppress
from typing import Any, cast

from actors.clock import Clock
from actors.log import ENTRY_FORMAT, NAME, Log, find_configured_structlog

LEVEL_POLL_SECONDS = 1.0
"""How often the parent looks for changed levels, which ``logging`` does not announce."""


class LogReceiver(asyncio.Protocol):
    """The parent's side. It has no task, because it must outlast the tasks of the actor that stops the worker."""

    def __init__(self) -> None:
        self._loop = asyncio.get_running_loop()
        self.ended: asyncio.Future[None] = self._loop.create_future()
        self._buffer = bytearray()
        self._sent_levels: dict[str, int] = {}

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)
        self._send_changed_levels()

    def data_received(self, data: bytes) -> None:
        self._buffer += data
        if b"\n" in data:
            *lines, self._buffer = self._buffer.split(b"\n")
            for line in lines:  # An exception of a filter or handler must not close the socket.
                self._loop.call_soon(_handle_record, line)

    def connection_lost(self, exc: Exception | None) -> None:
        self.ended.set_result(None)

    def close(self) -> None:
        self._transport.abort()

    async def send_levels_forever(self, clock: Clock) -> None:
        while True:
            await clock.sleep(LEVEL_POLL_SECONDS)
            self._send_changed_levels()

    def _send_changed_levels(self) -> None:
        levels = dict.fromkeys(self._sent_levels, logging.NOTSET) | _collect_levels()
        if (changed := dict(levels.items() - self._sent_levels.items())) and not self._transport.is_closing():
            self._transport.write(json.dumps(changed).encode() + b"\n")
            self._sent_levels = levels


def _collect_levels() -> dict[str, int]:
    """The levels that are set in this process, by the name of the logger."""
    loggers = logging.root.manager.loggerDict.copy()
    levels = {
        name: logger.level for name, logger in loggers.items() if isinstance(logger, logging.Logger) and logger.level
    }
    if (structlog := find_configured_structlog()) is not None:
        structured = structlog.get_logger(NAME).bind()
        if not isinstance(structured, structlog.stdlib.BoundLogger):
            knows_level = hasattr(type(structured), "get_effective_level")  # since structlog 25.1
            levels[NAME] = max(structured.get_effective_level() if knows_level else 0, logging.DEBUG)
    return levels | {"": logging.root.level}


def _handle_record(line: bytearray) -> None:
    attributes, event = json.loads(line)
    record = logging.makeLogRecord(attributes)
    if event is not None and find_configured_structlog() is not None:
        fields = attributes["fields"] | ({"exception": record.exc_text} if record.exc_text else {})
        Log(fields, name=record.name).log(record.levelno, event)
    elif (logger := logging.getLogger(record.name)).isEnabledFor(record.levelno):
        logger.handle(record)


class ParentHandler(logging.Handler):
    """The side of the worker ``node``. It leaves a record to the worker's own handlers, if there are any."""

    def __init__(self, descriptor: int, node: str) -> None:
        super().__init__()
        self._node = node
        self._socket = socket.socket(fileno=descriptor)
        self._socket.set_inheritable(False)
        self._socket.setblocking(True)

    def follow_levels(self) -> None:
        """Set the parent's levels now, and whenever they change."""
        lines = self._socket.makefile("rb", buffering=0)
        _apply_levels([lines.readline() or b"{}"])
        threading.Thread(target=_apply_levels, args=(lines,), name="log levels", daemon=True).start()

    def emit(self, record: logging.LogRecord) -> None:
        try:
            if not _has_own_handler(logging.getLogger(record.name)):
                self._socket.sendall(self._encode_record(record))
        except OSError:  # The parent is gone.
            logging.StreamHandler().emit(record)
        except Exception:
            self.handleError(record)

    def _encode_record(self, record: logging.LogRecord) -> bytes:
        self.format(record)  # Sets ``message`` and ``exc_text``.
        attributes = vars(record) | {"msg": record.message, "args": None, "exc_info": None, "processName": self._node}
        is_library_entry = record.msg is ENTRY_FORMAT
        event = str(record.args[0]) if is_library_entry and isinstance(record.args, tuple) else None
        return json.dumps([_simplify_value(attributes), event]).encode() + b"\n"


def _simplify_value(value: Any, depth: int = 6) -> Any:
    """Replace with text what JSON cannot hold, and what lies deeper than ``depth``, which ends a cycle."""
    if value is None or isinstance(value, str | int | float):
        return value
    if depth and isinstance(value, dict):
        return {str(key): _simplify_value(item, depth - 1) for key, item in value.items()}
    if depth and isinstance(value, list | tuple):
        return [_simplify_value(item, depth - 1) for item in value]
    return str(value)


def _has_own_handler(logger: logging.Logger) -> bool:
    if any(not isinstance(handler, ParentHandler | logging.NullHandler) for handler in logger.handlers):
        return True
    return logger.propagate and logger.parent is not None and _has_own_handler(logger.parent)


def _apply_levels(lines: Iterable[bytes]) -> None:
    with suppress(OSError):  # The parent is gone.
        for line in lines:
            for name, level in json.loads(line).items():
                logging.getLogger(name).setLevel(level)
