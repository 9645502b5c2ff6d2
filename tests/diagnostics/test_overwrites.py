"""``podium why`` names two managers that keep overwriting one field."""

import pytest
import yaml

from orchestrator.client.kinds import CONFIGMAPS, DEPLOYMENTS, HORIZONTALPODAUTOSCALERS, SECRETS, SERVICES
from orchestrator.cluster.identities import ADMIN_IDENTITY
from orchestrator.ui.reasons import build_problems_response
from tests.diagnostics.situations import workload

pytestmark = pytest.mark.cluster(nodes=1)
METADATA = {"name": "web", "namespace": "default"}


async def test_an_autoscaler_and_a_gitops_tool_are_named_until_one_stops(cluster):
    deployment = yaml.safe_load(workload()) | {"metadata": METADATA}
    deployment["spec"]["replicas"] = 1
    target = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}
    spec = {"scaleTargetRef": target, "minReplicas": 5, "maxReplicas": 5}
    await cluster.client.create(HORIZONTALPODAUTOSCALERS, {"metadata": METADATA, "spec": spec})
    for _ in range(4):
        await cluster.client.apply(DEPLOYMENTS, deployment, manager="argocd")
        await cluster.advance(seconds=60)
    survey = await build_problems_response(cluster._runtime.api, ADMIN_IDENTITY, "", now=cluster.system.clock.time())
    for answer in (await cluster.why("deployment/web"), str(survey["problems"])):
        assert "two managers keep overwriting spec.replicas of deployment/web" in answer
        assert "autoscaler controller sets 5, and argocd (system:admin) sets 1" in answer
    await cluster.advance(seconds=120)
    assert "overwriting" not in await cluster.why("deployment/web")


async def test_a_balancer_that_keeps_clearing_the_status_is_named(cluster):
    spec = {"type": "LoadBalancer", "ports": [{"port": 80}]}
    await cluster.client.create(SERVICES, {"metadata": METADATA, "spec": spec})
    for _ in range(4):
        change = {"status": {"loadBalancer": {"ingress": None}}}
        await cluster.client.patch(SERVICES, "web", "default", change, subresource="status")
        await cluster.advance(seconds=1)
    assert "ip of service/web: the load-balancer controller sets 10." in await cluster.why("service/web")


@pytest.mark.parametrize(
    ("managers", "values", "is_conflict"),
    [
        ("abababa", "1212121", True),
        ("abbabbabba", "1231231231", True),
        ("ababa", "12121", False),
        ("aaaaaaa", "1212121", False),
        ("abababa", "0102030", False),
    ],
)
async def test_only_repeated_reverts_by_two_managers_count(cluster, managers, values, is_conflict):
    for manager, value in zip(managers, values, strict=True):
        configmap = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": METADATA, "data": {"key": value}}
        await cluster.client.apply(CONFIGMAPS, configmap, manager=manager)
    assert ("data.key of configmap/web: a (system:admin) sets" in await cluster.why("configmap/web")) is is_conflict


async def test_the_values_of_a_secret_stay_hidden(cluster):
    for manager in ["YWFh", "YmJi"] * 4:
        secret = {"apiVersion": "v1", "kind": "Secret", "metadata": METADATA, "data": {"key": manager}}
        await cluster.client.apply(SECRETS, secret, manager=manager.lower())
    answer = await cluster.why("secret/web")
    assert "overwriting data.key" in answer
    assert "YWFh" not in answer
