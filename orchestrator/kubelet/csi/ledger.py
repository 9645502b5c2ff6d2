"""What CSI drivers have mounted for which pod. Pure."""

from collections.abc import Iterator

import msgspec


class MountRecord(msgspec.Struct, frozen=True):
    """A volume of a pod. Paths are those that drivers know; ``staging`` is empty if the driver needs no staging."""

    driver: str
    handle: str
    target: str
    staging: str = ""
    attached: bool = False
    """Whether the volume was attached to the node. It must not be detached before it is unmounted."""
    complete: bool = False
    """Whether the volume is ready for the pod to use."""

    def as_complete(self) -> MountRecord:
        return msgspec.structs.replace(self, complete=True)

    @property
    def device(self) -> tuple[str, str]:
        """Identifies the volume for all pods that use it."""
        return self.driver, self.handle

    @property
    def unique_name(self) -> str:
        """The name in ``volumesInUse`` of a Node."""
        return f"kubernetes.io/csi/{self.driver}^{self.handle}"


class MountLedger(msgspec.Struct):
    """The CSI mounts of a node. ``pods`` has them by pod UID and volume name.

    An entry is added before mounting and removed after unmounting.
    """

    pods: dict[str, dict[str, MountRecord]] = {}

    def entries(self) -> Iterator[tuple[str, str, MountRecord]]:
        for uid, volumes in self.pods.items():
            for name, mounted in volumes.items():
                yield uid, name, mounted

    def put(self, uid: str, name: str, mounted: MountRecord) -> None:
        self.pods.setdefault(uid, {})[name] = mounted

    def drop(self, uid: str, name: str) -> None:
        volumes = self.pods.get(uid, {})
        volumes.pop(name, None)
        if not volumes:
            self.pods.pop(uid, None)

    def is_shared(self, uid: str, name: str, device: tuple[str, str]) -> bool:
        """Whether any other pod volume on this node uses the same CSI volume, ``device``."""
        return any(
            mounted.device == device and (other, volume) != (uid, name) for other, volume, mounted in self.entries()
        )

    def attached_volume_names(self) -> list[str]:
        return sorted({mounted.unique_name for _, _, mounted in self.entries() if mounted.attached})
