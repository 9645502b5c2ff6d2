"""``ConversionReview``: the question to a conversion webhook, and the checks of its answer. Pure.

A webhook may change labels and annotations, but no other metadata.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any

import msgspec
import orjson

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field import FieldError, Path, aggregate
from orchestrator.apimachinery.meta import validate_annotations, validate_labels
from orchestrator.apimachinery.quoting import quote

GROUP = "apiextensions.k8s.io"
UNKNOWN_VERSION = "no supported conversion review versions"
_GO_TYPES = {str: "string", bool: "bool", int: "int64", float: "float64", list: "[]interface {}", type(None): "<nil>"}
_CHECKS: Mapping[str, tuple[Callable[[Mapping[str, str], Path], list[FieldError]], Path]] = {
    "labels": (validate_labels, Path("metadata").child("labels")),
    "annotations": (validate_annotations, Path("metadata").child("annotation")),
}


class ConversionFailed(Exception):
    """The webhook gave no valid answer. In the error message, ``reason`` follows "conversion webhook for KIND "."""

    def __init__(self, reason: str) -> None:
        super().__init__(reason)
        self.reason = reason


class _Result(msgspec.Struct, frozen=True):
    status: str = ""
    message: str = ""


class _Response(msgspec.Struct):
    uid: str = ""
    convertedObjects: list[Any] | None = None
    result: _Result = _Result()


class _Review(msgspec.Struct):
    apiVersion: str = ""
    kind: str = ""
    response: _Response | None = None


_decode = msgspec.json.Decoder(_Review).decode


def question(version: str, uid: str, wanted: str, objects: Sequence[bytes]) -> bytes:
    """The body of the call. ``wanted`` is the apiVersion that the objects, given as JSON, are to be converted to."""
    request = {"uid": uid, "desiredAPIVersion": wanted, "objects": list(map(orjson.Fragment, objects))}
    return orjson.dumps({"kind": "ConversionReview", "apiVersion": f"{GROUP}/{version}", "request": request})


def answer(body: bytes, version: str, uid: str, wanted: str, objects: Sequence[Object]) -> list[Object]:
    """The converted objects, in the order of ``objects``. Raises ``ConversionFailed``."""
    found = _converted(body, version, uid)
    if len(found) != len(objects):
        raise ConversionFailed(f"returned {len(found)} objects, expected {len(objects)}")
    return [_checked(source, made, wanted) for source, made in zip(objects, found, strict=True)]


def _converted(body: bytes, version: str, uid: str) -> list[Any]:
    try:
        review = _decode(body)
    except (msgspec.DecodeError, msgspec.ValidationError) as error:
        raise ConversionFailed(f"failed: couldn't get version/kind; json parse error: {error}") from error
    if version == "v1":
        expected = f"{GROUP}/v1, Kind=ConversionReview"
        if (review.apiVersion, review.kind) != (f"{GROUP}/v1", "ConversionReview"):
            found = title(review.apiVersion, review.kind)
            raise ConversionFailed(f"failed: expected webhook response of {expected}, got {found}")
    response = review.response
    if response is None:
        raise ConversionFailed("failed: no response provided")
    if version == "v1" and response.uid != uid:
        raise ConversionFailed(f"failed: expected response.uid={quote(uid)}, got {quote(response.uid)}")
    if response.result.status != "Success":
        why = response.result.message or f"response.result.status was '{response.result.status}', not 'Success'"
        raise ConversionFailed(f"failed: {why}")
    return response.convertedObjects or []


def title(api_version: str, kind: str) -> str:
    """A group, version and kind as Go prints them."""
    return f"{api_version if '/' in api_version else '/' + api_version}, Kind={kind}"


def _checked(source: Object, made: Any, wanted: str) -> Object:
    if not isinstance(made, dict) or not made.get("kind"):
        raise ConversionFailed(f"returned invalid object: Object 'Kind' is missing in '{orjson.dumps(made).decode()}'")
    if made.get("apiVersion") != wanted:
        why = f"invalid groupVersion (expected {wanted}, received {made.get('apiVersion') or ''})"
        raise ConversionFailed(f"returned invalid object at index 0: {why}")
    if made["kind"] != source["kind"]:
        why = f"invalid kind (expected {source['kind']}, received {made['kind']})"
        raise ConversionFailed(f"returned invalid object at index 0: {why}")
    metadata = made.get("metadata", {})
    if isinstance(metadata, dict):
        for key, name in (("name", "name"), ("namespace", "namespace"), ("uid", "UID")):
            before, after = source["metadata"].get(key) or "", metadata.get(key) or ""
            if before != after:
                raise ConversionFailed(f"returned invalid object: must have the same {name}: {before} != {after}")
    return {**made, "metadata": _metadata(source["metadata"], made)}


def _metadata(source: Object, made: Object) -> Object:
    """The metadata of the source with the labels and annotations of the converted object."""
    if "metadata" not in made:
        raise ConversionFailed("returned invalid metadata: missing metadata in converted object")
    given = made["metadata"]
    if not isinstance(given, dict):
        raise ConversionFailed(f"returned invalid metadata: invalid metadata of type {_go(given)} in converted object")
    metadata = dict(source)
    for name, (validate, path) in _CHECKS.items():
        texts = given.get(name)
        if texts is None:
            metadata.pop(name, None)
            continue
        if not isinstance(texts, dict):
            why = f"invalid metadata.{name} of type {_go(texts)} in converted object"
            raise ConversionFailed(f"returned invalid metadata: {why}")
        for key, text in texts.items():
            if not isinstance(text, str):
                why = f"metadata.{name}[{key}] must be a string, but is {_go(text)} in converted object"
                raise ConversionFailed(f"returned invalid metadata: {why}")
        if texts != (source.get(name) or {}) and (wrong := validate(texts, path)):
            raise ConversionFailed(f"returned invalid metadata: {aggregate(wrong)}")
        metadata[name] = texts
    return metadata


def _go(value: Any) -> str:
    return _GO_TYPES.get(type(value), "map[string]interface {}")
