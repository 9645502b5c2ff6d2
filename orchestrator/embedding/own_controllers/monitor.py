"""Follows the reconciles of a program's controller, for the plans that keep failing and those that never end."""

from collections import Counter

from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.errors import TransportError
from orchestrator.client.protocol import Request
from orchestrator.controllers.framework.controller import Controller
from orchestrator.embedding.errors import ControllerLoop
from orchestrator.embedding.own_controllers.transport import ControllerTransport
from orchestrator.embedding.runtime import EmbeddedRuntime
from orchestrator.embedding.write_loops import describe_write
from orchestrator.kubelet.runtime.notices import Cause

USUAL_RECONCILES = 50
"""How often an object may be reconciled at one instant of virtual time before that counts towards a loop."""
MAX_EXCESS_RECONCILES = 1000
"""The further reconciles of one object at which a controller is taken to be in a loop."""
MAX_LOOPING_OBJECTS = 20
"""The same limit for all objects together is this many times as high, so that many loops end in time."""
INVALID_CODES = (400, 422)
"""The refusals that no retry of the same request cures."""


class ControllerMonitor:
    def __init__(self, runtime: EmbeddedRuntime, transport: ControllerTransport) -> None:
        self._runtime = runtime
        self._transport = transport
        self._failures: dict[tuple[str, bool], str] = {}
        """The notice for each key whose latest plan has failed, or with True, whose latest cleanup has."""
        self._instant = 0.0
        self._reconciles: Counter[str] = Counter()
        """By key, at ``_instant``."""
        self._excess: Counter[str] = Counter()
        """Counts over several instants in a row, because some clocks move on while a loop runs."""
        self._total_excess = 0
        self._program_requests = 0

    def record_reconcile(self, controller: Controller, key: str, failure: Exception | None) -> None:
        write = self._transport.take_last_write()
        self._record_failure(controller, key, failure)
        if self._runtime.is_virtual and self._is_looping(key):
            self._end_loop(controller, key, write)

    def _record_failure(self, controller: Controller, key: str, failure: Exception | None) -> None:
        """A notice stands until the same method succeeds for the object. Deleting the object does not excuse a plan."""
        if failure is None and not self._failures:
            return
        cache = controller.caches.get(controller.kind.label)
        is_deleted = cache is not None and ((view := cache.get_key(key)) is None or view.deleting)
        if failure is None:
            self._failures.pop((key, is_deleted), None)
        elif self._is_own_mistake(failure):
            first_line = str(failure).partition("\n")[0]
            text = f"{type(controller).__name__} for {key}: {type(failure).__name__}: {first_line}"
            self._failures[key, is_deleted] = text
            self._runtime.record.add(Cause.PLAN, text, applies=lambda: self._failures.get((key, is_deleted)) == text)

    def _is_own_mistake(self, failure: Exception) -> bool:
        if isinstance(failure, StatusError):
            is_injected = any(f" {failure.code}" in line.partition(" s ")[2] for line in self._runtime.fault_history)
            return failure.code in INVALID_CODES and not is_injected
        return not isinstance(failure, TransportError)

    def _is_looping(self, key: str) -> bool:
        """Reconciles count only while the program sends nothing, because its own writes cause reconciles too."""
        runtime = self._runtime
        server = runtime.http_server
        requests = runtime.response_notices.program_writes + (0 if server is None else server.requests)
        now = runtime.system.clock.monotonic()
        if now != self._instant or requests != self._program_requests:
            if requests != self._program_requests or max(self._reconciles.values(), default=0) <= USUAL_RECONCILES:
                self._excess, self._total_excess = Counter(), 0
            self._instant, self._program_requests, self._reconciles = now, requests, Counter()
        self._reconciles[key] += 1
        if self._reconciles[key] <= USUAL_RECONCILES:
            return False
        self._excess[key] += 1
        self._total_excess += 1
        return max(self._excess[key], self._total_excess // MAX_LOOPING_OBJECTS) >= MAX_EXCESS_RECONCILES

    def _end_loop(self, controller: Controller, key: str, write: Request | None) -> None:
        """Without the controller, time can go on, and the method that waits can raise the error."""
        subject, text = f"{controller.kind.label} {key}", "" if write is None else describe_write(write)
        self._runtime.report_loop(ControllerLoop(type(controller).__name__, subject, text))
        controller.context.stop()
