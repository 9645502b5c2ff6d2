"""The writes of ``oracle/validation`` that kube-apiserver accepts, as entries of the walk.

The samples are only valid: most of their pods could never start, and their network objects belong to nothing. So the
entries get names and ports of their own and companions, and some pods are stored again without their obstacles.
"""

from collections.abc import Iterator
from dataclasses import replace

from tests.e2e.walk.entries import NUMBER, PAUSE, Entry, build, build_pod, build_service
from tests.oracle.validation.compare import identify_write, list_writes, read_recording
from tests.oracle.validation.manifests import apply_changes, load_samples

WORKLOADS = "workloads"
"""A namespace with a quota, because some workloads ask for 70,000 pods."""
WORKLOAD_KINDS = ("Deployment", "ReplicaSet", "ReplicationController", "DaemonSet", "StatefulSet", "Job", "CronJob")
STATUSES_PER_POD = 10
"""The start of a pod costs more than anything else, so one running pod gets several statuses in turn."""
PROFILES = ("seccompProfile", "appArmorProfile", "seLinuxOptions")
OBSTACLES = {
    "Pod/containers": (
        "activeDeadlineSeconds resourceClaims containers.0.resources.claims containers.0.volumeDevices volumes.1 "
        "containers.0.env.4 containers.0.startupProbe containers.0.volumeMounts.0.recursiveReadOnly"
    ),
    "Pod/placed": "schedulingGates affinity.podAffinity affinity.nodeAffinity",
    "Pod/secured": "hostUsers securityContext.sysctls containers.0.securityContext.procMount "
    + " ".join(f"{parent}securityContext.{profile}" for parent in ("", "containers.0.") for profile in PROFILES),
    "Pod/volumes": "volumes.0.projected.sources.6 volumes.0.projected.sources.5 volumes.0.projected.sources.4 "
    "volumes.8 volumes.7 volumes.5 volumes.1",
}
"""The parts of a spec that keep a pod from starting. A part stays if the write changes it."""
REPLACEMENTS = {
    ("image", "a"): PAUSE,
    ("ingressClassName", "a"): "podium",
    ("host", "a"): f"x{NUMBER}.test",
    ("group", "example.org"): f"x{NUMBER}.example.org",
    ("group", "example.net"): f"x{NUMBER}.example.net",
}
PORTS = {("hostPort", 80): 20000, ("nodePort", 30001): 30000, ("healthCheckNodePort", 30002): 31000}


def iter_recorded_entries() -> Iterator[Entry]:
    recording = read_recording()
    for sample in load_samples():
        if sample.schema or sample.resource.kind.endswith("Review"):  # A review stores nothing.
            continue
        outcomes = recording[sample.name]
        writes = [write for write in list_writes(sample) if "object" in outcomes.get(identify_write(write), {})]
        yield from _build_entries(sample, [write for write in writes if " " not in write.via])


def _build_entries(sample, writes):
    entries, statuses = [], []
    for position, write in enumerate(writes):
        entry = _build_entry(sample, write, position)
        if sample.name == "Pod/plain" and write.via == "status" and not write.stored:
            statuses.append(entry)
            continue
        entries.append(entry)
        if sample.name in OBSTACLES and write.via == "create":
            manifest = _remove_obstacles(entry.manifest, OBSTACLES[sample.name], write.changes)
            entries.append(Entry(f"{entry.title} (without obstacles)", manifest, is_required=False))
    for start in range(0, len(statuses), STATUSES_PER_POD):
        group = statuses[start : start + STATUSES_PER_POD]
        entries.append(replace(group[0], updates=[entry.updates[0] for entry in group]))
    return entries


def _build_entry(sample, write, position):
    is_create = write.via == "create"
    manifest = apply_changes(sample.manifest, write.changes if is_create else write.stored)
    kind, metadata = manifest["kind"], manifest.get("metadata", {})
    if metadata.get("name") == sample.manifest["metadata"]["name"]:
        metadata = {**metadata, "name": _number_name(kind, metadata["name"], position)}
    if kind in WORKLOAD_KINDS:
        metadata = {**metadata, "namespace": WORKLOADS}
    if kind == "EndpointSlice":
        metadata = {**metadata, "labels": {**metadata.get("labels", {}), "kubernetes.io/service-name": f"x{NUMBER}"}}
    manifest = _replace_values({**manifest, "metadata": metadata}, position, is_pod=kind == "Pod")
    updates = [] if is_create else [replace(write, changes=_replace_changed_values(write.changes, position))]
    return Entry(f"{sample.name} {write.describe()}", manifest, _list_companions(manifest), updates)


def _number_name(kind, name, position):
    if kind == "IPAddress":
        return f"192.0.2.{position % 250 + 1}"
    if kind in ("CustomResourceDefinition", "APIService"):
        return name.replace(".example.", f".x{NUMBER}.example.")
    return f"{name}-{NUMBER}"


def _replace_changed_values(changes, position):
    return {path: _replace_values(value, position, path[-1]) for path, value in changes.items()}


def _replace_values(value, position, key="", *, is_pod=False):
    if isinstance(value, dict):
        return {name: _replace_values(child, position, name, is_pod=is_pod) for name, child in value.items()}
    if isinstance(value, list):
        if key == "command" and value == ["a"]:
            return ["true"]
        return [_replace_values(child, position, "host" if key == "hosts" else key, is_pod=is_pod) for child in value]
    if not isinstance(value, str | int) or (key == "image" and not is_pod):
        return value
    return PORTS[key, value] + position % 1000 if (key, value) in PORTS else REPLACEMENTS.get((key, value), value)


def _remove_obstacles(pod, obstacles, changes):
    for text in obstacles.split():
        path = ("spec", *(int(step) if step.isdigit() else step for step in text.split(".")))
        if not any(changed[: len(path)] == path or path[: len(changed)] == changed for changed in changes):
            pod = apply_changes(pod, {path: None})
    if "volumeMounts" not in pod["spec"]["containers"][0] and (volumes := pod["spec"].get("volumes")):
        mounts = [{"name": volume["name"], "mountPath": f"/mnt/{number}"} for number, volume in enumerate(volumes)]
        pod = apply_changes(pod, {("spec", "containers", 0, "volumeMounts"): mounts})
    return pod


def _list_companions(manifest):
    name = manifest["metadata"].get("name", "")
    match manifest["kind"]:
        case "EndpointSlice":
            return [build_service()]
        case "Endpoints" if NUMBER in name:
            return [build_service(name), build_service(clusterIP="None")]
        case "PersistentVolume" if NUMBER in name:
            request = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1"}}}
            claim = build("v1", "PersistentVolumeClaim", spec={**request, "storageClassName": "", "volumeName": name})
            return [claim, _build_claim_user(f"x{NUMBER}")]
        case "PersistentVolumeClaim" if NUMBER in name:
            return [_build_claim_user(name)]
        case "ResourceClaim" if NUMBER in name:
            return [build_pod(resourceClaims=[{"name": "a", "resourceClaimName": name}])]
    return []


def _build_claim_user(claim):
    volume = {"name": "v", "persistentVolumeClaim": {"claimName": claim}}
    return build_pod(container={"volumeMounts": [{"name": "v", "mountPath": "/v"}]}, volumes=[volume])
