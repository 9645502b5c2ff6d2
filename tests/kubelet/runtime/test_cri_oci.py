"""Images that are built from archives of ``docker save``."""

import gzip
import hashlib
import io
import json
import tarfile

import pytest

from orchestrator.kubelet.runtime.cri.oci import LAYER_TYPE, decompress_archive, read_archive_images, single_layer_image

CONFIG = b'{"architecture": "amd64"}'
LAYERS = {"one/layer.tar": b"first layer", "two/layer.tar": gzip.compress(b"second layer")}


def build_saved_archive() -> bytes:
    """As an engine saves an image whose last layer equals its first."""

    manifest = [{"Config": "config.json", "RepoTags": ["web:1"], "Layers": [*LAYERS, "three/layer.tar"]}]
    files = {"manifest.json": json.dumps(manifest).encode(), "config.json": CONFIG, **LAYERS}
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as tar:
        for name, content in files.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(content)
            tar.addfile(entry, io.BytesIO(content))
        link = tarfile.TarInfo("three/layer.tar")
        link.type, link.linkname = tarfile.SYMTYPE, "../one/layer.tar"
        tar.addfile(link)
    return buffer.getvalue()


@pytest.mark.parametrize(
    "archive", [build_saved_archive(), gzip.compress(build_saved_archive())], ids=["plain", "compressed"]
)
def test_an_archive_of_docker_save_is_read(archive: bytes) -> None:
    with tarfile.open(fileobj=decompress_archive(io.BytesIO(archive), io.BytesIO())) as tar:
        [image] = read_archive_images(tar)
        assert image.names == ("web:1",)
        config, *layers = image.parts
        assert config.digest == f"sha256:{hashlib.sha256(CONFIG).hexdigest()}"
        assert [layer.media_type for layer in layers] == [LAYER_TYPE, f"{LAYER_TYPE}+gzip", LAYER_TYPE]
        contents = [layer.open().read() for layer in layers]
    first, second = LAYERS.values()
    assert contents == [first, second, first]
    assert [(layer.size, layer.digest) for layer in layers] == [
        (len(content), f"sha256:{hashlib.sha256(content).hexdigest()}") for content in contents
    ]


def test_the_manifest_of_an_image_names_its_parts() -> None:
    image = single_layer_image(b"a tree", "arm64", {"Entrypoint": ["/pause"]})
    manifest = json.loads(image.manifest.open().read())
    assert [manifest["config"]["digest"], *(layer["digest"] for layer in manifest["layers"])] == [
        part.digest for part in image.parts
    ]
    config = json.loads(image.parts[0].open().read())
    assert (config["architecture"], config["config"]) == ("arm64", {"Entrypoint": ["/pause"]})
