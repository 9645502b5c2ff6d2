"""Counts the API requests and the runtime calls of a cluster's components, and fails one chosen call."""

import asyncio
import inspect
from collections import Counter
from typing import NamedTuple
from urllib.parse import unquote

from actors._core import current
from orchestrator.client.errors import TransportError
from orchestrator.embedding.faults import Refuse, TimeOut
from orchestrator.embedding.injection.link_transport import LinkTransport
from orchestrator.kubelet.node.watchdog import UNUSED_POD_UID
from orchestrator.kubelet.runtime.errors import RuntimeFailure, pull_error
from tests.sweep.required import RUNTIME_METHODS

OUTAGE_SECONDS = 10.0
LATE_SECONDS = 3.0
RUNTIME = "runtime"


class Call(NamedTuple):
    """The ``number``-th call of an ``operation``, such as "create pods" or "runtime observe", by one actor."""

    actor: str
    operation: str
    number: int

    def list_modes(self):
        """The ways in which the call can fail.

        - ``before``: an error, and no effect.
        - ``after``: the effect, and then an error.
        - ``lost``: the effect, and then a broken connection.
        - ``late``: the same, but the connection breaks only after the watch event has arrived.
        - ``conflict``: the status 409, and no effect.
        - ``outage``: this call and all others of its operation fail for ten seconds.
        """
        verb = self.operation.split()[0]
        if verb in ("get", "list", "watch"):
            return ("before", "lost", "outage")
        if verb == RUNTIME:
            return ("before", "after", "outage")
        return ("before", "after", "lost", "late", "conflict", "outage")


class CallLog:
    """The calls of one run. ``target`` is the call that fails in the way ``mode``."""

    def __init__(self, target=None, mode=""):
        self.target, self.mode = target, mode
        self.calls = []
        self.is_recording = False
        self.has_failed = False
        self.runtime_outage_end = None
        self._counts = Counter()

    def record_call(self, operation):
        """Return the mode in which the call must fail, or ""."""
        if not self.is_recording or (cell := current.actor.get()) is None:
            return ""
        actor = cell.path.split("/")[1] if cell.path.startswith("nodes/") else cell.path.rpartition("/")[2]
        self._counts[actor, operation] += 1
        self.calls.append(call := Call(actor, operation, self._counts[actor, operation]))
        self.has_failed |= call == self.target
        return self.mode if call == self.target else ""


class SweptTransport(LinkTransport):
    """Gives the cluster's fault injector a fault just before the chosen request."""

    def __init__(self, inner, links, user, log):
        super().__init__(inner, links, user)
        self._log = log

    async def request(self, request):
        modes = self._inject_faults([request])
        return await _deliver(await super().request(request), modes)

    async def batch(self, requests):
        modes = self._inject_faults(requests)
        return await _deliver(await super().batch(requests), modes)

    async def watch(self, request, subscriber, tag):
        await _deliver(None, self._inject_faults([request]))
        return await super().watch(request, subscriber, tag)

    def _inject_faults(self, requests):
        """Return the mode of each request."""
        modes, faults = [], self._links.faults
        for request in requests:
            operation = describe_request(request)
            modes.append(mode := self._log.record_call(operation))
            if mode == "outage":
                outage = faults.add(Refuse(500, verb=request.verb, path=operation.split()[1]))
                self._links.clock.call_later(OUTAGE_SECONDS, lambda outage=outage: faults.end(outage))
            elif mode not in ("", "lost", "late"):
                scope = {"who": self._user, "verb": request.verb, "path": unquote(request.target.path), "times": 1}
                code = 409 if mode == "conflict" else 500
                faults.add(TimeOut(0.0, applied=True, **scope) if mode == "after" else Refuse(code, **scope))
        return modes


def describe_request(request):
    return f"{request.verb} {request.target.resource}/{request.target.subresource}".rstrip("/")


async def _deliver(response, modes):
    if "late" in modes:
        await asyncio.sleep(LATE_SECONDS)
    if "lost" in modes or "late" in modes:
        raise TransportError("the sweep's request", "a broken connection")
    return response


def add_failures(runtime_class):
    """A subclass of the runtime whose methods report to the attribute ``log``, and fail as that log says."""
    methods = {name: _wrap_method(name, getattr(runtime_class, name)) for name in RUNTIME_METHODS}
    return type(runtime_class.__name__, (runtime_class,), methods)


def _wrap_method(name, method):
    def choose_mode(runtime, arguments):
        log, now = runtime.log, runtime._clock.monotonic()
        operation = f"{RUNTIME} {'watchdog' if arguments == (UNUSED_POD_UID,) else name}"
        if (mode := log.record_call(operation)) == "outage":
            log.runtime_outage_end = now + OUTAGE_SECONDS
        is_out = log.runtime_outage_end and now < log.runtime_outage_end and operation == log.target.operation
        return "before" if is_out else mode

    def build_failure(arguments):
        return pull_error(arguments[0], "injected") if name == "ensure_image" else RuntimeFailure("Failed", "injected")

    async def call(self, *arguments, **options):
        if (mode := choose_mode(self, arguments)) != "before":
            result = await method(self, *arguments, **options)
        if mode:
            raise build_failure(arguments)
        return result

    async def stream(self, *arguments):
        if (mode := choose_mode(self, arguments)) != "before":
            async for chunk in method(self, *arguments):
                yield chunk
        if mode:
            raise build_failure(arguments)

    return call if inspect.iscoroutinefunction(method) else stream
