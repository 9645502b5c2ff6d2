"""Docker and images without a registry: the engine of this machine, and images imported from static programs."""

import functools
import io
import subprocess
import tarfile
from pathlib import Path

from tests.e2e.binaries import skip_unavailable

BUSYBOX = Path("/bin/busybox")
IMAGE = "busybox:e2e"
USERS = "busybox:users"
"""The same with the accounts below, which engines that were used before may lack in the other."""
ACCOUNTS = {
    "etc/passwd": "root:x:0:0::/:/bin/sh\napp:x:1000:1001::/:/bin/sh\n",
    "etc/group": "root:x:0:\napp:x:1001:\nextra:x:50000:app\n",
}
APPLETS = (
    "sh",
    "sleep",
    "httpd",
    "nc",
    "wget",
    "cat",
    "echo",
    "ls",
    "true",
    "false",
    "env",
    "hostname",
    "date",
    "nslookup",
    "printf",
    "test",
    "kill",
    "mkdir",
    "touch",
    "head",
    "tar",
)


def build_busybox_archive() -> bytes:
    """The archive of a root file system with Debian's busybox-static, and a user who is in a second group."""
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as tar:
        tar.add(BUSYBOX, "bin/busybox")
        for applet in APPLETS:
            link = tarfile.TarInfo(f"bin/{applet}")
            link.type, link.linkname = tarfile.SYMTYPE, "busybox"
            tar.addfile(link)
        for folder in ("tmp", "www"):
            entry = tarfile.TarInfo(folder)
            entry.type, entry.mode = tarfile.DIRTYPE, 0o1777
            tar.addfile(entry)
        for path, text in ACCOUNTS.items():
            file = tarfile.TarInfo(path)
            file.size, file.mode = len(text), 0o644
            tar.addfile(file, io.BytesIO(text.encode()))
    return buffer.getvalue()


def require_docker() -> None:
    """The engine answers and has the images that the tests use."""
    if subprocess.run(["docker", "info"], capture_output=True, timeout=60).returncode:
        skip_unavailable("no Docker engine answers")
    for image in (IMAGE, USERS):
        if subprocess.run(["docker", "image", "inspect", image], capture_output=True).returncode:
            _import_image(image)


@functools.cache
def is_podman() -> bool:
    """Whether the engine behind the ``docker`` command is Podman."""
    return b"Podman" in subprocess.check_output(["docker", "version", "--format", "{{json .Server.Components}}"])


def uses_containerd_store() -> bool:
    return b"io.containerd.snapshotter" in subprocess.check_output(["docker", "info"])


def allows_pod_cgroups() -> bool:
    """Whether Podium can give a pod its own cgroup on this engine. Most machines with systemd do not allow that."""
    driver = subprocess.check_output(["docker", "info", "--format", "{{.CgroupDriver}}"], text=True)
    return driver.strip() == "cgroupfs" and not is_podman()


def _import_image(image: str) -> None:
    if not BUSYBOX.exists():
        skip_unavailable("no static busybox (Debian: busybox-static)")
    command = ["docker", "import", "--change", 'CMD ["sh"]', "--change", "ENV PATH=/bin", "-", image]
    subprocess.run(command, input=build_busybox_archive(), check=True, capture_output=True)
