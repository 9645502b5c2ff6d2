"""The errors for requests that a webhook refuses, with Kubernetes' messages, on which clients and tests rely. Pure."""

from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quoting import quote


class CallFailed(Exception):
    """The webhook gave no valid response. What that means for the request is decided by its ``failurePolicy``."""

    def __init__(self, reason: str) -> None:
        super().__init__(reason)
        self.reason = reason


def webhook_denied_error(webhook: str, status: Object | None) -> errors.StatusError:
    """The error for a request that a webhook denied, with ``status`` as its reason."""
    webhook_status = dict(status or {})
    title = f"admission webhook {quote(webhook)} denied the request"
    reason = webhook_status.get("message") or webhook_status.get("reason")
    code = webhook_status.get("code") or 0
    result: Object = {
        "kind": "Status",
        "apiVersion": "v1",
        "metadata": {},
        "status": "Failure",
        "message": f"{title}: {reason}" if reason else f"{title} without explanation",
        "reason": webhook_status.get("reason"),
        "details": webhook_status.get("details"),
        "code": code if 400 <= code < 600 else 400,
    }
    return errors.StatusError({key: value for key, value in result.items() if value is not None})


def call_failed_error(webhook: str, reason: str) -> errors.StatusError:
    return errors.internal(f"failed calling webhook {quote(webhook)}: {reason}")


def dry_run_unsupported_error(webhook: str) -> errors.StatusError:
    return errors.bad_request(f"admission webhook {quote(webhook)} does not support dry run")


def unexpected_patch_error(webhook: str) -> errors.StatusError:
    reason = "attempted to modify the object, which is not supported for this operation"
    return errors.internal(f"admission webhook {quote(webhook)} {reason}")
