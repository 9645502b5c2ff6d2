"""The interface that executes a proxy's plans."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Protocol

from orchestrator.network.proxy.plan import DataplanePlan
from orchestrator.network.proxy.service_ports import Frontend, ServicePort


@dataclass(frozen=True, slots=True)
class ListenFailure:
    """A service port that could not be opened. Other service ports are not affected."""

    service_port: ServicePort
    reason: str
    errno: int = 0


@dataclass(frozen=True, slots=True)
class DataplaneStatistics:
    portals: int
    connections: int
    """Open connections."""
    accepted: int
    refused: int
    """Connections refused because there was no endpoint or too many connections."""


class Dataplane(Protocol):
    async def apply(self, plan: DataplanePlan) -> list[ListenFailure]:
        """Execute the plan. Service ports that failed are missing from ``list_open_ports``."""
        ...

    def list_open_ports(self) -> Mapping[Frontend, ServicePort]: ...

    async def close(self) -> None: ...

    def get_statistics(self) -> DataplaneStatistics: ...
