"""HTTP probes, against a real server."""

import asyncio
import datetime
import socket
import ssl
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from aiohttp import web

from orchestrator.http.server import DualProtocolServer
from orchestrator.kubelet.pods.pod import HttpGet
from orchestrator.kubelet.probes import http_probe
from orchestrator.kubelet.probes.http_probe import MAX_BODY_BYTES, probe_headers, probe_http
from orchestrator.kubelet.probes.prober import ProbeResult
from orchestrator.pki.certificates import make_ca, make_serving_cert
from tests.http.limits.clients import settle

pytestmark = pytest.mark.real_loop


async def handle_probe_request(request: web.Request) -> web.Response:
    """Respond to a probe: ``/to?URL`` redirects to URL, and ``/code/N`` has that status."""
    if request.path == "/to":
        return web.Response(status=302, headers={"Location": request.query_string}, text="moved")
    if request.path == "/circle":
        return web.Response(status=307, headers={"Location": "/circle"})
    if request.path == "/echo":
        return web.Response(status=300, text=f"{request.raw_path} {sorted(request.headers)}")
    if request.path == "/host":
        return web.Response(status=200 if request.headers["Host"] == "web.example" else 400)
    return web.Response(status=int(request.path.rpartition("/")[2]))


async def serve(tls: ssl.SSLContext | None = None) -> tuple[web.ServerRunner, int]:
    runner = web.ServerRunner(web.Server(handle_probe_request))  # type: ignore[arg-type]
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", 0, ssl_context=tls).start()
    return runner, runner.addresses[0][1]


@pytest.fixture
async def port() -> AsyncIterator[int]:
    runner, number = await serve()
    yield number
    await runner.cleanup()


async def run_http_probe(path: str, port: int, **fields: object) -> ProbeResult:
    return await probe_http(HttpGet(port, path, **fields), port, "127.0.0.1", 30.0)


async def test_codes_from_200_to_399_are_successes(port: int) -> None:
    assert [
        code for code in (200, 204, 304, 399, 400, 404, 500) if (await run_http_probe(f"/code/{code}", port)).success
    ] == [
        200,
        204,
        304,
        399,
    ]


async def test_a_redirect_on_the_same_host_is_followed(port: int) -> None:
    assert await run_http_probe("/to?/code/200", port) == ProbeResult(True)
    assert await run_http_probe("/to?/code/500", port) == ProbeResult(
        False, "HTTP probe failed with statuscode: 500", has_response=True
    )
    assert (await run_http_probe("/to?/to?/code/200", port)).success


async def test_a_redirect_to_another_host_is_a_success_with_a_warning(port: int) -> None:
    warning = "Probe terminated redirects, Response body: moved"
    assert await run_http_probe("/to?https://login.example/", port) == ProbeResult(True, warning=warning)
    assert await run_http_probe(f"/to?http://localhost:{port}/code/500", port) == ProbeResult(True, warning=warning)


async def test_a_request_has_the_path_as_written_and_only_the_headers_of_kubernetes(port: int) -> None:
    result = await run_http_probe("echo?a=b%2Fc d", port, http_headers=[{"name": "Accept", "value": ""}])
    assert result.warning.endswith("/echo?a=b%2Fc%20d ['Connection', 'Host', 'User-Agent']")


async def test_a_closed_port_is_reported_as_a_refused_connection() -> None:
    runner, port = await serve()
    await runner.cleanup()
    address = f"127.0.0.1:{port}"
    message = f'Get "http://{address}/": dial tcp {address}: connect: connection refused'
    assert await run_http_probe("/", port) == ProbeResult(False, message)


async def test_a_circle_of_redirects_fails(port: int) -> None:
    url = f"http://127.0.0.1:{port}/circle"
    assert await run_http_probe("/circle", port) == ProbeResult(False, f'Get "{url}": stopped after 10 redirects')


async def test_the_host_header_stays_with_relative_redirects(port: int) -> None:
    headers = [{"name": "Host", "value": "web.example"}]
    assert await run_http_probe("/to?/host", port, http_headers=headers) == ProbeResult(True)
    assert not (await run_http_probe(f"/to?http://127.0.0.1:{port}/host", port, http_headers=headers)).success


async def test_no_certificate_is_verified_before_or_after_a_redirect(port: int, tmp_path: Path) -> None:
    now = datetime.datetime.now(datetime.UTC)
    make_serving_cert(make_ca(now), now, ["other.example"]).save(tmp_path, "web")
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(tmp_path / "web.crt", tmp_path / "web.key")
    runner, secure = await serve(tls)
    assert await run_http_probe("/code/200", secure, scheme="HTTPS") == ProbeResult(True)
    assert await run_http_probe(f"/to?https://127.0.0.1:{secure}/code/200", port) == ProbeResult(True)
    await runner.cleanup()


def test_headers_have_defaults_that_can_be_replaced() -> None:
    assert dict(probe_headers(HttpGet())) == {"User-Agent": "kube-probe/1.37", "Accept": "*/*"}
    own = [{"name": "accept", "value": ""}, {"name": "user-agent", "value": "me"}, {"name": "A", "value": "1"}]
    assert list(probe_headers(HttpGet(http_headers=[*own, {"name": "A", "value": "2"}])).items()) == [
        ("User-Agent", "me"),
        ("A", "1"),
        ("A", "2"),
    ]


async def test_the_protocol_http2_is_spoken_without_an_upgrade(port: int) -> None:
    versions = set()

    async def record_version(request):
        versions.add(request.version.major)
        return await handle_probe_request(request)

    server, listener = DualProtocolServer(record_version), socket.create_server(("127.0.0.1", 0))
    http2_port = listener.getsockname()[1]
    server.listen([listener], None)
    try:
        assert await run_http_probe("/to?/code/200", http2_port, protocol="HTTP2") == ProbeResult(True)
        assert (await run_http_probe("/code/500", http2_port, protocol="HTTP2")).message.endswith("statuscode: 500")
        host = [{"name": "Host", "value": "web.example"}]
        assert (await run_http_probe("/host", http2_port, protocol="HTTP2", http_headers=host)).success
    finally:
        await server.close(0.0)
    assert versions == {2}
    assert not (await run_http_probe("/code/200", port, protocol="HTTP2")).success


@pytest.mark.parametrize("hangs", [False, True])
@pytest.mark.parametrize(("size", "succeeds"), [(10, False), (MAX_BODY_BYTES, True)])
async def test_a_body_that_stops_before_the_limit_is_neither_a_success_nor_a_failure(size, succeeds, hangs):
    loop, offset = asyncio.get_running_loop(), [0.0]
    read_body, read_time = http_probe._read_body, loop.time

    async def send_part(reader, writer):
        await reader.readuntil(b"\r\n\r\n")
        writer.write(b"HTTP/1.1 200 OK\r\nContent-Length: 100000\r\n\r\n" + bytes(size))
        await (reader.read() if hangs else has_head.wait())
        writer.close()

    async def read_late(chunks):
        has_head.set()
        offset[0] = 60.0 if hangs and not succeeds else 0.0
        return await read_body(chunks)

    has_head = asyncio.Event()
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(loop, "time", lambda: read_time() + offset[0])
        patch.setattr(http_probe, "_read_body", read_late)
        async with await asyncio.start_server(send_part, "127.0.0.1", 0) as server:
            result = await run_http_probe("/", server.sockets[0].getsockname()[1])
            await settle()
    assert (result.success, result.errored, result.has_response) == (succeeds, not succeeds, not succeeds)
