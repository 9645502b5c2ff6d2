"""The simulated runtime, whose containers follow configured behaviours. One process can hold thousands of nodes.

All nodes of a process share a ``SimulatedWorld`` with the behaviours, the addresses and one heap of timers. Each node's
``SimulatedRuntime`` holds only its pods. Operations never wait: what takes time happens by a timer and is reported
through ``notify``. Clock and random source are injected, so runs are reproducible.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Awaitable, Sequence
from math import inf
from sys import intern

import msgspec

from actors import Clock
from orchestrator.apimachinery.interned import interned_labels
from orchestrator.apimachinery.timestamps import rfc3339_micro
from orchestrator.client.node_images import Images
from orchestrator.kubelet.runtime.answering import Answered, HttpPort, Pages, page
from orchestrator.kubelet.runtime.behaviour import Behaviour, run_seconds
from orchestrator.kubelet.runtime.errors import ImageFailure, NoSuchContainer, RuntimeFailure, never_pulled
from orchestrator.kubelet.runtime.image_name import check_name
from orchestrator.kubelet.runtime.runtime import (
    FALLBACK_BYTES,
    FALLBACK_LINES,
    Container,
    ContainerConfig,
    ContainerFigures,
    ContainerSize,
    ExecResult,
    FindLogins,
    LogOptions,
    Machine,
    Notify,
    PodFigures,
    Role,
    RuntimePod,
    Sandbox,
    SandboxConfig,
    Session,
    State,
)
from orchestrator.kubelet.runtime.simulated_world import DEFAULT_MACHINE as DEFAULT_MACHINE
from orchestrator.kubelet.runtime.simulated_world import SimulatedWorld as SimulatedWorld
from orchestrator.kubelet.runtime.stage import ErrorLine, Stage
from orchestrator.kubelet.support import Support

KILLED = 137
SIGKILL = 9
FOLLOW_SECONDS = 1.0
"""Polling interval for new lines of a followed log."""
OK, BAD = 200, 400
"""An HTTP probe succeeds for status codes from ``OK`` up to but not including ``BAD``."""
LISTING_SECONDS = 1.0
"""A kubelet lists containers at this interval, so it sees a shorter run only after its end: never running or ready."""
MEMORY_SECONDS = 5.0
"""Interval at which a changing memory usage is compared with the limit."""
CRASHED = 1
"""Exit code of a container whose coroutine raised an exception."""

replace = msgspec.structs.replace


def _ignore(uid: str) -> None:
    return None


class SimulatedRuntime:
    """The runtime of one node. It outlives the kubelet's actor, so a restarted kubelet finds its pods again."""

    starts: asyncio.Semaphore | None = None
    problem: str = ""

    __slots__ = (
        "_clock",
        "_labels",
        "_machine",
        "_notify",
        "_plays",
        "_pods",
        "_stages",
        "_turn",
        "_used",
        "_world",
        "does_io",
        "name",
        "range",
    )

    support = Support(served=("",))
    """All pod fields count as supported, because no real program depends on them."""

    def __init__(self, world: SimulatedWorld, machine: Machine = DEFAULT_MACHINE, clock: Clock | None = None) -> None:
        self._clock = clock or world.clock
        self.name = "simulated"
        self.does_io = False
        self._world = world
        self._machine = machine
        self._pods: dict[str, RuntimePod] = {}
        self.range = world.next_range() if world.dual_stack else None
        """The address range of the node's pods. None if all nodes share one range."""
        self._turn = 0
        self._notify: Notify = _ignore
        self._labels, self._stages, self._plays, self._used = world.labels, world.stages, world.playing, world.used

    async def start(self, notify: Notify) -> None:
        self._notify = notify
        self._world.runtimes[self] = None

    async def close(self) -> None:
        self._notify = _ignore
        self._world.runtimes.pop(self, None)

    def look(self) -> None:
        """Report every pod as changed."""
        for uid in self._pods:
            self._notify(uid)

    async def machine(self) -> Machine:
        return self._machine

    async def pods(self) -> list[RuntimePod]:
        return list(self._pods.values())

    def held(self) -> list[RuntimePod]:
        """The same as ``pods``, for callers that cannot await."""
        return list(self._pods.values())

    async def observe(self, uid: str) -> RuntimePod | None:
        return self._pods.get(uid)

    def power_off(self) -> None:
        """Simulate a power cut: all containers are killed and all sandboxes lose their network."""
        for pod in list(self._pods.values()):
            for container in pod.containers:
                self._end(container.id, KILLED, tell=False, signal=SIGKILL)
            held = self._pods[pod.uid]
            if held.sandbox is not None:
                self._pods[pod.uid] = replace(held, sandbox=replace(held.sandbox, ready=False))

    async def create_sandbox(self, config: SandboxConfig) -> Sandbox:
        uid = intern(config.pod_uid)
        held = self._pods.get(uid)
        if held is not None and held.sandbox is not None and held.sandbox.ready:
            raise RuntimeFailure("SandboxExists", f"pod {uid} has the sandbox {held.sandbox.id} already")
        ip = "" if config.host_network else self._world.address() if self.range is None else self._free_address()
        sandbox = Sandbox(f"{uid}.{config.attempt}", uid, config.attempt, True, ip, self._clock.time())
        if self.range is not None and ip:
            sandbox = replace(sandbox, ipv6=self._world.ipv6_of(ip))
        containers = () if held is None else held.containers
        self._pods[uid] = RuntimePod(uid, intern(config.namespace), intern(config.name), sandbox, containers)
        if config.labels:
            self._labels[uid] = interned_labels(config.labels)
        return sandbox

    def _free_address(self) -> str:
        """An unused address of the node's range, skipping the network, gateway and broadcast addresses."""
        assert self.range is not None
        used = {pod.sandbox.ip for pod in self._pods.values() if pod.sandbox is not None and pod.sandbox.ready}
        size = self.range.num_addresses - 3
        for _ in range(size):
            address = str(self.range[2 + self._turn])
            self._turn = (self._turn + 1) % size
            if address not in used:
                return intern(address)
        raise RuntimeFailure("NetworkNotReady", f"every address of {self.range} is in use")

    async def stop_sandbox(self, pod_uid: str) -> None:
        held = self._pods.get(pod_uid)
        if held is not None and held.sandbox is not None:
            self._pods[pod_uid] = replace(held, sandbox=replace(held.sandbox, ready=False))

    async def remove_pod(self, pod_uid: str) -> None:
        held = self._pods.pop(pod_uid, None)
        for one in held.containers if held is not None else ():
            self._stages.pop(one.id, None)
            self._world.roles.pop(one.id, None)
            self._world.memory_limits.pop(one.id, None)
            self._world.from_logs.discard(one.id)
            self._used.pop(one.id, None)
            if one.id in self._plays:
                self._plays.pop(one.id).cancel()
        self._labels.pop(pod_uid, None)

    async def ensure_image(self, image: str, policy: str, logins: FindLogins | None = None) -> str:
        check_name(image)
        behaviour = self._world.behaviours.of(image, {})
        if behaviour.pull_error and policy == "Never":
            raise never_pulled(image)
        if behaviour.pull_error:
            raise _not_pulled(image, behaviour)
        return f"simulated://{image}"

    def explain_images(self) -> Images:
        return Images(note="simulated containers run no program, so every image name works", needed=False)

    async def create_container(self, pod_uid: str, config: ContainerConfig) -> str:
        pod = self._pods.get(pod_uid)
        if pod is None or pod.sandbox is None or not pod.sandbox.ready:
            raise RuntimeFailure("SandboxNotReady", f"pod {pod_uid} has no ready sandbox")
        container_id = f"{pod_uid}.{config.name}.{config.attempt}"
        if pod.containers and self._find(container_id) is not None:
            raise RuntimeFailure("ContainerExists", f"container {container_id} was created before")
        container = Container(
            container_id,
            pod_uid,
            intern(config.name),
            config.attempt,
            intern(config.image),
            intern(config.image_id),
            State.CREATED,
            self._clock.time(),
        )
        behaviour = self._behaviour(container)
        # A rule for the pod's labels can let the pull fail. ``ensure_image`` could not apply it, because it does not
        # know the pod.
        if behaviour.pull_error:
            raise _not_pulled(config.image, behaviour)
        self._pods[pod_uid] = replace(pod, containers=(*pod.containers, container))
        if config.role is not Role.MAIN:
            self._world.roles[container_id] = config.role
        if config.termination_message_policy != "File":
            self._world.from_logs.add(container_id)
        if config.memory_bytes:
            self._world.memory_limits[container_id] = config.memory_bytes
        if behaviour.play is not None:
            words = (*config.command, *config.args)
            stage = Stage(self._clock, f"{pod.namespace}/{pod.name}", config.name, config.image, words)
            stage.env = dict(config.env)
            self._stages[container_id] = stage
        return container_id

    async def start_container(self, container_id: str) -> None:
        container = self._container(container_id)
        behaviour = self._behaviour(container)
        delay = behaviour.start_seconds
        if behaviour.jitter_seconds:
            delay += self._world.random.random() * behaviour.jitter_seconds
        if delay > 0:
            self._put(replace(container, starting=True))
            self._world.after(delay, lambda: self._begin(container_id, behaviour, tell=True))
        else:
            self._begin(container_id, behaviour, tell=False)

    def _begin(self, container_id: str, behaviour: Behaviour, *, tell: bool) -> None:
        container = self._find(container_id)
        if container is None or container.state is not State.CREATED:
            return
        seconds = run_seconds(behaviour, self._world.roles.pop(container_id, Role.MAIN))
        state = State.CREATED if seconds is not None and seconds < LISTING_SECONDS else State.RUNNING
        self._put(replace(container, state=state, starting=True, started_at=self._clock.time()))
        if behaviour.play is not None and container_id in self._stages:
            running = self._played(container_id, behaviour.play(self._stages[container_id]))
            self._plays[container_id] = self._world.play(running, container_id)
        if self._may_exceed(container_id, behaviour):
            self._world.after(LISTING_SECONDS, lambda: self._check_memory(container_id))
        if seconds is not None:
            code = behaviour.exit_code
            self._world.after(seconds, lambda: self._end(container_id, code, tell=True))
        if tell:
            self._notify(container.pod_uid)

    def _may_exceed(self, container_id: str, behaviour: Behaviour) -> bool:
        """Whether the container has a memory limit and may use more."""
        limit = self._world.memory_limits.get(container_id)
        changes = container_id in self._stages or behaviour.memory_curve is not None
        return limit is not None and (changes or behaviour.memory_bytes > limit)

    def _check_memory(self, container_id: str) -> None:
        """Kill the container if it uses more memory than its limit. A constant usage is checked once."""
        container, limit = self._find(container_id), self._world.memory_limits.get(container_id)
        if container is None or limit is None or container.state is State.EXITED:
            return
        behaviour, stage, now = self._behaviour(container), self._stages.get(container_id), self._clock.time()
        if self._memory(behaviour, stage, now - container.started_at, now) > limit:
            self._put(replace(container, reason="OOMKilled"))
            self._end(container_id, KILLED, tell=True, signal=SIGKILL)
        elif stage is not None or behaviour.memory_curve is not None:
            self._world.after(MEMORY_SECONDS, lambda: self._check_memory(container_id))

    @staticmethod
    def _memory(behaviour: Behaviour, stage: Stage | None, age: float, now: float) -> float:
        if stage is not None:
            return stage.memory_bytes
        return behaviour.memory_bytes if behaviour.memory_curve is None else behaviour.memory_curve(age, now)

    async def _played(self, container_id: str, play: Awaitable[int | None]) -> None:
        """Run the coroutine of a container. When it returns, the container has exited."""
        try:
            code = await play or 0
        except Exception as failure:
            self._stages[container_id].log(f"{type(failure).__name__}: {failure}", stderr=True)
            code = CRASHED
        self._end(container_id, code, tell=True)

    def _end(self, container_id: str, code: int, *, tell: bool, signal: int = 0) -> None:
        container = self._find(container_id)
        if container is None or container.state is State.EXITED:
            return
        now, message = self._clock.time(), self._message(container, code)
        self._put(
            replace(container, state=State.EXITED, finished_at=now, exit_code=code, signal=signal, message=message)
        )
        play = self._plays.pop(container_id, None)
        if play is not None and play is not asyncio.current_task():
            play.cancel()
        if tell:
            self._notify(container.pod_uid)

    def _message(self, container: Container, code: int) -> str:
        """The termination message of a container that ends with ``code``."""
        stage = self._stages.get(container.id)
        message = (self._behaviour(container) if stage is None else stage).termination_message
        if message or not code or container.id not in self._world.from_logs:
            return message
        text = _text(self._lines(container)[-FALLBACK_LINES:], timestamps=False)
        return text[-FALLBACK_BYTES:].decode(errors="replace")

    async def stop_container(self, container_id: str) -> None:
        container = self._find(container_id)
        if container is None:
            return
        if container_id in self._plays:
            self._stages[container_id].stopping.set()
            return
        behaviour = self._behaviour(container)
        if behaviour.stop_seconds > 0:
            code = behaviour.stop_exit_code
            self._world.after(behaviour.stop_seconds, lambda: self._end(container_id, code, tell=True))
        else:
            self._end(container_id, behaviour.stop_exit_code, tell=False)

    async def kill_container(self, container_id: str) -> None:
        self._end(container_id, KILLED, tell=False, signal=SIGKILL)

    async def resize_container(self, container_id: str, size: ContainerSize) -> None:
        if self._find(container_id) is None:
            raise NoSuchContainer(container_id)
        if size.memory_bytes:
            self._world.memory_limits[container_id] = size.memory_bytes
            self._world.after(LISTING_SECONDS, lambda: self._check_memory(container_id))

    async def resize_pod(self, pod_uid: str, size: ContainerSize) -> None:
        """Do nothing: pod-level limits are not simulated."""

    async def remove_container(self, container_id: str) -> None:
        pod = self._pods.get(container_id.split(".", 1)[0])
        if pod is not None:
            kept = tuple(one for one in pod.containers if one.id != container_id)
            self._pods[pod.uid] = replace(pod, containers=kept)
        self._stages.pop(container_id, None)
        self._used.pop(container_id, None)
        self._world.roles.pop(container_id, None)
        self._world.memory_limits.pop(container_id, None)
        self._world.from_logs.discard(container_id)

    async def exec(self, container_id: str, command: list[str], timeout: float) -> ExecResult:
        code, output = self._command(container_id, command)
        return ExecResult(code, output.encode())

    def _command(self, container_id: str, command: list[str]) -> tuple[int, str]:
        container, stage = self._container(container_id), self._stages.get(container_id)
        commands = stage.commands if stage is not None else self._behaviour(container).commands
        return commands(command) if commands is not None else (0, "")

    async def open_exec(self, container_id: str, command: list[str], *, tty: bool, stdin: bool) -> Session:
        return Answered(*self._command(container_id, command))

    async def attach(self, container_id: str, *, stdin: bool) -> Session:
        raise RuntimeFailure("NotSupported", "a simulated container has no streams to attach to")

    def pages(self, container_id: str) -> Pages:
        """The container's current HTTP responses by path. Empty if it does not run."""
        container, stage = self._find(container_id), self._stages.get(container_id)
        if container is None or container.state is not State.RUNNING:
            return {}
        return stage.http if stage is not None else self._behaviour(container).http

    def open_port(self, pod_uid: str, port: int) -> HttpPort:
        """Open an HTTP connection to the first container of the pod that serves HTTP. Raises ``OSError``."""
        pod = self._pods.get(pod_uid)
        found = next((one.id for one in (pod.containers if pod is not None else ()) if self.pages(one.id)), None)
        if found is not None:
            return HttpPort(lambda: self.pages(found))
        raise ConnectionRefusedError(f"nothing listens on port {port}")

    async def logs(self, container_id: str, options: LogOptions) -> AsyncIterator[bytes]:
        left = options.limit_bytes
        found = self._lines(self._container(container_id))
        lines = [line for line in found if line[0] >= options.since]
        if options.tail_lines is not None:
            lines = lines[max(len(lines) - options.tail_lines, 0) :]
        told = found[-1] if found else (0.0, "")
        while True:
            text = _text([one for one in lines if _is_of(options.stream, one[1])], options.timestamps)
            if text:
                yield text if left is None else text[:left]
                left = None if left is None else left - len(text)
            container = self._find(container_id)
            over = container is None or container.state is State.EXITED or (left is not None and left <= 0)
            if over or container is None or not options.follow:
                return
            await self._clock.sleep(FOLLOW_SECONDS)
            found = self._lines(container)
            lines = [line for line in found if line[0] > told[0]]
            told = found[-1] if found else told

    def _lines(self, container: Container) -> list[tuple[float, str]]:
        """The log lines written so far, with their times."""
        stage = self._stages.get(container.id)
        if stage is not None:
            return list(stage.lines)
        if not container.started_at:
            return []
        behaviour, began = self._behaviour(container), container.started_at
        end = container.finished_at or self._clock.time()
        timed = [(began + age, line) for age, line in behaviour.timed_lines if began + age <= end]
        first = (*behaviour.log_lines, *map(ErrorLine, behaviour.error_lines))
        return [*((began, line) for line in first), *timed]

    async def figures(self) -> list[PodFigures]:
        running = [
            (pod.uid, [one for one in pod.containers if one.state is State.RUNNING]) for pod in self._pods.values()
        ]
        return [PodFigures(uid, tuple(map(self._figures, containers))) for uid, containers in running if containers]

    def _figures(self, container: Container) -> ContainerFigures:
        used, memory = self._usage(container)
        return ContainerFigures(container.name, int(used), int(memory), container.started_at)

    def _usage(self, container: Container) -> tuple[float, float]:
        """CPU nanoseconds since the start, and current memory in bytes."""
        behaviour, stage, now = self._behaviour(container), self._stages.get(container.id), self._clock.time()
        began = container.started_at
        if stage is None and behaviour.cpu_curve is None:
            return _burnt(now - began, behaviour.cpu_millis), self._memory(behaviour, stage, now - began, now)
        seen, used = self._used.get(container.id, (began, 0.0))
        middle = (seen + now) / 2
        if stage is not None:
            millis = stage.cpu_millis
        else:
            assert behaviour.cpu_curve is not None, "the other case is above"
            millis = behaviour.cpu_curve(middle - began, middle)
        used += _burnt(max(now - seen, 0.0), millis)
        self._used[container.id] = (now, used)
        return used, self._memory(behaviour, stage, now - began, now)

    def healthy(self, container_id: str, *, readiness: bool, path: str = "") -> bool:
        """Whether a probe succeeds now. ``path`` is that of an HTTP probe."""
        container = self._find(container_id)
        if container is None or container.state is not State.RUNNING:
            return False
        pages = self.pages(container_id)
        if path and pages and not OK <= page(pages, path)[0] < BAD:
            return False
        stage = self._stages.get(container_id)
        if stage is not None:
            return stage.ready if readiness else stage.healthy
        behaviour = self._behaviour(container)
        age = self._clock.time() - container.started_at
        if readiness:
            return behaviour.ready and age >= behaviour.ready_after_seconds and not _down(behaviour, age)
        return behaviour.healthy_seconds is None or age < behaviour.healthy_seconds

    def holds(self, container_id: str, *, readiness: bool) -> float:
        """Unix time until which a healthy container stays healthy if nothing intervenes; 0.0 if unknown."""
        container = self._find(container_id)
        if container is None or container_id in self._stages:
            return 0.0
        behaviour, age = self._behaviour(container), self._clock.time() - container.started_at
        if not readiness:
            return container.started_at + (inf if behaviour.healthy_seconds is None else behaviour.healthy_seconds)
        if behaviour.flapping is None:
            return inf
        good, bad = behaviour.flapping
        return self._clock.time() + good - (age - behaviour.ready_after_seconds) % (good + bad)

    def _behaviour(self, container: Container) -> Behaviour:
        return self._world.behaviours.of(container.image, self._labels.get(container.pod_uid, {}))

    def _find(self, container_id: str) -> Container | None:
        pod = self._pods.get(container_id.split(".", 1)[0])
        if pod is None:
            return None
        for one in pod.containers:
            if one.id == container_id:
                return one
        return None

    def _container(self, container_id: str) -> Container:
        found = self._find(container_id)
        if found is None:
            raise NoSuchContainer(container_id)
        return found

    def _put(self, container: Container) -> None:
        pod = self._pods[container.pod_uid]
        kept = tuple(container if one.id == container.id else one for one in pod.containers)
        self._pods[pod.uid] = replace(pod, containers=kept)


def _is_of(stream: str, line: str) -> bool:
    return stream == "All" or (stream == "Stderr") is isinstance(line, ErrorLine)


def _not_pulled(image: str, behaviour: Behaviour) -> ImageFailure:
    return ImageFailure("ErrImagePull", f'failed to pull image "{image}": {behaviour.pull_error}')


def _burnt(seconds: float, millis: float) -> float:
    """The CPU time in nanoseconds of ``seconds`` with ``millis`` thousandths of a core. Microseconds and nanocores are
    rounded first, so that a constant usage is measured as the same rate each time."""
    return round(seconds, 6) * round(millis * 1e6)


def _down(behaviour: Behaviour, age: float) -> bool:
    """Whether a flapping container is in its unready phase at this age."""
    if behaviour.flapping is None:
        return False
    good, bad = behaviour.flapping
    return (age - behaviour.ready_after_seconds) % (good + bad) >= good


def _text(lines: Sequence[tuple[float, str]], timestamps: bool) -> bytes:
    return "".join(f"{rfc3339_micro(at)} {line}\n" if timestamps else f"{line}\n" for at, line in lines).encode()
