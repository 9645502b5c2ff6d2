"""The process of the temporary cluster. It runs until its standard input ends.

The process reads one line of JSON with its settings, and writes one line with facts about the cluster or an ``error``.
It then replies to every line with the CPU seconds that each class of actor has used so far.
"""

from __future__ import annotations

import asyncio
import json
import os
import time
from collections import defaultdict
from dataclasses import replace
from pathlib import Path
from types import FrameType
from typing import Any, TextIO

from actors._core import current
from orchestrator.bench.cpu_profile import SAMPLE_SECONDS
from orchestrator.bench.served_cluster import serve_cluster
from orchestrator.cluster.config import ClusterConfig, load, placement
from orchestrator.cluster.errors import ConfigError, StartError
from orchestrator.cluster.host.loop import create_event_loop
from orchestrator.cluster.kubelet_settings import read_node_settings
from orchestrator.cluster.profiling.sampler import CAN_SAMPLE_CPU, sample_cpu
from orchestrator.daemon.process import configure_logging, tune_process

BASE_CONFIG = ClusterConfig(nodes=100, runtime="simulated")
FIXED_SETTINGS = ("data_dir", "listen", "runtime", "member", "members", "joins", "backup", "manifests", "name")
"""The settings that a temporary cluster cannot honour."""


class ActorCpuSampler:
    """Charges the main thread's CPU time since the last sample to the class of the running actor."""

    def __init__(self) -> None:
        self._seconds: dict[str, float] = defaultdict(float)
        self._sampled_at = 0.0

    def read_seconds(self) -> dict[str, float]:
        return self._seconds.copy() | {"other threads": time.process_time() - time.thread_time()}

    def record_sample(self, _signal_number: int, _frame: FrameType | None) -> None:
        cell, now = current.actor.get(), time.thread_time()
        self._seconds[cell.kind if cell is not None else "event loop"] += now - self._sampled_at
        self._sampled_at = now


def build_config(settings: dict[str, Any]) -> ClusterConfig:
    """The settings file, overridden by the options of the command. Raises ``ConfigError``."""
    config = load(Path(settings["config"]), BASE_CONFIG) if settings["config"] else BASE_CONFIG
    for name in FIXED_SETTINGS:
        if getattr(config, name) != getattr(BASE_CONFIG, name):
            raise ConfigError(name, "a temporary cluster cannot use this setting; start a daemon and pass --kubeconfig")
    if settings["nodes"] is not None:
        config = replace(config, nodes=settings["nodes"])
    if settings["normal_events"] is not None:
        config = replace(config, kubelet=config.kubelet | {"normalEvents": settings["normal_events"]})
    return replace(config, place=placement(settings["place"])) if settings["place"] else config


async def serve_benchmark(settings: dict[str, Any], requests: TextIO) -> None:
    config, sampler = build_config(settings), ActorCpuSampler()
    async with serve_cluster(config, Path(settings["directory"])):
        normal_events = read_node_settings(config.kubelet).normal_events
        print(json.dumps({"nodes": config.nodes, "normal_events": normal_events, "place": config.place}), flush=True)
        with sample_cpu(sampler.record_sample, SAMPLE_SECONDS):
            while await asyncio.to_thread(requests.readline):
                print(json.dumps(sampler.read_seconds() if CAN_SAMPLE_CPU else {}), flush=True)


def main() -> None:
    configure_logging()
    tune_process()
    requests = os.fdopen(os.dup(0), encoding="utf-8")
    # On Windows, loading a library such as numpy hangs while a thread waits for standard input.
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
    try:
        with asyncio.Runner(loop_factory=create_event_loop) as runner:
            runner.run(serve_benchmark(json.loads(requests.readline()), requests))
    except (ConfigError, StartError) as error:
        print(json.dumps({"error": str(error)}), flush=True)


if __name__ == "__main__":
    main()
