"""Starts a temporary cluster with simulated nodes in a process of its own, so that the client does not slow it down."""

import asyncio
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager, suppress
from dataclasses import asdict, dataclass
from functools import cache
from pathlib import Path
from typing import Any

from orchestrator.apimachinery.encoded import encode_part
from orchestrator.bench.burner.api import ClusterApi, find_target
from orchestrator.bench.burner.processes import (
    read_process_tree,
    stop_process_group,
    wait_until_exited,
    wait_until_idle,
)
from orchestrator.bench.burner.readiness import list_stages
from orchestrator.bench.burner.results import ClusterFacts, OperatorRequests
from orchestrator.bench.child_process import ChildProcess
from orchestrator.bench.failure import BenchmarkError
from orchestrator.bench.objects import build_pod
from orchestrator.client.kinds import NODES, PODS
from orchestrator.client.protocol import Options, PatchType, Request, Verb
from orchestrator.cluster.host.cores import measure_free_cores

POLL_SECONDS = 0.1
WORKER_ROLE = {"metadata": {"labels": {"node-role.kubernetes.io/worker": ""}}}
"""Many of kube-burner's workloads select nodes by this label."""

_measure_free_cores_once = cache(measure_free_cores)
"""All runs of a comparison get the same number of processes."""


@dataclass(frozen=True, slots=True)
class ClusterOptions:
    """None and "" leave a setting as the file ``config`` has it."""

    config: str = ""
    nodes: int | None = None
    place: str = ""
    normal_events: bool | None = None


@dataclass(frozen=True, slots=True)
class OwnCluster:
    process: ChildProcess
    kubeconfig: Path
    facts: ClusterFacts

    async def read_cpu_seconds_by_actor(self) -> dict[str, float]:
        return await _exchange_lines(self.process, {"question": "cpu"})

    async def issue_kubeconfigs(self, paths: Mapping[str, Path], service_account: str) -> None:
        """Write a kubeconfig for each operator, by which the cluster tells the operator's requests from others."""
        operators = {name: str(path) for name, path in paths.items()}
        await _exchange_lines(self.process, {"question": "credentials", "operators": operators, "as": service_account})

    async def read_operator_requests(self) -> list[OperatorRequests]:
        reply = await _exchange_lines(self.process, {"question": "requests"})
        return [OperatorRequests(**row) for row in reply["counts"]]

    async def prepare(self, api: ClusterApi) -> None:
        """Wait for the nodes and label them. One short-lived pod makes the cluster load its scheduler."""
        while True:
            nodes, _ = await api.list_objects(NODES)
            if sum("Ready" in list_stages(node) for node in nodes) >= (self.facts.nodes or 0):
                break
            await asyncio.sleep(POLL_SECONDS)
        for node in nodes:
            await api.send(Request(Verb.PATCH, find_target(NODES, node), encode_part(WORKER_ROLE), PatchType.MERGE))
        pod = build_pod("warm-up")
        with suppress(BenchmarkError):  # The cluster's admission settings may refuse this pod.
            await api.send(Request(Verb.CREATE, PODS.target("default"), encode_part(pod)))
            await wait_until_idle(self.process.pid)
            await api.send(Request(Verb.DELETE, find_target(PODS, pod), options=Options(grace_period_seconds=0)))


@asynccontextmanager
async def start_own_cluster(options: ClusterOptions, directory: Path) -> AsyncIterator[OwnCluster]:
    """Raises ``BenchmarkError``."""
    free_cores = _measure_free_cores_once()
    process = ChildProcess("orchestrator.bench.burner.cluster_process")
    try:
        reply = await _exchange_lines(
            process, {**asdict(options), "directory": str(directory), "free_cores": free_cores}
        )
        facts = ClusterFacts("", is_temporary=True, config=options.config, **reply)
        yield OwnCluster(process, directory / "kubeconfig", facts)
    finally:
        pids = read_process_tree(process.pid)
        await stop_process_group(process)
        await wait_until_exited(pids)  # The workers end later than the cluster's process, and use ``directory``.


async def _exchange_lines(process: ChildProcess, request: dict[str, Any]) -> dict[str, Any]:
    if (reply := await process.ask(request)) is None:
        raise BenchmarkError(f"the process of the cluster exited with status {await process.wait()}")
    if "error" in reply:
        raise BenchmarkError(reply["error"])
    return reply
