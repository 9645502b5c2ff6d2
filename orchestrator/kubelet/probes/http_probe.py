"""HTTP probes. As in Kubernetes they verify no certificate, and follow redirects only on the same host."""

from __future__ import annotations

from typing import TYPE_CHECKING

from orchestrator.kubelet.pods.pod import HttpGet
from orchestrator.kubelet.probes.prober import ProbeResult

if TYPE_CHECKING:
    import aiohttp
    from multidict import CIMultiDict
    from yarl import URL

MAX_BODY_BYTES = 10 * 1024
MAX_REDIRECTS = 10
REDIRECT_CODES = (301, 302, 303, 307, 308)
USER_AGENT = "kube-probe/1.37"


async def probe_http(get: HttpGet, port: int, ip: str) -> ProbeResult:
    """Run an HTTP probe. A redirect to another host counts as success, with a warning."""
    import aiohttp
    from yarl import URL

    host = get.host or ip
    path = get.path if get.path.startswith("/") else f"/{get.path}"
    url = URL(f"{get.scheme.lower()}://{f'[{host}]' if ':' in host else host}:{port}{path}")
    connector = aiohttp.TCPConnector(ssl=False, force_close=True)
    try:
        async with aiohttp.ClientSession(connector=connector) as session:
            return await _get_following_redirects(session, url, probe_headers(get))
    except (aiohttp.ClientError, ValueError) as failure:
        return ProbeResult(False, f'Get "{url}": {failure}')


async def _get_following_redirects(
    session: aiohttp.ClientSession, first_url: URL, headers: CIMultiDict[str]
) -> ProbeResult:
    url = first_url
    for _ in range(MAX_REDIRECTS):
        async with session.get(url, headers=headers, allow_redirects=False) as response:
            body = await response.content.read(MAX_BODY_BYTES)
            location = response.headers.get("Location") if response.status in REDIRECT_CODES else None
            target = url.join(type(url)(location)) if location else None
            if target is None or target.host != first_url.host:
                return _result_for_status(response.status, body)
        if target.is_absolute() and location is not None and "//" in location.partition("?")[0]:
            headers.popall("Host", None)  # The configured Host header was meant for the original URL.
        url = target
    return ProbeResult(False, f'Get "{url}": stopped after {MAX_REDIRECTS} redirects')


def _result_for_status(status: int, body: bytes) -> ProbeResult:
    if not 200 <= status < 400:
        return ProbeResult(False, f"HTTP probe failed with statuscode: {status}", has_response=True)
    if status < 300:
        return ProbeResult(True)
    return ProbeResult(True, warning=f"Probe terminated redirects, Response body: {body.decode(errors='replace')}")


def probe_headers(get: HttpGet) -> CIMultiDict[str]:
    """The configured headers and the defaults. An empty ``Accept`` removes that header."""
    from multidict import CIMultiDict

    headers = CIMultiDict((header["name"], header.get("value", "")) for header in get.http_headers)
    headers.setdefault("User-Agent", USER_AGENT)
    if headers.setdefault("Accept", "*/*") == "":
        del headers["Accept"]
    return headers
