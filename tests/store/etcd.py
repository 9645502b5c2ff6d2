"""A real etcd of its own for a test: Debian's ``etcd-server``, or the one that ``ETCD=path`` names."""

from __future__ import annotations

import os
import shutil
import socket
import subprocess
import time
import urllib.error
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.e2e.binaries import skip_unavailable

START_SECONDS = 30.0


def find_etcd_binary() -> str | None:
    return os.environ.get("ETCD") or shutil.which("etcd")


def free_ports(count: int) -> list[int]:
    sockets = [socket.create_server(("127.0.0.1", 0)) for _ in range(count)]
    ports = [listener.getsockname()[1] for listener in sockets]
    for listener in sockets:
        listener.close()
    return ports


@contextmanager
def run_etcd(folder: Path) -> Iterator[str]:
    """Run etcd for as long as the context lasts, and yield its URL."""
    program = find_etcd_binary()
    if program is None:
        skip_unavailable("etcd is not installed")
    client, peer = (f"http://127.0.0.1:{port}" for port in free_ports(2))
    command = [
        program,
        *("--name", "one", "--data-dir", str(folder), "--logger", "zap", "--log-level", "error"),
        *("--listen-client-urls", client, "--advertise-client-urls", client),
        *("--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", f"one={peer}"),
    ]
    with open(folder.with_suffix(".log"), "wb") as log:
        process = subprocess.Popen(command, stdout=log, stderr=log)
    try:
        _wait_until_healthy(process, client)
        yield client
    finally:
        process.terminate()
        process.wait()


def _wait_until_healthy(process: subprocess.Popen[bytes], url: str) -> None:
    deadline = time.monotonic() + START_SECONDS
    while time.monotonic() < deadline and process.poll() is None:
        try:
            with urllib.request.urlopen(f"{url}/health", timeout=1) as response:
                if b"true" in response.read():
                    return
        except (urllib.error.URLError, OSError):
            time.sleep(0.05)
    raise AssertionError("etcd did not come up")
