"""Disks in a pod's spec that not every two pods on a node can share (``VolumeRestrictions``)."""

from collections.abc import Iterable

import msgspec

from orchestrator.apimachinery.encoded import Object


class DiskUse(msgspec.Struct, frozen=True, array_like=True):
    """Two pods on a node conflict over a disk unless both only read it and ``shared_readers`` allows that."""

    identity: tuple[str, ...]
    read_only: bool
    shared_readers: bool = True

    def clashes(self, other: DiskUse) -> bool:
        if self.identity != other.identity:
            return False
        return not (self.read_only and other.read_only and self.shared_readers)


def read_pod_disks(spec: Object) -> tuple[DiskUse, ...]:
    return tuple(disk for volume in spec.get("volumes", ()) for disk in _read_volume_disks(volume))


def _read_volume_disks(volume: Object) -> Iterable[DiskUse]:
    if gce := volume.get("gcePersistentDisk"):
        yield DiskUse(("gce", gce["pdName"]), bool(gce.get("readOnly")))
    elif ebs := volume.get("awsElasticBlockStore"):
        yield DiskUse(("ebs", ebs["volumeID"]), bool(ebs.get("readOnly")), shared_readers=False)
    elif iscsi := volume.get("iscsi"):
        yield DiskUse(("iscsi", iscsi["iqn"]), bool(iscsi.get("readOnly")))
    elif rbd := volume.get("rbd"):
        for monitor in rbd["monitors"]:
            identity = ("rbd", monitor, rbd.get("pool") or "rbd", rbd["image"])
            yield DiskUse(identity, bool(rbd.get("readOnly")))
