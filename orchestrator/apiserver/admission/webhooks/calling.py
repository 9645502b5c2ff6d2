"""One call of a webhook: the review, the response, and what the caller and the audit record learn from it."""

import random
from typing import Any

from orchestrator.api.reason import Reason
from orchestrator.apiserver.admission.matching.request import build_admission_request
from orchestrator.apiserver.admission.webhooks.client import WebhookClient
from orchestrator.apiserver.admission.webhooks.configurations import WebhookInvocation
from orchestrator.apiserver.admission.webhooks.denials import (
    CallFailed,
    call_failed_error,
    dry_run_unsupported_error,
    webhook_denied_error,
)
from orchestrator.apiserver.admission.webhooks.review import (
    AdmissionResponse,
    encode_review_request,
    parse_review_response,
)
from orchestrator.apiserver.uids import new_uid
from orchestrator.apiserver.writes.write import Write

UNKNOWN_VERSION = (
    "could not create admission objects: webhook does not accept known AdmissionReview versions (v1, v1beta1)"
)


class WebhookCaller:
    """Calls admission webhooks and applies their failure policies. Each server has one."""

    def __init__(self, client: WebhookClient, source: random.Random) -> None:
        self._client = client
        self._random = source

    async def call_webhook(
        self, write: Write, invocation: WebhookInvocation, new: Any, old: Any, *, mutating: bool, failed_open: str
    ) -> AdmissionResponse | None:
        """Call the webhook and return its response. If the call fails and the ``failurePolicy`` is Ignore, add the
        audit annotation ``failed_open`` and return None.

        Raises ``StatusError`` if the webhook denies the request, or cannot be called.
        """
        webhook = invocation.webhook
        owner = f"{'mutating' if mutating else 'validating'}webhookconfiguration/{webhook.configuration}"
        if write.call.options.dry_run and not webhook.dry_run:
            raise dry_run_unsupported_error(webhook.name)
        try:
            response = await self._exchange_review(write, invocation, new, old, mutating=mutating)
        except CallFailed as failure:
            if not webhook.ignores_failure:
                text, remedy = "the webhook must respond", "Repair its server, or set failurePolicy to Ignore."
                write.record_reason(Reason(text, "failurePolicy", owner, remedy), webhook.name)
                raise call_failed_error(webhook.name, failure.reason) from failure
            write.annotate(failed_open, webhook.name)
            return None
        for key, value in response.annotations.items():
            write.annotate(f"{webhook.name}/{key}", value)
        warnings = write.call.warnings
        warnings.extend(text for text in dict.fromkeys(response.warnings) if text not in warnings)
        if not response.allowed:
            remedy = "Change the template as the webhook demands."
            write.record_reason(Reason("the webhook covers this request", "rules", owner, remedy), webhook.name)
            raise webhook_denied_error(webhook.name, response.status)
        return response

    async def _exchange_review(
        self, write: Write, invocation: WebhookInvocation, new: Any, old: Any, *, mutating: bool
    ) -> AdmissionResponse:
        webhook = invocation.webhook
        if not webhook.version:
            raise CallFailed(UNKNOWN_VERSION)
        uid = new_uid(self._random)
        body = encode_review_request(
            webhook.version, uid, build_admission_request(write, invocation.resource), new, old
        )
        try:
            reply = await self._client.post(webhook.address, webhook.timeout_seconds, body)
        except CallFailed as failure:
            raise CallFailed(f"failed to call webhook: {failure.reason}") from failure
        return parse_review_response(reply, webhook.version, uid, mutating=mutating)
