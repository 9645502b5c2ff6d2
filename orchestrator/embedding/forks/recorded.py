"""Restores the dump of a real cluster, or replays its audit log as a load.

    async with Cluster(nodes=0) as cluster:
        dump = recorded.load("dump.yaml")            # kubectl get all,configmaps,nodes -A -o yaml
        await recorded.restore(cluster, dump)

Uids, revisions, statuses and owned objects are left out: the server and the components create new ones.
"""

import json
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any
from urllib.parse import parse_qsl, urlsplit

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.client import requests
from orchestrator.client.kinds import NAMESPACES, Kind
from orchestrator.client.protocol import PatchType
from orchestrator.embedding.kind_names import builtin_kinds_by_name
from orchestrator.embedding.manifests import load_objects
from orchestrator.embedding.verbs import ClusterVerbs, get_runtime

SERVER_FIELDS = ("uid", "resourceVersion", "generation", "creationTimestamp", "managedFields", "selfLink")
"""Metadata that the new server sets itself."""
GENERATED_KINDS = ("Event", "Endpoints", "EndpointSlice", "Lease", "ControllerRevision", "ComponentStatus")
"""Kinds that components maintain."""
NODE_STATUS = ("capacity", "allocatable", "nodeInfo", "addresses")
"""What a restored node keeps of its status."""
CONTROLLER_TAINT_PREFIX = "node.kubernetes.io/"
"""The taints of nodes in trouble, which controllers set and remove."""
SYSTEM_NAMESPACES = ("kube-system", "kube-public", "kube-node-lease")
DEPENDENCY_KINDS = (
    "CustomResourceDefinition",
    "Namespace",
    "Node",
    "ServiceAccount",
    "ConfigMap",
    "Secret",
    "ResourceQuota",
    "LimitRange",
    "PersistentVolume",
)
"""Kinds that others depend on, in the order in which they are applied."""
WRITE_VERBS = ("create", "update", "patch", "delete", "deletecollection")


class Skipped(msgspec.Struct, frozen=True):
    """An object or request that was left out, and the reason."""

    what: str
    reason: str


def load(path: str | Path) -> list[Object]:
    """The objects in a dump, YAML or JSON. Lists are expanded. Raises ``ManifestError``."""
    return list(load_objects(Path(path)))


def select_user_objects(dump: Iterable[Object]) -> list[Object]:
    """The objects of a dump that users created, cleaned and in an order in which they can be applied. Pure."""
    return sort_by_dependency(strip_generated_fields(obj) for obj in dump if _is_user_object(obj))


def sort_by_dependency(objects: Iterable[Object]) -> list[Object]:
    rank = {kind: number for number, kind in enumerate(DEPENDENCY_KINDS)}
    return sorted(objects, key=lambda obj: rank.get(obj["kind"], len(DEPENDENCY_KINDS)))


def format_title(obj: Object) -> str:
    return f"{obj['kind']} {obj['metadata'].get('namespace', '')}/{obj['metadata']['name']}"


def _is_user_object(obj: Object) -> bool:
    meta = obj["metadata"]
    if obj["kind"] in GENERATED_KINDS or meta.get("namespace") in SYSTEM_NAMESPACES:
        return False
    if obj["kind"] == "Namespace" and meta["name"] in SYSTEM_NAMESPACES:
        return False
    if obj["kind"] == "Service" and meta["name"] == "kubernetes" and meta.get("namespace") == "default":
        return False
    if meta["name"] in ("default", "kube-root-ca.crt") and obj["kind"] in ("ServiceAccount", "ConfigMap"):
        return False
    return not any(owner.get("controller") for owner in meta.get("ownerReferences") or ())


def strip_generated_fields(obj: Object) -> Object:
    """The object without the fields that the server and the components set."""
    meta = {name: value for name, value in obj["metadata"].items() if name not in SERVER_FIELDS}
    cleaned = {name: value for name, value in obj.items() if name != "status"} | {"metadata": meta}
    if obj["kind"] == "Node":
        return cleaned | _extract_machine_fields(obj)
    if obj["kind"] == "Service":
        drop = ("clusterIP", "clusterIPs", "healthCheckNodePort")
        headless = obj["spec"].get("clusterIP") == "None"
        cleaned["spec"] = {name: value for name, value in obj["spec"].items() if headless or name not in drop}
    if obj["kind"] == "Pod":
        cleaned["spec"] = {name: value for name, value in obj["spec"].items() if name not in ("nodeName", "volumes")}
        for part in ("containers", "initContainers"):
            if part in cleaned["spec"]:
                cleaned["spec"][part] = [
                    {name: value for name, value in container.items() if name != "volumeMounts"}
                    for container in cleaned["spec"][part]
                ]
    if obj["kind"] == "PersistentVolumeClaim":
        cleaned["spec"] = {name: value for name, value in obj["spec"].items() if name != "volumeName"}
    if obj["kind"] == "Job":
        cleaned["spec"] = _strip_job_selector(obj["spec"])
    return cleaned


