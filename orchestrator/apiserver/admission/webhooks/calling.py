"""One call of a webhook: the review, the answer, and what the caller and the audit record learn from it."""

from __future__ import annotations

import random
from typing import Any

from orchestrator.apiserver.admission.matching.request import describe
from orchestrator.apiserver.admission.webhooks.client import WebhookClient
from orchestrator.apiserver.admission.webhooks.configurations import Invocation
from orchestrator.apiserver.admission.webhooks.refusals import CallFailed, denied, failed, no_dry_run
from orchestrator.apiserver.admission.webhooks.review import Answer, answer, question
from orchestrator.apiserver.uids import new_uid
from orchestrator.apiserver.writes.write import Write

UNKNOWN_VERSION = (
    "could not create admission objects: webhook does not accept known AdmissionReview versions (v1, v1beta1)"
)


class Caller:
    """One per server."""

    def __init__(self, client: WebhookClient, source: random.Random) -> None:
        self._client = client
        self._random = source

    async def ask(
        self, write: Write, invocation: Invocation, new: Any, old: Any, *, mutating: bool, failed_open: str
    ) -> Answer | None:
        """Call the webhook and return its answer. If the call fails and the ``failurePolicy`` is Ignore, add the audit
        annotation ``failed_open`` and return None.

        Raises ``StatusError`` if the webhook denies the request, or cannot be called.
        """
        webhook = invocation.webhook
        if write.call.options.dry_run and not webhook.dry_run:
            raise no_dry_run(webhook.name)
        try:
            given = await self._answer(write, invocation, new, old, mutating=mutating)
        except CallFailed as failure:
            if not webhook.ignores_failure:
                raise failed(webhook.name, failure.reason) from failure
            write.annotate(failed_open, webhook.name)
            return None
        for key, value in given.annotations.items():
            write.annotate(f"{webhook.name}/{key}", value)
        warnings = write.call.warnings
        warnings.extend(text for text in dict.fromkeys(given.warnings) if text not in warnings)
        if not given.allowed:
            raise denied(webhook.name, given.status)
        return given

    async def _answer(self, write: Write, invocation: Invocation, new: Any, old: Any, *, mutating: bool) -> Answer:
        webhook = invocation.webhook
        if not webhook.version:
            raise CallFailed(UNKNOWN_VERSION)
        uid = new_uid(self._random)
        body = question(webhook.version, uid, describe(write, invocation.resource), new, old)
        try:
            reply = await self._client.post(webhook.address, webhook.timeout_seconds, body)
        except CallFailed as failure:
            raise CallFailed(f"failed to call webhook: {failure.reason}") from failure
        return answer(reply, webhook.version, uid, mutating=mutating)
