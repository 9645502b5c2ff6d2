"""Keeps the routes to other machines as the Node objects say."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Collection, Iterable

from actors import Actor, Exit, Tell
from orchestrator.client.informers import Informers
from orchestrator.client.kinds import NODES
from orchestrator.client.messages import Enqueue
from orchestrator.client.view import View
from orchestrator.routing.plan import Routes, routes

RETRY_SECONDS = 5.0
ALL = ("routes",)
Replace = Callable[[Routes], None]
"""A blocking function that replaces all routes to other machines with the given ones. Raises ``OSError``."""


class Retry(Tell, wire_name="orchestrator.routing.actor.Retry"):
    """Try again to create the routes that the kernel refused."""


class Router(Actor):
    """Maintains the routes to other machines, which stay when the actor stops.

    ``own`` are the nodes of this machine. ``server`` is the API server's address; "" on the API server's machine.
    """

    def __init__(self, informers: Informers, own: Collection[str], server: str, replace: Replace) -> None:
        self._informers = informers
        self._own = own
        self._server = server
        self._replace = replace
        self._made: Routes | None = None

    async def start(self) -> None:
        self._nodes = await self._informers.subscribe(NODES, self.context.ref, _changed)

    async def receive(self, message: Enqueue | Retry) -> None:
        await self._sync()

    async def stop(self, exit: Exit) -> None:
        self._made = None

    async def _sync(self) -> None:
        wanted = routes((await self._informers.synced(NODES)).list(), self._own, self._server)
        if wanted == self._made:
            return
        try:
            await asyncio.to_thread(self._replace, wanted)
        except OSError as failure:
            self.context.log.warning("pods of other machines are not reachable", reason=str(failure))
            self.context.send_after(RETRY_SECONDS, Retry())
        else:
            self._made = wanted


def _changed(old: View | None, new: View | None) -> Iterable[str]:
    """Only changes of a node's addresses and annotations trigger an update of the routes."""
    if old is None or new is None:
        return ALL
    same = old.annotations == new.annotations and old.spec.get("podCIDR") == new.spec.get("podCIDR")
    return () if same and old.status.get("addresses") == new.status.get("addresses") else ALL
