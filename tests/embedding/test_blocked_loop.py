"""A blocking client on the event loop of its cluster fails with the reason."""

import asyncio
import json
import pdb
import sys
import threading
import time

import pytest
from kubernetes import client, config
from urllib3.exceptions import HTTPError

from orchestrator.embedding import blocked_loop
from podium import Cluster

pytestmark = [pytest.mark.dev_packages, pytest.mark.real_loop, pytest.mark.slow]


@pytest.fixture(autouse=True)
def quick_polls(monkeypatch):
    monkeypatch.setattr(blocked_loop, "POLL_SECONDS", 0.02)


def connect(cluster):
    return config.new_client_from_config_dict(json.loads(cluster.kubeconfig()))


@pytest.mark.parametrize("is_connected", [False, True])
async def test_a_blocking_client_fails_with_the_reason_and_the_cluster_goes_on(is_connected):
    async def list_nodes_on_the_loop():
        async with Cluster(serve=True) as cluster:
            with connect(cluster) as api:
                list_nodes = client.CoreV1Api(api).list_node
                if is_connected:
                    await asyncio.to_thread(list_nodes)
                try:
                    list_nodes()
                finally:
                    counts.append(len((await asyncio.to_thread(list_nodes)).items))

    counts = []
    with pytest.raises(HTTPError, match=r"blocking call at .*test_blocked_loop\.py:\d+\. .*asyncio\.to_thread"):
        await list_nodes_on_the_loop()
    assert counts == [1]


def stop_in_debugger(seconds):
    debugger = pdb.Pdb(readrc=False, nosigint=True)
    debugger.cmdloop = lambda: threading.Event().wait(seconds)
    debugger.reset()
    debugger.interaction(sys._getframe(), None)


@pytest.mark.parametrize("pause", [time.sleep, stop_in_debugger])
async def test_a_client_in_a_thread_outlasts_a_loop_that_only_pauses(pause):
    async with Cluster(serve=True) as cluster:
        with connect(cluster) as api:
            listing = asyncio.get_running_loop().run_in_executor(None, client.CoreV1Api(api).list_node)
            pause(3 * blocked_loop.DISCONNECT_POLLS * blocked_loop.POLL_SECONDS)
            assert len((await listing).items) == 1
