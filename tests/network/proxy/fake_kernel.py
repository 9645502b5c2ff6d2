"""Stand-ins for the kernel's packet filter."""

from collections.abc import Iterable

from orchestrator.network.proxy.errors import RulesError
from orchestrator.network.proxy.nftables.bridges import BridgeNetfilter
from orchestrator.network.proxy.nftables.worker import DRY_RUN
from tests.network.proxy.nftables.loading import FakeKernel

MACHINE = "192.0.2.1"


class FakeBridgeNetfilter(BridgeNetfilter):
    """Bridges of a kernel without ``br_netfilter`` if ``problem`` is set."""

    problem = ""
    exposed: tuple[str, ...] = ()

    def enable_for_pods(self, pods: Iterable[str]) -> list[str]:
        if self.problem:
            raise RulesError(self.problem)
        self.exposed = tuple(pods)
        return []


class UnreliableKernel(FakeKernel):
    is_broken = False

    async def execute(self, commands):
        if self.is_broken:
            raise RulesError("broken")
        if not commands.startswith(DRY_RUN):
            self.load(commands)
