"""The CPU and memory usage of simulated containers."""

from orchestrator.kubelet.runtime.behaviour import Behaviour
from orchestrator.kubelet.runtime.runtime import ContainerMetrics, RuntimeContainer
from orchestrator.kubelet.runtime.simulated_world import SimulatedWorld


def measure_container(
    world: SimulatedWorld, container: RuntimeContainer, behaviour: Behaviour, now: float
) -> ContainerMetrics:
    cpu, memory = _measure_cpu(world, container, behaviour, now), measure_memory(world, container, behaviour, now)
    return ContainerMetrics(container.name, int(cpu), int(memory), container.started_at)


def measure_memory(world: SimulatedWorld, container: RuntimeContainer, behaviour: Behaviour, now: float) -> float:
    if (stage := world.stages.get(container.id)) is not None:
        return stage.memory_bytes
    curve = behaviour.memory_curve
    return behaviour.memory_bytes if curve is None else curve(now - container.started_at, now)


def _measure_cpu(world: SimulatedWorld, container: RuntimeContainer, behaviour: Behaviour, now: float) -> float:
    """The CPU nanoseconds since the container's start."""
    last_read, used = world.used.get(container.id, (container.started_at, 0.0))
    if (stage := world.stages.get(container.id)) is not None:
        millis = stage.cpu_millis
    elif behaviour.cpu_curve is not None:
        middle = (last_read + now) / 2
        millis = behaviour.cpu_curve(middle - container.started_at, middle)
    else:
        return _compute_nanoseconds(now - container.started_at, behaviour.cpu_millis)
    used += _compute_nanoseconds(max(now - last_read, 0.0), millis)
    world.used[container.id] = (now, used)
    return used


def _compute_nanoseconds(seconds: float, millis: float) -> float:
    """The CPU time in nanoseconds of ``seconds`` with ``millis`` thousandths of a core. Microseconds and nanocores are
    rounded first, so that a constant usage is measured as the same rate each time."""
    return round(seconds, 6) * round(millis * 1e6)
