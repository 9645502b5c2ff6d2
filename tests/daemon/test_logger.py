import os
from pathlib import Path

import pytest

from orchestrator.daemon.log_file import DaemonLogFile
from orchestrator.daemon.logger import BestEffortLogger


def test_a_log_that_cannot_be_written_goes_on_and_says_what_is_missing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    path = tmp_path / "log"
    descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND)
    full = os.open("/dev/full", os.O_WRONLY)
    logger = BestEffortLogger(full)
    logger.info("one")
    logger.error("two")
    os.dup2(descriptor, full)
    logger.info("three \udcff")
    logger.info("four")
    assert path.read_text().splitlines() == [
        'level=warning event="log lines could not be written" lines=2',
        "three \\udcff",
        "four",
    ]
    os.close(full)
    os.close(descriptor)


def test_a_terminal_gets_warnings_and_the_file_also_gets_routine_lines(tmp_path: Path) -> None:
    screen, terminal = os.openpty()
    logger = BestEffortLogger(terminal, DaemonLogFile(tmp_path))
    logger.info("routine")
    logger.warning("trouble")
    assert os.read(screen, 100).strip() == b"trouble"
    assert (tmp_path / "daemon.log").read_text() == "routine\ntrouble\n"
    os.close(terminal)
    os.close(screen)
