"""Starts a program's controller with its own identity, caches and Event writer."""

from collections.abc import Callable, Mapping
from typing import Any, Never

from msgspec.structs import replace

from actors import Ref, child, transient
from orchestrator.client.client import Client
from orchestrator.client.informer import Informer
from orchestrator.client.informers import Informers
from orchestrator.client.messages import InformerRequest
from orchestrator.client.protocol import Identity
from orchestrator.client.recorder import EventRecord, EventRecorder, EventRecords, EventWriter
from orchestrator.cluster.specs import build_component_spec
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.framework.creation import create_controller, select_arguments
from orchestrator.controllers.framework.standalone import EVENT_SOURCE, EVENTS_MAILBOX
from orchestrator.embedding.own_controllers.monitor import ControllerMonitor
from orchestrator.embedding.own_controllers.transport import ControllerTransport, HoldingWatcher
from orchestrator.embedding.runtime import EmbeddedRuntime


async def start_own_controller(
    runtime: EmbeddedRuntime, controller: type[Controller], name: str, identity: Identity, arguments: Mapping[str, Any]
) -> Ref[Never]:
    """The informers are the controller's children, so that it lists its objects again after a restart."""
    [arguments] = select_arguments([controller], arguments)
    transport = ControllerTransport(runtime, identity, name)
    client, monitor = Client(runtime.wrap_in_waking(transport)), ControllerMonitor(runtime, transport)
    events: Ref[EventRecord | EventRecords] = await runtime.system.spawn(
        child(lambda: EventWriter(client, EVENT_SOURCE), mailbox=EVENTS_MAILBOX)
    )
    runtime.own_controllers.append(events)

    def create() -> Controller:
        async def spawn_informer(make: Callable[[], Informer], name: str) -> Ref[InformerRequest]:
            return await instance.context.spawn(build_component_spec(lambda: HoldingWatcher(make(), transport), name))

        instance = create_controller(
            controller, client, Informers(client, spawn_informer), EventRecorder(events), arguments
        )
        instance._observe_reconcile = lambda key, failure: monitor.record_reconcile(instance, key, failure)
        return instance

    spec = replace(build_component_spec(create, name), restart=transient)  # The monitor may stop it for good.
    ref: Ref[Never] = await runtime.system.spawn(spec)
    runtime.own_controllers.append(ref)
    return ref
