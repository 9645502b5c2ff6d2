"""Local actors that stand for the kubelets of other members, where a node's name does not tell its member."""

from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from typing import Any

from actors import Actor, NameTaken, Ref, System
from orchestrator.client.nodes.requests import NodeRequest
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.membership import find_member_by_node_name, format_system_name
from orchestrator.cluster.specs import build_component_spec


class KubeletProxy(Actor):
    """Passes every request on to the kubelet at another member."""

    def __init__(self, kubelet: Ref[NodeRequest]) -> None:
        self._kubelet = kubelet

    async def receive(self, message: NodeRequest) -> Any:
        return self.context.forward(self._kubelet)


class MemberNodeProxies:
    """The nodes of the other members. ``members_by_node`` has the member that runs each node.

    ``release_node`` stops the local kubelet of a simulated node that was adopted before its member was known.
    """

    def __init__(
        self, system: System, config: ClusterConfig, release_node: Callable[[str], Awaitable[None]] | None = None
    ) -> None:
        self._release_node = release_node
        self._config = config
        self._system = system
        self.members_by_node: dict[str, int] = {}
        self._proxies: dict[str, Ref[NodeRequest]] = {}

    async def replace_nodes(self, members_by_node: Mapping[str, int]) -> None:
        """Start and stop proxies below the supervisor ``nodes``, so that these are the nodes of other members."""
        for name, _ in self.members_by_node.items() - members_by_node.items():
            del self.members_by_node[name]
            if name in self._proxies:
                await self._system.stop_actor(self._proxies.pop(name))
        for name, member in members_by_node.items() - self.members_by_node.items():
            if self._release_node is not None:
                await self._release_node(name)
            if find_member_by_node_name(self._config, name) != member:
                await self._start_proxy(name, member)
            self.members_by_node[name] = member

    async def _start_proxy(self, name: str, member: int) -> None:
        kubelet = self._system.ref(f"nodes/{name}", node=format_system_name(member))
        with suppress(NameTaken):  # A joined node has taken over the name.
            spec = build_component_spec(KubeletProxy, name, kubelet)
            self._proxies[name] = await self._system.spawn(spec, parent=self._system.ref("nodes"))
