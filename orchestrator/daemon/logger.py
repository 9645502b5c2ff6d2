"""Writes the daemon's log, and goes on when nothing can be written, as on a full disk."""

import os
from contextlib import suppress

from orchestrator.daemon.log_file import DaemonLogFile, write_all


class BestEffortLogger:
    """A structlog logger that writes to the open file ``descriptor`` and to ``log_file``, and ignores write errors.

    An exception would crash the code that is logging a failure, such as the supervisor of a store on the same full
    disk.
    """

    def __init__(self, descriptor: int, log_file: DaemonLogFile | None = None) -> None:
        self._log_file = log_file
        self._descriptor = descriptor
        self._dropped_lines = 0
        self._last_error: OSError | None = None

    def __call__(self, *args: object) -> BestEffortLogger:
        """Act as structlog's logger factory: return this logger for every name."""
        return self

    def resume_writing(self) -> OSError | None:
        """Log the number of dropped lines, if there are any. Returns the error if the log still cannot be written."""
        if self._dropped_lines and self._write_line(
            f'level=warning event="log lines could not be written" lines={self._dropped_lines}'
        ):
            self._dropped_lines = 0
        return self._last_error if self._dropped_lines else None

    def msg(self, message: str, *, is_routine: bool = False) -> None:
        if self.resume_writing() or not self._write_line(message, is_routine=is_routine):
            self._dropped_lines += 1

    warning = error = critical = msg

    def info(self, message: str) -> None:
        """Like ``msg``, but a terminal does not get a line that is in the log file."""
        self.msg(message, is_routine=True)

    debug = info

    def _write_line(self, line: str, *, is_routine: bool = False) -> bool:
        data = f"{line}\n".encode(errors="backslashreplace")
        try:
            if self._log_file is None:
                write_all(self._descriptor, data)
                return True
            is_copy_wanted = not (is_routine and os.isatty(self._descriptor))
            if is_copy_wanted and self._descriptor not in self._log_file.redirected_streams:
                with suppress(OSError):
                    write_all(self._descriptor, data)
            self._log_file.append(data)
        except OSError as error:
            self._last_error = error
            return False
        return True


def find_log_error() -> OSError | None:
    """Why this process drops its log lines; None if it does not."""
    import structlog

    logger = structlog.get_config()["logger_factory"]
    return logger.resume_writing() if isinstance(logger, BestEffortLogger) else None
