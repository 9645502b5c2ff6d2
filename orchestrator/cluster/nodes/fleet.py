"""Starts a kubelet for each Node object of a simulated cluster, and stops it when the Node is deleted.

It does not matter who created the Node. Nodes of other machines are skipped, because their kubelets run there.
A kubelet is also told when the status of its Node changes.
"""

from collections.abc import Awaitable, Callable, Iterable

from actors import Actor
from orchestrator.client.cache import Cache
from orchestrator.client.informers import Informers
from orchestrator.client.kinds import NODES
from orchestrator.client.messages import Enqueue
from orchestrator.client.nodes.joining import KUBELET_AUTHORITY_ANNOTATION
from orchestrator.client.view import View
from orchestrator.kubelet.kwok_kubelet import NodeStatusChanged
from orchestrator.kubelet.node.status_digest import compute_status_digest

STATUS_PREFIX = "status/"
"""Precedes the name of a Node in the key for a change of its status."""


class SimulatedNodeManager(Actor):
    """Starts and stops simulated kubelets as Node objects are created and deleted.

    ``names`` maps each running node to the uid of its Node object, or to "" if this actor did not start the node.

    ``start_node`` starts the kubelet of a node and ``stop_node`` stops it; both update ``names``.
    """

    def __init__(
        self,
        informers: Informers,
        names: dict[str, str],
        start_node: Callable[[str, str], Awaitable[None]],
        stop_node: Callable[[str], Awaitable[None]],
    ) -> None:
        self._informers = informers
        self._uids_by_node = names
        self._start_node = start_node
        self._stop_node = stop_node
        self._cache: Cache

    async def start(self) -> None:
        names = self._uids_by_node

        def select_changed_nodes(old: View | None, new: View | None) -> Iterable[str]:
            """Only the deletion of a node triggers work, not the many changes of running nodes."""
            if new is None:
                return (old.name,) if old is not None else ()
            return () if new.name in names or KUBELET_AUTHORITY_ANNOTATION in new.annotations else (new.name,)

        self._cache = await self._informers.subscribe(NODES, self.context.ref, select_changed_nodes)
        await self._informers.subscribe(NODES, self.context.ref, _select_changed_status, "status")

    async def receive(self, message: Enqueue) -> None:
        for key in message.keys:
            name = key.removeprefix(STATUS_PREFIX)
            if name == key:
                await self._sync_node(name)
            elif name in self._uids_by_node:
                self.context.system.ref(f"nodes/{name}").tell_nowait(NodeStatusChanged())

    async def _sync_node(self, name: str) -> None:
        view = self._cache.get_key(name)
        if view is None:
            if name in self._uids_by_node:
                await self._stop_node(name)
        elif name not in self._uids_by_node:
            await self._start_node(name, view.uid)
        elif self._uids_by_node[name] != view.uid:  # The Node was recreated, so its kubelet must register again.
            self._uids_by_node[name] = view.uid
            self.context.system.kill(f"nodes/{name}")


def _select_changed_status(old: View | None, new: View | None) -> Iterable[str]:
    if old is None or new is None or old.encoded.status == new.encoded.status:
        return ()
    has_changed = compute_status_digest(old.encoded.status) != compute_status_digest(new.encoded.status)
    return (STATUS_PREFIX + new.name,) if has_changed else ()
