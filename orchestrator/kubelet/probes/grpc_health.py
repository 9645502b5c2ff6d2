"""The client of gRPC probes: calls ``grpc.health.v1.Health/Check`` over HTTP/2."""

import ssl

from multidict import CIMultiDict

from orchestrator.api.codec import wire
from orchestrator.http.http2.client import Http2Client
from orchestrator.pki.client_context import create_client_context

CHECK_PATH = "/grpc.health.v1.Health/Check"
PREFIX_BYTES = 5
"""The size of the prefix of a gRPC message: a compression flag and the length."""
SERVICE_FIELD = 1
"""The field number of ``HealthCheckRequest.service``."""
SERVING = b"\x08\x01"
"""An encoded ``HealthCheckResponse`` with the status SERVING."""
MAX_RESPONSE_BYTES = 1024
"""The rest of a longer response is not read. A health response has seven bytes."""


async def is_serving(host: str, port: int, service: str, timeout_seconds: float, *, uses_tls: bool = False) -> bool:
    """Whether ``service`` (empty: the whole server) reports SERVING. Raises ``OSError`` if there is no response.

    ``timeout_seconds`` limits the time to connect. Each call opens its own connection, as in Kubernetes.
    """
    headers = CIMultiDict({"Host": f"{host}:{port}", "Content-Type": "application/grpc"})
    body = b""
    client = Http2Client(
        connect_seconds=timeout_seconds, keep_seconds=0.0, tls=_create_tls_context() if uses_tls else None
    )
    try:
        connection = await client.get_connection(host, port)
        async with await connection.request("POST", CHECK_PATH, headers, _encode_request(service)) as response:
            async for chunk in response.content:
                body += chunk
                if len(body) > MAX_RESPONSE_BYTES:
                    break
    finally:
        await client.close()
    return body.startswith(SERVING, PREFIX_BYTES)


def _create_tls_context() -> ssl.SSLContext:
    """As in Kubernetes, a probe verifies no certificate."""
    context = create_client_context(verify=False)
    context.set_alpn_protocols(["h2"])
    return context


def _encode_request(service: str) -> bytes:
    """A ``HealthCheckRequest`` as an uncompressed gRPC message."""
    message = wire.encode_string_field(SERVICE_FIELD, service) if service else b""
    return b"\x00" + len(message).to_bytes(4, "big") + message
