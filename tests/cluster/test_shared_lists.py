"""No writer of a list erases an entry that another writer has added just before."""

import pytest

from orchestrator.apimachinery.conditions import find_condition
from orchestrator.client.kinds import NODES, PODS, SERVICES
from orchestrator.client.mailbox import MailboxTransport
from orchestrator.client.protocol import Verb
from podium import Cluster, Controller, Emit, SetCondition, SetStatus
from tests.controllers.manifests import build_container, build_object, build_pod

OTHER = {"type": "Other", "status": "True", "reason": "A", "lastTransitionTime": "2030-01-01T00:00:00Z"}


@pytest.fixture
def interfere(monkeypatch):
    """Patch an object just before each of the first patches of its kind that contain ``text``."""

    def install(cluster, kind, text, *changes):
        pending = list(changes) or [{"status": {"conditions": [OTHER]}}]

        def wrap(send):
            async def send_second(transport, argument):
                for request in argument if isinstance(argument, list) else [argument]:
                    is_patch = (request.verb, request.target.resource) == (Verb.PATCH, kind.resource)
                    if pending and is_patch and text in request.body:
                        await cluster.patch(f"{kind.resource}/{request.target.name}", pending.pop())
                return await send(transport, argument)

            return send_second

        for name in ("request", "batch"):
            monkeypatch.setattr(MailboxTransport, name, wrap(getattr(MailboxTransport, name)))

    return install


async def test_the_scheduler_keeps_the_conditions_of_an_unschedulable_pod(interfere):
    async with Cluster(nodes=0, clock="virtual") as cluster:
        interfere(cluster, PODS, b"Unschedulable")
        await cluster.apply(build_pod())
        assert find_condition(await cluster.wait("pod/web", "PodScheduled=False"), "Other")


async def test_the_scheduler_keeps_the_conditions_of_a_victim(interfere):
    async with Cluster(nodes=1, clock="virtual") as cluster:
        containers = [build_container(cpu=(await cluster.get("node/node-1")).status.allocatable.cpu)]
        await cluster.apply(build_pod(containers=containers) | {"metadata": {"name": "web", "finalizers": ["a.io/b"]}})
        await cluster.wait("pod/web")
        interfere(cluster, PODS, b"DisruptionTarget")
        await cluster.apply(build_pod("high", containers=containers, priorityClassName="system-node-critical"))
        assert find_condition(
            await cluster.wait("pod/web", lambda pod: find_condition(pod, "DisruptionTarget")), "Other"
        )


@pytest.mark.parametrize("text", [b"Ready", b"DisruptionTarget"])
async def test_the_pods_of_a_lost_node_keep_their_conditions(interfere, text):
    toleration = {"key": "node.kubernetes.io/unreachable", "effect": "NoExecute", "tolerationSeconds": 1}
    async with Cluster(nodes=2, clock="virtual") as cluster:
        await cluster.apply(build_pod(nodeName="node-1", tolerations=[toleration]))
        await cluster.wait("pod/web")
        await cluster.power_off("node-1")
        interfere(cluster, PODS, text)
        await cluster.advance(minutes=2)
        assert find_condition(await cluster.get("pod/web"), "Other")


async def test_a_kubelet_keeps_the_conditions_of_its_node(interfere):
    async with Cluster(nodes=1, clock="virtual") as cluster:
        await cluster.power_off("node-1")
        await cluster.advance(minutes=2)
        interfere(cluster, NODES, b"KubeletReady")
        await cluster.revive("node-1")
        assert find_condition(await cluster.wait("node/node-1", timeout=5), "Other")


async def test_an_api_service_keeps_its_conditions():
    spec = {"group": "a.io", "version": "v1", "groupPriorityMinimum": 1, "versionPriority": 1}
    spec |= {"service": {"namespace": "default", "name": "web"}, "insecureSkipTLSVerify": True}
    async with Cluster(nodes=0, clock="virtual") as cluster:
        await cluster.apply(build_object("apiregistration.k8s.io/v1", "APIService", "v1.a.io", **spec))
        await cluster.patch("apiservice/v1.a.io", {"status": {"conditions": [OTHER, {"$patch": "replace"}]}})
        assert find_condition(await cluster.wait("apiservice/v1.a.io", "Available=False"), "Other")


@pytest.mark.parametrize("earlier", [None, SetCondition("Seen", True, "A")])
async def test_a_plan_that_has_copied_an_outdated_list_is_made_again(interfere, earlier):
    class Services(Controller, kind="services"):
        def plan(self, obj, observed, now):
            if obj.name == "web" and not find_condition(obj.object, "Ready"):
                yield earlier
                yield SetStatus({"conditions": [*obj.status.get("conditions", ()), OTHER | {"type": "Ready"}]})

    async with Cluster(nodes=0, clock="virtual") as cluster:
        await cluster.apply(build_object("v1", "Service", ports=[{"port": 80}]))
        interfere(cluster, SERVICES, b"conditions")
        await cluster.run(Services)
        assert find_condition(await cluster.wait("service/web"), "Other")


@pytest.mark.parametrize("count", [1, 100])
async def test_unrelated_changes_do_not_interrupt_a_plan(interfere, count):
    class Services(Controller, kind="services"):
        def plan(self, obj, observed, now):
            if obj.name == "web" and not obj.labels:
                yield from (SetStatus({"conditions": [OTHER]}), Emit("Finished", "the plan"))

    async with Cluster(nodes=0, clock="virtual") as cluster:
        await cluster.apply(build_object("v1", "Service", ports=[{"port": 80}]))
        interfere(cluster, SERVICES, b"conditions", *({"metadata": {"labels": {"a": str(n)}}} for n in range(count)))
        await cluster.run(Services)
        await cluster.advance(5)
        assert (await cluster.wait("service/web", "Other")).metadata.labels
        assert await cluster.list("events", fields="reason=Finished")
