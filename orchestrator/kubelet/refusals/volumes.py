"""The volumes that a kubelet cannot mount. The sources are ``pkg/volume`` and ``pkg/kubelet/volumemanager``."""

import posixpath
from collections.abc import Callable, Iterable, Iterator, Mapping

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.node_terms import matches_terms
from orchestrator.apimachinery.quantity import Quantity
from orchestrator.kubelet.container_config.paths import MAX_NAME_BYTES, has_long_name
from orchestrator.kubelet.pods.pod import Pod
from orchestrator.kubelet.pods.state import PodState
from orchestrator.kubelet.refusals.earlier_runs import has_pod_run
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.status.phase import is_terminal
from orchestrator.kubelet.support import CONTAINER_GROUPS
from orchestrator.kubelet.volumes.desired_state import select_desired_volumes
from orchestrator.kubelet.volumes.sources import VolumeSources, claim_name
from orchestrator.kubelet.volumes.trust_bundles import collect_trust_anchors
from orchestrator.kubelet.volumes.volume_manager import build_mount_error

REMOVED_PLUGINS = frozenset(
    ("cephfs", "flocker", "gitRepo", "glusterfs", "photonPersistentDisk", "quobyte", "rbd", "scaleIO", "storageos")
)
"""The volume types that the API still has, but the kubelet no longer mounts."""
FILE_SOURCES = ("configMap", "secret", "downwardAPI")
IN_USE_MESSAGE = "volume uses the ReadWriteOncePod access mode and is already in use by another pod"


async def check_volumes(
    pod: Pod, spec: Object, sources: VolumeSources, list_earlier_pods: Callable[[], Iterable[PodState]]
) -> None:
    """Raise ``RuntimeFailure`` for the first volume that a container uses and a kubelet cannot provide."""
    mounted, mapped = _list_volume_names(spec, "volumeMounts"), _list_volume_names(spec, "volumeDevices")
    for volume in spec.get("volumes") or ():
        name = volume["name"]
        if name not in mounted and name not in mapped:
            continue
        try:
            _check_plugin(volume)
            _check_medium(pod, (volume.get("emptyDir") or {}).get("medium") or "")
            await _check_files(pod, volume, sources)
            if "persistentVolumeClaim" in volume or "ephemeral" in volume:
                await _check_claim(pod, volume, sources, is_mounted=name in mounted, is_mapped=name in mapped)
                modes = (await sources.get_bound_volume(pod, volume)).get("spec", {}).get("accessModes")
                if modes == ["ReadWriteOncePod"]:
                    _check_unused(claim_name(pod, volume), list_earlier_pods())
        except RuntimeFailure as failure:
            raise build_mount_error(name, failure) from failure


def iter_earlier_pods(pod_state: PodState, pod_states: Mapping[str, PodState]) -> Iterator[PodState]:
    """The pods of the same namespace that the node admitted earlier or has started, and that have not ended."""
    is_earlier = True
    for other in pod_states.values():
        if other is pod_state:
            is_earlier = False
        elif (
            other.namespace == pod_state.namespace
            and not (other.finished or is_terminal(other.pod()))
            and (is_earlier or has_pod_run(other.pod(), other.observed))
        ):
            yield other


def _check_unused(claim: str, others: Iterable[PodState]) -> None:
    for other in others:
        for volume in select_desired_volumes(other.pod(), other.object(), other.observed.containers)["spec"]["volumes"]:
            if ("persistentVolumeClaim" in volume or "ephemeral" in volume) and claim_name(
                other.pod(), volume
            ) == claim:
                raise _build_refusal(IN_USE_MESSAGE)


def _list_volume_names(spec: Object, field: str) -> set[str]:
    containers = (container for group in CONTAINER_GROUPS for container in spec.get(group) or ())
    return {use["name"] for container in containers for use in container.get(field) or ()}


def _build_refusal(message: str) -> RuntimeFailure:
    return RuntimeFailure("FailedMount", message)


