"""Distinguishes a machine shutdown from other stops of the daemon, and lets the kubelets end their pods before it."""

import asyncio
import subprocess
from collections.abc import Sequence
from pathlib import Path

from actors import ActorError, Clock, Ref
from actors.patterns.many import ask_many
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.host import shutdown_request
from orchestrator.cluster.membership import list_node_names
from orchestrator.cluster.nodes.node_settings import load_node_settings
from orchestrator.cluster.nodes.stopping import POLL_SECONDS, REPLY_SECONDS, PodStopOptions
from orchestrator.kubelet.messages import ShutDown

SYSTEMD = Path("/run/systemd/system")
"""Exists if systemd has booted the machine (sd_booted(3))."""
MAX_MISSED_REPLIES = 4
"""The number of unanswered requests in a row after which the shutdown stops waiting for a kubelet.

A kubelet that is waiting for an unreachable API server misses three requests.
"""


async def is_machine_shutting_down(config: ClusterConfig) -> bool:
    """Whether the machine is shutting down, according to ``podium down --shutdown`` or systemd.

    systemd is asked only if a node has a shutdown grace period.
    """
    assert config.data_dir is not None
    if shutdown_request.consume_shutdown_request(config.data_dir):
        return True
    if not config.kubelet or not any(load_node_settings(config, name).shutdown for name in list_node_names(config)):
        return False
    return await asyncio.to_thread(lambda: SYSTEMD.is_dir() and read_systemd_state() == "stopping")


def read_systemd_state() -> str:
    """The output of ``systemctl is-system-running``; "" if the command cannot be run or times out."""
    command = ["systemctl", "is-system-running"]
    try:
        return subprocess.run(command, capture_output=True, text=True, timeout=REPLY_SECONDS).stdout.strip()
    except OSError, subprocess.TimeoutExpired:
        return ""


async def shut_down_nodes(kubelets: Sequence[Ref[ShutDown]], stopping: PodStopOptions, clock: Clock) -> None:
    """Run the graceful node shutdown on all kubelets, and wait until it ends or ``stopping.seconds`` have passed."""
    began = clock.monotonic()
    total = missed_replies = 0
    while True:
        replies = await ask_many(kubelets, ShutDown(), REPLY_SECONDS)
        running = [title for reply in replies if not isinstance(reply, ActorError) for title in reply]
        missed_replies = missed_replies + 1 if any(isinstance(reply, ActorError) for reply in replies) else 0
        if not (running or 0 < missed_replies < MAX_MISSED_REPLIES) or clock.monotonic() - began >= stopping.seconds:
            return
        if running:
            total = max(total, len(running))
            stopping.report_progress(f"{len(running)} of {total} pods still run, such as {running[0]}")
        await clock.sleep(POLL_SECONDS)
