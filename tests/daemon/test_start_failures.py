"""The message of a start that fails."""

import pytest

from actors.errors import AskTimeout, StartFailed
from actors.remoting.process import NodeDied
from orchestrator.daemon.process import explain_start_failure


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
