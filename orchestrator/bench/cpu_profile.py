"""Splits the CPU time of a process by component: samples the stack every millisecond of CPU time.

Sampling distorts the proportions far less than tracing every call. The garbage collector's time is measured separately,
because it would otherwise be charged to whatever function allocates at that moment.
"""

import gc
import time
from collections import Counter
from contextlib import ExitStack
from pathlib import Path
from types import FrameType, TracebackType

from orchestrator.cluster.profiling.sampler import sample_cpu, shorten_filename

SAMPLE_SECONDS = 0.001
"""CPU time between two samples. The kernel rounds it up to its own tick."""
TOTAL = "main thread, all"
MAX_FRAMES = 60
"""The maximum number of frames recorded for one stack, starting with the innermost."""

COMPONENT_BY_PATH: tuple[tuple[str, str], ...] = (
    ("orchestrator/bench/", "measuring client"),
    ("orchestrator/apiserver/http/", "http-server"),
    ("orchestrator/apiserver/writes/create.py", "apiserver: create"),
    ("orchestrator/apiserver/writes/template_cache.py", "apiserver: equal writes"),
    ("orchestrator/apiserver/writes/status.py", "apiserver: status"),
    ("orchestrator/apiserver/registry/binding.py", "apiserver: bind"),
    ("orchestrator/apiserver/writes/delete.py", "apiserver: delete"),
    ("orchestrator/apiserver/writes/patch.py", "apiserver: patch"),
    ("orchestrator/apiserver/writes/update.py", "apiserver: update"),
    ("orchestrator/apiserver/reads/", "apiserver: read"),
    ("orchestrator/apiserver/", "apiserver: chain and commit"),
    ("orchestrator/store/", "store"),
    ("orchestrator/client/recorder.py", "events"),
    ("orchestrator/client/", "informers"),
    ("orchestrator/scheduler/", "scheduler"),
    ("orchestrator/kubelet/runtime/", "kubelet: runtime"),
    ("orchestrator/kubelet/", "kubelet"),
)
"""The component for each path; the first match counts. Code in other files is charged to its caller."""
SHARED_COMPONENT = "apiserver: chain and commit"
"""The component name for API server code that all verbs share. Its time is charged to the calling verb, if any."""


class CpuProfiler:
    """A context manager that samples the main thread and sums up CPU seconds by component."""

    def __init__(self) -> None:
        self.stacks: Counter[tuple[str, ...]] = Counter()
        self.gc_seconds = 0.0
        """Seconds in the garbage collector, included in ``seconds``."""
        self.seconds = 0.0
        self._started_at = 0.0
        self._gc_started_at = 0.0
        self._sampling = ExitStack()

    def __enter__(self) -> CpuProfiler:
        self._sampling.enter_context(sample_cpu(self._record_sample, SAMPLE_SECONDS))
        gc.callbacks.append(self._on_gc_phase)
        self._started_at = time.thread_time()
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.seconds += time.thread_time() - self._started_at
        self._sampling.close()
        gc.callbacks.remove(self._on_gc_phase)

    def compute_microseconds_by_component(self, per: int) -> dict[str, float]:
        """CPU microseconds divided by ``per``: by component, largest first, then garbage collector and total."""
        total = sum(self.stacks.values()) or 1
        samples: Counter[str] = Counter()
        for stack, count in self.stacks.items():
            samples[find_stack_component(stack)] += count
        scale = (self.seconds - self.gc_seconds) / total / per * 1e6
        by_component = {component: round(count * scale, 1) for component, count in samples.most_common()}
        by_component["garbage collector"] = round(self.gc_seconds / per * 1e6, 1)
        by_component[TOTAL] = round(self.seconds / per * 1e6, 1)
        return by_component

    def format_table(self, per: int) -> str:
        """Format the result of ``compute_microseconds_by_component`` as a text table."""
        return "\n".join(
            f"  {component:<34}{spent:>9.1f}"
            for component, spent in self.compute_microseconds_by_component(per).items()
        )

    def write_folded_stacks(self, path: Path) -> None:
        """Write the stacks for flame graph tools: frames from the outermost, joined by semicolons, and their count."""
        lines = (f"{';'.join(reversed(stack))} {count}\n" for stack, count in self.stacks.most_common())
        path.write_text("".join(lines))

    def _record_sample(self, _signal_number: int, frame: FrameType | None) -> None:
        stack: list[str] = []
        while frame is not None and len(stack) < MAX_FRAMES:
            code = frame.f_code
            stack.append(f"{shorten_filename(code.co_filename)}:{code.co_qualname}")
            frame = frame.f_back
        self.stacks[tuple(stack)] += 1

    def _on_gc_phase(self, phase: str, _info: dict[str, int]) -> None:
        if phase == "start":
            self._gc_started_at = time.thread_time()
        else:
            self.gc_seconds += time.thread_time() - self._gc_started_at


def find_stack_component(stack: tuple[str, ...]) -> str:
    """The component of a stack that begins with its innermost frame."""
    fallback = ""
    for frame in stack:
        component = _find_frame_component(frame)
        if component and component != SHARED_COMPONENT:
            return component
        fallback = fallback or component
    if fallback:
        return fallback
    return "actors" if any(frame.startswith("actors/") for frame in stack) else "loop"


def _find_frame_component(frame: str) -> str:
    if frame.startswith("orchestrator/controllers/"):
        return "controller: " + frame.partition(".py")[0].rpartition("/")[2]
    return next((component for path, component in COMPONENT_BY_PATH if frame.startswith(path)), "")
