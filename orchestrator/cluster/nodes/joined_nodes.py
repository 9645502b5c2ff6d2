"""The nodes of other machines that have joined this cluster: a local actor represents the kubelet of each."""

from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping
from typing import assert_never

from actors import Actor, Tell
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.cache import Cache
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.informers import Informers
from orchestrator.client.kinds import NODES
from orchestrator.client.messages import Enqueue
from orchestrator.client.nodes.joining import KUBELET_AUTHORITY_ANNOTATION, MACHINE_ADDRESS_ANNOTATION
from orchestrator.client.view import View
from orchestrator.cluster.nodes.join_record import write_join_record
from orchestrator.health import BackgroundWork

RETRY_SECONDS = 1.0
JOIN_RECORD = BackgroundWork(
    "join-record", "the record of other machines is not current", "check that the store has a majority and free space"
)


class SyncJoinRecord(Tell, wire_name="orchestrator.composition.machines.Note"):
    """Tells ``JoinedNodeManager`` to write the changes concerning other machines to the API."""


class JoinedNodeManager(Actor):
    """Keeps a proxy actor running for the kubelet of each node on another machine.

    ``joined`` are the nodes that have such an actor. ``add_node`` and ``remove_node`` start and stop one, and update
    ``joined``.

    ``annotations`` tell other machines how to reach the pods of this machine. They are kept on this machine's nodes
    (``own_nodes``) if they include a member's address, and otherwise as soon as another machine joins.
    """

    def __init__(
        self,
        informers: Informers,
        client: Client,
        own_nodes: Collection[str],
        annotations: Mapping[str, str],
        joined: Collection[str],
        add_node: Callable[[str], Awaitable[None]],
        remove_node: Callable[[str], Awaitable[None]],
    ) -> None:
        self._informers = informers
        self._client = client
        self._local_nodes = own_nodes
        self._annotations = annotations
        self._joined = joined
        self._start_proxy = add_node
        self._stop_proxy = remove_node
        self._cache: Cache

    async def start(self) -> None:
        own, joined = self._local_nodes, self._joined

        def select_changed_nodes(old: View | None, new: View | None) -> Iterable[str]:
            if new is None:
                return (old.name,) if old is not None and old.name in joined else ()
            if new.name in own:
                return (new.name,) if self._lacks_annotations(new) else ()
            return (new.name,) if (new.name in joined) != (KUBELET_AUTHORITY_ANNOTATION in new.annotations) else ()

        self._cache = await self._informers.subscribe(NODES, self.context.ref, select_changed_nodes)
        self.context.ref.tell_nowait(
            SyncJoinRecord()
        )  # A node may have been deleted while this process was not running.

    async def receive(self, message: Enqueue | SyncJoinRecord) -> None:
        match message:
            case Enqueue(keys=names):
                for name in names:
                    await self._sync_node(name)
                await self._sync_join_record()
            case SyncJoinRecord():
                await self._sync_join_record()
            case _:
                assert_never(message)

    async def _sync_node(self, name: str) -> None:
        node = self._cache.get_key(name)
        if node is None or KUBELET_AUTHORITY_ANNOTATION not in node.annotations:
            if name in self._joined:
                await self._stop_proxy(name)
        elif name not in self._joined and name not in self._local_nodes:
            await self._start_proxy(name)

    async def _sync_join_record(self) -> None:
        try:
            await self._informers.synced(NODES)
            nodes = {view.name for view in self._cache.list() if KUBELET_AUTHORITY_ANNOTATION in view.annotations}
            await write_join_record(self._client, nodes, self.context.clock.time())
            await self._publish_annotations()
            JOIN_RECORD.report_success()
        except (StatusError, TransportError) as failure:
            self.context.log.warning("the record of other machines is not current", reason=str(failure))
            JOIN_RECORD.report_failure(failure)
            self.context.send_after(RETRY_SECONDS, SyncJoinRecord())

    def _lacks_annotations(self, node: View) -> bool:
        is_needed = bool(self._joined) or MACHINE_ADDRESS_ANNOTATION in self._annotations
        return is_needed and any(node.annotations.get(name) != value for name, value in self._annotations.items())

    async def _publish_annotations(self) -> None:
        """Annotate this machine's Nodes with its address ranges, so that other machines can add routes to them."""
        for name in list(self._local_nodes):
            node = self._cache.get_key(name)
            if node is not None and self._lacks_annotations(node):
                await self._client.patch(NODES, name, document={"metadata": {"annotations": dict(self._annotations)}})
