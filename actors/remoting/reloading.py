"""A TLS context whose certificates can change while listeners and connection pools hold the context."""

import ssl
from collections.abc import Callable
from typing import Any


class ReloadingContext(ssl.SSLContext):
    """Hands each new connection to the context that ``get_context`` returns at that moment.

    OpenSSL cannot remove an authority from a context, so a change of certificates needs a new context. Open
    connections keep the context with which they began.
    """

    def __new__(cls, get_context: Callable[[], ssl.SSLContext]) -> ReloadingContext:
        return super().__new__(cls, get_context().protocol)

    def __init__(self, get_context: Callable[[], ssl.SSLContext]) -> None:
        self._get_context = get_context

    def get_ca_certs(self, binary_form: bool = False) -> Any:
        return self._get_context().get_ca_certs(binary_form)

    def wrap_bio(self, *args: Any, **options: Any) -> ssl.SSLObject:
        return self._get_context().wrap_bio(*args, **options)

    def wrap_socket(self, *args: Any, **options: Any) -> ssl.SSLSocket:
        return self._get_context().wrap_socket(*args, **options)
