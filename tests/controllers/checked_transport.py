"""A transport that notes the requests of a controller that the API server must never refuse."""

import re
from collections import Counter

from orchestrator.apimachinery.encoded import decode_part
from orchestrator.client.mailbox import MailboxTransport

MISSING_PERMISSION = re.compile(
    r"cannot \w+ resource|attempting to grant|cannot set (blockOwnerDeletion|an ownerRef)|must have cluster-admin"
)


class CheckedTransport(MailboxTransport):
    """Counts each request in ``requests``, and adds missing permissions and invalid objects to ``faults``.

    A controller retries or ignores such a response, so the state that a test asserts need not show it.
    """

    def __init__(self, api, identity, requests: Counter[str], faults: list[str]) -> None:
        super().__init__(api, identity)
        self._requests = requests
        self._faults = faults

    async def request(self, request):
        response = await super().request(request)
        self._check_response(request, response)
        return response

    async def batch(self, requests):
        responses = await super().batch(requests)
        for request, response in zip(requests, responses, strict=True):
            self._check_response(request, response)
        return responses

    def _check_response(self, request, response) -> None:
        target = request.target
        label = f"{request.verb} {target.resource}/{target.subresource}".removesuffix("/")
        self._requests[label] += 1
        messages = [warning for warning in response.warnings if warning.startswith("unknown field")]
        if response.code in (400, 403, 405, 415, 422):
            message = decode_part(response.body)["message"]
            if response.code != 403 or MISSING_PERMISSION.search(message):
                messages.append(message)
        self._faults += [f"{self._identity.user}: {label}: {message}" for message in messages]
