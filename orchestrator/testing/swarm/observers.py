"""Invariants that are checked on the log alone. Each observer yields a message for each violation. Pure."""

import math
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quantity import Quantity
from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.testing.swarm.log import LoggedChange, decode_cause

TERMINAL_PHASES = ("Succeeded", "Failed")
COUNTED_RESOURCES = (
    "endpointslices",
    "replicasets",
    "resourcequotas",
    "statefulsets",
    "jobs",
    "daemonsets",
    "nodes",
    "leases",
)
LAG_SECONDS = 120.0
"""The maximum age of the cached state on which a controller acts, if all faults occur at the same time."""

Observer = Callable[[Sequence[LoggedChange]], Iterator[str]]


def check_revision_order(changes: Sequence[LoggedChange]) -> Iterator[str]:
    """Revisions increase, and the versions of a key have no gaps."""
    last = 0
    current: dict[str, tuple[int, int]] = {}
    for change in changes:
        value = change.record.value
        if change.revision < last:
            yield f"revision order: {change.revision} after {last}"
        last = change.revision
        if value.mod_revision != change.revision:
            yield f"revision order: {change.key} says {value.mod_revision} at revision {change.revision}"
        before = current.pop(change.key, None)
        if change.deleted:
            continue
        expected = 1 if before is None else before[1] + 1
        if value.version != expected:
            yield f"revision order: {change.key} has version {value.version} after {expected - 1}"
        current[change.key] = (change.revision, value.version)


def check_pod_quota(changes: Sequence[LoggedChange]) -> Iterator[str]:
    """No pod is created in a namespace that has as many pods as its quota allows."""
    hard: dict[str, int] = {}
    charged_until: dict[str, dict[str, float]] = {}
    for change in changes:
        if change.resource == "resourcequotas":
            limits = change.object().get("spec", {}).get("hard", {})
            if change.deleted:
                hard.pop(change.namespace, None)
            elif "pods" in limits:
                hard[change.namespace] = int(limits["pods"])
        elif change.resource == "pods":
            pod, active_pods = change.object(), charged_until.setdefault(change.namespace, {})
            active_pods.pop(change.key, None)
            if not change.deleted and _pod_phase(pod) not in TERMINAL_PHASES:
                active_pods[change.key] = _compute_end_of_charge(pod["metadata"])
            if change.created and change.namespace in hard:
                count = sum(change.at < end for end in active_pods.values())
                if count > hard[change.namespace]:
                    yield f"quota exceeded: {count} pods in {change.namespace}, its quota is {hard[change.namespace]}"


def _compute_end_of_charge(metadata: Object) -> float:
    """As in Kubernetes, a terminating pod counts towards a quota until one grace period after its deletion time."""
    if "deletionTimestamp" not in metadata:
        return math.inf
    return parse_time(metadata["deletionTimestamp"]) + float(metadata.get("deletionGracePeriodSeconds", math.inf))


def check_owner_references(changes: Sequence[LoggedChange]) -> Iterator[str]:
    """An owner exists before what it owns; an object has at most one controller; no object outlives all its owners."""
    living: dict[str, str] = {}
    known: set[str] = set()
    owned: dict[str, list[str]] = {}
    for change in changes:
        meta = change.object()["metadata"]
        uid = meta["uid"]
        if change.deleted:
            living.pop(uid, None)
            owned.pop(change.key, None)
            continue
        living[uid] = change.key
        known.add(uid)
        references = meta.get("ownerReferences") or []
        owned[change.key] = [reference["uid"] for reference in references]
        controllers = [reference for reference in references if reference.get("controller")]
        if len(controllers) > 1:
            yield f"owner rules: {change.key} has {len(controllers)} controllers at revision {change.revision}"
        for reference in references if change.created else ():
            if reference["uid"] not in known:
                yield f"owner rules: {change.key} was made for {reference['kind']} {reference['name']}, which never was"
    for key, uids in owned.items():
        if uids and not any(uid in living for uid in uids):
            yield f"owner rules: {key} outlived all its owners"


def check_host_ports(changes: Sequence[LoggedChange]) -> Iterator[str]:
    """No two active pods use the same host port on the same node."""
    taken: dict[str, set[tuple[str, int]]] = {}
    for change in changes:
        if change.resource != "pods":
            continue
        pod = change.object()
        before = taken.pop(change.key, set())
        node = pod["spec"].get("nodeName")
        if change.deleted or not node or _pod_phase(pod) in TERMINAL_PHASES:
            continue
        ports = {
            (node, port["hostPort"])
            for container in pod["spec"]["containers"]
            for port in container.get("ports") or ()
            if "hostPort" in port
        }
        for node_port in sorted(ports - before):
            if any(node_port in others for others in taken.values()):
                yield f"host port: {change.key} was bound to {node_port[0]}, where port {node_port[1]} is taken"
        taken[change.key] = ports


