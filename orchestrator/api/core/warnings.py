"""Warnings for pods and Services that are valid but probably not what their author wants."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from ipaddress import ip_address
from typing import Any

from orchestrator.api.core import deprecations
from orchestrator.api.core.volume_warnings import fraction_warning, is_fraction, volume_warnings
from orchestrator.api.kind_warnings import OLD_NODE_LABELS
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import Path
from orchestrator.apimachinery.names import dns_label
from orchestrator.apimachinery.quoting import quote

_ROOT = Path()
_LISTS = ("initContainers", "containers", "ephemeralContainers")
_AFFINITY = "DuringSchedulingIgnoredDuringExecution"
_NO_POD = "a null labelSelector results in matching no pod"
_BYTES = ("memory", "ephemeral-storage")


def pod_warnings(pod: Object) -> list[str]:
    """A pod gets warnings only when it is created."""
    if not is_new(pod):
        return []
    return [*name_warnings(pod, "the Pod's hostname"), *_of_pod(pod, _ROOT)]


def template_warnings(*keys: str) -> Callable[[Object], list[str]]:
    """Returns the function that lists the warnings for the pod template at ``keys``, by default ``spec.template``."""
    keys = keys or ("spec", "template")
    path = Path(*keys)

    def warnings(obj: Object) -> list[str]:
        for key in keys:
            obj = obj.get(key) or {}
        return list(_of_pod(obj, path))

    return warnings


_of_template = template_warnings()


def workload_warnings(obj: Object) -> list[str]:
    """The warnings for a kind whose pods are named after it."""
    return name_warnings(obj) + _of_template(obj)


def is_new(obj: Object) -> bool:
    """Whether the object is being created. An update gets warnings only if it increments the generation."""
    return bool(obj["metadata"].get("generation", 1) == 1)


def name_warnings(obj: Object, use: str = "Pod names and hostnames") -> list[str]:
    faults = dns_label(obj["metadata"].get("name") or "") if is_new(obj) else ()
    if not faults:
        return []
    advice = f"which can result in surprising behavior; a DNS label is recommended: [{' '.join(faults)}]"
    return [f"metadata.name: this is used in {use}, {advice}"]


def _of_pod(pod: Object, root: Path) -> Iterator[str]:
    """The warnings for a pod or a template, in upstream's order."""
    spec, path = pod.get("spec") or {}, root.child("spec")
    annotations = (pod.get("metadata") or {}).get("annotations")
    yield from _of_placement(spec, path)
    if annotations:
        yield from deprecations.annotation_warnings(annotations, root.child("metadata").child("annotations"))
    if volumes := spec.get("volumes"):
        yield from volume_warnings(volumes, path.child("volumes"))
    if spec.get("hostAliases"):
        yield from _repeated(spec["hostAliases"], "ip", path.child("hostAliases"))
    if secrets := spec.get("imagePullSecrets"):
        yield from _repeated(secrets, "name", path.child("imagePullSecrets"))
        for position, secret in enumerate(secrets):
            if not secret.get("name"):
                yield f'{path.child("imagePullSecrets").index(position).child("name")}: invalid empty name ""'
    if overhead := spec.get("overhead"):
        for name in _BYTES:
            if is_fraction(overhead.get(name)):
                yield fraction_warning(path.child("overhead").key(name), overhead[name])
    yield from _of_containers(spec, annotations, root)
    if (spec.get("terminationGracePeriodSeconds") or 0) < 0:
        text = "must be >= 0; negative values are invalid and will be treated as 1"
        yield f"{path.child('terminationGracePeriodSeconds')}: {text}"
    if affinity := spec.get("affinity"):
        yield from _selecting_nothing(affinity, path.child("affinity"))
    for position, server in enumerate((spec.get("dnsConfig") or {}).get("nameservers") or ()):
        yield from _unusual_address(server, path.child("dnsConfig", "nameservers").index(position))
    for position, alias in enumerate(spec.get("hostAliases") or ()):
        yield from _unusual_address(alias.get("ip") or "", path.child("hostAliases").index(position).child("ip"))


def _of_placement(spec: Object, path: Path) -> Iterator[str]:
    for key in spec.get("nodeSelector") or ():
        if key in OLD_NODE_LABELS:
            yield f"{path.child('nodeSelector').key(key)}: {OLD_NODE_LABELS[key]}"
    if affinity := (spec.get("affinity") or {}).get("nodeAffinity"):
        yield from deprecations.node_affinity_warnings(affinity, path.child("affinity", "nodeAffinity"))
    for position, each in enumerate(spec.get("topologySpreadConstraints") or ()):
        place = path.child("topologySpreadConstraints").index(position)
        yield from deprecations.label_warnings(each.get("topologyKey"), place.child("topologyKey"))
        if each.get("labelSelector") is None:
            yield f"{place.child('labelSelector')}: {_NO_POD}"


def _of_containers(spec: Object, annotations: Object | None, root: Path) -> Iterator[str]:
    containers = [
        (root.child("spec").child(key).index(position), each)
        for key in _LISTS
        for position, each in enumerate(spec.get(key) or ())
    ]
    annotated = root.child("metadata").child("annotations")
    if annotations:
        yield from deprecations.seccomp_warnings(annotations, deprecations.POD_SECCOMP, spec, annotated)
    for place, container in containers:
        if annotations:
            key = f"{deprecations.CONTAINER_SECCOMP}{container.get('name')}"
            yield from deprecations.seccomp_warnings(annotations, key, container, annotated)
            yield from deprecations.app_armor_warnings(annotations, container, spec, annotated)
        if resources := container.get("resources"):
            yield from _fractions(resources, place.child("resources"))
        if len(container.get("env") or ()) > 1:
            yield from _hidden_variables(container["env"], place.child("env"))
    yield from _repeated_ports(containers)


