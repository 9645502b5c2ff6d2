"""The containers that runc or the kernel cannot start. The attempt ends at once, and the restart policy applies."""

from collections.abc import Iterator
from typing import NamedTuple

from orchestrator.apimachinery.bounded_cache import bounded_cache
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quantity import Quantity
from orchestrator.kubelet.pods.pod import Container, Pod
from orchestrator.kubelet.refusals.earlier_runs import REFUSED_ID_PREFIX
from orchestrator.kubelet.refusals.mounts import explain_mount_paths, explain_nested_mounts
from orchestrator.kubelet.runtime.runtime import UNUSABLE_MEMORY_BYTES, ContainerConfig, RunState, RuntimeContainer
from orchestrator.kubelet.volumes.volume_manager import VolumeManager

MAX_STRING_BYTES = 128 * 1024
"""Linux limits each argument and each ``NAME=value``, with its final NUL (``MAX_ARG_STRLEN``)."""
MAX_CPU_MILLIS = (2**44 - 1) // 100
"""The kernel takes a quota of up to 2^44 - 1 microseconds for each period of 100 ms."""
MAX_CACHED_VALUES = 1024


class StartError(NamedTuple):
    message: str
    reason: str = "StartError"
    exit_code: int = 128


async def find_start_error(
    pod: Pod, obj: Object, container: Container, config: ContainerConfig, volumes: VolumeManager
) -> StartError | None:
    """Why the container cannot start; None if its spec gives no reason. No message has the value of a variable."""
    if problem := _explain_limits(container, config) or explain_mount_paths(container) or _explain_process(config):
        return StartError(problem)
    sources = volumes.get_sources() if obj else None
    if sources is not None and (problem := await explain_nested_mounts(pod, obj["spec"], container, sources)):
        return StartError(problem)
    if container.working_dir and not container.working_dir.startswith("/"):
        return StartError(f"Cwd must be an absolute path, but workingDir is {container.working_dir!r}")
    # runc has reported a successful start when it makes the system call that fails for these strings.
    for subject, text in _iter_strings(config) if config.env or config.command or config.args else ():
        if "\0" in text:
            return StartError(f"invalid argument: {subject} contains a NUL character", "Error", 1)
        if len(text.encode()) >= MAX_STRING_BYTES:
            return StartError(f"argument list too long: {subject} has {MAX_STRING_BYTES} bytes or more", "Error", 1)
    return None


def build_refused_attempt(pod: Pod, config: ContainerConfig, error: StartError, now: float) -> RuntimeContainer:
    return RuntimeContainer(
        f"{REFUSED_ID_PREFIX}{pod.uid}.{config.name}.{config.attempt}",
        pod.uid,
        config.name,
        config.attempt,
        config.image,
        config.image_id,
        RunState.EXITED,
        created_at=now,
        started_at=now,
        finished_at=now,
        exit_code=error.exit_code,
        reason=error.reason,
        message=error.message,
    )


def _explain_limits(container: Container, config: ContainerConfig) -> str:
    limits = container.resources.limits or {} if container.resources else {}
    if "memory" in limits and 0 < config.memory_bytes <= UNUSABLE_MEMORY_BYTES:
        return f"container init was OOM-killed (memory limit too low?): {limits['memory']} is {config.memory_bytes} B"
    if "cpu" in limits and _parse_millis(str(limits["cpu"])) > MAX_CPU_MILLIS:
        return f"invalid argument: the CPU limit {limits['cpu']} exceeds the largest quota of the kernel"
    return ""


@bounded_cache(MAX_CACHED_VALUES)
def _parse_millis(quantity: str) -> int:
    return int(Quantity.parse(quantity).milli())


def _explain_process(config: ContainerConfig) -> str:
    if config.command and not config.command[0]:
        return 'exec: "": executable file not found in $PATH'
    name = next((name for name, value in config.env if "\0" in value), None) if config.env else None
    return "" if name is None else f'invalid environment variable "{name}": its value contains a NUL character'


def _iter_strings(config: ContainerConfig) -> Iterator[tuple[str, str]]:
    yield from (("an argument", argument) for argument in (*config.command, *config.args))
    yield from ((f"the variable {name}", f"{name}={value}") for name, value in dict(config.env).items())
