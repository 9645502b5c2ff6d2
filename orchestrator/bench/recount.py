"""Checks the final state: reads the objects from the API and counts them independently of the controllers."""

from collections import Counter, defaultdict

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quantity import Quantity
from orchestrator.client.client import Client
from orchestrator.client.kinds import DEPLOYMENTS, ENDPOINTSLICES, NODES, PODS, REPLICASETS, SERVICES, Kind
from orchestrator.client.protocol import Options
from orchestrator.client.requests import list_

PAGE_SIZE = 2000
SERVICE_NAME_LABEL = "kubernetes.io/service-name"


async def check_final_state(client: Client) -> list[str]:
    """Check the cluster's state. Returns a message for each error; an empty list means that the state is correct."""
    pods = await _list_all(client, PODS)
    nodes = {node["metadata"]["name"]: node for node in await _list_all(client, NODES)}
    replica_sets = await _list_all(client, REPLICASETS)
    deployments = await _list_all(client, DEPLOYMENTS)
    errors = [*check_placement(pods, nodes), *check_replica_counts(pods, replica_sets, deployments)]
    services = await _list_all(client, SERVICES)
    return errors + check_endpoints(pods, services, await _list_all(client, ENDPOINTSLICES))


async def _list_all(client: Client, kind: Kind) -> list[Object]:
    objects: list[Object] = []
    token = ""
    while True:
        page = await client.request(list_(kind, "", Options(limit=PAGE_SIZE, continue_token=token)))
        objects += [item.decode() for item in page.items or ()]
        token = page.continue_token
        if not token:
            return objects


def check_placement(pods: list[Object], nodes: dict[str, Object]) -> list[str]:
    """Check that every pod is on an existing node with enough room for all its pods, and that no two running pods share
    an address."""
    errors: list[str] = []
    pods_by_node: dict[str, list[Object]] = defaultdict(list)
    addresses = Counter(pod.get("status", {}).get("podIP") for pod in pods if is_running(pod))
    for pod in pods:
        name, node = pod["metadata"]["name"], pod["spec"].get("nodeName", "")
        if not node:
            errors.append(f"pod {name} is bound to no node")
        elif node not in nodes:
            errors.append(f"pod {name} is on {node}, which is not there")
        else:
            pods_by_node[node].append(pod)
        if is_running(pod) and addresses[pod["status"].get("podIP")] != 1:
            errors.append(f"pod {name} shares the address {pod['status'].get('podIP')}")
    for node, node_pods in pods_by_node.items():
        errors += _check_node_capacity(nodes[node], node_pods)
    return errors


def is_running(pod: Object) -> bool:
    return bool(pod.get("status", {}).get("phase") == "Running")


def is_ready(pod: Object) -> bool:
    conditions = pod.get("status", {}).get("conditions") or ()
    return any(condition["type"] == "Ready" and condition["status"] == "True" for condition in conditions)


def _check_node_capacity(node: Object, pods: list[Object]) -> list[str]:
    allocatable = {name: Quantity.parse(value) for name, value in node["status"]["allocatable"].items()}
    requested = {"pods": Quantity.from_units(len(pods))}
    for pod in pods:
        for container in pod["spec"]["containers"]:
            for name, value in ((container.get("resources") or {}).get("requests") or {}).items():
                requested[name] = requested.get(name, Quantity.from_units(0)) + Quantity.parse(value)
    return [
        f"node {node['metadata']['name']} has {allocatable.get(name)} of {name}, its pods ask for {value}"
        for name, value in requested.items()
        if value > allocatable.get(name, Quantity.from_units(0))
    ]


def check_replica_counts(pods: list[Object], replica_sets: list[Object], deployments: list[Object]) -> list[str]:
    """Check that the counts in the statuses of ReplicaSets and Deployments match the existing pods."""
    errors: list[str] = []
    owned: dict[str, list[Object]] = defaultdict(list)
    for pod in pods:
        for reference in pod["metadata"].get("ownerReferences", ()):
            owned[reference["uid"]].append(pod)
    for workload in replica_sets:
        errors += _check_status_counts("ReplicaSet", workload, owned[workload["metadata"]["uid"]])
    for workload in deployments:
        owned_sets = [
            replica_set
            for replica_set in replica_sets
            if any(owner["uid"] == workload["metadata"]["uid"] for owner in _get_owner_references(replica_set))
        ]
        errors += _check_status_counts(
            "Deployment", workload, [pod for replica_set in owned_sets for pod in owned[replica_set["metadata"]["uid"]]]
        )
    return errors


def _get_owner_references(obj: Object) -> list[Object]:
    return list(obj["metadata"].get("ownerReferences", ()))


def _check_status_counts(kind: str, owner: Object, pods: list[Object]) -> list[str]:
    alive = [pod for pod in pods if "deletionTimestamp" not in pod["metadata"]]
    actual = {"replicas": len(alive), "readyReplicas": sum(map(is_ready, alive))}
    reported = owner.get("status", {})
    return [
        f"{kind} {owner['metadata']['name']} says {reported.get(name, 0)} {name}, there are {count}"
        for name, count in actual.items()
        if reported.get(name, 0) != count
    ]


def check_endpoints(pods: list[Object], services: list[Object], slices: list[Object]) -> list[str]:
    """Check that the ready addresses in a Service's EndpointSlices are those of the Ready pods that it selects."""
    errors: list[str] = []
    by_label: dict[tuple[str, str, str], set[str]] = defaultdict(set)
    for pod in pods:
        if is_ready(pod) and "deletionTimestamp" not in pod["metadata"]:
            meta = pod["metadata"]
            for name, value in meta.get("labels", {}).items():
                by_label[(meta["namespace"], name, value)].add(pod["status"]["podIP"])
    published: dict[tuple[str, str], set[str]] = defaultdict(set)
    for endpoint_slice in slices:
        key = (
            endpoint_slice["metadata"]["namespace"],
            endpoint_slice["metadata"].get("labels", {}).get(SERVICE_NAME_LABEL, ""),
        )
        for endpoint in endpoint_slice.get("endpoints") or ():
            if endpoint.get("conditions", {}).get("ready"):
                published[key] |= set(endpoint["addresses"])
    for service in services:
        selector = service["spec"].get("selector")
        if not selector:
            continue
        namespace, name = service["metadata"]["namespace"], service["metadata"]["name"]
        expected = set.intersection(*(by_label[(namespace, *pair)] for pair in selector.items()))
        if expected != published[(namespace, name)]:
            errors.append(
                f"Service {name} names {len(published[(namespace, name)])} addresses, {len(expected)} are Ready"
            )
    return errors
