"""A containerd of the tests' own, with an image that was never in a registry."""

import asyncio
import contextlib
import os
import platform
import shutil
import subprocess
import time
from collections.abc import Iterator, Sequence
from pathlib import Path

from orchestrator.extras import format_install_command
from orchestrator.kubelet.runtime.cri.address import is_installed
from orchestrator.kubelet.runtime.process.firewall import remove_egress
from tests.e2e.binaries import skip_unavailable
from tests.e2e.images import IMAGE, USERS, build_busybox_archive

PLUGINS = Path("/usr/lib/cni")
CONFIG = """
version = 2
[plugins."io.containerd.grpc.v1.cri"]
  restrict_oom_score_adj = true
  [plugins."io.containerd.grpc.v1.cri".cni]
    bin_dir = "{plugins}"
    conf_dir = "{folder}/cni"
  [plugins."io.containerd.grpc.v1.cri".registry]
    config_path = "{folder}/registries"
[plugins."io.containerd.internal.v1.opt"]
  path = "{folder}/opt"
"""


class Containerd:
    """A containerd process of the tests. ``folder`` holds everything that it stores."""

    def __init__(self, folder: Path, prefix: Sequence[str] = ()) -> None:
        self._prefix = prefix
        self.folder = folder
        self.socket = folder / "containerd.sock"
        self._server: subprocess.Popen[bytes] | None = None

    def start(self) -> None:
        """Start it, or start it again."""
        command = ["containerd", "--config", str(self.folder / "config.toml"), "--address", str(self.socket)]
        command += ["--root", str(self.folder / "root"), "--state", str(self.folder / "state")]
        self.socket.unlink(missing_ok=True)
        with (self.folder / "log").open("ab") as log:
            self._server = subprocess.Popen([*self._prefix, *command], stdout=log, stderr=log)
        deadline = time.monotonic() + 30
        while not self.socket.exists():
            if self._server.poll() is not None or time.monotonic() > deadline:
                raise AssertionError((self.folder / "log").read_text()[-4000:])
            time.sleep(0.05)

    def kill(self) -> None:
        """Kill it with SIGKILL. The containers keep running."""
        assert self._server is not None
        self._server.kill()
        self._server.wait(30)

    def stop(self) -> None:
        if self._server is None:
            return
        if self._server.poll() is not None:
            self.start()
        asyncio.run(_remove_pods(self.socket))
        self._server.terminate()
        self._server.wait(30)


def list_running_pods() -> list[str]:
    """The pod's name for each running container of the tests' containerd, read from /proc. Sandboxes are left out."""
    address = os.environ["CONTAINER_RUNTIME_ENDPOINT"].removeprefix("unix://").encode()
    names = []
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            parent = (process / "stat").read_text().rpartition(")")[2].split()[1]
            if address in Path("/proc", parent, "cmdline").read_bytes().split(b"\0"):  # The parent is a shim.
                variables = (process / "environ").read_text(errors="replace").split("\0")
                names += [entry.partition("=")[2] for entry in variables if entry.startswith("HOSTNAME=")]
    return names


@contextlib.contextmanager
def run_containerd(folder: Path) -> Iterator[Path]:
    """Yield the socket of a containerd that has no CNI configuration and only the images ``IMAGE`` and ``USERS``."""
    with start_containerd(folder) as containerd:
        yield containerd.socket


@contextlib.contextmanager
def start_containerd(folder: Path, prefix: Sequence[str] = ()) -> Iterator[Containerd]:
    """Like ``run_containerd``, but yields the ``Containerd`` itself, for tests that kill it.

    ``prefix`` is a command that runs containerd, for example in another network namespace.
    """
    if os.geteuid() or shutil.which("containerd") is None or not (PLUGINS / "bridge").exists():
        skip_unavailable(
            "no containerd with CNI plugins (Debian: containerd, containernetworking-plugins), or not root"
        )
    if not is_installed():
        skip_unavailable(f"the packages of the extra cri are missing: {format_install_command('cri')}")
    (folder / "cni").mkdir()
    (folder / "config.toml").write_text(CONFIG.format(plugins=PLUGINS, folder=folder))
    containerd = Containerd(folder, prefix)
    try:
        containerd.start()
        for image in (IMAGE, USERS):
            asyncio.run(add_image(containerd.socket, f"docker.io/library/{image}"))
        yield containerd
    finally:
        containerd.stop()
        bridge = _get_bridge_name(folder)
        if Path("/sys/class/net", bridge).exists():
            subprocess.run(["ip", "link", "delete", bridge], check=True)
        remove_egress(bridge, "10.0.0.0/8")
        shutil.rmtree(f"/var/lib/cni/networks/podium-{bridge}", ignore_errors=True)


def allow_plain_http(socket: Path, host: str) -> None:
    """Let containerd pull from ``host`` without TLS. Since version 2.1, even a loopback address needs this setting."""
    directory = socket.parent / "registries" / host
    directory.mkdir(parents=True, exist_ok=True)
    (directory / "hosts.toml").write_text(f'server = "http://{host}"\n')


def _get_bridge_name(folder: Path) -> str:
    from orchestrator.kubelet.runtime.cri.bridges import bridge_name

    return bridge_name(str(folder / "cni"))


async def add_image(socket: Path, name: str, **settings: object) -> None:
    """Store busybox under this name, with ``settings`` such as ``User``."""
    from orchestrator.apimachinery.architectures import name_architecture
    from orchestrator.kubelet.runtime.cri.client import CriClient
    from orchestrator.kubelet.runtime.cri.containerd import import_image
    from orchestrator.kubelet.runtime.cri.oci import single_layer_image

    client = CriClient(socket)
    common = {"Env": ["PATH=/bin"], "Cmd": ["sh"]}
    await import_image(
        client,
        name,
        single_layer_image(build_busybox_archive(), name_architecture(platform.machine()), common | settings),
    )
    client.close()


async def _remove_pods(socket: Path) -> None:
    """End everything that still runs: it would outlive containerd."""
    from orchestrator.kubelet.runtime.cri import api_pb2 as api
    from orchestrator.kubelet.runtime.cri.client import CriClient
    from orchestrator.kubelet.runtime.cri.containerd import call_deleting_leaked_tasks

    client = CriClient(socket)
    listed = await client.call("ListPodSandbox", api.ListSandboxes(), api.Sandboxes, reason="Test")
    for sandbox in listed.items:
        for method in ("StopPodSandbox", "RemovePodSandbox"):
            await call_deleting_leaked_tasks(client, method, api.SandboxId(pod_sandbox_id=sandbox.id), reason="Test")
    client.close()
