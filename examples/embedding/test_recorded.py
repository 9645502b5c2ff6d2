"""The dump of a real cluster as a starting state, and its audit log as a load."""

from pathlib import Path

from podium import Cluster
from podium.testing import recorded

FOLDER = Path(__file__).parent


async def test_a_dump_is_restored_and_its_load_replayed(monkeypatch):
    monkeypatch.chdir(FOLDER)
    async with Cluster(nodes=3, clock="virtual") as cluster:
        await recorded.restore(cluster, recorded.load("dump.yaml"))  # kubectl get all,configmaps -A -o yaml
        await recorded.replay(cluster, recorded.audited(Path("audit.log").read_text().splitlines()), speed=10)
        await cluster.wait("deployment/web", "Available", namespace="shop")
        assert (await cluster.get("deployment/web", namespace="shop")).spec.replicas == 4
