"""Keeps the routes to other machines as the Node objects say."""

from collections.abc import Awaitable, Callable, Collection, Iterable

from actors import Actor, Exit, Tell
from orchestrator.client.informers import Informers
from orchestrator.client.kinds import NODES
from orchestrator.client.messages import Enqueue
from orchestrator.client.nodes.joining import POD_POOL
from orchestrator.client.view import View
from orchestrator.health import BackgroundWork
from orchestrator.network.routes.plan import Routes, plan_routes

RETRY_SECONDS = 5.0
SYNC_KEYS = ("routes",)
MACHINE_ROUTES = BackgroundWork(
    "machine-routes",
    "pods of other machines are not reachable",
    "check that this machine has a route to each other machine, the kernel module vxlan, and iptables or nftables",
)
ReplaceRoutes = Callable[[Routes], Awaitable[None]]
"""Replaces all routes to other machines with the given ones. Raises ``OSError``."""


class RetryRoutes(Tell, wire_name="orchestrator.routing.actor.Retry"):
    """Try again to create the routes that the kernel refused."""


class NodeRouter(Actor):
    """Maintains the routes to other machines, which stay when the actor stops.

    ``own`` are the nodes of this machine. ``server`` is the API server's address; "" on the API server's machine.
    """

    def __init__(
        self,
        informers: Informers,
        own: Collection[str],
        server: str,
        replace: ReplaceRoutes,
        own_address: str = "",
        *,
        pool: str = POD_POOL,
    ) -> None:
        self._pool = pool
        self._own_address = own_address
        self._informers = informers
        self._local_nodes = own
        self._server = server
        self._replace_routes = replace
        self._installed: Routes | None = None
        self._is_retrying = False

    async def start(self) -> None:
        self._nodes = await self._informers.subscribe(NODES, self.context.ref, _node_change_keys)

    async def receive(self, message: Enqueue | RetryRoutes) -> None:
        if isinstance(message, RetryRoutes):
            self._is_retrying = False
        await self._sync_routes()

    async def stop(self, exit: Exit) -> None:
        self._installed = None

    async def _sync_routes(self) -> None:
        wanted = plan_routes(
            (await self._informers.synced(NODES)).list(), self._local_nodes, self._server, self._own_address, self._pool
        )
        if wanted == self._installed:
            return
        try:
            await self._replace_routes(wanted)
        except OSError as failure:
            self.context.log.warning("pods of other machines are not reachable", reason=str(failure))
            MACHINE_ROUTES.report_failure(failure)
            self._installed = None  # Some of the routes may have been replaced.
            if not self._is_retrying:
                self._is_retrying = True
                self.context.send_after(RETRY_SECONDS, RetryRoutes())
        else:
            MACHINE_ROUTES.report_success()
            self._installed = wanted


def _node_change_keys(old: View | None, new: View | None) -> Iterable[str]:
    """Only changes of a node's addresses and annotations trigger an update of the routes."""
    if old is None or new is None:
        return SYNC_KEYS
    same = old.annotations == new.annotations and old.spec.get("podCIDR") == new.spec.get("podCIDR")
    return () if same and old.status.get("addresses") == new.status.get("addresses") else SYNC_KEYS
