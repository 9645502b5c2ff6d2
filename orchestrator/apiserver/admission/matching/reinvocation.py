"""What decides whether mutating webhooks and policies run a second time for one write."""

from collections.abc import Hashable

import msgspec

from orchestrator.apimachinery.encoded import Object


class ReinvocationState(msgspec.Struct):
    """The webhooks, or the policies, with ``reinvocationPolicy: IfNeeded`` that have run."""

    up_to_date: set[Hashable] = msgspec.field(default_factory=set)
    """The webhooks or policies that have seen the object in its current state."""
    to_reinvoke: set[Hashable] = msgspec.field(default_factory=set)
    """The webhooks or policies that have to run again, because the object has changed since."""
    last_object: Object | None = None
    """A copy of the object after the first pass through all the webhooks, or all the policies."""

    def mark_object_changed(self) -> None:
        self.to_reinvoke |= self.up_to_date
        self.up_to_date = set()

    def detect_changes(self, obj: Object | None) -> None:
        """Mark the webhooks or policies as due if other plugins have changed the object since the first pass."""
        if self.up_to_date and self.last_object != obj:
            self.mark_object_changed()
