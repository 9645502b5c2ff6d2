"""The disk of the data directory, which has the store and the log of the daemon, is full for a while."""

import contextlib
import json
import os
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.e2e.binaries import skip_unavailable
from tests.e2e.daemon import CommandFailed, Daemon

pytestmark = [pytest.mark.nightly, pytest.mark.e2e]
LARGE = "x" * 900_000
MAX_OBJECTS = 40
"""Objects of this size that fit into the room that the store has reserved, and a few more."""


@pytest.fixture
def disk(tmp_path: Path) -> Iterator[Path]:
    """A small disk of its own."""
    folder = tmp_path / "disk"
    folder.mkdir()
    mounted = subprocess.run(["mount", "-t", "tmpfs", "-o", "size=96m", "tmpfs", str(folder)], capture_output=True)
    if os.geteuid() or mounted.returncode:
        skip_unavailable(f"no file system can be mounted: {mounted.stderr.decode().strip()}")
    yield folder
    subprocess.run(["umount", "--lazy", str(folder)], check=True)


def fill_disk(file: Path) -> None:
    with contextlib.suppress(OSError), file.open("wb", buffering=0) as output:
        while output.write(bytes(65_536)):
            pass


def test_writes_are_refused_while_the_disk_is_full_and_accepted_once_there_is_room(
    disk: Path, newest_kubectl: Path
) -> None:
    daemon = Daemon(disk / "podium", "simulated", newest_kubectl)
    daemon.up()
    try:
        content = disk.parent / "content"
        content.write_text(LARGE)
        create = "--request-timeout=5s", f"--from-file={content}", "create", "configmap"

        def write_all() -> None:
            for number in range(MAX_OBJECTS):
                daemon.kubectl(*create, f"large-{number}")

        fill_disk(disk / "rest")
        with pytest.raises(CommandFailed, match="disk is full"):
            write_all()
        (disk / "rest").unlink()
        daemon.wait("writes", lambda: daemon.kubectl(*create, "late"))
    finally:
        (disk / "rest").unlink(missing_ok=True)
        daemon.down("--grace-period", "0")


def test_a_daemon_on_a_full_disk_stops_starts_reads_and_deletes(disk: Path, newest_kubectl: Path) -> None:
    daemon = Daemon(disk / "podium", "simulated", newest_kubectl)
    daemon.up()
    try:
        daemon.kubectl("create", "deployment", "web", "--image=web")
        daemon.wait("a pod", lambda: daemon.json("get", "pods")["items"])
        daemon.kill()  # A running daemon could release its reserve, which the filling would then take too.
        fill_disk(disk / "first")
        daemon.up()
        with pytest.raises(CommandFailed, match="disk is full"):
            daemon.kubectl("create", "configmap", "new")
        daemon.kubectl("delete", "deployment", "web")
        daemon.wait("no pod", lambda: not daemon.json("get", "pods")["items"])
        fill_disk(disk / "second")
    finally:
        daemon.down("--grace-period", "0")
    fill_disk(disk / "third")
    with pytest.raises(CommandFailed, match="is full"):
        daemon.up()
    assert not list(daemon.data_dir.glob("history/*.damaged"))


def test_reads_and_backups_go_on_when_another_program_takes_the_reserve(
    disk: Path, newest_kubectl: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("TMPDIR", str(disk))
    daemon, content = Daemon(disk / "podium", "simulated", newest_kubectl), disk.parent / "content"
    daemon.up()
    try:
        content.write_text(LARGE)
        daemon.kubectl("create", "configmap", "large", f"--from-file={content}")
        fill_disk(disk / "rest")
        daemon.wait("the release of the reserve", lambda: not (daemon.data_dir / "store/reserve").exists())
        fill_disk(disk / "more")

        def rewrite_all() -> None:
            for number in range(MAX_OBJECTS):
                content.write_text(json.dumps({"data": {"content": f"{number:02}{LARGE[2:]}"}}))
                daemon.kubectl("patch", "configmap", "large", f"--patch-file={content}")

        with pytest.raises(CommandFailed, match="the disk is full, and it has not happened"):
            rewrite_all()
        assert daemon.json("get", "configmap", "large")["data"]["content"][:2] > "05"
        daemon.podium("backup", "create", str(disk.parent / "backup.tar.gz"), "--data-dir", str(daemon.data_dir))
    finally:
        (disk / "rest").unlink(missing_ok=True)
        daemon.down("--grace-period", "0")
