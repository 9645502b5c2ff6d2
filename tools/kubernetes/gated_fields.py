"""The fields that have the marker ``+featureGate``, each with its path in the kinds that contain it."""

import re
from collections.abc import Container, Iterator

from tools.kubernetes.discovery import list_resources
from tools.kubernetes.go_types import GoType, strip_containers
from tools.kubernetes.schema import read_kinds
from tools.kubernetes.source import Source

EMBEDDED_SPECS = ("io.k8s.api.core.v1.PodSpec", "io.k8s.api.resource.v1.ResourceClaimSpec")
"""The types that several kinds contain. Their fields are listed once, as in ``api.features.fields``."""
IGNORED_MARKERS = {
    # Podium cannot turn these gates off.
    "CustomResourceFieldSelectors": "",
    "DynamicResourceAllocation": "",
    "SupplementalGroupsPolicy": "",
    "VolumeAttributesClass": "",
    # ``api.features.fields`` has the fields that kube-apiserver drops instead of the marked ones.
    "ContainerStopSignals": "",
    "CrossNamespaceVolumeDataSource": "",
    "ImageVolume": "",
    "ImageVolumeWithDigest": "",
    # kube-apiserver refuses the field instead of dropping it.
    "NetworkIsolatedPods": "",
    # These markers do not decide whether the field is kept.
    "CSIVolumeHealth": r"volumeClaimTemplates",
    "DRADeviceTaints": r"^status\.",
    "DRAResourceClaimDeviceStatus": r"^(?!status\.devices$)",
    "DynamicNodeLocalEphemeralVolumes": r"volumeStatuses$",
    "InPlacePodVerticalScaling": r"^status\.",
}
"""For each gate, a pattern of the paths at which its marker is ignored. The empty pattern matches all paths."""


def list_gated_fields(source: Source, gates: Container[str]) -> list[list[str]]:
    """Rows of a gate, a kind or an embedded spec, and a path in which ``*`` is each element of a list or map."""
    kinds = read_kinds(source)
    # Of the versions of a kind, the last is the stored one.
    roots = {(group, kind): kinds[group, version, kind] for group, version, kind, *_ in list_resources(source)}
    rows = {
        (gate, name.rpartition(".")[2], path)
        for name in (*roots.values(), *EMBEDDED_SPECS)
        for gate, path in _iter_marked_fields(source.go_types, name, (), (*EMBEDDED_SPECS, name))
        if gate in gates and not (gate in IGNORED_MARKERS and re.search(IGNORED_MARKERS[gate], path))
    }
    return sorted(map(list, rows), key=lambda row: [row[0].lower(), *row[1:]])


def _iter_marked_fields(
    types: dict[str, GoType], name: str, parent: tuple[str, ...], skipped: tuple[str, ...]
) -> Iterator[tuple[str, str]]:
    for entry in types[name].fields:
        path = parent if entry.inline else (*parent, entry.json)
        for gate in re.findall(r"\w+", " ".join(entry.markers.get("featureGate", ()))):
            yield gate, ".".join(path)
        leaf = strip_containers(entry.type)
        if leaf in types and leaf not in skipped:
            yield from _iter_marked_fields(types, leaf, (*path, *"*" * entry.type.count("[]")), (*skipped, leaf))
