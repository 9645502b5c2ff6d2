"""The image of the docker runtime's tests."""

import io
import shutil
import subprocess
import tarfile
from pathlib import Path

import pytest

from tests.e2e.binaries import skip_unavailable

IMAGE = "podium.test/busybox:1"
APPLETS = ("sh", "sleep", "cat", "echo", "test")


def build_busybox_archive() -> bytes:
    """A root file system of Debian's busybox-static."""
    binary = Path(shutil.which("busybox") or "/bin/busybox").read_bytes()
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as tar:
        entry = tarfile.TarInfo("bin/busybox")
        entry.size, entry.mode = len(binary), 0o755
        tar.addfile(entry, io.BytesIO(binary))
        for name in APPLETS:
            link = tarfile.TarInfo(f"bin/{name}")
            link.type, link.linkname = tarfile.SYMTYPE, "busybox"
            tar.addfile(link)
    return buffer.getvalue()


def import_busybox_image() -> str:
    if not shutil.which("docker") or subprocess.run(["docker", "info"], capture_output=True, timeout=30).returncode:
        skip_unavailable("no Docker engine answers")
    if subprocess.run(["docker", "image", "inspect", IMAGE], capture_output=True, timeout=30).returncode != 0:
        subprocess.run(
            ["docker", "import", "-", IMAGE], input=build_busybox_archive(), check=True, capture_output=True, timeout=60
        )
    return IMAGE


@pytest.fixture(scope="module")
def image() -> str:
    return import_busybox_image()
