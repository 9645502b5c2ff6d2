"""``signal`` and ``socket`` for the shim.

CPython's private modules behind the two halve the start of each pod's shim and save 1 MB. The public modules are the
fallback.
"""

__all__ = ["accept_connection", "signal", "socket"]

TYPE_CHECKING = False
if TYPE_CHECKING:
    import signal
    import socket
else:
    try:
        import _signal as signal
        import _socket as socket

        _accept_descriptor = socket.socket._accept
    except ImportError, AttributeError:
        import signal
        import socket


def accept_connection(listener: socket.socket) -> socket.socket:
    if hasattr(listener, "accept"):
        return listener.accept()[0]
    return socket.socket(fileno=_accept_descriptor(listener)[0])  # type: ignore[name-defined]
