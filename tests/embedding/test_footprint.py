"""What an embedded cluster leaves in the program around it: output, log records and garbage."""

import gc
import subprocess
import sys

import pytest

from orchestrator import Cluster
from tests.embedding.manifests import WEB

LOGGING_PROGRAM = """
import asyncio, gc, logging, sys
thresholds = gc.get_threshold()
from orchestrator import Cluster
from tests.embedding.manifests import WEB

async def main():
    async with Cluster(nodes=1, clock="virtual") as cluster:
        await cluster.apply(WEB)
        await cluster.wait("deployment/web", "Available")
        await cluster.power_off("node-1")
        await cluster.advance(minutes=10)
        await cluster.why("deployment/web")
        await cluster.delete("deployment/web")
        for pod in await cluster.list("pods"):
            await cluster.delete(f"pod/{pod.metadata.name}", grace_seconds=0)
        await cluster.revive("node-1")
        await cluster.advance(minutes=1)

logging.basicConfig(level=logging.INFO, format="%(name)s: %(message)s")
asyncio.run(main())
assert "structlog" not in sys.modules
assert "aiohttp" not in sys.modules  # A late import fails in tests that have replaced socket.socket.
assert not {"aiosqlite", "cryptography", "orchestrator.controllers.accounts.certificate_signing"} & set(sys.modules)
assert gc.get_threshold() == thresholds
"""


@pytest.mark.slow
def test_a_cluster_prints_nothing_and_logs_to_the_standard_logging() -> None:
    result = subprocess.run([sys.executable, "-c", LOGGING_PROGRAM], capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stderr
    assert result.stdout == ""
    assert "orchestrator.kubelet: orphan removed pod=default/web-" in result.stderr


async def test_requests_leave_nothing_for_the_garbage_collector() -> None:
    """A busy cluster rarely collects, so objects in reference cycles would pile up."""

    async def create_and_delete_deployment(cluster: Cluster) -> None:
        await cluster.apply(WEB)
        await cluster.wait("deployment/web", "Available")
        await cluster.delete("deployment/web")
        await cluster.advance(minutes=1)

    async with Cluster(nodes=2, clock="virtual") as cluster:
        await create_and_delete_deployment(cluster)
        # Message classes whose definition was refused in another test are counted by every collection.
        uncollectable = gc.collect()
        while (found := gc.collect()) != uncollectable:  # The garbage of earlier tests can take several passes.
            uncollectable = found
        gc.disable()
        try:
            await create_and_delete_deployment(cluster)
            assert gc.collect() == uncollectable
        finally:
            gc.enable()
