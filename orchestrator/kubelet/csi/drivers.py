"""Finds the CSI drivers of a node by the sockets that they put into ``plugins_registry``, as Kubernetes does.

Nothing runs until a pod or an earlier start has created that directory. DRA drivers register there too.
"""

import asyncio
import math
import os
import stat
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any

from actors import Clock
from actors.log import Log
from actors.patterns.tasks import BackgroundTasks
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.errors import TransportError
from orchestrator.health import BackgroundWork
from orchestrator.kubelet.csi.csi_node import CsiNodeWriter
from orchestrator.kubelet.csi.driver import QUICK_CALL_SECONDS, CsiDriver, GrpcSocket
from orchestrator.kubelet.csi.root import KubeletRoot
from orchestrator.kubelet.devices.connection import CHECK_SECONDS
from orchestrator.kubelet.runtime.errors import RuntimeFailure

if TYPE_CHECKING:
    from orchestrator.kubelet.csi import api_pb2
    from orchestrator.kubelet.dra.drivers import DraDriverRegistry

SCAN_SECONDS = 1.0
LIMIT_CHECK_SECONDS = 60
"""The longest time until a change of a driver's ``nodeAllocatableUpdatePeriodSeconds`` is noticed."""
PLUGIN_TYPE, DRA_PLUGIN_TYPE = "CSIPlugin", "DRAPlugin"
REGISTRATION_SERVICE = "/pluginregistration.Registration"

REGISTRATION = BackgroundWork(
    "csi-registration",
    "a CSI or DRA driver cannot register",
    "check the pods of the driver and their logs, or delete the socket of a driver that was removed",
    expiry_seconds=60,
)

DRIVER_CALLS = BackgroundWork(
    "csi-driver",
    "a CSI driver does not answer, so its volumes cannot be mounted",
    "check the pods of the CSI driver and their logs, or delete the socket of a driver that was removed",
    expiry_seconds=90,
)

CSI_NODE_UPDATE = BackgroundWork(
    "csi-node",
    "the CSINode object of a node is out of date",
    "check the pods of the CSI driver and their logs",
    expiry_seconds=3 * LIMIT_CHECK_SECONDS,
)

log = Log(name="orchestrator.kubelet")

SocketIdentity = tuple[int, int]
"""The inode and change time of a socket. They reveal that a restarted driver has replaced the socket at a path."""


