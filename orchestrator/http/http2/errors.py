"""How an exchange by HTTP/2 fails."""

REFUSED_STREAM, CANCEL = 7, 8
"""Error codes of RFC 9113, section 7."""


class NotHttp2(ConnectionError):
    """The server does not speak HTTP/2."""


class StreamClosed(ConnectionError):
    """A stream has ended before its message was complete. ``code`` is the reason, as in RFC 9113, section 7."""

    def __init__(self, code: int) -> None:
        super().__init__(f"the stream was closed with code {code}")
        self.code = code

    def __copy__(self) -> StreamClosed:
        """Streams raise copies: the traceback of the error that they store would form a cycle with them."""
        return StreamClosed(self.code)

    @property
    def is_retryable(self) -> bool:
        """Whether the request is safe to retry, because the server has not processed it."""
        return self.code == REFUSED_STREAM
