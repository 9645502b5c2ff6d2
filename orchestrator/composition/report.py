"""The state of a cluster, actor by actor, as a JSON document for ``podium status``.

Rates are averages since the previous report; in the first one, since the start.
"""

from __future__ import annotations

from typing import Any

import msgspec

from actors import Actor, Ask, Clock, Node, Ref, System
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.client import Client
from orchestrator.client.kinds import NODES, PODS
from orchestrator.client.protocol import Options
from orchestrator.client.requests import list_
from orchestrator.store.protocol import StoreRequest, StoreStatus
from orchestrator.version import __version__

API = "server/apiserver"
MAX_UNREADY = 10
"""The maximum number of unready nodes, or nodes under pressure, that the report lists."""


class ReportNow(Ask[Any], wire_name="orchestrator.composition.report.ReportNow"):
    """Asks for the status report. The reply is a JSON object."""


class Reporter(Actor):
    """Answers ``ReportNow`` with the status report. The asker is the HTTPS server, which may run in another process."""

    def __init__(self, report: Report) -> None:
        self._report = report

    async def receive(self, message: ReportNow) -> Any:
        return self.context.later(self._report(), "report")


class Report:
    """``await report()`` returns the document. It keeps each actor's message count for the next report's rates."""

    def __init__(self, system: System, store: Ref[StoreRequest], client: Client, clock: Clock) -> None:
        self._system = system
        self._store = store
        self._client = client
        self._clock = clock
        self._began = self._before = clock.monotonic()
        self._handled: dict[str, int] = {}

    async def __call__(self) -> Object:
        now = self._clock.monotonic()
        seconds = max(now - self._before, 1e-3)
        tree = self._system.tree()
        handled = {node.path: node.statistics.handled for node in _walk(tree)}
        drawn = self._draw(tree, seconds)
        requests = (handled.get(API, 0) - self._handled.get(API, 0)) / seconds
        self._before, self._handled = now, handled
        store = await self._store.ask(StoreStatus())
        nodes = (await self._client.list(NODES)).objects()
        unready = unready_nodes(nodes)
        pods = await self._client.request(list_(PODS, "", Options(limit=1)))
        return {
            "version": __version__,
            "uptimeSeconds": round(now - self._began, 3),
            "revision": store.revision,
            "nodes": {"ready": len(nodes) - len(unready), "total": len(nodes)},
            "unready": [*unready, *short_nodes(nodes)][:MAX_UNREADY],
            "pods": len(pods.items or ()) + (pods.remaining or 0),
            "store": msgspec.structs.asdict(store),
            "requestsPerSecond": round(requests, 1),
            "watches": store.watches,
            "tree": drawn,
        }

    def _draw(self, node: Node, seconds: float) -> Object:
        found = node.statistics
        return {
            "name": node.path.rpartition("/")[2] or self._system.name,
            "kind": node.kind,
            "state": node.state,
            "mailbox": found.mailbox,
            "handled": found.handled,
            "perSecond": round((found.handled - self._handled.get(node.path, 0)) / seconds, 1),
            "restarts": found.restarts,
            "children": [self._draw(child, seconds) for child in node.children],
        }


def _walk(node: Node) -> list[Node]:
    return [node, *(one for child in node.children for one in _walk(child))]


def unready_nodes(nodes: list[Object]) -> list[Object]:
    """The name and message of each node that is not ready."""
    found = ((one["metadata"]["name"], _readiness(one)) for one in nodes)
    return [
        {"name": name, "message": condition.get("message", "")}
        for name, condition in found
        if condition.get("status") != "True"
    ]


def short_nodes(nodes: list[Object]) -> list[Object]:
    """The name and message of each node that has a pressure condition, such as MemoryPressure, and so evicts pods."""
    return [
        {"name": one["metadata"]["name"], "message": condition.get("message", "")}
        for one in nodes
        for condition in one.get("status", {}).get("conditions") or ()
        if condition["type"].endswith("Pressure") and condition.get("status") == "True"
    ]


def _readiness(node: Object) -> Object:
    conditions = node.get("status", {}).get("conditions") or ()
    return next((one for one in conditions if one["type"] == "Ready"), {})
