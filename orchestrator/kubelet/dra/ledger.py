"""The ResourceClaims that drivers may have prepared on a node, and the pods that use them. Pure."""

import msgspec


class PreparedDevice(msgspec.Struct, frozen=True):
    driver: str
    pool: str
    name: str
    requests: tuple[str, ...]
    """Empty if the device belongs to all requests of its claim."""
    cdi_devices: tuple[str, ...]

    @property
    def resource_id(self) -> str:
        return self.cdi_devices[0] if self.cdi_devices else f"{self.driver}/{self.pool}/{self.name}"


class ClaimUse(msgspec.Struct, frozen=True):
    """A container uses the devices of one request of a claim, or all devices if ``request`` is empty."""

    container: str
    request: str
    status_name: str = ""
    """The name in ``allocatedResourcesStatus``. Extended resources are not listed there."""


class ClaimRecord(msgspec.Struct):
    namespace: str
    name: str
    uid: str
    drivers: dict[str, list[str]]
    """For each gRPC method, the drivers that need the call."""
    devices: list[PreparedDevice] = []
    pods: dict[str, list[ClaimUse]] = {}

    @property
    def key(self) -> str:
        return f"{self.namespace}/{self.name}"

    def select_devices(self, request: str) -> list[PreparedDevice]:
        return [device for device in self.devices if not (request and device.requests) or request in device.requests]


class ClaimLedger(msgspec.Struct):
    """A claim is added before its drivers prepare it, and removed after they have unprepared it."""

    claims: dict[str, ClaimRecord] = {}

    def list_claims(self, pod_uid: str) -> list[ClaimRecord]:
        return [claim for claim in self.claims.values() if pod_uid in claim.pods]

    def list_uses(self, pod_uid: str, container: str) -> list[tuple[ClaimUse, list[PreparedDevice]]]:
        return [
            (use, claim.select_devices(use.request))
            for claim in self.list_claims(pod_uid)
            for use in claim.pods[pod_uid]
            if use.container == container
        ]
