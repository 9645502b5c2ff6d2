"""Keeps the registered DRA drivers of a node, and deletes the ResourceSlices of the drivers that are gone."""

import asyncio
from collections.abc import Callable, Sequence
from pathlib import Path

import msgspec

from actors import Clock
from actors.patterns.tasks import BackgroundTasks
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import RESOURCESLICES
from orchestrator.health import BackgroundWork
from orchestrator.kubelet.dra.ledger import PreparedDevice
from orchestrator.kubelet.dra.plugin import CHECK_SECONDS, DraPlugin
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.state_file import load_state, save_state

ABSENCE_SECONDS = 30.0
"""As in Kubernetes, ResourceSlices outlast their driver by this time, so that an update of the driver keeps them."""

SLICE_REMOVAL = BackgroundWork(
    "dra-slices",
    "the ResourceSlices of a removed DRA driver are not deleted",
    "check that the API server is reachable",
    expiry_seconds=60,
)


class KnownDrivers(msgspec.Struct):
    """The drivers that have registered, and that may still have ResourceSlices."""

    names: set[str] = set()


class DraDriverRegistry:
    """The DRA drivers of one node. During a rolling update, a driver has several plugins."""

    def __init__(
        self, client: Client, node: str, clock: Clock, file: Path, on_health_change: Callable[[], None]
    ) -> None:
        self._client = client
        self._node = node
        self._clock = clock
        self._file = file
        self._on_health_change = on_health_change
        self._known = load_state(KnownDrivers, file)
        self._plugins: dict[Path, tuple[DraPlugin, list[asyncio.Task[None]]]] = {}
        """By registration socket, oldest first."""
        self._tasks = BackgroundTasks()

    def open(self) -> None:
        for name in self._known.names:
            self._tasks.start(self._delete_slices_when_gone(name), f"DRA driver {name}")

    async def close(self) -> None:
        await self._tasks.close()
        while self._plugins:
            self._plugins.popitem()[1][0].close()

    def register(self, socket: Path, name: str, endpoint: Path, versions: Sequence[str]) -> None:
        self.unregister(socket)
        plugin = DraPlugin(name, endpoint, versions, self._clock, self._on_health_change)
        work = plugin.check_periodically(), plugin.watch_health()
        self._plugins[socket] = plugin, [self._tasks.start(each, f"DRA plugin {socket.name}") for each in work]
        if name not in self._known.names:
            self._save_names(self._known.names | {name})
            self._tasks.start(self._delete_slices_when_gone(name), f"DRA driver {name}")

    def unregister(self, socket: Path) -> None:
        if socket in self._plugins:
            plugin, tasks = self._plugins.pop(socket)
            for task in tasks:
                task.cancel()
            plugin.close()
            self._on_health_change()

    def get(self, name: str) -> DraPlugin:
        """The driver's newest plugin, preferably one that answers. Raises ``RuntimeFailure`` if there is none."""
        if not (plugins := self._list_plugins(name)):
            raise RuntimeFailure("ClaimFailed", f"DRA driver {name} is not registered")
        return max(plugins, key=lambda plugin: plugin.is_connected)

    def describe_health(self, device: PreparedDevice) -> Object:
        reports = (plugin.health.get((device.pool, device.name)) for plugin in self._list_plugins(device.driver))
        return {"resourceID": device.resource_id, **next(filter(None, reports), {"health": "Unknown"})}

    def _list_plugins(self, name: str) -> list[DraPlugin]:
        return [plugin for plugin, _ in reversed(self._plugins.values()) if plugin.name == name]

    def _save_names(self, names: set[str]) -> None:
        save_state(KnownDrivers(names), self._file)
        self._known.names = names

    async def _delete_slices_when_gone(self, name: str) -> None:
        absent_seconds = 0.0
        while name in self._known.names:
            await self._clock.sleep(CHECK_SECONDS)
            is_present = any(plugin.is_connected for plugin in self._list_plugins(name))
            absent_seconds = 0.0 if is_present else absent_seconds + CHECK_SECONDS
            if absent_seconds <= ABSENCE_SECONDS:
                continue
            try:
                fields = f"spec.nodeName={self._node},spec.driver={name}"
                await self._client.delete_collection(RESOURCESLICES, fields=fields)
                if not self._list_plugins(name):
                    self._save_names(self._known.names - {name})
            except (StatusError, TransportError, OSError) as failure:
                SLICE_REMOVAL.report_failure(failure, subject=name)
            else:
                SLICE_REMOVAL.report_success(subject=name)
                absent_seconds = 0.0
