"""The message of a start that fails."""

import asyncio
import errno
import socket
import sqlite3

import pytest
from structlog.testing import capture_logs

from actors import Actor, Refused, System, child, rest_for_one
from actors.errors import AskTimeout, StartFailed
from actors.processes.process import NodeDied
from orchestrator.cli.background import launch_daemon
from orchestrator.cli.errors import CommandError
from orchestrator.cluster.errors import StartError
from orchestrator.cluster.specs import build_supervisor
from orchestrator.daemon.start_failures import explain_start_errors, explain_start_failure
from orchestrator.store.errors import LogError, LogRolledBack
from orchestrator.store.log.encryption import KeyMissing
from orchestrator.store.log.sqlite_log import SqliteLog
from orchestrator.store.store import Store


def explain_cause(cause, data_dir):
    error = StartFailed("podium", str(cause))
    error.__cause__ = cause
    return explain_start_failure(error, data_dir)


@pytest.mark.parametrize(
    "cause",
    [NodeDied("worker", "is lost: expected a sign of life within 8 s (silence)"), AskTimeout("spawner", "Place", 60)],
)
def test_a_silent_worker_process_is_not_blamed_on_the_data_directory(tmp_path, cause):
    message = explain_cause(cause, tmp_path)
    assert str(cause) in message
    assert str(tmp_path) not in message
    assert "--data-dir" not in message


def test_a_missing_package_is_not_blamed_on_the_data_directory(tmp_path):
    message = explain_cause(ModuleNotFoundError("No module named 'dns'"), tmp_path)
    assert message.startswith("the installation is incomplete: No module named 'dns'; install Podium again")


def test_an_unexpected_error_is_not_blamed_on_the_data_directory(tmp_path):
    assert explain_cause(KeyError("port"), tmp_path) == f"the daemon of {tmp_path} did not start: 'port' (KeyError)"


@pytest.mark.parametrize(
    "error",
    [ConnectionRefusedError("refused"), TimeoutError(), socket.gaierror(-2, "name"), OSError(errno.EADDRINUSE, "used")],
    ids=repr,
)
def test_a_network_error_is_not_blamed_on_the_data_directory(tmp_path, error):
    assert explain_cause(error, tmp_path).startswith(f"the daemon of {tmp_path} did not start: ")


@pytest.mark.parametrize("error_type", [PermissionError, sqlite3.OperationalError, LogError])
def test_a_file_error_names_the_data_directory(tmp_path, error_type):
    assert explain_cause(error_type("denied"), tmp_path).startswith(f"cannot use {tmp_path}: denied")


def test_encrypted_data_without_a_key_file_names_the_setting(tmp_path):
    message = explain_cause(KeyMissing("entry 7", b"\1\2", []), tmp_path)
    assert message == "entry 7 is encrypted with key 0102: found none. Start with the setting encryptionKeys"


async def test_a_store_that_cannot_open_its_log_stops_without_a_second_error(tmp_path):
    (tmp_path / "log").write_bytes(b"no database" * 1000)
    with capture_logs() as logs:
        async with System() as system:
            with pytest.raises(StartFailed):
                await system.spawn(Store, SqliteLog(tmp_path / "log"))
    assert "stop crashed" not in [entry["event"] for entry in logs]


def test_a_write_that_etcd_refuses_names_the_missing_permission(tmp_path):
    message = explain_cause(Refused("invalid", "etcdserver: permission denied"), tmp_path)
    assert message.endswith("permit its user to write below podium/ and podium-requests/")


class CrashingStore(Actor):
    async def start(self):
        self.context.task(self._crash_soon(), "commit")

    async def _crash_soon(self):
        await asyncio.sleep(1)
        raise LogRolledBack(2, 90, 40)

    async def receive(self, message): ...


class Waiter(CrashingStore):
    async def start(self):
        await asyncio.sleep(3600)


async def test_a_start_that_a_crash_interrupts_names_the_crash(tmp_path):
    async with System(given_up=lambda ref, exit: None) as system:
        parts = child(CrashingStore, name="store"), child(Waiter, name="quorum")
        with pytest.raises(StartError) as failure, explain_start_errors(system, tmp_path, StartError):
            await system.spawn(build_supervisor(rest_for_one, *parts), name="server")
    assert str(failure.value).startswith("the start has failed in server/store: LogRolledBack: the log of member 2")
    assert "join the control plane again" in str(failure.value)


@pytest.mark.slow
def test_a_daemon_that_dies_without_a_report_is_explained_by_its_last_line(tmp_path):
    (tmp_path / "daemon.log").write_text("a line of an earlier start\n")
    with pytest.raises(CommandError, match=r"it ended with code 1; .*daemon.log ends with: .*No module named missing"):
        launch_daemon("podium up", tmp_path, ["missing"])


def test_a_full_disk_is_named_with_the_space_that_all_its_members_need(tmp_path):
    for number in (1, 2, 3):
        (tmp_path / "group" / f"member-{number}").mkdir(parents=True)
    cause = Refused("full", "the disk is full: free some space")
    assert explain_cause(cause, tmp_path) == f"the disk of {tmp_path} is full; free 40 MiB"
    assert explain_cause(cause, tmp_path / "group" / "member-2").endswith("is full; free 120 MiB")
