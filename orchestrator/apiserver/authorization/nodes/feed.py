"""Keeps ``NodeRelations`` current by watches of the store.

Nothing is watched before a kubelet connects over HTTPS: a cluster whose nodes are all Podium's own needs no index.
"""

import asyncio
from collections.abc import Sequence

from actors import Ref
from orchestrator.apiserver.authorization.nodes.relations import FOLLOWED, PODS, NodeRelations
from orchestrator.apiserver.authorization.nodes.rules import authorize_node_request
from orchestrator.apiserver.authorization.rbac import RequestAttributes
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.mirror import prefix_of
from orchestrator.apiserver.storage import StoreClient
from orchestrator.store.protocol import Changes, Watch, WatchFrame

BATCH = 128
"""The number of objects indexed before yielding to the event loop: a list may have all pods of a large cluster."""
TAG = "nodes:"
"""The tag of each of these watches is this string followed by the watched key prefix."""


class NodeRelationsWatcher:
    """Updates the node authorizer's index from the store.

    ``subscriber`` is the server's actor, which passes the frames on to ``apply_watch_frame`` and ``list_and_watch``.
    """

    def __init__(self, storage: StoreClient, subscriber: Ref[WatchFrame]) -> None:
        self.relations = NodeRelations()
        self._storage = storage
        self._subscriber = subscriber
        self._started = asyncio.Lock()
        self._ready = False
        self._watched_revisions: dict[str, int] = {}
        """For each resource's prefix, the revision of the last event of its watch."""

    async def refresh_for_requests(self, node: str, requests: Sequence[RequestAttributes]) -> None:
        """Bring the index up to date for these requests of ``node``.

        The index lags behind the store, so the node's current pods are read before a request is refused.
        """
        if not self._ready:
            async with self._started:
                if not self._ready:
                    for prefix in FOLLOWED:
                        await self.list_and_watch(prefix)
                    self._ready = True
        refused = [attributes for attributes in requests if authorize_node_request(self.relations, node, attributes)]
        if refused:
            await self._refresh_node_objects(node, refused)

    async def _refresh_node_objects(self, node: str, refused: Sequence[RequestAttributes]) -> None:
        pods = await self._storage.range(PODS, fields={"spec.nodeName": node})
        keys = [
            object_key(attributes.group, attributes.resource, attributes.namespace, attributes.name)
            for attributes in refused
            if attributes.name
        ]
        named_objects = await self._storage.get([key for key in keys if key.startswith(FOLLOWED)])
        for value in (*pods.values, *named_objects.values):
            # The watch may have reported a deletion since the read. Nothing would remove the object a second time.
            if value is not None and value.mod_revision > self._watched_revisions.get(prefix_of(value.key), 0):
                self.relations.put(value)

    def apply_watch_frame(self, frame: Changes) -> None:
        for event in frame.events:
            self._watched_revisions[prefix_of(event.value.key)] = event.value.mod_revision
            if event.deleted:
                self.relations.drop(event.value.key, event.value.mod_revision)
            else:
                self.relations.put(event.value)

    async def list_and_watch(self, prefix: str) -> None:
        """List the objects with ``prefix`` and watch them from there."""
        reply = await self._storage.range(prefix)
        for position, value in enumerate(reply.values):
            if position % BATCH == BATCH - 1:
                await asyncio.tasks.sleep(0)
            self.relations.put(value)
        self.relations.drop_unlisted(prefix, [value.key for value in reply.values], reply.revision)
        await self._storage.watch(Watch(self._subscriber, prefix, revision=reply.revision, tag=TAG + prefix))
