import gzip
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