def check_placement(changes: Sequence[LoggedChange]) -> Iterator[str]:
    """A pod is bound once, to an existing node with enough free CPU and without a taint that it does not tolerate."""
    nodes: dict[str, Object] = {}
    bound: dict[str, tuple[str, int]] = {}
    for change in changes:
        if change.resource == "nodes":
            nodes.pop(change.name, None)
            if not change.deleted:
                nodes[change.name] = change.object()
        if change.resource != "pods":
            continue
        pod = change.object()
        before = bound.pop(change.key, None)
        node = pod["spec"].get("nodeName")
        if change.deleted or not node or _pod_phase(pod) in TERMINAL_PHASES:
            continue
        bound[change.key] = (node, _cpu_millis(pod))
        if before is not None and before[0] == node:
            continue
        if before is not None and not change.created:
            yield f"placement: {change.key} moved from {before[0]} to {node}"
        yield from _check_binding(change, node, nodes, bound, pod)


def _check_binding(
    change: LoggedChange, node: str, nodes: dict[str, Object], bound: dict[str, tuple[str, int]], pod: Object
) -> Iterator[str]:
    if node not in nodes:
        yield f"placement: {change.key} was bound to {node}, which is not there"
        return
    allocatable = Quantity.parse(nodes[node]["status"]["allocatable"]["cpu"]).milli()
    used = sum(cpu for bound_node, cpu in bound.values() if bound_node == node)
    if used > allocatable:
        yield f"placement: {node} has {allocatable}m of cpu, {change.key} makes it {used}m"
    if any(owner["kind"] == "DaemonSet" for owner in pod["metadata"].get("ownerReferences") or ()):
        return
    for taint in nodes[node].get("spec", {}).get("taints") or ():
        added = taint.get("timeAdded")
        if (
            taint["effect"] in ("NoSchedule", "NoExecute")
            and added is not None
            and _seconds_since(change, added) > LAG_SECONDS
        ):
            yield f"placement: {change.key} was bound to {node}, which has had the taint {taint['key']} for long"


def check_ordinal_order(changes: Sequence[LoggedChange]) -> Iterator[str]:
    """A pod of a StatefulSet is created only after its predecessor has been ready once."""
    ready: set[str] = set()
    for change in changes:
        if change.resource != "pods":
            continue
        pod = change.object()
        if not change.deleted and is_ready(pod):
            ready.add(change.key)
        owners = pod["metadata"].get("ownerReferences") or ()
        if not change.created or not any(owner["kind"] == "StatefulSet" for owner in owners):
            continue
        base, _, ordinal = change.key.rpartition("-")
        before = f"{base}-{int(ordinal) - 1}"
        if int(ordinal) > 0 and before not in ready:
            yield f"ordinals: {change.key} was made before {before} was ever ready"


def check_surge(changes: Sequence[LoggedChange]) -> Iterator[str]:
    """The ReplicaSets of a Deployment never want more pods than its replicas and its surge (25 %, rounded up)."""
    wanted: dict[str, list[tuple[float, int]]] = {}
    sets: dict[str, dict[str, int]] = {}
    for change in changes:
        obj = change.object()
        if change.resource == "deployments" and not change.deleted:
            wanted.setdefault(obj["metadata"]["uid"], []).append((change.at, obj["spec"]["replicas"]))
        if change.resource != "replicasets":
            continue
        owner = next((reference["uid"] for reference in obj["metadata"].get("ownerReferences") or ()), None)
        if owner not in wanted:
            continue
        replicas_by_set = sets.setdefault(owner, {})
        before = replicas_by_set.pop(change.key, 0)
        if change.deleted:
            continue
        replicas_by_set[change.key] = obj["spec"]["replicas"]
        replica_history = wanted[owner]
        recent = [number for timestamp, number in replica_history if timestamp > change.at - LAG_SECONDS] + [
            replica_history[-1][1]
        ]
        earlier = [number for timestamp, number in replica_history if timestamp <= change.at - LAG_SECONDS][-1:]
        max_replicas = max(recent + earlier)
        if replicas_by_set[change.key] > before and sum(replicas_by_set.values()) > max_replicas + math.ceil(
            max_replicas / 4
        ):
            yield (
                f"surge: {change.key} makes {sum(replicas_by_set.values())} replicas, "
                f"its Deployment wants {max_replicas}"
            )


