"""Checks whether this machine and this user can run a cluster."""

import asyncio
import os
import shutil
import sys
from collections.abc import Iterator
from pathlib import Path

from orchestrator.cli.doctor.findings import Finding, report_error, report_ok, report_warning
from orchestrator.cli.status_view import format_bytes
from orchestrator.cluster.host.disk_reserve import RESERVE_BYTES
from orchestrator.cluster.host.privileges import may_change_network
from orchestrator.cluster.network.service_range import read_stored_ranges
from orchestrator.cluster.network.switch.choice import explain_shared_network, has_switch
from orchestrator.cluster.nodes.engine_advice import check_cgroup_controllers, check_storage_driver
from orchestrator.cluster.nodes.engines import check_cri, check_docker, check_podman
from orchestrator.cluster.owner_labels import NETWORK_DIRECTORY, PODMAN_MARKER
from orchestrator.daemon import datadir
from orchestrator.daemon.datadir import DataDirKind, inspect_data_dir
from orchestrator.daemon.runtime_choice import read_last_runtime
from orchestrator.extras import format_install_command
from orchestrator.kubelet.runtime.cri.address import is_installed
from orchestrator.kubelet.runtime.docker.engine import DockerEngine
from orchestrator.kubelet.runtime.docker.podman import get_shared_service, may_use_podman
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.machine_network.router_state import RouterMode, read_router_state

LOW_DISK_BYTES = 1024**3
MIN_OPEN_FILES = 4096
"""Each connection and each pod needs a file descriptor."""


def check_client(data_dir: Path) -> Iterator[Finding]:
    """The checks that apply wherever the daemon runs."""
    yield from _check_data_dir(data_dir)
    if shutil.which("kubectl"):
        yield report_ok("kubectl", str(shutil.which("kubectl")))
    else:
        yield report_warning(
            "kubectl", "it is not installed", "install kubectl, or use `podium get` and `podium apply`"
        )


def check_machine(data_dir: Path) -> Iterator[Finding]:
    yield from check_client(data_dir)
    if sys.platform != "linux":
        yield report_warning("system", "pods run only on Linux", "use `--runtime simulated`, or a Linux machine")
        return
    daemon_dirs = datadir.inspect_data_dir(data_dir).daemon_dirs if os.access(data_dir, os.X_OK) else ()
    runtime = next(filter(None, map(read_last_runtime, daemon_dirs)), "")
    if runtime != "simulated":
        yield from _check_runtime(runtime, uses_podman=os.path.exists(data_dir / PODMAN_MARKER))
        if may_change_network():
            yield _check_nftables()
        else:
            yield from check_network_without_root(runtime, data_dir)
    yield from _check_file_limit()


def _check_data_dir(data_dir: Path) -> Iterator[Finding]:
    existing = next(path for path in (data_dir, *data_dir.parents) if os.path.exists(path))
    if not existing.is_dir() or not os.access(existing, os.W_OK | os.X_OK):
        remedy = "run Podium as the owner of the directory, or choose another directory with --data-dir"
        yield report_error("data directory", f"{existing} is not a directory that this user may write to", remedy)
        return
    free_bytes = shutil.disk_usage(existing).free
    message = f"{data_dir} has {format_bytes(free_bytes)} of free space"
    if free_bytes < LOW_DISK_BYTES:
        report = report_error if free_bytes < 2 * RESERVE_BYTES else report_warning
        yield report("data directory", message, "free disk space, because a node with a full disk evicts its pods")
    else:
        yield report_ok("data directory", message)


