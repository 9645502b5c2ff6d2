"""A real etcd of its own for a test: Debian's ``etcd-server``, or the one that ``ETCD=path`` names."""

import os
import shutil
import subprocess
import time
import urllib.error
import urllib.request
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from orchestrator.cluster.host.ports import find_free_ports
from tests.e2e.binaries import skip_unavailable

START_SECONDS = 30.0


def find_etcd_binary() -> str | None:
    return os.environ.get("ETCD") or shutil.which("etcd")


@contextmanager
def run_etcd(folder: Path, *options: str, ports: Sequence[int] = ()) -> Iterator[str]:
    """Run etcd for as long as the context lasts, and yield its URL."""
    with run_etcd_cluster([folder], *options, ports=ports) as processes:
        yield next(iter(processes))


@contextmanager
def run_etcd_cluster(
    folders: list[Path], *options: str, ports: Sequence[int] = ()
) -> Iterator[dict[str, subprocess.Popen[bytes]]]:
    """Run a member in each folder, and yield the processes by their URLs. ``--cert-file`` turns TLS on."""
    program = find_etcd_binary()
    if program is None:
        skip_unavailable("etcd is not installed")
    unused, scheme = iter(ports or find_free_ports(3 * len(folders))), "https" if "--cert-file" in options else "http"
    peers = {folder.name: f"http://127.0.0.1:{next(unused)}" for folder in folders}
    processes, health_urls = {}, []
    try:
        for folder in folders:
            client, peer = f"{scheme}://127.0.0.1:{next(unused)}", peers[folder.name]
            health_urls.append(f"http://127.0.0.1:{next(unused)}")
            command = [
                *(program, *options, "--name", folder.name, "--data-dir", str(folder)),
                *("--logger", "zap", "--log-level", "error", "--listen-metrics-urls", health_urls[-1]),
                *("--listen-client-urls", client, "--advertise-client-urls", client),
                *("--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer),
                *("--initial-cluster", ",".join(f"{name}={url}" for name, url in peers.items())),
            ]
            with open(folder.with_suffix(".log"), "wb") as log:
                processes[client] = subprocess.Popen(command, stdout=log, stderr=log)
        for process, url in zip(processes.values(), health_urls, strict=True):
            _wait_until_healthy(process, url)
        yield processes
    finally:
        for process in processes.values():
            process.kill()
            process.wait()


@contextmanager
def run_etcd_proxy(url: str, folder: Path) -> Iterator[str]:
    """Run etcd's ``grpc-proxy`` in front of the etcd at ``url``, and yield its URL."""
    address = f"127.0.0.1:{find_free_ports(1)[0]}"
    command = [find_etcd_binary(), "grpc-proxy", "start", "--endpoints", url, "--data-dir", str(folder)]
    command += ["--listen-addr", address, "--advertise-client-url", address]
    with open(folder.with_suffix(".log"), "wb") as log:
        process = subprocess.Popen(command, stdout=log, stderr=log)
    try:
        _wait_until_healthy(process, f"http://{address}")
        yield f"http://{address}"
    finally:
        process.kill()
        process.wait()


def _wait_until_healthy(process: subprocess.Popen[bytes], url: str) -> None:
    deadline = time.monotonic() + START_SECONDS
    while time.monotonic() < deadline and process.poll() is None:
        try:
            with urllib.request.urlopen(f"{url}/health", timeout=1) as response:
                if b"true" in response.read():
                    return
        except urllib.error.URLError, OSError:
            time.sleep(0.05)
    raise AssertionError("etcd did not come up")
