"""The example services, in virtual time unless they need sockets."""

import asyncio
import json
import signal
import socket
import subprocess
import sys
import urllib.request
from pathlib import Path
from typing import Any

import pytest
from aiohttp.test_utils import TestClient, TestServer

from actors import System
from actors.testing import MemoryStore
from examples.actors import devices, newsletter, pipeline, web

ROOT = Path(__file__).parents[2]


class Browser:
    """A websocket to the shop, as an ASGI server presents it."""

    def __init__(self, path: str, seconds: float = 0.0) -> None:
        self.shown: list[Any] = []
        self._seconds = seconds
        self._events: asyncio.Queue[Any] = asyncio.Queue()
        self._events.put_nowait({"type": "websocket.connect"})
        scope = {"type": "websocket", "path": path, "headers": [], "query_string": b""}
        self._task = asyncio.create_task(web.app(scope, self._events.get, self._receive_event))

    async def _receive_event(self, event: Any) -> None:
        if event["type"] == "websocket.send":
            await asyncio.sleep(self._seconds)
            self.shown.append(json.loads(event["text"]))

    async def leave(self) -> None:
        self._events.put_nowait({"type": "websocket.disconnect", "code": 1000})
        await self._task


async def test_the_shop_shows_a_cart_on_each_websocket_and_skips_for_a_slow_one(tmp_path: Path) -> None:
    async with web.visit(tmp_path / "shop.db") as client:
        await client.post("/carts/ann/fig")
        fast, slow, other = Browser("/carts/ann"), Browser("/carts/ann", 100.0), Browser("/carts/bob")
        await asyncio.sleep(1000.0)
        for _ in range(4):
            await client.post("/carts/ann/pear")
        await asyncio.sleep(1000.0)
        for browser in (fast, slow, other):
            await browser.leave()
        assert [node.path for node in web.app.state.system.tree().children] == ["carts"]
    assert fast.shown[0] == {"fig": 1}
    assert [cart["pear"] for cart in fast.shown if "pear" in cart] == [1, 2, 3, 4]
    assert [cart["pear"] for cart in slow.shown if "pear" in cart] == [1, 4]
    assert other.shown == [{}]


async def test_a_device_uploads_by_its_timer_and_ends_when_it_is_silent() -> None:
    uploads: list[tuple[str, list[float]]] = []
    async with System() as system:
        keyed_devices = await devices.start(system, lambda *upload: uploads.append(upload))
        await keyed_devices.of("a").tell(devices.Reading(1.5))
        await asyncio.sleep(devices.UPLOAD_SECONDS + 1)
        assert uploads == [("a", [1.5])]
        await asyncio.sleep(devices.IDLE_SECONDS)
        assert system.whereis("devices/a") is None


@pytest.mark.real_loop
async def test_the_device_server_answers_a_long_poll_and_loses_nothing_at_its_end() -> None:
    uploads: list[tuple[str, list[float]]] = []
    app = devices.application(lambda *upload: uploads.append(upload))
    async with TestClient(TestServer(app)) as client:
        assert (await client.get("/devices/a/next?seconds=0.01")).status == 504
        assert (await client.post("/devices/a", data="warm")).status == 400
        poll = asyncio.ensure_future(client.get("/devices/a/next"))
        posted = 0
        while not poll.done():
            assert (await client.post("/devices/a", data="2.5")).status == 202
            posted += 1
        assert await poll.result().json() == 2.5
    assert uploads == [("a", [2.5] * posted)]


@pytest.mark.slow
def test_the_meter_is_scraped_and_traced_and_drains_at_sigterm() -> None:
    command = [sys.executable, "-W", "error", "-m", "examples.actors.meter", "--port=0", "--metrics-port=0"]
    with subprocess.Popen(command, cwd=ROOT, stdout=subprocess.PIPE, text=True) as process:
        try:
            assert process.stdout is not None
            port, metrics = (int(word) for word in process.stdout.readline().split() if word.isdigit())
            with socket.create_connection(("127.0.0.1", port), 30.0) as client, client.makefile("rb") as replies:
                client.sendall(b"3\n" * 20 + b"three\n")  # Their spans must fit in the pipe, which is read later.
                assert [replies.readline() for _ in range(21)] == [b"ok\n"] * 20 + [b"expected a number\n"]
                opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
                with opener.open(f"http://127.0.0.1:{metrics}/metrics", timeout=30.0) as page:
                    assert b'actors_actors{kind="Meter",system="meter"} 1.0' in page.read()
                process.send_signal(signal.SIGTERM)
                lines = process.stdout.read().splitlines()
            assert process.wait(30.0) == 0
        finally:
            process.kill()
    assert "total 60" in lines
    spans = [json.loads(line) for line in lines if line.startswith("{")]
    requests = {span["context"]["span_id"] for span in spans if span["name"] == "request"}
    assert len({span["parent_id"] for span in spans if span["name"] == "meter Use"} & requests) == 20


async def test_the_shop_keeps_carts(tmp_path: Path) -> None:
    for pears in (1, 2):
        async with web.visit(tmp_path / "shop.db") as client:
            assert (await client.post("/carts/ann/pear")).json() == {"pear": pears}
            await asyncio.sleep(2 * web.IDLE_SECONDS)
            assert (await client.post(f"/carts/bob/{pears}")).status_code == 200


async def test_the_shop_limits_a_cart(tmp_path: Path) -> None:
    async with web.visit(tmp_path / "shop.db") as client:
        replies = await asyncio.gather(*(client.post("/carts/ann/pear") for _ in range(web.MOST + 2)))
        assert sorted(reply.status_code for reply in replies) == [200] * web.MOST + [409] * 2


async def test_each_reader_gets_one_mail_at_the_allowed_rate() -> None:
    store, provider = MemoryStore(0.01), newsletter.Provider()
    async with System(seed=1, store=store) as system:
        await newsletter.publish(system, provider)
    assert 0 < len(provider.sent) < newsletter.READERS
    async with System(seed=2, store=store) as system:
        started_at = system.clock.monotonic()
        remaining = newsletter.READERS - len(provider.sent)
        receipts = await asyncio.gather(*(job.result() for job in await newsletter.publish(system, provider)))
        assert system.clock.monotonic() - started_at > (remaining - 1) / (newsletter.RULES.per_second or 0.0)
    assert receipts[7] == "receipt for reader-7@example.com"
    assert set(provider.sent.values()) == {1}
    assert len(provider.sent) == newsletter.READERS


@pytest.mark.parametrize("victim", ["parser-0", "sums", "pieces"])
async def test_the_pipeline_counts_each_line_once_whatever_ends(victim: str) -> None:
    async with System(seed=1, store=MemoryStore(0.01)) as system:
        chunk_jobs, sums = await pipeline.build(system, [None, None])
        jobs = [await pipeline.submit(chunk_jobs, pipeline.Piece(number, "GET / 200\n" * 10)) for number in range(20)]
        assert system.kill(victim)
        await asyncio.sleep(10.0)
        await asyncio.gather(*(job.result() for job in jobs))
        assert await sums.ask(pipeline.Read()) == {"/": 200}
