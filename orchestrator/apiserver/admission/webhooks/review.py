"""Encodes the ``AdmissionReview`` request to a webhook, and parses its response. Pure."""

from typing import Any

import msgspec
import orjson

from orchestrator.api.codec.answers import Answer, AnswerError, decode_object, format_kind
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quoting import quote
from orchestrator.apiserver.admission.webhooks.denials import CallFailed
from orchestrator.apiserver.answer_types import ApiStruct, Status, UserInfo

INVALID = "received invalid webhook response: "


class AdmissionResponse(msgspec.Struct, frozen=True):
    """A valid response."""

    allowed: bool
    patch: Any = None
    """The JSON patch; None or empty: nothing is to be changed."""
    status: Object | None = None
    warnings: tuple[str, ...] = ()
    annotations: dict[str, str] = {}


class _GroupVersionKind(ApiStruct, frozen=True):
    group: str = ""
    version: str = ""
    kind: str = ""


class _GroupVersionResource(ApiStruct, frozen=True):
    group: str = ""
    version: str = ""
    resource: str = ""


class _Request(ApiStruct, frozen=True):
    """The request, which many webhooks send back."""

    uid: str = ""
    kind: _GroupVersionKind | None = None
    resource: _GroupVersionResource | None = None
    sub_resource: str = ""
    request_kind: _GroupVersionKind | None = None
    request_resource: _GroupVersionResource | None = None
    request_sub_resource: str = ""
    name: str = ""
    namespace: str = ""
    operation: str = ""
    user_info: UserInfo | None = None
    dry_run: bool = False


class _Response(ApiStruct, frozen=True):
    uid: str = ""
    allowed: bool = False
    status: Status | None = None
    patch: bytes = b""
    patch_type: str | None = None
    audit_annotations: dict[str, str] = {}
    warnings: list[str] = []


class _Review(ApiStruct, frozen=True):
    api_version: str = ""
    kind: str = ""
    request: _Request | None = None
    response: _Response | None = None


def encode_review_request(version: str, uid: str, request: Object, new: Any, old: Any) -> bytes:
    """The body of the call. ``new`` and ``old`` are objects, or their JSON as ``orjson.Fragment``."""
    admission_request = {"uid": uid, **request, "object": new, "oldObject": old}
    return orjson.dumps(
        {"kind": "AdmissionReview", "apiVersion": f"admission.k8s.io/{version}", "request": admission_request}
    )


def parse_review_response(body: bytes, version: str, uid: str, *, mutating: bool) -> AdmissionResponse:
    """Parse a webhook's response. Raises ``CallFailed`` if it is not a valid AdmissionReview for the request."""
    expected = f"admission.k8s.io/{version}", "AdmissionReview"
    try:
        review = decode_object(body, _Review, *expected)
    except AnswerError as error:
        raise CallFailed(f"failed to call webhook: {error}") from error
    response = review.response
    if response is None:
        raise CallFailed(f"{INVALID}webhook response was absent")
    strict = version == "v1"
    if strict and response.uid != uid:
        raise CallFailed(f"{INVALID}expected response.uid={quote(uid)}, got {quote(response.uid)}")
    if strict and (actual := (review.api_version, review.kind)) != expected:
        raise CallFailed(f"{INVALID}expected webhook response of {format_kind(*expected)}, got {format_kind(*actual)}")
    patch = None
    if mutating:
        patch = _decode_patch(response, strict=strict)
    elif strict:
        _check_unpatched(response)
    status = None if response.status is None else msgspec.to_builtins(response.status)
    return AdmissionResponse(response.allowed, patch, status, tuple(response.warnings), response.audit_annotations)


def _check_unpatched(response: _Response) -> None:
    if response.patch or response.patch_type is not None:
        raise CallFailed(
            f"{INVALID}validating webhook may not return response.{'patch' if response.patch else 'patchType'}"
        )


def _decode_patch(response: _Response, *, strict: bool) -> Any:
    patch, kind = response.patch, response.patch_type
    if strict and patch and kind is None:
        raise CallFailed(f"{INVALID}webhook returned response.patch but not response.patchType")
    if strict and not patch and kind is not None:
        raise CallFailed(f"{INVALID}webhook returned response.patchType but not response.patch")
    if strict and kind == "":
        raise CallFailed(f'{INVALID}webhook returned invalid response.patchType of ""')
    if not patch or not response.allowed:  # An unusable patch must not turn a denial into an ignorable failure.
        return None
    try:
        operations = Answer(patch).decode(list[dict[str, Any]])
    except AnswerError as error:
        raise CallFailed(f"received undecodable patch in webhook response: {error}") from error
    if strict and operations and kind != "JSONPatch":
        raise CallFailed(f"unsupported patch type {quote(kind or '')}")
    return operations
