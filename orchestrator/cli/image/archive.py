"""Reads image archives, and turns those that a Docker engine does not understand into ones of ``docker save``.

An OCI layout gets the file ``manifest.json``, which lists configuration, layers and names of each image. The layers
and configurations stay as they are.
"""

import json
import tarfile
import tempfile
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from io import BytesIO
from pathlib import Path
from typing import Any, Protocol

from orchestrator.cli.errors import CommandError

Object = dict[str, Any]
MANIFEST, INDEX, LEGACY_NAMES_FILE = "manifest.json", "index.json", "repositories"
OCI_FILES = (INDEX, "oci-layout")
"""If an archive has these files, Docker's containerd image store ignores the names in ``manifest.json``."""
FULL_NAME_ANNOTATION, REFERENCE_ANNOTATION = "io.containerd.image.name", "org.opencontainers.image.ref.name"
MAX_LISTED_FILES = 3
"""Maximum number of file names in the error message about an archive of unknown format."""


class ImageFiles(Protocol):
    """The files of an archive or a directory."""

    def list_names(self) -> list[str]: ...

    def read(self, name: str) -> bytes: ...

    def copy_into(self, target: tarfile.TarFile, excluded: frozenset[str]) -> None: ...


@contextmanager
def prepare_archive(path: Path, title: str, name: str, architecture: str) -> Iterator[Path]:
    """Yields the path of an archive that every runtime can load.

    ``name`` is given to an image without a name. ``title`` names the input in error messages.
    """
    if path.is_dir():
        with _convert_archive(DirectoryImageFiles(path), title, name, architecture) as converted_path:
            assert converted_path is not None, "a directory has to be packed"
            yield converted_path
        return
    try:
        tar = tarfile.open(path)  # noqa: SIM115
    except (tarfile.TarError, EOFError) as error:
        raise CommandError(f"{title} is no tar archive, plain or compressed with gzip, bzip2 or xz") from error
    except OSError as error:
        raise CommandError(f"cannot read {title}: {error.strerror}") from error
    with tar, _convert_archive(TarImageFiles(tar), title, name, architecture) as converted_path:
        yield converted_path or path


@contextmanager
def _convert_archive(files: ImageFiles, title: str, name: str, architecture: str) -> Iterator[Path | None]:
    """Yields the path of a temporary, converted archive; None if the files need no conversion."""
    try:
        new_manifest = build_manifest(files, name, architecture)
    except (KeyError, ValueError, TypeError, tarfile.TarError, EOFError, OSError) as error:
        raise CommandError(f"{title}: {_describe_error(error)}") from error
    if new_manifest is None:
        yield None
        return
    with tempfile.NamedTemporaryFile(prefix="podium-image-", suffix=".tar") as temporary_file:
        with tarfile.open(fileobj=temporary_file, mode="w") as target:
            files.copy_into(target, frozenset((MANIFEST, LEGACY_NAMES_FILE, *(OCI_FILES if name else ()))))
            add_tar_entry(target, MANIFEST, json.dumps(new_manifest).encode())
        temporary_file.flush()
        yield Path(temporary_file.name)


def _describe_error(error: Exception) -> str:
    return f"{error} is missing" if isinstance(error, KeyError) else str(error)


def build_manifest(files: ImageFiles, name: str, architecture: str) -> list[Object] | None:
    """The ``manifest.json`` that the archive needs; None if it has the right one. Raises ``ValueError``."""
    file_names = set(files.list_names())
    if MANIFEST in file_names:
        images: list[Object] = json.loads(files.read(MANIFEST))
        is_named = all(entry.get("RepoTags") for entry in images)
        if isinstance(files, TarImageFiles) and (is_named or not name):
            return None
        if name and not is_named:
            next(entry for entry in images if not entry.get("RepoTags"))["RepoTags"] = [add_default_tag(name)]
        return images
    if INDEX not in file_names:
        listing = ", ".join(sorted(file_names)[:MAX_LISTED_FILES]) or "nothing"
        raise ValueError(f"expected an archive of docker save or an OCI layout, found {listing}")
    index = json.loads(files.read(INDEX))
    return [_build_manifest_entry(files, entry, name, architecture) for entry in index["manifests"]]


def _build_manifest_entry(files: ImageFiles, descriptor: Object, name: str, architecture: str) -> Object:
    annotations = descriptor.get("annotations") or {}
    annotated_name = annotations.get(FULL_NAME_ANNOTATION) or annotations.get(REFERENCE_ANNOTATION) or ""
    usable_name = annotated_name if "/" in annotated_name or ":" in annotated_name else ""
    if not (name or usable_name):
        raise ValueError("the image has no name; add one with --name NAME:TAG")
    image_manifest = _select_platform_manifest(files, descriptor, architecture)
    return {
        "Config": _get_blob_path(image_manifest["config"]),
        "RepoTags": [add_default_tag(name or usable_name)],
        "Layers": [_get_blob_path(layer) for layer in image_manifest["layers"]],
    }


def _select_platform_manifest(files: ImageFiles, descriptor: Object, architecture: str) -> Object:
    """The manifest for this architecture, from an index if there are several."""
    document: Object = json.loads(files.read(_get_blob_path(descriptor)))
    if "manifests" not in document:
        return document
    platforms = {
        (entry.get("platform") or {}).get("architecture", ""): entry for entry in reversed(document["manifests"])
    }
    if architecture not in platforms:
        available = ", ".join(sorted(platform for platform in platforms if platform not in ("", "unknown")))
        raise ValueError(f"the image is for {available}, and the nodes are {architecture}")
    return _select_platform_manifest(files, platforms[architecture], architecture)


def _get_blob_path(descriptor: Mapping[str, Any]) -> str:
    return "blobs/" + str(descriptor["digest"]).replace(":", "/")


def add_default_tag(name: str) -> str:
    return name if ":" in name.rpartition("/")[2] else f"{name}:latest"


def add_tar_entry(target: tarfile.TarFile, name: str, content: bytes) -> None:
    entry = tarfile.TarInfo(name)
    entry.size = len(content)
    target.addfile(entry, BytesIO(content))


class TarImageFiles:
    """A tar archive, compressed or not."""

    def __init__(self, tar: tarfile.TarFile) -> None:
        self._tar = tar
        self._members = {member.name.removeprefix("./"): member for member in tar.getmembers()}

    def list_names(self) -> list[str]:
        return list(self._members)

    def read(self, name: str) -> bytes:
        content = self._tar.extractfile(self._members[name])
        if content is None:
            raise ValueError(f"{name} is no file")
        return content.read()

    def copy_into(self, target: tarfile.TarFile, excluded: frozenset[str]) -> None:
        for name, member in self._members.items():
            if name not in excluded and name != ".":
                member.name = name
                target.addfile(member, self._tar.extractfile(member) if member.isreg() else None)


class DirectoryImageFiles:
    """An unpacked OCI layout, as ``skopeo`` and ``buildx`` write it."""

    def __init__(self, path: Path) -> None:
        self._path = path

    def list_names(self) -> list[str]:
        return [str(entry.relative_to(self._path)) for entry in self._path.rglob("*") if entry.is_file()]

    def read(self, name: str) -> bytes:
        return (self._path / name).read_bytes()

    def copy_into(self, target: tarfile.TarFile, excluded: frozenset[str]) -> None:
        for name in self.list_names():
            if name not in excluded:
                target.add(self._path / name, name)
