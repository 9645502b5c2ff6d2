"""Runs ``podium test`` many times, two at once, and looks for what it leaves behind.

    python -m tests.cli.starts --runs 1000

A run may leave no file in its temporary directory, no process and no open port, and two runs may not share a cluster.
Exits with status 1 at the first run that does. Prints how long a run took.
"""

import argparse
import json
import os
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from urllib.parse import urlsplit

from orchestrator.cli.bench.options import parse_count

ROOT = Path(__file__).parents[2]
MARK = "PODIUM_STARTS"
"""A variable that all processes of a run inherit."""
LEAVE_SECONDS = 5.0
"""How long a process that was killed may take to disappear."""


def start_run(folder: Path, *command: str) -> subprocess.Popen[str]:
    """One run whose temporary files are in ``folder``."""
    environment = {**os.environ, "TMPDIR": str(folder), "PYTHONPATH": str(ROOT), MARK: str(folder)}
    arguments = [sys.executable, "-m", "orchestrator.cli.main", "test", "--", *command]
    return subprocess.Popen(arguments, env=environment, stdout=subprocess.PIPE, text=True)


def find_live_processes(folder: Path) -> list[str]:
    """The processes of the runs in ``folder`` that still live."""
    mark = f"{MARK}={folder}".encode()
    descriptions = []
    for process in Path("/proc").glob("[0-9]*"):
        try:
            if mark in (process / "environ").read_bytes().split(b"\0"):
                descriptions.append(
                    f"process {process.name}: {(process / 'cmdline').read_bytes().replace(bytes(1), b' ')!r}"
                )
        except OSError:  # it ended meanwhile, or is another user's
            continue
    return descriptions


def is_open(port: int) -> bool:
    with socket.socket() as connection:
        return connection.connect_ex(("127.0.0.1", port)) == 0


def find_leaks(folder: Path, ports: list[int]) -> list[str]:
    deadline = time.monotonic() + LEAVE_SECONDS
    while (living := find_live_processes(folder)) and time.monotonic() < deadline:
        time.sleep(0.01)
    files = [f"file {path}" for path in folder.iterdir()]
    return [*living, *files, *(f"port {port}" for port in ports if is_open(port))]


def run_pair(folder: Path) -> list[str]:
    """Start two runs at once, and return the errors."""
    runs = [start_run(folder, "sh", "-c", 'cat "$KUBECONFIG"') for _ in range(2)]
    clusters = [json.loads(run.communicate()[0])["clusters"][0]["cluster"] for run in runs]
    errors = [f"exit code {run.returncode}" for run in runs if run.returncode]
    for field in ("server", "certificate-authority-data"):
        if clusters[0][field] == clusters[1][field]:
            errors.append(f"two runs at once have the same {field}")
    return errors + find_leaks(folder, [urlsplit(cluster["server"]).port or 0 for cluster in clusters])


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--runs", type=parse_count, default=1000)
    runs = parser.parse_args().runs
    seconds = []
    with tempfile.TemporaryDirectory(prefix="podium-starts-") as name:
        for number in range(0, runs, 2):
            started_at = time.perf_counter()
            errors = run_pair(Path(name))
            seconds.append(time.perf_counter() - started_at)
            if errors:
                print(f"runs {number + 1} and {number + 2}:", *errors, sep="\n  ")
                return 1
    print(f"{2 * len(seconds)} runs left nothing behind; two at once took {statistics.median(seconds):.2f} s (median)")
    return 0


if __name__ == "__main__":
    sys.exit(main())
