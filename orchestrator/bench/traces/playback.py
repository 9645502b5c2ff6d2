"""Plays a trace in virtual time, and records when and where each pod runs."""

from collections.abc import Sequence
from functools import cache

from orchestrator.bench.traces.engine_player import EnginePlayer
from orchestrator.bench.traces.pools import NodePool, format_resources, list_nodes
from orchestrator.bench.traces.records import Playback, ReportProgress
from orchestrator.bench.traces.trace import Resources, TracePod
from orchestrator.scheduler.configuration import SchedulerConfiguration


def play_trace(
    pods: Sequence[TracePod],
    pools: Sequence[NodePool],
    scheduler: SchedulerConfiguration,
    *,
    seed: int = 0,
    whole_cluster: bool = False,
    report_progress: ReportProgress = lambda count: None,
) -> Playback:
    """Run ``pods``, which are in the order of their arrival. The same arguments always give the same result."""
    playback = Playback(list_nodes(pools))
    distinct_pools = {pool for pool in pools if pool.count}

    @cache
    def describe_misfit(requests: Resources) -> str:
        if any(pool.can_hold(requests) for pool in distinct_pools):
            return ""
        amounts = ", ".join(f"{name}={amount}" for name, amount in format_resources(requests).items())
        return f"no node is large enough for {amounts}"

    playback.rejected += [(pod, reason) for pod in pods if (reason := describe_misfit(pod.requests))]
    fitting_pods = [pod for pod in pods if not describe_misfit(pod.requests)]
    if fitting_pods and whole_cluster:
        from orchestrator.bench.traces.cluster_player import play_on_cluster  # Imports every component.

        play_on_cluster(fitting_pods, scheduler, playback, seed=seed, report_progress=report_progress)
    elif fitting_pods:
        EnginePlayer(fitting_pods, scheduler, playback, seed=seed).play(report_progress)
    return playback
