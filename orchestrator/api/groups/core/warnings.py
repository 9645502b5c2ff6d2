"""Warnings for pods and Services that are valid but probably not what their author wants."""

from collections.abc import Callable, Iterator
from ipaddress import ip_address
from typing import Any

from orchestrator.api.kind_warnings import DEPRECATED_NODE_LABELS
from orchestrator.api.pod import deprecations
from orchestrator.api.pod.volumes.warnings import format_fractional_bytes_warning, is_fraction, volume_warnings
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import Path
from orchestrator.apimachinery.names import check_dns_label
from orchestrator.apimachinery.quoting import quote

_ROOT = Path()
_CONTAINER_LISTS = ("initContainers", "containers", "ephemeralContainers")
_AFFINITY = "DuringSchedulingIgnoredDuringExecution"
_NO_POD = "a null labelSelector results in matching no pod"
_BYTES = ("memory", "ephemeral-storage")


def pod_warnings(pod: Object) -> list[str]:
    """Returns the warnings for a pod that is being created. An existing pod gets none."""
    if not is_new(pod):
        return []
    return [*name_warnings(pod, "the Pod's hostname"), *_iter_pod_warnings(pod, _ROOT)]


def make_template_warning_collector(*keys: str) -> Callable[[Object], list[str]]:
    """Returns the function that lists the warnings for the pod template at ``keys``, by default ``spec.template``."""
    keys = keys or ("spec", "template")
    path = Path(*keys)

    def collect_warnings(obj: Object) -> list[str]:
        for key in keys:
            obj = obj.get(key) or {}
        return list(_iter_pod_warnings(obj, path))

    return collect_warnings


_collect_template_warnings = make_template_warning_collector()


def workload_warnings(obj: Object) -> list[str]:
    """The warnings for a kind whose pods are named after it."""
    return name_warnings(obj) + _collect_template_warnings(obj)


def is_new(obj: Object) -> bool:
    """Whether the object is being created. An update gets warnings only if it increments the generation."""
    return bool(obj["metadata"].get("generation", 1) == 1)


def name_warnings(obj: Object, use: str = "Pod names and hostnames") -> list[str]:
    messages = check_dns_label(obj["metadata"].get("name") or "") if is_new(obj) else ()
    if not messages:
        return []
    advice = f"which can result in surprising behavior; a DNS label is recommended: [{' '.join(messages)}]"
    return [f"metadata.name: this is used in {use}, {advice}"]


def _iter_pod_warnings(pod: Object, root: Path) -> Iterator[str]:
    """The warnings for a pod or a template, in upstream's order."""
    spec, path = pod.get("spec") or {}, root.child("spec")
    annotations = (pod.get("metadata") or {}).get("annotations")
    yield from _iter_placement_warnings(spec, path)
    if annotations:
        yield from deprecations.collect_annotation_warnings(annotations, root.child("metadata").child("annotations"))
    if volumes := spec.get("volumes"):
        yield from volume_warnings(volumes, path.child("volumes"))
    if spec.get("hostAliases"):
        yield from _warn_duplicate_values(spec["hostAliases"], "ip", path.child("hostAliases"))
    if secrets := spec.get("imagePullSecrets"):
        yield from _warn_duplicate_values(secrets, "name", path.child("imagePullSecrets"))
        for position, secret in enumerate(secrets):
            if not secret.get("name"):
                yield f'{path.child("imagePullSecrets").index(position).child("name")}: invalid empty name ""'
    if overhead := spec.get("overhead"):
        for name in _BYTES:
            if is_fraction(overhead.get(name)):
                yield format_fractional_bytes_warning(path.child("overhead").key(name), overhead[name])
    yield from _iter_container_warnings(spec, annotations, root)
    if (spec.get("terminationGracePeriodSeconds") or 0) < 0:
        text = "must be >= 0; negative values are invalid and will be treated as 1"
        yield f"{path.child('terminationGracePeriodSeconds')}: {text}"
    if affinity := spec.get("affinity"):
        yield from _warn_null_selectors(affinity, path.child("affinity"))
    for position, server in enumerate((spec.get("dnsConfig") or {}).get("nameservers") or ()):
        yield from _warn_noncanonical_address(server, path.child("dnsConfig", "nameservers").index(position))
    for position, alias in enumerate(spec.get("hostAliases") or ()):
        yield from _warn_noncanonical_address(
            alias.get("ip") or "", path.child("hostAliases").index(position).child("ip")
        )


def _iter_placement_warnings(spec: Object, path: Path) -> Iterator[str]:
    for key in spec.get("nodeSelector") or ():
        if key in DEPRECATED_NODE_LABELS:
            yield f"{path.child('nodeSelector').key(key)}: {DEPRECATED_NODE_LABELS[key]}"
    if affinity := (spec.get("affinity") or {}).get("nodeAffinity"):
        yield from deprecations.collect_node_affinity_warnings(affinity, path.child("affinity", "nodeAffinity"))
    for position, constraint in enumerate(spec.get("topologySpreadConstraints") or ()):
        place = path.child("topologySpreadConstraints").index(position)
        yield from deprecations.collect_label_warnings(constraint.get("topologyKey"), place.child("topologyKey"))
        if constraint.get("labelSelector") is None:
            yield f"{place.child('labelSelector')}: {_NO_POD}"


