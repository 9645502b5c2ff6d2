"""Validating webhooks: they are called concurrently, and each has to allow the request."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence

import orjson

from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.admission.matching.request import old_of
from orchestrator.apiserver.admission.webhooks.calling import Caller
from orchestrator.apiserver.admission.webhooks.configurations import VALIDATING, Invocation
from orchestrator.apiserver.admission.webhooks.selection import Selection
from orchestrator.apiserver.writes.write import Write

FAILED_OPEN = "failed-open.validating.webhook.admission.k8s.io"
"""The prefix of the audit annotation for a webhook call whose failure was ignored."""


class Validating:
    """One per server."""

    def __init__(self, selection: Selection, caller: Caller) -> None:
        self._selection = selection
        self._caller = caller

    def concerns(self, write: Write) -> bool:
        return self._selection.concerns(VALIDATING, write)

    async def run(self, write: Write) -> None:
        """Raises the first refusal, when all webhooks have answered."""
        selection = self._selection
        await selection.prepare(write, selection.covering(VALIDATING, write))
        chosen = [each for each in selection.covering(VALIDATING, write) if selection.selects(write, each)]
        if len(chosen) == 1:
            await self._call(write, chosen[0], 0, *self._encoded(write, chosen[0]))
        elif chosen:
            await self._call_all(write, chosen)

    async def _call_all(self, write: Write, chosen: Sequence[Invocation]) -> None:
        by_version = {each.resource.api_version: each for each in chosen}
        objects = {version: self._encoded(write, each) for version, each in by_version.items()}
        refusals: list[errors.StatusError] = []

        async def call(invocation: Invocation, index: int) -> None:
            try:
                await self._call(write, invocation, index, *objects[invocation.resource.api_version])
            except errors.StatusError as refusal:
                refusals.append(refusal)

        async with asyncio.TaskGroup() as group:
            for index, each in enumerate(chosen):
                group.create_task(call(each, index), name=f"webhook {each.webhook.name}")
        if refusals:
            raise refusals[0]

    async def _call(
        self, write: Write, invocation: Invocation, index: int, new: orjson.Fragment, old: orjson.Fragment
    ) -> None:
        open_key = f"{FAILED_OPEN}/round_0_index_{index}"
        await self._caller.ask(write, invocation, new, old, mutating=False, failed_open=open_key)

    def _encoded(self, write: Write, invocation: Invocation) -> tuple[orjson.Fragment, orjson.Fragment]:
        """The new and the old object as JSON, in the version that the webhook receives."""
        view = self._selection.view
        return _fragment(view(write, write.new, invocation)), _fragment(view(write, old_of(write), invocation))


def _fragment(obj: Object | None) -> orjson.Fragment:
    return orjson.Fragment(orjson.dumps(obj))
