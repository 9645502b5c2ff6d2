import os
from pathlib import Path

import pytest

from orchestrator.cli.main import main
from orchestrator.cli.verb.containers.daemon_log import iter_appended_data
from orchestrator.daemon.log_file import LOG_FILES, DaemonLogFile
from orchestrator.daemon.logger import BestEffortLogger


def test_two_writers_rotate_one_log_and_lose_only_the_oldest_lines(tmp_path: Path) -> None:
    writers = [DaemonLogFile(tmp_path, max_bytes=6) for _ in range(2)]
    for number in range(10, 19):
        writers[number % 2].append(b"%d\n" % number)
    assert sorted(path.name for path in tmp_path.iterdir()) == list(LOG_FILES)
    assert [(tmp_path / name).read_text() for name in LOG_FILES] == ["18\n", "16\n17\n", "14\n15\n"]


def test_a_redirected_stream_follows_the_rotation_and_gets_each_line_once(tmp_path: Path) -> None:
    with (tmp_path / "daemon.log").open("ab", buffering=0) as stream:
        logger = BestEffortLogger(stream.fileno(), DaemonLogFile(tmp_path, [stream.fileno()], max_bytes=4))
        logger.info("first")
        logger.info("second")
        stream.write(b"traceback\n")
    assert (tmp_path / "daemon.log.1").read_text() == "first\n"
    assert (tmp_path / "daemon.log").read_text() == "second\ntraceback\n"


def test_a_daemon_in_the_foreground_writes_to_its_terminal_and_its_log(tmp_path: Path) -> None:
    read_end, write_end = os.pipe()
    with open(read_end) as terminal, open(write_end, "w"):
        BestEffortLogger(write_end, DaemonLogFile(tmp_path, [write_end])).info("line")
        assert terminal.readline() == (tmp_path / "daemon.log").read_text() == "line\n"


OLD, NEW = "timestamp=2020-01-01T00:00:00.5Z event=old\n", "timestamp=2021-01-01T00:00:00.5Z event=new\n"


@pytest.mark.parametrize(
    ("options", "expected"),
    [
        ([], f"oldest\n{OLD}{NEW}traceback\n"),
        (["--tail", "3"], f"{OLD}{NEW}traceback\n"),
        (["--tail", "0"], ""),
        (["--since-time", "2020-06-01T00:00:00Z"], f"{NEW}traceback\n"),
        (["--since", "5m"], ""),
    ],
)
def test_logs_prints_the_rotated_files_in_order(tmp_path: Path, capsys, options: list[str], expected: str) -> None:
    for name, text in zip(LOG_FILES, (f"{NEW}traceback\n", OLD, "oldest\n"), strict=True):
        (tmp_path / name).write_text(text)
    assert main(["logs", "--daemon", "--data-dir", str(tmp_path), *options]) == 0
    assert capsys.readouterr().out == expected


@pytest.mark.parametrize(
    ("options", "message"),
    [(["--daemon"], "there is no "), (["--daemon", "web"], "takes only"), (["web"], "needs --daemon")],
)
def test_logs_names_what_is_wrong(tmp_path: Path, capsys, options: list[str], message: str) -> None:
    assert main(["logs", "--data-dir", str(tmp_path), *options]) != 0
    assert message in capsys.readouterr().err


def test_following_the_log_loses_nothing_at_a_rotation(tmp_path: Path) -> None:
    log_file = DaemonLogFile(tmp_path, max_bytes=4)
    log_file.append(b"1\n")
    chunks = iter_appended_data(tmp_path / "daemon.log")
    assert next(chunks) == b"1\n"
    log_file.append(b"2\n")
    log_file.append(b"3\n")
    assert next(chunks) + next(chunks) == b"2\n3\n"
    chunks.close()
