"""The errors for requests that a webhook refuses, with Kubernetes' texts, on which clients and tests rely. Pure."""

from __future__ import annotations

from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quoting import quote


class CallFailed(Exception):
    """The webhook gave no valid answer. What that means for the request is decided by its ``failurePolicy``."""

    def __init__(self, reason: str) -> None:
        super().__init__(reason)
        self.reason = reason


def denied(webhook: str, status: Object | None) -> errors.StatusError:
    """The webhook answered that the request is not allowed, with ``status`` as its reason."""
    given = dict(status or {})
    title = f"admission webhook {quote(webhook)} denied the request"
    why = given.get("message") or given.get("reason")
    code = given.get("code") or 0
    made: Object = {
        "kind": "Status",
        "apiVersion": "v1",
        "metadata": {},
        "status": "Failure",
        "message": f"{title}: {why}" if why else f"{title} without explanation",
        "reason": given.get("reason"),
        "details": given.get("details"),
        "code": code if 400 <= code < 600 else 400,
    }
    return errors.StatusError({key: value for key, value in made.items() if value is not None})


def failed(webhook: str, reason: str) -> errors.StatusError:
    return errors.internal(f"failed calling webhook {quote(webhook)}: {reason}")


def no_dry_run(webhook: str) -> errors.StatusError:
    return errors.bad_request(f"admission webhook {quote(webhook)} does not support dry run")


def nothing_to_change(webhook: str) -> errors.StatusError:
    why = "attempted to modify the object, which is not supported for this operation"
    return errors.internal(f"admission webhook {quote(webhook)} {why}")
