"""Notices when somebody deletes this node from the cluster, and then stops the node."""

from collections.abc import Callable

from actors import Actor, Tell
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import NODES
from orchestrator.client.nodes.joining import NODE_REMOVED_MESSAGE

POLL_SECONDS = 5.0


class CheckNode(Tell, wire_name="orchestrator.joining.presence.Look"):
    """Ask the API server for the Node."""


class NodeRemovalWatcher(Actor):
    """Calls ``leave`` once if the API server says that the node was removed.

    An unreachable server does not count as a removal.
    """

    def __init__(self, client: Client, node: str, leave: Callable[[], None]) -> None:
        self._client = client
        self._node = node
        self._leave = leave

    async def start(self) -> None:
        self.context.send_after(POLL_SECONDS, CheckNode())

    async def receive(self, message: CheckNode) -> None:
        try:
            await self._client.get(NODES, self._node)
        except StatusError as error:
            if error.code == 403 and NODE_REMOVED_MESSAGE in error.message:
                self.context.log.warning("this node leaves the cluster", reason=error.message)
                self._leave()
                return
        except TransportError:
            pass  # The kubelet already reports an unreachable API server.
        self.context.send_after(POLL_SECONDS, CheckNode())
