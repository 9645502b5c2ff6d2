"""The actions that a user's ``plan`` returns: values that ``Controller`` performs in order."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime, timedelta

from orchestrator.apimachinery.encoded import Object
from orchestrator.callbacks import describe_value, list_results
from orchestrator.client.cache import Cache
from orchestrator.client.view import View


@dataclass(frozen=True)
class Apply:
    """Create or change ``object`` by server-side apply, with the reconciled object as its owner if ``owned``."""

    object: Object
    owned: bool = True


@dataclass(frozen=True)
class Delete:
    """Delete an observed object."""

    view: View


@dataclass(frozen=True)
class SetStatus:
    """Write these fields of the status; other fields keep their values. Nothing is sent if nothing would change."""

    status: Object


@dataclass(frozen=True)
class SetCondition:
    """Set the status condition of this type; ``lastTransitionTime`` changes only when ``holds`` does."""

    type: str
    holds: bool
    reason: str
    message: str = ""


@dataclass(frozen=True)
class Emit:
    """Record a Kubernetes Event about the reconciled object."""

    reason: str
    message: str
    warning: bool = False


@dataclass(frozen=True)
class RequeueAt:
    """Call ``plan`` again at this time, even if nothing changes."""

    moment: datetime


@dataclass(frozen=True)
class RequeueAfter:
    delay: timedelta


Action = Apply | Delete | SetStatus | SetCondition | Emit | RequeueAt | RequeueAfter
Actions = Action | Iterable[Action | None] | None
"""What ``plan`` and ``cleanup`` return."""


def list_actions(planned: object, source: str) -> list[Action]:
    """The actions that the method ``source`` has returned. Raises ``TypeError`` unless all of them are valid."""
    planned_actions: list[Action] = list_results(planned, Action, source, "an action")
    for action in planned_actions:
        if expected := _find_expected_argument(action):
            raise TypeError(f"{source}: {type(action).__name__} expects {expected}")
    return planned_actions


def _find_expected_argument(action: object) -> str:
    """What the action needs instead of its invalid argument; "" if the action is valid."""
    value: object
    match action:
        case Apply(value) if not (isinstance(value, Mapping) and {"apiVersion", "kind"} <= value.keys()):
            expected = "a dict with apiVersion and kind"
        case Delete(value) if not hasattr(value, "rest"):
            expected = "an observed object"
        case SetStatus(value) if not isinstance(value, Mapping):
            expected = "a dict"  # type: ignore[unreachable]  # The caller may have no annotations.
        case RequeueAt(value) if not hasattr(value, "timestamp"):
            expected = "a datetime"
        case RequeueAfter(value) if not hasattr(value, "total_seconds"):
            expected = "a timedelta"
        case _:
            return ""
    return f"{expected}, found {describe_value(value)}"


@dataclass(frozen=True)
class Observed:
    """The objects that the reconciled one owns: ``secrets`` are all owned Secrets, ``secret`` is the first or None."""

    owner_uid: str
    caches: dict[str, Cache] = field(repr=False)
    referenced: Mapping[object, Sequence[View] | Exception] = field(
        default_factory=dict, repr=False, compare=False, kw_only=True
    )
    """The objects of each ``Reference`` of the controller, which its methods ``get`` and ``list`` return."""

    def of(self, resource: str) -> Sequence[View]:
        return self.caches[resource].by_owner(self.owner_uid)

    def __getattr__(self, name: str) -> Sequence[View] | View | None:
        if name in self.caches:
            return self.of(name)
        plural = next(
            (resource for resource in self.caches if resource in (f"{name}s", f"{name}es", f"{name[:-1]}ies")), None
        )
        if plural is None:
            raise AttributeError(f"expected one of the owned resources {sorted(self.caches)}, found {name!r}")
        owned = self.of(plural)
        return owned[0] if owned else None
