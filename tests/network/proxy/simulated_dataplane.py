"""A dataplane for tests of the proxy."""

from orchestrator.network.proxy.dataplane import DataplaneStatistics, ListenFailure
from orchestrator.network.proxy.plan import DataplanePlan
from orchestrator.network.proxy.service_ports import Frontend, ServicePort


class SimulatedDataplane:
    """Records what it would serve without listening. ``unavailable``: addresses and ports that fail to open, and
    why."""

    def __init__(self) -> None:
        self.service_ports: dict[Frontend, ServicePort] = {}
        self.unavailable: dict[Frontend, str | OSError] = {}

    async def apply(self, plan: DataplanePlan) -> list[ListenFailure]:
        failures: list[ListenFailure] = []
        for frontend in plan.close:
            del self.service_ports[frontend]
        for service_port in plan.open:
            if service_port.frontend in self.unavailable:
                error = self.unavailable[service_port.frontend]
                failures.append(ListenFailure(service_port, str(error), getattr(error, "errno", 0)))
            else:
                self.service_ports[service_port.frontend] = service_port
        for service_port in plan.update:
            self.service_ports[service_port.frontend] = service_port
        return failures

    def list_open_ports(self) -> dict[Frontend, ServicePort]:
        return dict(self.service_ports)

    async def close(self) -> None:
        self.service_ports.clear()

    def get_statistics(self) -> DataplaneStatistics:
        return DataplaneStatistics(len(self.service_ports), 0, 0, 0)
