"""Everything that placement reads of a pod. Filters and scores treat all pods of one shape alike."""

from collections.abc import Iterable
from dataclasses import dataclass, field

import orjson

from orchestrator.api.features.declared import iter_scheduling_features
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.node_terms import NodeTerm
from orchestrator.scheduler.constraints.node_selector import (
    PreferredNodeTerm,
    read_preferred_terms,
    read_required_terms,
)
from orchestrator.scheduler.constraints.taints import Toleration, read_tolerations
from orchestrator.scheduler.constraints.terms import (
    SYSTEM_SPREADING,
    DefaultSpreading,
    Labels,
    PodTerms,
    SpreadRule,
    read_affinity_terms,
    read_spread_rules,
)
from orchestrator.scheduler.requests import Amounts, pod_requests, scored_requests
from orchestrator.scheduler.volumes.disks import DiskUse, read_pod_disks

DEFAULT_SCHEDULER = "default-scheduler"

PLACEMENT_FIELDS = (
    "affinity",
    "containers",
    "initContainers",
    "nodeName",
    "nodeSelector",
    "overhead",
    "preemptionPolicy",
    "priority",
    "resources",
    "schedulerName",
    "schedulingGates",
    "tolerations",
    "topologySpreadConstraints",
    "volumes",
)
CONTAINER_FIELDS = ("image", "ports", "resources", "restartPolicy")

Port = tuple[str, str, int]
"""(protocol, host address, host port); the address is 0.0.0.0 if the pod names none."""
INLINE_DISKS = ("gcePersistentDisk", "awsElasticBlockStore", "iscsi", "rbd")


@dataclass(frozen=True, slots=True)
class Mount:
    """A PersistentVolumeClaim that the pod uses. An ephemeral one must have been created for the pod ``pod``."""

    name: str
    ephemeral: bool = False
    pod: str = ""


@dataclass(frozen=True, slots=True)
class DeviceClaims:
    """The ResourceClaims of one pod, by name. Those that were ``generated`` from templates must belong to it."""

    pod: str
    uid: str
    names: tuple[str, ...]
    generated: frozenset[str]
    complete: bool
    """False while a claim has yet to be made from its template."""


@dataclass(frozen=True, slots=True, eq=False)
class Shape:
    """The fields of a pod that placement reads.

    Shapes are compared by identity: ``ShapeCache`` gives equal pods the same object.
    """

    key: str
    namespace: str
    labels: Labels
    spec: Object
    """The pod's spec for plugins of users, with only the fields that affect placement."""
    requests: Amounts
    scored: tuple[int, int]
    node_name: str
    node_selector: dict[str, str]
    node_terms: tuple[NodeTerm, ...] | None
    node_preferences: tuple[PreferredNodeTerm, ...]
    tolerations: tuple[Toleration, ...]
    ports: tuple[Port, ...]
    spreads: tuple[SpreadRule, ...]
    spread_defaulted: bool
    """The constraints are the system defaults, not the pod's own: nodes without a zone label also take part."""
    terms: PodTerms
    images: tuple[str, ...]
    priority: int
    preemption_policy: str
    scheduler: str
    gates: tuple[str, ...]
    claims: tuple[Mount, ...] = field(default=())
    disks: tuple[DiskUse, ...] = field(default=())
    device_claims: DeviceClaims | None = None
    """The pod's ResourceClaims. A pending pod that has any does not share its shape with other pods."""
    extended: bool = False
    """Whether the pod requests an extended resource, which a DeviceClass may provide."""
    features: frozenset[str] = frozenset()
    """The features that the pod's node must declare."""


def placement_spec(spec: Object, pod: str = "") -> Object:
    """The part of a pod's spec that placement depends on, without names, commands and environments.

    ``pod`` is the pod's name, which is part of the names of its ephemeral claims.
    """
    reduced: Object = {name: spec[name] for name in PLACEMENT_FIELDS if spec.get(name)}
    for name in ("containers", "initContainers"):
        if name in reduced:
            reduced[name] = [{key: c[key] for key in CONTAINER_FIELDS if c.get(key)} for c in reduced[name]]
    if "volumes" in reduced:
        volumes = [kind for kind in (_reduce_volume(volume, pod) for volume in reduced["volumes"]) if kind]
        reduced["volumes"] = volumes
        if not volumes:
            del reduced["volumes"]
    if features := sorted(iter_scheduling_features(spec)):
        reduced["requiredFeatures"] = features
    return reduced