def _extract_machine_fields(node: Object) -> Object:
    """The spec and the status of a Node that describe its machine, not its health or its network."""
    spec, status = node.get("spec") or {}, node.get("status") or {}
    machine_spec = {name: value for name, value in spec.items() if name not in ("podCIDR", "podCIDRs", "taints")}
    taints = [taint for taint in spec.get("taints") or () if not taint["key"].startswith(CONTROLLER_TAINT_PREFIX)]
    machine_status = {name: status[name] for name in NODE_STATUS if name in status}
    if addresses := status.get("addresses"):  # An apply refuses two of one type, as a dual-stack node has them.
        types = [entry["type"] for entry in addresses]
        machine_status["addresses"] = [addresses[types.index(name)] for name in dict.fromkeys(types)]
    return {"spec": machine_spec | ({"taints": taints} if taints else {}), "status": machine_status}


def _strip_job_selector(spec: Object) -> Object:
    """A Job's spec without the generated selector and labels, which refer to the original Job."""
    if spec.get("manualSelector"):
        return spec
    template = {**spec["template"]}
    labels = (template.get("metadata") or {}).get("labels") or {}
    generated = ("controller-uid", "batch.kubernetes.io/controller-uid", "job-name", "batch.kubernetes.io/job-name")
    user_labels = {name: value for name, value in labels.items() if name not in generated}
    template["metadata"] = {**(template.get("metadata") or {}), "labels": user_labels}
    return {**{name: value for name, value in spec.items() if name != "selector"}, "template": template}


async def restore(cluster: ClusterVerbs, dump: Iterable[Object]) -> list[Skipped]:
    """Apply the objects of a dump that users created, and its nodes, which then run in this cluster.

    Returns what was left out, and why.
    """
    return await apply_objects(cluster, select_user_objects(dump))


async def apply_objects(cluster: ClusterVerbs, objects: Iterable[Object]) -> list[Skipped]:
    """Apply the objects, and create their namespaces. Returns the objects that were refused."""
    skipped = []
    known = {obj["metadata"]["name"] for obj in (await cluster.client.list(NAMESPACES)).objects()}
    for obj in objects:
        namespace = obj["metadata"].get("namespace")
        if namespace and namespace not in known:
            known.add(namespace)
            await cluster.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace}})
        if obj["kind"] == "Namespace":
            known.add(obj["metadata"]["name"])
        if obj["kind"] == "Node" and get_runtime(cluster).node_factory.runtime != "simulated":
            skipped.append(Skipped(f"Node /{obj['metadata']['name']}", "only a simulated cluster can run it"))
            continue
        try:
            await cluster.apply(obj)
        except (StatusError, LookupError) as error:
            skipped.append(Skipped(format_title(obj), str(error)))
    return skipped


class AuditedWrite(msgspec.Struct, frozen=True):
    """One write in an audit log. ``at`` is in seconds since the first."""

    at: float
    verb: str
    kind: Kind
    namespace: str
    name: str
    subresource: str
    body: Object
    patch_type: PatchType | None = None
    labels: str = ""
    fields: str = ""
    """``labels`` and ``fields`` are the selectors of a deletecollection request."""


def audited(lines: Iterable[str]) -> Iterator[AuditedWrite]:
    """The successful writes of users in an audit log of level Request or higher. Pure.

    Requests of components are left out, because the new cluster's components make their own.
    """
    first_timestamp: float | None = None
    for line in lines:
        event = json.loads(line) if line.strip() else {}
        if not _is_user_write(event):
            continue
        timestamp = parse_time(event["requestReceivedTimestamp"])
        first_timestamp = timestamp if first_timestamp is None else first_timestamp
        ref = event["objectRef"]
        kind = _resolve_kind(ref)
        body = event.get("requestObject") or {}
        query = dict(parse_qsl(urlsplit(event.get("requestURI", "")).query))
        yield AuditedWrite(
            timestamp - first_timestamp,
            event["verb"],
            kind,
            ref.get("namespace", ""),
            ref.get("name") or _read_object_name(body),
            ref.get("subresource", ""),
            body,
            _guess_patch_type(kind, body, query) if event["verb"] == "patch" else None,
            query.get("labelSelector", ""),
            query.get("fieldSelector", ""),
        )


