"""A Docker engine of the tests' own, which they may kill. It leaves the machine's engine and its firewall alone."""

from __future__ import annotations

import contextlib
import json
import os
import shutil
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

from tests.e2e import containerd
from tests.e2e.binaries import unavailable

BRIDGE = "podium-faults"
GATEWAY = "10.199.0.1/24"


class Dockerd:
    """``folder`` holds everything that it stores. With ``live_restore``, containers outlive it."""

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

    def __call__(self, *words: str) -> str:
        """The output of the command ``docker``."""
        command = ["docker", "--host", self.url, *words]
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
        """``kill -9``. The containers go on, without ``live_restore`` until it starts again."""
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
def running(folder: Path, *, live_restore: bool) -> Iterator[Dockerd]:
    """Yield an engine without images. The path of ``folder`` must be short, because it holds sockets."""
    if os.geteuid() or shutil.which("dockerd") is None:
        unavailable("no dockerd (Debian: docker.io), or not root")
    subprocess.run(["ip", "link", "delete", BRIDGE], capture_output=True)
    with contextlib.ExitStack() as stack:
        subprocess.run(["ip", "link", "add", BRIDGE, "type", "bridge"], check=True)
        stack.callback(subprocess.run, ["ip", "link", "delete", BRIDGE], check=True)
        subprocess.run(["ip", "address", "add", GATEWAY, "dev", BRIDGE], check=True)
        stack.callback(_unmount, folder)
        found = Dockerd(folder, stack.enter_context(containerd.running(folder)), live_restore=live_restore)
        stack.callback(found.stop)
        found.start()
        yield found


def _unmount(folder: Path) -> None:
    """Unmount what a killed engine has left in ``folder``."""
    places = [line.split()[1] for line in Path("/proc/self/mounts").read_text().splitlines()]
    for place in reversed(places):
        if Path(place).is_relative_to(folder):
            subprocess.run(["umount", "--lazy", place], capture_output=True)
