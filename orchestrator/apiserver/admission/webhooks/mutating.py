"""Mutating webhooks: one after the other, each sees what the ones before it changed.

If a webhook changed the object, the built-in plugins run again. Then the webhooks with ``reinvocationPolicy: IfNeeded``
run a second time, if the object was changed after they had seen it.
"""

from typing import Any

import orjson

from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.apimachinery.copying import deep_copy
from orchestrator.apiserver.admission.matching.reinvocation import ReinvocationState
from orchestrator.apiserver.admission.matching.request import old_object_of
from orchestrator.apiserver.admission.matching.views import apply_admission_patch
from orchestrator.apiserver.admission.webhooks.calling import WebhookCaller
from orchestrator.apiserver.admission.webhooks.configurations import MUTATING, Webhook, WebhookInvocation
from orchestrator.apiserver.admission.webhooks.denials import unexpected_patch_error
from orchestrator.apiserver.admission.webhooks.selection import WebhookSelector
from orchestrator.apiserver.offloading import Offloader
from orchestrator.apiserver.writes.write import Write

MUTATION, PATCH = "mutation.webhook.admission.k8s.io", "patch.webhook.admission.k8s.io"
"""Prefixes of audit annotations."""


class MutatingWebhookPlugin:
    """The admission plugin that calls mutating webhooks. Each server has one."""

    def __init__(
        self, selection: WebhookSelector, caller: WebhookCaller, kinds: ResourceCatalog, offloader: Offloader
    ) -> None:
        self._offloader = offloader
        self._selection = selection
        self._caller = caller
        self._kinds = kinds

    def applies_to(self, write: Write) -> bool:
        return self._selection.has_matching_webhook(MUTATING, write)

    def needs_reinvocation(self, write: Write) -> bool:
        """Whether a webhook has to run a second time."""
        invoked = write.invoked_webhooks
        if invoked is None:
            return False
        invoked.detect_changes(write.new)
        return bool(invoked.to_reinvoke)

    async def run(self, write: Write) -> None:
        """Call the mutating webhooks for a write. A second run calls only the webhooks that are due."""
        first = write.invoked_webhooks is None
        invoked = write.invoked_webhooks = write.invoked_webhooks or ReinvocationState()
        for invocation in self._selection.registry.iter_candidates(MUTATING, write):
            key = invocation.webhook.configuration, invocation.webhook.name
            await self._selection.prepare_conversions(write, [invocation])
            if (first or key in invoked.to_reinvoke) and await self._selection.is_selected(write, invocation):
                if await self._call_and_patch(write, invocation, 0 if first else 1):
                    invoked.mark_object_changed()
                if invocation.webhook.reinvoked:
                    invoked.up_to_date.add(key)
        invoked.last_object = deep_copy(write.new) if first and invoked.up_to_date else None

    async def _call_and_patch(self, write: Write, invocation: WebhookInvocation, round_number: int) -> bool:
        """Call one webhook and apply its patch. Returns whether the object changed."""
        webhook, view = invocation.webhook, self._selection.view_for_webhook
        new, old = view(write, write.new, invocation), view(write, old_object_of(write), invocation)
        place = f"round_{round_number}_index_{self._selection.registry.find_position(MUTATING, webhook)}"
        open_key = f"failed-open.{MUTATION}/{place}"
        response = await self._caller.call_webhook(write, invocation, new, old, mutating=True, failed_open=open_key)
        patch = None if response is None else response.patch
        changed = False
        if patch:
            if new is None:
                raise unexpected_patch_error(webhook.name)
            run = self._offloader.run_in_thread if write.is_heavy else self._offloader.run
            mutated = await run(
                apply_admission_patch, self._kinds, new, patch, invocation.resource, write.call.subresource
            )
            changed = mutated != new
            write.new = await self._selection.convert_to_requested_version(write, mutated)
            write.annotate(f"{PATCH}/{place}", _format_audit_annotation(webhook, patch=patch, patchType="JSONPatch"))
        write.annotate(f"{MUTATION}/{place}", _format_audit_annotation(webhook, mutated=changed))
        return changed


def _format_audit_annotation(webhook: Webhook, **fields: Any) -> str:
    return orjson.dumps({"configuration": webhook.configuration, "webhook": webhook.name, **fields}).decode()
