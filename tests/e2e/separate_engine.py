"""A Docker engine that stands for Docker Desktop or another machine, and a base image from which it builds Podium's.

The engine has its own mount, network and PID namespaces, listens only on TCP, and reaches no registry. The commands of
a test run in a second network namespace that is linked to the engine's, so this machine's network does not change.
"""

import contextlib
import hashlib
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Sequence
from pathlib import Path

from packaging.requirements import Requirement

from orchestrator.cli.container.image import DAEMON, DEFAULT_BASE_IMAGE, Recipe
from tests.e2e.binaries import skip_unavailable
from tests.support.polling import block_until

ROOT = Path(__file__).parents[2]
CACHE = ROOT / ".cache" / "separate-engine"
BASE_IMAGE = "podium.test/python:bookworm"
BASE_SETTINGS = (
    "--change=ENV PATH=/usr/local/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
    '--change=CMD ["python3"]',
)
"""The options with which ``docker import`` gives a base image the settings of Python's official image."""
PYTHON_VERSION = DEFAULT_BASE_IMAGE.removeprefix("python:").partition("-")[0]
ENGINE_ADDRESS, CLIENT_ADDRESS = "192.168.77.1", "192.168.77.2"
ENGINE_URL = f"tcp://{ENGINE_ADDRESS}:2375"
CGROUP = "podium-separate-engine"
ENGINE_SCRIPT = """
mount -t tmpfs tmpfs /run && mount --make-rshared /
exec dockerd --config-file "$0"
"""


def list_locked_requirements(lock: Path, python_version: str) -> list[str]:
    """The pinned packages for another Python. pip would evaluate their markers for the Python that it runs on."""
    environment = {"python_version": python_version, "python_full_version": f"{python_version}.0"}
    requirements = [Requirement(line) for line in lock.read_text().splitlines() if line[:1].isalnum()]
    return [
        f"{item.name}{item.specifier}" for item in requirements if not item.marker or item.marker.evaluate(environment)
    ]


def build_base_archive(recipe: Recipe = DAEMON, programs: Sequence[Path] = ()) -> Path:
    """Debian with Python, and with the packages and the wheels that the Dockerfile installs. It is built only once.

    Python comes from conda-forge, because the Python of the tests may need a newer C library than Debian 12 has.
    It stays out of ``/usr/local/lib``, where its libraries would replace Debian's.
    """
    packages = ",".join(recipe.packages)
    requirements = [line for lock in recipe.locks for line in list_locked_requirements(lock, PYTHON_VERSION)]
    contents = " ".join([PYTHON_VERSION, packages, *requirements])
    archive = CACHE / f"base-{hashlib.sha256(contents.encode()).hexdigest()[:12]}.tar"
    if archive.exists():
        return archive
    if not all(map(shutil.which, ("mmdebstrap", "micromamba"))):
        skip_unavailable("no mmdebstrap (Debian: mmdebstrap), or no micromamba")
    CACHE.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=CACHE) as folder:
        download = ["download", "--quiet", "--no-deps", "--only-binary=:all:", f"--python-version={PYTHON_VERSION}"]
        download += requirements
        subprocess.run([sys.executable, "-m", "pip", *download, "--dest", f"{folder}/wheels"], check=True)
        Path(folder, "pip.conf").write_text("[global]\nno-index = true\nfind-links = /opt/wheels\n")
        create = ["create", "--quiet", "--yes", "--no-pyc", "--override-channels", "--channel=conda-forge"]
        create += [f"--prefix={folder}/python", "--relocate-prefix=/opt/python", f"python={PYTHON_VERSION}"]
        subprocess.run(["micromamba", *create], check=True)
        hooks = ["copy-in python wheels /opt", "copy-in pip.conf /etc", 'rm "$1/etc/apt/sources.list"']
        hooks += ['ln -s /opt/python/bin/python3 "$1/usr/local/bin"']
        hooks += [f"copy-in {program} /usr/local/bin" for program in programs]
        options = ["--variant=apt", f"--include={packages}", *(f"--customize-hook={hook}" for hook in hooks)]
        options += ["--dpkgopt=force-unsafe-io", "--dpkgopt=path-exclude=/usr/share/doc/*"]
        mirror = "http://deb.debian.org/debian"
        subprocess.run(["mmdebstrap", "--quiet", *options, "bookworm", "base.tar", mirror], cwd=folder, check=True)
        Path(folder, "base.tar").rename(archive)
    return archive