def check_ready_endpoints(changes: Sequence[LoggedChange]) -> Iterator[str]:
    """No EndpointSlice lists a pod as ready long after it has become unready or was deleted."""
    unready: dict[str, float] = {}
    listed: dict[str, dict[str, str]] = {}
    for change in changes:
        if change.resource == "pods":
            uid = change.object()["metadata"]["uid"]
            if not change.deleted and is_ready(change.object()):
                unready.pop(uid, None)
            else:
                unready.setdefault(uid, change.at)
        elif change.resource == "endpointslices":
            listed.pop(change.key, None)
            if not change.deleted:
                listed[change.key] = _ready_targets(change.object())
        for key, targets in listed.items():
            for uid in targets.keys() & unready.keys():
                if change.at - unready[uid] > LAG_SECONDS:
                    yield f"ready endpoints: {key} says that {targets[uid]} is ready, which it has not been for long"
                    unready[uid] = math.inf


def _ready_targets(endpoint_slice: Object) -> dict[str, str]:
    return {
        endpoint["targetRef"]["uid"]: endpoint["targetRef"]["name"]
        for endpoint in endpoint_slice.get("endpoints") or ()
        if endpoint["conditions"].get("ready") and "targetRef" in endpoint
    }


def check_unique_uids(changes: Sequence[LoggedChange]) -> Iterator[str]:
    """Each new pod has a new uid."""
    seen: set[str] = set()
    for change in changes:
        if change.resource != "pods" or not change.created:
            continue
        pod = change.object()
        uid = pod["metadata"]["uid"]
        if uid in seen:
            yield f"identity: {change.key} was made with the uid of an earlier pod"
        seen.add(uid)


def check_job_successes(changes: Sequence[LoggedChange]) -> Iterator[str]:
    """A Job reports no more successes than it has had pods that succeeded."""
    succeeded: dict[str, set[str]] = {}
    for change in changes:
        if change.resource == "pods" and _pod_phase(change.object()) == "Succeeded":
            meta = change.object()["metadata"]
            for owner in meta.get("ownerReferences") or ():
                succeeded.setdefault(owner["uid"], set()).add(meta["uid"])
        elif change.resource == "jobs":
            job = change.object()
            reported = (job.get("status") or {}).get("succeeded", 0)
            if reported > (actual := len(succeeded.get(job["metadata"]["uid"], ()))):
                yield f"job count: {change.key} reports {reported} successes, but {actual} pods have succeeded"


def check_garbage_collection(changes: Sequence[LoggedChange]) -> Iterator[str]:
    """The garbage collector deletes an object only when it has no owner left that is to stay."""
    is_staying: dict[str, bool] = {}
    marked: dict[str, bool] = {}
    for change in changes:
        meta = change.object()["metadata"]
        is_deleting = change.deleted or "deletionTimestamp" in meta
        if is_deleting and not marked.get(meta["uid"]) and decode_cause(change).actor.endswith("/garbage-collector"):
            for owner in meta.get("ownerReferences") or ():
                if is_staying.get(owner["uid"]):
                    yield f"garbage: {change.key} was collected, its owner {owner['kind']} {owner['name']} is there"
        marked[meta["uid"]] = is_deleting
        is_staying[meta["uid"]] = not change.deleted and "foregroundDeletion" not in (meta.get("finalizers") or ())


def check_foreground_deletion(changes: Sequence[LoggedChange], lag: float) -> Iterator[str]:
    """An owner that is deleted in the foreground disappears after everything that blocks its deletion."""
    blocking: dict[str, dict[str, float]] = {}
    since: dict[str, float] = {}
    foreground: set[str] = set()
    for change in changes:
        meta = change.object()["metadata"]
        uid = meta["uid"]
        since.setdefault(uid, change.at)
        for reference in meta.get("ownerReferences") or ():
            if reference.get("blockOwnerDeletion"):
                blocking.setdefault(reference["uid"], {})[change.key] = since[uid]
            if change.deleted:
                blocking.get(reference["uid"], {}).pop(change.key, None)
        if "foregroundDeletion" in (meta.get("finalizers") or ()):
            foreground.add(uid)
        if change.deleted and uid in foreground:
            for key, created_at in blocking.get(uid, {}).items():
                if change.at - created_at > lag:
                    yield f"foreground: {change.key} is gone before {key}"


