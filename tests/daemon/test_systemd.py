import asyncio
import os
import socket
import subprocess
import uuid
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pytest

from actors import System, child
from orchestrator.daemon.datadir import read_record
from orchestrator.daemon.systemd import ServiceNotifier, WatchdogPinger
from tests.e2e.daemon import COMMAND


@pytest.fixture
def address() -> str:
    return f"@podium-test-{uuid.uuid4()}"


@pytest.fixture
def manager(address: str) -> Iterator[socket.socket]:
    """The socket of a service manager."""
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as receiver:
        receiver.bind(address.replace("@", "\0"))
        receiver.settimeout(60)
        yield receiver


async def test_the_watchdog_is_reset_four_times_within_its_timeout(manager: socket.socket, address: str) -> None:
    environment = {"NOTIFY_SOCKET": address, "WATCHDOG_USEC": "8000000", "WATCHDOG_PID": str(os.getpid()), "A": "b"}
    notifier = ServiceNotifier(environment)
    assert environment == {"A": "b"}
    async with System() as system:
        await system.spawn(child(lambda: WatchdogPinger(notifier), name="watchdog"))
        await asyncio.sleep(9)
    manager.setblocking(False)
    messages = []
    with suppress(BlockingIOError):
        while True:
            messages.append(manager.recv(100))
    assert messages == [b"WATCHDOG=1"] * 4


@pytest.mark.parametrize("variables", [{}, {"WATCHDOG_USEC": "soon"}, {"WATCHDOG_USEC": "1", "WATCHDOG_PID": "0"}])
def test_a_watchdog_for_another_process_and_a_missing_manager_are_ignored(address: str, variables) -> None:
    notifier = ServiceNotifier({"NOTIFY_SOCKET": address, **variables})
    notifier.notify("READY=1")
    assert notifier.watchdog_seconds == 0


@pytest.mark.slow
def test_a_daemon_reports_ready_alive_and_stopping(tmp_path: Path, manager: socket.socket, address: str) -> None:
    command = [*COMMAND, "up", "--data-dir", str(tmp_path), "--listen", "127.0.0.1:0", "--runtime", "simulated"]
    environment = os.environ | {"NOTIFY_SOCKET": address, "WATCHDOG_USEC": "400000"}
    with subprocess.Popen(command, env=environment, stdout=subprocess.DEVNULL) as daemon:
        try:
            messages = iter(lambda: manager.recv(4096), b"")
            assert next(text for text in messages if text != b"WATCHDOG=1").startswith(b"READY=1\nSTATUS=Podium ")
            assert read_record(tmp_path) is not None
            assert next(messages) == b"WATCHDOG=1"
        finally:
            daemon.terminate()
        assert next(text for text in messages if text != b"WATCHDOG=1") == b"STOPPING=1"
    assert daemon.returncode == 0
    assert (tmp_path / "daemon.log").exists()
