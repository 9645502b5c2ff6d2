"""The actions that a user's ``plan`` returns: values that ``Controller`` performs in order."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field
from datetime import datetime, timedelta

from orchestrator.apimachinery.encoded import Object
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


@dataclass(frozen=True)
class Observed:
    """The objects that the reconciled one owns: ``secrets`` are all owned Secrets, ``secret`` is the first or None."""

    owner_uid: str
    caches: dict[str, Cache] = field(repr=False)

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
