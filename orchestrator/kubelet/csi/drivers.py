"""Finds the CSI drivers of a node by the sockets that they put into ``plugins_registry``, as Kubernetes does.

Nothing runs until a pod or an earlier start has created that directory.
"""

from __future__ import annotations

import asyncio
from pathlib import Path
from typing import TYPE_CHECKING, Any

from actors import Clock
from actors.log import Log
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.errors import TransportError
from orchestrator.kubelet.csi.driver import ANSWER_SECONDS, Driver, Socket
from orchestrator.kubelet.csi.node_record import NodeRecord
from orchestrator.kubelet.csi.root import KubeletRoot
from orchestrator.kubelet.runtime.errors import RuntimeFailure

if TYPE_CHECKING:
    from orchestrator.kubelet.csi import api_pb2

SCAN_SECONDS = 1.0
KIND = "CSIPlugin"
REGISTRATION = "/pluginregistration.Registration"

log = Log(name="orchestrator.kubelet")

Identity = tuple[int, int]
"""The inode and change time of a socket. They reveal that a restarted driver has replaced the socket at a path."""


class Drivers:
    """One per node."""

    def __init__(self, root: KubeletRoot, record: NodeRecord, clock: Clock) -> None:
        self._root = root
        self._record = record
        self._clock = clock
        self._drivers: dict[str, Driver] = {}
        self._sockets: dict[Path, tuple[Identity, str]] = {}
        """The registered sockets, with the names of their drivers."""
        self._watch: asyncio.Task[None] | None = None
        self._joining: dict[Path, asyncio.Task[None]] = {}

    def get(self, name: str) -> Driver:
        """Raises ``RuntimeFailure`` if the driver is not registered."""
        if name not in self._drivers:
            raise RuntimeFailure("FailedMount", f"driver name {name} not found in the list of registered CSI drivers")
        return self._drivers[name]

    def open(self) -> None:
        """Begin to look for drivers, if there is a directory for them."""
        if self._watch is None and (self._root.real / "plugins_registry").is_dir():
            self._watch = asyncio.create_task(self._follow(), name="CSI drivers")

    async def close(self) -> None:
        tasks = [*self._joining.values(), *([self._watch] if self._watch is not None else [])]
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
        for driver in self._drivers.values():
            driver.close()
        self._drivers, self._sockets, self._joining, self._watch = {}, {}, {}, None

    async def _follow(self) -> None:
        while True:
            await self.scan()
            await self._clock.sleep(SCAN_SECONDS)

    async def scan(self) -> None:
        """Register new sockets in the background, and forget the drivers whose socket is gone."""
        found = await asyncio.to_thread(_sockets, self._root.real / "plugins_registry")
        for path, (identity, name) in list(self._sockets.items()):
            if found.get(path) != identity:
                del self._sockets[path]
                if all(name != other for _, other in self._sockets.values()):
                    await self._leave(name)
        for path, identity in found.items():
            if path not in self._sockets and path not in self._joining:
                self._joining[path] = asyncio.create_task(self._join(path, identity), name=f"CSI driver {path.name}")

    async def _join(self, path: Path, identity: Identity) -> None:
        """Register the plugin behind a socket. The next scan tries a failed one again."""
        try:
            name = await self._register(path)
            if name:
                self._sockets[path] = (identity, name)
        except (RuntimeFailure, StatusError, TransportError, OSError) as failure:
            log.warning("a plugin could not register", socket=path.name, reason=str(failure))
            await self._clock.sleep(SCAN_SECONDS)
        finally:
            del self._joining[path]

    async def _register(self, path: Path) -> str:
        from orchestrator.kubelet.csi import api_pb2 as api

        socket = Socket(path)
        try:
            info = await socket.call(f"{REGISTRATION}/GetInfo", api.Empty(), api.PluginInfo, ANSWER_SECONDS)
            problem = refusal(info)
            if not problem:
                try:
                    await self._install(info, path)
                except RuntimeFailure as failure:
                    problem = failure.message
            status = api.RegistrationStatus(plugin_registered=not problem, error=problem)
            await socket.call(f"{REGISTRATION}/NotifyRegistrationStatus", status, api.Empty, ANSWER_SECONDS)
        finally:
            socket.close()
        if problem:
            raise RuntimeFailure("FailedRegistration", problem)
        log.info("a CSI driver registered", driver=info.name)
        return str(info.name)

    async def _install(self, info: api_pb2.PluginInfo, path: Path) -> None:
        from orchestrator.kubelet.csi import api_pb2 as api

        endpoint = info.endpoint and (self._root.real_path(info.endpoint) or Path(info.endpoint))
        socket = Socket(endpoint or path)
        try:
            held: Any = await Driver(info.name, socket).node(
                "NodeGetCapabilities", api.Empty(), api.Capabilities, ANSWER_SECONDS
            )
            driver = Driver(info.name, socket, [one.rpc.type for one in held.capabilities])
            about = await driver.node("NodeGetInfo", api.Empty(), api.NodeInfo, ANSWER_SECONDS)
            topology = dict(about.accessible_topology.segments)
            await self._record.add(info.name, about.node_id, topology, about.max_volumes_per_node)
        except BaseException:
            socket.close()
            raise
        former = self._drivers.pop(info.name, None)
        if former is not None:
            former.close()
        self._drivers[info.name] = driver

    async def _leave(self, name: str) -> None:
        log.info("a CSI driver is gone", driver=name)
        driver = self._drivers.pop(name, None)
        if driver is not None:
            driver.close()
        try:
            await self._record.remove(name)
        except (StatusError, TransportError) as failure:
            log.warning("a CSI driver remains in CSINode", driver=name, reason=str(failure))


def _sockets(folder: Path) -> dict[Path, Identity]:
    found = {}
    for path in folder.rglob("*"):
        if path.is_socket() and not path.name.startswith("."):
            stat = path.stat()
            found[path] = (stat.st_ino, stat.st_ctime_ns)
    return found


def refusal(info: Any) -> str:
    """Why a plugin may not register; "" if it may."""
    if info.type != KIND:
        return f"expected a plugin of type {KIND}, found {info.type!r}"
    if not info.name:
        return "expected the name of a CSI driver, found none"
    if not any(version.removeprefix("v").partition(".")[0] == "1" for version in info.supported_versions):
        return f"expected a driver of CSI 1, found the versions {list(info.supported_versions)}"
    return ""
