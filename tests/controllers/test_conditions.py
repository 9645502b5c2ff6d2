"""``SetCondition`` changes one condition, also while another writer changes the others."""

import pytest

from orchestrator.client.client import Client
from orchestrator.client.kinds import SERVICES
from orchestrator.controllers.framework.reporting import MAX_CONFLICTS
from podium import Cluster, Controller, SetCondition

SERVICE = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "web"}, "spec": {"ports": [{"port": 80}]}}


class Services(Controller, kind="services"):
    def plan(self, obj, observed, now):
        if obj.name == "web":
            yield SetCondition("Ready", True, "Made")
            yield SetCondition("Synced", True, "Made")


@pytest.mark.parametrize("count", [1, 3, 4 * MAX_CONFLICTS])
async def test_the_conditions_that_another_writer_adds_just_before_each_patch_stay(count, monkeypatch):
    patch, added = Client.patch, []

    async def patch_after_another_writer(client, kind, *arguments, **options):
        if kind == SERVICES and len(added) < count:
            added.append(f"Other{len(added)}")
            status = (await client.get(SERVICES, "web", "default"))["status"]
            other = {"type": added[-1], "status": "True", "reason": "A", "lastTransitionTime": "2030-01-01T00:00:00Z"}
            change = {"status": {"conditions": [*status.get("conditions", ()), other]}}
            await patch(client, SERVICES, "web", "default", change, subresource="status")
        return await patch(client, kind, *arguments, **options)

    async with Cluster(nodes=0, clock="virtual") as cluster:
        await cluster.apply(SERVICE)
        monkeypatch.setattr(Client, "patch", patch_after_another_writer)
        await cluster.run(Services)
        await cluster.advance(seconds=10)
        conditions = (await cluster.get("service/web"))["status"]["conditions"]
    assert len(added) == count
    assert {condition["type"] for condition in conditions} == {"Ready", "Synced", *added}
