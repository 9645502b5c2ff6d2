"""The result of a reconcile: done until the next change, requeue after a delay, or retry with back-off."""

import msgspec

from orchestrator.client.client import decode_status
from orchestrator.client.protocol import Response


class Outcome(msgspec.Struct, frozen=True):
    after_seconds: float | None = None
    """Reconcile again after this delay, even if nothing changes."""
    retry: bool = False
    """The reconcile failed: repeat it with exponential back-off."""
    reason: str = ""


DONE = Outcome()


def requeue_after(seconds: float) -> Outcome:
    return Outcome(after_seconds=max(0.0, seconds))


def retry(reason: str) -> Outcome:
    return Outcome(retry=True, reason=reason)


def list_failed_writes(responses: list[Response]) -> list[tuple[int, str, str]]:
    """Position, reason and message of each write of a batch that the server refused."""
    failures = []
    for position, response in enumerate(responses):
        if response.code >= 400:
            status = decode_status(response)
            failures.append((position, str(status.get("reason", "")), str(status.get("message", ""))))
    return failures
