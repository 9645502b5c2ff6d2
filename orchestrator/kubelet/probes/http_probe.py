"""HTTP probes. As in Kubernetes they verify no certificate, and follow redirects only on the same host."""

import asyncio
import os
from collections.abc import AsyncIterable, AsyncIterator, Callable
from contextlib import AbstractAsyncContextManager, AsyncExitStack, asynccontextmanager
from functools import partial
from typing import TYPE_CHECKING, NamedTuple
from urllib.parse import quote

from orchestrator.apimachinery.addresses import format_url_host
from orchestrator.kubelet.pods.pod import HttpGet
from orchestrator.kubelet.probes.prober import ProbeResult
from orchestrator.version import DEFAULT_MINOR

if TYPE_CHECKING:
    import aiohttp
    from multidict import CIMultiDict
    from yarl import URL

MAX_BODY_BYTES = 10 * 1024
MAX_CONNECT_SECONDS = 300.0
"""The timeout of the probe usually ends an attempt much earlier."""
MAX_REDIRECTS = 10
REDIRECT_CODES = (301, 302, 303, 307, 308)
USER_AGENT = f"kube-probe/1.{DEFAULT_MINOR}"
URL_CHARACTERS = "%/?=&:@!$'()*+,;[]"
"""These characters of a path and query are sent as they are written."""


class ProbeResponse(NamedTuple):
    status: int
    location: str | None
    body: AsyncIterable[bytes]


async def probe_http(get: HttpGet, port: int, ip: str, seconds: float) -> ProbeResult:
    """Run an HTTP probe. A redirect to another host counts as success, with a warning. Raises ``TimeoutError``."""
    import aiohttp
    from yarl import URL

    host = get.host or ip
    path = get.path if get.path.startswith("/") else f"/{get.path}"
    target = quote(path.partition("#")[0], safe=URL_CHARACTERS)
    url = URL(f"{get.scheme.lower()}://{_join_host_port(host, port)}{target}", encoded=True)
    if get.protocol == "HTTP2":
        try:
            return await _get_following_redirects(_get_over_http2, url, probe_headers(get), seconds)
        except TimeoutError:
            raise
        except OSError as failure:
            return ProbeResult(False, f'Get "{url}": {explain_connect_error(failure, host, port)}')
    connector = aiohttp.TCPConnector(ssl=False, force_close=True)
    try:
        async with aiohttp.ClientSession(
            connector=connector, skip_auto_headers=("Accept", "Accept-Encoding")
        ) as session:
            return await _get_following_redirects(partial(_get_over_http1, session), url, probe_headers(get), seconds)
    except aiohttp.ClientConnectorError as failure:
        return ProbeResult(False, f'Get "{url}": {explain_connect_error(failure.os_error, host, port)}')
    except (aiohttp.ClientError, ValueError) as failure:
        return ProbeResult(False, f'Get "{url}": {failure}')


def _join_host_port(host: str, port: int) -> str:
    return f"{format_url_host(host)}:{port}"


def explain_connect_error(error: OSError, host: str, port: int) -> str:
    """The text of a failed connection in the form that Kubernetes' Events have."""
    is_system_error = error.errno and type(error).__module__ == "builtins"  # TLS and DNS have their own numbers.
    cause = f"connect: {os.strerror(error.errno or 0).lower()}" if is_system_error else error.strerror or error
    return f"dial tcp {_join_host_port(host, port)}: {cause}"


async def _read_body(chunks: AsyncIterable[bytes]) -> bytes:
    body = b""
    async for chunk in chunks:
        body += chunk
        if len(body) >= MAX_BODY_BYTES:
            break
    return body[:MAX_BODY_BYTES]


@asynccontextmanager
async def _get_over_http1(
    session: aiohttp.ClientSession, url: URL, headers: CIMultiDict[str]
) -> AsyncIterator[ProbeResponse]:
    async with session.get(url, headers=headers, allow_redirects=False) as response:
        yield ProbeResponse(response.status, response.headers.get("Location"), response.content.iter_any())


@asynccontextmanager
async def _get_over_http2(url: URL, headers: CIMultiDict[str]) -> AsyncIterator[ProbeResponse]:
    """Send a request in HTTP/2 without TLS, on a connection of its own. Raises ``OSError``."""
    from orchestrator.http.http2.client import Http2Client

    if url.scheme != "http":
        raise OSError(f"a probe with the protocol HTTP2 cannot follow a redirect to {url.scheme}")
    headers = headers.copy()
    headers.setdefault("Host", url.raw_authority)
    client = Http2Client(connect_seconds=MAX_CONNECT_SECONDS, keep_seconds=0.0)
    try:
        connection = await client.get_connection(url.host or "", url.port or 0)
        async with await connection.request("GET", url.raw_path_qs, headers, b"") as response:
            yield ProbeResponse(response.status, response.headers.get("Location"), response.content)
    finally:
        await client.close()


async def _get_following_redirects(
    send_request: Callable[[URL, CIMultiDict[str]], AbstractAsyncContextManager[ProbeResponse]],
    first_url: URL,
    headers: CIMultiDict[str],
    seconds: float,
) -> ProbeResult:
    url, deadline = first_url, asyncio.get_running_loop().time() + seconds
    for _ in range(MAX_REDIRECTS):
        async with AsyncExitStack() as stack:
            async with asyncio.timeout_at(deadline):
                response = await stack.enter_async_context(send_request(url, headers))
            location = response.location if response.status in REDIRECT_CODES else None
            target = url.join(type(url)(location)) if location else None
            if target is None or target.host != first_url.host:
                return await _judge_response(response, deadline)
        if target.is_absolute() and location is not None and "//" in location.partition("?")[0]:
            headers.popall("Host", None)  # The configured Host header was meant for the original URL.
        url = target
    return ProbeResult(False, f'Get "{url}": stopped after {MAX_REDIRECTS} redirects')


async def _judge_response(response: ProbeResponse, deadline: float) -> ProbeResult:
    """As in Kubernetes, a response whose body hangs or breaks off is neither a success nor a failure."""
    import aiohttp

    try:
        async with asyncio.timeout_at(deadline):
            status, body = response.status, await _read_body(response.body)
    except (OSError, aiohttp.ClientError) as failure:
        message = str(failure) or "the body of the response did not end within the timeout"
        return ProbeResult(False, message, errored=True, has_response=True)
    if not 200 <= status < 400:
        return ProbeResult(False, f"HTTP probe failed with statuscode: {status}", has_response=True)
    if status < 300:
        return ProbeResult(True)
    return ProbeResult(True, warning=f"Probe terminated redirects, Response body: {body.decode(errors='replace')}")


def probe_headers(get: HttpGet) -> CIMultiDict[str]:
    """The configured headers and the defaults. An empty ``Accept`` removes that header."""
    from multidict import CIMultiDict

    headers = CIMultiDict((header["name"].title(), header.get("value", "")) for header in get.http_headers)
    headers.setdefault("User-Agent", USER_AGENT)
    if headers.setdefault("Accept", "*/*") == "":
        del headers["Accept"]
    return headers
