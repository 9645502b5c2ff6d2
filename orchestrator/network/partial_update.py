"""Applies an update that is built from many objects, even if some of the objects make it fail.

The kernel accepts or refuses a table as a whole, and a routing table is computed from all its objects together. If such
an update fails, trial runs without effect find the objects at fault, and a fallback takes the place of each of them.
"""

from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from itertools import groupby
from typing import Concatenate, NamedTuple

from orchestrator.client.boundary import ObjectBoundary
from orchestrator.client.recorder import InvolvedObject
from orchestrator.network.changes import replace_entries
from orchestrator.network.proxy.errors import RulesError

STEP = "update"
"""The step under which the boundary records the failures."""


class UpdateTarget[Part](NamedTuple):
    apply: Callable[Concatenate[Mapping[str, Part], Collection[str] | None, ...], Awaitable[object]]
    """Replaces the parts with the given keys, and removes those that the mapping lacks.

    If the keys are None, the mapping is the whole content of the target. That is so in the first call and after a call
    that has raised, so the target need not repair what a failed call has left behind.
    """
    check: Callable[[Mapping[str, Part]], Awaitable[object]]
    """Raises what ``apply`` would raise because of this whole content, and changes nothing."""
    describe: Callable[[str], InvolvedObject | None]
    """The object with a key; None if the object has been deleted."""
    list_fallbacks: Callable[[Part], Sequence[Part | None]] | None = None
    """What may replace a part that fails, best first. None leaves the object out, and the last fallback must not fail.

    By default the object keeps the part that was last applied, or else is left out.
    """


class PartialUpdater[Part]:
    """Updates one target, and suspends the objects whose parts fail.

    A part that has failed is tried again when it changes, or after ``allow_retry``.
    """

    def __init__(self, target: UpdateTarget[Part], boundary: ObjectBoundary) -> None:
        self._target = target
        self._boundary = boundary
        self.applied: dict[str, Part] = {}
        """The content of the target, including the fallbacks."""
        self._failed: dict[str, tuple[Part, Part | None]] = {}
        """Each part that has failed, with the fallback that replaces it."""
        self._retried: list[str] = []
        self._is_intact = False
        """Whether the last call of ``apply`` has succeeded."""

    def allow_retry(self, key: str) -> None:
        if self._failed.pop(key, None) is not None:
            self._retried.append(key)

    async def update(
        self, wanted: Mapping[str, Part], changed: Collection[str] | None = None, *arguments: object
    ) -> None:
        """Apply ``wanted``. Raises the exception of a failure that belongs to no object.

        ``changed`` has all keys whose parts may differ from the last update; None stands for all keys. If two parts
        fail only together, the later part is at fault. ``arguments`` are passed on to the target's ``apply``.
        """
        self._failed = {key: entry for key, entry in self._failed.items() if wanted.get(key) == entry[0]}
        keys = dict.fromkeys([*changed, *self._retried]) if changed is not None and self._is_intact else None
        self._retried = []
        try:
            await self._apply(wanted, keys, arguments)
        except Exception:
            if not await self._replace_failing_parts(wanted):
                raise
            await self._apply(wanted, None, arguments)
        for key in self._boundary.suspended.keys() - {*self._failed, *self._retried}:
            self._boundary.report_success(key, STEP)

    def _select_parts(self, wanted: Mapping[str, Part], keys: Collection[str]) -> dict[str, Part | None]:
        return {key: self._failed[key][1] if key in self._failed else wanted.get(key) for key in keys}

    async def _apply(
        self, wanted: Mapping[str, Part], keys: Collection[str] | None, arguments: Sequence[object]
    ) -> None:
        parts = _omit_missing(self._select_parts(wanted, wanted if keys is None else keys))
        self._is_intact = False
        await self._target.apply(parts, keys, *arguments)
        self._is_intact = True
        replace_entries(self.applied, parts, keys)

    async def _replace_failing_parts(self, wanted: Mapping[str, Part]) -> bool:
        """Returns whether any part is at fault."""
        selected = self._select_parts(wanted, wanted)
        accepted = {key: self._list_fallbacks(key, part)[-1] for key, part in wanted.items()}
        if await self._find_error(selected) is None or await self._find_error(accepted) is not None:
            return False
        errors: dict[str, Exception] = {}
        # Usually a changed part is at fault, and each run of unchanged parts then needs only one trial.
        for _, keys in groupby(selected, lambda key: selected[key] == self.applied.get(key)):
            errors |= await self._accept_parts({key: selected[key] for key in keys}, accepted)
        for key, error in errors.items():
            for fallback in self._list_fallbacks(key, wanted[key])[:-1]:
                if not await self._accept_parts({key: fallback}, accepted):
                    break
            self._failed[key] = wanted[key], accepted[key]
            self._report_error(key, error)
        return bool(errors)

    async def _accept_parts(
        self, parts: dict[str, Part | None], accepted: dict[str, Part | None]
    ) -> dict[str, Exception]:
        """Move the parts that pass into ``accepted``, by bisection. Returns the errors of the other parts."""
        error = await self._find_error(accepted | parts)
        if error is None:
            accepted |= parts
            return {}
        if len(parts) == 1:
            return dict.fromkeys(parts, error)
        items, middle = list(parts.items()), len(parts) // 2
        errors = await self._accept_parts(dict(items[:middle]), accepted)
        return errors | await self._accept_parts(dict(items[middle:]), accepted)

    async def _find_error(self, parts: Mapping[str, Part | None]) -> Exception | None:
        try:
            await self._target.check(_omit_missing(parts))
        except Exception as error:
            return error
        return None

    def _list_fallbacks(self, key: str, part: Part) -> Sequence[Part | None]:
        if self._target.list_fallbacks is not None:
            return self._target.list_fallbacks(part)
        return (self.applied[key], None) if key in self.applied else (None,)

    def _report_error(self, key: str, error: Exception) -> None:
        if (about := self._target.describe(key)) is None:
            return
        if isinstance(error, RulesError):
            self._boundary.report_failure(key, about, f"the kernel refuses its rules: {error}", STEP)
        else:
            self._boundary.report_exception(key, about, error, STEP)


def _omit_missing[Part](parts: Mapping[str, Part | None]) -> dict[str, Part]:
    return {key: part for key, part in parts.items() if part is not None}
