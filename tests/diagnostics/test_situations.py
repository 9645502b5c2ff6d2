"""The first line of ``podium why`` names the root cause."""

import pytest

from orchestrator import Cluster
from tests.diagnostics.parts import object_
from tests.diagnostics.situations import SITUATIONS, Situation, pod


@pytest.mark.cluster(nodes=2)
@pytest.mark.parametrize("situation", SITUATIONS, ids=lambda situation: situation.name.replace(" ", "-"))
async def test_the_root_cause_is_named(cluster: Cluster, situation: Situation) -> None:
    cluster.behave(*situation.rules)
    if situation.manifest:
        await cluster.apply(situation.manifest)
        await cluster.advance(seconds=situation.seconds)
    if situation.act is not None:
        await situation.act(cluster)
        if not situation.manifest:
            await cluster.apply(pod())
        await cluster.advance(seconds=situation.seconds)
    diagnosis = await cluster.why(situation.about)
    assert situation.says in diagnosis
    assert "\n" not in diagnosis


@pytest.mark.parametrize("about", ["pod/web", "node/node-1", "service/kubernetes"])
async def test_nothing_is_wrong_with_what_works(cluster: Cluster, about: str) -> None:
    await cluster.apply(pod())
    await cluster.wait("pod/web", "Ready")
    assert await cluster.why(about) == ""


async def test_a_load_balancer_without_an_address_says_why() -> None:
    kind = "apiVersion: v1\nkind: Service\nmetadata: {name: %s}\nspec: {type: LoadBalancer, selector: {app: web}, %s}\n"
    port = "ports: [{port: 80}]"
    async with Cluster(clock="virtual", load_balancer_addresses="192.0.2.7") as cluster:
        await cluster.apply(pod())
        await cluster.apply(kind % ("first", port))
        await cluster.wait("service/first", lambda balancer: balancer.status.loadBalancer.get("ingress"))
        assert (await cluster.get("service/first")).status.loadBalancer.ingress[0].ip == "192.0.2.7"
        await cluster.apply(kind % ("second", port))
        await cluster.apply(kind % ("asking", f"{port}, loadBalancerIP: 192.0.2.8"))
        await cluster.apply(kind % ("foreign", f"{port}, loadBalancerClass: example.com/lb"))
        await cluster.advance(seconds=5)
        assert await cluster.why("service/first") == ""
        assert "all of the setting loadBalancerAddresses are in use" in await cluster.why("service/second")
        assert "192.0.2.8 (spec.loadBalancerIP) is not a free one" in await cluster.why("service/asking")
        assert "load balancers of the class example.com/lb" in await cluster.why("service/foreign")


@pytest.mark.cluster(nodes=3)
async def test_taints_of_nodes_that_a_selector_leaves_out_are_not_blamed(cluster: Cluster) -> None:
    await cluster.apply(object_("Node", "node-3", "spec: {taints: [{key: gpu, effect: NoSchedule}]}"))
    large, pinned = "resources: {requests: {cpu: 900}}", "nodeSelector: {kubernetes.io/hostname: node-1}"
    await cluster.apply(pod(container=large, spec=pinned))
    await cluster.advance(seconds=5)
    diagnosis = await cluster.why("pod/web")
    assert "on node-1, it asks for 900 cpu" in diagnosis
    assert "of node-2, node-3, none has the labels of spec.nodeSelector" in diagnosis
    assert "taint" not in diagnosis
