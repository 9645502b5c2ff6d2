"""What all calls of container runtimes, device plugins and CSI drivers through grpclib need."""

import asyncio
import contextlib
import sys
from collections.abc import Iterator
from traceback import walk_tb


@contextlib.contextmanager
def guard_grpc_call() -> Iterator[None]:
    """Keep two habits of grpclib from reaching the caller.

    - If the peer hangs up or breaks the protocol, grpclib can raise any exception, such as ``AttributeError`` for the
      transport that it has deleted. These exceptions become ``ConnectionError``.
    - grpclib ends a call by cancelling its task, and leaves that request counted. The task would then seem to be
      cancelled for good.
    """
    task = asyncio.current_task()
    assert task is not None
    count = task.cancelling()
    try:
        yield
    except Exception as error:
        while task.cancelling() > count:
            task.uncancel()
        if isinstance(error, grpc_errors()) or not _is_raised_by_grpclib(error):
            raise
        raise ConnectionError(f"the connection broke ({type(error).__name__}: {error})") from error


def _is_raised_by_grpclib(error: Exception) -> bool:
    """An exception of a class that grpclib does not know has only passed through grpclib."""
    origin = type(error).__module__.partition(".")[0]
    is_known = origin in sys.stdlib_module_names or origin in ("grpclib", "h2", "hpack", "hyperframe")
    packages = (frame.f_globals.get("__package__") for frame, _ in walk_tb(error.__traceback__))
    return is_known and "grpclib" in packages


def grpc_errors() -> tuple[type[Exception], ...]:
    """The exceptions that a guarded call can raise."""
    from google.protobuf.message import DecodeError
    from grpclib.exceptions import GRPCError, ProtocolError, StreamTerminatedError

    return GRPCError, ProtocolError, StreamTerminatedError, DecodeError, OSError
