"""Loads the rules of ``translation`` into the kernel."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping, Sequence

from actors.log import Log
from orchestrator.proxy.nftables.bridges import Bridges
from orchestrator.proxy.nftables.flows import end_flows
from orchestrator.proxy.nftables.kernel import Table
from orchestrator.proxy.portals import Endpoint, Front, Portal
from orchestrator.proxy.translation import translation

log = Log(name="orchestrator.proxy")

End = Callable[[Iterable[tuple[Front, Endpoint]]], Awaitable[None]]


class PodTranslator:
    def __init__(self, table: Table, bridges: Bridges, end: End = end_flows) -> None:
        self._table = table
        self._bridges = bridges
        self._end = end
        self._flows: set[tuple[Front, Endpoint]] = set()
        """The endpoints of all UDP portals."""

    async def put(self, portals: Sequence[Portal], pods: Mapping[str, Collection[str]]) -> None:
        """Install DNAT rules for exactly these portals (Service addresses and ports).

        ``pods``: the addresses of each node's pods, for ``Portal.near``.

        Raises ``RulesError``; pods must then use the userspace listeners.
        """
        # Replies from a pod on the same bridge must pass the rules too, or they arrive with the wrong source address.
        # Other endpoints may be behind a bridge of the user, which stays as it is.
        self._bridges.expose(one.address for portal in portals for one in portal.endpoints if one.pod)
        await self._table.put(translation(portals, pods))
        flows = {(one.front, endpoint) for one in portals if one.front.protocol == "UDP" for endpoint in one.endpoints}
        lost, self._flows = self._flows - flows, flows
        if lost:
            try:
                await self._end(sorted(lost))
            except OSError as error:
                log.warning("clients may go on sending to endpoints that are gone", reason=str(error))
