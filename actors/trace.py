"""The trace that frames carry: what caused a message."""

from actors.encoding.report import Report


class Trace(Report, frozen=True, array_like=True):
    """Identifies a cause: ``id`` is the original request or timer; ``actor``, ``key`` and ``revision`` its latest step.

    The library copies the trace of the message being handled into all frames sent meanwhile. It interprets only
    ``traceparent``: with ``System(spans=...)`` each handler puts its own span there.
    """

    id: str | int
    actor: str = ""
    key: str = ""
    revision: int = 0
    traceparent: str = ""
    """W3C Trace Context, ``version-trace-span-flags`` in hexadecimal; empty outside of any such trace."""
