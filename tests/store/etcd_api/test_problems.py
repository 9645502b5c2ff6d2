"""What the gateway reports besides the alarms of the store."""

import argparse
import asyncio
from functools import partial

import pytest

from actors import System, child
from orchestrator.cli.store import status
from orchestrator.store.etcd_api.server import EtcdGateway, GetGatewayUrl
from orchestrator.store.log.memory_log import MemoryLog
from orchestrator.store.store import Store
from tests.support.degradations import read_causes

pytestmark = pytest.mark.real_loop


async def start_gateway(system, **options):
    store = await system.spawn(child(lambda: Store(MemoryLog())), name="store")
    return await system.spawn(child(partial(EtcdGateway, store, **options)), name="gateway")


async def test_a_path_that_is_too_long_for_a_socket_is_reported(tmp_path):
    async with System() as system:
        await start_gateway(system, path=str(tmp_path / ("long" * 30) / "gateway.sock"))
        assert "is longer than" in read_causes(system)["store-socket"]


async def test_store_status_prints_the_problems_of_the_process_and_fails(tmp_path, capsys):
    async with System() as system:
        gateway = await start_gateway(system, list_problems=lambda: ["degraded: a problem"])
        options = argparse.Namespace(endpoint=await gateway.ask(GetGatewayUrl()), data_dir=tmp_path)
        assert await asyncio.to_thread(status.run, options) == 1
    assert capsys.readouterr().out.endswith("\ndegraded: a problem\n")