def _unusual_address(text: str, path: Path) -> Iterator[str]:
    try:
        usual = str(ip_address(text))
    except ValueError:
        return  # an update does not validate an unchanged spec
    if usual != text:
        yield f"{path}: IPv6 address {quote(text)} should be in RFC 5952 canonical format ({quote(usual)})"


def _repeated(items: list[Object], key: str, path: Path) -> Iterator[str]:
    seen: set[str] = set()
    for position, item in enumerate(items):
        value = item.get(key) or ""
        if value in seen:
            yield f"{path.index(position).child(key)}: duplicate {key} {quote(value)}"
        seen.add(value)


def _fractions(resources: Object, path: Path) -> Iterator[str]:
    for name in _BYTES:
        for key in ("limits", "requests"):
            if is_fraction(amount := (resources.get(key) or {}).get(name)):
                yield fraction_warning(path.child(key).key(name), amount)


def _hidden_variables(variables: list[Object], path: Path) -> Iterator[str]:
    """Warns about repeated environment variables, unless they extend the earlier value: ``PATH=$(PATH):/more``."""
    seen: set[str] = set()
    for position, variable in enumerate(variables):
        name, value = variable.get("name") or "", variable.get("value") or ""
        earlier = f"$({name})"
        if name in seen and (variable.get("valueFrom") is not None or value == earlier or earlier not in value):
            text = f"hides previous definition of {quote(name)}, which may be dropped when using apply"
            yield f"{path.index(position)}: {text}"
        seen.add(name)


def _repeated_ports(containers: list[tuple[Path, Object]]) -> Iterator[str]:
    known: dict[tuple[Any, Any], list[tuple[Path, Object]]] = {}
    names: dict[str, Path] = {}
    named: list[str] = []
    for place, container in containers:
        for position, port in enumerate(container.get("ports") or ()):
            path = place.child("ports").index(position)
            if port.get("hostIP") and not port.get("hostPort"):
                yield f"{path}: hostIP set without hostPort: {_unbound_port_text(port)}"
            same = known.setdefault((port.get("containerPort"), port.get("protocol")), [])
            for other, before in same:
                if kind := _overlap(port, before):
                    yield f"{path}: {kind} port definition with {other}"
            same.append((path, port))
            name = port.get("name")
            if name and name in names:
                text = "services and probes that select ports by name will use"
                named.append(f"{path}: duplicate port name {quote(name)} with {names[name]}, {text} {names[name]}")
            elif name:
                names[name] = path
    yield from named


def _unbound_port_text(port: Object) -> str:
    """A port without ``hostPort`` as Go prints it."""
    inner = f"ContainerPort:{port.get('containerPort')} Protocol:{port.get('protocol')} HostIP:{port['hostIP']}"
    return f"{{Name:{port.get('name') or ''} HostPort:0 {inner}}}"


def _overlap(port: Object, before: Object) -> str:
    mine, theirs = (each.get("hostPort") or 0 for each in (port, before))
    here, there = (each.get("hostIP") or "" for each in (port, before))
    if (mine, here) == (theirs, there):
        return "duplicate"
    if not mine or not theirs:
        return "overlapping"
    return "dangerously ambiguous" if mine == theirs and bool(here) != bool(there) else ""


def _selecting_nothing(affinity: Object, path: Path) -> Iterator[str]:
    for key in ("podAffinity", "podAntiAffinity"):
        terms = affinity.get(key) or {}
        for position, term in enumerate(terms.get(f"required{_AFFINITY}") or ()):
            if term.get("labelSelector") is None:
                place = path.child(key, f"required{_AFFINITY}").index(position)
                yield f"{place.child('labelSelector')}: {_NO_POD}"
        for position, weighted in enumerate(terms.get(f"preferred{_AFFINITY}") or ()):
            if (weighted.get("podAffinityTerm") or {}).get("labelSelector") is None:
                place = path.child(key, f"preferred{_AFFINITY}").index(position)
                yield f"{place.child('podAffinityTerm', 'labelSelector')}: {_NO_POD}"


def service_warnings(service: Object) -> list[str]:
    spec = service.get("spec") or {}
    kind, found = spec.get("type"), []
    if kind == "ClusterIP" and spec.get("clusterIP") == "None":
        ignored = [key for key in ("loadBalancerIP", "externalIPs") if spec.get(key)]
        if spec.get("sessionAffinity") != "None":
            ignored.append("SessionAffinity")
        found += [f"spec.{key} is ignored for headless services" for key in ignored]
    elif spec.get("externalIPs") and kind != "ExternalName":
        found.append("spec.externalIPs is deprecated and may no longer be implemented in some clusters")
    if kind == "ExternalName" and spec.get("externalIPs"):
        found.append('spec.externalIPs is ignored when spec.type is "ExternalName"')
    if kind != "ExternalName" and spec.get("externalName"):
        found.append('spec.externalName is ignored when spec.type is not "ExternalName"')
    if spec.get("trafficDistribution") == "PreferClose":
        found.append('spec.trafficDistribution: "PreferClose" is deprecated; use "PreferSameZone"')
    return found
