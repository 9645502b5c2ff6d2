"""Starts the two compared servers, ``podium store serve`` and a real etcd, with one or three members.

All members run on this machine and share its disk. Podium's members use TLS with each other, etcd's do not.
"""

import json
import os
import shutil
import socket
import subprocess
import sys
import time
import urllib.error
import urllib.request
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path

START_SECONDS = 30.0


class ProgramMissing(Exception):
    """A program that the measurement needs is not installed."""


@dataclass(frozen=True)
class StoreUnderLoad:
    """A running store. ``url`` is the URL of the only member or the leader, ``pids`` are the process ids of all
    members."""

    url: str
    pids: tuple[int, ...]

    def cpu_seconds(self) -> float:
        """CPU time of all processes since their start."""
        return sum(map(cpu_seconds, self.pids))


def cpu_seconds(pid: int) -> float:
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def find_program(name: str, variable: str, package: str) -> str:
    """The path of a program, from the environment variable or the PATH. Raises ``ProgramMissing``."""
    path = os.environ.get(variable) or shutil.which(name)
    if not path:
        raise ProgramMissing(f"no {name} here: apt-get install {package}, or {variable}=path")
    return path


def etcd_version() -> str:
    result = subprocess.run([find_program("etcd", "ETCD", "etcd-server"), "--version"], capture_output=True, text=True)
    return result.stdout.split("\n")[0].removeprefix("etcd Version: ")


@contextmanager
def run_podium(folder: Path, members: int = 1) -> Iterator[StoreUnderLoad]:
    urls, peers = _free_urls(members), _free_urls(members)
    member_list = ",".join(f"{number}={_host_and_port(peer)}" for number, peer in enumerate(peers, 1))
    commands = []
    for number, url in enumerate(urls, 1):
        command = [sys.executable, "-m", "orchestrator.cli.main", "store", "serve", "--listen", _host_and_port(url)]
        command += ["--data-dir", str(folder / f"{number}")]
        if members > 1:
            command += ["--member", f"{number}", "--members", member_list, "--authority", str(folder / "authority")]
        commands.append(command)
    with _run_members(commands, urls, folder) as server:
        yield server


@contextmanager
def run_etcd(folder: Path, members: int = 1) -> Iterator[StoreUnderLoad]:
    urls, peers = _free_urls(members), _free_urls(members)
    member_list = ",".join(f"m{number}={peer}" for number, peer in enumerate(peers))
    commands = []
    for number, (url, peer) in enumerate(zip(urls, peers, strict=True)):
        command = [
            find_program("etcd", "ETCD", "etcd-server"),
            "--name",
            f"m{number}",
            "--data-dir",
            f"{folder}/{number}",
        ]
        command += ["--listen-client-urls", url, "--advertise-client-urls", url, "--listen-peer-urls", peer]
        command += ["--initial-advertise-peer-urls", peer, "--initial-cluster", member_list]
        commands.append([*command, "--logger", "zap", "--log-level", "error"])
    with _run_members(commands, urls, folder) as server:
        yield server


@contextmanager
def _run_members(commands: list[list[str]], urls: list[str], folder: Path) -> Iterator[StoreUnderLoad]:
    folder.mkdir(parents=True, exist_ok=True)
    with ExitStack() as stack:
        processes = []
        for number, command in enumerate(commands):
            log = stack.enter_context((folder / f"server-{number}.log").open("wb"))
            processes.append(subprocess.Popen(command, stdout=log, stderr=log))
            stack.callback(_stop_process, processes[-1])
        for process, url in zip(processes, urls, strict=True):
            _wait_until_healthy(process, url)
        yield StoreUnderLoad(_find_leader(urls), tuple(process.pid for process in processes))


def _stop_process(process: subprocess.Popen[bytes]) -> None:
    process.terminate()
    process.wait()


def _find_leader(urls: list[str]) -> str:
    """The URL of the member that reports to be the leader."""
    deadline = time.monotonic() + START_SECONDS
    while time.monotonic() < deadline:
        for url in urls:
            request = urllib.request.Request(f"{url}/v3/maintenance/status", b"{}", method="POST")
            with urllib.request.urlopen(request, timeout=5) as response:
                status = json.load(response)
            if status.get("leader") == status["header"]["member_id"]:
                return url
        time.sleep(0.05)
    raise RuntimeError(f"none of {', '.join(urls)} leads")


def _wait_until_healthy(process: subprocess.Popen[bytes], url: str) -> None:
    deadline = time.monotonic() + START_SECONDS
    while time.monotonic() < deadline and process.poll() is None:
        try:
            with urllib.request.urlopen(f"{url}/health", timeout=1) as response:
                if b"true" in response.read():
                    return
        except urllib.error.URLError, OSError:
            time.sleep(0.05)
    raise RuntimeError(f"{url} did not come up")


def _free_urls(count: int) -> list[str]:
    """Loopback URLs with free ports."""
    with ExitStack() as stack:
        probes = [stack.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(count)]
        return [f"http://127.0.0.1:{probe.getsockname()[1]}" for probe in probes]


def _host_and_port(url: str) -> str:
    return url.removeprefix("http://")
