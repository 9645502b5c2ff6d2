"""Runs Podman's API service for this process, on a socket in a private directory.

Podman has no daemon. Its containers outlive the service, and several services may manage the same containers.
"""

import asyncio
import atexit
import functools
import os
import shutil
import signal
import subprocess
import tempfile
import threading
import time
from contextlib import suppress
from pathlib import Path

from actors import Actor
from actors.delays import align_delay
from orchestrator.health import BackgroundWork
from orchestrator.kubelet.runtime.docker.address import UNIX_SCHEME, EngineAddress, probe_socket, uses_default_socket
from orchestrator.kubelet.runtime.docker.engine import DockerEngine, disconnect, request_json, translate_engine_errors
from orchestrator.kubelet.runtime.docker.images import create_pause_container
from orchestrator.kubelet.runtime.docker.pause import PAUSE_IMAGE
from orchestrator.kubelet.runtime.errors import RuntimeFailure

START_SECONDS = 30.0
POLL_SECONDS = 0.02
CHECK_SECONDS = 1.0
MAX_TEMP_PATH_BYTES = 70
"""The path of a Unix socket has at most 107 bytes."""
SERVICE_SCRIPT = """
exec 3<&0 </dev/null
(read -r line <&3; rm -rf -- "$1"; kill 0) &
exec podman system service --time=0 "unix://$1/socket" 3<&-
"""
"""Standard input is a pipe from this process, so the service and its directory go away even after a SIGKILL."""
SYSTEMD_VARIABLES = ("NOTIFY_SOCKET", "LISTEN_FDS", "LISTEN_PID")
"""With these variables, Podman would take over the role of this process in a systemd unit."""

SERVING = BackgroundWork(
    "podman-service", "Podman's API service does not start", "check that `podman info` works", min_seconds=0
)


def may_use_podman() -> bool:
    """Whether Podman is installed, and the user has chosen no engine with ``DOCKER_HOST`` or a Docker context."""
    return uses_default_socket() and shutil.which("podman") is not None


class PodmanService:
    """One ``podman system service`` at ``address``. Its methods block, and may be called from any thread."""

    def __init__(self) -> None:
        is_too_long = len(tempfile.gettempdirb()) > MAX_TEMP_PATH_BYTES
        self._directory = Path(tempfile.mkdtemp(prefix="podium-podman-", dir="/tmp" if is_too_long else None))
        self.address = EngineAddress(f"{UNIX_SCHEME}{self._directory}/socket")
        self._process: subprocess.Popen[bytes] | None = None
        self._lock = threading.Lock()

    def is_running(self) -> bool:
        return self._process is not None and self._process.poll() is None and self.address.is_usable()

    def ensure_running(self) -> None:
        """Start the service unless it runs. Raises ``RuntimeFailure`` with Podman's own error."""
        with self._lock:
            if self.is_running():
                return
            self._remove_service()
            try:
                self._start_service()
            except OSError as error:
                self._remove_service()
                raise RuntimeFailure("EngineFailed", f"`podman system service` failed: {error}") from error

    def stop(self) -> None:
        """End the service. Containers keep running."""
        with self._lock:
            self._remove_service()

    def _start_service(self) -> None:
        self._directory.mkdir(mode=0o700)  # Fails if another user has taken the name.
        log_path = self._directory / "log"
        with log_path.open("wb") as log:
            self._process = subprocess.Popen(
                ["/bin/sh", "-c", SERVICE_SCRIPT, "podium", self._directory],
                stdin=subprocess.PIPE,
                stdout=log,
                stderr=log,
                cwd="/",
                env={name: value for name, value in os.environ.items() if name not in SYSTEMD_VARIABLES},
                start_new_session=True,
            )
        deadline = time.monotonic() + START_SECONDS
        while probe_socket(self._directory / "socket"):
            with suppress(subprocess.TimeoutExpired):
                code = self._process.wait(POLL_SECONDS)
                last_line = log_path.read_text(errors="replace").strip().rpartition("\n")[2]
                raise OSError(last_line.removeprefix("Error: ") or f"exit code {code}")
            if time.monotonic() > deadline:
                raise OSError(f"it did not listen within {START_SECONDS:g} s")

    def _remove_service(self) -> None:
        process, self._process = self._process, None
        if process is not None:
            with process, suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)  # The helpers of containers have process groups of their own.
        shutil.rmtree(self._directory, ignore_errors=True)


@functools.cache
def get_shared_service() -> PodmanService:
    """The service that all clusters of this process use. It ends with the process."""
    service, owner_pid = PodmanService(), os.getpid()
    atexit.register(lambda: service.stop() if os.getpid() == owner_pid else None)
    return service


def start_podman() -> EngineAddress:
    """Start the shared service unless it runs, and return its address. Blocking. Raises ``RuntimeFailure``."""
    service = get_shared_service()
    service.ensure_running()
    return service.address


async def run_test_container(address: EngineAddress) -> None:
    """Start and remove a container that needs what a pod needs. Raises ``RuntimeFailure`` with the engine's error."""
    docker = DockerEngine(address).connect()
    spec = {"Image": PAUSE_IMAGE, "StopSignal": "SIGKILL", "HostConfig": {"NetworkMode": "bridge"}}
    try:
        with translate_engine_errors("EngineFailed"):
            async with asyncio.timeout(START_SECONDS):
                host = (await request_json(docker, "libpod/info"))["host"]
                if host["security"]["rootless"] and len(host["idMappings"]["uidmap"] or ()) < 2:
                    # Containers would have no user but root, and most images could not even be unpacked.
                    raise RuntimeFailure("EngineFailed", "this user has no subordinate IDs")
                container = await create_pause_container(docker, spec)
                try:
                    await container.start()
                finally:
                    await container.delete(force=True)
    finally:
        await disconnect(docker)


class PodmanKeeper(Actor):
    """Starts the shared service again whenever it has ended. The service stays when the actor stops."""

    async def start(self) -> None:
        self.context.task(self._keep_running(get_shared_service()), "podman service")

    async def _keep_running(self, service: PodmanService) -> None:
        while True:
            await self.context.clock.sleep(align_delay(self.context.clock.monotonic(), CHECK_SECONDS))
            try:
                if not service.is_running():
                    await asyncio.to_thread(service.ensure_running)
                    self.context.log.warning("Podman's API service had ended, and was started again")
            except RuntimeFailure as failure:
                SERVING.report_failure(failure.message)
            else:
                SERVING.report_success()
