"""Archives of images: those of ``docker save`` stay as they are, OCI layouts become such archives."""

import gzip
import json
import tarfile
from io import BytesIO
from pathlib import Path
from typing import Any

import pytest

from orchestrator.cli.errors import CommandError
from orchestrator.cli.image.archive import FULL_NAME_ANNOTATION, REFERENCE_ANNOTATION, add_tar_entry, prepare_archive

LAYER = b"a layer"


def store_blob(content: bytes, folder: Path) -> dict[str, Any]:
    """Store a blob and return its descriptor."""
    digest = f"{len(content):064x}"
    (folder / "blobs/sha256").mkdir(parents=True, exist_ok=True)
    (folder / "blobs/sha256" / digest).write_bytes(content)
    return {"digest": f"sha256:{digest}", "size": len(content)}


def write_oci_layout(folder: Path, annotations: dict[str, str], *architectures: str) -> Path:
    """An OCI layout with one image, by way of an index if ``architectures`` are given."""
    config, layer = store_blob(b"{}", folder), store_blob(LAYER, folder)
    image = store_blob(json.dumps({"config": config, "layers": [layer]}).encode(), folder)
    if architectures:
        manifests = [{**image, "platform": {"architecture": name}} for name in architectures]
        image = store_blob(json.dumps({"manifests": manifests}).encode(), folder)
    (folder / "index.json").write_text(json.dumps({"manifests": [{**image, "annotations": annotations}]}))
    return folder


def read_manifest(path: Path) -> Any:
    with tarfile.open(path) as tar:
        [image] = json.load(tar.extractfile("manifest.json"))  # type: ignore[arg-type]
        assert tar.extractfile(image["Layers"][0]).read() == LAYER  # type: ignore[union-attr]
        return image


def test_an_archive_of_docker_save_is_sent_as_it_is(tmp_path: Path) -> None:
    content = BytesIO()
    with tarfile.open(fileobj=content, mode="w") as tar:
        add_tar_entry(tar, "manifest.json", b'[{"Config": "c", "RepoTags": ["web:1"], "Layers": []}]')
    for name, data in (("web.tar", content.getvalue()), ("web.tar.gz", gzip.compress(content.getvalue()))):
        (tmp_path / name).write_bytes(data)
        with prepare_archive(tmp_path / name, name, "", "amd64") as ready:
            assert ready == tmp_path / name


@pytest.mark.parametrize(
    ("notes", "option", "name"),
    [
        ({FULL_NAME_ANNOTATION: "docker.io/library/web:1", REFERENCE_ANNOTATION: "1"}, "", "docker.io/library/web:1"),
        ({REFERENCE_ANNOTATION: "localhost/web:2"}, "", "localhost/web:2"),
        ({REFERENCE_ANNOTATION: "2"}, "web", "web:latest"),
        ({}, "registry:5000/web", "registry:5000/web:latest"),
    ],
)
def test_an_oci_layout_gets_a_manifest(tmp_path: Path, notes: dict[str, str], option: str, name: str) -> None:
    folder = write_oci_layout(tmp_path / "web", notes, "arm64", "amd64")
    with prepare_archive(folder, "web", option, "amd64") as ready:
        assert read_manifest(ready)["RepoTags"] == [name]
    packed = tmp_path / "web.tgz"
    with tarfile.open(packed, "w:gz") as tar:
        tar.add(folder, ".")
    with prepare_archive(packed, "web", option, "amd64") as ready:
        assert read_manifest(ready)["RepoTags"] == [name]


def test_what_is_no_image_is_refused_with_a_reason(tmp_path: Path) -> None:
    text = tmp_path / "web.yaml"
    text.write_text("kind: Pod")
    (tmp_path / "empty").mkdir()
    unnamed = write_oci_layout(tmp_path / "unnamed", {})
    foreign = write_oci_layout(tmp_path / "foreign", {}, "arm64", "unknown")
    for path, message in (
        (text, "t is no tar archive, plain or compressed with gzip, bzip2 or xz"),
        (tmp_path / "empty", "t: expected an archive of docker save or an OCI layout, found nothing"),
        (unnamed, "t: the image has no name; add one with --name NAME:TAG"),
    ):
        with pytest.raises(CommandError) as error, prepare_archive(path, "t", "", "amd64"):
            pass
        assert str(error.value) == message
    with pytest.raises(CommandError, match="the image is for arm64, and the nodes are amd64"):
        prepare_archive(foreign, "t", "web:1", "amd64").__enter__()


def test_the_name_goes_to_the_image_without_a_name_and_no_index_overrides_it(tmp_path):
    folder = write_oci_layout(tmp_path, {})
    (folder / "oci-layout").write_text("{}")
    (folder / "manifest.json").write_text('[{"RepoTags": ["web:1"]}, {"RepoTags": null}]')
    with prepare_archive(folder, "web", "shop:1", "amd64") as ready, tarfile.open(ready) as tar:
        assert json.load(tar.extractfile("manifest.json")) == [{"RepoTags": ["web:1"]}, {"RepoTags": ["shop:1"]}]
        assert {"index.json", "oci-layout"}.isdisjoint(tar.getnames())
