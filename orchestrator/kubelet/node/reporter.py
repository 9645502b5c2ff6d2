"""Writes the node's own objects to the API server: registration, lease, status. All steps are idempotent."""

import asyncio
from contextlib import suppress
from sys import intern
from typing import TYPE_CHECKING, Any

import msgspec

from actors import Clock
from actors.log import Log
from orchestrator.apimachinery.encoded import encode_part
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.status_error import is_admission_refusal
from orchestrator.client import requests
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import LEASES, NODES
from orchestrator.client.protocol import ResponseDetail
from orchestrator.health import BackgroundWork
from orchestrator.kubelet.node.objects import (
    HEARTBEAT_SECONDS,
    LEASE_NAMESPACE,
    SHUTTING_DOWN,
    NodeConfig,
    build_lease,
    build_node,
    build_node_status,
    build_status_patch,
    lease_renewal_patch,
)
from orchestrator.kubelet.node.status_digest import compute_status_digest
from orchestrator.kubelet.node.watchdog import RuntimeWatchdog
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import MachineInfo, Runtime

if TYPE_CHECKING:
    from orchestrator.kubelet.devices.plugins import DevicePlugins

REGISTRATION = BackgroundWork(
    "node-registration",
    "a node cannot register",
    "check that the API server is reachable, and that no admission policy or webhook refuses the write",
)

LEASE_RENEWAL = BackgroundWork(
    "node-lease",
    "a node cannot renew its Lease",
    "check that the API server is reachable, and that no admission policy or webhook refuses the write",
)

STATUS_WRITING = BackgroundWork(
    "node-status",
    "a node cannot write its status",
    "check that the API server is reachable, and that no admission policy or webhook refuses the write",
)

METADATA_WRITING = BackgroundWork(
    "node-metadata",
    "a node cannot set its labels or annotations",
    "check that no admission policy or webhook refuses the write",
)

log = Log(name="orchestrator.kubelet")

STATUS_ATTEMPTS = 5
"""How often a status is written in a row while it conflicts. The next heartbeat tries again."""
SILENCE_SECONDS = 2 * HEARTBEAT_SECONDS
"""After this long without a successful heartbeat the control plane may consider the node lost, so the next heartbeat
also writes the status."""
MACHINE_SECONDS = 2.0
"""How long a status waits for the runtime to describe its machine. The previous description is then used."""


