"""The volume filters of the reference scheduler."""

from typing import Any

from orchestrator.apimachinery.quantity import Quantity
from tests.scheduler.reference import ClusterState, labels, node_term_matches, selector_matches

Object = dict[str, Any]
SELECTED = "volume.kubernetes.io/selected-node"
COMPLETED = "pv.kubernetes.io/bind-completed"
ZONES = {
    "failure-domain.beta.kubernetes.io/zone": "topology.kubernetes.io/zone",
    "failure-domain.beta.kubernetes.io/region": "topology.kubernetes.io/region",
    "topology.kubernetes.io/zone": "topology.kubernetes.io/zone",
    "topology.kubernetes.io/region": "topology.kubernetes.io/region",
}


def claim_names(pod: Object) -> list[tuple[str, bool]]:
    names = []
    for volume in pod["spec"].get("volumes", []):
        if "persistentVolumeClaim" in volume:
            names.append((volume["persistentVolumeClaim"]["claimName"], False))
        if "ephemeral" in volume:
            names.append((f"{pod['metadata']['name']}-{volume['name']}", True))
    return names


def find_claim(state: ClusterState, pod: Object, name: str) -> Object | None:
    for claim in state.claims:
        if (claim["metadata"]["namespace"], claim["metadata"]["name"]) == (pod["metadata"]["namespace"], name):
            return claim
    return None


def find_storage_class(state: ClusterState, claim: Object) -> Object | None:
    name = claim["spec"].get("storageClassName", "")
    return next((storage_class for storage_class in state.classes if storage_class["metadata"]["name"] == name), None)


def is_bound(claim: Object) -> bool:
    return bool(claim["spec"].get("volumeName")) and COMPLETED in claim["metadata"].get("annotations", {})


def prefilter_reason(state: ClusterState, pod: Object) -> str:
    """A reason why no node at all can take the pod."""
    for name, ephemeral in claim_names(pod):
        if not ephemeral and find_claim(state, pod, name) is None:
            return f'persistentvolumeclaim "{name}" not found'
    unready = False
    for name, _ in claim_names(pod):
        claim = find_claim(state, pod, name)
        if claim is None:
            return f'waiting for ephemeral volume controller to create the persistentvolumeclaim "{name}"'
        if "deletionTimestamp" in claim["metadata"]:
            return f'persistentvolumeclaim "{name}" is being deleted'
        if is_bound(claim):
            continue
        storage_class = find_storage_class(state, claim)
        if claim["spec"].get("storageClassName") and storage_class is None:
            return f'storageclass.storage.k8s.io "{claim["spec"]["storageClassName"]}" not found'
        if (
            storage_class is None
            or storage_class["volumeBindingMode"] != "WaitForFirstConsumer"
            or claim["spec"].get("volumeName")
        ):
            unready = True
    return "pod has unbound immediate PersistentVolumeClaims" if unready else ""


def claims_of_pod(state: ClusterState, pod: Object) -> list[Object]:
    return [claim for name, _ in claim_names(pod) if (claim := find_claim(state, pod, name)) is not None]


def find_bound_volume(state: ClusterState, claim: Object) -> Object | None:
    name = claim["spec"].get("volumeName")
    return next((volume for volume in state.volumes if volume["metadata"]["name"] == name), None)


def filter_volume_restrictions(state: ClusterState, pod: Object, node: Object) -> list[str]:
    for volume in pod["spec"].get("volumes", []):
        disk = volume.get("gcePersistentDisk")
        for other in state.on(node):
            for other_disk in [
                other_volume.get("gcePersistentDisk") for other_volume in other["spec"].get("volumes", [])
            ]:
                readers = disk and other_disk and disk.get("readOnly") and other_disk.get("readOnly")
                if disk and other_disk and disk["pdName"] == other_disk["pdName"] and not readers:
                    return ["node(s) had no available disk"]
    for name, ephemeral in claim_names(pod):
        claim = find_claim(state, pod, name)
        if claim is None or ephemeral or "ReadWriteOncePod" not in claim["spec"]["accessModes"]:
            continue
        for other in state.pods:
            same = other["metadata"]["namespace"] == pod["metadata"]["namespace"]
            if same and name in [other_name for other_name, _ in claim_names(other)]:
                text = "node(s) unavailable due to PersistentVolumeClaim with ReadWriteOncePod access mode already"
                return [f"{text} in-use by another pod"]
    return []


def attachments(state: ClusterState, pod: Object) -> dict[str, str]:
    drivers = {}
    for claim in claims_of_pod(state, pod):
        volume, storage_class = find_bound_volume(state, claim), find_storage_class(state, claim)
        if volume is not None:
            if "csi" in volume["spec"]:
                drivers["/".join(volume["spec"]["csi"].values())] = volume["spec"]["csi"]["driver"]
        elif storage_class is not None and storage_class["provisioner"] != "kubernetes.io/no-provisioner":
            key = f"{claim['metadata']['namespace']}/{claim['metadata']['name']}"
            drivers[f"{storage_class['provisioner']}/{key}"] = storage_class["provisioner"]
    return drivers


