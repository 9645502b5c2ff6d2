"""Sets up the log of a dedicated process: lines of ``key=value``, without floods and repetitions."""

import atexit
import sys
import threading
import time
from collections.abc import MutableMapping
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path
from types import ModuleType
from typing import Any

from orchestrator.daemon.log.repeats import REAL_BUDGET, SIMULATION_BUDGET, Entry, RepeatFilter
from orchestrator.daemon.log_file import DaemonLogFile
from orchestrator.daemon.logger import BestEffortLogger
from orchestrator.occurrences import enable_occurrence_log

STANDARD_STREAMS = (1, 2)
SUMMARY_CHECK_SECONDS = 10.0

SESSION_MESSAGES = frozenset(
    f"orchestrator.client.node.{name}"
    for name in ("Output", "Finished", "Input", "InputEnd", "Resize", "Credit", "Hangup")
)
"""The wire names of the messages within a session of logs, exec, attach or port-forward."""


def is_late_session_message(entry: Entry) -> bool:
    """Either side may end a session at any time, so a message that finds the other side gone is no problem."""
    is_receiver_gone = entry.get("event") == "dead letter" and entry.get("reason") in ("stopped", "missing")
    return is_receiver_gone and entry.get("message") in SESSION_MESSAGES


def is_write_to_ending_namespace(entry: Entry) -> bool:
    """A controller tries to replace what the deletion of a namespace removes, until its own object is gone too."""
    return entry.get("event") == "reconcile fails" and "because it is being terminated" in str(entry.get("reason"))


class _RepeatProcessor:
    """The structlog processor that withholds repetitions. A thread writes their summaries, also if the loop is busy."""

    def __init__(self, logger: BestEffortLogger, drop_event: type[BaseException]) -> None:
        self.filter = RepeatFilter(time.monotonic)
        self._logger = logger
        self._drop_event = drop_event
        self._lock = threading.RLock()  # The garbage collector can run code that logs while the lock is held.
        self._thread: threading.Thread | None = None

    def __call__(self, logger: object, method: str, entry: Entry) -> Entry:
        if is_late_session_message(entry) or is_write_to_ending_namespace(entry):
            raise self._drop_event
        with self._lock:
            if self.filter.admit(entry):
                return entry
            if self._thread is None:
                with suppress(RuntimeError):  # The process is out of threads, or is exiting.
                    thread = threading.Thread(target=self._write_summaries_forever, name="log summaries", daemon=True)
                    thread.start()
                    self._thread = thread
        raise self._drop_event

    def write_summaries(self, *, is_final: bool = False) -> None:
        with self._lock:
            summaries = list(self.filter.take_summaries(is_final=is_final))
        for summary in summaries:
            write = self._logger.info if summary["level"] == "info" else self._logger.warning
            write(format_line(summary))

    def _write_summaries_forever(self) -> None:
        while True:
            time.sleep(SUMMARY_CHECK_SECONDS)
            self.write_summaries()


def configure_logging(data_dir: Path | None = None) -> None:
    """Write log lines of ``key=value`` to standard error, and to the daemon's log in ``data_dir``."""
    structlog = _import_structlog()
    logger = BestEffortLogger(sys.stderr.fileno(), DaemonLogFile(data_dir, STANDARD_STREAMS) if data_dir else None)
    repeats = _RepeatProcessor(logger, structlog.DropEvent)
    structlog.configure(
        processors=[
            structlog.processors.add_log_level,
            structlog.processors.TimeStamper(fmt="iso"),
            structlog.processors.format_exc_info,
            repeats,
            lambda logger, method, entry: format_line(entry),
        ],
        logger_factory=logger,
        cache_logger_on_first_use=True,
    )
    atexit.register(repeats.write_summaries, is_final=True)


def log_as_daemon(runtime: str) -> None:
    """Log occurrences from now on, within the budget for the cluster's ``runtime``. Follows ``configure_logging``."""
    enable_occurrence_log()
    for repeats in _find_repeat_processors():
        repeats.filter.budget = SIMULATION_BUDGET if runtime == "simulated" else REAL_BUDGET


def write_pending_summaries() -> None:
    for repeats in _find_repeat_processors():
        repeats.write_summaries(is_final=True)


def append_log_line(data_dir: Path, event: str, *, warning: bool = False, **fields: object) -> None:
    """Write a line to the daemon's log only, from any process. A line that cannot be written is dropped."""
    line = format_line({"level": "warning" if warning else "info", "event": event, **fields})
    with suppress(OSError):
        DaemonLogFile(data_dir, STANDARD_STREAMS).append(f"{line}\n".encode())


def format_line(entry: MutableMapping[str, Any]) -> str:
    """One line without control characters. An entry without a timestamp gets the current time."""
    renderer = _import_structlog().processors.LogfmtRenderer(
        key_order=["timestamp", "level", "event"], bool_as_flag=False
    )
    line: str = renderer(None, "", {"timestamp": datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ"), **entry})
    if line.isprintable():
        return line
    return "".join(character if character.isprintable() else ascii(character)[1:-1] for character in line)


def _find_repeat_processors() -> list[_RepeatProcessor]:
    processors = _import_structlog().get_config()["processors"]
    return [processor for processor in processors if isinstance(processor, _RepeatProcessor)]


def _import_structlog() -> ModuleType:
    """structlog would import rich, if installed, to format tracebacks: 0.3 s and 10 MB that a daemon does not need."""
    if "structlog" not in sys.modules and "rich" not in sys.modules:
        sys.modules["rich"] = None  # type: ignore[assignment]
        try:
            import structlog
        finally:
            del sys.modules["rich"]
    import structlog

    return structlog
