"""Builds images in the format of the Open Container Initiative, also from archives of ``docker save``.

Blocking where it reads files: call it in a thread.
"""

import bz2
import gzip
import hashlib
import io
import json
import lzma
import shutil
import tarfile
from collections.abc import Callable
from functools import partial
from typing import IO, Any, NamedTuple

LAYER_TYPE = "application/vnd.oci.image.layer.v1.tar"
CONFIG_TYPE = "application/vnd.oci.image.config.v1+json"
MANIFEST_TYPE = "application/vnd.oci.image.manifest.v1+json"
COMPRESSIONS = {b"\x1f\x8b": "+gzip", b"\x28\xb5\x2f\xfd": "+zstd"}
"""The suffix of a layer's type by its first bytes."""
OPENERS: dict[bytes, Callable[[IO[bytes]], IO[bytes]]] = {
    b"\x1f\x8b": lambda file: gzip.GzipFile(fileobj=file),  # type: ignore[dict-item, return-value]
    b"BZh": bz2.BZ2File,
    b"\xfd7zXZ": lzma.LZMAFile,
}
ARCHIVE_MANIFEST = "manifest.json"


class Blob(NamedTuple):
    """A part of an image. ``open`` returns its content."""

    media_type: str
    digest: str
    size: int
    open: Callable[[], IO[bytes]]

    def descriptor(self) -> dict[str, Any]:
        return {"mediaType": self.media_type, "digest": self.digest, "size": self.size}


class OciImage(NamedTuple):
    """An image as OCI blobs. ``names`` may be empty. The first of ``parts`` is the configuration, whose digest is the
    image's id."""

    manifest: Blob
    parts: tuple[Blob, ...]
    names: tuple[str, ...] = ()


def make_blob(media_type: str, data: bytes) -> Blob:
    return Blob(media_type, f"sha256:{hashlib.sha256(data).hexdigest()}", len(data), lambda: io.BytesIO(data))


def single_layer_image(layer: bytes, architecture: str, settings: dict[str, Any]) -> OciImage:
    """An image of one layer, a tar archive. ``settings`` has fields such as ``Entrypoint`` and ``User``."""
    root = make_blob(LAYER_TYPE, layer)
    document = {
        "architecture": architecture,
        "os": "linux",
        "config": settings,
        "rootfs": {"type": "layers", "diff_ids": [root.digest]},
    }
    return _assemble_image(make_blob(CONFIG_TYPE, _encode_json(document)), (root,))


def _assemble_image(config: Blob, layers: tuple[Blob, ...], names: tuple[str, ...] = ()) -> OciImage:
    manifest = {
        "schemaVersion": 2,
        "mediaType": MANIFEST_TYPE,
        "config": config.descriptor(),
        "layers": [layer.descriptor() for layer in layers],
    }
    return OciImage(make_blob(MANIFEST_TYPE, _encode_json(manifest)), (config, *layers), names)


def _encode_json(document: dict[str, Any]) -> bytes:
    return json.dumps(document, separators=(",", ":")).encode()


def decompress_archive(file: IO[bytes], scratch: IO[bytes]) -> IO[bytes]:
    """Return ``file``, or if it is compressed, its content decompressed into ``scratch``, because layers are read in
    any order."""
    start = file.read(8)
    file.seek(0)
    opener = next((open_file for magic, open_file in OPENERS.items() if start.startswith(magic)), None)
    if opener is None:
        return file
    shutil.copyfileobj(opener(file), scratch)
    scratch.seek(0)
    return scratch


def read_archive_images(tar: tarfile.TarFile) -> list[OciImage]:
    """The images of an archive of ``docker save``. Raises ``ValueError``, ``KeyError`` or ``tarfile.TarError``."""
    listed = json.loads(_open_member(tar, ARCHIVE_MANIFEST).read())
    return [_read_image(tar, entry) for entry in listed]


def _read_image(tar: tarfile.TarFile, entry: dict[str, Any]) -> OciImage:
    config = make_blob(CONFIG_TYPE, _open_member(tar, entry["Config"]).read())
    layers = tuple(_read_layer(tar, name) for name in entry["Layers"])
    return _assemble_image(config, layers, tuple(entry.get("RepoTags") or ()))


def _read_layer(tar: tarfile.TarFile, name: str) -> Blob:
    with _open_member(tar, name) as file:
        start = file.read(4)
        file.seek(0)
        digest = hashlib.file_digest(file, "sha256").hexdigest()  # type: ignore[call-overload]
        suffix = next((suffix for magic, suffix in COMPRESSIONS.items() if start.startswith(magic)), "")
        return Blob(f"{LAYER_TYPE}{suffix}", f"sha256:{digest}", file.tell(), partial(_open_member, tar, name))


def _open_member(tar: tarfile.TarFile, name: str) -> IO[bytes]:
    file = tar.extractfile(name)  # Follows links, which older engines save for layers that images share.
    if file is None:
        raise ValueError(f"{name} is no file")
    return file
