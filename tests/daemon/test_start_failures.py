"""The message of a start that fails."""

import asyncio

import pytest

from actors import Actor, Refused, System, child, rest_for_one
from actors.errors import AskTimeout, StartFailed
from actors.remoting.process import NodeDied
from orchestrator.cli.background import launch_daemon
from orchestrator.cli.errors import CommandError
from orchestrator.cluster.errors import StartError
from orchestrator.cluster.specs import build_supervisor
from orchestrator.daemon.process import explain_start_failure
from orchestrator.daemon.start_failures import explain_start_errors
from orchestrator.store.errors import LogRolledBack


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


def test_a_file_error_names_the_data_directory(tmp_path):
    assert explain_cause(PermissionError("denied"), tmp_path).startswith(f"cannot use {tmp_path}: denied")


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
