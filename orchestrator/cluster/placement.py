"""Assigns components to processes: ``scheduler=worker`` runs the scheduler in the worker process ``worker``.

Every component except the store can be placed. Components that are not placed run in the daemon's process. So does the
API server; ``api-server=each`` gives each worker process a further one. Without any placement, the daemon and the
benchmarks choose one when they start.
"""

import os
from collections.abc import Callable, Mapping

from orchestrator.cluster.errors import ConfigError
from orchestrator.controllers.registry import CONTROLLERS

KUBELET_PREFIX = "kubelet/"
MAX_WORKERS = 32
"""The maximum number of worker processes of a cluster. Each needs memory for its interpreter and informer caches."""


def format_controller_part(name: str) -> str:
    """A controller's name in ``--place``, which is the same as its name in kube-controller-manager."""
    return f"{name}-controller"


CONTROLLERS_BY_PART = {format_controller_part(entry.name): entry for entry in CONTROLLERS}
CONTROLLER_PARTS = tuple(CONTROLLERS_BY_PART)
PARTS = ("scheduler", *CONTROLLER_PARTS, "kubelets", "proxy", "dns", "ingress", "http-server")
GROUPS = {"controllers": CONTROLLER_PARTS, "all": PARTS}
"""Names that each stand for a group of components in ``--place``."""
ONE_PROCESS = "none"
"""The value of ``--place`` that assigns every component to the daemon's process, whose name is ""."""
AUTOMATIC_PLACEMENT = dict.fromkeys(("scheduler", *CONTROLLER_PARTS), "worker")
"""The HTTP server stays in the daemon's process: in another, it serves reads and unchanged applies more slowly."""
WORKLOAD_CONTROLLERS = ("deployment", "replicaset", "statefulset", "daemonset", "job")
"""These do most of the controllers' work."""
API_SERVER, EACH_PROCESS = "api-server", "each"
LARGE_CLUSTER_NODES = 100
MIN_FREE_CORES = 1.5
MIN_FREE_CORES_FOR_API_SERVERS = 3.5
"""Four cores, of which other programs use less than half of one."""
MIN_FREE_CORES_FOR_KUBELETS = MIN_FREE_CORES_FOR_API_SERVERS + 1


def choose_placement(
    place: dict[str, str],
    nodes: int,
    measure_free_cores: Callable[[], float],
    *,
    allows_api_servers: bool = False,
    can_move_kubelets: bool = False,
) -> dict[str, str]:
    """``place`` if it assigns a component, and else the placement that suits the cluster's size and the free cores."""
    if place == {API_SERVER: EACH_PROCESS}:
        return _place_with_api_servers(measure_free_cores(), can_move_kubelets)
    if place or nodes < LARGE_CLUSTER_NODES or not hasattr(os, "fork"):
        return place
    free_cores = measure_free_cores()
    if allows_api_servers and free_cores >= MIN_FREE_CORES_FOR_API_SERVERS:
        return _place_with_api_servers(free_cores, can_move_kubelets)
    return dict(AUTOMATIC_PLACEMENT) if free_cores >= MIN_FREE_CORES else place


def _place_with_api_servers(free_cores: float, can_move_kubelets: bool) -> dict[str, str]:
    """A fourth worker would not help: the daemon's process is the busiest, and each worker adds to its work."""
    scheduler = "scheduler" if free_cores >= MIN_FREE_CORES + 1 else "worker"
    place = {**AUTOMATIC_PLACEMENT, "scheduler": scheduler, API_SERVER: EACH_PROCESS}
    if can_move_kubelets and free_cores >= MIN_FREE_CORES_FOR_KUBELETS:
        place |= {"kubelets": "worker"} | dict.fromkeys(map(format_controller_part, WORKLOAD_CONTROLLERS), "workloads")
    return place


def parse_placement(text: str) -> dict[str, str]:
    """Parse ``component=process,...`` or ``none``. Raises ConfigError."""
    if text.strip() == ONE_PROCESS:
        return dict.fromkeys(PARTS, "")
    return validate_placement(dict(_parse_assignment(item.strip()) for item in text.split(",") if item.strip()))


def validate_placement(placed: Mapping[str, str]) -> dict[str, str]:
    """The process of each component, with groups expanded. Raises ConfigError for an unknown component."""
    process_by_part: dict[str, str] = {}
    for part in sorted(placed, key=lambda name: name not in GROUPS):  # a component's own entry overrides its group's
        process = placed[part]
        if part not in (*PARTS, *GROUPS, API_SERVER):
            names = ", ".join([*GROUPS, *PARTS, API_SERVER])
            raise ConfigError("place", f"expected one of {names}, found {part!r}")
        if part == API_SERVER and process != EACH_PROCESS:
            raise ConfigError("place", f"expected {API_SERVER}={EACH_PROCESS}, found {process!r}")
        if process != "" and (not process.replace("-", "").isalnum() or process == "podium"):
            raise ConfigError("place", f"expected the name of a worker process for {part}, found {process!r}")
        process_by_part.update(dict.fromkeys(GROUPS.get(part, (part,)), process))
    if len(list_workers(process_by_part)) > MAX_WORKERS:
        raise ConfigError("place", f"expected at most {MAX_WORKERS} worker processes")
    return process_by_part


def list_workers(place: Mapping[str, str]) -> list[str]:
    """The names of the worker processes of a placement."""
    return list(dict.fromkeys(process for part, process in place.items() if process and part != API_SERVER))


def has_worker_api_servers(place: Mapping[str, str]) -> bool:
    return API_SERVER in place and bool(list_workers(place))


def _parse_assignment(item: str) -> tuple[str, str]:
    part, equals, process = item.partition("=")
    if not equals or not process:
        raise ConfigError("place", f"expected PART=PROCESS or {ONE_PROCESS}, found {item!r}")
    return part, process


def format_worker_node_name(daemon_node: str, process: str) -> str:
    """The name of a worker process, unique among the actor nodes of all members."""
    return f"{daemon_node}-{process}"
