"""The actions that a user's ``plan`` returns: values that ``Controller`` performs in order."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from typing import Any

from orchestrator.apimachinery.encoded import Object
from orchestrator.callbacks import describe_value, list_results
from orchestrator.client.cache import Cache
from orchestrator.client.view import View


@dataclass(frozen=True)
class Apply:
    """Create or change ``object`` by server-side apply, with the reconciled object as its owner if ``owned``.

    An owned ``Apply`` fails for an existing object that the reconciled object does not own. With ``adopt``, it takes
    such an object, unless that has another controller. Without ``owned``, each reconciled object keeps its own fields
    of the object. Nothing is sent if a watched object would not change.
    """

    object: Object
    owned: bool = True
    adopt: bool = field(default=False, kw_only=True)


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
    """Set the status condition of this type; ``lastTransitionTime`` changes only when ``holds`` does.

    ``observedGeneration`` is written into the condition, or else into the status, if the kind's schema has it there.
    """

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
    """Call ``plan`` again after this delay, even if nothing changes."""

    delay: timedelta


Action = Apply | Delete | SetStatus | SetCondition | Emit | RequeueAt | RequeueAfter
"""One step of a plan."""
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
        case Apply(value) if not (isinstance(value.get("metadata"), Mapping) and value["metadata"].get("name")):
            expected = "an object with metadata.name"
        case Apply(owned=False, adopt=True):
            return "owned=True together with adopt=True"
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
    """The objects that the reconciled object owns, of the kinds in ``owns``."""

    owner_uid: str
    caches: dict[str, Cache] = field(repr=False)
    referenced: Mapping[object, Sequence[View] | Exception] = field(
        default_factory=dict, repr=False, compare=False, kw_only=True
    )
    """The objects of each ``Reference`` of the controller, which its methods ``get`` and ``list`` return."""

    def of(self, resource: str) -> Sequence[View]:
        """The owned objects of a kind, such as ``"secrets"`` or ``"jobs.batch"``. Raises ``KeyError``.

        The attribute ``secrets`` is short for ``of("secrets")``, and ``secret`` for the first of them or None.
        """
        label = resource.partition("/")[0]
        return self._find_cache(label, (label,)).by_owner(self.owner_uid)

    def get(self, resource: str, name: str) -> View | None:
        """The owned object of this kind and name, or None."""
        return next((view for view in self.of(resource) if view.name == name), None)

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):
            raise AttributeError(name)
        try:
            if any(cache.kind.resource == name for cache in self.caches.values()):
                return self.of(name)
            cache = self._find_cache(name, (f"{name}s", f"{name}es", f"{name.removesuffix('y')}ies"))
        except KeyError as error:
            raise AttributeError(*error.args) from None
        return next(iter(cache.by_owner(self.owner_uid)), None)

    def _find_cache(self, name: str, plurals: Sequence[str]) -> Cache:
        """The core group has no name, so its plurals are whole labels."""
        caches = {cache.kind.label: cache for cache in self.caches.values()}
        labels = [label for label in caches if label in plurals]
        labels = labels or [label for label in caches if caches[label].kind.resource in plurals]
        if not labels:
            raise KeyError(f"expected one of the owned resources {sorted(caches)}, found {name!r}")
        if len(labels) > 1:
            raise KeyError(f"{name!r} may mean {' or '.join(labels)}; name the group, as in observed.of({labels[0]!r})")
        return caches[labels[0]]
