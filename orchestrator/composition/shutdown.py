"""Distinguishes a machine shutdown from other stops of the daemon, and lets the kubelets end their pods before it."""

from __future__ import annotations

import asyncio
import subprocess
from collections.abc import Sequence
from pathlib import Path

from actors import ActorError, Clock, Ref
from actors.many import ask_many
from orchestrator.composition.membership import node_names
from orchestrator.composition.node_settings import node_settings
from orchestrator.composition.stopping import ANSWER_SECONDS, POLL_SECONDS, Stopping
from orchestrator.daemon import shutdown_order
from orchestrator.daemon.config import ClusterConfig
from orchestrator.kubelet.messages import ShutDown

SYSTEMD = Path("/run/systemd/system")
"""Exists if systemd has booted the machine (sd_booted(3))."""
MAX_SILENCES = 4
"""The number of unanswered requests in a row after which the shutdown stops waiting for a kubelet.

A kubelet that is waiting for an unreachable API server misses three requests.
"""


async def is_shutdown(config: ClusterConfig) -> bool:
    """Whether the machine is shutting down, according to ``podium down --shutdown`` or systemd.

    systemd is asked only if a node has a shutdown grace period.
    """
    assert config.data_dir is not None
    if shutdown_order.take(config.data_dir):
        return True
    if not config.kubelet or not any(node_settings(config, name).shutdown for name in node_names(config)):
        return False
    return await asyncio.to_thread(lambda: SYSTEMD.is_dir() and system_state() == "stopping")


def system_state() -> str:
    """The output of ``systemctl is-system-running``; "" if the command cannot be run or times out."""
    command = ["systemctl", "is-system-running"]
    try:
        return subprocess.run(command, capture_output=True, text=True, timeout=ANSWER_SECONDS).stdout.strip()
    except (OSError, subprocess.TimeoutExpired):
        return ""


async def shut_down(kubelets: Sequence[Ref[ShutDown]], stopping: Stopping, clock: Clock) -> None:
    """Run the graceful node shutdown on all kubelets, and wait until it ends or ``stopping.seconds`` have passed."""
    began = clock.monotonic()
    total = silences = 0
    while True:
        answers = await ask_many(kubelets, ShutDown(), ANSWER_SECONDS)
        left = [title for answer in answers if not isinstance(answer, ActorError) for title in answer]
        silences = silences + 1 if any(isinstance(answer, ActorError) for answer in answers) else 0
        if not (left or 0 < silences < MAX_SILENCES) or clock.monotonic() - began >= stopping.seconds:
            return
        if left:
            total = max(total, len(left))
            stopping.say(f"{len(left)} of {total} pods still run, such as {left[0]}")
        await clock.sleep(POLL_SECONDS)