def filter_volume_limits(state: ClusterState, pod: Object, node: Object) -> list[str]:
    limits = state.limits.get(node["metadata"]["name"], {})
    attached: dict[str, str] = {}
    for other in state.on(node):
        attached |= attachments(state, other)
    additional = {key: driver for key, driver in attachments(state, pod).items() if key not in attached}
    for driver, limit in limits.items():
        new = list(additional.values()).count(driver)
        if new and new + list(attached.values()).count(driver) > limit:
            return ["node(s) exceed max volume count"]
    return []


def can_use(volume: Object, node: Object) -> bool:
    required = volume["spec"].get("nodeAffinity", {}).get("required")
    return required is None or any(node_term_matches(term, node) for term in required["nodeSelectorTerms"])


def parse_size(quantity: str) -> int:
    return Quantity.parse(quantity).value()


def requested_bytes(claim: Object) -> int:
    return parse_size(claim["spec"]["resources"]["requests"]["storage"])


def capacity_bytes(volume: Object) -> int:
    return parse_size(volume["spec"]["capacity"]["storage"])


def find_matching_volume(state: ClusterState, claim: Object, node: Object, used: list[str]) -> Object | None:
    """The volume that the claim gets on the node: the one reserved for it, or else the smallest free one."""
    best: Object | None = None
    for volume in sorted(state.volumes, key=lambda volume: (capacity_bytes(volume), volume["metadata"]["name"])):
        if volume["spec"].get("storageClassName", "") != claim["spec"].get("storageClassName", ""):
            continue
        reference = volume["spec"].get("claimRef")
        if reference:
            own = (reference["namespace"], reference["name"]) == (
                claim["metadata"]["namespace"],
                claim["metadata"]["name"],
            )
            if own and capacity_bytes(volume) >= requested_bytes(claim):
                reachable = can_use(volume, node) and volume["metadata"]["name"] not in used
                return volume if reachable else None
            continue
        suits = (
            volume["metadata"]["name"] not in used
            and volume["status"]["phase"] == "Available"
            and set(claim["spec"]["accessModes"]) <= set(volume["spec"]["accessModes"])
            and capacity_bytes(volume) >= requested_bytes(claim)
            and ("selector" not in claim["spec"] or selector_matches(claim["spec"]["selector"], labels(volume)))
            and can_use(volume, node)
        )
        if suits and best is None:
            best = volume
    return best


def is_provisionable(state: ClusterState, claim: Object, node: Object) -> bool:
    storage_class = find_storage_class(state, claim)
    if storage_class is None or storage_class["provisioner"] == "kubernetes.io/no-provisioner":
        return False
    terms = storage_class.get("allowedTopologies", [])
    return not terms or any(
        all(labels(node).get(expression["key"]) in expression["values"] for expression in term["matchLabelExpressions"])
        for term in terms
    )


def filter_volume_binding(state: ClusterState, pod: Object, node: Object) -> list[str]:
    reasons = []
    claims = claims_of_pod(state, pod)
    lost = False
    for claim in [claim for claim in claims if is_bound(claim)]:
        volume = find_bound_volume(state, claim)
        if volume is None:
            lost = True
            break
        if not can_use(volume, node):
            reasons.append("node(s) didn't match PersistentVolume's node affinity")
            break
    used: list[str] = []
    for claim in sorted([claim for claim in claims if not is_bound(claim)], key=requested_bytes):
        selected = claim["metadata"].get("annotations", {}).get(SELECTED)
        volume = None if selected else find_matching_volume(state, claim, node, used)
        if volume is not None:
            used.append(volume["metadata"]["name"])
        elif selected not in (None, node["metadata"]["name"]) or not is_provisionable(state, claim, node):
            reasons.append("node(s) didn't find available persistent volumes to bind")
            break
    if lost:
        reasons.append("node(s) unavailable due to one or more pvc(s) bound to non-existent pv(s)")
    return reasons


def score_storage_capacity(state: ClusterState, pod: Object, node: Object) -> int:
    """The unused share of the free volumes that the pod's claims get on the node, averaged over their classes."""
    used: list[str] = []
    sizes: dict[str, list[tuple[int, int]]] = {}
    for claim in sorted(claims_of_pod(state, pod), key=requested_bytes):
        if is_bound(claim) or claim["metadata"].get("annotations", {}).get(SELECTED):
            continue
        if (volume := find_matching_volume(state, claim, node, used)) is not None:
            used.append(volume["metadata"]["name"])
            sizes.setdefault(claim["spec"]["storageClassName"], []).append(
                (requested_bytes(claim), capacity_bytes(volume))
            )
    totals = [map(sum, zip(*pairs, strict=True)) for pairs in sizes.values()]
    scores = [100 - requested * 100 // capacity for requested, capacity in totals]
    return int(sum(scores) / len(scores) + 0.5) if scores else 0


def filter_volume_zone(state: ClusterState, pod: Object, node: Object) -> list[str]:
    if not any(key in labels(node) for key in ZONES):
        return []
    for claim in claims_of_pod(state, pod):
        volume = find_bound_volume(state, claim)
        for key, new in ZONES.items():
            if volume is not None and key in labels(volume):
                zone = labels(node).get(key, labels(node).get(new))
                if zone not in labels(volume)[key].split("__"):
                    return ["node(s) had no available volume zone"]
    return []