class NodeReporter:
    """Maintains the Node and its Lease, as a part of the kubelet's actor. Failures are retried with the next
    heartbeat."""

    __slots__ = (
        *(
            "_client",
            "_clock",
            "_has_status_failed",
            "_machine",
            "_missing_metadata",
            "has_lease",
            "_reported_runtime_error",
            "_renewed_at",
            "_runtime",
            "_reported_device_version",
            "_had_outage",
            "_status_digest",
            "may_have_changed",
        ),
        *("_reported_pressure", "config", "devices", "pressure", "shutting_down", "silent", "uid", "watchdog"),
    )

    def __init__(self, client: Client, config: NodeConfig, runtime: Runtime, clock: Clock) -> None:
        self._client = client
        self.config = config
        self._runtime = runtime
        self._clock = clock
        self._machine: MachineInfo | None = None
        self.watchdog: RuntimeWatchdog | None = None
        self.has_lease = False
        self._reported_runtime_error = ""
        # The runtime's problem as last written to the node's status.
        self._renewed_at = clock.monotonic()
        self._had_outage = False
        # Whether a heartbeat got no reply since the last one that succeeded.
        self.silent = False
        """Whether the last heartbeat got no reply from the API server."""
        self.devices: DevicePlugins | None = None
        self.pressure: frozenset[str] = frozenset()
        """The pressure conditions, such as MemoryPressure, that are currently true."""
        self._reported_pressure = self.pressure
        # The pressure conditions that were last written to the node's status.
        self.shutting_down = False
        self._has_status_failed = False
        self._missing_metadata: dict[str, Any] | None = None
        self._reported_device_version = 0
        # The version of the devices in the node's status.
        self._status_digest = 0
        # The digest of the stored status after the last write.
        self.may_have_changed = runtime.does_io
        """Whether ``correct_status`` follows the next heartbeat. With I/O, it does unless a call is under way."""
        self.uid = ""
        """The uid of the Node object; empty until the node is registered."""

    async def register(self) -> None:
        """Create the Node, or update the labels and status of an existing Node. Raises the client's errors.

        The heartbeats repeat an update that has failed, because a pod of this node may serve a webhook for Nodes.
        """
        try:
            await self._write_node()
        except (StatusError, TransportError, RuntimeFailure) as failure:
            REGISTRATION.report_failure(failure, subject=self.config.name)
            raise
        REGISTRATION.report_success(subject=self.config.name)

    async def _read_machine(self) -> MachineInfo:
        if self._machine is None or not self._runtime.does_io:
            self._machine = await self._runtime.machine()
        else:
            with suppress(TimeoutError, RuntimeFailure):
                async with asyncio.timeout(MACHINE_SECONDS):
                    self._machine = await self._runtime.machine()
        return self._machine

    def _get_runtime_problem(self) -> str:
        return self._runtime.problem or ("" if self.watchdog is None else self.watchdog.problem)

    async def _write_node(self) -> None:
        machine = await self._read_machine()
        node = build_node(self.config, machine, self._clock.time())
        stored, is_new = await self._find_or_create_node(node)
        self.uid = intern(stored["metadata"]["uid"])
        self._status_digest = _compute_node_digest(stored)
        if not is_new:
            self._missing_metadata = self._find_missing_metadata(stored["metadata"], node["metadata"]["labels"])
        if not is_new or not (stored.get("status") or {}).get("conditions"):
            await self.report_status(stored)

    async def _find_or_create_node(self, node: dict[str, Any]) -> tuple[dict[str, Any], bool]:
        """The stored Node, and whether it is new. A refusal by admission does not tell whether the Node exists."""
        if not self.config.adopted:
            try:
                return await self._client.create(NODES, node), True
            except StatusError, TransportError:  # A webhook may take longer than the request.
                with suppress(StatusError):
                    return await self._client.get(NODES, self.config.name), False
                raise
        return await self._client.get(NODES, self.config.name), False

    def _find_missing_metadata(self, metadata: dict[str, Any], labels: dict[str, str]) -> dict[str, Any] | None:
        """The labels and annotations to set, if there are any. An adopted Node keeps its existing values."""
        changes: dict[str, dict[str, str]] = {}
        for field, wanted in (("labels", labels), ("annotations", self.config.annotations)):
            present = metadata.get(field) or {}
            for key, value in wanted.items():
                if present.get(key) != value and not (self.config.adopted and key in present):
                    changes.setdefault(field, {})[key] = value
        return changes or None

    async def _write_missing_metadata(self) -> None:
        try:
            await self._client.patch(NODES, self.config.name, document={"metadata": self._missing_metadata})
        except StatusError as error:
            METADATA_WRITING.report_failure(error, subject=self.config.name)
        else:
            self._missing_metadata = None
            METADATA_WRITING.report_success(subject=self.config.name)

    async def _write_status(self, node: dict[str, Any], attempts: int = STATUS_ATTEMPTS) -> None:
        """The patch replaces all conditions, so it applies only to the revision of ``node``."""
        before, precondition = node.get("status") or {}, {"resourceVersion": node["metadata"]["resourceVersion"]}
        machine = await self._read_machine()
        self._reported_runtime_error = self._get_runtime_problem()
        config = self.config
        if self.devices is not None:
            self._reported_device_version, (capacity, usable) = (
                self.devices.version,
                self.devices.capacity_and_allocatable(),
            )
            config = msgspec.structs.replace(config, capacity=config.capacity | capacity, usable=usable)
        not_ready_reason = (
            SHUTTING_DOWN
            if self.shutting_down
            else self._reported_runtime_error and f"container runtime is down: {self._reported_runtime_error}"
        )
        status = build_node_status(config, machine, before, self._clock.time(), not_ready_reason, self.pressure)
        self._reported_pressure = self.pressure
        patch = {"metadata": precondition, **build_status_patch(status, before)}
        try:
            stored = await self._client.patch(NODES, config.name, document=patch, subresource="status")
        except StatusError as error:
            if error.reason != "Conflict" or attempts == 1:
                raise
            await self._write_status(await self._client.get(NODES, config.name), attempts - 1)
            return
        self._status_digest = _compute_node_digest(stored)
        self._has_status_failed = False
        STATUS_WRITING.report_success(subject=self.config.name)

    async def heartbeat(self) -> bool:
        """Renew or create the lease. Write the status too after ``SILENCE_SECONDS`` without a lease, if the runtime
        broke down or recovered, or if the last write of the status failed.

        Returns True if the API server answers again after an outage."""
        try:
            if self.has_lease:
                await self._renew_lease()
            else:
                await self._create_lease()
        except (StatusError, TransportError) as failure:
            self.has_lease = False
            self.silent = isinstance(failure, TransportError)
            self._had_outage |= self.silent
            log.warning("heartbeat failed", node=self.config.name, reason=str(failure))
            LEASE_RENEWAL.report_failure(failure, subject=self.config.name)
            if is_admission_refusal(failure):  # The control plane also takes a status as a sign of life.
                await self.report_status()
            return False
        regained, self._had_outage, self.silent = self._had_outage, False, False
        now = self._clock.monotonic()
        silence, self._renewed_at = now - self._renewed_at, now
        changed = self._has_status_failed or bool(self._missing_metadata) or self.pressure != self._reported_pressure
        changed = changed or (self.devices is not None and self.devices.version != self._reported_device_version)
        if silence > SILENCE_SECONDS or self._get_runtime_problem() != self._reported_runtime_error or changed:
            await self.report_status()
        return regained

    async def correct_status(self) -> None:
        """Write the status if somebody else has changed it."""
        self.may_have_changed = False
        try:
            node = await self._client.get(NODES, self.config.name)
        except StatusError, TransportError:
            self.may_have_changed = True
            return
        if _compute_node_digest(node) != self._status_digest:
            await self.report_status(node)
        self.may_have_changed |= self._runtime.does_io

    def skip_pause(self, resumed_at: float) -> int:
        """Do not count a pause of the heartbeats as silence. Returns the number of heartbeats that were left out."""
        paused_seconds = max(0.0, resumed_at - self._renewed_at)
        self._renewed_at += paused_seconds
        return int(paused_seconds // HEARTBEAT_SECONDS)

    async def _renew_lease(self) -> None:
        change = lease_renewal_patch(self._clock.time())
        request = requests.patch(LEASES, self.config.name, LEASE_NAMESPACE, change, want=ResponseDetail.REVISION)
        await self._client.request(request)

    async def _create_lease(self) -> None:
        lease = build_lease(self.config.name, self.uid, self._clock.time())
        try:
            await self._client.create(LEASES, lease)
        except StatusError as error:
            if error.code != 409:
                raise
            await self._renew_lease()
        self.has_lease = True
        LEASE_RENEWAL.report_success(subject=self.config.name)

    async def report_status(self, node: dict[str, Any] | None = None) -> None:
        """Write the node's status, and the metadata that it still lacks. ``node`` is the Node, if it was just read."""
        try:
            node = node or await self._client.get(NODES, self.config.name)
            if self._missing_metadata:
                await self._write_missing_metadata()
            await self._write_status(node)
        except (StatusError, TransportError, RuntimeFailure) as failure:
            log.warning("node status was not written", node=self.config.name, reason=str(failure))
            if isinstance(failure, StatusError) and failure.code == 404:
                self.uid = ""
                self.has_lease = False
            self._has_status_failed = bool(self.uid)
            STATUS_WRITING.report_failure(failure, subject=self.config.name)


def _compute_node_digest(node: dict[str, Any]) -> int:
    return compute_status_digest(encode_part(node.get("status") or {}))
