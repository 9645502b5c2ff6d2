"""The interface that executes a proxy's plans, and a simulated implementation."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Protocol

from orchestrator.proxy.plan import Plan
from orchestrator.proxy.portals import Front, Portal


@dataclass(frozen=True, slots=True)
class Failure:
    """A portal (an address and port of a Service) that could not be opened. Other portals are not affected."""

    portal: Portal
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
    async def apply(self, plan: Plan) -> list[Failure]:
        """Execute the plan. Portals that failed are missing from ``observed``."""
        ...

    def observed(self) -> dict[Front, Portal]: ...

    async def close(self) -> None: ...

    def statistics(self) -> DataplaneStatistics: ...


class SimulatedDataplane:
    """Records what it would serve without listening. ``taken``: addresses and ports that fail to open, and why."""

    def __init__(self) -> None:
        self.portals: dict[Front, Portal] = {}
        self.taken: dict[Front, str | OSError] = {}

    async def apply(self, plan: Plan) -> list[Failure]:
        failures: list[Failure] = []
        for front in plan.close:
            del self.portals[front]
        for portal in plan.open:
            if portal.front in self.taken:
                why = self.taken[portal.front]
                failures.append(Failure(portal, str(why), getattr(why, "errno", 0)))
            else:
                self.portals[portal.front] = portal
        for portal in plan.update:
            self.portals[portal.front] = portal
        return failures

    def observed(self) -> dict[Front, Portal]:
        return dict(self.portals)

    async def close(self) -> None:
        self.portals.clear()

    def statistics(self) -> DataplaneStatistics:
        return DataplaneStatistics(len(self.portals), 0, 0, 0)
