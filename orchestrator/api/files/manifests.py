"""Parses a manifest file into its objects, as kubectl does: YAML documents, JSON values, and the items of Lists."""

import json
import re
from collections.abc import Iterator
from typing import Any, NamedTuple

import yaml

from orchestrator.api.codec import jsontext, yamltext
from orchestrator.api.codec.jsontext import BodyParseError
from orchestrator.api.files import positions, syntax
from orchestrator.api.files.positions import FieldPath
from orchestrator.api.files.syntax import FileSyntaxError, describe_document, describe_value

Object = dict[str, Any]
SUFFIXES = (".yaml", ".yml", ".json")
_KIND_LINE = re.compile(r"^kind:", re.MULTILINE)
_KUSTOMIZATION_FILE = re.compile(r"(.*/)?kustomization\.ya?ml")
_KUSTOMIZATION_PROBLEM = "this is a kustomization; give its folder to -k, as in `podium apply -k`"
_NOT_SPACE = re.compile(r"\S")


class InvalidManifest(ValueError):
    """A file has no valid objects. ``reason`` names the line and the cause."""

    def __init__(self, source: str, reason: str) -> None:
        super().__init__(f"{source}: {reason}")
        self.source = source
        self.reason = reason


class Manifest(NamedTuple):
    """An object and its place in a file."""

    source: str
    """The name of the file, for messages."""
    object: Object
    text: str = ""
    """The text of the whole file."""
    path: FieldPath = ()
    """The index of the document in the file, followed by the path of the item if the document is a List."""

    def locate_field(self, path: FieldPath = ()) -> positions.Position:
        """The position of a field of the object, or of its closest parent that the file has."""
        return positions.locate_field(self.text, (*self.path, *path))


def parse_manifests(source: str, content: str | bytes, *, require_name: bool = True) -> list[Manifest]:
    """The objects of a file, in order. Raises ``InvalidManifest``."""
    try:
        text = syntax.decode_text(content)
        # kubectl ends the last line of YAML, so a block scalar at the end of a file always has its line break.
        is_ended = text.endswith("\n") or source.endswith(".json")
        documents = parse_documents(text if is_ended else f"{text}\n", is_json_file=source.endswith(".json"))
    except FileSyntaxError as error:
        raise InvalidManifest(source, str(error)) from None
    if len(_KIND_LINE.findall(text)) > 1 and (line := positions.find_second_object(text)):
        raise InvalidManifest(source, f"line {line} begins another object; put a line with --- before it")
    manifests = [
        manifest
        for index, document in enumerate(documents)
        if document is not None
        for manifest in expand_lists(Manifest(source, document, text, (index,)))
    ]
    for manifest in manifests:
        if problem := describe_missing_identity(manifest.object, require_name=require_name):
            if _KUSTOMIZATION_FILE.fullmatch(source):  # Such a file needs no apiVersion or kind.
                problem = _KUSTOMIZATION_PROBLEM
            raise InvalidManifest(source, f"line {manifest.locate_field().line}: {problem}")
    return manifests


def expand_lists(manifest: Manifest) -> Iterator[Manifest]:
    """The items of a List, or else the manifest itself."""
    document: Any = manifest.object
    kind = str(document.get("kind", "")) if isinstance(document, dict) else ""
    if kind != "List" and not (kind.endswith("List") and isinstance(document.get("items"), list)):
        yield manifest
        return
    shared = {"apiVersion": document.get("apiVersion"), "kind": kind.removesuffix("List")} if kind != "List" else {}
    items = document.get("items") or []
    for index, item in enumerate(items if isinstance(items, list) else [items]):
        obj = {**shared, **item} if isinstance(item, dict) else item
        yield from expand_lists(manifest._replace(object=obj, path=(*manifest.path, "items", index)))


def describe_missing_identity(document: Any, *, require_name: bool = True) -> str:
    """Why a document does not identify an object by apiVersion, kind and name; "" if it does."""
    expectation = "expected an object with apiVersion and kind"
    if not isinstance(document, dict):
        return f"{expectation}, found {describe_document(document)}"
    for field in ("apiVersion", "kind"):
        if not isinstance(document.get(field), str) or not document[field]:
            similar = next((key for key in document if key != field and field.lower() in str(key).lower()), None)
            return f"{expectation}, but {field} is not set" + (f"; is {similar!r} misspelled?" if similar else "")
    metadata, kind = document.get("metadata"), document["kind"]
    if kind == "Kustomization" and document["apiVersion"].startswith("kustomize.config.k8s.io/"):
        return _KUSTOMIZATION_PROBLEM
    if not isinstance(metadata, dict) or (require_name and not (metadata.get("name") or metadata.get("generateName"))):
        return f"expected metadata with a name in the {kind}"
    for field in ("name", "namespace"):
        if not isinstance(metadata.get(field), str | None):
            return f"metadata.{field} must be text, but is {describe_value(metadata[field])}; put it in quotes"
    return ""


def parse_documents(text: str, *, is_json_file: bool = False) -> list[Any]:
    """The JSON values or YAML documents in ``text``. Raises ``FileSyntaxError``.

    JSON has its own parser, because YAML refuses some characters and escapes that JSON allows.
    """
    json_error = ""
    if is_json_file or text.lstrip().startswith("{"):
        try:
            return list(_iter_json_values(text))
        except json.JSONDecodeError as error:
            if text.startswith(("//", "/*"), error.pos):
                raise FileSyntaxError(f"line {error.lineno} has a comment, which JSON does not allow") from None
            json_error = f"line {error.lineno} is not valid JSON at column {error.colno}: {error.msg.lower()}"
        except BodyParseError, RecursionError:
            pass  # The YAML parser describes what is wrong.
    try:
        return list(yamltext.parse_documents(text, empty=True))
    except BodyParseError as error:
        raise FileSyntaxError(
            json_error if is_json_file and json_error and "```" not in text else _describe_error(text, error)
        ) from None


def _iter_json_values(text: str) -> Iterator[Any]:
    decoder, end = json.JSONDecoder(parse_float=_parse_json_float), 0
    while start := _NOT_SPACE.search(text, end):
        value, end = decoder.raw_decode(text, start.start())
        jsontext.parse(text[start.start() : end])  # Unlike the standard library, it refuses NaN and lone surrogates.
        yield value


def _parse_json_float(digits: str) -> float | int:
    value = float(digits)
    return int(value) if value.is_integer() and abs(value) < 2**63 else value


def _describe_error(text: str, error: BodyParseError) -> str:
    reason = str(error).removeprefix("yaml: ")
    if "max depth" not in reason:
        try:
            for _ in yaml.load_all(text, Loader=syntax.LOADER):
                pass
        except yaml.YAMLError as yaml_error:
            return syntax.describe_yaml_error(text, yaml_error)
        except ValueError:
            pass  # PyYAML refuses an invalid date, which is only text to Kubernetes.
    return reason
