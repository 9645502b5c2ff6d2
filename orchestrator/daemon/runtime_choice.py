"""Keeps a machine on the runtime that has its containers, and decides whether the runtime may change.

The daemon waits here for an engine that starts later than the daemon itself.
"""

import asyncio
import os
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from functools import partial
from pathlib import Path

from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.errors import StartError
from orchestrator.cluster.network.degradations import find_service_degradation
from orchestrator.cluster.network.engine_range import query_used_ranges
from orchestrator.cluster.network.service_range import (
    DEFAULT_RANGE,
    RangeArbiter,
    has_process_range,
    read_stored_ranges,
    replace_process_range,
    uses_network_container,
)
from orchestrator.cluster.nodes.engines import EngineProblem, check_cri, check_docker, check_podman
from orchestrator.cluster.owner_labels import CONTAINERS_DIRECTORY, CRI_DIRECTORY, PODMAN_MARKER
from orchestrator.daemon.datadir import read_process_id, read_record
from orchestrator.daemon.named_clusters import list_other_data_dirs
from orchestrator.kubelet.runtime.errors import RuntimeFailure

RUNTIME_FILE = "runtime"
SIMULATED = "simulated"
NODE_DIRECTORIES = {"docker": CONTAINERS_DIRECTORY, "cri": CRI_DIRECTORY, "process": "pods"}
"""The directory that each runtime creates for a node. It identifies the runtime of a release that recorded none."""
ENGINE_NAMES = {"docker": "Docker", "cri": "containerd or CRI-O"}
FOREGROUND_WAIT_SECONDS = 300.0
DETACHED_WAIT_SECONDS = 40.0
"""Less than the time for which ``podium up --detach`` waits for the daemon."""
POLL_SECONDS = 0.5


def read_last_runtime(data_dir: Path) -> str:
    """The runtime on which the containers of this machine last ran; "" if none has run.

    The result is "simulated" only for a cluster that has never had real containers.
    """
    with suppress(OSError, ValueError):
        if (runtime := (data_dir / RUNTIME_FILE).read_text().strip()) in (*NODE_DIRECTORIES, SIMULATED):
            return runtime
    return next((runtime for runtime, name in NODE_DIRECTORIES.items() if any(data_dir.glob(f"nodes/*/{name}"))), "")


def save_runtime(data_dir: Path, runtime: str) -> None:
    """Record the runtime for the next start. If the file is lost, the directories of the nodes take its place."""
    path = data_dir / RUNTIME_FILE
    if runtime == SIMULATED and read_last_runtime(data_dir):
        return
    with suppress(OSError):
        if not (path.exists() and path.read_bytes() == f"{runtime}\n".encode()):
            path.write_text(f"{runtime}\n")


async def resume_runtime(config: ClusterConfig, wait_seconds: float, report: Callable[[str], None]) -> ClusterConfig:
    """Return ``config`` with the last runtime in place of ``auto``, once the engine of that runtime listens.

    ``report`` is told when the wait begins. Raises ``StartError`` after ``wait_seconds``, and if ``config`` asks for a
    runtime on which the cluster would not work.
    """
    assert config.data_dir is not None
    runtime = read_last_runtime(config.data_dir)
    if not runtime:
        _check_first_runtime(config)
        return config
    if config.runtime not in ("auto", runtime):
        await _change_runtime(config, runtime)
        return config
    config = replace(config, runtime=runtime)
    deadline = asyncio.get_running_loop().time() + wait_seconds
    if (problem := check_engine(config)) and problem.is_temporary:
        report(f"waiting for {ENGINE_NAMES[runtime]}: {problem.reason}")
    while problem and problem.is_temporary and asyncio.get_running_loop().time() < deadline:
        await asyncio.sleep(POLL_SECONDS)
        problem = check_engine(config)
    if problem is None:
        return config
    failure = f"has not answered for {wait_seconds:.0f} s" if problem.is_temporary else "cannot be used"
    raise StartError(
        f"the containers of this cluster run on {ENGINE_NAMES[runtime]}, which {failure} ({problem.reason}); "
        f"{problem.remedy}"
    )