def _reduce_volume(volume: Object, pod: str) -> Object:
    if "ephemeral" in volume:
        return {"ephemeral": {"claim": f"{pod}-{volume['name']}", "pod": pod}}
    return {key: volume[key] for key in ("persistentVolumeClaim", "image", *INLINE_DISKS) if key in volume}


def shape_key(reduced: Object, namespace: str, labels: Labels, default_selector: Object | None) -> str:
    """The cache key of a shape, which is equal for pods that placement treats alike. See ``build_shape``."""
    return orjson.dumps([namespace, labels, reduced, default_selector], option=orjson.OPT_SORT_KEYS).decode()


def shape_of(spec: Object, namespace: str, labels: Labels, default_selector: Object | None, *, pod: str = "") -> Shape:
    """The shape of a pod. ``default_selector`` selects the pods of its Service or workload; None if it has neither."""
    return build_shape(placement_spec(spec, pod), namespace, labels, default_selector, SYSTEM_SPREADING)


def build_shape(
    reduced: Object, namespace: str, labels: Labels, default_selector: Object | None, spreading: DefaultSpreading
) -> Shape:
    """Like ``shape_of``, for a result of ``placement_spec``."""
    constraints = read_spread_rules(reduced, namespace, labels)
    defaulted = not constraints and default_selector is not None
    if defaulted and default_selector is not None:
        constraints = spreading.spreads(default_selector, namespace, labels)
    requests = pod_requests(reduced)
    return Shape(
        key=shape_key(reduced, namespace, labels, default_selector),
        namespace=namespace,
        labels=labels,
        spec=reduced,
        requests=requests,
        scored=scored_requests(reduced),
        node_name=reduced.get("nodeName", ""),
        node_selector=reduced.get("nodeSelector", {}),
        node_terms=read_required_terms(reduced),
        node_preferences=read_preferred_terms(reduced),
        tolerations=read_tolerations(reduced),
        ports=_read_host_ports(reduced),
        spreads=constraints,
        spread_defaulted=defaulted and spreading.system,
        terms=read_affinity_terms(reduced, namespace, labels),
        images=_read_images(reduced),
        priority=reduced.get("priority", 0),
        preemption_policy=reduced.get("preemptionPolicy", "PreemptLowerPriority"),
        scheduler=reduced.get("schedulerName", DEFAULT_SCHEDULER),
        gates=tuple(gate["name"] for gate in reduced.get("schedulingGates", ())),
        claims=_read_claim_mounts(reduced),
        disks=read_pod_disks(reduced),
        extended=any("/" in name for name in requests),
        features=frozenset(reduced.get("requiredFeatures", ())),
    )


def resource_shape(spec: Object, namespace: str) -> Shape:
    """The shape of a bound pod that ``shape_of`` cannot read: only its requests and host ports. It is no victim."""
    fields = {name: spec[name] for name in ("containers", "initContainers", "overhead", "resources") if name in spec}
    return shape_of(fields | {"priority": 2**31 - 1}, namespace, {}, None)


def _read_host_ports(spec: Object) -> tuple[Port, ...]:
    containers = [c for c in spec.get("initContainers", ()) if c.get("restartPolicy") == "Always"]
    containers += spec.get("containers", ())
    return tuple(
        (port.get("protocol", "TCP"), port.get("hostIP") or "0.0.0.0", port["hostPort"])
        for container in containers
        for port in container.get("ports", ())
        if port.get("hostPort")
    )


def _read_images(spec: Object) -> tuple[str, ...]:
    names = [c.get("image", "") for c in (*spec.get("initContainers", ()), *spec.get("containers", ()))]
    names += [volume["image"].get("reference", "") for volume in spec.get("volumes", ()) if "image" in volume]
    return tuple(normal_image(name) for name in names)


def normal_image(name: str) -> str:
    """The image name with a tag, as container runtimes report it in a node's status."""
    return name if name.rfind(":") > name.rfind("/") else f"{name}:latest"


def _read_claim_mounts(spec: Object) -> tuple[Mount, ...]:
    return tuple(_iter_claim_mounts(spec.get("volumes", ())))


def _iter_claim_mounts(volumes: Iterable[Object]) -> Iterable[Mount]:
    for volume in volumes:
        if "persistentVolumeClaim" in volume:
            yield Mount(volume["persistentVolumeClaim"]["claimName"])
        elif "ephemeral" in volume:
            yield Mount(volume["ephemeral"]["claim"], True, volume["ephemeral"]["pod"])
