"""Reads objects from files, folders, URLs and standard input."""

from __future__ import annotations

import sys
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import Any, NamedTuple

import yaml

from orchestrator.api import yamltext
from orchestrator.api.jsontext import TextError
from orchestrator.cli.terminal import CommandError
from orchestrator.client.kubeconfig import LOADER

Object = dict[str, Any]
SUFFIXES = (".yaml", ".yml", ".json")
FETCH_SECONDS = 30.0


class Manifest(NamedTuple):
    source: str
    """The location for error messages: ``web.yaml`` or ``web.yaml (document 2)``."""
    object: Object


def read(paths: Sequence[str], *, recursive: bool = False) -> list[Manifest]:
    """All objects in order, with Lists replaced by their items. Raises ``CommandError`` with file and document."""
    found: list[Manifest] = []
    for path in paths:
        for source, text in texts(path, recursive):
            found += parse(source, text)
    if not found:
        raise CommandError(f"there is no object in {', '.join(paths)}")
    return found


def texts(path: str, recursive: bool) -> Iterator[tuple[str, bytes]]:
    """The origin and the raw bytes of each manifest. The YAML parser detects UTF-8 or UTF-16."""
    if path == "-":
        yield "standard input", sys.stdin.buffer.read()
        return
    if path.startswith(("http://", "https://")):
        yield path, fetch(path)
        return
    place = Path(path)
    try:
        if not place.is_dir():
            yield path, place.read_bytes()
            return
        files = place.rglob("*") if recursive else place.iterdir()
        for file in sorted(file for file in files if file.suffix in SUFFIXES and file.is_file()):
            yield str(file), file.read_bytes()
    except OSError as error:
        raise CommandError(f"cannot read {path}: {error.strerror}") from error


def fetch(url: str) -> bytes:
    from urllib.request import urlopen

    try:
        with urlopen(url, timeout=FETCH_SECONDS) as answer:
            text: bytes = answer.read()
    except OSError as error:
        raise CommandError(f"cannot read {url}: {error}") from error
    return text


def parse(source: str, text: str | bytes) -> list[Manifest]:
    """Parse YAML documents as the server does; JSON is valid YAML."""
    try:
        documents = list(yamltext.documents(text, empty=True))
    except TextError as error:
        raise CommandError(f"{source} is not valid YAML{fault(text, error)}") from error
    several = len(documents) > 1
    found: list[Manifest] = []
    for number, document in enumerate(documents, 1):
        place = f"{source} (document {number})" if several else source
        found += [Manifest(place, checked(place, item)) for item in items(document)]
    return found


def fault(text: str | bytes, error: TextError) -> str:
    """The line number (from 1) and the reason of a YAML syntax error, as the end of an error message."""
    try:
        for _ in yaml.parse(text, Loader=LOADER):
            pass
    except yaml.YAMLError as found:
        mark = getattr(found, "problem_mark", None)
        problem = getattr(found, "problem", None) or str(found).splitlines()[0]
        return f" at line {mark.line + 1}: {problem}" if mark is not None else f": {problem}"
    return f": {str(error).removeprefix('yaml: ')}"


def items(document: Any) -> Iterable[Any]:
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


def checked(source: str, document: Any) -> Object:
    if not isinstance(document, dict):
        raise CommandError(f"{source}: expected an object, found {type(document).__name__}")
    for field in ("apiVersion", "kind"):
        if not isinstance(document.get(field), str) or not document[field]:
            raise CommandError(f"{source}: {field} is not set")
    metadata = document.get("metadata")
    if not isinstance(metadata, dict) or not (metadata.get("name") or metadata.get("generateName")):
        raise CommandError(f"{source}: {document['kind']} has no metadata.name")
    return document