def check_predecessor_ready(changes: Sequence[LoggedChange], lag: float) -> Iterator[str]:
    """A pod of a StatefulSet is created only while its predecessor is ready."""
    unready: dict[str, float] = {}
    for change in changes:
        if change.resource != "pods":
            continue
        pod = change.object()
        if not change.deleted and is_ready(pod) and "deletionTimestamp" not in pod["metadata"]:
            unready.pop(change.key, None)
        else:
            unready.setdefault(change.key, change.at)
        if not change.created or not _is_owned_by(pod, "StatefulSet"):
            continue
        base, _, ordinal = change.key.rpartition("-")
        since = unready.get(f"{base}-{int(ordinal) - 1}", change.at)
        if change.at - since > lag:
            yield f"ordinals: {change.key} was made, the one before it has not been ready for {change.at - since:.0f} s"


def check_replica_bound(changes: Sequence[LoggedChange], lag: float) -> Iterator[str]:
    """A ReplicaSet never has more pods than it wanted within the last ``lag`` seconds. Not checked if writes were
    applied after their caller had given up."""
    wanted: dict[str, list[tuple[float, int]]] = {}
    pods: dict[str, set[str]] = {}
    for change in changes:
        obj = change.object()
        meta = obj["metadata"]
        if change.resource == "replicasets" and not change.deleted:
            wanted.setdefault(meta["uid"], []).append((change.at, obj["spec"]["replicas"]))
        if change.resource != "pods":
            continue
        owner = next(
            (reference["uid"] for reference in meta.get("ownerReferences") or () if reference["kind"] == "ReplicaSet"),
            "",
        )
        owned_pods = pods.setdefault(owner, set())
        owned_pods.discard(change.key)
        if not owner or change.deleted or "deletionTimestamp" in meta or _pod_phase(obj) in TERMINAL_PHASES:
            continue
        owned_pods.add(change.key)
        if change.created and len(owned_pods) > (
            max_replicas := _max_recent_replicas(wanted.get(owner, []), change.at, lag)
        ):
            yield f"replicas: {change.key} makes {len(owned_pods)} pods, its ReplicaSet wants {max_replicas}"


def _max_recent_replicas(replica_history: Sequence[tuple[float, int]], now: float, lag: float) -> int:
    """The highest desired number of replicas within the last ``lag`` seconds."""
    recent = [number for timestamp, number in replica_history if timestamp > now - lag]
    earlier = [number for timestamp, number in replica_history if timestamp <= now - lag][-1:]
    return max(recent + earlier, default=0)


def _is_owned_by(pod: Object, kind: str) -> bool:
    return any(owner["kind"] == kind for owner in pod["metadata"].get("ownerReferences") or ())


OBSERVERS: tuple[Observer, ...] = (
    check_revision_order,
    check_pod_quota,
    check_owner_references,
    check_placement,
    check_host_ports,
    check_ordinal_order,
    check_surge,
    check_ready_endpoints,
    check_unique_uids,
    check_job_successes,
    check_garbage_collection,
)
LAG_AWARE_OBSERVERS: tuple[Callable[[Sequence[LoggedChange], float], Iterator[str]], ...] = (
    check_foreground_deletion,
    check_predecessor_ready,
)
"""Observers with a second argument: the maximum age in seconds of the state on which controllers may act."""


def count_checked_objects(changes: Sequence[LoggedChange]) -> Counter[str]:
    """How many objects and events of each kind the observers could check."""
    counts: Counter[str] = Counter(changes=len(changes))
    for change in changes:
        if change.deleted:
            continue
        if change.resource == "pods":
            counts["pods made"] += change.created
            for container_status in (change.object().get("status") or {}).get("containerStatuses") or ():
                reason = ((container_status.get("state") or {}).get("waiting") or {}).get("reason", "")
                counts["pull failed"] += reason in ("ErrImagePull", "ImagePullBackOff")
        elif change.resource in COUNTED_RESOURCES:
            counts[change.resource] += 1
    return counts


def is_ready(pod: Object) -> bool:
    conditions = (pod.get("status") or {}).get("conditions") or ()
    return any(condition["type"] == "Ready" and condition["status"] == "True" for condition in conditions)


def _pod_phase(pod: Object) -> str:
    return str((pod.get("status") or {}).get("phase", ""))


def _cpu_millis(pod: Object) -> int:
    requests: Any = [
        container.get("resources", {}).get("requests", {}).get("cpu", "0") for container in pod["spec"]["containers"]
    ]
    return sum(Quantity.parse(text).milli() for text in requests)


def _seconds_since(change: LoggedChange, timestamp: str) -> float:
    return change.at - parse_time(timestamp)
