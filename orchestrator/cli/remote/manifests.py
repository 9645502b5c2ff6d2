"""Reads objects from files, folders, URLs and standard input."""

from __future__ import annotations

import sys
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import Any, NamedTuple

import yaml

from orchestrator.api.codec import yamltext
from orchestrator.api.codec.jsontext import BodyParseError
from orchestrator.cli.errors import CommandError
from orchestrator.client.kubeconfig import LOADER

Object = dict[str, Any]
SUFFIXES = (".yaml", ".yml", ".json")
FETCH_SECONDS = 30.0


class Manifest(NamedTuple):
    source: str
    """The location for error messages: ``web.yaml`` or ``web.yaml (document 2)``."""
    object: Object


def read_manifests(paths: Sequence[str], *, recursive: bool = False) -> list[Manifest]:
    """All objects in order, with Lists replaced by their items. Raises ``CommandError`` with file and document."""
    manifests: list[Manifest] = []
    for path in paths:
        for source, text in iter_manifest_sources(path, recursive):
            manifests += parse_manifests(source, text)
    if not manifests:
        raise CommandError(f"there is no object in {', '.join(paths)}")
    return manifests


def iter_manifest_sources(path: str, recursive: bool) -> Iterator[tuple[str, bytes]]:
    """The origin and the raw bytes of each manifest. The YAML parser detects UTF-8 or UTF-16."""
    if path == "-":
        yield "standard input", sys.stdin.buffer.read()
        return
    if path.startswith(("http://", "https://")):
        yield path, fetch_url(path)
        return
    location = Path(path)
    try:
        if not location.is_dir():
            yield path, location.read_bytes()
            return
        files = location.rglob("*") if recursive else location.iterdir()
        for file in sorted(file for file in files if file.suffix in SUFFIXES and file.is_file()):
            yield str(file), file.read_bytes()
    except OSError as error:
        raise CommandError(f"cannot read {path}: {error.strerror}") from error


def fetch_url(url: str) -> bytes:
    from urllib.request import urlopen

    try:
        with urlopen(url, timeout=FETCH_SECONDS) as response:
            text: bytes = response.read()
    except OSError as error:
        raise CommandError(f"cannot read {url}: {error}") from error
    return text


def parse_manifests(source: str, text: str | bytes) -> list[Manifest]:
    """Parse YAML documents as the server does; JSON is valid YAML."""
    try:
        documents = list(yamltext.parse_documents(text, empty=True))
    except BodyParseError as error:
        raise CommandError(f"{source} is not valid YAML{describe_yaml_error(text, error)}") from error
    several = len(documents) > 1
    manifests: list[Manifest] = []
    for number, document in enumerate(documents, 1):
        location = f"{source} (document {number})" if several else source
        manifests += [Manifest(location, validate_manifest(location, item)) for item in expand_list(document)]
    return manifests


def describe_yaml_error(text: str | bytes, error: BodyParseError) -> str:
    """The line number (from 1) and the reason of a YAML syntax error, as the end of an error message."""
    try:
        for _ in yaml.parse(text, Loader=LOADER):
            pass
    except yaml.YAMLError as yaml_error:
        mark = getattr(yaml_error, "problem_mark", None)
        reason = getattr(yaml_error, "problem", None) or str(yaml_error).splitlines()[0]
        return f" at line {mark.line + 1}: {reason}" if mark is not None else f": {reason}"
    return f": {str(error).removeprefix('yaml: ')}"


def expand_list(document: Any) -> Iterable[Any]:
    """The items of a List, nothing for an empty document, else the document itself."""
    if document is None:
        return ()
    if (
        isinstance(document, dict)
        and str(document.get("kind", "")).endswith("List")
        and isinstance(document.get("items"), list)
    ):
        kind = str(document["kind"]).removesuffix("List")
        shared = {"apiVersion": document.get("apiVersion"), "kind": kind} if kind else {}
        return [{**shared, **item} if isinstance(item, dict) else item for item in document["items"]]
    return (document,)


def validate_manifest(source: str, document: Any) -> Object:
    if not isinstance(document, dict):
        raise CommandError(f"{source}: expected an object, found {type(document).__name__}")
    for field in ("apiVersion", "kind"):
        if not isinstance(document.get(field), str) or not document[field]:
            raise CommandError(f"{source}: {field} is not set")
    metadata = document.get("metadata")
    if not isinstance(metadata, dict) or not (metadata.get("name") or metadata.get("generateName")):
        raise CommandError(f"{source}: {document['kind']} has no metadata.name")
    return document
