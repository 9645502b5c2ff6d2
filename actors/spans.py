"""Tracing spans for message handlers, by default OpenTelemetry's if it is installed and configured.

A frame whose trace has a ``traceparent`` makes its handler a child span of the sender's, and the frames that the
handler sends carry the new span. Other frames cost nothing.
"""

import os
import sys
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager
from importlib.util import find_spec
from typing import Any, Protocol

import msgspec

from actors.trace import Trace

INSTRUMENTATION = "podium.actors"


class Spans(Protocol):
    """A source of spans for ``System(spans=...)``; ``spans=None`` disables tracing."""

    def current(self) -> Trace | None:
        """The trace of the current span of code outside of actors, or None."""
        ...

    def handling(self, path: str, message: str, trace: Trace) -> AbstractContextManager[Trace]:
        """Open a span while the actor at ``path`` handles a ``message``. Yields the trace for frames sent meanwhile."""
        ...


class OpenTelemetrySpans:
    """Creates spans with ``provider``, by default the globally configured OpenTelemetry provider."""

    def __init__(self, provider: Any = None) -> None:
        from opentelemetry import trace
        from opentelemetry.trace.propagation.tracecontext import TraceContextTextMapPropagator

        self._trace = trace
        self._tracer = trace.get_tracer(INSTRUMENTATION, tracer_provider=provider)
        self._propagator = TraceContextTextMapPropagator()

    def current(self) -> Trace | None:
        """The trace of the current span, or None."""
        if not self._trace.get_current_span().get_span_context().is_valid:
            return None
        traceparent = self._get_current_traceparent()
        return Trace(traceparent.split("-")[1], traceparent=traceparent) if traceparent else None

    @contextmanager
    def handling(self, path: str, message: str, trace: Trace) -> Iterator[Trace]:
        """Open a consumer span below the one in ``trace``. A trace without ``traceparent`` is passed through."""
        if not trace.traceparent:
            yield trace
            return
        parent = self._propagator.extract({"traceparent": trace.traceparent})
        attributes = {"actor.path": path, "actor.message": message, "messaging.operation.type": "process"}
        kind = self._trace.SpanKind.CONSUMER
        name = f"{path} {message.rpartition('.')[2]}"
        with self._tracer.start_as_current_span(name, parent, kind=kind, attributes=attributes):
            yield msgspec.structs.replace(trace, traceparent=self._get_current_traceparent() or trace.traceparent)

    def _get_current_traceparent(self) -> str:
        carrier: dict[str, str] = {}
        self._propagator.inject(carrier)
        return carrier.get("traceparent", "")


def configured_spans() -> Spans | None:
    """OpenTelemetry spans if the package is installed and a provider is configured, otherwise None."""
    may_have_provider = "opentelemetry.trace" in sys.modules or "OTEL_PYTHON_TRACER_PROVIDER" in os.environ
    if not may_have_provider or find_spec("opentelemetry") is None:
        return None
    from opentelemetry import trace

    return None if isinstance(trace.get_tracer_provider(), trace.ProxyTracerProvider) else OpenTelemetrySpans()
