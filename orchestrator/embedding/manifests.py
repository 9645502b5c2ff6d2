"""The manifests that ``apply`` accepts: YAML text, a file, a folder, dicts, or models of client libraries."""

from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any

from orchestrator.api.files import manifests
from orchestrator.apimachinery.encoded import Object
from orchestrator.embedding.objects.client_models import Model, convert_object

Manifest = str | Path | Mapping[str, Any] | Model | Iterable[Mapping[str, Any] | Model]


class ManifestError(ValueError):
    """The manifest ``source`` cannot be applied; the message says what was expected and found."""

    def __init__(self, source: str, message: str) -> None:
        super().__init__(f"{source}: {message}")
        self.source = source


def load_objects(manifest: Manifest, folder: Path | None = None) -> Iterator[Object]:
    """The objects of ``load_manifests``."""
    return (entry.object for entry in load_manifests(manifest, folder))


def load_manifests(manifest: Manifest, folder: Path | None = None) -> Iterator[manifests.Manifest]:
    """Every object in order, with its place; a List yields its items. Relative paths are searched in ``folder`` first.

    Text with a line break or ": " is YAML; other text is a path.
    """
    return map(_check_empty_fields, _read_manifests(manifest, folder))


def _check_empty_fields(manifest: manifests.Manifest) -> manifests.Manifest:
    """YAML reads ``name:`` as null. As for kubectl, an empty namespace counts as not set."""
    metadata = manifest.object["metadata"]
    empty = {field for field in ("name", "namespace") if metadata.get(field, "") is None}
    if metadata.get("name", "unset") in (None, "") and not metadata.get("generateName"):
        line = f"line {manifest.locate_field(('metadata', 'name')).line}: " if manifest.text else ""
        raise ManifestError(manifest.source, f"{line}metadata.name of the {manifest.object['kind']} is empty")
    if not empty:
        return manifest
    kept = {key: value for key, value in metadata.items() if key not in empty}
    return manifest._replace(object={**manifest.object, "metadata": kept})


def _read_manifests(manifest: Manifest, folder: Path | None) -> Iterator[manifests.Manifest]:
    if isinstance(manifest, Mapping | Model):
        yield from _flatten_object(convert_object(manifest))
    elif isinstance(manifest, Path) or (isinstance(manifest, str) and not _is_yaml_text(manifest)):
        for path in _find_manifest_files(Path(manifest), folder):
            yield from _parse_documents(path.read_bytes(), str(path))
    elif isinstance(manifest, str):
        yield from _parse_documents(manifest, "the text")
    else:
        for obj in manifest:
            yield from _flatten_object(convert_object(obj))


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
        return sorted(entry for entry in resolved.iterdir() if entry.suffix in manifests.SUFFIXES)
    return [resolved]


def _parse_documents(text: str | bytes, source: str) -> list[manifests.Manifest]:
    try:
        return manifests.parse_manifests(source, text, require_name=False)
    except manifests.InvalidManifest as error:
        raise ManifestError(source, error.reason) from None


def _flatten_object(obj: Object) -> Iterator[manifests.Manifest]:
    for manifest in manifests.expand_lists(manifests.Manifest("the object", obj)):
        if problem := manifests.describe_missing_identity(manifest.object, require_name=False):
            raise ManifestError(manifest.source, problem)
        yield manifest
