"""Runs operators beside a benchmark, and reads the CPU time and memory of processes from /proc."""

import asyncio
import os
import re
import signal
import time
from collections import Counter
from collections.abc import AsyncIterator, Collection, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from pathlib import Path
from typing import Any

from actors.patterns.tasks import RequestTasks
from orchestrator.bench.burner.operator_logs import read_last_lines
from orchestrator.bench.child_process import ChildProcess
from orchestrator.bench.failure import BenchmarkError
from orchestrator.process_status import read_status_fields

STOP_SECONDS = 10.0
"""How long a process may take to exit before it is killed."""
IDLE_POLL_SECONDS = 0.05
IDLE_POLLS = 10
MAX_START_POLLS = 1200
"""A process that is still busy after a minute counts as started."""


def read_process_tree(pid: int) -> dict[int, list[bytes]]:
    """The fields of ``/proc/PID/stat`` after the name, for a process and its descendants."""
    tree = {pid: fields} if (fields := read_status_fields(pid)) else {}
    with suppress(OSError):
        for children in Path(f"/proc/{pid}/task").glob("*/children"):
            with suppress(OSError):
                for child in children.read_text().split():
                    tree |= read_process_tree(int(child))
    return tree


def read_own_cpu_seconds(pid: int) -> float:
    """Read the clock that ``clock_getcpuclockid`` names on Linux. /proc counts only in steps of 10 ms."""
    try:
        return time.clock_gettime(~pid << 3 | 2)
    except OSError:  # The process has just exited.
        return 0.0


def read_cpu_seconds(pids: Mapping[str, int]) -> dict[str, float]:
    """The CPU time of each process with its descendants. The result is empty on a system without /proc."""
    seconds_by_name = {}
    for name, pid in pids.items():
        if tree := read_process_tree(pid):
            exited_child_ticks = sum(int(ticks) for fields in tree.values() for ticks in fields[13:15])
            seconds_by_name[name] = sum(map(read_own_cpu_seconds, tree)) + exited_child_ticks / os.sysconf("SC_CLK_TCK")
    return seconds_by_name


def read_peak_bytes(pids: Mapping[str, int]) -> dict[str, int]:
    """The sum of the peak resident memory of each process and its descendants. Empty on a system without /proc."""
    peaks: Counter[str] = Counter()
    for name, root in pids.items():
        for pid in read_process_tree(root):
            with suppress(OSError):
                if peak := re.search(rb"^VmHWM:\s*(\d+) kB", Path(f"/proc/{pid}/status").read_bytes(), re.MULTILINE):
                    peaks[name] += 1024 * int(peak[1])
    return dict(peaks)


async def wait_until_idle(pid: int) -> None:
    """Wait until a process has been asleep for half a second, which is the sign that it has finished starting."""
    idle_polls = 0
    for _ in range(MAX_START_POLLS):
        await asyncio.sleep(IDLE_POLL_SECONDS)
        idle_polls = 0 if any(fields[0] in b"RD" for fields in read_process_tree(pid).values()) else idle_polls + 1
        if idle_polls == IDLE_POLLS:
            return


async def wait_until_exited(pids: Collection[int]) -> None:
    """Wait for processes that are not children of this one, for at most ``STOP_SECONDS``."""
    for _ in range(round(STOP_SECONDS / IDLE_POLL_SECONDS)):
        if not any(fields and fields[0] != b"Z" for fields in map(read_status_fields, pids)):
            return
        await asyncio.sleep(IDLE_POLL_SECONDS)


async def stop_process_group(process: asyncio.subprocess.Process | ChildProcess) -> None:
    """Stop a process that leads its own session, and its descendants."""
    if not hasattr(os, "killpg"):  # On Windows, a benchmark's processes have no descendants.
        process.kill()
        await process.wait()
        return
    try:
        with suppress(ProcessLookupError, TimeoutError):
            os.killpg(process.pid, signal.SIGTERM)
            await asyncio.wait_for(process.wait(), STOP_SECONDS)
    finally:  # A second Ctrl-C cancels the wait.
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        await process.wait()


async def _start_process_group(command: Sequence[str], **options: Any) -> asyncio.subprocess.Process:
    """A cancelled start stops the whole group. The event loop would kill only the leader, and may not wait for it."""
    async with RequestTasks(Exception) as tasks:
        start = tasks.start(asyncio.create_subprocess_exec(*command, start_new_session=True, **options), "start")
        try:
            return await asyncio.shield(start)
        except asyncio.CancelledError:
            with suppress(OSError):
                await stop_process_group(await start)
            raise


@asynccontextmanager
async def run_operator(
    name: str, command: Sequence[str], kubeconfig: str, log: Path, group: asyncio.TaskGroup
) -> AsyncIterator[int]:
    """Run a command, and yield its process id once it is idle. A task in ``group`` fails if the command exits."""

    async def report_exit() -> None:
        code = await process.wait()
        last_line = "".join(read_last_lines(log)[-1:])
        raise BenchmarkError(f"{name} exited with status {code}" + (f": {last_line}" if last_line else ""))

    if not hasattr(os, "killpg"):
        raise BenchmarkError(f"{name} needs Linux or macOS; on Windows, run the benchmark in WSL 2")
    try:
        with log.open("ab") as output:
            process = await _start_process_group(
                command,
                stdin=asyncio.subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                env={**os.environ, "KUBECONFIG": kubeconfig},
            )
    except OSError as error:
        raise BenchmarkError(f"cannot start {command[0]}: {error.strerror}") from error
    monitor = group.create_task(report_exit())
    try:
        await wait_until_idle(process.pid)
        yield process.pid
    finally:
        monitor.cancel()
        await stop_process_group(process)
