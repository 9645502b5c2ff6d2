import gzip
import queue
import shutil
import subprocess
import sys
import threading
from pathlib import Path

from orchestrator.apiserver.audit import log
from orchestrator.apiserver.audit.log import DAY_SECONDS, MEGABYTE, AuditLog
from orchestrator.apiserver.audit.settings import LogSettings
from tests.apiserver.audit.log_lines import TickingClock, write_lines

LINE = b"x" * (MEGABYTE // 2 + 1)
"""Two such lines do not fit into a file of 1 MB."""


def test_lines_are_appended_and_private(tmp_path: Path) -> None:
    write_lines(tmp_path, b"a\n", b"b\n")
    write_lines(tmp_path, b"c\n")
    path = tmp_path / "audit.log"
    assert path.read_bytes() == b"a\nb\nc\n"
    assert path.stat().st_mode & 0o777 == 0o600


def test_a_full_file_is_kept_under_the_time(tmp_path: Path) -> None:
    names = write_lines(tmp_path, LINE, b"second")
    assert names == ["audit.log"]
    assert write_lines(tmp_path, LINE) == ["audit-2027-01-15T08-00-01.000.log", "audit.log"]
    assert (tmp_path / "audit.log").read_bytes() == LINE


def test_only_so_many_old_files_are_kept(tmp_path: Path) -> None:
    names = write_lines(tmp_path, LINE, LINE, LINE, LINE, LINE, max_backups=2)
    assert len(names) == 3


def test_old_files_are_deleted_by_age(tmp_path: Path) -> None:
    clock = TickingClock()
    write_lines(tmp_path, LINE, LINE, clock=clock)
    clock.now += 3 * DAY_SECONDS
    (tmp_path / "audit-other.log").touch()
    assert len(write_lines(tmp_path, LINE, clock=clock, max_days=2)) == 3
    assert (tmp_path / "audit-other.log").exists()


def test_old_files_are_compressed(tmp_path: Path) -> None:
    old, new = write_lines(tmp_path, LINE, LINE, compress=True)
    assert (new, old[-7:]) == ("audit.log", ".log.gz")
    assert gzip.decompress((tmp_path / old).read_bytes()) == LINE


def test_a_full_disk_stops_nothing(tmp_path: Path) -> None:
    (tmp_path / "audit.log").mkdir()
    assert write_lines(tmp_path, b"a", b"b") == ["audit.log"]


def test_a_burst_that_outruns_the_disk_loses_no_event(tmp_path, monkeypatch):
    monkeypatch.setattr(log, "MAX_BUFFERED_EVENTS", 1)
    monkeypatch.setattr(log, "STALL_SECONDS", 60.0)
    lines = [b"%d\n" % number for number in range(200)]
    write_lines(tmp_path, *lines)
    assert (tmp_path / "audit.log").read_bytes() == b"".join(lines)


def test_a_disk_that_hangs_holds_the_server_only_once(tmp_path, monkeypatch):
    monkeypatch.setattr(log, "MAX_BUFFERED_EVENTS", 1)
    reasons, has_begun, has_recovered = [], threading.Event(), threading.Event()
    audit_log = AuditLog(LogSettings(str(tmp_path / "audit.log")), report=reasons.append)
    audit_log.put(lambda: has_begun.set() or (has_recovered.wait() and b"a"))
    has_begun.wait()
    for line, seconds in ((b"b", 0.0), (b"c", 0.0), (b"d", 3600.0)):
        monkeypatch.setattr(log, "STALL_SECONDS", seconds)
        audit_log.put(lambda line=line: line)
    has_recovered.set()
    audit_log.close()
    assert (tmp_path / "audit.log").read_bytes() == b"ab"
    assert reasons[:2] == ["the disk is too slow"] * 2


def test_events_wait_until_the_file_can_be_written(tmp_path):
    path, reasons = tmp_path / "audit.log", queue.Queue()
    path.mkdir()
    audit_log = AuditLog(LogSettings(str(path)), report=reasons.put)
    audit_log.put(lambda: b"a")
    assert "Is a directory" in reasons.get()
    path.rmdir()
    audit_log.put(lambda: b"b")
    audit_log.close()
    assert path.read_bytes() == b"ab"


def test_a_full_disk_leaves_no_half_event_and_the_loss_is_logged(tmp_path):
    program = """if True:
        import pathlib, resource, sys
        from tests.apiserver.audit.log_lines import write_lines
        resource.setrlimit(resource.RLIMIT_FSIZE, (6, -1))
        write_lines(pathlib.Path(sys.argv[1]), b"one\\n", b"two\\n", b"six\\n")
        resource.setrlimit(resource.RLIMIT_FSIZE, (-1, -1))
    """
    result = subprocess.run([sys.executable, "-B", "-c", program, tmp_path], capture_output=True, text=True, check=True)
    assert (tmp_path / "audit.log").read_bytes() == b"one\n"
    assert "total=2" in result.stderr


def test_rotations_at_the_same_time_keep_every_file(tmp_path):
    assert len(write_lines(tmp_path, LINE, LINE, LINE, clock=lambda: 1_800_000_000.0)) == 3


def test_a_file_that_another_program_removes_is_created_again(tmp_path):
    path = tmp_path / "audit.log"
    audit_log = AuditLog(LogSettings(str(path)))
    audit_log.put(lambda: b"a")
    audit_log.put(lambda: path.unlink() or b"b")
    audit_log.close()
    assert path.read_bytes() == b"b"


def test_events_are_written_while_an_old_file_is_compressed(tmp_path, monkeypatch):
    is_written, copy, seen = threading.Event(), shutil.copyfileobj, []
    monkeypatch.setattr(shutil, "copyfileobj", lambda *files: seen.append(is_written.wait(30)) or copy(*files))
    audit_log = AuditLog(LogSettings(str(tmp_path / "audit.log"), 1, compress=True))
    for line in (lambda: LINE, lambda: LINE, lambda: is_written.set() or b"a"):
        audit_log.put(line)
    audit_log.close()
    assert seen == [True]
