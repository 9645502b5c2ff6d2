"""Finds the handlers and threads of a program that virtual time has left behind, for the error of a failed ``wait``."""

import asyncio
import sys
import traceback
from collections.abc import Iterable, Iterator
from types import FrameType

from orchestrator.embedding.blocked_loop import locate_call

HANDLER_CALLERS = {
    ("concurrent.futures.thread", "run"),
    ("anyio._backends._asyncio", "_run_job"),
    ("kopf._core.actions.invocation", "invoke"),
}
"""The functions that are on a stack only while it runs a program's own function, by module and name."""
WAITS_FOR_CLUSTER = "orchestrator.embedding.proxies."


def describe_running_handlers(loops: Iterable[asyncio.AbstractEventLoop]) -> list[str]:
    """One line for each place at which a worker thread is at work, or else a handler on one of ``loops``."""
    threads = ([frame for frame, _ in traceback.walk_stack(top)] for top in sys._current_frames().values())
    if places := _locate_handlers(threads):
        return [f"a handler's thread was still running{place}, in real time" for place in places]
    return [f"a handler was still running{place}" for place in _locate_handlers(_iter_task_stacks(loops))]


def _iter_task_stacks(loops: Iterable[asyncio.AbstractEventLoop]) -> Iterator[list[FrameType]]:
    for loop in loops:
        for graph in filter(None, map(asyncio.capture_call_graph, asyncio.all_tasks(loop))):
            yield [entry.frame for entry in graph.call_stack]


def _locate_handlers(stacks: Iterable[list[FrameType]]) -> list[str]:
    places = set()
    for stack in stacks:
        calls = {(frame.f_globals.get("__name__", ""), frame.f_code.co_name) for frame in stack}
        if calls & HANDLER_CALLERS and not any(module.startswith(WAITS_FOR_CLUSTER) for module, _ in calls):
            places.add(locate_call(stack))
    return sorted(places)
