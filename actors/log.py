"""The library's log: the standard ``logging``, or structlog in an application that has configured it.

Neither writes the values of local variables. structlog is not imported here.
"""

import logging
import sys
from collections.abc import Hashable
from typing import Any, Self

from actors.errors import ActorError

NAME = "actors"
"""The name of the logger."""
MAX_WARNINGS = 4096
"""How many different warnings ``warn_once`` remembers and logs."""
ENTRY_FORMAT = "%s%s"
"""The ``msg`` of the records that ``Log`` creates. Its arguments are the event and the formatted fields."""
LIBRARY_DIRECTORY = __file__.rpartition("/")[0] + "/"


class Log:
    """Writes events with fields. It has the everyday methods of structlog's loggers, for ``context.log``.

    ``name`` is that of the logger to which it writes.
    """

    __slots__ = ("_fields", "_name", "_structured")

    def __init__(self, fields: dict[str, Any] | None = None, *, name: str = NAME) -> None:
        self._name = name
        self._fields = fields or {}
        self._structured: Any = None  # structlog's logger with the same fields

    def bind(self, **fields: Any) -> Self:
        """A copy of this logger that also adds ``fields`` to each entry."""
        return type(self)({**self._fields, **fields}, name=self._name)

    def unbind(self, *names: str) -> Self:
        """A logger without the fields of these names."""
        return self.new(**{name: value for name, value in self._fields.items() if name not in names})

    try_unbind = unbind

    def new(self, **fields: Any) -> Self:
        """A logger with these fields only."""
        return type(self)(fields, name=self._name)

    def debug(self, event: str, *args: Any, **fields: Any) -> None:
        self._write_entry("debug", logging.DEBUG, event, args, fields)

    def info(self, event: str, *args: Any, **fields: Any) -> None:
        self._write_entry("info", logging.INFO, event, args, fields)

    def warning(self, event: str, *args: Any, **fields: Any) -> None:
        self._write_entry("warning", logging.WARNING, event, args, fields)

    def error(self, event: str, *args: Any, **fields: Any) -> None:
        self._write_entry("error", logging.ERROR, event, args, fields)

    def critical(self, event: str, *args: Any, **fields: Any) -> None:
        self._write_entry("critical", logging.CRITICAL, event, args, fields)

    def exception(self, event: str, *args: Any, **fields: Any) -> None:
        """Log an error with the traceback of the exception that is being handled."""
        self._write_entry("error", logging.ERROR, event, args, {"exc_info": True, **fields})

    def log(self, level: int, event: str, *args: Any, **fields: Any) -> None:
        """Log with a level of ``logging``."""
        self._write_entry(logging.getLevelName(level).lower(), level, event, args, fields)

    warn = warning
    fatal = critical
    msg = info

    def _write_entry(self, method: str, level: int, event: str, args: tuple[Any, ...], fields: dict[str, Any]) -> None:
        if (structlog := find_configured_structlog()) is not None:
            if self._structured is None:
                self._structured = structlog.get_logger(self._name, **self._fields)
            getattr(self._structured, method)(event, *args, **fields)
            return
        logger = logging.getLogger(self._name)
        if not logger.isEnabledFor(level):
            return
        error = fields.pop("exc_info", None)
        fields = {**self._fields, **fields}
        text = event % args if args else event
        details = "".join(f" {name}={_format_field_value(value)}" for name, value in fields.items())
        logger.log(
            level,
            ENTRY_FORMAT,
            text,
            details,
            exc_info=_strip_library_frames(error),
            stacklevel=3,
            extra={"fields": fields},
        )


def find_configured_structlog() -> Any:
    """The module structlog if the application has configured it; otherwise None."""
    structlog = sys.modules.get("structlog")
    return structlog if structlog is not None and structlog.is_configured() else None


def _strip_library_frames(error: Any) -> Any:
    """Return ``exc_info`` without the library's frames at the top of the traceback, which take long to format.

    Returns None for an error that the library raised itself, because the log entry's fields already have its text.
    """
    if not isinstance(error, BaseException):
        return error
    trace = error.__traceback__
    while trace is not None and trace.tb_frame.f_code.co_filename.startswith(LIBRARY_DIRECTORY):
        trace = trace.tb_next
    if trace is not None:
        return type(error), error, trace
    return None if isinstance(error, ActorError) and error.__cause__ is None else error


def _format_field_value(value: Any) -> str:
    text = str(value)
    return text if text and text.isprintable() and not set(" ='\"") & set(text) else repr(text)


log = Log()
"""The logger of the library's modules."""
_warned: set[tuple[str, Hashable]] = set()


def warn_once(event: str, subject: Hashable, **fields: Any) -> None:
    """Log a warning, unless this process has already logged ``event`` about ``subject``."""
    if (event, subject) not in _warned and len(_warned) < MAX_WARNINGS:
        _warned.add((event, subject))
        log.warning(event, **fields)
