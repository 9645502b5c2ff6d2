"""A process that makes one run at a time, each in a forked child, and leaves nothing of it behind.

It reads lines of JSON: the scenario, then a request for each run. It answers the scenario with whether runs get their
own network, and a request with the result. When its input closes, even because the search was killed, it ends.
"""

import asyncio
import gc
import os
import resource
import select
import sys
import tempfile
import traceback
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from pathlib import Path

import msgspec

from orchestrator.cluster.host.gc_thresholds import EMBEDDED
from orchestrator.cluster.host.loop import create_event_loop
from orchestrator.embedding.cluster import Cluster
from orchestrator.kubelet.runtime.process.shim_tree import adopt_orphans, children_of, kill_tree
from orchestrator.testing.companion import log_errors_only
from orchestrator.testing.explore.playing.run import Run, RunRequest
from orchestrator.testing.explore.processes import enter_network_namespace
from orchestrator.testing.explore.records import RunResult
from orchestrator.testing.explore.scenario import Scenario


def serve_runs() -> None:
    adopt_orphans()
    log_errors_only()
    EMBEDDED.raise_thresholds()
    scenario = msgspec.json.decode(sys.stdin.buffer.readline(), type=Scenario)
    is_isolated = _call_in_child(_try_isolation) == b"true"
    _send_line(is_isolated)
    asyncio.run(_warm_up(scenario))
    gc.freeze()
    while line := sys.stdin.buffer.readline():
        request, cpu_before = msgspec.json.decode(line, type=RunRequest), _measure_children()
        with tempfile.TemporaryDirectory(prefix="podium-explore-", ignore_cleanup_errors=True) as folder:
            encoded = _call_in_child(partial(_play_run, scenario, request, Path(folder), is_isolated))
        result = msgspec.json.decode(encoded, type=RunResult) if encoded else RunResult()
        result.cpu_seconds = _measure_children() - cpu_before
        _send_line(result)


async def _warm_up(scenario: Scenario) -> None:
    """Load the modules and schemas that each run would load again. The runs report what is wrong with the setup."""
    async with Cluster(clock="virtual") as cluster:
        for step in (*scenario.setup, *scenario.steps[:1]):
            with suppress(Exception):
                await cluster.apply(step.objects)


def _try_isolation() -> bool:
    try:
        enter_network_namespace()
    except OSError:
        return False
    return True


def _play_run(scenario: Scenario, request: RunRequest, folder: Path, is_isolated: bool) -> RunResult:
    if is_isolated or scenario.stand_in:  # A stand-in adds an address, so it must fail without its own network.
        enter_network_namespace()
    return create_event_loop().run_until_complete(Run(scenario, request, folder).play())


def _call_in_child(function: Callable[[], object]) -> bytes:
    """The result as JSON, or nothing if the child has failed. All descendants have ended afterwards."""
    reader, writer = os.pipe()
    if os.fork() == 0:
        try:
            os.dup2(2, 1)
            encoded = msgspec.json.encode(function())  # Once the pipe closes, no time is left for a traceback.
            with open(writer, "wb") as pipe:
                pipe.write(encoded)
        except BaseException:
            traceback.print_exc()
        finally:
            os._exit(0)
    os.close(writer)
    try:
        with open(reader, "rb") as source:
            if source not in select.select([source, sys.stdin], [], [])[0]:
                raise SystemExit  # The input has closed: the search sends nothing during a run.
            return source.read()
    finally:
        _end_descendants()


def _end_descendants() -> None:
    with suppress(ChildProcessError):
        while True:
            for child in children_of(os.getpid()):
                kill_tree(child)
            os.wait()


def _measure_children() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def _send_line(value: object) -> None:
    sys.stdout.buffer.write(msgspec.json.encode(value) + b"\n")
    sys.stdout.buffer.flush()


if __name__ == "__main__":
    with suppress(BrokenPipeError, msgspec.DecodeError):  # The search has ended in the middle of a message.
        serve_runs()
    os._exit(0)
