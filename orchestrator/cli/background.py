"""Starts a daemon in the background and waits until it answers."""

from __future__ import annotations

import json
import os
import select
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

from orchestrator.cli import last_start
from orchestrator.cli.errors import CommandError
from orchestrator.cluster.config import ClusterConfig, document
from orchestrator.daemon import datadir
from orchestrator.daemon.progress import ProgressPrinter
from orchestrator.private_files import create_private_directory, open_private_file, write_private_file

START_SECONDS = 60.0
"""How long a daemon may take until its API answers. Replaying a large log takes far less."""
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
    report = read_startup_report(read_fd, wait_seconds)
    if "url" not in report:  # A process that ends closes the pipe shortly before its exit code is available.
        with suppress(subprocess.TimeoutExpired):
            process.wait(EXIT_SECONDS)
    if report.get("error"):
        raise CommandError(f"{command}: {report['error']}")
    record = datadir.read_record(data_dir)
    if (
        record is None
        and process.poll() is None
        and datadir.inspect_data_dir(data_dir).kind is datadir.DataDirKind.MEMBER
    ):
        raise MemberNotReady(
            f"{command}: the member in {data_dir} runs, and serves as soon as it has caught up with a majority"
        )
    if record is None:
        reason = explain_missing_report(process, data_dir / "daemon.log", log_offset, wait_seconds)
        process.kill()
        raise CommandError(f"{command}: the daemon did not come up: {reason}")
    return record


def explain_missing_report(process: subprocess.Popen[bytes], log_path: Path, log_offset: int, seconds: float) -> str:
    """How a daemon has ended without a report, and the last line that it wrote after ``log_offset``."""
    code = process.poll()
    if code is None:
        outcome = f"it was not ready after {seconds:g} s"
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


def read_startup_report(descriptor: int, seconds: float) -> dict[str, Any]:
    """The line that the daemon writes when it is up or has failed; {} if the daemon is silent for ``seconds``."""
    progress = None
    with os.fdopen(descriptor, "rb", buffering=0) as source:  # A buffer would hide lines from ``select``.
        while select.select([source], [], [], seconds)[0] and (line := source.readline()):
            report: dict[str, Any] = json.loads(line)
            if "progress" not in report:
                return report
            progress = progress or ProgressPrinter("")
            progress.report(report["progress"])
    return {}