def _iter_container_warnings(spec: Object, annotations: Object | None, root: Path) -> Iterator[str]:
    containers = [
        (root.child("spec").child(key).index(position), container)
        for key in _CONTAINER_LISTS
        for position, container in enumerate(spec.get(key) or ())
    ]
    annotations_path = root.child("metadata").child("annotations")
    if annotations:
        yield from deprecations.collect_seccomp_warnings(annotations, deprecations.POD_SECCOMP, spec, annotations_path)
    for place, container in containers:
        if annotations:
            key = f"{deprecations.CONTAINER_SECCOMP}{container.get('name')}"
            yield from deprecations.collect_seccomp_warnings(annotations, key, container, annotations_path)
            yield from deprecations.collect_app_armor_warnings(annotations, container, spec, annotations_path)
        if resources := container.get("resources"):
            yield from _warn_fractional_bytes(resources, place.child("resources"))
        if len(container.get("env") or ()) > 1:
            yield from _warn_duplicate_env_vars(container["env"], place.child("env"))
    yield from _warn_duplicate_ports(containers)


def _warn_noncanonical_address(text: str, path: Path) -> Iterator[str]:
    try:
        canonical_text = str(ip_address(text))
    except ValueError:
        return  # an update does not validate an unchanged spec
    if canonical_text != text:
        yield f"{path}: IPv6 address {quote(text)} should be in RFC 5952 canonical format ({quote(canonical_text)})"


def _warn_duplicate_values(items: list[Object], key: str, path: Path) -> Iterator[str]:
    seen: set[str] = set()
    for position, item in enumerate(items):
        value = item.get(key) or ""
        if value in seen:
            yield f"{path.index(position).child(key)}: duplicate {key} {quote(value)}"
        seen.add(value)


def _warn_fractional_bytes(resources: Object, path: Path) -> Iterator[str]:
    for name in _BYTES:
        for key in ("limits", "requests"):
            if is_fraction(amount := (resources.get(key) or {}).get(name)):
                yield format_fractional_bytes_warning(path.child(key).key(name), amount)


def _warn_duplicate_env_vars(variables: list[Object], path: Path) -> Iterator[str]:
    """Warns about repeated environment variables, unless they extend the earlier value: ``PATH=$(PATH):/more``."""
    seen: set[str] = set()
    for position, variable in enumerate(variables):
        name, value = variable.get("name") or "", variable.get("value") or ""
        earlier = f"$({name})"
        if name in seen and (variable.get("valueFrom") is not None or value == earlier or earlier not in value):
            text = f"hides previous definition of {quote(name)}, which may be dropped when using apply"
            yield f"{path.index(position)}: {text}"
        seen.add(name)


def _warn_duplicate_ports(containers: list[tuple[Path, Object]]) -> Iterator[str]:
    ports_by_key: dict[tuple[Any, Any], list[tuple[Path, Object]]] = {}
    names: dict[str, Path] = {}
    duplicate_name_warnings: list[str] = []
    for place, container in containers:
        for position, port in enumerate(container.get("ports") or ()):
            path = place.child("ports").index(position)
            if port.get("hostIP") and not port.get("hostPort"):
                yield f"{path}: hostIP set without hostPort: {_format_unbound_port(port)}"
            earlier_ports = ports_by_key.setdefault((port.get("containerPort"), port.get("protocol")), [])
            for other, before in earlier_ports:
                if kind := _classify_port_overlap(port, before):
                    yield f"{path}: {kind} port definition with {other}"
            earlier_ports.append((path, port))
            name = port.get("name")
            if name and name in names:
                text = "services and probes that select ports by name will use"
                duplicate_name_warnings.append(
                    f"{path}: duplicate port name {quote(name)} with {names[name]}, {text} {names[name]}"
                )
            elif name:
                names[name] = path
    yield from duplicate_name_warnings


def _format_unbound_port(port: Object) -> str:
    """A port without ``hostPort`` as Go prints it."""
    inner = f"ContainerPort:{port.get('containerPort')} Protocol:{port.get('protocol')} HostIP:{port['hostIP']}"
    return f"{{Name:{port.get('name') or ''} HostPort:0 {inner}}}"


def _classify_port_overlap(port: Object, before: Object) -> str:
    host_port, other_host_port = (entry.get("hostPort") or 0 for entry in (port, before))
    host_ip, other_host_ip = (entry.get("hostIP") or "" for entry in (port, before))
    if (host_port, host_ip) == (other_host_port, other_host_ip):
        return "duplicate"
    if not host_port or not other_host_port:
        return "overlapping"
    return "dangerously ambiguous" if host_port == other_host_port and bool(host_ip) != bool(other_host_ip) else ""


def _warn_null_selectors(affinity: Object, path: Path) -> Iterator[str]:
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
    kind, warnings = spec.get("type"), []
    if kind == "ClusterIP" and spec.get("clusterIP") == "None":
        ignored = [key for key in ("loadBalancerIP", "externalIPs") if spec.get(key)]
        if spec.get("sessionAffinity") != "None":
            ignored.append("SessionAffinity")
        warnings += [f"spec.{key} is ignored for headless services" for key in ignored]
    elif spec.get("externalIPs") and kind != "ExternalName":
        warnings.append("spec.externalIPs is deprecated and may no longer be implemented in some clusters")
    if kind == "ExternalName" and spec.get("externalIPs"):
        warnings.append('spec.externalIPs is ignored when spec.type is "ExternalName"')
    if kind != "ExternalName" and spec.get("externalName"):
        warnings.append('spec.externalName is ignored when spec.type is not "ExternalName"')
    if spec.get("trafficDistribution") == "PreferClose":
        warnings.append('spec.trafficDistribution: "PreferClose" is deprecated; use "PreferSameZone"')
    return warnings
