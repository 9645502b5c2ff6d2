"""Error responses of the API: ``Status`` objects with the messages, reasons and codes that clients check.

``resource`` is always the plural name. As upstream, only ``invalid`` takes the kind instead.
"""

from collections.abc import Sequence
from typing import Any

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, aggregate_errors
from orchestrator.apimachinery.limits import LimitError, TooDeep
from orchestrator.apimachinery.quoting import quote
from orchestrator.apimachinery.status_error import StatusError as StatusError

OBJECT_MODIFIED = "the object has been modified; please apply your changes to the latest version and try again"
NO_SUCH_ROUTE = "the server could not find the requested resource"

MAX_CAUSES = 1000
"""The most field errors in one response."""


def status(code: int, reason: str, message: str, details: Object | None = None) -> StatusError:
    """A failure ``Status`` with its fields in Kubernetes' order; omits empty details."""
    obj: Object = {
        "kind": "Status",
        "apiVersion": "v1",
        "metadata": {},
        "status": "Failure",
        "message": message,
        "reason": reason,
    }
    if details is not None:
        obj["details"] = {key: value for key, value in details.items() if value}
    obj["code"] = code
    return StatusError(obj)


def from_status(obj: Object) -> StatusError:
    """The exception for a ``Status`` received from a server."""
    return StatusError(obj)


def success(group: str = "", resource: str = "", name: str = "", uid: str = "") -> Object:
    """The response to a delete that removed the object at once."""
    details = {"name": name, "group": group, "kind": resource, "uid": uid}
    return {
        "kind": "Status",
        "apiVersion": "v1",
        "metadata": {},
        "status": "Success",
        "details": {key: value for key, value in details.items() if value},
    }


def qualify_name(group: str, name: str) -> str:
    """Returns the name with its group, such as ``deployments.apps``, or the name alone in the core group."""
    return f"{name}.{group}" if group else name


def _build_details(group: str, resource: str, name: str = "", **more: Any) -> Object:
    return {"name": name, "group": group, "kind": resource, **more}


def not_found(group: str, resource: str, name: str) -> StatusError:
    message = f"{qualify_name(group, resource)} {quote(name)} not found"
    return status(404, "NotFound", message, _build_details(group, resource, name))


def no_such_route() -> StatusError:
    """404 for an unknown path: no such group, version, resource or subresource."""
    return status(404, "NotFound", NO_SUCH_ROUTE, {})


def already_exists(group: str, resource: str, name: str, *, is_terminating: bool = False) -> StatusError:
    prefix = "object is being deleted: " if is_terminating else ""
    message = f"{prefix}{qualify_name(group, resource)} {quote(name)} already exists"
    return status(409, "AlreadyExists", message, _build_details(group, resource, name))


def generate_name_conflict(group: str, resource: str, name: str, retry_seconds: int = 1) -> StatusError:
    message = (
        f"{qualify_name(group, resource)} {quote(name)} already exists, "
        "the server was not able to generate a unique name for the object"
    )
    return status(409, "AlreadyExists", message, _build_details(group, resource, name, retryAfterSeconds=retry_seconds))


def conflict(group: str, resource: str, name: str, reason: str = OBJECT_MODIFIED) -> StatusError:
    message = f"Operation cannot be fulfilled on {qualify_name(group, resource)} {quote(name)}: {reason}"
    return status(409, "Conflict", message, _build_details(group, resource, name))


def apply_conflict(message: str, causes: Sequence[Object]) -> StatusError:
    """409 for server-side apply. Each cause has the reason ``FieldManagerConflict``, a message and a field."""
    return status(409, "Conflict", message, {"causes": list(causes)})


def invalid(group: str, kind: str, name: str, errors: Sequence[FieldError]) -> StatusError:
    """422 with one cause per field error. ``kind`` is the kind, not the resource."""
    errors = errors[:MAX_CAUSES]
    causes = [_build_cause(error) for error in errors]
    message = f"{qualify_name(group, kind)} {quote(name)} is invalid"
    if errors:
        message = f"{message}: {aggregate_errors(errors)}"
    return status(422, "Invalid", message, _build_details(group, kind, name, causes=causes))


def _build_cause(error: FieldError) -> Object:
    cause = {"reason": str(error.type), "message": error.body(), "field": error.field}
    return {key: value for key, value in cause.items() if value}


def bad_request(message: str) -> StatusError:
    return status(400, "BadRequest", message)


def beyond_limit(error: LimitError) -> StatusError:
    """400 for a document that is nested too deeply, 413 for a document that is too large."""
    return bad_request(str(error)) if isinstance(error, TooDeep) else too_large(str(error))


def unauthorized(message: str = "Unauthorized") -> StatusError:
    return status(401, "Unauthorized", message)


def forbidden(group: str, resource: str, name: str, reason: str) -> StatusError:
    if not resource and not group:
        message = f"forbidden: {reason}"
    elif name:
        message = f"{qualify_name(group, resource)} {quote(name)} is forbidden: {reason}"
    else:
        message = f"{qualify_name(group, resource)} is forbidden: {reason}"
    return status(403, "Forbidden", message, _build_details(group, resource, name))


def method_not_allowed(group: str, resource: str, action: str) -> StatusError:
    message = f"{action} is not supported on resources of kind {quote(qualify_name(group, resource))}"
    return status(405, "MethodNotAllowed", message, _build_details(group, resource))


def method_not_served() -> StatusError:
    """405 for a path that does not support the HTTP method."""
    text = "the server does not allow this method on the requested resource"
    return status(405, "MethodNotAllowed", text, {})


def not_acceptable(accepted: Sequence[str]) -> StatusError:
    message = f"only the following media types are accepted: {', '.join(accepted)}"
    return status(406, "NotAcceptable", message)


def unsupported_media_type(accepted: Sequence[str]) -> StatusError:
    message = f"the body of the request was in an unknown format - accepted media types include: {', '.join(accepted)}"
    return status(415, "UnsupportedMediaType", message)


def expired(message: str) -> StatusError:
    """410 for a resourceVersion or continue token older than the retained history."""
    return status(410, "Expired", message)


def gone(message: str) -> StatusError:
    return status(410, "Gone", message)


def too_large(message: str) -> StatusError:
    return status(413, "RequestEntityTooLarge", f"Request entity too large: {message}")


def too_many_requests(message: str, retry_seconds: int = 1) -> StatusError:
    return status(429, "TooManyRequests", message, {"retryAfterSeconds": retry_seconds})


def timeout(message: str, retry_seconds: int = 0) -> StatusError:
    return status(504, "Timeout", f"Timeout: {message}", {"retryAfterSeconds": retry_seconds})


def too_large_resource_version(requested: int, current: int, retry_seconds: int = 1) -> StatusError:
    """504 for a read at a resourceVersion that does not exist yet."""
    message = f"Timeout: Too large resource version: {requested}, current: {current}"
    causes = [{"reason": "ResourceVersionTooLarge", "message": "Too large resource version"}]
    return status(504, "Timeout", message, {"causes": causes, "retryAfterSeconds": retry_seconds})


def internal(message: str) -> StatusError:
    details = {"causes": [{"message": message}]}
    return status(500, "InternalError", f"Internal error occurred: {message}", details)


def service_unavailable(message: str) -> StatusError:
    return status(503, "ServiceUnavailable", message)