def _check_runtime(runtime: str, *, uses_podman: bool) -> Iterator[Finding]:
    """Check the engines. ``runtime`` is the runtime of the cluster, or "" if there is no cluster yet."""
    docker_problem = check_docker(allow_remote=runtime == "docker")
    engine, success = "Docker", "the engine accepts connections"
    would_use_podman = runtime in ("", "process") and docker_problem and may_use_podman()
    if would_use_podman or (runtime == "docker" and uses_podman):
        engine, success, docker_problem = "Podman", "it runs containers", asyncio.run(check_podman())
    if runtime == "cri":
        if not is_installed():
            yield report_error(
                "containerd", "the cri runtime needs further packages", f"run `{format_install_command('cri')}`"
            )
        elif problem := check_cri(""):
            yield report_warning("containerd", problem.reason, problem.remedy)
    elif docker_problem is None:
        yield report_ok(engine, success)
        yield from _check_engine_settings(DockerEngine(get_shared_service().address if engine == "Podman" else None))
    elif runtime == "docker":
        yield report_error(engine, docker_problem.reason, docker_problem.remedy)
    else:
        yield report_warning(engine, docker_problem.reason, f"for real containers, {docker_problem.remedy}")
    if runtime == "process" or (not runtime and docker_problem):
        from orchestrator.kubelet.runtime.process.isolation.kernel_support import WAY_OUT, detect_kernel_support

        kernel, remedy = detect_kernel_support(), "permit user namespaces, or use the docker runtime"
        if reason := kernel.explain_missing_strictness(trusted=True):
            yield report_warning("process runtime", f"{reason}, so by default pods wait", f"{remedy}; {WAY_OUT}")
        elif limits := kernel.describe_limits(strict=True):
            yield report_warning("process runtime", limits, remedy)


def _check_engine_settings(engine: DockerEngine) -> Iterator[Finding]:
    try:
        settings = asyncio.run(engine.fetch_settings())
    except RuntimeFailure as failure:
        yield report_warning("image storage", f"not checked: {failure.message}", "check the engine and its log")
        return
    if warning := check_storage_driver(settings.storage_driver, is_podman=settings.is_podman):
        yield report_warning("image storage", *warning)
    if warning := check_cgroup_controllers(settings.missing_controllers):
        yield report_warning("limits", *warning)
    if settings.is_rootless:
        limits = "privileged pods have only this user's privileges, and hostNetwork pods reach no Services"
        yield report_ok("privileges", f"the engine is rootless, so {limits}")


def check_network_without_root(runtime: str, data_dir: Path) -> Iterator[Finding]:
    limit, network_dir = "this user may not change the network", data_dir / NETWORK_DIRECTORY
    if not runtime:
        yield report_ok("network", f"{limit}, so cluster DNS and NetworkPolicies need Docker or Podman")
    elif runtime == "process":
        lack = "no" if has_switch(data_dir) else "neither cluster DNS nor"
        message = f"{limit}, so pods have {lack} NetworkPolicies"
        yield report_warning("network", message, "use the docker runtime, or run Podium as root")
        if has_switch(data_dir):
            yield report_ok("pod network", "each pod has a network namespace, which pasta connects")
        else:
            is_single = inspect_data_dir(data_dir).kind not in (DataDirKind.NODE, DataDirKind.MEMBER)
            yield report_warning("pod network", *explain_shared_network(is_single=is_single))
    elif runtime != "docker" or not read_stored_ranges(network_dir):
        message = f"{limit}, so NetworkPolicies are not enforced"
        yield report_warning("network", message, "run Podium as root if you need NetworkPolicies")
    elif read_router_state(network_dir).mode is RouterMode.ACTIVE:  # The check of the daemon explains other modes.
        yield report_ok("network", "the network container is the router of the pods, and enforces NetworkPolicies")


def _check_nftables() -> Finding:
    if shutil.which("nft") is None:
        return report_warning(
            "network", "without nft, NetworkPolicies are not enforced", "install the package nftables"
        )
    return report_ok("network", "this user may change routes and nftables rules")


def _check_file_limit() -> Iterator[Finding]:
    import resource

    limit = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    if 0 <= limit < MIN_OPEN_FILES:
        remedy = f"raise the hard limit (`ulimit -Hn`) to at least {MIN_OPEN_FILES}"
        yield report_warning("open files", f"a process may open only {limit} files", remedy)
