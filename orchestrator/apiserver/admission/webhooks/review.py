"""Encodes the ``AdmissionReview`` request to a webhook, and parses its response. Pure."""

import base64
import binascii
from typing import Any

import msgspec
import orjson

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quoting import quote
from orchestrator.apiserver.admission.webhooks.denials import CallFailed

INVALID = "received invalid webhook response: "


class AdmissionResponse(msgspec.Struct, frozen=True):
    """A valid response."""

    allowed: bool
    patch: Any = None
    """The JSON patch; None or empty: nothing is to be changed."""
    status: Object | None = None
    warnings: tuple[str, ...] = ()
    annotations: dict[str, str] = {}


class _Response(msgspec.Struct):
    uid: str = ""
    allowed: bool = False
    status: dict[str, Any] | None = None
    patch: str | None = None
    patchType: str | None = None
    auditAnnotations: dict[str, str] | None = None
    warnings: list[str] | None = None


class _Review(msgspec.Struct):
    apiVersion: str = ""
    kind: str = ""
    response: _Response | None = None


_decode = msgspec.json.Decoder(_Review).decode


def encode_review_request(version: str, uid: str, request: Object, new: Any, old: Any) -> bytes:
    """The body of the call. ``new`` and ``old`` are objects, or their JSON as ``orjson.Fragment``."""
    admission_request = {"uid": uid, **request, "object": new, "oldObject": old}
    return orjson.dumps(
        {"kind": "AdmissionReview", "apiVersion": f"admission.k8s.io/{version}", "request": admission_request}
    )


def parse_review_response(body: bytes, version: str, uid: str, *, mutating: bool) -> AdmissionResponse:
    """Parse a webhook's response. Raises ``CallFailed`` if it is not a valid AdmissionReview for the request."""
    try:
        review = _decode(body)
    except (msgspec.DecodeError, msgspec.ValidationError) as error:
        raise CallFailed(f"failed to call webhook: couldn't get version/kind; json parse error: {error}") from error
    response = review.response
    if response is None:
        raise CallFailed(f"{INVALID}webhook response was absent")
    strict = version == "v1"
    if strict and response.uid != uid:
        raise CallFailed(f"{INVALID}expected response.uid={quote(uid)}, got {quote(response.uid)}")
    _check_kind(review, version, strict=strict)
    patch = None
    if mutating:
        patch = _decode_patch(response, strict=strict)
    elif strict:
        _check_unpatched(response)
    return AdmissionResponse(
        response.allowed,
        patch,
        response.status,
        tuple(response.warnings or ()),
        response.auditAnnotations or {},
    )


def _check_kind(review: _Review, version: str, *, strict: bool) -> None:
    """Check the apiVersion and kind of a response. Unless ``strict``, both may be absent, as in the first version of
    the protocol."""
    expected = f"admission.k8s.io/{version}", "AdmissionReview"
    actual = review.apiVersion, review.kind
    if actual == expected or (not strict and actual == ("", "")):
        return
    raise CallFailed(
        f"{INVALID}expected webhook response of {_format_group_version_kind(*expected)}, "
        f"got {_format_group_version_kind(*actual)}"
    )


def _format_group_version_kind(api_version: str, kind: str) -> str:
    return f"{api_version if '/' in api_version else '/' + api_version}, Kind={kind}"


def _check_unpatched(response: _Response) -> None:
    for name in ("patch", "patchType"):
        if getattr(response, name):
            raise CallFailed(f"{INVALID}validating webhook may not return response.{name}")


def _decode_patch(response: _Response, *, strict: bool) -> Any:
    patch, kind = response.patch, response.patchType
    if strict and patch and kind is None:
        raise CallFailed(f"{INVALID}webhook returned response.patch but not response.patchType")
    if strict and not patch and kind is not None:
        raise CallFailed(f"{INVALID}webhook returned response.patchType but not response.patch")
    if strict and kind == "":
        raise CallFailed(f'{INVALID}webhook returned invalid response.patchType of ""')
    if not patch or not response.allowed:  # An unusable patch must not turn a denial into an ignorable failure.
        return None
    if kind not in (None, "JSONPatch"):
        raise CallFailed(f"unsupported patch type {quote(kind)}")
    try:
        operations = orjson.loads(base64.b64decode(patch, validate=True))
    except (binascii.Error, orjson.JSONDecodeError) as error:
        raise CallFailed(f"{INVALID}response.patch is no JSON in base64: {error}") from error
    is_list = isinstance(operations, list) and all(isinstance(operation, dict) for operation in operations)
    if operations is not None and not is_list:
        raise CallFailed("received undecodable patch in webhook response: expected a list of operations")
    return operations
