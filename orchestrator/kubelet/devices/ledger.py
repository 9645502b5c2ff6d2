"""Which container has which devices. Pure."""

from __future__ import annotations

from collections.abc import Mapping

import msgspec

from orchestrator.kubelet.runtime.runtime import Device, Mount


class Grant(msgspec.Struct, frozen=True):
    """The devices of one resource that a container has, and the variables, mounts and device files for them."""

    devices: tuple[str, ...]
    env: dict[str, str] = {}
    mounts: tuple[Mount, ...] = ()
    files: tuple[Device, ...] = ()


class Ledger(msgspec.Struct):
    """``grants`` is keyed by pod UID, container and resource. ``resources`` lists every resource that has ever had a
    plugin, so that requests for it are not ignored while the plugin is down."""

    grants: dict[str, dict[str, dict[str, Grant]]] = {}
    resources: list[str] = []

    def grant_of(self, uid: str, container: str, resource: str) -> Grant | None:
        return self.grants.get(uid, {}).get(container, {}).get(resource)

    def free(self, resource: str, devices: Mapping[str, bool]) -> list[str]:
        """The healthy devices that no container has."""
        used = {
            device
            for containers in self.grants.values()
            for held in containers.values()
            if resource in held
            for device in held[resource].devices
        }
        return [device for device, healthy in devices.items() if healthy and device not in used]

    def take(self, uid: str, container: str, resource: str, grant: Grant) -> None:
        self.grants.setdefault(uid, {}).setdefault(container, {})[resource] = grant
