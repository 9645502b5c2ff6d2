"""An external webhook that answers reviews. A kubeconfig gives its URL, its CA and this server's credentials."""

import ssl
from collections.abc import Mapping
from functools import cached_property
from pathlib import Path
from typing import Any

import orjson

from orchestrator.api.codec.answers import AnswerError, decode_object
from orchestrator.apiserver.outbound import CallError, OutboundClient, TransientCallError
from orchestrator.client.credentials import build_authorization_headers, create_tls_context
from orchestrator.client.errors import KubeconfigError
from orchestrator.client.kubeconfig import ClusterAccess, load_kubeconfig

RETRY_SECONDS = (0.5, 0.75, 1.125, 1.6875)
"""The pauses between kube-apiserver's five attempts of a review, without their jitter."""


class WebhookService:
    def __init__(self, access: ClusterAccess) -> None:
        self._access = access

    @property
    def url(self) -> str:
        return self._access.server

    @cached_property
    def _tls_context(self) -> ssl.SSLContext | bool:
        return create_tls_context(self._access) or False

    def _build_auth_headers(self) -> dict[str, str]:
        try:
            return build_authorization_headers(self._access)
        except OSError as error:
            raise CallError(f"cannot read {self._access.token_file}: {error.strerror}") from error

    async def send(self, outbound: OutboundClient, content: bytes, seconds: float) -> None:
        """POST a JSON text; the body of the response is ignored. Raises ``CallError``."""
        await outbound.request_bytes(
            self._access.server, self._tls_context, seconds, content, self._build_auth_headers()
        )

    async def request_review[T](
        self, outbound: OutboundClient, review: Mapping[str, Any], seconds: float, kind: type[T]
    ) -> T:
        """Send a review to the webhook and return its response. Raises ``CallError``."""
        content = await self._post_with_retries(outbound, orjson.dumps(review), seconds)
        try:
            return decode_object(content, kind, review["apiVersion"], review["kind"])
        except AnswerError as error:
            raise CallError(f"POST {self.url}: the response is invalid: {error}") from error

    async def _post_with_retries(self, outbound: OutboundClient, review: bytes, seconds: float) -> bytes:
        """All attempts together take at most ``seconds``."""
        clock, pauses = outbound.clock, list(RETRY_SECONDS)
        deadline = clock.monotonic() + seconds
        while True:
            try:
                remaining, headers = deadline - clock.monotonic(), self._build_auth_headers()
                return await outbound.request_bytes(self.url, self._tls_context, remaining, review, headers)
            except TransientCallError:
                if not pauses or clock.monotonic() + pauses[0] >= deadline:
                    raise
            await clock.sleep(pauses.pop(0))


def load_webhook_kubeconfig(path: Path) -> WebhookService:
    """Read a webhook's kubeconfig file. Raises ValueError, whose message names the file."""
    try:
        access = load_kubeconfig(path, environment={})
    except KubeconfigError as error:
        raise ValueError(str(error)) from error
    if access.plugin is not None:
        raise ValueError(
            f"kubeconfig {path}: a webhook needs a certificate, token or password, not a credential plugin"
        )
    return WebhookService(access)
