"""The usual pods of kube-system, for programs that expect those of a cluster that kubeadm has made.

Podium's components are actors, so the pods are stand-ins that run nothing. With real containers, a readiness gate ties
each stand-in to the actors of its component.
"""

from collections.abc import Callable, Iterator, Sequence

from actors import Actor, Node, System, Tell
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.meta import STAND_IN_LABEL
from orchestrator.apimachinery.status_error import StatusError
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.informers import Informers
from orchestrator.client.kinds import DAEMONSETS, DEPLOYMENTS, PODS, SERVICEACCOUNTS, SERVICES, Kind
from orchestrator.client.protocol import PatchType
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.nodes.metrics_addresses import split_address
from orchestrator.health import BackgroundWork
from orchestrator.kubelet.runtime.docker.pause import PAUSE_IMAGE

NAMESPACE = "kube-system"
CONTROL_PLANE = {
    "etcd": "server/store",
    "kube-apiserver": "server/apiserver",
    "kube-controller-manager": "control-plane/controllers",
    "kube-scheduler": "control-plane/scheduler",
}
ACTORS_BY_COMPONENT = CONTROL_PLANE | {"coredns": "network/dns", "kube-proxy": "network/proxy"}
DNS_REPLICAS = 2
READINESS_GATE = "podium.dev/component-works"
REAL_POD_FIELDS = {
    "hostNetwork": True,
    "automountServiceAccountToken": False,
    "terminationGracePeriodSeconds": 0,
    "readinessGates": [{"conditionType": READINESS_GATE}],
}
CHECK_SECONDS = 1.0
STAND_INS = BackgroundWork(
    "system-pods", "the pods of kube-system do not show the state of their components", "remove the cause"
)


def build_workloads(
    first_node: str, *, is_real: bool, config: ClusterConfig | None = None
) -> list[tuple[Kind, Object]]:
    """The control plane on the first node, cluster DNS, and a proxy on each node."""
    workloads = []
    for name in CONTROL_PLANE:
        pod = _build_template(name, {"component": name, "tier": "control-plane"}, is_real=is_real)
        pod["metadata"]["name"] = f"{name}-{first_node}"
        pod["spec"] |= {"nodeName": first_node, "hostNetwork": True}
        if config is not None and (flags := _list_flags(name, config)):
            pod["spec"]["containers"][0]["args"] = flags
        workloads.append((PODS, pod))
    dns = _build_workload("coredns", "kube-dns", is_real=is_real)
    dns["spec"]["replicas"] = DNS_REPLICAS
    return [*workloads, (DEPLOYMENTS, dns), (DAEMONSETS, _build_workload("kube-proxy", "kube-proxy", is_real=is_real))]


async def create_workloads(
    client: Client, nodes: Sequence[str], *, is_real: bool = False, config: ClusterConfig | None = None
) -> None:
    """Create the workloads that do not exist, and replace the pods that show other flags than ``config`` has."""
    services = (await client.list(SERVICES, NAMESPACE, fields="metadata.name=kube-dns")).objects()
    has_name_server = any(service["spec"].get("selector") for service in services)
    for kind, workload in build_workloads(nodes[0], is_real=is_real, config=config):
        name = workload["metadata"]["name"]
        current = next(iter((await client.list(kind, NAMESPACE, fields=f"metadata.name={name}")).objects()), None)
        if current is not None and kind == PODS and _has_outdated_flags(current, workload):
            await client.delete(PODS, name, NAMESPACE, grace_seconds=0)
            current = None
        if current is None and not (kind == DEPLOYMENTS and has_name_server):
            await client.create(kind, workload, NAMESPACE)


def _list_flags(component: str, config: ClusterConfig) -> list[str]:
    """Scripts read the cluster's settings from these arguments, which the pod's program ignores."""
    flags: Object = dict(config.apiserver) if component == "kube-apiserver" else {}
    if component in ("kube-apiserver", "kube-controller-manager"):
        flags["service-cluster-ip-range"] = config.service_cidr
    if component == "kube-controller-manager":
        flags["cluster-cidr"] = config.cluster_cidr or config.pod_cidr
    if address := config.metrics_addresses.get(component):
        flags["bind-address"], flags["secure-port"] = split_address(address)
    texts = {name: str(value).lower() if isinstance(value, bool) else str(value) for name, value in flags.items()}
    return [f"--{name}={text}" for name, text in sorted(texts.items()) if text]


def _has_outdated_flags(current: Object, wanted: Object) -> bool:
    old, new = (pod["spec"]["containers"][0].get("args") for pod in (current, wanted))
    return STAND_IN_LABEL in (current["metadata"].get("labels") or ()) and old != new


async def can_create_pods(client: Client) -> bool:
    """Whether pods can be created: their ServiceAccount exists."""
    return bool((await client.list(SERVICEACCOUNTS, NAMESPACE)).items)


async def are_all_running(client: Client, nodes: int) -> bool:
    pods = (await client.list(PODS, NAMESPACE)).objects()
    running = [pod for pod in pods if (pod.get("status") or {}).get("phase") == "Running"]
    return len(running) == len(CONTROL_PLANE) + DNS_REPLICAS + nodes


