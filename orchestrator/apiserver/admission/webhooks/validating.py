"""Validating webhooks: they are called concurrently, and each has to allow the request."""

import asyncio
from collections.abc import Sequence

import orjson

from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.admission.matching.request import old_object_of
from orchestrator.apiserver.admission.webhooks.calling import WebhookCaller
from orchestrator.apiserver.admission.webhooks.configurations import VALIDATING, WebhookInvocation
from orchestrator.apiserver.admission.webhooks.selection import WebhookSelector
from orchestrator.apiserver.writes.write import Write

FAILED_OPEN = "failed-open.validating.webhook.admission.k8s.io"
"""The prefix of the audit annotation for a webhook call whose failure was ignored."""


class ValidatingWebhookPlugin:
    """The admission plugin that calls validating webhooks. Each server has one."""

    def __init__(self, selection: WebhookSelector, caller: WebhookCaller) -> None:
        self._selection = selection
        self._caller = caller

    def applies_to(self, write: Write) -> bool:
        return self._selection.has_matching_webhook(VALIDATING, write)

    async def run(self, write: Write) -> None:
        """Call the validating webhooks for a write. When all have responded, raise the first denial."""
        selection = self._selection
        await selection.prepare_conversions(write, selection.registry.find_candidates(VALIDATING, write))
        selected = [
            invocation
            for invocation in selection.registry.find_candidates(VALIDATING, write)
            if await selection.is_selected(write, invocation)
        ]
        if len(selected) == 1:
            await self._call_webhook(write, selected[0], 0, *self._encode_objects(write, selected[0]))
        elif selected:
            await self._call_all(write, selected)

    async def _call_all(self, write: Write, selected: Sequence[WebhookInvocation]) -> None:
        by_version = {candidate.resource.api_version: candidate for candidate in selected}
        objects = {version: self._encode_objects(write, candidate) for version, candidate in by_version.items()}
        denials: list[errors.StatusError] = []

        async def call(invocation: WebhookInvocation, index: int) -> None:
            try:
                await self._call_webhook(write, invocation, index, *objects[invocation.resource.api_version])
            except errors.StatusError as denial:
                denials.append(denial)

        async with asyncio.TaskGroup() as group:
            for index, candidate in enumerate(selected):
                group.create_task(call(candidate, index), name=f"webhook {candidate.webhook.name}")
        if denials:
            raise denials[0]

    async def _call_webhook(
        self, write: Write, invocation: WebhookInvocation, index: int, new: orjson.Fragment, old: orjson.Fragment
    ) -> None:
        open_key = f"{FAILED_OPEN}/round_0_index_{index}"
        await self._caller.call_webhook(write, invocation, new, old, mutating=False, failed_open=open_key)

    def _encode_objects(self, write: Write, invocation: WebhookInvocation) -> tuple[orjson.Fragment, orjson.Fragment]:
        """The new and the old object as JSON, in the version that the webhook receives."""
        view = self._selection.view_for_webhook
        return _encode_fragment(view(write, write.new, invocation)), _encode_fragment(
            view(write, old_object_of(write), invocation)
        )


def _encode_fragment(obj: Object | None) -> orjson.Fragment:
    return orjson.Fragment(orjson.dumps(obj))
