"""Warnings for the volumes of a pod: types that do nothing, fractions of bytes, and files that hide each other."""

from collections.abc import Iterator
from typing import Any

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import Path
from orchestrator.apimachinery.quantity import NANO, Quantity, QuantityError
from orchestrator.apimachinery.quoting import quote

_REMOVED_VOLUME_TYPES = {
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
_CERTIFICATE_FILES = {"certificateChainPath": "chain", "keyPath": "key", "credentialBundlePath": "credential bundle"}
_WITH_ITEMS = frozenset(("configMap", "secret", "downwardAPI"))
MAX_OVERLAPS = 64
"""Warnings for one volume. Their number would otherwise grow with the square of its files."""
MAX_SEGMENTS = 16
"""Below this many directories, the rest of a path is compared as a whole."""

VolumeFile = tuple[str, str, Object]
"""A path in a volume, with the type and the fields of the projection that writes it ("" outside projections)."""


def volume_warnings(volumes: list[Object], path: Path) -> Iterator[str]:
    for position, volume in enumerate(volumes):
        for key in _REMOVED_VOLUME_TYPES.keys() & volume.keys():
            yield (
                f"{path.index(position).child('storageOS' if key == 'storageos' else key)}: "
                f"{_REMOVED_VOLUME_TYPES[key]}"
            )
        if claim := (volume.get("ephemeral") or {}).get("volumeClaimTemplate"):
            yield from fractional_storage_warnings(
                claim, path.index(position).child("ephemeral", "volumeClaimTemplate", "spec")
            )
    for volume in volumes:
        for kind, content in volume.items():
            if kind in _WITH_ITEMS and (items := content.get("items")):
                yield from _warn_overlapping_paths(volume, kind, [(item.get("path") or "", "", {}) for item in items])
            elif kind == "projected" and (sources := content.get("sources")):
                if not all(sources):
                    yield f"volume {quote(volume.get('name') or '')} (Projected) has no sources provided"
                yield from _warn_overlapping_paths(volume, kind, _list_projected_files(sources))


def fractional_storage_warnings(claim: Object, path: Path) -> Iterator[str]:
    resources = (claim.get("spec") or {}).get("resources") or {}
    for key in ("requests", "limits"):
        if is_fraction(amount := (resources.get(key) or {}).get("storage")):
            yield format_fractional_bytes_warning(path.child("resources", key).key("storage"), amount)


def is_fraction(amount: Any) -> bool:
    """Whether a quantity in canonical form is not a whole number."""
    if amount is None or not (str(amount).endswith(("m", "u", "n")) or "e-" in str(amount)):
        return False
    try:
        return bool(Quantity.parse(amount).nanos % NANO)
    except QuantityError:
        return False


def format_fractional_bytes_warning(path: Path, amount: Any) -> str:
    return f"{path}: fractional byte value {quote(str(amount))} is invalid, must be an integer"


def _list_projected_files(sources: list[Object]) -> list[VolumeFile]:
    files: list[VolumeFile] = []
    for projection in sources:
        for kind, source in projection.items():
            if kind == "podCertificate":
                files += [(source.get(key) or "", key, source) for key in _CERTIFICATE_FILES]
            elif source:
                for item in source.get("items") or (source,):
                    files.append((item.get("path") or "", kind, source))
    return files


def _warn_overlapping_paths(volume: Object, kind: str, files: list[VolumeFile]) -> Iterator[str]:
    """Reports each file that has the path of an earlier one, lies below it, or is its directory."""
    if len({path.partition("/")[0] for path, _, _ in files}) == len(files):
        return
    root, remaining = _PathNode(), MAX_OVERLAPS
    files = [(raw_path.rstrip("/"), projected, source) for raw_path, projected, source in files]
    for position, file in enumerate(files):
        for other in root.add_file(file[0], position) if file[0] else ():
            volume_label = f"volume {quote(volume.get('name') or '')} ({_describe_source(kind, volume[kind])})"
            yield f"{volume_label}: overlapping paths: {_format_file(*file)} with {_format_file(*files[other])}"
            if not (remaining := remaining - 1):
                return


class _PathNode:
    """A tree of paths. Each node has the positions of the files at its path, and of the files at or below its path."""

    __slots__ = ("children", "files", "files_within")

    def __init__(self) -> None:
        self.children: dict[str, _PathNode] = {}
        self.files: list[int] = []
        self.files_within: list[int] = []

    def add_file(self, path: str, position: int) -> list[int]:
        """Add a file, and return the positions of the earlier files that overlap with it, in order."""
        node, overlaps = self, []
        for segment in path.split("/", MAX_SEGMENTS):
            overlaps += node.files
            node = node.children.setdefault(segment, _PathNode())
            node.files_within.append(position)
        node.files.append(position)
        return sorted(overlaps + node.files_within[:-1])


def _format_file(path: str, kind: str, source: Object) -> str:
    return f"{quote(path)} ({_describe_source(kind, source)})" if kind else quote(path)


def _describe_source(kind: str, source: Object) -> str:
    if kind in _CERTIFICATE_FILES:
        return f"PodCertificate {_CERTIFICATE_FILES[kind]}"
    title = kind[0].upper() + kind[1:]
    if kind not in ("configMap", "secret", "clusterTrustBundle"):
        return title
    return f"{title} {quote(source.get('name') or source.get('secretName') or source.get('signerName') or '')}"
