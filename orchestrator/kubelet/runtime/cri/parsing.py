"""Translates the runtime's descriptions of sandboxes and containers. Pure."""

import json
from collections.abc import Mapping

from orchestrator.client.nodes.usage import CgroupStats
from orchestrator.kubelet.runtime.cri import api_pb2 as api
from orchestrator.kubelet.runtime.cri.specification import (
    CONTAINER_LABEL,
    IMAGE_ID,
    IMAGE_NAME,
    POD_UID,
    RECURSIVE_MOUNTS,
)
from orchestrator.kubelet.runtime.runtime import ContainerMetrics, RunState, RuntimeContainer, RuntimeHandler, Sandbox

NANOSECONDS = 1_000_000_000
SIGNAL_EXIT_BASE = 128
REPORTED_REASONS = ("OOMKilled", "StartError", "ContainerStatusUnknown")
"""The runtime's reasons that a pod's status shows. The kubelet derives all others from the exit code."""
STATES = {api.CREATED: RunState.CREATED, api.RUNNING: RunState.RUNNING}


def sandbox_addresses(network: api.SandboxStatus.Network) -> tuple[str, str]:
    """A sandbox's two addresses, IPv4 first whatever the runtime's order. The second is "" if there is only one."""
    addresses = [network.ip, *(additional.ip for additional in network.additional_ips)]
    first = next((ip for ip in addresses if "." in ip), addresses[0])
    return first, next((ip for ip in addresses if ":" in ip and ip != first), "")


def parse_sandbox(sandbox: api.Sandbox, ip: str, ipv6: str = "") -> Sandbox:
    return Sandbox(
        sandbox.id,
        sandbox.labels[POD_UID],
        sandbox.metadata.attempt,
        sandbox.state == api.READY,
        ip,
        sandbox.created_at / NANOSECONDS,
        ipv6,
    )


def parse_container(status: api.ContainerStatus, message: str) -> RuntimeContainer:
    """Translate the status of a container. ``message`` is the termination message, if there is one."""
    state = STATES.get(status.state, RunState.EXITED)
    ended = state is RunState.EXITED
    created = status.created_at / NANOSECONDS
    reason = status.reason if ended and status.reason in REPORTED_REASONS else ""
    return RuntimeContainer(
        status.id,
        status.labels[POD_UID],
        status.labels[CONTAINER_LABEL],
        status.metadata.attempt,
        status.annotations[IMAGE_NAME],
        status.annotations.get(IMAGE_ID) or status.image_ref,
        state,
        created,
        status.started_at / NANOSECONDS or (created if ended else 0.0),
        (status.finished_at / NANOSECONDS or created) if ended else 0.0,
        status.exit_code if ended else 0,
        status.exit_code - SIGNAL_EXIT_BASE if ended and status.exit_code in (137, 143) else 0,
        reason,
        status.message if reason == "StartError" else message,
        repo_digest=status.image_ref if "@" in status.image_ref else "",
        has_recursive_mounts=RECURSIVE_MOUNTS in status.annotations,
    )


def parse_stats(stats: api.Stats, started_at: float) -> ContainerMetrics:
    return ContainerMetrics(
        stats.attributes.metadata.name,
        stats.cpu.usage_core_nano_seconds.value,
        stats.memory.working_set_bytes.value,
        started_at,
        CgroupStats(memory_usage_bytes=stats.memory.usage_bytes.value, rss_bytes=stats.memory.rss_bytes.value),
    )


def parse_pid(info: Mapping[str, str]) -> int:
    """The process id in the verbose part of a status; 0 if it has none."""
    try:
        return int(json.loads(info["info"])["pid"])
    except KeyError, TypeError, ValueError:
        return 0


def parse_handlers(status: api.Status) -> dict[str, RuntimeHandler]:
    return {
        each.name: RuntimeHandler(each.name, each.features.recursive_read_only_mounts, each.features.user_namespaces)
        for each in sorted(status.runtime_handlers, key=lambda handler: handler.name)
    }
