"""A daemon of an ordinary user, started by tests that run as root. The user has a number, but no account."""

import os
import shutil
import subprocess
import sys
import sysconfig
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from orchestrator.kubelet.runtime.docker.address import find_address
from tests.e2e.binaries import skip_unavailable
from tests.e2e.daemon import Daemon, run_command

UID = 54321
ROOT = Path(__file__).parents[2]
PYTHONS = (sys.executable, os.path.realpath(sys.executable), f"/usr/bin/python{sysconfig.get_python_version()}")
"""The one of the tests may be in a directory that only root enters."""


class OrdinaryUser:
    """A user without privileges who has the directory ``home``, and with ``docker`` the group of the engine's
    socket."""

    def __init__(self, home: Path, *, docker: bool) -> None:
        self.home = home
        socket = find_address().socket
        groups = f"--groups={socket.stat().st_gid}" if docker and socket else "--clear-groups"
        self.switch = ["setpriv", f"--reuid={UID}", f"--regid={UID}", groups, "env"]
        """Runs the command that follows as the user."""
        usable = [python for python in PYTHONS if self._can_run(python, "-c", "import encodings")]
        if not usable:
            skip_unavailable(f"an ordinary user may run none of {PYTHONS}")
        self.python = usable[0]
        folders = [ROOT / name for name in ("orchestrator", "actors", "podium", "pytest_podium")]
        [code] = {self._ensure_readable(folder, home / "code" / folder.name).parent for folder in folders}
        packages = self._ensure_readable(Path(sysconfig.get_path("platlib")).resolve(), home / "packages")
        self.environment = {"HOME": str(home), "PATH": "/usr/bin:/bin", "PYTHONPATH": f"{code}:{packages}"}
        if docker and "DOCKER_HOST" in os.environ:
            self.environment["DOCKER_HOST"] = os.environ["DOCKER_HOST"]

    def _can_run(self, *command: str) -> bool:
        return subprocess.run([*self.switch, *command], capture_output=True, cwd="/").returncode == 0

    def _ensure_readable(self, folder: Path, copy: Path) -> Path:
        return folder if self._can_run("ls", str(folder)) else Path(shutil.copytree(folder, copy))


@contextmanager
def ordinary_user(*, docker: bool) -> Iterator[OrdinaryUser]:
    """The directories of pytest are closed to other users, so the home directory is elsewhere."""
    with tempfile.TemporaryDirectory(prefix="podium-user-") as home:
        os.chown(home, UID, UID)
        yield OrdinaryUser(Path(home), docker=docker)


class OrdinaryDaemon(Daemon):
    """Its data directory is ``name`` in the home directory of ``user``."""

    def __init__(self, user: OrdinaryUser, name: str, runtime: str, kubectl: Path) -> None:
        super().__init__(user.home / name, runtime, kubectl)
        self.user = user

    def podium(self, *arguments: str, timeout: float = 120) -> str:
        user = self.user
        command = [*user.switch, "-C", str(user.home), user.python, "-m", "orchestrator.cli.main", *arguments]
        return run_command(command, user.environment, timeout)

    def environment(self) -> dict[str, str]:
        return {**super().environment(), "HOME": str(self.user.home / "kubectl")}

    def reset(self) -> str:
        return self.podium("reset", "--yes", "--data-dir", str(self.data_dir))

    def remove(self) -> None:
        self.down("--grace-period", "0")
        self.reset()
