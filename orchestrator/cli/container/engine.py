"""Sends requests to an engine with the ``docker`` command, which knows contexts, TLS, SSH and registry credentials."""

import os
import shutil
import subprocess
from collections.abc import Iterator
from urllib.parse import urlsplit

from orchestrator.cli.errors import CommandError
from orchestrator.cluster.host.addresses import is_loopback_host
from orchestrator.kubelet.runtime.docker.address import EngineAddress, find_address

LOOPBACK = "127.0.0.1"
QUERY_SECONDS = 30.0
"""The timeout of a request that only reads."""
CHANGE_SECONDS = 300.0
"""The timeout of a request that starts, stops or removes something."""


class EngineError(CommandError):
    """The engine does not answer, or has refused a request. ``reason`` is the message of the ``docker`` command."""

    def __init__(self, address: EngineAddress, reason: str) -> None:
        super().__init__(f"podium: the Docker engine at {address.url} cannot be used: {reason}")
        self.reason = reason


class Engine:
    """The engine at ``address``, whichever engine the environment selects now."""

    def __init__(self, address: EngineAddress) -> None:
        self.address = address

    @classmethod
    def from_environment(cls) -> Engine:
        try:
            return cls(find_address())
        except ValueError as error:
            raise CommandError(f"podium: {error}; correct the configuration of the docker command") from error

    def run(self, *arguments: str, stdin: bytes = b"", timeout: float = CHANGE_SECONDS) -> str:
        """Run a command and return its output. Raises ``EngineError``."""
        command, environment = self._build_command(arguments)
        try:
            result = subprocess.run(command, input=stdin, capture_output=True, env=environment, timeout=timeout)
        except subprocess.TimeoutExpired:
            raise EngineError(self.address, f"it has not answered for {timeout:.0f} s") from None
        if result.returncode:
            raise EngineError(self.address, " ".join(result.stderr.decode(errors="replace").split()))
        return result.stdout.decode(errors="replace")

    def query(self, *arguments: str) -> list[str]:
        """The lines of a command that only reads. Raises ``EngineError``."""
        return self.run(*arguments, timeout=QUERY_SECONDS).splitlines()

    def stream(self, *arguments: str) -> Iterator[str]:
        """Yield the lines of a command's output and errors as they appear. Raises ``EngineError`` with the last one."""
        command, environment = self._build_command(arguments)
        line = ""
        with subprocess.Popen(
            command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, env=environment
        ) as process:
            assert process.stdout is not None
            try:
                for data in process.stdout:
                    yield (line := data.decode(errors="replace").rstrip("\n"))
                process.wait()
            finally:
                process.terminate()
        if process.returncode:
            raise EngineError(self.address, line)

    def find_host(self) -> str:
        """The host at which this machine reaches the engine's published ports."""
        url = urlsplit(self.address.url)
        host = (url.hostname or "") if url.scheme in ("tcp", "ssh") else ""
        if url.scheme == "ssh" and shutil.which("ssh"):  # The host may be an alias in the configuration of SSH.
            lines = subprocess.run(["ssh", "-G", "--", host], capture_output=True, text=True).stdout.splitlines()
            host = next((line.split()[1] for line in lines if line.startswith("hostname ")), host)
        return LOOPBACK if not host or is_loopback_host(host) else host

    def _build_command(self, arguments: tuple[str, ...]) -> tuple[list[str], dict[str, str]]:
        if shutil.which("docker") is None:
            raise EngineError(self.address, "the docker command is not installed")
        selection = ["--context", self.address.context] if self.address.context else ["--host", self.address.url]
        environment = {name: text for name, text in os.environ.items() if name not in ("DOCKER_HOST", "DOCKER_CONTEXT")}
        return ["docker", *selection, *arguments], environment
