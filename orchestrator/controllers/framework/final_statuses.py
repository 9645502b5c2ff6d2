"""Recognizes the watch event of a status after which the controller has nothing left to do."""

from collections.abc import Iterable

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.view import View
from orchestrator.controllers.framework.keys import own_keys


class FinalStatuses:
    """Holds each final status from its write until the next change of its object."""

    __slots__ = ("_written",)

    def __init__(self) -> None:
        self._written: dict[str, tuple[int, Object]] = {}

    def expect(self, workload: View, status: Object) -> None:
        """Call this method before writing a status from which another reconcile would compute the same status."""
        self._written[workload.key] = workload.revision, status

    def forget(self, key: str) -> None:
        """Have the event wake ``key`` after all, because another reconcile is waiting for it."""
        self._written.pop(key, None)

    def list_own_keys(self, old: View | None, new: View | None) -> Iterable[str]:
        """Like ``own_keys``, but the expected write needs no work."""
        written = None if old is None else self._written.pop(old.key, None)
        if written is None or old is None or new is None:
            return own_keys(old, new)
        # After a new list, one change can hold further writes. Those to the spec, and a deletion, raise the generation.
        return () if written == (old.revision, new.status) and old.generation == new.generation else (new.key,)
