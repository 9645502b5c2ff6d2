"""The Django example under real servers with several workers."""

import asyncio
import os
import socket
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

import asyncpg
import httpx
import pytest

from tests.actors.durable import postgres
from tests.e2e.binaries import needs_program
from tests.support.polling import block_until

pytestmark = [pytest.mark.slow, needs_program("initdb", postgres.find_binary)]

EXAMPLE = Path(__file__).parents[3] / "examples/actors/django_shop"
WORKERS = 2
SERVERS = {
    "wsgi": f"gunicorn --workers {WORKERS} --preload --timeout 0 --bind fd://{{}} shop.wsgi",
    "asgi": f"uvicorn --workers {WORKERS} --timeout-worker-healthcheck 600 --fd {{}} shop.asgi:application",
}


@pytest.fixture
def environment():
    with tempfile.TemporaryDirectory() as folder, postgres.run_postgres(Path(folder)) as url:
        variables = os.environ | {"ACTORS_STORE": url, "SECRET_KEY": "test", "ORDERS_FILE": f"{folder}/orders.db"}
        variables["HOME"] = folder
        migrate = [sys.executable, "-m", "django", "migrate", "--settings", "shop.settings"]
        subprocess.run(migrate, cwd=EXAMPLE, env=variables, check=True)
        yield variables


@contextmanager
def serve(interface, environment):
    with socket.create_server(("127.0.0.1", 0)) as listener:
        command = [sys.executable, "-m", *SERVERS[interface].format(listener.fileno()).split()]
        url = f"http://127.0.0.1:{listener.getsockname()[1]}/products/"
        with (
            subprocess.Popen(command, cwd=EXAMPLE, env=environment, pass_fds=[listener.fileno()]) as server,
            httpx.Client(base_url=url, headers={"Connection": "close"}, timeout=120.0, trust_env=False) as client,
        ):
            try:
                yield client
            finally:
                server.terminate()


def count_systems(environment):
    async def count_leases():
        connection = await asyncpg.connect(environment["ACTORS_STORE"])
        try:
            return await connection.fetchval("SELECT count(*) FROM actors.nodes")
        finally:
            await connection.close()

    return asyncio.run(count_leases())


def test_the_workers_of_either_server_sell_each_item_once_and_stop_their_systems(environment):
    for interface, other in (("wsgi", "asgi"), ("asgi", "wsgi")):
        with serve(interface, environment) as client, ThreadPoolExecutor(8) as threads:

            def start_all_systems():
                """Synchronous views start the systems, which must not inherit the context of the request."""
                assert {reply.status_code for reply in threads.map(client.post, ["other/orders"] * 8)} <= {200, 409}
                return count_systems(environment) == WORKERS

            block_until(start_all_systems, timeout_seconds=120.0)
            replies = [reply.json() for reply in threads.map(client.post, [f"{interface}/orders"] * 30)]
            assert sorted(reply["left"] for reply in replies if reply != {"error": "sold out"}) == list(range(20))
            assert client.get(interface).json() == {"left": 0, "orders": 20}
            sold_before = 20 if interface == "asgi" else 0
            assert client.get(other).json() == {"left": 20 - sold_before, "orders": sold_before}
        assert count_systems(environment) == 0
