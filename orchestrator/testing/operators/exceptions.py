"""Enters the exceptions of kopf's handlers into the cluster's record. kopf only logs them, and tries again."""

import logging
from collections.abc import Coroutine, Iterator
from contextlib import suppress
from typing import Any

from orchestrator.embedding.injection.faulty_cluster import FaultyCluster
from orchestrator.kubelet.runtime.notices import Cause

FAILURE_PHRASE = " failed with an exception"
"""Follows the handler's name in kopf's log, except for the deliberate ``TemporaryError`` and ``PermanentError``."""
HTTP_PACKAGES = ("aiohttp", "http", "urllib3", "requests")
"""The prefixes of the packages whose exceptions stand for a failed request. "http" includes httpx and httpcore."""
FAULT_CODES = frozenset((404, 409, 410, 429, 500, 503, 504))
"""The statuses that faults cause without naming them, as when a client repeats a write whose response was lost."""


class ExceptionRecorder(logging.Handler):
    def __init__(self, runtime: FaultyCluster) -> None:
        super().__init__(logging.ERROR)
        self._runtime = runtime

    async def observe(self, operator: Coroutine[Any, Any, None]) -> None:
        logging.getLogger("kopf").addHandler(self)
        try:
            await operator
        finally:
            logging.getLogger("kopf").removeHandler(self)

    def emit(self, record: logging.LogRecord) -> None:
        handler, phrase, _ = str(record.msg).partition(FAILURE_PHRASE)
        if phrase and record.exc_info and (error := record.exc_info[1]):
            with suppress(RuntimeError):  # The cluster's loop has closed.
                self._runtime.system.loop.call_soon_threadsafe(self._record_exception, handler, error)

    def _record_exception(self, handler: str, error: BaseException) -> None:
        if not (self._runtime.fault_count and any(map(self._may_follow_from_fault, _iter_chain(error)))):
            first_line = str(error).partition("\n")[0]
            self._runtime.record.add(Cause.HANDLER, f"{handler} raised {type(error).__name__}: {first_line}")

    def _may_follow_from_fault(self, error: BaseException) -> bool:
        """A fault can make a request fail. What a handler raises apart from that is its own mistake."""
        if code := _find_status_code(error):
            return code in FAULT_CODES or any(f" {code}" in line for line in self._runtime.fault_history)
        return isinstance(error, ConnectionError | TimeoutError) or type(error).__module__.startswith(HTTP_PACKAGES)


def _iter_chain(error: BaseException | None) -> Iterator[BaseException]:
    seen = set()
    while error is not None and id(error) not in seen:
        seen.add(id(error))
        yield error
        error = error.__cause__ or error.__context__


def _find_status_code(error: BaseException) -> int:
    """The HTTP status in an exception of a client library; 0 if it has none."""
    owners = (error, getattr(error, "response", None))
    values = (getattr(owner, name, None) for owner in owners for name in ("status", "status_code", "code"))
    return next((value for value in values if isinstance(value, int)), 0)
