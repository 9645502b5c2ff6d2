"""Reads image archives, and turns those that a Docker engine does not understand into ones of ``docker save``.

An OCI layout gets the file ``manifest.json``, which lists configuration, layers and names of each image. The other
files stay as they are.
"""

from __future__ import annotations

import json
import tarfile
import tempfile
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from io import BytesIO
from pathlib import Path
from typing import Any, Protocol

from orchestrator.cli.terminal import CommandError

Object = dict[str, Any]
MANIFEST, INDEX, OLD_NAMES = "manifest.json", "index.json", "repositories"
FULL_NAME, REFERENCE = "io.containerd.image.name", "org.opencontainers.image.ref.name"
MAX_SHOWN = 3
"""Maximum number of file names in the error message about an archive of unknown format."""


class Files(Protocol):
    """The files of an archive or a directory."""

    def names(self) -> list[str]: ...

    def read(self, name: str) -> bytes: ...

    def copy(self, target: tarfile.TarFile, besides: frozenset[str]) -> None: ...


@contextmanager
def prepared(path: Path, title: str, name: str, architecture: str) -> Iterator[Path]:
    """Yields the path of an archive that every runtime can load.

    ``name`` is given to an image without a name. ``title`` names the input in error messages.
    """
    if path.is_dir():
        with _converted(Folder(path), title, name, architecture) as made:
            assert made is not None, "a directory has to be packed"
            yield made
        return
    try:
        tar = tarfile.open(path)  # noqa: SIM115
    except (tarfile.TarError, EOFError) as error:
        raise CommandError(f"{title} is no tar archive, plain or compressed with gzip, bzip2 or xz") from error
    except OSError as error:
        raise CommandError(f"cannot read {title}: {error.strerror}") from error
    with tar, _converted(Archive(tar), title, name, architecture) as made:
        yield made or path


@contextmanager
def _converted(files: Files, title: str, name: str, architecture: str) -> Iterator[Path | None]:
    """Yields the path of a temporary, converted archive; None if the files need no conversion."""
    try:
        wanted = manifest(files, name, architecture)
    except (KeyError, ValueError, TypeError, tarfile.TarError, EOFError, OSError) as error:
        raise CommandError(f"{title}: {_reason(error)}") from error
    if wanted is None:
        yield None
        return
    with tempfile.NamedTemporaryFile(prefix="podium-image-", suffix=".tar") as made:
        with tarfile.open(fileobj=made, mode="w") as target:
            files.copy(target, frozenset((MANIFEST, OLD_NAMES)))
            add(target, MANIFEST, json.dumps(wanted).encode())
        made.flush()
        yield Path(made.name)


def _reason(error: Exception) -> str:
    return f"{error} is missing" if isinstance(error, KeyError) else str(error)


def manifest(files: Files, name: str, architecture: str) -> list[Object] | None:
    """The ``manifest.json`` that the archive needs; None if it has the right one. Raises ``ValueError``."""
    held = set(files.names())
    if MANIFEST in held:
        found: list[Object] = json.loads(files.read(MANIFEST))
        is_named = all(one.get("RepoTags") for one in found)
        if isinstance(files, Archive) and (is_named or not name):
            return None
        return found if is_named or not name else [{**found[0], "RepoTags": [tagged(name)]}]
    if INDEX not in held:
        shown = ", ".join(sorted(held)[:MAX_SHOWN]) or "nothing"
        raise ValueError(f"expected an archive of docker save or an OCI layout, found {shown}")
    index = json.loads(files.read(INDEX))
    return [_image(files, one, name, architecture) for one in index["manifests"]]


def _image(files: Files, described: Object, name: str, architecture: str) -> Object:
    notes = described.get("annotations") or {}
    known = notes.get(FULL_NAME) or notes.get(REFERENCE) or ""
    named = known if "/" in known or ":" in known else ""
    if not (name or named):
        raise ValueError("the image has no name; add one with --name NAME:TAG")
    found = _chosen(files, described, architecture)
    return {
        "Config": _path(found["config"]),
        "RepoTags": [tagged(name or named)],
        "Layers": [_path(layer) for layer in found["layers"]],
    }


def _chosen(files: Files, described: Object, architecture: str) -> Object:
    """The manifest for this architecture, from an index if there are several."""
    found: Object = json.loads(files.read(_path(described)))
    if "manifests" not in found:
        return found
    platforms = {(one.get("platform") or {}).get("architecture", ""): one for one in reversed(found["manifests"])}
    if architecture not in platforms:
        there = ", ".join(sorted(one for one in platforms if one not in ("", "unknown")))
        raise ValueError(f"the image is for {there}, and the nodes are {architecture}")
    return _chosen(files, platforms[architecture], architecture)


def _path(descriptor: Mapping[str, Any]) -> str:
    return "blobs/" + str(descriptor["digest"]).replace(":", "/")


def tagged(name: str) -> str:
    return name if ":" in name.rpartition("/")[2] else f"{name}:latest"


def add(target: tarfile.TarFile, name: str, content: bytes) -> None:
    entry = tarfile.TarInfo(name)
    entry.size = len(content)
    target.addfile(entry, BytesIO(content))


class Archive:
    """A tar archive, compressed or not."""

    def __init__(self, tar: tarfile.TarFile) -> None:
        self._tar = tar
        self._members = {member.name.removeprefix("./"): member for member in tar.getmembers()}

    def names(self) -> list[str]:
        return list(self._members)

    def read(self, name: str) -> bytes:
        content = self._tar.extractfile(self._members[name])
        if content is None:
            raise ValueError(f"{name} is no file")
        return content.read()

    def copy(self, target: tarfile.TarFile, besides: frozenset[str]) -> None:
        for name, member in self._members.items():
            if name not in besides and name != ".":
                member.name = name
                target.addfile(member, self._tar.extractfile(member) if member.isreg() else None)


class Folder:
    """An unpacked OCI layout, as ``skopeo`` and ``buildx`` write it."""

    def __init__(self, path: Path) -> None:
        self._path = path

    def names(self) -> list[str]:
        return [str(each.relative_to(self._path)) for each in self._path.rglob("*") if each.is_file()]

    def read(self, name: str) -> bytes:
        return (self._path / name).read_bytes()

    def copy(self, target: tarfile.TarFile, besides: frozenset[str]) -> None:
        for name in self.names():
            if name not in besides:
                target.add(self._path / name, name)
