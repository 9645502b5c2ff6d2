"""Counts volumes and claims and times their operations, under the names of kube-controller-manager."""

from collections import Counter
from collections.abc import Iterable

from orchestrator.api.volumes import PROVISIONED_BY, PROVISIONER
from orchestrator.client.metrics.components import Histogram, Metric, Sample
from orchestrator.client.view import View
from orchestrator.controllers.volumes.matching import get_storage_class_name

ALL_VOLUMES = Metric("pv_collector_total_pv_count", "Number of volumes.", ("plugin_name", "volume_mode"))
CLAIM_LABELS = ("namespace", "storage_class", "volume_attributes_class")
PLUGINS = {"hostPath": "host-path", "local": "local-volume", "nfs": "nfs", "iscsi": "iscsi", "fc": "fc"}
ATTACHED_VOLUMES = Metric(
    "attachdetach_controller_total_volumes", "Number of needed and of completed attachments.", ("plugin_name", "state")
)
ATTACHMENT_DURATION = Metric(
    "storage_operation_duration_seconds",
    "Time to attach or detach a volume.",
    ("volume_plugin", "operation_name", "status", "migrated"),
)
PROVISIONING_DURATION = Metric(
    "volume_operation_total_seconds", "Time to provision or delete a volume.", ("plugin_name", "operation_name")
)
DURATION_BOUNDS = (0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0, 15.0, 25.0, 50.0, 120.0, 300.0, 600.0)

Series = tuple[Metric, tuple[str, ...]]


class OperationTimer:
    """Times the operations of provisioners and attachers by the states of their objects. None is a deleted object."""

    def __init__(self) -> None:
        self._started: dict[str, tuple[Series, float]] = {}
        self._durations: dict[Series, Histogram] = {}

    def observe_claim(self, key: str, claim: View | None, now: float) -> None:
        if claim is None:
            self._started.pop(key, None)
        elif claim.status.get("phase") == "Bound":
            self._finish(key, now)
        elif provisioner := claim.annotations.get(PROVISIONER):
            self._start(key, (PROVISIONING_DURATION, (provisioner, "provision")), now)

    def observe_volume(self, name: str, volume: View | None, now: float) -> None:
        if volume is None:
            self._finish(name, now)
        elif volume.status.get("phase") == "Released" and volume.spec.get("persistentVolumeReclaimPolicy") == "Delete":
            self._start(name, (PROVISIONING_DURATION, (volume.annotations.get(PROVISIONED_BY, "N/A"), "delete")), now)
        else:
            self._started.pop(name, None)

    def observe_attachment(self, attachment: View, now: float, *, is_gone: bool) -> None:
        is_detaching = is_gone or attachment.deleting
        if is_detaching or not attachment.status.get("attached"):
            operation = "volume_detach" if is_detaching else "volume_attach"
            labels = (_format_csi_plugin(attachment.spec["attacher"]), operation, "success", "false")
            self._start(attachment.name, (ATTACHMENT_DURATION, labels), now)
            if not is_gone:
                return
        self._finish(attachment.name, now)

    def list_samples(self) -> list[Sample]:
        return [Sample(metric, labels, histogram.copy()) for (metric, labels), histogram in self._durations.items()]

    def _start(self, key: str, series: Series, now: float) -> None:
        if key not in self._started or self._started[key][0] != series:
            self._started[key] = series, now

    def _finish(self, key: str, now: float) -> None:
        if key in self._started:
            series, started_at = self._started.pop(key)
            empty = Histogram(DURATION_BOUNDS, [0] * (len(DURATION_BOUNDS) + 1))
            self._durations.setdefault(series, empty).observe(now - started_at)


def count_attachments(needed_volumes: Iterable[View], attachments: Iterable[View]) -> list[Sample]:
    """``needed_volumes`` has each volume once for each node that needs the volume."""
    counts = Counter((_get_plugin_name(volume), "desired_state_of_world") for volume in needed_volumes)
    for attachment in attachments:
        if attachment.status.get("attached"):
            counts[_format_csi_plugin(attachment.spec["attacher"]), "actual_state_of_world"] += 1
    return [Sample(ATTACHED_VOLUMES, labels, count) for labels, count in counts.items()]


def count_volumes_and_claims(volumes: Iterable[View], claims: Iterable[View]) -> list[Sample]:
    counts = Counter[Series]()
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
        return _format_csi_plugin(csi["driver"])
    return next((f"kubernetes.io/{name}" for source, name in PLUGINS.items() if source in volume.spec), "N/A")


def _format_csi_plugin(driver: str) -> str:
    return f"kubernetes.io/csi:{driver}"
