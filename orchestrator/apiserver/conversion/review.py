"""``ConversionReview``: the request to a conversion webhook, and the checks of its response. Pure.

A webhook may change labels and annotations, but no other metadata.
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Any

import msgspec
import orjson

from orchestrator.api.codec.answers import AnswerError, decode_object, format_kind
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, aggregate_errors
from orchestrator.apimachinery.meta import validate_annotations, validate_labels
from orchestrator.apimachinery.quoting import quote
from orchestrator.apiserver.answer_types import ApiStruct, Status

GROUP = "apiextensions.k8s.io"
UNKNOWN_VERSION = "no supported conversion review versions"
_GO_TYPES = {str: "string", bool: "bool", int: "int64", float: "float64", list: "[]interface {}", type(None): "<nil>"}
_CHECKS: Mapping[str, tuple[Callable[[Mapping[str, str], Path], list[FieldError]], Path]] = {
    "labels": (validate_labels, Path("metadata").child("labels")),
    "annotations": (validate_annotations, Path("metadata").child("annotation")),
}


class ConversionFailed(Exception):
    """The webhook gave no valid response. In the error message, ``reason`` follows "conversion webhook for KIND "."""

    def __init__(self, reason: str) -> None:
        super().__init__(reason)
        self.reason = reason


class _Request(ApiStruct, frozen=True):
    uid: str = ""
    desired_api_version: str = msgspec.field(name="desiredAPIVersion", default="")
    objects: list[Any] = []


class _Response(ApiStruct, frozen=True):
    uid: str = ""
    converted_objects: list[Any] = []
    result: Status = Status()


class _Review(ApiStruct, frozen=True):
    api_version: str = ""
    kind: str = ""
    request: _Request | None = None
    response: _Response | None = None


def encode_conversion_request(version: str, uid: str, api_version: str, objects: Sequence[bytes]) -> bytes:
    """The body of the call. ``api_version`` is the apiVersion that the objects, given as JSON, are to be converted
    to."""
    request = {"uid": uid, "desiredAPIVersion": api_version, "objects": list(map(orjson.Fragment, objects))}
    # A webhook may fill in the empty response that kube-apiserver sends.
    response: Object = {"uid": "", "convertedObjects": None, "result": {"metadata": {}}}
    return orjson.dumps(
        {"kind": "ConversionReview", "apiVersion": f"{GROUP}/{version}", "request": request, "response": response}
    )


def parse_conversion_response(
    body: bytes, version: str, uid: str, api_version: str, objects: Sequence[Object]
) -> list[Object]:
    """The converted objects, in the order of ``objects``. Raises ``ConversionFailed``."""
    converted = _read_converted_objects(body, version, uid)
    if len(converted) != len(objects):
        raise ConversionFailed(f"returned {len(converted)} objects, expected {len(objects)}")
    return [
        _validate_converted_object(source, result, api_version)
        for source, result in zip(objects, converted, strict=True)
    ]


def _read_converted_objects(body: bytes, version: str, uid: str) -> list[Any]:
    try:
        review = decode_object(body, _Review, f"{GROUP}/{version}", "ConversionReview")
    except AnswerError as error:
        raise ConversionFailed(f"failed: {error}") from error
    if version == "v1":
        expected = f"{GROUP}/v1, Kind=ConversionReview"
        if (review.api_version, review.kind) != (f"{GROUP}/v1", "ConversionReview"):
            actual = format_kind(review.api_version, review.kind)
            raise ConversionFailed(f"failed: expected webhook response of {expected}, got {actual}")
    response = review.response
    if response is None:
        raise ConversionFailed("failed: no response provided")
    if version == "v1" and response.uid != uid:
        raise ConversionFailed(f"failed: expected response.uid={quote(uid)}, got {quote(response.uid)}")
    if response.result.status != "Success":
        reason = response.result.message or f"response.result.status was '{response.result.status}', not 'Success'"
        raise ConversionFailed(f"failed: {reason}")
    return response.converted_objects


def _validate_converted_object(source: Object, converted: Any, api_version: str) -> Object:
    if not isinstance(converted, dict) or not converted.get("kind"):
        raise ConversionFailed(
            f"returned invalid object: Object 'Kind' is missing in '{orjson.dumps(converted).decode()}'"
        )
    if converted.get("apiVersion") != api_version:
        reason = f"invalid groupVersion (expected {api_version}, received {converted.get('apiVersion') or ''})"
        raise ConversionFailed(f"returned invalid object at index 0: {reason}")
    if converted["kind"] != source["kind"]:
        reason = f"invalid kind (expected {source['kind']}, received {converted['kind']})"
        raise ConversionFailed(f"returned invalid object at index 0: {reason}")
    metadata = converted.get("metadata", {})
    if isinstance(metadata, dict):
        for key, name in (("name", "name"), ("namespace", "namespace"), ("uid", "UID")):
            before, after = source["metadata"].get(key) or "", metadata.get(key) or ""
            if before != after:
                raise ConversionFailed(f"returned invalid object: must have the same {name}: {before} != {after}")
    return {**converted, "metadata": _merge_converted_metadata(source["metadata"], converted)}


def _merge_converted_metadata(source: Object, converted: Object) -> Object:
    """The metadata of the source with the labels and annotations of the converted object."""
    if "metadata" not in converted:
        raise ConversionFailed("returned invalid metadata: missing metadata in converted object")
    converted_metadata = converted["metadata"]
    if not isinstance(converted_metadata, dict):
        raise ConversionFailed(
            "returned invalid metadata: "
            f"invalid metadata of type {_get_go_type_name(converted_metadata)} in converted object"
        )
    metadata = dict(source)
    for name, (validate, path) in _CHECKS.items():
        texts = converted_metadata.get(name)
        if texts is None or texts == {}:
            metadata.pop(name, None)
            continue
        if not isinstance(texts, dict):
            reason = f"invalid metadata.{name} of type {_get_go_type_name(texts)} in converted object"
            raise ConversionFailed(f"returned invalid metadata: {reason}")
        for key, text in texts.items():
            if not isinstance(text, str):
                reason = (
                    f"metadata.{name}[{key}] must be a string, but is {_get_go_type_name(text)} in converted object"
                )
                raise ConversionFailed(f"returned invalid metadata: {reason}")
        if texts != (source.get(name) or {}) and (field_errors := validate(texts, path)):
            raise ConversionFailed(f"returned invalid metadata: {aggregate_errors(field_errors)}")
        metadata[name] = texts
    return metadata


def _get_go_type_name(value: Any) -> str:
    return _GO_TYPES.get(type(value), "map[string]interface {}")
