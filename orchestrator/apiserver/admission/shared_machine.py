"""Warns of pods that were written for the disposable nodes of kind, but reach the user's own machine."""

from __future__ import annotations

import posixpath
from collections.abc import Iterator, Mapping, Sequence
from pathlib import PurePosixPath

from orchestrator.api.custom.definition import CustomResource
from orchestrator.api.features.fields import EMBEDDED_SPECS, POD_SPEC
from orchestrator.api.schema import Resource
from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.writes.write import Operation, Write

SPEC_PATHS = EMBEDDED_SPECS[POD_SPEC]
NODE_TREES = (
    *("/var/log/pods", "/var/log/containers"),
    *("/var/lib/kubelet/plugins", "/var/lib/kubelet/plugins_registry", "/var/lib/kubelet/pods"),
)
"""Each node has its own files at and below these paths."""
NODE_FOLDERS = ("/var/log", "/var/lib/kubelet", "/var/lib/kubelet/device-plugins")
"""Each node has its own directory for exactly these paths."""
ADVICE = "`podium node-image` builds separate nodes for the real kind"


def may_reach_machine(operation: Operation, resource: Resource, subresource: str) -> bool:
    is_write = operation in (Operation.CREATE, Operation.UPDATE) and not subresource
    return is_write and resource.kind in (*SPEC_PATHS, "PersistentVolume") and not isinstance(resource, CustomResource)


def warn_of_sharing(mounts_by_node: Mapping[str, Sequence[str]], write: Write) -> None:
    """An update gets only the warnings that the stored object lacks."""
    known = list(list_warnings(mounts_by_node, write.resource.kind, write.old or {}))
    warnings = list_warnings(mounts_by_node, write.resource.kind, write.new or {})
    write.call.warnings.extend(f"{text}; {ADVICE}" for text in warnings if text not in known)


def list_warnings(mounts_by_node: Mapping[str, Sequence[str]], kind: str, obj: Object) -> Iterator[str]:
    spec, field = obj, SPEC_PATHS.get(kind, "spec")
    for key in field.split("."):
        spec = spec.get(key) or {}
    if spec.get("hostNetwork") and len(mounts_by_node) > 1:
        yield f"{field}.hostNetwork: all nodes share this machine's network, so only one pod can listen on each port"
    node: str = spec.get("nodeName") or (spec.get("nodeSelector") or {}).get("kubernetes.io/hostname", "")
    nodes = [node] if node in mounts_by_node else mounts_by_node
    for source_field, source in _iter_writable_sources(spec):
        path = PurePosixPath(posixpath.normpath(source.get("path") or "/"))
        is_private = str(path) in NODE_FOLDERS or any(map(path.is_relative_to, NODE_TREES))
        exposed = [name for name in nodes if not any(map(path.is_relative_to, mounts_by_node[name]))]
        if exposed and not is_private:
            text = f"pods can write to {str(path)!r} of your own machine"
            yield f"{field}.{source_field}: {text}, because the path is not in the extraMounts of {exposed[0]}"


def _iter_writable_sources(spec: Object) -> Iterator[tuple[str, Object]]:
    """The volume sources with a path of the node, in the spec of a PersistentVolume or a pod."""
    yield from ((key, spec[key]) for key in ("hostPath", "local") if spec.get(key))
    writable = {
        mount.get("name")
        for key in ("initContainers", "containers")
        for container in spec.get(key) or ()
        for mount in container.get("volumeMounts") or ()
        if not mount.get("readOnly")
    }
    for index, volume in enumerate(spec.get("volumes") or ()):
        if volume.get("hostPath") and volume.get("name") in writable:
            yield f"volumes[{index}].hostPath", volume["hostPath"]
