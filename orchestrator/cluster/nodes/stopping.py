"""Stops the pods of the nodes of this process when the cluster stops, records their end and removes them."""

import asyncio
import contextlib
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass

from actors import ActorError, Clock, Ref
from actors.log import Log
from actors.patterns.many import ask_many
from orchestrator.kubelet.messages import Describe, StopPods
from orchestrator.kubelet.pods.archive import ContainerArchive
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import RunState, Runtime, RuntimePod

POLL_SECONDS = 0.1
REPLY_SECONDS = 5.0
"""How long a kubelet may take to say which pods still run."""
KILL_SECONDS = 3.0
"""The extra time that kubelets get, after the deadline for stopping pods, to kill the remaining containers."""
SIGNAL_SECONDS = 3.0
"""Time between the stop signal and the kill for containers that no kubelet has stopped."""
REPORT_SECONDS = 5.0
"""How long a start or a stop waits for the kubelets to write the statuses of their pods. The API server may be
unreachable."""
REPORT_POLL_SECONDS = 0.02
MAX_REMOVALS = 8
"""The maximum number of pods removed concurrently. Docker is no faster with more."""

log = Log(name="orchestrator.nodes")


@dataclass
class PodStopOptions:
    """How pods are stopped. ``seconds`` may be lowered while the stop is in progress."""

    seconds: float = 3.0
    """The maximum time that pods get to end."""
    report_progress: Callable[[str], None] = lambda text: None
    """Called with progress messages, such as ``2 of 50 pods still run``."""


@dataclass
class RemovalProgress:
    """Counts the pods of all nodes whose removals run side by side."""

    report: Callable[[str], None] = lambda text: None
    total: int = 0
    removed: int = 0

    def record_removal(self) -> None:
        self.removed += 1
        if remaining := self.total - self.removed:
            self.report(f"{remaining} of {self.total} pods are still to be removed")


async def stop_pods(kubelets: Sequence[Ref[StopPods]], stopping: PodStopOptions, clock: Clock) -> None:
    """Let the kubelets stop all pods side by side, with their hooks and grace periods."""
    began = clock.monotonic()
    total = 0
    while True:
        remaining = began + stopping.seconds - clock.monotonic()
        replies = await ask_many(kubelets, StopPods(seconds=max(remaining, 0.0)), REPLY_SECONDS)
        # A kubelet that does not answer stops nothing. Its containers are stopped by ``remove_pods``.
        running = [title for reply in replies if not isinstance(reply, ActorError) for title in reply]
        total = max(total, len(running))
        if not running or remaining < -KILL_SECONDS:
            return
        stopping.report_progress(f"{len(running)} of {total} pods still run, such as {running[0]}")
        await clock.sleep(POLL_SECONDS)


async def wait_for_statuses(kubelets: Sequence[Ref[Describe]], clock: Clock) -> None:
    """Wait up to ``REPORT_SECONDS`` until the statuses in the API say what the kubelets have found of their pods."""
    deadline = clock.monotonic() + REPORT_SECONDS
    while (remaining := deadline - clock.monotonic()) > 0:
        replies = await ask_many(kubelets, Describe(), remaining)
        if all(isinstance(reply, ActorError) or reply.reported for reply in replies):
            return
        await clock.sleep(REPORT_POLL_SECONDS)


async def remove_pods_of_nodes(
    nodes: Iterable[tuple[Runtime, ContainerArchive | None]], stopping: PodStopOptions
) -> None:
    """Remove the pods of several nodes side by side, and report a single count for all nodes."""
    progress = RemovalProgress(stopping.report_progress)
    await asyncio.gather(*(remove_pods(runtime, stopping, archive, progress) for runtime, archive in nodes))


async def remove_pods(
    runtime: Runtime,
    stopping: PodStopOptions,
    archive: ContainerArchive | None = None,
    progress: RemovalProgress | None = None,
) -> None:
    """Remove all pods of a runtime, after saving their exits and logs in ``archive``.

    Containers that no kubelet has stopped get a signal before they are killed.
    """
    try:
        await runtime.start(lambda uid: None)
        await signal_containers(runtime, min(stopping.seconds, SIGNAL_SECONDS))
        await remove_all_pods(runtime, progress or RemovalProgress(stopping.report_progress), archive)
    except RuntimeFailure as failure:
        log.error("containers remain", reason=failure.message)
    finally:
        await runtime.close()


async def signal_containers(runtime: Runtime, seconds: float) -> None:
    """Send all containers their stop signal, and wait up to ``seconds`` for their exits."""
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(seconds):
            running = await _list_running_containers(runtime)
            await asyncio.gather(*(runtime.stop_container(container_id) for container_id in running))
            while running:
                await asyncio.sleep(POLL_SECONDS)
                running = await _list_running_containers(runtime)


async def _list_running_containers(runtime: Runtime) -> list[str]:
    return [
        container.id
        for pod in await runtime.pods()
        for container in pod.containers
        if container.state is RunState.RUNNING
    ]


async def remove_all_pods(runtime: Runtime, progress: RemovalProgress, archive: ContainerArchive | None) -> None:
    pods = await runtime.pods()
    progress.total += len(pods)
    limit = asyncio.Semaphore(MAX_REMOVALS)

    async def remove_pod(pod: RuntimePod) -> None:
        async with limit:
            try:
                await _archive_and_remove_pod(runtime, pod, archive)
            except RuntimeFailure as failure:
                log.error("a pod remains", uid=pod.uid, reason=failure.message)
                return
        progress.record_removal()

    async with asyncio.TaskGroup() as group:
        for pod in pods:
            group.create_task(remove_pod(pod))


async def _archive_and_remove_pod(runtime: Runtime, pod: RuntimePod, archive: ContainerArchive | None) -> None:
    try:
        if archive is not None:
            await archive.save_pod(runtime, pod)
    except OSError as failure:
        # The runtime then holds the only record of how the containers ended, so they stay, as after a power cut.
        log.error("a stopped pod remains, because its end was not recorded", uid=pod.uid, reason=str(failure))
        for container in pod.containers:
            if container.state is RunState.RUNNING:
                await runtime.kill_container(container.id)
        await runtime.stop_sandbox(pod.uid)
    else:
        await runtime.remove_pod(pod.uid)
