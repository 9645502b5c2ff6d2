"""Samples the CPU time of each class of actor, in all processes of a temporary cluster."""

import time
from collections import defaultdict
from collections.abc import Sequence
from contextlib import ExitStack
from types import FrameType

from actors import Actor, Ask, Exit, Ref
from actors._core import current
from actors.processes.placement import Placed
from orchestrator.bench.cpu_profile import SAMPLE_SECONDS
from orchestrator.cluster.placement import format_worker_node_name
from orchestrator.cluster.profiling.sampler import CAN_SAMPLE_CPU, sample_cpu
from orchestrator.cluster.runtime import ClusterRuntime
from orchestrator.cluster.specs import build_component_spec

REPLY_SECONDS = 60.0


class ReadCpuSeconds(Ask[dict[str, float]], wire_name="orchestrator.bench.ReadCpuSeconds"):
    """Asks for the CPU time so far, by class of actor."""


class ActorCpuSampler(Actor):
    """Charges the main thread's CPU time since the last sample to the class of the running actor.

    A worker process passes the result of its setup to each actor that is placed there.
    """

    def __init__(self, _worker: object = None) -> None:
        self._seconds: dict[str, float] = defaultdict(float)
        self._sampled_at = time.thread_time()
        self._sampling = ExitStack()

    async def start(self) -> None:
        self._sampling.enter_context(sample_cpu(self._record_sample, SAMPLE_SECONDS))

    async def receive(self, message: ReadCpuSeconds) -> dict[str, float]:
        return {**self._seconds, "other threads": time.process_time() - time.thread_time()}

    async def stop(self, exit: Exit) -> None:
        self._sampling.close()

    def _record_sample(self, _signal_number: int, _frame: FrameType | None) -> None:
        cell, now = current.actor.get(), time.thread_time()
        self._seconds[cell.kind if cell is not None else "event loop"] += now - self._sampled_at
        self._sampled_at = now


async def start_samplers(cluster: ClusterRuntime) -> list[Ref[ReadCpuSeconds]]:
    """Start a sampler in each process, if this system can sample."""
    specs = [build_component_spec(ActorCpuSampler, "cpu-sampler")]
    for process in cluster.config.workers:
        node = format_worker_node_name(cluster.system.name, process)
        specs.append(build_component_spec(Placed, f"cpu-sampler-{process}", node, ActorCpuSampler))
    return [await cluster.system.spawn(spec) for spec in specs if CAN_SAMPLE_CPU]


async def sum_cpu_seconds(samplers: Sequence[Ref[ReadCpuSeconds]]) -> dict[str, float]:
    total: dict[str, float] = defaultdict(float)
    for sampler in samplers:
        for kind, seconds in (await sampler.ask(ReadCpuSeconds(), REPLY_SECONDS)).items():
            total[kind] += seconds
    return total
