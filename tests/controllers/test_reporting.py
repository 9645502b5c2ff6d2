"""``SetCondition`` writes ``observedGeneration`` where the kind has it."""

import pytest

from orchestrator.embedding.verbs import get_runtime
from podium import Cluster, Controller, SetCondition
from tests.controllers.tenants import OPEN_SCHEMA, build_tenant, define_controller, install_tenants, list_writes

GENERATION = {"observedGeneration": {"type": "integer"}}
CONDITION = dict.fromkeys(("type", "status", "reason", "message", "lastTransitionTime"), {"type": "string"})  # noqa: RUF024


@pytest.mark.parametrize(
    ("in_condition", "in_status", "expected"),
    [(GENERATION, GENERATION, (2, None)), ({}, GENERATION, (None, 2)), ({}, {}, (None, None))],
)
async def test_a_condition_names_its_generation_without_repeated_writes(in_condition, in_status, expected):
    conditions = {"type": "array", "items": {"type": "object", "properties": CONDITION | in_condition}}
    status = {"type": "object", "properties": {"conditions": conditions} | in_status}
    async with Cluster(nodes=0, clock="virtual") as cluster:
        await install_tenants(cluster, schema={"type": "object", "properties": {"spec": OPEN_SCHEMA, "status": status}})
        await cluster.run(define_controller(lambda obj, observed: SetCondition("Ready", True, "Done")))
        for size in (1, 2):
            await cluster.apply(build_tenant(size=size))
            await cluster.settle()
        status = (await cluster.get("tenant/a")).status
        assert (status.conditions[0].get("observedGeneration"), status.get("observedGeneration")) == expected
        writes = list_writes(cluster)
        await cluster.patch("tenant/a", {"metadata": {"labels": {"plan": "again"}}})
        await cluster.settle()
        assert list_writes(cluster) == writes
        assert get_runtime(cluster).record.read_findings().notices == []


async def test_a_condition_does_not_claim_that_the_built_in_controller_has_seen_the_generation():
    class Audits(Controller, kind="deployments"):
        def plan(self, obj, observed, now):
            return SetCondition("Audited", True, "Done")

    labels = {"app": "web"}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "main", "image": "web:1"}]}}
    spec = {"selector": {"matchLabels": labels}, "template": template}
    async with Cluster(nodes=0, clock="virtual") as cluster:
        await cluster.stop_controller("deployment")
        await cluster.run(Audits)
        await cluster.apply({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"}, "spec": spec})
        await cluster.settle()
        status = (await cluster.get("deployment/web")).status
        assert [condition.type for condition in status.conditions] == ["Audited"]
        assert status.get("observedGeneration") is None
