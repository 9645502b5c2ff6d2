"""Reads everything that a restart must not change, and compares two readings."""

import re
from itertools import product

import msgspec

from orchestrator.api.volumes import SELECTED_NODE
from orchestrator.client.kinds import Kind
from orchestrator.embedding.verbs import get_runtime
from orchestrator.scheduler.plugins.volume_restrictions import REASON_CLAIM
from orchestrator.scheduler.pod_info import POD_PREEMPTED
from orchestrator.store.protocol import Range
from tests.histories.objects import NAMES, NAMESPACES

REVIEWS = Kind("authorization.k8s.io", "v1", "subjectaccessreviews", "SubjectAccessReview", False)
UNREAD_PREFIXES = ("core/events/", "coordination.k8s.io/leases/")
BOOKKEEPING = {"managedFields", "generation", "lastHeartbeatTime", "_max_length"}
KUBERNETES_WAITS = {
    "message of a waiting pod": r"core/pods/\S+ conditions PodScheduled (message|observedGeneration)$",
    "message of a failed budget": r"policy/poddisruptionbudgets/\S+ conditions DisruptionAllowed message$",
    "finalizer of a free claim": r"resource.k8s.io/resourceclaims/\S+ finalizers \d+$",
    "zone of an endpoint": r"discovery.k8s.io/endpointslices/\S+ endpoints \d+ (zone|hints forZones)",
}
"""The differences that Kubernetes has too. docs/development/simulations.md explains each."""


async def read_state(cluster, network, theme):
    """Stored objects stay encoded, because nearly all of them are equal in two readings."""
    stored = (await get_runtime(cluster).store.ask(Range(""))).values
    state = {value.key: tuple(value.parts) for value in stored if not value.key.startswith(UNREAD_PREFIXES)}
    state |= {name: dict(_flatten(read(), "")) for name, read in network.readers.items()}
    for user, verb, namespace in product(NAMES, ("get", "delete"), NAMESPACES) if theme == "accounts" else ():
        spec = {"user": user, "resourceAttributes": {"verb": verb, "resource": "pods", "namespace": namespace}}
        review = await cluster.client.create(REVIEWS, {"spec": spec})
        state[f"permission of {user} to {verb} in {namespace}"] = {"": review["status"]["allowed"]}
    return state


def compare_states(before, after):
    """The old and the new value of each changed field, by a path whose steps are separated by spaces."""
    differences = {}
    for key in before | after:
        if key not in before or key not in after:
            differences[f"{key} exists"] = key in before, key in after
        elif before[key] != after[key]:
            old, new = _read_fields(before[key]), _read_fields(after[key])
            pairs = {key + path: (old.get(path), new.get(path)) for path in old | new}
            differences |= {path: pair for path, pair in pairs.items() if pair[0] != pair[1]}
    return differences


def find_listed_case(path, before):
    pod = re.match(r"(core/pods/\S+) (nominatedNodeName|conditions PodScheduled)", path)
    if pod and _waits_for_provisioner(pod[1], before):
        return "node of a pod that waits for a provisioner"
    return next((name for name, pattern in KUBERNETES_WAITS.items() if re.match(pattern, path)), None)


def has_chosen_other_victims(differences, before):
    """Whether a pod has preempted again while it waited for a terminating pod. Many other objects then change too."""
    if not any(new in (False, repr(POD_PREEMPTED)) for _, new in differences.values()):  # No victim is gone or marked.
        return False
    pods = [_read_fields(value) for key, value in before.items() if key.startswith("core/pods/")]
    nodes = {pod[" spec nodeName"] for pod in pods if {" spec nodeName", " deletionTimestamp"} <= pod.keys()}
    return any(path.endswith(" nominatedNodeName") and old in nodes for path, (old, _) in differences.items())


def has_taken_reserved_claim(differences, before):
    """Whether a pod has got a ReadWriteOncePod claim that was reserved for a pod which waits for a provisioner."""
    reserved_claims, taken_claims = set(), set()
    for key in (key for key in before if key.startswith("core/pods/")):
        pod = _read_fields(before[key])
        claims = {(pod[" namespace"], name) for path, name in pod.items() if path.endswith(" claimName")}
        if _waits_for_provisioner(key, before):
            reserved_claims |= claims
        elif f"{key} spec nodeName" in differences and REASON_CLAIM in pod.get(" conditions PodScheduled message", ""):
            taken_claims |= claims
    return bool(reserved_claims & taken_claims)


def _waits_for_provisioner(key, state):
    node = _read_fields(state[key]).get(" nominatedNodeName")
    claims = (_read_fields(value) for name, value in state.items() if name.startswith("core/persistentvolumeclaims/"))
    pending = (claim for claim in claims if " spec volumeName" not in claim)
    return node and any(claim.get(f" annotations {SELECTED_NODE}") == node for claim in pending)


def _read_fields(value):
    if isinstance(value, dict):
        return value
    return dict(field for part in value if part for field in _flatten(msgspec.msgpack.decode(part), ""))


def _flatten(value, path):
    if value is None or isinstance(value, str | bytes | int | float):
        yield path, repr(value)
    elif not callable(value):
        for name, child in _list_children(value):
            if name not in BOOKKEEPING:
                yield from _flatten(child, f"{path} {name}")


def _list_children(value):
    if isinstance(value, dict):
        return value.items()
    if isinstance(value, set | frozenset):
        return [(item, True) for item in value]
    if isinstance(value, list | tuple):
        return [(_identify_item(item, index), item) for index, item in enumerate(value)]
    if hasattr(value, "programsize"):  # A regular expression.
        return [("pattern", value.pattern)]
    names = vars(value) if hasattr(value, "__dict__") else value.__slots__
    return [(name, getattr(value, name)) for name in names]


def _identify_item(item, index):
    """The positions of conditions and of routing rules have no meaning."""
    return (
        item["type"] if isinstance(item, dict) and {"type", "status"} <= item.keys() else getattr(item, "order", index)
    )
