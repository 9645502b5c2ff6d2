"""Starts a daemon in the background and waits until it answers."""

import json
import os
import select
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

from orchestrator.cli import last_start
from orchestrator.cli.errors import CommandError
from orchestrator.cluster.config import ClusterConfig, document
from orchestrator.cluster.host.disk_reserve import describe_needed_space, is_disk_full
from orchestrator.daemon import datadir
from orchestrator.daemon.progress import ProgressPrinter
from orchestrator.private_files import create_private_directory, open_private_file, write_private_file

START_SECONDS = 60.0
"""How long a starting daemon may make no progress: it neither reports a step nor computes."""
MIN_BUSY_FRACTION = 0.02
"""A daemon that uses or awaits the CPU for less than this part of the time only runs its timers."""
MAX_BUSY_PERIODS = 10
"""A step that computes for this many times ``START_SECONDS`` counts as an endless loop."""
QUIET_SECONDS = 10.0
"""A start that takes longer shows its steps."""
EXIT_SECONDS = 2.0
MAX_LOG_TAIL_BYTES = 2000
POLL_SECONDS = 0.1


class MemberNotReady(CommandError):
    """A member has not become ready in time. It keeps running, because the other members may start later."""


@contextmanager
def remember_options(data_dir: Path, options: last_start.StartOptions) -> Iterator[None]:
    """Save the options before a daemon is launched, which outlives an interrupted command. A failure undoes that."""
    path, previous = data_dir / last_start.FILE, None
    with suppress(OSError):  # The start explains an unusable directory, and also works on a full disk.
        previous = path.read_bytes() if path.exists() else None
        create_private_directory(data_dir)
        last_start.save_start_options(data_dir, options)
    try:
        yield
    except MemberNotReady:
        raise
    except CommandError:
        with suppress(OSError):
            if previous is None:
                path.unlink()
            else:
                write_private_file(path, previous)
        raise
    last_start.save_start_options(data_dir, options)


def start_detached_daemon(config: ClusterConfig, wait_seconds: float = START_SECONDS) -> datadir.DaemonRecord:
    """Start the daemon in a session of its own and wait until its API answers. Raises ``CommandError`` if it fails."""
    assert config.data_dir is not None
    return launch_daemon(
        "podium up", config.data_dir, ["orchestrator.daemon", "--settings", json.dumps(document(config))], wait_seconds
    )


def launch_daemon(
    command: str, data_dir: Path, module_arguments: list[str], wait_seconds: float = START_SECONDS
) -> datadir.DaemonRecord:
    """Run the module and arguments in ``module_arguments`` in a session of its own, and wait until it reports that it
    is up.

    Raises ``CommandError``, with the name of the ``command`` that a person has typed.
    """
    try:
        create_private_directory(data_dir)
        log = open(data_dir / "daemon.log", "ab", opener=open_private_file)  # noqa: SIM115
    except OSError as error:
        raise CommandError(
            f"{command}: cannot use {data_dir}: {error.strerror}; choose another with --data-dir"
        ) from error
    read_fd, write_fd = os.pipe()
    with log:
        log_offset = log.tell()
        process = subprocess.Popen(
            [sys.executable, "-m", module_arguments[0], "--ready-fd", str(write_fd), *module_arguments[1:]],
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=log,
            start_new_session=True,
            pass_fds=(write_fd,),
            cwd="/",
        )
    datadir.record_process(data_dir, process.pid)
    os.close(write_fd)

    def is_member() -> bool:
        return datadir.inspect_data_dir(data_dir).kind is datadir.DataDirKind.MEMBER

    # A member is never killed, and may have to wait for members that start only after this command.
    report = read_startup_report(read_fd, wait_seconds, lambda: 0 if is_member() else measure_busy_seconds(process.pid))
    sys.stderr.write(report.get("warnings", ""))
    if "url" not in report:  # A process that ends closes the pipe shortly before its exit code is available.
        with suppress(subprocess.TimeoutExpired):
            process.wait(EXIT_SECONDS)
    if report.get("error"):
        raise CommandError(f"{command}: {report['error']}")
    record = datadir.read_record(data_dir)
    if record is None and process.poll() is None and is_member():
        advice = f"; its disk is full: {describe_needed_space(data_dir)}" if is_disk_full(data_dir) else ""
        raise MemberNotReady(
            f"{command}: the member in {data_dir} runs, and serves as soon as it has caught up with a majority{advice}"
        )
    if record is None:
        reason = explain_missing_report(process, data_dir / "daemon.log", log_offset, report.get("step", ""))
        process.kill()
        raise CommandError(f"{command}: the daemon did not come up: {reason}")
    return record