class CsiDriverRegistry:
    """The registered CSI drivers of one node."""

    def __init__(
        self, root: KubeletRoot, node_writer: CsiNodeWriter, clock: Clock, dra: DraDriverRegistry | None = None
    ) -> None:
        self._dra = dra
        self._root = root
        self._node_writer = node_writer
        self._clock = clock
        self._drivers: dict[str, CsiDriver] = {}
        self._sockets: dict[Path, tuple[SocketIdentity, str]] = {}
        """The registered sockets, with the names of their CSI drivers. A DRA driver has no name here."""
        self._tasks = BackgroundTasks()
        self._is_open = False
        self._registering: set[Path] = set()
        self._departed: set[str] = set()
        """The drivers that are gone and still in the CSINode."""
        self._limit_checks: dict[str, float] = {}
        """For each driver, the time at which its update period is read next."""
        self._limit_updates: dict[str, float] = {}
        """For each driver, the time at which its volume limit was read last."""

    def is_registered(self, name: str) -> bool:
        return name in self._drivers

    def get(self, name: str) -> CsiDriver:
        """Return the driver of this name. Raises ``RuntimeFailure`` if it is not registered."""
        if name not in self._drivers:
            raise RuntimeFailure("FailedMount", f"driver name {name} not found in the list of registered CSI drivers")
        return self._drivers[name]

    def open(self) -> None:
        """Begin to look for drivers, if there is a directory for them."""
        if not self._is_open and (self._root.real / "plugins_registry").is_dir():
            self._is_open = True
            self._tasks.start(self._scan_periodically(), "CSI drivers")
            self._tasks.start(self._check_periodically(), "CSI driver checks")

    async def close(self) -> None:
        await self._tasks.close()
        for driver in self._drivers.values():
            driver.close()
        self._drivers, self._sockets, self._registering, self._is_open = {}, {}, set(), False

    async def _scan_periodically(self) -> None:
        while True:
            await self.scan()
            await self.refresh_volume_limits(self._clock.monotonic())
            await self._clock.sleep(SCAN_SECONDS)

    async def _check_periodically(self) -> None:
        while True:
            await self._clock.sleep(CHECK_SECONDS)
            await asyncio.gather(*map(self._check_driver, list(self._drivers.values())))

    async def _check_driver(self, driver: CsiDriver) -> None:
        if (problem := await driver.check_connection()) and self._drivers.get(driver.name) is driver:
            DRIVER_CALLS.report_failure(problem, subject=driver.name)
        else:
            DRIVER_CALLS.report_success(subject=driver.name)

    async def scan(self) -> None:
        """Register new sockets in the background, and forget the drivers whose socket is gone."""
        sockets = await asyncio.to_thread(_find_sockets, self._root.real / "plugins_registry")
        for path, (identity, name) in list(self._sockets.items()):
            if sockets.get(path) != identity:
                del self._sockets[path]
                if not name and self._dra is not None:
                    self._dra.unregister(path)
                elif all(name != other for _, other in self._sockets.values()):
                    self._unregister_driver(name)
        for name in sorted(self._departed):
            await self._remove_from_csi_node(name)
        for path, identity in sockets.items():
            if path not in self._sockets and path not in self._registering:
                self._registering.add(path)
                self._tasks.start(self._try_register(path, identity), f"CSI driver {path.name}")

    async def refresh_volume_limits(self, now: float) -> None:
        """Ask the drivers whose update period has passed how many volumes they can attach."""
        for name, driver in list(self._drivers.items()):
            if now < self._limit_checks.get(name, now):
                continue
            self._limit_checks[name] = now + LIMIT_CHECK_SECONDS
            try:
                await self._refresh_volume_limit(name, driver, now)
            except (RuntimeFailure, StatusError, TransportError) as failure:
                log.warning("the volume limit of a CSI driver was not refreshed", driver=name, reason=str(failure))
                CSI_NODE_UPDATE.report_failure(failure, subject=name)
            else:
                CSI_NODE_UPDATE.report_success(subject=name)

    async def refresh_volume_limit_now(self, name: str) -> None:
        self._limit_checks[name] = self._limit_updates[name] = -math.inf
        await self.refresh_volume_limits(self._clock.monotonic())

    async def _refresh_volume_limit(self, name: str, driver: CsiDriver, now: float) -> None:
        from orchestrator.kubelet.csi import api_pb2 as api

        period = await self._node_writer.fetch_limit_update_seconds(name)
        if not period:
            return
        if name not in self._limit_updates or now >= self._limit_updates[name] + period:
            node_info = await driver.call_node_service("NodeGetInfo", api.Empty(), api.NodeInfo, QUICK_CALL_SECONDS)
            await self._node_writer.set_volume_limit(name, node_info.max_volumes_per_node)
            self._limit_updates[name] = now
        self._limit_checks[name] = min(self._limit_checks[name], self._limit_updates[name] + period)

    async def _try_register(self, path: Path, identity: SocketIdentity) -> None:
        """Register the plugin behind a socket. The next scan tries a failed one again."""
        try:
            self._sockets[path] = (identity, await self._register_plugin(path))
            REGISTRATION.report_success(subject=str(path))
        except (RuntimeFailure, StatusError, TransportError, OSError) as failure:
            if self._dra is not None:
                self._dra.unregister(path)
            log.warning("a plugin could not register", socket=path.name, reason=str(failure))
            REGISTRATION.report_failure(failure, subject=str(path))
            await self._clock.sleep(SCAN_SECONDS)
        finally:
            self._registering.discard(path)

    async def _register_plugin(self, path: Path) -> str:
        from orchestrator.kubelet.csi import api_pb2 as api

        socket = GrpcSocket(path)
        try:
            info = await socket.call(f"{REGISTRATION_SERVICE}/GetInfo", api.Empty(), api.PluginInfo, QUICK_CALL_SECONDS)
            endpoint = (self._root.real_path(info.endpoint) or Path(info.endpoint)) if info.endpoint else path
            error = ""
            try:
                if info.type == DRA_PLUGIN_TYPE and self._dra is not None:
                    self._dra.register(path, info.name, endpoint, info.supported_versions)
                elif not (error := validate_plugin_info(info)):
                    await self._install_driver(info, endpoint)
            except RuntimeFailure as failure:
                error = failure.message
            status = api.RegistrationStatus(plugin_registered=not error, error=error)
            await socket.call(f"{REGISTRATION_SERVICE}/NotifyRegistrationStatus", status, api.Empty, QUICK_CALL_SECONDS)
        finally:
            socket.close()
        if error:
            raise RuntimeFailure("FailedRegistration", error)
        log.info("a driver registered", driver=info.name, type=info.type)
        return str(info.name) if info.type == PLUGIN_TYPE else ""

    async def _install_driver(self, info: api_pb2.PluginInfo, endpoint: Path) -> None:
        from orchestrator.kubelet.csi import api_pb2 as api

        socket = GrpcSocket(endpoint)
        try:
            reply: Any = await CsiDriver(info.name, socket).call_node_service(
                "NodeGetCapabilities", api.Empty(), api.Capabilities, QUICK_CALL_SECONDS
            )
            driver = CsiDriver(info.name, socket, [capability.rpc.type for capability in reply.capabilities])
            node_info = await driver.call_node_service("NodeGetInfo", api.Empty(), api.NodeInfo, QUICK_CALL_SECONDS)
            self._departed.discard(info.name)
            topology = dict(node_info.accessible_topology.segments)
            await self._node_writer.add_driver(info.name, node_info.node_id, topology, node_info.max_volumes_per_node)
        except BaseException:
            socket.close()
            raise
        former = self._drivers.pop(info.name, None)
        if former is not None:
            former.close()
        self._drivers[info.name] = driver
        DRIVER_CALLS.report_success(subject=info.name)

    def _unregister_driver(self, name: str) -> None:
        log.info("a CSI driver is gone", driver=name)
        driver = self._drivers.pop(name, None)
        if driver is not None:
            driver.close()
        self._departed.add(name)
        DRIVER_CALLS.report_success(subject=name)

    async def _remove_from_csi_node(self, name: str) -> None:
        try:
            await self._node_writer.remove_driver(name)
        except (StatusError, TransportError) as failure:
            log.warning("a CSI driver remains in CSINode", driver=name, reason=str(failure))
            CSI_NODE_UPDATE.report_failure(failure, subject=name, remedy="check that the API server is reachable")
        else:
            self._departed.discard(name)
            CSI_NODE_UPDATE.report_success(subject=name)


def _find_sockets(folder: Path) -> dict[Path, SocketIdentity]:
    """The sockets below ``folder``. Drivers may remove their sockets and directories at any time."""
    identities = {}
    for directory, _, names in os.walk(folder):
        for path in (Path(directory, name) for name in names if not name.startswith(".")):
            with suppress(OSError):
                status = path.stat()
                if stat.S_ISSOCK(status.st_mode):
                    identities[path] = (status.st_ino, status.st_ctime_ns)
    return identities


def validate_plugin_info(info: Any) -> str:
    """Why a plugin may not register; "" if it may."""
    if info.type != PLUGIN_TYPE:
        return f"expected a plugin of type {PLUGIN_TYPE} or {DRA_PLUGIN_TYPE}, found {info.type!r}"
    if not info.name:
        return "expected the name of a CSI driver, found none"
    if not any(version.removeprefix("v").partition(".")[0] == "1" for version in info.supported_versions):
        return f"expected a driver of CSI 1, found the versions {list(info.supported_versions)}"
    return ""
