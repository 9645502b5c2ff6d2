"""The manifests that ``apply`` accepts: YAML text, a file, a folder, or objects."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any

from orchestrator.api.codec import yamltext
from orchestrator.apimachinery.encoded import Object

SUFFIXES = (".yaml", ".yml", ".json")
Manifest = str | Path | Mapping[str, Any] | Iterable[Mapping[str, Any]]


class ManifestError(ValueError):
    """The manifest ``source`` cannot be applied; the message says what was expected and found."""

    def __init__(self, source: str, message: str) -> None:
        super().__init__(f"{source}: {message}")
        self.source = source


def load_objects(manifest: Manifest, folder: Path | None = None) -> Iterator[Object]:
    """Every object in order; a List yields its items. Relative paths are searched in ``folder`` first.

    Text with a line break or ": " is YAML; other text is a path.
    """
    if isinstance(manifest, Mapping):
        yield from _flatten_document(dict(manifest), "the object")
    elif isinstance(manifest, Path) or (isinstance(manifest, str) and not _is_yaml_text(manifest)):
        for path in _find_manifest_files(Path(manifest), folder):
            yield from _parse_documents(path.read_bytes(), str(path))
    elif isinstance(manifest, str):
        yield from _parse_documents(manifest, "the text")
    else:
        for obj in manifest:
            yield from _flatten_document(dict(obj), "the object")


def _is_yaml_text(manifest: str) -> bool:
    return "\n" in manifest or ": " in manifest or manifest.lstrip().startswith("{")


def _find_manifest_files(path: Path, folder: Path | None) -> list[Path]:
    resolved = next(
        (candidate for candidate in (*([folder / path] if folder else ()), path) if candidate.exists()), None
    )
    if resolved is None:
        searched = f" in {folder} and" if folder else ""
        raise ManifestError(str(path), f"there is no such file{searched} in {Path.cwd()}")
    if resolved.is_dir():
        return sorted(entry for entry in resolved.iterdir() if entry.suffix in SUFFIXES)
    return [resolved]


def _parse_documents(text: str | bytes, source: str) -> Iterator[Object]:
    for document in yamltext.parse_documents(text):
        yield from _flatten_document(document, source)


def _flatten_document(document: Any, source: str) -> Iterator[Object]:
    if not isinstance(document, dict) or not document.get("kind") or not document.get("apiVersion"):
        raise ManifestError(source, f"expected an object with apiVersion and kind, found {document!r:.80}")
    if document["kind"] == "List":
        for item in document.get("items") or ():
            yield from _flatten_document(item, source)
    elif not isinstance(document.get("metadata"), dict):
        raise ManifestError(source, f"expected metadata with a name in the {document['kind']}")
    else:
        yield document
