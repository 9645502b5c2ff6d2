"""Parses the engine's descriptions of containers. Pure."""

from collections.abc import Mapping
from typing import Any

from orchestrator.apimachinery.architectures import name_architecture
from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.client.nodes.usage import CgroupStats
from orchestrator.kubelet.runtime.docker.specification import ATTEMPT, CONTAINER_LABEL, IMAGE_NAME, POD_UID, REPO_DIGEST
from orchestrator.kubelet.runtime.oom_log import KILLED_EXIT_CODE
from orchestrator.kubelet.runtime.runtime import ContainerMetrics, MachineInfo, RunState, RuntimeContainer, Sandbox

START_FAILED_EXIT_CODE = 128
SIGNAL_EXIT_BASE = 128
ZERO_TIME_PREFIX = "0001-"
"""The prefix of the engine's timestamp for "never"."""


InspectResult = dict[str, Any]
"""The engine's reply to an inspect request."""


def parse_machine_info(info: Mapping[str, Any], storage_bytes: int) -> MachineInfo:
    """Parse ``info``, the engine's reply to ``docker info``."""
    architecture = str(info["Architecture"])
    return MachineInfo(
        cpu_millis=int(info["NCPU"]) * 1000,
        memory_bytes=int(info["MemTotal"]),
        storage_bytes=storage_bytes,
        runtime_version=f"docker://{info['ServerVersion']}",
        architecture=name_architecture(architecture),
        operating_system=info["OSType"],
        kernel_version=info["KernelVersion"],
        os_image=info["OperatingSystem"],
        machine_id=info.get("ID") or "",
        in_user_namespace="name=rootless" in (info.get("SecurityOptions") or ()),
    )


def parse_timestamp(text: str) -> float:
    return 0.0 if not text or text.startswith(ZERO_TIME_PREFIX) else parse_time(text)


def is_sandbox(labels: dict[str, str]) -> bool:
    return CONTAINER_LABEL not in labels


def network_names(settings: InspectResult | None) -> list[str]:
    """The names of the networks in a container's ``NetworkSettings``."""
    return list((settings or {}).get("Networks") or ())


def parse_sandbox(inspected: InspectResult) -> Sandbox:
    """Parse a sandbox from the engine's inspect reply.

    A sandbox without a network is not ready: its removal was interrupted, or a user disconnected it. A sandbox
    that a user restarted is not ready either, because the pod's containers remain in its former namespaces.
    """
    labels = inspected["Config"]["Labels"]
    settings = inspected.get("NetworkSettings") or {}
    disconnected = settings.get("Networks") == {} and inspected["HostConfig"]["NetworkMode"] != "host"
    has_exited = bool(parse_timestamp(inspected["State"].get("FinishedAt", "")))
    return Sandbox(
        inspected["Id"],
        labels[POD_UID],
        int(labels[ATTEMPT]),
        bool(inspected["State"]["Running"]) and not disconnected and not has_exited,
        read_address(settings),
        parse_timestamp(inspected["Created"]),
        read_address(settings, "GlobalIPv6Address"),
        read_address(settings, "MacAddress"),
    )


def read_address(settings: InspectResult, field: str = "IPAddress") -> str:
    if settings.get(field):
        return str(settings[field])
    networks = settings.get("Networks") or {}
    return next((str(network[field]) for network in networks.values() if network.get(field)), "")


def parse_container(inspected: InspectResult, message: str) -> RuntimeContainer:
    """Parse a container from the engine's inspect reply. ``message`` is the termination message, if there is one."""
    labels, state = inspected["Config"]["Labels"], inspected["State"]
    phase, code, reason = _read_state(state)
    created = parse_timestamp(inspected["Created"])
    failed = reason == "StartError"
    started = created if failed else parse_timestamp(state.get("StartedAt", ""))
    return RuntimeContainer(
        inspected["Id"],
        labels[POD_UID],
        labels[CONTAINER_LABEL],
        int(labels[ATTEMPT]),
        labels[IMAGE_NAME],
        inspected["Image"],
        phase,
        created,
        started,
        (parse_timestamp(state.get("FinishedAt", "")) or started or created) if phase is RunState.EXITED else 0.0,
        code,
        code - SIGNAL_EXIT_BASE if phase is RunState.EXITED and code in (137, 143) else 0,
        reason,
        state.get("Error", "") if failed else message,
        repo_digest=labels.get(REPO_DIGEST, ""),
    )


