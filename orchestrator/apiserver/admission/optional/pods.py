"""AlwaysPullImages, ExtendedResourceToleration, LimitPodHardAntiAffinityTopology and PodNodeSelector."""

from collections.abc import Iterator

from orchestrator.api.groups.core.resource_names import is_extended
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import Path, not_supported
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.mirror import ObjectMirror
from orchestrator.apiserver.writes.write import Write

CONTAINER_GROUPS = ("initContainers", "containers", "ephemeralContainers")
HOSTNAME_LABEL = "kubernetes.io/hostname"
NODE_SELECTOR_ANNOTATION = "scheduler.alpha.kubernetes.io/node-selector"


def set_pull_policies(write: Write) -> None:
    for holder, key, _ in _iter_pull_policies(write):
        holder[key] = "Always"


def check_pull_policies(write: Write) -> None:
    """Refuse a pod whose pull policy a later plugin or webhook has changed again."""
    for holder, key, path in _iter_pull_policies(write):
        if holder.get(key) != "Always":
            raise write.forbidden(str(not_supported(path.child(key), holder.get(key), ("Always",))))


def _iter_pull_policies(write: Write) -> Iterator[tuple[Object, str, Path]]:
    """The places of a pod's pull policies. An update without a new image has none, since policies are immutable."""
    spec, path = _get_spec(write.new), Path("spec")
    if write.old is not None and _collect_images(spec) <= _collect_images(_get_spec(write.old)):
        return
    for group in CONTAINER_GROUPS:
        for position, container in enumerate(spec.get(group) or ()):
            yield container, "imagePullPolicy", path.child(group).index(position)
    for position, volume in enumerate(spec.get("volumes") or ()):
        if volume.get("image") is not None:
            yield volume["image"], "pullPolicy", path.child("volumes").index(position).child("image")


def _collect_images(spec: Object) -> set[str]:
    return {container.get("image", "") for group in CONTAINER_GROUPS for container in spec.get(group) or ()}


def tolerate_extended_resources(write: Write) -> None:
    """Let a pod tolerate the taints that are named after the extended resources that it requests."""
    spec = _get_spec(write.new)
    requested = {
        name
        for group in CONTAINER_GROUPS
        for container in spec.get(group) or ()
        for name in (container.get("resources") or {}).get("requests") or ()
        if is_extended(name)
    }
    present = spec.get("tolerations") or []
    needed = [{"key": name, "operator": "Exists", "effect": "NoSchedule"} for name in sorted(requested)]
    if added := [toleration for toleration in needed if toleration not in present]:
        spec["tolerations"] = [*present, *added]


def check_anti_affinity_topology(write: Write) -> None:
    anti_affinity = (_get_spec(write.new).get("affinity") or {}).get("podAntiAffinity") or {}
    for term in anti_affinity.get("requiredDuringSchedulingIgnoredDuringExecution") or ():
        if (key := term.get("topologyKey")) != HOSTNAME_LABEL:
            field = "affinity.PodAntiAffinity.RequiredDuringScheduling"
            raise write.forbidden(f"{field} has TopologyKey {key} but only key {HOSTNAME_LABEL} is allowed")


def merge_node_selector(mirror: ObjectMirror, write: Write) -> None:
    """Add the node selector of the namespace to a new pod."""
    if selector := _read_node_selector(mirror, write):
        spec = _get_spec(write.new)
        spec["nodeSelector"] = selector | (spec.get("nodeSelector") or {})


def check_node_selector(mirror: ObjectMirror, write: Write) -> None:
    """Refuse a new pod whose node selector a later plugin or webhook has changed."""
    _read_node_selector(mirror, write)


def _read_node_selector(mirror: ObjectMirror, write: Write) -> dict[str, str]:
    """Return the node selector of the pod's namespace. Raises Forbidden if the pod's selector contradicts it."""
    namespace = mirror.get(object_key("", "namespaces", "", write.call.namespace)) or {"metadata": {}}
    text = (namespace["metadata"].get("annotations") or {}).get(NODE_SELECTOR_ANNOTATION, "")
    pairs = [pair.split("=") for pair in text.split(",")] if text else []
    if any(len(pair) != 2 for pair in pairs):
        raise write.forbidden(f"the annotation {NODE_SELECTOR_ANNOTATION} of the namespace is invalid: {text}")
    selector = {key.strip(): value.strip() for key, value in pairs}
    own_selector = _get_spec(write.new).get("nodeSelector") or {}
    if any(own_selector.get(key, value) != value for key, value in selector.items()):
        raise write.forbidden("pod node label selector conflicts with its namespace node label selector")
    return selector


def _get_spec(pod: Object | None) -> Object:
    assert pod is not None
    spec: Object = pod["spec"]
    return spec
