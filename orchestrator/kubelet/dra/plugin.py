"""One running instance of a DRA driver: its calls, its connection and the health of its devices."""

from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

from actors import Clock
from orchestrator.apimachinery.encoded import Object
from orchestrator.kubelet.csi.driver import GrpcSocket
from orchestrator.kubelet.dra.ledger import ClaimRecord
from orchestrator.kubelet.dra.references import PREPARE
from orchestrator.kubelet.grpc_calls import grpc_errors, guard_grpc_call
from orchestrator.kubelet.runtime.errors import RuntimeFailure

SERVICES = ("v1.DRAPlugin", "v1beta1.DRAPlugin")
HEALTH_SERVICES = ("v1.DRAResourceHealth", "v1alpha1.DRAResourceHealth")
HEALTH_NAMES = {1: "Healthy", 2: "Unhealthy"}
CHECK_SECONDS = 5.0
"""The interval at which the connection is checked, and a health stream that has ended is opened again."""

# The limits of Kubernetes' kubelet.
REQUEST_SECONDS = 45.0
DEFAULT_HEALTH_SECONDS = 30
MAX_DEVICES = 16384
MAX_MESSAGE_BYTES = 1024


class DraPlugin:
    def __init__(
        self, name: str, endpoint: Path, services: Sequence[str], clock: Clock, on_health_change: Callable[[], None]
    ) -> None:
        """Raises ``RuntimeFailure`` for unknown services, and ``OSError`` if the endpoint's directory is missing."""
        self._service = next((service for service in SERVICES if service in services), "")
        if not name or not self._service:
            text = (
                f"expected a DRA driver with a name and {' or '.join(SERVICES)}, found {name!r} with {list(services)}"
            )
            raise RuntimeFailure("FailedRegistration", text)
        self._health_service = next((service for service in HEALTH_SERVICES if service in services), "")
        self.name = name
        self.is_connected = True
        self.health: dict[tuple[str, str], Object] = {}
        """By pool and device, the fields of a ``ResourceHealth``."""
        self._health_deadlines: dict[tuple[str, str], float] = {}
        self._clock = clock
        self._on_health_change = on_health_change
        self._socket = GrpcSocket(endpoint)

    def close(self) -> None:
        self._socket.close()

    async def call(self, method: str, claims: Sequence[ClaimRecord]) -> Any:
        """Prepare or unprepare claims. Returns the results by UID, or raises ``RuntimeFailure`` if a claim fails."""
        from orchestrator.kubelet.dra import api_pb2 as api

        request = api.ClaimsRequest(
            claims=[api.Claim(namespace=claim.namespace, uid=claim.uid, name=claim.name) for claim in claims]
        )
        path = f"/k8s.io.kubelet.pkg.apis.dra.{self._service}/{method}"
        reply = api.PrepareResponse if method == PREPARE else api.UnprepareResponse
        results = (await self._socket.call(path, request, reply, REQUEST_SECONDS)).claims
        for claim in claims:
            if error := results[claim.uid].error if claim.uid in results else "the driver skipped the claim":
                raise RuntimeFailure("ClaimFailed", f"{method} failed for ResourceClaim {claim.name}: {error}")
        return results

    async def check_periodically(self) -> None:
        while True:
            await self._clock.sleep(CHECK_SECONDS)
            # DRA has no method without effect. A driver that lacks this method still answers, with an error.
            self.is_connected = not await self._socket.check("/grpc.health.v1.Health/Check", "dra")
            self._record_health(())

    async def watch_health(self) -> None:
        from grpclib.client import UnaryStreamMethod
        from grpclib.const import Status

        from orchestrator.kubelet.dra import api_pb2 as api

        path = f"/{self._health_service}/NodeWatchResources"
        method = UnaryStreamMethod(self._socket.channel, path, api.Empty, api.HealthReport)
        while self._health_service:
            try:
                with guard_grpc_call():
                    async with method.open() as stream:
                        await stream.send_message(api.Empty(), end=True)
                        async for report in stream:
                            self._record_health(report.devices)
            except grpc_errors() as failure:
                if getattr(failure, "status", None) is Status.UNIMPLEMENTED:
                    return
            self._health_deadlines.clear()
            self._record_health(())
            await self._clock.sleep(CHECK_SECONDS)

    def _record_health(self, reports: Sequence[Any]) -> None:
        """Add the reports, and forget the earlier reports that have expired."""
        now, before = self._clock.monotonic(), self.health
        self._health_deadlines = {key: deadline for key, deadline in self._health_deadlines.items() if now < deadline}
        self.health = {key: before[key] for key in self._health_deadlines}
        for report in reports:
            key = report.device.pool_name, report.device.device_name
            if key in self.health or len(self.health) < MAX_DEVICES:
                self.health[key] = _describe_health(report)
                seconds = report.health_check_timeout_seconds
                self._health_deadlines[key] = now + (seconds if seconds > 0 else DEFAULT_HEALTH_SECONDS)
        if self.health != before:
            self._on_health_change()


def _describe_health(report: Any) -> Object:
    message = report.message
    if len(encoded := message.encode()) > MAX_MESSAGE_BYTES:
        message = encoded[: MAX_MESSAGE_BYTES - 3].decode(errors="ignore") + "..."
    return {"health": HEALTH_NAMES.get(report.health, "Unknown"), **({"message": message} if message else {})}
