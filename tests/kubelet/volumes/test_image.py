"""Volumes with the files of an image."""

from pathlib import Path
from typing import Any

import pytest

from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import Logins, Relabel
from orchestrator.kubelet.volumes.image import ImageVolumes
from orchestrator.kubelet.volumes.removal import remove_directory
from tests.kubelet.pod_builders import pod
from tests.kubelet.volumes.harness import PLACEMENT

pytestmark = pytest.mark.real_loop


class FakeImageRuntime:
    """A runtime with images that hold one file."""

    name = "fake"

    def __init__(self) -> None:
        self.unpacked: list[str] = []

    async def ensure_image(self, image: str, policy: str, logins: Any = None) -> str:
        return f"sha256:{image}"

    async def unpack_image(self, image_id: str, folder: Path) -> None:
        self.unpacked.append(image_id)
        (folder / "model").write_text(image_id)


async def get_empty_logins(image: str) -> Logins:
    return Logins()


async def test_pods_share_the_files_of_an_image_until_the_last_is_gone(tmp_path: Path) -> None:
    runtime: Any = FakeImageRuntime()
    volumes = ImageVolumes(runtime, tmp_path / "images", tmp_path / "volumes", remove_directory)
    links = [tmp_path / "volumes" / uid / "volumes" / "data" for uid in ("one", "two")]
    for link in (*links, *links):
        await volumes.prepare(link, {"reference": "a"}, get_empty_logins)
        assert (link / "model").read_text() == "sha256:a"
    assert runtime.unpacked == ["sha256:a"]
    links[0].unlink()
    await volumes.remove_unused_images()
    assert (links[1] / "model").exists()
    links[1].unlink()
    await volumes.remove_unused_images()
    assert list((tmp_path / "images").iterdir()) == []


async def test_a_runtime_without_image_volumes_says_so(tmp_path: Path) -> None:
    class PlainRuntime:
        name = "plain"

    runtime: Any = PlainRuntime()
    volumes = ImageVolumes(runtime, tmp_path / "images", tmp_path / "volumes", remove_directory)
    with pytest.raises(RuntimeFailure, match="the plain runtime has no image volumes"):
        await volumes.prepare(tmp_path / "volumes" / "data", {"reference": "a"}, get_empty_logins)


async def test_the_removal_of_a_pod_is_complete_only_when_its_image_is_gone(node, tmp_path):
    async def remove_unless_busy(folder):
        if (folder / "busy").exists():
            raise OSError("busy")
        await remove_directory(folder)

    node.configure(
        images=ImageVolumes(FakeImageRuntime(), tmp_path / "images", tmp_path / "volumes", remove_unless_busy)
    )
    await node.volumes.remove_pod_volumes("before-any-image")
    volume = {"name": "data", "image": {"reference": "a"}}
    for uid, source in (("u1", volume), ("u2", {"name": "tmp", "emptyDir": {}})):
        await node.volumes.prepare(pod(uid=uid), {"volumes": [source]}, PLACEMENT, get_empty_logins)
    assert await node.volumes.choose_relabel(pod(), volume, tmp_path) is Relabel.SHARED
    (tmp_path / "images/a/busy").touch()
    await node.volumes.remove_pod_volumes("u1")
    assert node.volumes.failed_removals == {"u1"}
    (tmp_path / "images/a/busy").unlink()
    await node.volumes.remove_pod_volumes("u1")
    assert (node.volumes.failed_removals, (tmp_path / "images/a").exists()) == (set(), False)
