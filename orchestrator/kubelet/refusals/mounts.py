"""The mounts that runc cannot make."""

import posixpath

from orchestrator.apimachinery.bounded_cache import bounded_cache
from orchestrator.apimachinery.encoded import Object
from orchestrator.kubelet.container_config.paths import has_long_name
from orchestrator.kubelet.pods.pod import Container, Pod, VolumeMount
from orchestrator.kubelet.volumes.sources import VolumeSources

MAX_CACHED_PATHS = 1024
GENERATED_TYPES = frozenset(("configMap", "secret", "downwardAPI", "projected"))
PROC_FILES = frozenset(
    f"/proc/{name}"
    for name in (
        *("cpuinfo", "diskstats", "meminfo", "stat", "swaps", "uptime", "loadavg", "slabinfo", "net/dev"),
        *("sys/kernel/ns_last_pid", "sys/crypto/fips_enabled"),
    )
)
"""The only paths below ``/proc`` over which runc mounts."""


def explain_mount_paths(container: Container) -> str:
    """Why a path of the container takes no mount; "" if all do."""
    for mount in container.volume_mounts or ():
        if problem := _explain_mount_path(mount.mount_path):
            return f'error mounting volume "{mount.name}": {problem}'
    problem = _explain_mount_path(container.termination_message_path)
    return problem and f"error mounting the terminationMessagePath: {problem}"


@bounded_cache(MAX_CACHED_PATHS)
def _explain_mount_path(path: str) -> str:
    target = _normalize_path(path)
    if path and target == "/":
        return "a mount cannot replace the root directory"
    if f"{target}/".startswith("/proc/") and target not in PROC_FILES:
        return f'"{target}" cannot be mounted because it is inside /proc'
    return "file name too long" if has_long_name(target) else ""


def _normalize_path(path: str) -> str:
    return posixpath.normpath(f"/{path.lstrip('/')}")


async def explain_nested_mounts(pod: Pod, spec: Object, container: Container, sources: VolumeSources) -> str:
    """Why a mount has no place in the read-only volume around it; "" if all have one.

    In a volume that it generates, a kubelet creates a directory for each nested mount, even for that of a file.
    """
    volumes = {volume["name"]: volume for volume in spec.get("volumes") or ()}
    mounts = {_normalize_path(mount.mount_path): mount for mount in container.volume_mounts or ()}
    namespace, message_path = pod.metadata.namespace, _normalize_path(container.termination_message_path)
    for target in (*mounts, message_path):
        outer_path = _find_enclosing_path(target, mounts)
        outer, inner = mounts.get(outer_path), mounts.get(target)
        if outer is None or outer.sub_path or outer.sub_path_expr:
            continue
        subject = "error mounting " + (f'volume "{inner.name}"' if inner else "the terminationMessagePath")
        if outer.read_only and stays_empty(pod, outer.name):
            return f'{subject}: {target}: read-only file system, because volume "{outer.name}" is mounted read-only'
        if GENERATED_TYPES.isdisjoint(volumes.get(outer.name, ())):
            continue
        if inner is None:
            if target[len(outer_path) + 1 :] not in await _list_files(volumes[outer.name], namespace, sources):
                return f'{subject}: {target}: read-only file system, because it is inside volume "{outer.name}"'
        elif inner.sub_path and inner.sub_path in await _list_files(volumes.get(inner.name, {}), namespace, sources):
            return f'{subject}: {target}: not a directory: a file cannot be mounted inside volume "{outer.name}"'
    return ""


def _find_enclosing_path(target: str, mounts: dict[str, VolumeMount]) -> str:
    """The path of the innermost mount around ``target``; "/" if there is none."""
    path = posixpath.dirname(target)
    while path != "/" and path not in mounts:
        path = posixpath.dirname(path)
    return path


def stays_empty(pod: Pod, name: str, *, before: Container | None = None) -> bool:
    """Whether a volume is an emptyDir in which nothing can be created, or nothing ``before`` that container starts."""
    if not any(volume.name == name and volume.empty_dir is not None for volume in pod.spec.volumes or ()):
        return False
    others = (container for container in pod.all_containers() if before is None or container.name != before.name)
    uses = (use for container in others for use in container.volume_mounts or () if use.name == name)
    return all(use.read_only and not (use.sub_path or use.sub_path_expr) for use in uses)


async def _list_files(volume: Object, namespace: str, sources: VolumeSources) -> set[str]:
    """The files that a volume gets from ConfigMaps, Secrets and the downward API."""
    paths: set[str] = set()
    for source in (volume.get("projected") or {}).get("sources") or (volume,):
        paths.update(item["path"] for item in (source.get("downwardAPI") or {}).get("items") or ())
        for kind, read in (("configMap", sources.get_config_map), ("secret", sources.get_secret)):
            body = source.get(kind) or {}
            if (name := body.get("secretName") or body.get("name")) and (obj := await read(namespace, name)):
                keys = {*(obj.get("data") or ()), *(obj.get("binaryData") or ())}
                items = body.get("items")
                paths |= {item["path"] for item in items if item["key"] in keys} if items else keys
    return paths
