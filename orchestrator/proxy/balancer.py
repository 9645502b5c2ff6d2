"""Chooses the endpoint for a new connection: round robin, or the client's previous one with session affinity."""

from __future__ import annotations

import random
from collections import OrderedDict
from collections.abc import Container

from orchestrator.proxy.portals import Endpoint, Portal
from orchestrator.proxy.sources import admits

MAX_CLIENTS = 8192
"""The maximum number of clients with session affinity per Service port. The least recently seen client is dropped."""


class Balancer:
    """The round-robin position and the session affinity of one portal (an address and port of a Service)."""

    def __init__(self, portal: Portal, random_: random.Random) -> None:
        self.portal = portal
        self._turn = random_.randrange(1 << 16)
        self._clients: OrderedDict[str, tuple[Endpoint, float]] = OrderedDict()

    def pick(self, client: str, now: float, tried: Container[Endpoint] = ()) -> Endpoint | None:
        """The next endpoint that is not in ``tried``; None if there is none, or none for this client."""
        if not admits(self.portal.sources, client):
            return None
        seconds = self.portal.affinity_seconds
        if self.portal.translated:
            own = next((one for one in self.portal.endpoints if one.address == client and one not in tried), None)
            if own is not None:
                return own
        if seconds:
            held = self._clients.get(client)
            if (
                held is not None
                and now - held[1] < seconds
                and held[0] not in tried
                and held[0] in self.portal.endpoints
            ):
                return self._remember(client, held[0], now)
        left = [endpoint for endpoint in self.portal.endpoints if endpoint not in tried]
        if not left:
            return None
        self._turn += 1
        chosen = left[self._turn % len(left)]
        return self._remember(client, chosen, now) if seconds else chosen

    def _remember(self, client: str, endpoint: Endpoint, now: float) -> Endpoint:
        self._clients[client] = (endpoint, now)
        self._clients.move_to_end(client)
        if len(self._clients) > MAX_CLIENTS:
            self._clients.popitem(last=False)
        return endpoint
