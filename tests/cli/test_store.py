"""The ``podium store`` commands on a stopped store and on one run by ``serve``."""

import json
import signal
import sqlite3
import subprocess
import sys
import urllib.request
from collections.abc import Iterator
from pathlib import Path

import pytest

from orchestrator.cli.main import main

pytestmark = pytest.mark.slow
PUT = {"key": "a2V5", "value": "dmFsdWU="}


@pytest.fixture
def data(tmp_path: Path) -> Path:
    """A data directory with a store of one key."""
    with StoreProcess(tmp_path / "data") as url:
        post(url, "kv/put", PUT)
    return tmp_path / "data"


class StoreProcess:
    """``podium store serve`` on a free port."""

    def __init__(self, data: Path) -> None:
        command = [sys.executable, "-m", "orchestrator.cli.main", "store", "serve", "--listen", "127.0.0.1:0"]
        self._process = subprocess.Popen([*command, "--data-dir", str(data)], stdout=subprocess.PIPE, text=True)

    def __enter__(self) -> str:
        assert self._process.stdout is not None
        line = self._process.stdout.readline()
        return line.split(" at ")[1].split(" ")[0]

    def __exit__(self, *error: object) -> None:
        self._process.send_signal(signal.SIGTERM)
        assert self._process.wait(20) == 0
        assert self._process.stdout is not None
        self._process.stdout.close()


def post(url: str, path: str, body: object) -> dict[str, object]:
    with urllib.request.urlopen(f"{url}/v3/{path}", data=json.dumps(body).encode()) as response:
        document: dict[str, object] = json.loads(response.read())
        return document


def run_store_command(capsys: pytest.CaptureFixture[str], *arguments: str) -> tuple[int, str]:
    code = main(["store", *arguments])
    captured = capsys.readouterr()
    return code, captured.out + captured.err


@pytest.fixture
def served(data: Path) -> Iterator[str]:
    with StoreProcess(data) as url:
        yield url


def test_a_running_store_is_reached_by_its_endpoint(
    served: str, data: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert "revision 2 · 1 keys" in run_store_command(capsys, "status", "--endpoint", served)[1]
    assert "local" in run_store_command(capsys, "member", "list", "--endpoint", served)[1]
    assert run_store_command(capsys, "quota", "1", "--endpoint", served)[0] == 0
    assert "NOSPACE" in run_store_command(capsys, "status", "--endpoint", served)[1]
    assert "whole" in run_store_command(capsys, "snapshot", "save", str(tmp_path / "s"), "--endpoint", served)[1]
    code, output = run_store_command(capsys, "check", "--data-dir", str(data))
    assert code == 1
    assert "is in use by process" in output


def test_a_sound_log_is_checked_saved_restored_and_defragmented(
    data: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert "is sound" in run_store_command(capsys, "check", "--data-dir", str(data))[1]
    assert "nothing was done" in run_store_command(capsys, "repair", "--data-dir", str(data))[1]
    assert "bytes before" in run_store_command(capsys, "defrag", "--data-dir", str(data))[1]
    snapshot = str(tmp_path / "snapshot")
    assert run_store_command(capsys, "snapshot", "save", snapshot, "--data-dir", str(data))[0] == 0
    assert "1 keys" in run_store_command(capsys, "snapshot", "status", snapshot)[1]
    assert "there already" in run_store_command(capsys, "snapshot", "restore", snapshot, "--data-dir", str(data))[1]
    assert run_store_command(capsys, "snapshot", "restore", snapshot, "--data-dir", str(tmp_path / "new"))[0] == 0
    with StoreProcess(tmp_path / "new") as url:
        assert post(url, "kv/range", {"key": PUT["key"]})["count"] == "1"


def test_a_damaged_log_is_reported_and_repaired_with_yes(data: Path, capsys: pytest.CaptureFixture[str]) -> None:
    connection = sqlite3.connect(data / "store" / "log.sqlite")
    connection.execute("UPDATE batches SET data = zeroblob(60) WHERE id = (SELECT max(id) FROM batches)")
    connection.commit()
    connection.close()
    code, output = run_store_command(capsys, "check", "--data-dir", str(data))
    assert code == 1
    assert "is damaged" in output
    assert "--yes does it" in run_store_command(capsys, "repair", "--data-dir", str(data))[1]
    assert "kept" in run_store_command(capsys, "repair", "--yes", "--data-dir", str(data))[1]
    assert "is sound" in run_store_command(capsys, "check", "--data-dir", str(data))[1]


def test_a_truncated_snapshot_is_refused(data: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    snapshot = tmp_path / "snapshot"
    run_store_command(capsys, "snapshot", "save", str(snapshot), "--data-dir", str(data))
    snapshot.write_bytes(snapshot.read_bytes()[:-5])
    code, output = run_store_command(capsys, "snapshot", "status", str(snapshot))
    assert code == 1
    assert "no whole snapshot" in output


def test_commands_report_that_no_store_runs(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert "no store runs here" in run_store_command(capsys, "status", "--data-dir", str(tmp_path))[1]
    assert "there is no log" in run_store_command(capsys, "check", "--data-dir", str(tmp_path))[1]


def test_a_rotation_leaves_a_file_alone_that_is_no_key_file(tmp_path):
    (file := tmp_path / "podium.yaml").write_text("nodes: 3\n")
    assert main(["store", "rotate", str(file)]) == 1
    assert file.read_text() == "nodes: 3\n"
