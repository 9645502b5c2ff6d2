"""The actor of a controller that has no work until the first object of certain kinds exists."""

from collections.abc import Callable, Iterable, Sequence
from functools import cache

from actors import Actor, Exit
from orchestrator.client.informers import Informers
from orchestrator.client.kinds import Kind
from orchestrator.client.messages import Enqueue
from orchestrator.client.metrics.components import Sample, Workload, register_component, unregister_component
from orchestrator.client.metrics.queues import collect_queue_samples
from orchestrator.client.workqueue import WorkQueue


class DormantController(Actor):
    """Creates the controller once one of ``triggers`` has an object, and runs it within this actor from then on.

    Until then, the actor reports the metrics of an empty queue.
    """

    def __init__(self, create_controller: Callable[[], Actor], triggers: Sequence[Kind], informers: Informers) -> None:
        self._create_controller = create_controller
        self._triggers = triggers
        self._informers = informers
        self._controller: Actor | None = None

    async def start(self) -> None:
        if self._informers.is_subscribed(self.context.ref):  # The controller ran before a restart.
            await self._start_controller()
            return
        register_component(self)
        for kind in self._triggers:
            await self._informers.notify_of_first_object(kind, self.context.ref)

    async def receive(self, message: Enqueue) -> None:
        if self._controller is None:
            await self._start_controller()
        else:
            await self._controller.receive(message)

    async def stop(self, exit: Exit) -> None:
        if self._controller is None:
            unregister_component(self)
        else:
            await self._controller.stop(exit)

    async def _start_controller(self) -> None:
        self._controller = self._create_controller()
        self._controller.context = self.context
        await self._controller.start()

    def measure_workload(self) -> Workload:
        return Workload(0, 0.0, 0.0)

    def collect_samples(self) -> Iterable[Sample]:
        return collect_queue_samples(WorkQueue(self.context.clock, lambda: None), self.context.path.rpartition("/")[2])


@cache
def define_dormant_class(name: str) -> type[DormantController]:
    """Define a subclass with a controller's class name, by which metrics, profiles and the status identify actors."""
    return type(name, (DormantController,), {})