def _build_workload(name: str, label: str, *, is_real: bool) -> Object:
    labels = {"k8s-app": label}
    template = _build_template(name, labels, is_real=is_real)
    template["spec"]["tolerations"] = [{"operator": "Exists"}]
    spec = {"selector": {"matchLabels": labels}, "template": template}
    return {"metadata": {**template["metadata"], "name": name}, "spec": spec}


def _build_template(name: str, labels: dict[str, str], *, is_real: bool) -> Object:
    description = f"A stand-in that runs nothing. Podium's actor {ACTORS_BY_COMPONENT[name]} does the work of {name}."
    metadata = {"labels": labels | {STAND_IN_LABEL: name}, "annotations": {"kubernetes.io/description": description}}
    container = {"name": name, "image": f"registry.k8s.io/{name}"}
    spec: Object = {"priorityClassName": "system-node-critical", "containers": [container]}
    if is_real:
        container |= {"image": PAUSE_IMAGE, "imagePullPolicy": "IfNotPresent"}
        spec |= REAL_POD_FIELDS
    return {"metadata": metadata, "spec": spec}


class CheckComponents(Tell, wire_name="orchestrator.cluster.CheckComponents"):
    """Update the readiness gates of the stand-ins."""


class StandInMonitor(Actor):
    """Sets the readiness gate of each stand-in. ``find_network_problem`` says why pods reach no Service, or ""."""

    def __init__(self, client: Client, informers: Informers, find_network_problem: Callable[[], str]) -> None:
        self._client = client
        self._informers = informers
        self._find_network_problem = find_network_problem

    async def start(self) -> None:
        index = {STAND_IN_LABEL: lambda pod: [pod.namespace] if STAND_IN_LABEL in pod.labels else []}
        self._pods = await self._informers.cache(PODS, index)
        self._deployments = await self._informers.cache(DEPLOYMENTS)
        self._services = await self._informers.cache(SERVICES)
        self.context.send_after(CHECK_SECONDS, CheckComponents())

    async def receive(self, message: CheckComponents) -> None:
        try:
            await self._update_gates()
            await self._give_way_to_name_server()
        except (StatusError, TransportError) as error:
            STAND_INS.report_failure(error)
        else:
            STAND_INS.report_success()
        self.context.send_after(CHECK_SECONDS, CheckComponents())

    async def _give_way_to_name_server(self) -> None:
        """A manifest that is applied over the stand-in inherits its fields, with which CoreDNS cannot start. And the
        Service of another name server would send queries to the stand-in's pods."""
        view = self._deployments.get(NAMESPACE, "coredns")
        if view is None or STAND_IN_LABEL not in view.labels:
            return
        if any(container["image"] != PAUSE_IMAGE for container in view.spec["template"]["spec"]["containers"]):
            metadata = {"labels": {STAND_IN_LABEL: None}, "annotations": {"kubernetes.io/description": None}}
            spec = view.spec["template"]["spec"]
            inherited = {name: None for name, value in REAL_POD_FIELDS.items() if spec.get(name) == value}
            change = {"metadata": metadata, "spec": {"template": {"metadata": metadata, "spec": inherited}}}
            await self._client.patch(DEPLOYMENTS, view.name, NAMESPACE, change)
        elif (service := self._services.get(NAMESPACE, "kube-dns")) is not None and service.spec.get("selector"):
            await self._client.delete(DEPLOYMENTS, view.name, NAMESPACE, revision=view.revision)

    async def _update_gates(self) -> None:
        problems = self._find_problems()
        for pod in list(self._pods.by_index(STAND_IN_LABEL, NAMESPACE)):
            problem = problems.get(pod.labels[STAND_IN_LABEL], "there is no such component")
            wanted = {"type": READINESS_GATE, "status": str(not problem), "message": problem or "the component runs"}
            if not any(wanted.items() <= condition.items() for condition in pod.status.get("conditions") or ()):
                change = {
                    "status": {"conditions": [wanted | {"lastTransitionTime": rfc3339(self.context.clock.time())}]}
                }
                await self._client.patch(
                    PODS, pod.name, NAMESPACE, change, patch_type=PatchType.STRATEGIC, subresource="status"
                )

    def _find_problems(self) -> dict[str, str]:
        """For each component, why it does not work; "" if it works."""
        network_problem = self._find_network_problem()
        return {
            component: problem or ("" if component in CONTROL_PLANE else network_problem)
            for component, problem in find_actor_problems(self.context.system).items()
        }


def find_actor_problems(system: System) -> dict[str, str]:
    """For each component, why its actor does not work; "" if it runs."""
    states = dict(_iter_states(system.tree()))
    return {
        component: "" if states.get(path) == "running" else f"the actor {path} does not run"
        for component, path in ACTORS_BY_COMPONENT.items()
    }


def _iter_states(node: Node) -> Iterator[tuple[str, str]]:
    yield node.path, node.state
    for child in node.children:
        yield from _iter_states(child)
