"""Stops the pods of the nodes of this process when the cluster stops, and removes their containers."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from actors import ActorError, Clock, Ref
from actors.log import Log
from actors.many import ask_many
from orchestrator.kubelet.messages import StopPods
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import Runtime, State

POLL_SECONDS = 0.1
ANSWER_SECONDS = 5.0
"""How long a kubelet may take to say which pods still run."""
KILL_SECONDS = 3.0
"""The extra time that kubelets get, after the deadline for stopping pods, to kill the remaining containers."""
SIGNAL_SECONDS = 3.0
"""Time between the stop signal and the kill for containers that no kubelet has stopped."""
MAX_REMOVALS = 8
"""The maximum number of pods removed concurrently. Docker is no faster with more."""

log = Log(name="orchestrator.nodes")


@dataclass
class Stopping:
    """How pods are stopped. ``seconds`` may be lowered while the stop is in progress."""

    seconds: float = 3.0
    """The maximum time that pods get to end."""
    say: Callable[[str], None] = lambda text: None
    """Called with progress messages, such as ``2 of 50 pods still run``."""


async def stop_pods(kubelets: Sequence[Ref[StopPods]], stopping: Stopping, clock: Clock) -> None:
    """Let the kubelets stop all pods side by side, with their hooks and grace periods."""
    began = clock.monotonic()
    total = 0
    while True:
        left = began + stopping.seconds - clock.monotonic()
        answers = await ask_many(kubelets, StopPods(seconds=max(left, 0.0)), ANSWER_SECONDS)
        # A kubelet that does not answer stops nothing. Its containers are stopped by ``remove_pods``.
        running = [title for answer in answers if not isinstance(answer, ActorError) for title in answer]
        total = max(total, len(running))
        if not running or left < -KILL_SECONDS:
            return
        stopping.say(f"{len(running)} of {total} pods still run, such as {running[0]}")
        await clock.sleep(POLL_SECONDS)


async def remove_pods(runtime: Runtime, stopping: Stopping) -> None:
    """Remove all pods of a runtime. Containers that no kubelet has stopped get a signal before they are killed."""
    try:
        await runtime.start(lambda uid: None)
        await _signal(runtime, min(stopping.seconds, SIGNAL_SECONDS))
        await _remove(runtime, stopping)
    except RuntimeFailure as failure:
        log.error("containers remain", reason=failure.message)
    finally:
        await runtime.close()


async def _signal(runtime: Runtime, seconds: float) -> None:
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(seconds):
            running = await _running(runtime)
            await asyncio.gather(*(runtime.stop_container(one) for one in running))
            while running:
                await asyncio.sleep(POLL_SECONDS)
                running = await _running(runtime)


async def _running(runtime: Runtime) -> list[str]:
    return [one.id for pod in await runtime.pods() for one in pod.containers if one.state is State.RUNNING]


async def _remove(runtime: Runtime, stopping: Stopping) -> None:
    pods = await runtime.pods()
    left = len(pods)
    places = asyncio.Semaphore(MAX_REMOVALS)

    async def remove(uid: str) -> None:
        nonlocal left
        async with places:
            try:
                await runtime.remove_pod(uid)
            except RuntimeFailure as failure:
                log.error("a pod remains", uid=uid, reason=failure.message)
                return
        left -= 1
        if left:
            stopping.say(f"{left} of {len(pods)} pods are still to be removed")

    async with asyncio.TaskGroup() as group:
        for pod in pods:
            group.create_task(remove(pod.uid))
