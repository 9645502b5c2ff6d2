"""The scheduler's queue, preemption, and the plugins that read only nodes and pods."""

from bench.growth.axis import Measured, register_axis
from bench.growth.clusters import build_cluster, is_running, wait_for_count
from bench.growth.objects import (
    Object,
    build_object,
    build_pod,
    build_selector,
    build_template,
    build_workload,
)
from orchestrator.scheduler.constraints.terms import HOSTNAME
from orchestrator.scheduler.queue import MAX_SHORT_QUEUE

REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
WHOLE_NODE = {"resources": {"requests": {"cpu": "3"}}}


def build_long_queue() -> list[Object]:
    """Pods that never get a node. With these pods, the queue works at small sizes as it does at large sizes."""
    return [build_pod(-number, nodeSelector={"pool": "none"}) for number in range(1, MAX_SHORT_QUEUE + 1)]


def build_node_selector(key: str, value: str) -> Object:
    return {"nodeSelectorTerms": [{"matchExpressions": [{"key": key, "operator": "In", "values": [value]}]}]}


@register_axis("preemption", 50, covers=("DefaultPreemption", "PrioritySort"))
async def preempt_pods(size: int, measured: Measured) -> None:
    """A Deployment displaces a pod from every node."""
    async with build_cluster(nodes=size) as cluster:
        await cluster.apply(build_object("scheduling.k8s.io/v1", "PriorityClass", "high", value=1000))
        await cluster.apply(build_workload("Deployment", 0, replicas=size, template=build_template(0, WHOLE_NODE)))
        await wait_for_count(cluster, "pods", size, is_running)
        template = build_template(1, WHOLE_NODE, priorityClassName="high")
        with measured():
            await cluster.apply(build_workload("Deployment", 1, replicas=size, template=template))
            await wait_for_count(cluster, "pods", size, lambda pod: is_running(pod) and pod["spec"]["priority"])


@register_axis("preemption-with-budgets", 50, covers=("DefaultPreemption",))
async def preempt_pods_with_budgets(size: int, measured: Measured) -> None:
    """Different pods displace pods with disruption budgets, and the victims end at different times."""
    async with build_cluster(nodes=size) as cluster:
        await cluster.apply(
            [build_object("scheduling.k8s.io/v1", "PriorityClass", "high", value=1000), *build_long_queue()]
        )
        for number in range(size):
            stopping = {"lifecycle": {"preStop": {"sleep": {"seconds": 1 + number % 7}}}}
            budget = {"minAvailable": 1, "selector": build_selector(number)}
            await cluster.apply(build_pod(number, {**WHOLE_NODE, **stopping}))
            await cluster.apply(build_object("policy/v1", "PodDisruptionBudget", f"app-{number}", spec=budget))
        await wait_for_count(cluster, "pods", size, is_running)
        with measured():
            await cluster.apply(
                [build_pod(size + number, WHOLE_NODE, priorityClassName="high") for number in range(size)]
            )
            await wait_for_count(cluster, "pods", size, lambda pod: is_running(pod) and pod["spec"]["priority"])


@register_axis("queued-jobs", 100, covers=("NodeResourcesFit", "NodeResourcesBalancedAllocation", "DefaultBinder"))
async def run_queued_jobs(size: int, measured: Measured) -> None:
    """Jobs wait for the only node, and then run one at a time."""
    async with build_cluster(nodes=1) as cluster:
        await cluster.apply([build_pod(size, WHOLE_NODE), *build_long_queue()])
        await wait_for_count(cluster, "pods", 1, is_running)
        with measured():
            for number in range(size):
                spec = {"template": build_template(number, WHOLE_NODE, restartPolicy="Never")}
                await cluster.apply(build_object("batch/v1", "Job", f"app-{number}", spec=spec))
            await cluster.delete(f"pod/app-{size}")
            await wait_for_count(cluster, "jobs", size, lambda job: job["status"].get("succeeded"))


@register_axis(
    "dedicated-nodes",
    100,
    covers=(
        "NodeAffinity",
        "TaintToleration",
        "NodePorts",
        "NodeUnschedulable",
        "NodeDeclaredFeatures",
        "SchedulingGates",
        "ImageLocality",
        "NodeName",
    ),
)
async def fill_dedicated_nodes(size: int, measured: Measured) -> None:
    """Gated pods with one image and host port, each for a node with its own label and taint."""
    restart_rule = {"action": "RestartAllContainers", "exitCodes": {"operator": "In", "values": [1]}}
    container = {
        "image": "agent:1",
        "ports": [{"containerPort": 80, "hostPort": 80}],
        "restartPolicy": "Always",
        "restartPolicyRules": [restart_rule],
    }
    async with build_cluster(nodes=size) as cluster:
        with measured():
            for number in range(size):
                team = f"team-{number}"
                taints = [{"key": "team", "value": team, "effect": "NoSchedule"}]
                affinity = {"nodeAffinity": {REQUIRED: build_node_selector("team", team)}}
                await cluster.patch(
                    f"node/node-{number + 1}", {"metadata": {"labels": {"team": team}}, "spec": {"taints": taints}}
                )
                await cluster.apply(
                    build_pod(
                        number, container, affinity=affinity, tolerations=taints, schedulingGates=[{"name": "quota"}]
                    )
                )
            for number in range(size):
                await cluster.patch(f"pod/app-{number}", {"spec": {"schedulingGates": None}})
            await wait_for_count(cluster, "pods", size, is_running)


@register_axis("unschedulable-pods", 60, covers=("NodeAffinity", "InterPodAffinity", "PodTopologySpread"))
async def release_unschedulable_pods(size: int, measured: Measured) -> None:
    """Pairs of pods: the first pod waits for a label on a node, and the second pod for the first pod."""
    async with build_cluster(nodes=size) as cluster:
        with measured():
            for number in range(size):
                partner = {"topologyKey": HOSTNAME, "labelSelector": build_selector(number)}
                replicas = {"topologyKey": HOSTNAME, "labelSelector": build_selector(size + number)}
                affinity = {"podAffinity": {REQUIRED: [partner]}, "podAntiAffinity": {REQUIRED: [replicas]}}
                spread = {**replicas, "maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule"}
                await cluster.apply(
                    build_pod(number, nodeSelector={"kubernetes.io/os": "linux", "team": f"team-{number}"})
                )
                await cluster.apply(build_pod(size + number, affinity=affinity, topologySpreadConstraints=[spread]))
            for number in range(size):
                await cluster.patch(f"node/node-{number + 1}", {"metadata": {"labels": {"team": f"team-{number}"}}})
            await wait_for_count(cluster, "pods", 2 * size, is_running)