def _check_plugin(source: Object) -> None:
    if removed := REMOVED_PLUGINS.intersection(source):
        raise _build_refusal(f"no volume plugin matched: Kubernetes no longer mounts volumes of type {min(removed)}")


def _check_medium(pod: Pod, medium: str) -> None:
    if medium in ("", "Memory"):
        return
    kind, _, size = medium.partition("-")
    if kind != "HugePages":
        raise _build_refusal(f'unknown storage medium "{medium}"')
    resources = (pod.spec.resources, *(container.resources for container in pod.all_containers()))
    names = {name for each in resources if each is not None for name in each.requests or ()}
    sizes = {_parse_page_size(name.partition("-")[2]) for name in names if name.startswith("hugepages-")}
    if not sizes or (size and _parse_page_size(size) not in sizes):
        problem = "hugePages storage requested, but there is no resource request for huge pages"
        raise _build_refusal(f"medium {medium}: {problem}")
    if not size and len(sizes) > 1:
        raise _build_refusal(f"medium: {medium} can't be used if container requests multiple huge page sizes")


def _parse_page_size(size: str) -> int:
    try:
        return int(Quantity.parse(size).value())
    except ValueError:
        raise _build_refusal(f"expected the size of a huge page, found {size!r}") from None


async def _check_files(pod: Pod, volume: Object, sources: VolumeSources) -> None:
    """An optional source may lack the keys of its items, so only the other sources are certain to have their files."""
    paths = set()
    for source in (volume.get("projected") or {}).get("sources") or (volume,):
        if "clusterTrustBundle" in source:
            collect_trust_anchors(source["clusterTrustBundle"], await sources.list_trust_bundles())
        body: Object = next((source[kind] for kind in FILE_SOURCES if kind in source), {})
        for item in () if body.get("optional") else body.get("items") or ():
            paths.add(posixpath.normpath(item["path"]))
            name = (item.get("resourceFieldRef") or {}).get("containerName")
            if name and pod.container(name) is None:
                raise _build_refusal(f"container {name} not found")
    if conflicts := paths & {".", *(parent for path in paths for parent in _iter_parents(path))}:
        raise _build_refusal(f'invalid path: "{min(conflicts)}" would be both a file and a directory')
    if any(map(has_long_name, paths)):
        raise _build_refusal(f"invalid path: filenames must be less than or equal to {MAX_NAME_BYTES} characters")


def _iter_parents(path: str) -> Iterator[str]:
    while path := path.rpartition("/")[0]:
        yield path


async def _check_claim(pod: Pod, volume: Object, sources: VolumeSources, *, is_mounted: bool, is_mapped: bool) -> None:
    namespace, name = pod.metadata.namespace, claim_name(pod, volume)
    volume_spec = (await sources.get_bound_volume(pod, volume)).get("spec") or {}
    claim = await sources.get_claim(namespace, name)
    if "ephemeral" in volume and claim is not None:
        owners = claim["metadata"].get("ownerReferences") or ()
        if not any(owner["uid"] == pod.uid and owner.get("controller") for owner in owners):
            raise _build_refusal(f"PVC {namespace}/{name} was not created for pod {pod.title} (pod is not owner)")
    _check_plugin(volume_spec)
    mode = volume_spec.get("volumeMode")
    if (is_mounted and mode == "Block") or (is_mapped and mode == "Filesystem"):
        field = "volumeMounts" if mode == "Block" else "volumeDevices"
        raise _build_refusal(f"volume {volume['name']} has volumeMode {mode}, but is specified in {field}")
    terms = ((volume_spec.get("nodeAffinity") or {}).get("required") or {}).get("nodeSelectorTerms")
    node = await sources.get_node(pod.spec.node_name) if terms else None
    if node is not None and not matches_terms(terms, pod.spec.node_name, node["metadata"].get("labels") or {}):
        raise _build_refusal("the node affinity of the PersistentVolume has no matching NodeSelectorTerms")
