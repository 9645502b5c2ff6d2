"""Runs controllers without a daemon, and finds those that installed distributions provide.

The same class runs in the daemon (entry point ``podium.controllers``), in a process with a kubeconfig for any
Kubernetes cluster (``run_controllers``, ``podium controller``), and in a test (``Cluster.run``).
"""

import os
import socket
from collections.abc import Callable, Iterator
from functools import partial
from importlib.metadata import entry_points
from typing import Any

import anyio

from actors import Backoff, Intensity, Mailbox, Ref, System, child, drop_oldest
from actors.supervision import ChildSpec
from orchestrator.client.client import Client
from orchestrator.client.election import LeaderElector
from orchestrator.client.informer import Informer
from orchestrator.client.informers import Informers
from orchestrator.client.kubeconfig import ClusterAccess, load_kubeconfig
from orchestrator.client.messages import InformerRequest
from orchestrator.client.recorder import EventRecorder, EventWriter
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.framework.creation import create_controller, select_arguments

ENTRY_POINTS = "podium.controllers"
EVENT_SOURCE = "podium-controllers"
RESTARTS = Intensity(restarts=100, within=10.0)
BACKOFF = Backoff(initial=0.05, maximum=10.0)
MAILBOX = Mailbox(capacity=4096)
"""The mailbox for changed keys. Its capacity is far above the number of messages that a subscription sends."""
EVENTS_MAILBOX = Mailbox(capacity=1024, overflow=drop_oldest)
"""The mailbox of the Event writer. When full it drops the oldest Events, because their loss is acceptable."""


def iter_installed_controllers() -> Iterator[tuple[str, type[Controller]]]:
    """Name and class of each entry point ``podium.controllers``, by name. TypeError: one is not a Controller."""
    for entry in sorted(entry_points(group=ENTRY_POINTS), key=lambda entry: entry.name):
        controller = entry.load()
        if not (isinstance(controller, type) and issubclass(controller, Controller)):
            raise TypeError(
                f"entry point {entry.name} of {ENTRY_POINTS}: expected a Controller class, found {controller!r}"
            )
        yield entry.name, controller


async def run_controllers(
    *controllers: type[Controller], access: ClusterAccess | None = None, lease: str = "", **arguments: Any
) -> None:
    """Run controllers against a cluster until cancelled; by default the cluster that kubectl uses.

    With ``lease`` (``namespace/name``) several processes may run this, and only the holder of the Lease reconciles.
    Each constructor gets those ``arguments`` that it names. Raises ``KubeconfigError`` and ``TypeError``.
    """
    from orchestrator.client.https import HttpTransport  # The daemon imports this module, but needs no HTTP client.

    selections = list(zip(controllers, select_arguments(controllers, arguments), strict=True))
    transport = HttpTransport(access or load_kubeconfig())
    client = Client(transport)
    try:
        async with System("controllers", intensity=RESTARTS) as system:
            for spec in await _build_controller_specs(system, client, selections, lease):
                await system.spawn(spec)
            await anyio.sleep_forever()
    finally:
        await transport.close()


async def _build_controller_specs(
    system: System, client: Client, controllers: list[tuple[type[Controller], dict[str, Any]]], lease: str | None
) -> list[ChildSpec]:
    async def spawn_informer(make: Callable[[], Informer], name: str) -> Ref[InformerRequest]:
        return await system.spawn(_build_child_spec(make, name))

    informers = Informers(client, spawn_informer)
    events = await system.spawn(
        child(lambda: EventWriter(client, EVENT_SOURCE), name="events", mailbox=EVENTS_MAILBOX, backoff=BACKOFF)
    )
    recorder = EventRecorder(events)
    specs = [
        _build_child_spec(
            partial(create_controller, controller, client, informers, recorder, arguments), controller.__name__.lower()
        )
        for controller, arguments in controllers
    ]
    return [_wrap_in_leader_election(client, informers, lease, spec) if lease else spec for spec in specs]


def _build_child_spec(make: Callable[[], Any], name: str) -> ChildSpec:
    return child(make, name=name, mailbox=MAILBOX, backoff=BACKOFF)


def _wrap_in_leader_election(client: Client, informers: Informers, lease: str, spec: ChildSpec) -> ChildSpec:
    """Each controller has its own Lease, so that different processes may lead different controllers.

    The controller keeps its name, because its field manager contains that name.
    """
    namespace, _, name = lease.rpartition("/")
    identity = f"{socket.gethostname()}-{os.getpid()}"
    elector = partial(LeaderElector, client, namespace or "default", f"{name}-{spec.name}", identity, spec)
    return _build_child_spec(lambda: elector(child_name=str(spec.name), informers=informers), f"election-{spec.name}")
