"""Parses the engine's descriptions of containers. Pure."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.client.node_usage import Details
from orchestrator.kubelet.runtime.docker.specification import ATTEMPT, CONTAINER, IMAGE_NAME, POD_UID
from orchestrator.kubelet.runtime.runtime import Container, ContainerFigures, Machine, Sandbox, State

START_FAILED = 128
SIGNALLED = 128
NEVER = "0001-"
"""The prefix of the engine's timestamp for "never"."""

ARCHITECTURES = {"x86_64": "amd64", "aarch64": "arm64"}

Shown = dict[str, Any]
"""The engine's reply to an inspect request."""


def read_machine(info: Mapping[str, Any], storage_bytes: int) -> Machine:
    """``info`` is the engine's reply to ``docker info``."""
    architecture = str(info["Architecture"])
    return Machine(
        cpu_millis=int(info["NCPU"]) * 1000,
        memory_bytes=int(info["MemTotal"]),
        storage_bytes=storage_bytes,
        runtime_version=f"docker://{info['ServerVersion']}",
        architecture=ARCHITECTURES.get(architecture, architecture),
        operating_system=info["OSType"],
        kernel_version=info["KernelVersion"],
        os_image=info["OperatingSystem"],
        machine_id=info.get("ID") or "",
    )


def moment(text: str) -> float:
    return 0.0 if not text or text.startswith(NEVER) else parse_time(text)


def is_sandbox(labels: dict[str, str]) -> bool:
    return CONTAINER not in labels


def networks(settings: Shown | None) -> list[str]:
    """The names of the networks in a container's ``NetworkSettings``."""
    return list((settings or {}).get("Networks") or ())


def read_sandbox(shown: Shown) -> Sandbox:
    """Parse a sandbox from the engine's inspect reply.

    A sandbox without a network is not ready: its removal was interrupted, or a user disconnected it.
    """
    labels = shown["Config"]["Labels"]
    settings = shown.get("NetworkSettings") or {}
    disconnected = settings.get("Networks") == {} and shown["HostConfig"]["NetworkMode"] != "host"
    return Sandbox(
        shown["Id"],
        labels[POD_UID],
        int(labels[ATTEMPT]),
        bool(shown["State"]["Running"]) and not disconnected,
        _address(settings),
        moment(shown["Created"]),
        _address(settings, "GlobalIPv6Address"),
    )


def _address(settings: Shown, field: str = "IPAddress") -> str:
    if settings.get(field):
        return str(settings[field])
    networks = settings.get("Networks") or {}
    return next((str(one[field]) for one in networks.values() if one.get(field)), "")


def read_container(shown: Shown, message: str) -> Container:
    """``message`` is the termination message, if there is one."""
    labels, state = shown["Config"]["Labels"], shown["State"]
    phase, code, reason = _phase(state)
    created = moment(shown["Created"])
    failed = reason == "StartError"
    return Container(
        shown["Id"],
        labels[POD_UID],
        labels[CONTAINER],
        int(labels[ATTEMPT]),
        labels[IMAGE_NAME],
        shown["Image"],
        phase,
        created,
        created if failed else moment(state.get("StartedAt", "")),
        (moment(state.get("FinishedAt", "")) or created) if phase is State.EXITED else 0.0,
        code,
        code - SIGNALLED if phase is State.EXITED and code in (137, 143) else 0,
        reason,
        state.get("Error", "") if failed else message,
    )


def _phase(state: Shown) -> tuple[State, int, str]:
    """State, exit code and reason. A created container with an exit code could not be started."""
    status, code = state["Status"], int(state.get("ExitCode") or 0)
    if status in ("running", "paused", "restarting"):
        return State.RUNNING, 0, ""
    if status == "created":
        return (State.EXITED, START_FAILED, "StartError") if code else (State.CREATED, 0, "")
    return State.EXITED, code, "OOMKilled" if state.get("OOMKilled") else ""


def read_figures(name: str, stats: Shown | None, started_at: float) -> ContainerFigures | None:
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
    return ContainerFigures(name, cpu, max(used - int(cache), 0), started_at, _details(stats, used))


def _details(stats: Shown, used: int) -> Details:
    """Detailed usage from the engine's statistics. It tries the field names of cgroup v2 first, then those of v1."""
    memory = (stats.get("memory_stats") or {}).get("stats") or {}
    held = (stats.get("cpu_stats") or {}).get("throttling_data") or {}
    blocks = (stats.get("blkio_stats") or {}).get("io_service_bytes_recursive") or ()
    moved = {way: sum(int(one["value"]) for one in blocks if one["op"].lower() == way) for way in ("read", "write")}
    return Details(
        memory_usage_bytes=used,
        rss_bytes=int(memory.get("anon", memory.get("rss", 0))),
        cache_bytes=int(memory.get("file", memory.get("cache", 0))),
        processes=int((stats.get("pids_stats") or {}).get("current") or 0),
        cpu_periods=int(held.get("periods") or 0),
        throttled_periods=int(held.get("throttled_periods") or 0),
        throttled_nanoseconds=int(held.get("throttled_time") or 0),
        read_bytes=moved["read"],
        written_bytes=moved["write"],
    )