def _read_object_name(body: Any) -> str:
    return str((body.get("metadata") or {}).get("name", "")) if isinstance(body, dict) else ""


def _is_user_write(event: dict[str, Any]) -> bool:
    if event.get("stage") != "ResponseComplete" or event.get("verb") not in WRITE_VERBS or "objectRef" not in event:
        return False
    user = (event.get("user") or {}).get("username", "")
    accounts = user.startswith("system:serviceaccount:") and not user.startswith("system:serviceaccount:kube-system:")
    if user.startswith("system:") and not accounts and user != "system:admin":
        return False
    return int((event.get("responseStatus") or {}).get("code", 200)) < 400


def _resolve_kind(ref: dict[str, Any]) -> Kind:
    """The built-in or custom kind of an ``objectRef``, which does not state the kind's name."""
    group, resource = ref.get("apiGroup", ""), ref["resource"]
    known = builtin_kinds_by_name().get(f"{resource}.{group}")
    return known or Kind(group, ref.get("apiVersion", "v1"), resource, "", namespaced=bool(ref.get("namespace")))


def _guess_patch_type(kind: Kind, body: Any, query: dict[str, str]) -> PatchType:
    """The type of a patch, which an audit event does not state.

    kubectl and most other clients send strategic merge patches to built-in kinds. With these a list of finalizers would
    never become shorter, so a patch that sets it without a directive is taken for a JSON merge patch.
    """
    if isinstance(body, list):
        return PatchType.JSON
    if "force" in query:  # Only server-side apply has the parameter ``force``.
        return PatchType.APPLY
    metadata = body.get("metadata") or {}
    finalizers = "finalizers" in metadata and "$setElementOrder/finalizers" not in metadata
    return PatchType.STRATEGIC if kind.kind and not finalizers else PatchType.MERGE


async def replay(cluster: ClusterVerbs, acts: Iterable[AuditedWrite], *, speed: float = 1.0) -> list[Skipped]:
    """Repeat the writes at their original intervals, ``speed`` times as fast. Returns refused ones with the reason."""
    clock = cluster.system.clock
    began, skipped = clock.monotonic(), []
    for act in acts:
        wait = began + act.at / speed - clock.monotonic()
        if wait > 0:
            await cluster.pause(wait)
        try:
            await _replay_write(cluster, act)
        except StatusError as error:
            skipped.append(Skipped(f"{act.verb} {act.kind.label} {act.namespace}/{act.name}", str(error)))
    return skipped


async def _replay_write(cluster: ClusterVerbs, write: AuditedWrite) -> None:
    client = cluster.client
    match write.verb:
        case "create" if write.subresource:
            await client.create_sub(write.kind, write.name, write.namespace, write.subresource, write.body)
        case "create":
            await client.create(write.kind, strip_generated_fields(write.body), write.namespace)
        case "update":
            await client.request(requests.update(write.kind, _build_update_body(write), subresource=write.subresource))
        case "patch":
            await client.patch(
                write.kind,
                write.name,
                write.namespace,
                write.body,
                patch_type=write.patch_type or PatchType.MERGE,
                subresource=write.subresource,
            )
        case "deletecollection":
            await client.delete_collection(
                write.kind,
                write.namespace,
                labels=write.labels,
                fields=write.fields,
                propagation=_read_propagation_policy(write),
            )
        case _:
            grace = write.body.get("gracePeriodSeconds")
            await client.delete(
                write.kind,
                write.name,
                write.namespace,
                propagation=_read_propagation_policy(write),
                grace_seconds=grace,
            )


def _build_update_body(write: AuditedWrite) -> Object:
    """The body for a replayed update. A subresource update skips ``strip_generated_fields``, which would remove the
    status."""
    if not write.subresource:
        return strip_generated_fields(write.body)
    meta = {name: value for name, value in write.body["metadata"].items() if name not in SERVER_FIELDS}
    return {**write.body, "metadata": meta}


def _read_propagation_policy(write: AuditedWrite) -> str:
    return str(write.body.get("propagationPolicy") or "")
