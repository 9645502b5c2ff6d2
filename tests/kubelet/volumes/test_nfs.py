from pathlib import Path

import pytest

from orchestrator.kubelet.csi.root import KubeletRoot
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.volumes.nfs import NfsExport, NfsVolumes, parse_export, run_program

pytestmark = pytest.mark.real_loop


class FakeProgramRunner:
    """Records commands; ``results`` has the results of the first commands."""

    def __init__(self, *results: tuple[int, str]) -> None:
        self.commands: list[tuple[str, ...]] = []
        self.results = list(results)

    async def __call__(self, *command: str, seconds: float) -> tuple[int, str]:
        self.commands.append(command)
        return self.results.pop(0) if self.results else (0, "")


@pytest.mark.parametrize(
    ("export", "device", "options"),
    [
        (parse_export({"server": "files", "path": "/a"}), "files:/a", ()),
        (parse_export({"server": "fd00::1", "path": "/a", "readOnly": True}), "[fd00::1]:/a", ("ro",)),
        (parse_export({"server": "files", "path": "/"}, ("nfsvers=4.1", "soft"), read_only=True), "files:/", None),
    ],
)
def test_an_export_is_named_as_mount_expects(export: NfsExport, device: str, options: tuple[str, ...] | None) -> None:
    assert export.device == device
    assert export.options == (("nfsvers=4.1", "soft", "ro") if options is None else options)


async def test_an_export_is_mounted_with_its_options(tmp_path: Path) -> None:
    programs = FakeProgramRunner()
    await NfsVolumes(KubeletRoot(tmp_path), programs).prepare("u1", "data", NfsExport("files", "/a", ("hard", "ro")))
    folder = tmp_path / "kubelet/pods/u1/volumes/kubernetes.io~nfs/data"
    assert programs.commands == [("mount", "-t", "nfs", "-o", "hard,ro", "files:/a", str(folder))]
    assert folder.is_dir()


async def test_a_failed_mount_says_what_mount_said(tmp_path: Path) -> None:
    volumes = NfsVolumes(KubeletRoot(tmp_path), FakeProgramRunner((32, "access denied by server")))
    with pytest.raises(RuntimeFailure, match="mount of files:/a failed: access denied by server"):
        await volumes.prepare("u1", "data", NfsExport("files", "/a"))


async def test_the_folders_of_a_pod_that_ended_are_removed(tmp_path: Path) -> None:
    volumes = NfsVolumes(KubeletRoot(tmp_path), FakeProgramRunner())
    await volumes.prepare("u1", "data", NfsExport("files", "/a"))
    await volumes.release("u1")
    assert not (tmp_path / "kubelet/pods/u1").exists()


async def test_a_program_that_does_not_end_is_left_behind() -> None:
    assert await run_program("sleep", "60", seconds=0.05) == (-1, "no response within 0.05 s")
