"""Warnings for pods and Services that are valid but probably not what their author wants."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import Path
from orchestrator.apimachinery.quantity import NANO, Quantity, QuantityError
from orchestrator.apimachinery.quoting import quote

_ROOT = Path("spec")
_TEMPLATE = Path("spec").child("template", "spec")
_LISTS = ("initContainers", "containers", "ephemeralContainers")
_AFFINITY = "DuringSchedulingIgnoredDuringExecution"
_NO_POD = "a null labelSelector results in matching no pod"
_GONE = {
    "photonPersistentDisk": "deprecated in v1.11, non-functional in v1.16+",
    "gitRepo": "deprecated in v1.11, and disabled by default in v1.33+",
    "scaleIO": "deprecated in v1.16, non-functional in v1.22+",
    "flocker": "deprecated in v1.22, non-functional in v1.25+",
    "storageos": "deprecated in v1.22, non-functional in v1.25+",
    "quobyte": "deprecated in v1.22, non-functional in v1.25+",
    "glusterfs": "deprecated in v1.25, non-functional in v1.26+",
    "cephfs": "deprecated in v1.28, non-functional in v1.31+",
    "rbd": "deprecated in v1.28, non-functional in v1.31+",
}
"""Volume types that do nothing any more."""


def pod_warnings(pod: Object) -> list[str]:
    return list(_of_spec(pod.get("spec") or {}, _ROOT))


def template_warnings(path: Path = _TEMPLATE, *keys: str) -> Callable[[Object], list[str]]:
    """Returns the function that lists the warnings for a kind with a pod template. ``keys`` is the template's path."""

    def warnings(obj: Object) -> list[str]:
        for key in keys or ("spec", "template"):
            obj = obj.get(key) or {}
        return list(_of_spec(obj.get("spec") or {}, path))

    return warnings


def _of_spec(spec: Object, path: Path) -> Iterator[str]:
    for position, each in enumerate(spec.get("topologySpreadConstraints") or ()):
        if each.get("labelSelector") is None:
            yield f"{path.child('topologySpreadConstraints').index(position).child('labelSelector')}: {_NO_POD}"
    for position, volume in enumerate(spec.get("volumes") or ()):
        if len(volume) == 2:  # the volume has a name and exactly one source
            for key in _GONE.keys() & volume.keys():
                shown = "storageOS" if key == "storageos" else key
                yield f"{path.child('volumes').index(position).child(shown)}: {_GONE[key]}"
    if spec.get("hostAliases"):
        yield from _repeated(spec["hostAliases"], "ip", path.child("hostAliases"))
    if secrets := spec.get("imagePullSecrets"):
        yield from _repeated(secrets, "name", path.child("imagePullSecrets"))
        for position, secret in enumerate(secrets):
            if not secret.get("name"):
                yield f'{path.child("imagePullSecrets").index(position).child("name")}: invalid empty name ""'
    containers = [
        (path.child(key).index(position), each) for key in _LISTS for position, each in enumerate(spec.get(key) or ())
    ]
    for place, container in containers:
        if resources := container.get("resources"):
            yield from _fractions(resources, place.child("resources"))
        if len(container.get("env") or ()) > 1:
            yield from _hidden_variables(container["env"], place.child("env"))
    yield from _repeated_ports(containers)
    if affinity := spec.get("affinity"):
        yield from _selecting_nothing(affinity, path.child("affinity"))


def _repeated(items: list[Object], key: str, path: Path) -> Iterator[str]:
    seen: set[str] = set()
    for position, item in enumerate(items):
        value = item.get(key) or ""
        if value in seen:
            yield f"{path.index(position).child(key)}: duplicate {key} {quote(value)}"
        seen.add(value)


def _fractions(resources: Object, path: Path) -> Iterator[str]:
    for name in ("memory", "ephemeral-storage"):
        for key in ("limits", "requests"):
            amount = (resources.get(key) or {}).get(name)
            if amount is not None and str(amount).endswith(("m", "u", "n")) and _is_fraction(amount):
                text = f"fractional byte value {quote(str(amount))} is invalid, must be an integer"
                yield f"{path.child(key).key(name)}: {text}"


def _is_fraction(amount: Any) -> bool:
    try:
        return bool(Quantity.parse(amount).nanos % NANO)
    except QuantityError:
        return False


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