class SeparateEngine:
    """The engine. Its images stay in the cache, so that a later run builds only the layers that have changed."""

    def __init__(self, engine_namespace: int, client_namespace: int) -> None:
        self.on_engine = ["nsenter", f"--net=/proc/{engine_namespace}/ns/net"]
        """The prefix of a command that runs in the engine's network."""
        self.on_client = ["nsenter", f"--net=/proc/{client_namespace}/ns/net"]
        """The prefix of a command that runs on the user's machine."""
        self._server: subprocess.Popen[bytes] | None = None

    def docker(self, *arguments: str) -> str:
        command = [*self.on_client, "docker", "--host", ENGINE_URL, *arguments]
        return subprocess.run(command, check=True, capture_output=True, text=True, timeout=600).stdout

    def start(self) -> None:
        settings = {"hosts": [ENGINE_URL], "tls": False, "data-root": str(CACHE / "data"), "log-level": "warn"}
        (CACHE / "daemon.json").write_text(json.dumps(settings | {"cgroup-parent": f"/{CGROUP}"}))
        unshare = ["unshare", "--mount", "--pid", "--fork", "--mount-proc", "--kill-child"]
        command = [*self.on_engine, *unshare, "tini", "--", "sh", "-ec", ENGINE_SCRIPT, str(CACHE / "daemon.json")]
        with (CACHE / "dockerd.log").open("wb") as log:
            self._server = subprocess.Popen(command, stdout=log, stderr=log)
        block_until(lambda: self.docker("version"), timeout_seconds=120, retry_on=(subprocess.CalledProcessError,))

    def stop(self, signal_number: int = signal.SIGTERM) -> None:
        """Stop the engine. SIGKILL ends all of its containers at once, as a power cut does."""
        if self._server is not None and self._server.poll() is None:
            pid = self._server.pid
            os.kill(int(Path(f"/proc/{pid}/task/{pid}/children").read_text()), signal_number)
            self._server.wait(180)
        block_until(remove_cgroups, retry_on=(OSError,))

    def remove_containers_and_volumes(self) -> None:
        for container in self.docker("ps", "--all", "--quiet").split():
            self.docker("rm", "--force", container)
        for volume in self.docker("volume", "ls", "--quiet").split():
            self.docker("volume", "rm", volume)


@contextlib.contextmanager
def start_separate_engine() -> Iterator[SeparateEngine]:
    """Yield an engine that has ``BASE_IMAGE``, but neither containers nor volumes."""
    if os.geteuid() or not all(map(shutil.which, ("dockerd", "docker", "tini"))):
        skip_unavailable("no dockerd (Debian: docker.io), or not root")
    archive = build_base_archive()
    with contextlib.ExitStack() as stack:
        engine_namespace, client_namespace = (stack.enter_context(_create_network_namespace()) for _ in range(2))
        engine = SeparateEngine(engine_namespace, client_namespace)
        link = f"ip link add eth0 type veth peer name eth0 netns {client_namespace}"
        subprocess.run([*engine.on_engine, *link.split()], check=True)
        for prefix, address in ((engine.on_engine, ENGINE_ADDRESS), (engine.on_client, CLIENT_ADDRESS)):
            script = f"ip link set lo up; ip address add {address}/24 dev eth0; ip link set eth0 up"
            subprocess.run([*prefix, "sh", "-ec", script], check=True)
        stack.callback(engine.stop)
        engine.start()
        engine.remove_containers_and_volumes()
        if not engine.docker("images", "--quiet", f"podium.test/{archive.stem}"):
            engine.docker("import", *BASE_SETTINGS, str(archive), f"podium.test/{archive.stem}")
        engine.docker("tag", f"podium.test/{archive.stem}", BASE_IMAGE)
        yield engine


def remove_cgroups(parent: str = CGROUP) -> bool:
    """Remove the control groups of the engine's containers, as a restart of the engine's machine does."""
    root = Path("/sys/fs/cgroup")
    for top in (root / parent, *root.glob(f"*/{parent}")):
        for folder, _, _ in os.walk(top, topdown=False):
            os.rmdir(folder)
    return True


@contextlib.contextmanager
def _create_network_namespace() -> Iterator[int]:
    """Yield the ID of a process in a new network namespace."""
    command = ["unshare", "--net", "sh", "-c", "echo; exec cat"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        process.stdout.readline()
        yield process.pid
