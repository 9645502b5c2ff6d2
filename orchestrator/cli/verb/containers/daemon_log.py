"""``podium logs --daemon``: print the log of the daemon on this machine, whether it runs or not."""

import argparse
import os
import sys
import time
from collections.abc import Iterator
from contextlib import suppress
from datetime import datetime
from pathlib import Path

from orchestrator.cli.clusters.alternatives import add_named_clusters
from orchestrator.cli.container.detection import is_container_cluster
from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote.impersonation import refuse_impersonation
from orchestrator.daemon import datadir, named_clusters
from orchestrator.daemon.log_file import LOG_FILES, is_open_at

POLL_SECONDS = 0.2
TIMESTAMP_PREFIX = b"timestamp="
POD_OPTIONS = ("what", "selector", "container", "all_containers", "previous", "prefix", "limit_bytes")


def print_daemon_log(options: argparse.Namespace) -> int:
    refuse_impersonation(options, "podium logs --daemon")
    if any(getattr(options, name) for name in POD_OPTIONS):
        raise CommandError("podium logs: --daemon takes only --follow, --tail, --since and --since-time", code=2)
    data_dir = (
        options.data_dir or named_clusters.get_data_dir(options.cluster or named_clusters.DEFAULT_NAME)
    ).expanduser()
    if is_container_cluster(data_dir):
        from orchestrator.cli.container.commands import print_container_log

        parse_start_time(options)
        return print_container_log(options, data_dir)
    if datadir.inspect_data_dir(data_dir).kind is datadir.DataDirKind.GROUP:
        raise CommandError(f"podium logs: each member has its own log; use --data-dir {data_dir / 'member-1'}", code=2)
    if not (data_dir / LOG_FILES[0]).exists():
        message = f"podium logs: there is no {data_dir / LOG_FILES[0]}; --data-dir selects another cluster"
        raise CommandError(message if options.data_dir or options.cluster else add_named_clusters(message))
    start_time = parse_start_time(options)
    rotated_text = b"".join(path.read_bytes() for name in LOG_FILES[:0:-1] if (path := data_dir / name).exists())
    chunks = iter_appended_data(data_dir / LOG_FILES[0])
    lines = select_lines((rotated_text + next(chunks)).splitlines(keepends=True), start_time, options.tail)
    sys.stdout.buffer.writelines(lines)
    while options.follow:
        sys.stdout.buffer.flush()
        time.sleep(POLL_SECONDS)
        sys.stdout.buffer.write(next(chunks))
    return 0


def parse_start_time(options: argparse.Namespace) -> float:
    """The Unix time of the oldest line to print; 0 for all lines."""
    if not options.since_time:
        return time.time() - options.since if options.since else 0.0
    try:
        return datetime.fromisoformat(options.since_time).timestamp()
    except ValueError:
        message = f"podium logs: expected a time such as 2026-01-02T03:04:05Z, found {options.since_time!r}"
        raise CommandError(message, code=2) from None


def select_lines(lines: list[bytes], start_time: float, tail: int | None) -> list[bytes]:
    """The lines from the first one that was written at ``start_time`` or later, limited to the last ``tail``."""
    if start_time:
        lines = lines[next((n for n, line in enumerate(lines) if read_timestamp(line) >= start_time), len(lines)) :]
    return lines if tail is None or tail < 0 else lines[max(0, len(lines) - tail) :]


def read_timestamp(line: bytes) -> float:
    """The Unix time of a line; 0 if it has none, like a line of a traceback."""
    with suppress(ValueError):
        return datetime.fromisoformat(line.partition(b" ")[0].removeprefix(TIMESTAMP_PREFIX).decode()).timestamp()
    return 0.0


def iter_appended_data(path: Path) -> Iterator[bytes]:
    """Yield the content of the file, then endlessly what was appended since the last item, across rotations."""
    while True:
        with path.open("rb") as file:
            while is_open_at(file.fileno(), path) or not path.exists():
                if file.tell() > os.fstat(file.fileno()).st_size:
                    file.seek(0)  # Somebody has emptied the file.
                yield file.read()
            yield file.read()
