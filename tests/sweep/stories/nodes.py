"""Stories of nodes and of the scheduler."""

from orchestrator.client.nodes.joining import KUBELET_AUTHORITY_ANNOTATION
from tests.sweep.stories.story import (
    build_container,
    build_object,
    build_pod,
    story,
)


@story(includes_start=True, fatal_operations=("runtime start",))
async def start(cluster):
    await cluster.reach("node/node-1")


# A failed binding ends the nomination, so the waiting pod may take the room and be preempted in turn.
@story(allowances={"*:create pods/binding:*": ["pods/waiting*", "* main"]})
async def preemption(cluster):
    container = build_container(resources={"requests": {"cpu": "3"}})
    await cluster.set_up(
        [build_object("scheduling.k8s.io/v1/PriorityClass", "high", value=100), build_pod("victim", container)]
    )
    await cluster.apply(build_pod("waiting", container))
    await cluster.reach("pod/waiting", "PodScheduled=False")
    await cluster.apply(build_pod("urgent", container, priorityClassName="high"))
    await cluster.reach("pod/urgent")


@story()
async def taint(cluster):
    await cluster.set_up(build_pod("web"))
    await cluster.patch(
        "node/node-1", {"spec": {"unschedulable": True, "taints": [{"key": "off", "effect": "NoExecute"}]}}
    )
    await cluster.reach("pod/web", "deleted")


@story(nodes=2)
async def lost_node(cluster):
    await cluster.set_up(build_pod("web", nodeName="node-2"))
    await cluster.faults.partition("node-2")
    await cluster.reach("pod/web", "Ready=False")
    await cluster.faults.heal()
    await cluster.reach("pod/web")


@story(nodes=0)
async def joined_node(cluster):
    await cluster.apply(build_object("v1/Node", "joined", {"annotations": {KUBELET_AUTHORITY_ANNOTATION: "none"}}))
    await cluster.reach("node/joined", lambda node: node.spec.podCIDR, settle=90)


@story()
async def added_node(cluster):
    await cluster.apply(build_object("v1/Node", "added"))
    await cluster.reach("node/added")
    await cluster.delete("node/added")
    await cluster.apply(build_pod("web", nodeName="missing"))
    await cluster.reach("pod/web", "deleted")