def check_engine(config: ClusterConfig) -> EngineProblem | None:
    """Why the engine of the configured runtime cannot be used; None if it can, or if the runtime needs no engine."""
    if config.runtime == "cri":
        return check_cri(config.container_runtime_endpoint)
    return check_docker(allow_remote=True) if config.runtime == "docker" else None


def _check_first_runtime(config: ClusterConfig) -> None:
    """Raise ``StartError`` if a new cluster of an ordinary user cannot reach Docker.

    Such a cluster would get a Service range that containers never reach.
    """
    if config.runtime == "docker" and not config.kernel and (problem := check_engine(config)):
        raise StartError(f"the docker runtime cannot be used: {problem.reason}; {problem.remedy}")


async def check_runtime_change(config: ClusterConfig, last_runtime: str) -> None:
    """Raise ``StartError`` if the cluster would not work fully on the configured runtime."""
    from orchestrator.kubelet.runtime.docker.podman import may_use_podman

    refusal = _describe_refusal(config, last_runtime)
    if obstacle := _find_change_obstacle(config, last_runtime):
        raise StartError(
            f"{refusal}, because {obstacle}; `podium up NAME --runtime {config.runtime}` creates another cluster, "
            "and `podium reset` deletes a cluster"
        )
    problem = check_engine(config)
    if problem and config.runtime == "docker" and not (config.member or config.node_name) and may_use_podman():
        problem = await check_podman()
    elif not problem and _needs_new_range(config) and await asyncio.to_thread(query_used_ranges, config) is None:
        problem = EngineProblem(
            "the engine does not share this machine's kernel and files", "create another cluster with `podium up NAME`"
        )
    if problem:
        raise StartError(f"{refusal}: {problem.reason}; {problem.remedy}")


def _describe_refusal(config: ClusterConfig, last_runtime: str) -> str:
    return f"this cluster cannot change from the {last_runtime} runtime to the {config.runtime} runtime"


def _needs_new_range(config: ClusterConfig) -> bool:
    """Whether the Services must leave the range of process pods for the range of a network container."""
    return config.runtime == "docker" and not config.kernel and not config.member and has_process_range(config)


async def _change_runtime(config: ClusterConfig, last_runtime: str) -> None:
    """End the pods that the last runtime still runs. Raises ``StartError`` if the new runtime would not work fully."""
    from orchestrator.cluster.cleanup import remove_orphaned_pods

    assert config.data_dir is not None
    await check_runtime_change(config, last_runtime)
    if read_process_id(config.data_dir) not in (None, os.getpid()) or read_record(config.data_dir) is not None:
        return  # The start fails, because another daemon runs.
    refusal = _describe_refusal(config, last_runtime)
    had_podman = last_runtime == "docker" and (config.data_dir / PODMAN_MARKER).exists()
    if had_podman or check_engine(replace(config, runtime=last_runtime)) is None:
        try:
            await remove_orphaned_pods(config.data_dir)
        except RuntimeFailure as failure:
            raise StartError(f"{refusal}, because its pods cannot be removed: {failure.message}") from failure
    if _needs_new_range(config):
        if not replace_process_range(config, RangeArbiter(partial(list_other_data_dirs, config.data_dir)).reserve):
            raise StartError(f"{refusal}, because the engine has no free address range")
        save_runtime(config.data_dir, config.runtime)  # If this start fails, the next start completes the move.


def _find_change_obstacle(config: ClusterConfig, last_runtime: str) -> str:
    """Why the cluster would not work on the configured runtime; "" if it would."""
    assert config.data_dir is not None
    if last_runtime == SIMULATED:
        return "its nodes, pods and volumes exist only in the simulation"
    if config.runtime == SIMULATED or _needs_new_range(config):
        return ""
    if config.service_cidr == DEFAULT_RANGE and (stored_ranges := read_stored_ranges(config.data_dir)):
        config = replace(config, service_cidr=",".join(stored_ranges))
    has_container = config.runtime == "docker" and not config.kernel and uses_network_container(config)
    if find_service_degradation(config, config.runtime, has_container=has_container) is None:
        return ""
    had_container = last_runtime == "docker" and not config.kernel and uses_network_container(config)
    if find_service_degradation(config, last_runtime, has_container=had_container) is not None:
        return ""  # The change does no harm, and the start reports that Services are unreachable.
    return f"pods would reach neither Services nor DNS in its Service range {config.service_cidr}"
