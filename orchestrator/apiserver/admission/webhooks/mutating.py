"""Mutating webhooks: one after the other, each sees what the ones before it changed.

If a webhook changed the object, the built-in plugins run again. Then the webhooks with ``reinvocationPolicy: IfNeeded``
run a second time, if the object was changed after they had seen it.
"""

from __future__ import annotations

from typing import Any

import orjson

from orchestrator.api.custom.catalog import Catalog
from orchestrator.apimachinery.copying import deep
from orchestrator.apiserver.admission.matching.reinvocation import Invoked
from orchestrator.apiserver.admission.matching.request import old_of
from orchestrator.apiserver.admission.matching.views import patched
from orchestrator.apiserver.admission.webhooks.calling import Caller
from orchestrator.apiserver.admission.webhooks.configurations import MUTATING, Invocation, Webhook
from orchestrator.apiserver.admission.webhooks.refusals import nothing_to_change
from orchestrator.apiserver.admission.webhooks.selection import Selection
from orchestrator.apiserver.writes.write import Write

MUTATION, PATCH = "mutation.webhook.admission.k8s.io", "patch.webhook.admission.k8s.io"
"""Prefixes of audit annotations."""


class Mutating:
    """One per server."""

    def __init__(self, selection: Selection, caller: Caller, kinds: Catalog) -> None:
        self._selection = selection
        self._caller = caller
        self._kinds = kinds

    def concerns(self, write: Write) -> bool:
        return self._selection.concerns(MUTATING, write)

    def again(self, write: Write) -> bool:
        """Whether a webhook has to run a second time."""
        invoked = write.invoked
        if invoked is None:
            return False
        invoked.compare(write.new)
        return bool(invoked.due)

    async def run(self, write: Write) -> None:
        """The second run for a write calls only the webhooks that are due."""
        first = write.invoked is None
        invoked = write.invoked = write.invoked or Invoked()
        for each in self._selection.covering(MUTATING, write):
            key = each.webhook.configuration, each.webhook.name
            await self._selection.prepare(write, [each])
            if (first or key in invoked.due) and self._selection.selects(write, each):
                if await self._call(write, each, 0 if first else 1):
                    invoked.changed()
                if each.webhook.reinvoked:
                    invoked.unchanged.add(key)
        invoked.last = deep(write.new) if first and invoked.unchanged else None

    async def _call(self, write: Write, invocation: Invocation, turn: int) -> bool:
        """Call one webhook and apply its patch. Returns whether the object changed."""
        webhook, view = invocation.webhook, self._selection.view
        new, old = view(write, write.new, invocation), view(write, old_of(write), invocation)
        place = f"round_{turn}_index_{webhook.index}"
        open_key = f"failed-open.{MUTATION}/{place}"
        given = await self._caller.ask(write, invocation, new, old, mutating=True, failed_open=open_key)
        patch = None if given is None else given.patch
        changed = False
        if patch:
            if new is None:
                raise nothing_to_change(webhook.name)
            made = patched(self._kinds, new, patch, invocation.resource, write.call.subresource)
            changed = made != new
            write.new = await self._selection.requested(write, made)
            write.annotate(f"{PATCH}/{place}", _annotation(webhook, patch=patch, patchType="JSONPatch"))
        write.annotate(f"{MUTATION}/{place}", _annotation(webhook, mutated=changed))
        return changed


def _annotation(webhook: Webhook, **facts: Any) -> str:
    return orjson.dumps({"configuration": webhook.configuration, "webhook": webhook.name, **facts}).decode()
