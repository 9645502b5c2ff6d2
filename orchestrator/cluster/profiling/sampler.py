"""Samples the stack of the event loop's thread, and charges the CPU time to the actor that is running.

An external profiler such as py-spy cannot do this, because only a context variable tells the actor of a task.
"""

import asyncio
import gc
import re
import signal
import threading
import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from types import CodeType, FrameType

import msgspec

from actors import Refused
from actors._core import current

CAN_SAMPLE_CPU = hasattr(signal, "setitimer")
"""False on Windows, where ``sample_cpu`` takes no samples."""
SAMPLE_SECONDS = 0.01
"""The CPU time between two samples."""
NO_ACTOR = "(event loop)"
GARBAGE_COLLECTOR = "(garbage collector)"
OTHER_THREADS = "(other threads)"
LOOP_FILES = ("asyncio/runners.py", "asyncio/events.py")
"""The frames of these files and their callers are the same in all samples, so they are left out."""


class StackTime(msgspec.Struct, frozen=True):
    """The CPU time of one actor in one stack. ``frames`` are indexes into the profile's frames, outermost first."""

    actor: str
    frames: list[int]
    seconds: float


class ProcessProfile(msgspec.Struct, frozen=True):
    """The profile of one process, or the ``error`` that prevented it. A frame is a function and its file."""

    process: str
    samples: int = 0
    frames: list[tuple[str, str]] = []
    stacks: list[StackTime] = []
    error: str = ""


@contextmanager
def sample_cpu(record_sample: Callable[[int, FrameType | None], None], interval_seconds: float) -> Iterator[None]:
    """Call ``record_sample`` in the main thread each time the process has used ``interval_seconds`` of CPU time."""
    if not CAN_SAMPLE_CPU:
        yield
        return
    previous_handler = signal.signal(signal.SIGPROF, record_sample)
    signal.siginterrupt(signal.SIGPROF, False)  # System calls of C extensions must not fail with EINTR.
    signal.setitimer(signal.ITIMER_PROF, interval_seconds, interval_seconds)
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_PROF, 0)
        # With the default handler, a SIGPROF that is still pending would end the process.
        signal.signal(signal.SIGPROF, signal.SIG_IGN if previous_handler is signal.SIG_DFL else previous_handler)


async def record_profile(process: str, seconds: float) -> ProcessProfile:
    """Profile this process for ``seconds``. Raises ``Refused`` if the process cannot be sampled now."""
    if threading.current_thread() is not threading.main_thread():
        raise Refused("unsupported", "this cluster does not run in the main thread of its process")
    if signal.getitimer(signal.ITIMER_PROF)[1]:
        raise Refused("busy", "another profile is being recorded")
    sampler = ActorSampler()
    with sampler.sample():
        await asyncio.sleep(seconds)  # Not the cluster's clock, which stands still in a cluster under test.
    return sampler.build_profile(process)


class ActorSampler:
    """Sums the CPU time of the main thread by actor and stack, and the time of all other threads as one figure."""

    def __init__(self) -> None:
        self._seconds: dict[tuple[str, tuple[CodeType, ...]], float] = defaultdict(float)
        self._sample_count = 0
        self._charged_until = 0.0
        self._gc_started_at: float | None = None

    @contextmanager
    def sample(self) -> Iterator[None]:
        self._charged_until = time.thread_time()
        other_threads_before = time.process_time() - time.thread_time()
        gc.callbacks.append(self._record_gc_phase)
        try:
            with sample_cpu(self._record_sample, SAMPLE_SECONDS):
                yield
        finally:
            gc.callbacks.remove(self._record_gc_phase)
        self._seconds[OTHER_THREADS, ()] = time.process_time() - time.thread_time() - other_threads_before

    def build_profile(self, process: str) -> ProcessProfile:
        indexes: dict[CodeType, int] = {}
        stacks = [
            StackTime(_group_actor(path), [indexes.setdefault(code, len(indexes)) for code in reversed(codes)], seconds)
            for (path, codes), seconds in self._seconds.items()
            if seconds > 0
        ]
        frames = [(code.co_qualname, f"{shorten_filename(code.co_filename)}:{code.co_firstlineno}") for code in indexes]
        return ProcessProfile(process, self._sample_count, frames, stacks)

    def _record_sample(self, _signal_number: int, frame: FrameType | None) -> None:
        if self._gc_started_at is not None:
            return
        codes = []
        while frame is not None and not frame.f_code.co_filename.endswith(LOOP_FILES):
            codes.append(frame.f_code)
            frame = frame.f_back
        actor, now = current.actor.get(), time.thread_time()
        # The timer counts the CPU time of all threads, so samples differ in how much of this thread's time they cover.
        elapsed, self._charged_until = now - self._charged_until, now
        self._seconds[NO_ACTOR if actor is None else actor.path, tuple(codes)] += elapsed
        self._sample_count += 1

    def _record_gc_phase(self, phase: str, _info: dict[str, int]) -> None:
        """Keep a collection from being charged to whichever function happened to allocate."""
        if threading.current_thread() is not threading.main_thread():
            return
        if phase == "start":
            self._gc_started_at = time.thread_time()
        elif self._gc_started_at is not None:
            elapsed = time.thread_time() - self._gc_started_at
            self._seconds[GARBAGE_COLLECTOR, ()] += elapsed
            self._charged_until += elapsed
            self._gc_started_at = None


def _group_actor(path: str) -> str:
    """One name for all kubelets, and for numbered siblings such as watches, which are too small to show separately."""
    if spawned := re.fullmatch(r"spawner/[^./]+\.([^/]+)(.*)", path):  # A worker has the daemon's path with dots.
        path = spawned[1].replace(".", "/") + spawned[2]
    return re.sub(r"\d+$", "*", re.sub(r"^nodes/[^/]+", "nodes/*", path)) or NO_ACTOR


def shorten_filename(filename: str) -> str:
    """The path of a file of Podium from its package on, and the name of any other file."""
    for package in ("orchestrator/", "actors/"):
        position = filename.rfind(f"/{package}")
        if position >= 0:
            return filename[position + 1 :]
    return filename.rpartition("/")[2]
