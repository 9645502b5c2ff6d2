"""An external webhook that answers reviews. A kubeconfig gives its URL, its CA and this server's credentials."""

from __future__ import annotations

import ssl
from collections.abc import Mapping
from functools import cached_property
from pathlib import Path
from typing import Any, TypeVar

import msgspec

from orchestrator.apiserver.outbound import CallError, Outbound
from orchestrator.client.credentials import build_authorization_headers, create_tls_context
from orchestrator.client.errors import KubeconfigError
from orchestrator.client.kubeconfig import Access, load

T = TypeVar("T")


class Service:
    def __init__(self, access: Access) -> None:
        self._access = access

    @cached_property
    def _tls(self) -> ssl.SSLContext | bool:
        return create_tls_context(self._access) or False

    def _credentials(self) -> dict[str, str]:
        try:
            return build_authorization_headers(self._access)
        except OSError as error:
            raise CallError(f"cannot read {self._access.token_file}: {error.strerror}") from error

    async def send(self, outbound: Outbound, content: bytes, seconds: float) -> None:
        """POST a JSON text; the body of the answer is ignored. Raises ``CallError``."""
        await outbound.exchange(self._access.server, self._tls, seconds, content, self._credentials())

    async def ask(self, outbound: Outbound, review: Mapping[str, Any], seconds: float, kind: type[T]) -> T:
        """The status of the answered review. Raises ``CallError``."""
        url = self._access.server
        found = await outbound.call(url, self._tls, seconds, review, self._credentials())
        try:
            return msgspec.convert(found.get("status") or {}, kind)
        except msgspec.ValidationError as error:
            raise CallError(f"POST {url}: the answer is wrong: {error}") from error


def read_service(path: Path) -> Service:
    """Raises ValueError, whose message names the file."""
    try:
        return Service(load(path))
    except KubeconfigError as error:
        raise ValueError(str(error)) from error
