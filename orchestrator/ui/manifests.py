"""Converts between the text of the page's editor and the JSON of the Kubernetes API.

A conversion reads and writes no object. The page passes the JSON to and from the API with its user's permissions. It
holds the JSON as a string, because JavaScript rounds large integers.
"""

import json
from collections.abc import Callable
from contextlib import suppress
from typing import Any

import msgspec

from orchestrator.api.codec import jsontext, yamltext
from orchestrator.api.codec.jsontext import BodyParseError
from orchestrator.api.codec.yamlwriter import format_yaml
from orchestrator.api.files.manifests import InvalidManifest, Manifest, parse_documents, parse_manifests
from orchestrator.api.files.positions import locate_fields
from orchestrator.api.files.syntax import FileSyntaxError
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.limits import (
    MAX_BYTES,
    MAX_VALUES,
    LimitError,
    check_document,
    measure_document,
    omit_managed_fields,
)
from orchestrator.apimachinery.three_way import merge_edits

MAX_OBJECTS = 1000
"""The most objects in one text. The page creates them one by one."""
MAX_OUTPUT_BYTES = 16 * MAX_BYTES
"""The most that the indentation of YAML, or the fields that a List gives to its items, may make of an input."""
VERSION_FIELDS = ("uid", "resourceVersion", "generation", "creationTimestamp")
"""The metadata that an edit takes from the version that the user saw, whatever the text says."""


class Inputs(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    text: str = ""
    """What the user has typed or uploaded."""
    original: str = ""
    """The JSON of the object that the editor shows."""
    latest: str = ""
    """The JSON of a newer version of that object."""


def convert(operation: str, body: bytes) -> Object:
    """The response to a request with ``Inputs``. Raises StatusError."""
    if operation not in OPERATIONS:
        raise errors.no_such_route()
    try:
        return OPERATIONS[operation](msgspec.json.decode(body, type=Inputs))
    except InvalidManifest as error:
        raise errors.bad_request(error.reason) from None
    except LimitError as error:
        raise errors.beyond_limit(error) from None
    except (msgspec.DecodeError, UnicodeDecodeError, BodyParseError, FileSyntaxError) as error:
        raise errors.bad_request(str(error)) from None


def _split_text(inputs: Inputs) -> Object:
    """The objects of ``text``, each as the body with which kubectl would create it."""
    manifests = _read_manifests(inputs.text)
    positions = locate_fields(inputs.text, [manifest.path for manifest in manifests])
    entries = []
    for manifest, position in zip(manifests, positions, strict=True):
        obj = manifest.object
        metadata = {key: value for key, value in obj["metadata"].items() if key != "resourceVersion"}
        entry = {"apiVersion": obj["apiVersion"], "kind": obj["kind"], "namespace": metadata.get("namespace") or ""}
        entry["name"] = metadata.get("name") or metadata.get("generateName") or ""
        entries.append(entry | {"line": position.line, "json": _encode(obj | {"metadata": metadata})})
    return {"manifests": entries}


def _import_file(inputs: Inputs) -> Object:
    """The ``text`` of a file, rewritten only if it would mean something else between other YAML documents."""
    objects = [manifest.object for manifest in _read_manifests(inputs.text)]
    text = inputs.text.removesuffix("\n") + "\n"
    with suppress(BodyParseError):
        documents = [document for document in parse_documents(text) if document is not None]
        if _encode(list(yamltext.parse_documents(f"---\n{text}---\n"))) == _encode(documents):
            return {"text": text}
    return {"text": _format_objects(objects)}


def _format_original(inputs: Inputs) -> Object:
    """The text of ``original``."""
    original = _decode_object(inputs.original)
    return {"text": _format_objects([original]), "resourceVersion": original["metadata"].get("resourceVersion", "")}


def _build_replacement(inputs: Inputs) -> Object:
    """The body that replaces ``original`` by ``text``. The API server refuses it if the object has changed since."""
    return {"json": _encode(_read_edit(inputs.text, _decode_object(inputs.original)))}


def _merge_into_latest(inputs: Inputs) -> Object:
    """The text of ``latest`` with the user's changes. At each of the ``conflicts`` it has the user's value."""
    original = _decode_object(inputs.original)
    merged = merge_edits(original, _read_edit(inputs.text, original), _decode_object(inputs.latest))
    return {"text": _format_objects([merged.value]), "conflicts": merged.conflicts}


OPERATIONS: dict[str, Callable[[Inputs], Object]] = {
    "split": _split_text,
    "import": _import_file,
    "format": _format_original,
    "edit": _build_replacement,
    "merge": _merge_into_latest,
}


def _read_manifests(text: str) -> list[Manifest]:
    if len(text.encode()) > MAX_BYTES:
        raise errors.too_large("the text is larger than 3 MiB; apply it with podium apply -f")
    if len(text) > MAX_VALUES:  # The search for lines needs much more memory for each value than this check.
        check_document(parse_documents(text))
    manifests = parse_manifests("", text)
    if not manifests:
        raise errors.bad_request("the text contains no object")
    if len(manifests) > MAX_OBJECTS:
        raise errors.too_large(f"the text has more than {MAX_OBJECTS:,} objects; apply it with podium apply -f")
    for manifest in manifests:
        check_document(manifest.object)
    _check_output(sum(len(manifest.object["apiVersion"]) + len(manifest.object["kind"]) for manifest in manifests))
    return manifests


def _read_edit(text: str, original: Object) -> Object:
    manifest, *others = _read_manifests(text)
    if others:
        line = others[0].locate_field().line
        raise errors.bad_request(f"line {line} begins another object, but the editor saves only one")
    version = {key: value for key, value in original["metadata"].items() if key in VERSION_FIELDS}
    return manifest.object | {"metadata": manifest.object["metadata"] | version}


def _decode_object(text: str) -> Object:
    """An object without the bookkeeping of server-side apply, which an update that omits it keeps."""
    obj: Object = omit_managed_fields(jsontext.parse(text))
    if not isinstance(obj, dict) or not isinstance(obj.get("metadata"), dict):
        raise errors.bad_request("expected the JSON of an object with metadata")
    check_document(obj)
    return obj


def _format_objects(objects: list[Object]) -> str:
    values, depth = measure_document(objects)
    _check_output(2 * depth * (values + _encode(objects).count("\\n")))
    return "---\n".join(map(format_yaml, objects))


def _check_output(size: int) -> None:
    if size > MAX_OUTPUT_BYTES:
        raise errors.too_large("the result is too large for the editor; use the command podium")


def _encode(value: Any) -> str:
    return json.dumps(value, ensure_ascii=False, separators=(",", ":"))
