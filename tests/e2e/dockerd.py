"""A Docker engine of the tests' own, which they may kill. It leaves the machine's engine and its firewall alone."""

import contextlib
import json
import os
import shutil
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

from tests.e2e import containerd
from tests.e2e.binaries import skip_unavailable

BRIDGE = "podium-faults"
GATEWAY = "10.199.0.1/24"


class Dockerd:
    """A dockerd process of the tests. ``folder`` holds everything that it stores. With ``live_restore``, containers
    outlive it."""

    def __init__(self, folder: Path, below: containerd.Containerd, *, live_restore: bool) -> None:
        self.url = f"unix://{folder}/docker.sock"
        self.containerd = below
        self._folder = folder
        self._server: subprocess.Popen[bytes] | None = None
        settings = {
            "hosts": [self.url],
            "containerd": str(below.socket),
            "data-root": str(folder / "data"),
            "exec-root": str(folder / "exec"),
            "pidfile": str(folder / "pid"),
            "bridge": BRIDGE,
            "iptables": False,
            "live-restore": live_restore,
        }
        (folder / "daemon.json").write_text(json.dumps(settings))

    def __call__(self, *arguments: str) -> str:
        """The output of the command ``docker``."""
        command = ["docker", "--host", self.url, *arguments]
        return subprocess.run(command, check=True, capture_output=True, text=True, timeout=60).stdout

    def start(self) -> None:
        """Start it, or start it again."""
        (self._folder / "pid").unlink(missing_ok=True)
        with (self._folder / "dockerd.log").open("ab") as log:
            command = ["dockerd", "--config-file", str(self._folder / "daemon.json")]
            self._server = subprocess.Popen(command, stdout=log, stderr=log)
        deadline = time.monotonic() + 60
        while subprocess.run(["docker", "--host", self.url, "info"], capture_output=True, timeout=60).returncode:
            if self._server.poll() is not None or time.monotonic() > deadline:
                raise AssertionError((self._folder / "dockerd.log").read_text()[-4000:])
            time.sleep(0.1)

    def kill(self) -> None:
        """Kill it with SIGKILL. The containers keep running; without ``live_restore``, only until it starts again."""
        assert self._server is not None
        self._server.kill()
        self._server.wait(30)

    def stop(self) -> None:
        if self._server is None:
            return
        if self._server.poll() is not None:
            self.start()
        for container in self("ps", "--all", "--quiet").split():
            self("rm", "--force", container)
        self._server.terminate()
        self._server.wait(60)


@contextlib.contextmanager
def start_dockerd(folder: Path, *, live_restore: bool) -> Iterator[Dockerd]:
    """Yield an engine without images. The path of ``folder`` must be short, because it holds sockets."""
    if os.geteuid() or shutil.which("dockerd") is None:
        skip_unavailable("no dockerd (Debian: docker.io), or not root")
    subprocess.run(["ip", "link", "delete", BRIDGE], capture_output=True)
    with contextlib.ExitStack() as stack:
        subprocess.run(["ip", "link", "add", BRIDGE, "type", "bridge"], check=True)
        stack.callback(subprocess.run, ["ip", "link", "delete", BRIDGE], check=True)
        subprocess.run(["ip", "address", "add", GATEWAY, "dev", BRIDGE], check=True)
        stack.callback(_unmount_below, folder)
        engine = Dockerd(folder, stack.enter_context(containerd.start_containerd(folder)), live_restore=live_restore)
        stack.callback(engine.stop)
        engine.start()
        yield engine


def _unmount_below(folder: Path) -> None:
    """Unmount what a killed engine has left in ``folder``."""
    mount_points = [line.split()[1] for line in Path("/proc/self/mounts").read_text().splitlines()]
    for mount_point in reversed(mount_points):
        if Path(mount_point).is_relative_to(folder):
            subprocess.run(["umount", "--lazy", mount_point], capture_output=True)