def parse_listed_state(entry: Mapping[str, Any], *, is_podman: bool) -> RunState:
    """The state of an entry in the list of containers. A sandbox that Docker has disconnected counts as exited."""
    state = _read_state({"Status": entry["State"]})[0]
    if state is RunState.RUNNING and is_sandbox(entry["Labels"]) and not is_podman:
        has_network = network_names(entry.get("NetworkSettings")) or entry["HostConfig"]["NetworkMode"] == "host"
        return state if has_network else RunState.EXITED
    return state


def has_ended_with_machine(state: InspectResult) -> bool:
    """After a reboot, Podman 4.3 lists the containers that were running as "created". It keeps their start times."""
    return state["Status"] == "created" and not state.get("Error") and bool(parse_timestamp(state.get("StartedAt", "")))


def has_failed_to_start(state: InspectResult) -> bool:
    """After a failed start, Docker records an exit code and an error. Podman records only the error."""
    return state["Status"] == "created" and bool(state.get("ExitCode") or state.get("Error"))


def _read_state(state: InspectResult) -> tuple[RunState, int, str]:
    """State, exit code and reason."""
    status, code = state["Status"], int(state.get("ExitCode") or 0)
    if status in ("running", "paused", "restarting"):
        return RunState.RUNNING, 0, ""
    if has_ended_with_machine(state):
        if parse_timestamp(state.get("FinishedAt", "")):
            return RunState.EXITED, code, ""
        return RunState.EXITED, KILLED_EXIT_CODE, "ContainerStatusUnknown"
    if has_failed_to_start(state):
        return RunState.EXITED, START_FAILED_EXIT_CODE, "StartError"
    if status == "created":
        return RunState.CREATED, 0, ""
    return RunState.EXITED, code, "OOMKilled" if state.get("OOMKilled") else ""


def parse_stats(name: str, stats: InspectResult | None, started_at: float) -> ContainerMetrics | None:
    """Parse a container's CPU and memory usage; None if the container is gone.

    The engine reports zeros for a container that has ended, and nothing for one that was removed.
    """
    stats = stats or {}
    memory = stats.get("memory_stats") or {}
    cache = (memory.get("stats") or {}).get("inactive_file", 0)
    cpu = int(((stats.get("cpu_stats") or {}).get("cpu_usage") or {}).get("total_usage") or 0)
    used = int(memory.get("usage") or 0)
    if not cpu and not used:
        return None
    return ContainerMetrics(name, cpu, max(used - int(cache), 0), started_at, _read_usage_details(stats, used))


def _read_usage_details(stats: InspectResult, used: int) -> CgroupStats:
    """Detailed usage from the engine's statistics. It tries the field names of cgroup v2 first, then those of v1."""
    memory = (stats.get("memory_stats") or {}).get("stats") or {}
    throttling = (stats.get("cpu_stats") or {}).get("throttling_data") or {}
    blocks = (stats.get("blkio_stats") or {}).get("io_service_bytes_recursive") or ()
    moved = {
        direction: sum(int(entry["value"]) for entry in blocks if entry["op"].lower() == direction)
        for direction in ("read", "write")
    }
    return CgroupStats(
        memory_usage_bytes=used,
        rss_bytes=int(memory.get("anon", memory.get("rss", 0))),
        cache_bytes=int(memory.get("file", memory.get("cache", 0))),
        processes=int((stats.get("pids_stats") or {}).get("current") or 0),
        cpu_periods=int(throttling.get("periods") or 0),
        throttled_periods=int(throttling.get("throttled_periods") or 0),
        throttled_nanoseconds=int(throttling.get("throttled_time") or 0),
        read_bytes=moved["read"],
        written_bytes=moved["write"],
    )


def choose_network_mode(sandbox: InspectResult) -> str:
    """The mode that gives a container the sandbox's network. Without root, no process may enter the host's network."""
    return "host" if sandbox["HostConfig"]["NetworkMode"] == "host" else f"container:{sandbox['Id']}"
