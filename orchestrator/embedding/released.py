"""The internals that ``Cluster`` had as members in earlier releases. They warn, and lead to its runtime.

Nothing is added here: a new member of the runtime stays internal.
"""

from __future__ import annotations

from functools import cached_property
from inspect import getattr_static
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any

from actors.deprecation.members import (
    DeprecatedAttribute,
    DeprecatedMember,
    HasDeprecatedMembers,
    read_without_warning,
)
from orchestrator.client.client import Client
from orchestrator.client.protocol import Identity
from orchestrator.embedding.faults import Fault
from orchestrator.embedding.injection.faulty_cluster import DEFAULT_SERVER_TYPE
from orchestrator.embedding.runtime import EmbeddedRuntime

if TYPE_CHECKING:
    from orchestrator.embedding.https_server import EmbeddedServer

OLDER_NAMES = {"make_http_server": "make_door", "http_server_type": "door_type"}
"""The members that were released under two names. An override of either name replaces both."""


class ReleasedMembers(HasDeprecatedMembers):
    """The deprecated members of ``Cluster``.

    The methods call the implementations of ``EmbeddedRuntime``, because those of ``OverridableRuntime`` lead back here.
    """

    def __init_subclass__(cls, **options: Any) -> None:
        super().__init_subclass__(**options)
        for name, older_name in OLDER_NAMES.items():
            if name in vars(cls):
                setattr(cls, older_name, vars(cls)[name])
            elif older_name in vars(cls):
                setattr(cls, name, vars(cls)[older_name])

    @cached_property
    def _runtime(self) -> EmbeddedRuntime:
        """Replaced by the constructor. Until then a placeholder takes what a subclass assigns."""
        return SimpleNamespace()  # type: ignore[return-value]

    @DeprecatedMember
    def client_for(self, identity: Identity) -> Client:
        return EmbeddedRuntime.client_for(self._runtime, identity)

    @DeprecatedMember
    async def begin_node(self, name: str, uid: str = "") -> None:
        await EmbeddedRuntime.begin_node(self._runtime, name, uid)

    @DeprecatedMember
    async def end_node(self, name: str) -> None:
        await EmbeddedRuntime.end_node(self._runtime, name)

    @DeprecatedMember
    async def stop_pods(self) -> None:
        await EmbeddedRuntime.stop_pods(self._runtime)

    async def _inject(self, fault: Fault) -> bool:
        return await EmbeddedRuntime.inject(self._runtime, fault)

    def _make_http_server(self, *args: Any, **options: Any) -> EmbeddedServer:
        return EmbeddedRuntime.make_http_server(self._runtime, *args, **options)

    inject = DeprecatedMember(_inject, "do")
    make_http_server = DeprecatedMember(_make_http_server)
    make_door = DeprecatedMember(_make_http_server)
    http_server_type = DeprecatedMember(DEFAULT_SERVER_TYPE)
    door_type = DeprecatedMember(DEFAULT_SERVER_TYPE)
    plugins = DeprecatedMember(EmbeddedRuntime.plugins)
    retention = DeprecatedMember(EmbeddedRuntime.retention)

    api = DeprecatedAttribute("_runtime.api", "client")
    asked_log = DeprecatedAttribute("_runtime.request_log", "list_requests")
    cast = DeprecatedAttribute("_runtime.components")
    components = DeprecatedAttribute("_runtime.components")
    door = DeprecatedAttribute("_runtime.http_server")
    fault_history = DeprecatedAttribute("_runtime.fault_history", "faults.history")
    guests = DeprecatedAttribute("_runtime.guests", "beside")
    http_server = DeprecatedAttribute("_runtime.http_server")
    informers = DeprecatedAttribute("_runtime.informers", "watch")
    links = DeprecatedAttribute("_runtime.links", "faults")
    mailboxes = DeprecatedAttribute("_runtime.mailboxes")
    member_nodes = DeprecatedAttribute("_runtime.member_nodes")
    memory = DeprecatedAttribute("_runtime.memory")
    network = DeprecatedAttribute("_runtime.network")
    node_factory = DeprecatedAttribute("_runtime.node_factory")
    node_overrides = DeprecatedAttribute("_runtime.node_overrides")
    peers = DeprecatedAttribute("_runtime.peers")
    pki = DeprecatedAttribute("_runtime.pki", "kubeconfig")
    request_log = DeprecatedAttribute("_runtime.request_log", "list_requests")
    store = DeprecatedAttribute("_runtime.store")
    suffered = DeprecatedAttribute("_runtime.fault_history", "faults.history")
    usable = DeprecatedAttribute("_runtime.usable")


class _MemberOfCluster:
    """A member of the runtime that is looked up on its cluster at each use, so that overrides and patches apply."""

    def __set_name__(self, owner: type, name: str) -> None:
        self._names = (name, OLDER_NAMES[name]) if name in OLDER_NAMES else (name,)

    def __get__(self, runtime: EmbeddedRuntime | None, owner: type | None = None) -> Any:
        if runtime is None:
            return self
        return read_without_warning(runtime.cluster, self._find_replaced_name(runtime.cluster) or self._names[0])

    def __set__(self, runtime: EmbeddedRuntime, value: Any) -> None:
        """Change the default. What the program has set takes precedence."""
        if not self._find_replaced_name(runtime.cluster):
            vars(runtime.cluster)[self._names[0]] = value

    def _find_replaced_name(self, cluster: object) -> str:
        """The name under which the instance or its class has no deprecated member but its own value; else ""."""
        on_instance = [name for name in self._names if name in vars(cluster)]
        on_class = [
            name for name in self._names if not isinstance(getattr_static(type(cluster), name), DeprecatedMember)
        ]
        return next(iter(on_instance + on_class), "")


class OverridableRuntime(EmbeddedRuntime):
    """The runtime of a ``Cluster``, which uses the cluster's version of each member that programs could override."""

    age: Any = _MemberOfCluster()
    begin_node: Any = _MemberOfCluster()
    client_for: Any = _MemberOfCluster()
    end_node: Any = _MemberOfCluster()
    http_server_type: Any = _MemberOfCluster()
    inject: Any = _MemberOfCluster()
    make_http_server: Any = _MemberOfCluster()
    node_names: Any = _MemberOfCluster()
    plugins: Any = _MemberOfCluster()
    retention: Any = _MemberOfCluster()
    stop_pods: Any = _MemberOfCluster()
