"""The exception for an error response of the API, shared by the server and all clients.

It is separate from ``errors``, which builds the responses, because the command line must start without that import.
"""

from typing import Any


class StatusError(Exception):
    """An error that becomes the response to a request. ``status`` is a complete ``Status`` object."""

    def __init__(self, status: dict[str, Any]) -> None:
        super().__init__(status.get("message", ""))
        self.status = status

    @property
    def code(self) -> int:
        return int(self.status.get("code", 500))

    @property
    def reason(self) -> str:
        return str(self.status.get("reason", ""))

    @property
    def message(self) -> str:
        return str(self.status.get("message", ""))

    def __reduce__(self) -> tuple[Any, ...]:
        return StatusError, (self.status,)


def needs_new_list(document: dict[str, Any]) -> bool:
    """Whether a ``Status`` refuses a resourceVersion: as expired, or as too new because the state has gone back."""
    causes = (document.get("details") or {}).get("causes") or ()
    return document.get("code") == 410 or any(cause.get("reason") == "ResourceVersionTooLarge" for cause in causes)


def is_admission_refusal(error: BaseException | None) -> bool:
    """Whether an admission webhook or policy has refused a request, or a webhook was unreachable.

    Only the message tells, because webhooks and policies choose their own codes.
    """
    phrases = ("failed calling webhook", "denied the request", "denied request")
    return isinstance(error, StatusError) and any(phrase in error.message for phrase in phrases)
