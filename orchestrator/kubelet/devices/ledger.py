"""Which container has which devices. Pure."""

from collections.abc import Mapping

import msgspec

from orchestrator.kubelet.runtime.runtime import Device, Mount


class DeviceAllocation(msgspec.Struct, frozen=True):
    """The devices of one resource that a container has, and the variables, mounts and device files for them."""

    devices: tuple[str, ...]
    env: dict[str, str] = {}
    mounts: tuple[Mount, ...] = ()
    files: tuple[Device, ...] = ()
    cdi_devices: tuple[str, ...] = ()


class DeviceLedger(msgspec.Struct):
    """The device allocations of a node.

    ``grants`` is keyed by pod UID, container and resource. ``resources`` lists every resource that has ever had a
    plugin, so that requests for it are not ignored while the plugin is down.
    """

    grants: dict[str, dict[str, dict[str, DeviceAllocation]]] = {}
    resources: list[str] = []

    def find_allocation(self, uid: str, container: str, resource: str) -> DeviceAllocation | None:
        return self.grants.get(uid, {}).get(container, {}).get(resource)

    def list_free_devices(self, resource: str, devices: Mapping[str, bool]) -> list[str]:
        """The healthy devices that no container has."""
        used = {
            device
            for containers in self.grants.values()
            for by_resource in containers.values()
            if resource in by_resource
            for device in by_resource[resource].devices
        }
        return [device for device, healthy in devices.items() if healthy and device not in used]

    def list_users(self, resource: str) -> list[str]:
        """The UIDs of the pods that have devices of a resource."""
        return [uid for uid, pod in self.grants.items() if any(resource in by_resource for by_resource in pod.values())]

    def record_allocation(self, uid: str, container: str, resource: str, grant: DeviceAllocation) -> None:
        self.grants.setdefault(uid, {}).setdefault(container, {})[resource] = grant