def explain_missing_report(process: subprocess.Popen[bytes], log_path: Path, log_offset: int, step: str) -> str:
    """How a daemon has ended without a report, and the last line that it wrote after ``log_offset``."""
    code = process.poll()
    if code is None:
        outcome = f"it stopped making progress while {step}"
    else:
        outcome = f"it ended with code {code}" if code >= 0 else f"it was ended by signal {-code}"
    lines = []
    with suppress(OSError), log_path.open("rb") as log:
        log.seek(max(log_offset, log_path.stat().st_size - MAX_LOG_TAIL_BYTES))
        lines = log.read().decode(errors="replace").strip().splitlines()
    last_line = "".join(filter(str.isprintable, lines[-1])) if lines else ""
    return f"{outcome}; {log_path} ends with: {last_line}" if last_line else outcome


def wait_for_starting_daemon(data_dir: Path, command: str = "podium up") -> datadir.DaemonRecord | None:
    """The record of the running or starting daemon; otherwise None. Raises ``CommandError`` or ``MemberNotReady``."""
    deadline = time.monotonic() + START_SECONDS
    while (record := datadir.read_record(data_dir)) is None and datadir.read_process_id(data_dir) is not None:
        if time.monotonic() > deadline:
            is_member = datadir.inspect_data_dir(data_dir).kind is datadir.DataDirKind.MEMBER
            error_type = MemberNotReady if is_member else CommandError
            raise error_type(f"{command}: the daemon in {data_dir} runs, but is not ready yet")
        time.sleep(POLL_SECONDS)
    return record


def measure_busy_seconds(pid: int) -> float:
    """The time for which the threads of a process have used or awaited the CPU; 0 if the system does not tell."""
    nanoseconds = 0
    with suppress(OSError):
        for path in Path(f"/proc/{pid}/task").glob("*/schedstat"):
            nanoseconds += sum(map(int, path.read_text().split()[:2]))
    return nanoseconds / 1e9


def read_startup_report(
    descriptor: int, seconds: float, measure_busy: Callable[[], float] = lambda: 0
) -> dict[str, Any]:
    """The line that the daemon writes when it is up or has failed.

    If the daemon ends, or makes no progress for ``seconds``, the result has only the last ``step``.
    """
    progress, step, shown_step = None, "loading Podium", ""
    quiet_until = time.monotonic() + QUIET_SECONDS
    with os.fdopen(descriptor, "rb", buffering=0) as source:  # A buffer would hide lines from ``select``.
        while True:
            quiet_seconds = max(quiet_until - time.monotonic(), 0)
            if seconds and step != shown_step and not select.select([source], [], [], quiet_seconds)[0]:
                print(f"not up yet: {step}", file=sys.stderr, flush=True)
                shown_step = step
            if not (_wait_for_line(descriptor, seconds, measure_busy) and (line := source.readline())):
                return {"step": step}
            report: dict[str, Any] = json.loads(line)
            if "step" in report:
                step = report["step"]
            elif "progress" in report:
                progress = progress or ProgressPrinter("")
                progress.report(report["progress"])
            else:
                return report


def _wait_for_line(descriptor: int, seconds: float, measure_busy: Callable[[], float]) -> bool:
    for _ in range(MAX_BUSY_PERIODS):
        busy_before = measure_busy()
        if select.select([descriptor], [], [], seconds)[0]:
            return True
        if measure_busy() - busy_before <= seconds * MIN_BUSY_FRACTION:
            break
    return False
