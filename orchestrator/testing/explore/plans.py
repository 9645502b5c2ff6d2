"""What a run is told to do: a plan has one fault, which occurs in one step."""

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.testing.explore.records import OptionalField, Read, Write


class WriteFault(msgspec.Struct, frozen=True, tag=True):
    """``FailWrite`` hits the ``nth`` write like ``write`` with ``effect``."""

    effect: str
    write: Write
    nth: int


class ReadFault(msgspec.Struct, frozen=True, tag=True):
    """The ``nth`` read like ``read`` fails."""

    read: Read
    nth: int


class SlowWatch(msgspec.Struct, frozen=True, tag=True):
    """The events of ``resource``, as in ``jobs.batch``, arrive after the operator's other reactions."""

    resource: str


class OldList(msgspec.Struct, frozen=True, tag=True):
    """The operator restarts and sees ``resource`` as it was in ``old_step``: at the end, or when a deletion began."""

    resource: str
    old_step: int
    is_during_deletion: bool


class MissedSteps(msgspec.Struct, frozen=True, tag=True):
    """The operator is stopped until after ``last_step``."""

    last_step: int


class Restart(msgspec.Struct, frozen=True, tag=True):
    """The operator restarts after the step."""


class Deletion(msgspec.Struct, frozen=True, tag=True):
    """After the step, somebody deletes an object that the operator has made."""

    title: str


class FreshCreation(msgspec.Struct, frozen=True, tag=True):
    """The operator sees only the result of the steps up to ``last_step``. ``objects`` is None after a command."""

    last_step: int
    objects: list[Object] | None


class Omission(msgspec.Struct, frozen=True, tag=True):
    """The step lacks ``field``."""

    field: OptionalField


class Upgrade(msgspec.Struct, frozen=True, tag=True):
    """The old operator plays all steps, and the new operator takes over."""


Disruption = WriteFault | ReadFault | SlowWatch | OldList | MissedSteps
"""A fault after which the scenario goes on, and must give the results of the good runs."""
Variation = Restart | Deletion | FreshCreation | Omission | Upgrade
"""A departure from the scenario, which has its own oracle and ends the run."""
Fault = Disruption | Variation


class Plan(msgspec.Struct, frozen=True):
    """``target`` is the object or the resource that the fault concerns, if there is one."""

    id: str
    description: str
    step: int = 0
    fault: Fault | None = None
    target: str = ""

    @property
    def kind(self) -> str:
        return self.id.partition("-")[0]


NO_FAULT = Plan("no-fault", "there is no fault")
UPGRADE = Plan("upgrade", "the new operator takes over from the old one", fault=Upgrade())
