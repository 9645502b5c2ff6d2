"""Counts volumes and claims, under the names of kube-controller-manager. Pure."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable

from orchestrator.client.metrics.components import Metric, Sample
from orchestrator.client.view import View
from orchestrator.controllers.volumes.matching import get_storage_class_name

ALL_VOLUMES = Metric("pv_collector_total_pv_count", "Number of volumes.", ("plugin_name", "volume_mode"))
CLAIM_LABELS = ("namespace", "storage_class", "volume_attributes_class")
PLUGINS = {"hostPath": "host-path", "local": "local-volume", "nfs": "nfs", "iscsi": "iscsi", "fc": "fc"}


def count_volumes_and_claims(volumes: Iterable[View], claims: Iterable[View]) -> list[Sample]:
    counts = Counter[tuple[Metric, tuple[str, ...]]]()
    for volume in volumes:
        counts[ALL_VOLUMES, (_get_plugin_name(volume), volume.spec.get("volumeMode", "Filesystem"))] += 1
        counts[_choose_metric(volume, "pv", ("storage_class",)), (volume.spec.get("storageClassName", ""),)] += 1
    for claim in claims:
        labels = (claim.namespace, get_storage_class_name(claim), claim.spec.get("volumeAttributesClassName", ""))
        counts[_choose_metric(claim, "pvc", CLAIM_LABELS), labels] += 1
    return [Sample(metric, values, count) for (metric, values), count in counts.items()]


def _choose_metric(view: View, kind: str, labels: tuple[str, ...]) -> Metric:
    state = "bound" if view.status.get("phase") == "Bound" else "unbound"
    return Metric(f"pv_collector_{state}_{kind}_count", f"Number of {state} {kind.upper()}s.", labels)


def _get_plugin_name(volume: View) -> str:
    if csi := volume.spec.get("csi"):
        return f"kubernetes.io/csi:{csi['driver']}"
    return next((f"kubernetes.io/{name}" for source, name in PLUGINS.items() if source in volume.spec), "N/A")
