"""The simulated runtime, whose containers follow configured behaviours. One process can hold thousands of nodes.

All nodes of a process share a ``SimulatedWorld`` with the behaviours, the addresses and one heap of timers. Each node's
``SimulatedRuntime`` holds only its pods. Operations never wait: what takes time happens by a timer and is reported
through ``notify``. Clock and random source are injected, so runs are reproducible.
"""

import asyncio
import shlex
from collections.abc import AsyncIterator, Callable, Sequence
from functools import partial
from math import inf
from sys import intern

import msgspec

from actors import Clock
from orchestrator.apimachinery.interned import intern_labels
from orchestrator.client.nodes.images import NodeImageList
from orchestrator.kubelet.runtime.behaviour import (
    DEFAULT,
    JOB_LABEL,
    Behaviour,
    Rule,
    choose_stop_exit_code,
    compute_run_seconds,
    describes_ending,
    prepare_stage,
    stages_failed_stop,
    stages_failure,
    stages_http_errors,
)
from orchestrator.kubelet.runtime.errors import NoSuchContainer, RuntimeFailure
from orchestrator.kubelet.runtime.image_name import validate_image_name
from orchestrator.kubelet.runtime.notices import Cause
from orchestrator.kubelet.runtime.runtime import (
    ContainerConfig,
    ContainerMetrics,
    ContainerRole,
    ContainerSize,
    ExecResult,
    FindLogins,
    LogOptions,
    MachineInfo,
    Notify,
    PodMetrics,
    RunState,
    RuntimeContainer,
    RuntimePod,
    Sandbox,
    SandboxConfig,
    Session,
)
from orchestrator.kubelet.runtime.simulated_commands import Commands, explain_missing_answer
from orchestrator.kubelet.runtime.simulated_log import AttachedSession, SimulatedLog
from orchestrator.kubelet.runtime.simulated_responses import (
    FinishedSession,
    HttpResponses,
    SimulatedHttpConnection,
    find_page,
)
from orchestrator.kubelet.runtime.simulated_usage import measure_container, measure_memory
from orchestrator.kubelet.runtime.simulated_world import (
    DEFAULT_MACHINE,
    KILLED_EXIT_CODE,
    SimulatedWorld,
    format_container_id,
)
from orchestrator.kubelet.runtime.stage import Stage
from orchestrator.kubelet.support import RuntimeSupport

SIGKILL = 9
MIN_OK_STATUS, MIN_ERROR_STATUS = 200, 400
"""An HTTP probe succeeds for status codes from ``MIN_OK_STATUS`` up to but not including ``MIN_ERROR_STATUS``."""
LISTING_SECONDS = 1.0
"""A kubelet lists containers at this interval, so it sees a shorter run only after its end: never running or ready."""
MEMORY_SECONDS = 1.0
"""Interval at which a ``memory_curve`` is compared with the limit."""
UNKNOWN_EXIT_CODE = 255
"""Exit code of a container whose end nobody has observed."""
CRASHED_EXIT_CODE = 1
"""Exit code of a container whose coroutine raised an exception."""

ContainerPorts = dict[str, Sequence[int] | None]
"""The ports of each running container of a pod, by the container's ID."""

replace = msgspec.structs.replace


def _ignore_change(uid: str) -> None:
    return None


class SimulatedRuntime:
    """The runtime of one node. It outlives the kubelet's actor, so a restarted kubelet finds its pods again."""

    starts: asyncio.Semaphore | None = None
    problem: str = ""

    __slots__ = (
        "_clock",
        "_has_lost_power",
        "_labels",
        "_machine",
        "_next_address_index",
        "_notify",
        "_plays",
        "_pods",
        "_stages",
        "_world",
        "does_io",
        "name",
        "range",
    )

    support = RuntimeSupport(supported=("",))
    """All pod fields count as supported, because no real program depends on them."""

    def __init__(
        self, world: SimulatedWorld, machine: MachineInfo = DEFAULT_MACHINE, clock: Clock | None = None
    ) -> None:
        self._clock = clock or world.clock
        self.name = "simulated"
        self.does_io = False
        self._world = world
        self._machine = machine
        self._pods: dict[str, RuntimePod] = {}
        self.range = world.allocate_pod_range() if world.dual_stack else None
        """The address range of the node's pods. None if all nodes share one range."""
        self._next_address_index = 0
        self._has_lost_power = False
        self._notify: Notify = _ignore_change
        self._labels, self._stages, self._plays = world.labels, world.stages, world.playing

    async def start(self, notify: Notify) -> None:
        self._notify = notify
        self._world.runtimes[self] = None

    async def close(self) -> None:
        self._notify = _ignore_change
        self._world.runtimes.pop(self, None)

    def notify_all_pods(self) -> None:
        """Report every pod as changed."""
        for uid in self._pods:
            self._notify(uid)

    def match_rules(self) -> None:
        """Report the rules that match the containers that have not ended."""
        for pod in self._pods.values():
            for container in pod.containers:
                if container.state is not RunState.EXITED:
                    self._report_command_rules(container)
                    for rules in (self._world.behaviours, self._world.behaviours.after_pull):
                        self._report_match(
                            rules.find_rule(container.image, self._labels.get(pod.uid, {})), container.id
                        )

    def _report_command_rules(self, container: RuntimeContainer) -> None:
        for rule in self._world.behaviours.list_command_rules(container.image, self._labels.get(container.pod_uid, {})):
            self._world.behaviours.on_use(rule)

    def _report_match(self, rule: Rule, container_id: str) -> None:
        if stages_failure(rule.behaviour, self._world.memory_limits.get(container_id, inf)):
            self._world.behaviours.on_match(rule)
        else:
            self._world.behaviours.on_use(rule)

    def _bind_failure_report(self, container: RuntimeContainer) -> Callable[[], None]:
        """A function that counts the container's present rule as used, even after other rules have replaced it."""
        rules = self._world.behaviours
        rule = rules.after_pull.find_rule(container.image, self._labels.get(container.pod_uid, {}))
        return partial(rules.on_use, rule)

    def _report_http_request(self, container: RuntimeContainer) -> None:
        if stages_http_errors(self._behaviour_for(container)):
            self._bind_failure_report(container)()

    async def machine(self) -> MachineInfo:
        return self._machine

    async def pods(self) -> list[RuntimePod]:
        return list(self._pods.values())

    def pods_nowait(self) -> list[RuntimePod]:
        """The same as ``pods``, for callers that cannot await."""
        return list(self._pods.values())

    async def observe(self, uid: str) -> RuntimePod | None:
        return self._pods.get(uid)

    def power_off(self) -> None:
        """Simulate a power cut: all containers end as containerd reports it, and all sandboxes lose their network."""
        self._has_lost_power = True
        for pod in list(self._pods.values()):
            for container in pod.containers:
                if container.state is not RunState.EXITED:
                    self._replace_container(replace(container, reason="Unknown"))
                    self._exit_container(container.id, UNKNOWN_EXIT_CODE, notify=False)
            current = self._pods[pod.uid]
            if current.sandbox is not None:
                self._pods[pod.uid] = replace(current, sandbox=replace(current.sandbox, ready=False))

    def claim_survivor(self, pod_uid: str) -> bool:
        if pod_uid not in self._world.survivors:
            return False
        self._world.survivors.remove(pod_uid)
        return not self._has_lost_power and pod_uid not in self._pods

    def resume_pod(self, pod: RuntimePod, labels: dict[str, str], configs: Sequence[ContainerConfig]) -> None:
        """Each container goes on at its present age, by the current rules. One that had not begun to run starts."""
        self._pods[pod.uid] = pod
        if labels:
            self._labels[pod.uid] = intern_labels(labels)
        for container, config in zip(pod.containers, configs, strict=True):
            rule = self._world.behaviours.after_pull.find_rule(container.image, labels)
            self._register_container(container, config, rule)
            if container.state is RunState.CREATED:
                self._start_container(container)
            elif container.state is RunState.RUNNING:
                if rule.behaviour.exit_code:
                    self._world.crash_reports[container.id] = self._bind_failure_report(container)
                seconds = self._compute_run_seconds(container, rule.behaviour)
                self._schedule_run(container, rule.behaviour, seconds, age=self._clock.time() - container.started_at)
            elif _has_lines(rule.behaviour):
                self._write_lines(container, rule.behaviour)

    async def create_sandbox(self, config: SandboxConfig) -> Sandbox:
        uid = intern(config.pod_uid)
        existing = self._pods.get(uid)
        if existing is not None and existing.sandbox is not None and existing.sandbox.ready:
            raise RuntimeFailure("SandboxExists", f"pod {uid} has the sandbox {existing.sandbox.id} already")
        ip = (
            ""
            if config.host_network
            else self._world.allocate_address()
            if self.range is None
            else self._allocate_address()
        )
        sandbox = Sandbox(f"{uid}.{config.attempt}", uid, config.attempt, True, ip, self._clock.time())
        if self.range is not None and ip:
            sandbox = replace(sandbox, ipv6=self._world.ipv6_of(ip))
        containers = () if existing is None else existing.containers
        self._pods[uid] = RuntimePod(uid, intern(config.namespace), intern(config.name), sandbox, containers)
        if config.labels:
            self._labels[uid] = intern_labels(config.labels)
        return sandbox

    def _allocate_address(self) -> str:
        """An unused address of the node's range, skipping the network, gateway and broadcast addresses."""
        assert self.range is not None
        used = {pod.sandbox.ip for pod in self._pods.values() if pod.sandbox is not None and pod.sandbox.ready}
        size = self.range.num_addresses - 3
        for _ in range(size):
            address = str(self.range[2 + self._next_address_index])
            self._next_address_index = (self._next_address_index + 1) % size
            if address not in used and address not in self._world.inherited_addresses:
                return intern(address)
        raise RuntimeFailure("NetworkNotReady", f"every address of {self.range} is in use")

    async def stop_sandbox(self, pod_uid: str) -> None:
        pod = self._pods.get(pod_uid)
        if pod is not None and pod.sandbox is not None:
            self._pods[pod_uid] = replace(pod, sandbox=replace(pod.sandbox, ready=False))

    def discard_node(self) -> None:
        """End all containers, and remove what the shared world holds for them."""
        self.power_off()
        for uid in list(self._pods):
            self._forget_pod(uid)

    async def remove_pod(self, pod_uid: str) -> None:
        self._forget_pod(pod_uid)

    def _forget_pod(self, pod_uid: str) -> None:
        pod = self._pods.pop(pod_uid, None)
        for container in pod.containers if pod is not None else ():
            self._world.forget_container(container.id)
        if pod is not None and pod.sandbox is not None and self._world.inherited_addresses:
            self._world.inherited_addresses.discard(pod.sandbox.ip)
        self._labels.pop(pod_uid, None)

    async def ensure_image(self, image: str, policy: str, logins: FindLogins | None = None) -> str:
        validate_image_name(image)
        rule = self._world.behaviours.find_rule(image, {})
        if rule.behaviour.pull_error and not self._world.behaviours.depends_on_labels(image):
            raise self._world.fail_pull(rule, image, policy)
        return f"simulated://{image}"

    def explain_image_handling(self) -> NodeImageList:
        return NodeImageList(note="simulated containers run no program, so every image name works", needed=False)

    async def create_container(self, pod_uid: str, config: ContainerConfig) -> str:
        pod = self._pods.get(pod_uid)
        if pod is None or pod.sandbox is None or not pod.sandbox.ready:
            raise RuntimeFailure("SandboxNotReady", f"pod {pod_uid} has no ready sandbox")
        container_id = format_container_id(pod_uid, config.name, config.attempt)
        if pod.containers and self._find_container(container_id) is not None:
            raise RuntimeFailure("ContainerExists", f"container {container_id} was created before")
        container = RuntimeContainer(
            container_id,
            pod_uid,
            intern(config.name),
            config.attempt,
            intern(config.image),
            intern(config.image_id),
            RunState.CREATED,
            self._clock.time(),
        )
        rule = self._world.behaviours.find_rule(container.image, self._labels.get(pod_uid, {}))
        behaviour = rule.behaviour
        # A rule for the pod's labels can let the pull fail. ``ensure_image`` could not apply it, because it does not
        # know the pod.
        if behaviour.pull_error:
            raise self._world.fail_pull(rule, config.image)
        self._pods[pod_uid] = replace(pod, containers=(*pod.containers, container))
        self._register_container(container, config, rule)
        if behaviour.play is not None:
            arguments = (*config.command, *config.args)
            stage = Stage(self._clock, f"{pod.namespace}/{pod.name}", config.name, config.image, arguments)
            stage.env = dict(config.env)
            prepare_stage(stage, behaviour)
            stage.check_memory = partial(self._check_memory, container_id)
            self._stages[container_id], self._world.logs[container_id] = stage, stage.output
        return container_id

    def _register_container(self, container: RuntimeContainer, config: ContainerConfig, rule: Rule) -> None:
        if config.role is not ContainerRole.MAIN:
            self._world.roles[container.id] = config.role
        if (config.command or config.args) and (
            config.role is ContainerRole.INIT or JOB_LABEL in self._labels.get(container.pod_uid, ())
        ):
            self._world.commands[container.id] = (*config.command, *config.args)
        if config.termination_message_policy != "File":
            self._world.from_logs.add(container.id)
        if config.memory_bytes:
            self._world.memory_limits[container.id] = config.memory_bytes
        if rule.behaviour is not DEFAULT:
            self._report_match(rule, container.id)
        self._report_command_rules(container)

    async def start_container(self, container_id: str) -> None:
        self._start_container(self._require_container(container_id))

    def _start_container(self, container: RuntimeContainer) -> None:
        container_id, behaviour = container.id, self._behaviour_for(container)
        if behaviour.exit_code:
            self._world.crash_reports[container_id] = self._bind_failure_report(container)
        delay = behaviour.start_seconds
        if behaviour.jitter_seconds:
            delay += self._world.random.random() * behaviour.jitter_seconds
        if delay > 0:
            self._replace_container(replace(container, starting=True))
            self._world.call_later(delay, lambda: self._run_container(container_id, behaviour, notify=True))
        else:
            self._run_container(container_id, behaviour, notify=False)

    def _run_container(self, container_id: str, behaviour: Behaviour, *, notify: bool) -> None:
        container = self._find_container(container_id)
        if container is None or container.state is not RunState.CREATED:
            return
        seconds = self._compute_run_seconds(container, behaviour)
        state = RunState.CREATED if seconds is not None and seconds < LISTING_SECONDS else RunState.RUNNING
        container = replace(container, state=state, starting=True, started_at=self._clock.time())
        self._replace_container(container)
        self._schedule_run(container, behaviour, seconds, age=0.0)
        if notify:
            self._notify(container.pod_uid)

    def _compute_run_seconds(self, container: RuntimeContainer, behaviour: Behaviour) -> float | None:
        role = self._world.roles.get(container.id, ContainerRole.MAIN)
        return compute_run_seconds(behaviour, role, is_job=JOB_LABEL in self._labels.get(container.pod_uid, ()))

    def _schedule_run(
        self, container: RuntimeContainer, behaviour: Behaviour, seconds: float | None, *, age: float
    ) -> None:
        """Arrange what happens from ``age`` on to a container whose whole run takes ``seconds``."""
        container_id = container.id
        if _has_lines(behaviour):
            self._write_lines(container, behaviour)
        if behaviour.play is not None and container_id in self._stages:
            running = self._run_coroutine(container_id, behaviour)
            self._plays[container_id] = self._world.start_coroutine(running, container_id)
        if self._may_exceed_memory_limit(container_id, behaviour):
            self._world.call_later(LISTING_SECONDS, lambda: self._check_memory(container_id))
        if seconds is not None:
            self._world.batch_behaviours[container_id] = behaviour
            finish_run = partial(self._finish_run, container_id, behaviour, behaviour.exit_code)
            self._world.call_later(max(seconds - age, 0.0), finish_run)

    def _finish_run(self, container_id: str, behaviour: Behaviour, code: int) -> None:
        if behaviour.memory_curve is not None or behaviour.memory_bytes != DEFAULT.memory_bytes:
            self._check_memory(container_id)  # A short run ends before the first regular check.
        if container_id in self._world.commands and not describes_ending(behaviour):
            container = self._require_container(container_id)
            if container.state is not RunState.EXITED:
                command = shlex.join(self._world.commands[container_id])
                self._world.record.add(Cause.CONTAINER, f"`{command}` of the image {container.image}")
        if (
            container_id in self._world.crash_reports
            and self._require_container(container_id).state is not RunState.EXITED
        ):
            self._world.crash_reports[container_id]()
        self._exit_container(container_id, code, notify=True)

    def _may_exceed_memory_limit(self, container_id: str, behaviour: Behaviour) -> bool:
        """Whether the container has a memory limit and may use more."""
        limit = self._world.memory_limits.get(container_id)
        changes = container_id in self._stages or behaviour.memory_curve is not None
        return limit is not None and (changes or behaviour.memory_bytes > limit)

    def _check_memory(self, container_id: str) -> None:
        """Kill the container if it uses more memory than its limit. Only a curve needs further checks."""
        container, limit = self._find_container(container_id), self._world.memory_limits.get(container_id)
        if container is None or limit is None or container.state is RunState.EXITED:
            return
        behaviour = self._behaviour_for(container)
        if measure_memory(self._world, container, behaviour, self._clock.time()) > limit:
            self._bind_failure_report(container)()
            self._replace_container(replace(container, reason="OOMKilled"))
            self._exit_container(container_id, KILLED_EXIT_CODE, notify=True, signal=SIGKILL)
        elif container_id not in self._stages and behaviour.memory_curve is not None:
            self._world.call_later(MEMORY_SECONDS, lambda: self._check_memory(container_id))

    async def _run_coroutine(self, container_id: str, behaviour: Behaviour) -> None:
        """Run the coroutine of a container. When it returns, the container has exited."""
        assert behaviour.play is not None
        stage = self._stages[container_id]
        try:
            result = await behaviour.play(stage)
            code = behaviour.exit_code if result is None else _require_exit_code(result or 0)
        except SystemExit as request:
            code = (request.code or 0) if isinstance(request.code, int | None) else CRASHED_EXIT_CODE
        except Exception as failure:
            stage.log(f"{type(failure).__name__}: {failure}", stderr=True)
            code = CRASHED_EXIT_CODE
        self._plays.pop(container_id, None)
        self._finish_run(container_id, behaviour, code)

    def _exit_container(self, container_id: str, code: int, *, notify: bool, signal: int = 0) -> None:
        container = self._find_container(container_id)
        if container is None or container.state is RunState.EXITED:
            return
        now, message = self._clock.time(), self._termination_message(container, code)
        self._replace_container(
            replace(container, state=RunState.EXITED, finished_at=now, exit_code=code, signal=signal, message=message)
        )
        if container_id in self._world.logs:
            self._world.logs[container_id].close(code)
        if container_id in self._plays:
            self._plays.pop(container_id).cancel()
        if notify:
            self._notify(container.pod_uid)

    def _termination_message(self, container: RuntimeContainer, code: int) -> str:
        """The termination message of a container that ends with ``code``."""
        stage = self._stages.get(container.id)
        message = (self._get_ending_behaviour(container) if stage is None else stage).termination_message
        if message or not code or container.id not in self._world.from_logs:
            return message
        return self._open_log(container).read_ending()

    async def stop_container(self, container_id: str) -> None:
        container = self._find_container(container_id)
        if container is None:
            return
        if container_id in self._plays:
            self._stages[container_id].stopping.set()
            return
        behaviour = self._behaviour_for(container)
        # The current rule may name the exit code. Otherwise, the code depends on the work that the container began.
        deciding = self._get_ending_behaviour(container) if behaviour.stop_exit_code is None else behaviour
        role = self._world.roles.get(container_id, ContainerRole.MAIN)
        code = choose_stop_exit_code(deciding, role, is_job=JOB_LABEL in self._labels.get(container.pod_uid, ()))
        if behaviour.stop_exit_code and stages_failed_stop(behaviour):
            self._bind_failure_report(container)()
        if behaviour.stop_seconds > 0:
            exit_container = partial(self._exit_container, container_id, code, notify=True)
            self._world.call_later(behaviour.stop_seconds, exit_container)
        else:
            self._exit_container(container_id, code, notify=False)

    async def kill_container(self, container_id: str) -> None:
        self._exit_container(container_id, KILLED_EXIT_CODE, notify=False, signal=SIGKILL)

    async def resize_container(self, container_id: str, size: ContainerSize) -> None:
        if self._find_container(container_id) is None:
            raise NoSuchContainer(container_id)
        if size.memory_bytes:
            self._world.memory_limits[container_id] = size.memory_bytes
            self._world.call_later(LISTING_SECONDS, lambda: self._check_memory(container_id))

    async def resize_pod(self, pod_uid: str, size: ContainerSize) -> None:
        """Do nothing: pod-level limits are not simulated."""

    async def remove_container(self, container_id: str) -> None:
        pod = self._pods.get(container_id.split(".", 1)[0])
        if pod is not None:
            remaining = tuple(container for container in pod.containers if container.id != container_id)
            self._pods[pod.uid] = replace(pod, containers=remaining)
        self._world.forget_container(container_id)

    async def exec(self, container_id: str, command: list[str], timeout: float) -> ExecResult:
        if container_id in self._plays:
            await asyncio.sleep(0)  # A postStart hook must find the commands that the coroutine sets at its start.
        code, output = _find_answer(self._list_commands(container_id), command) or (0, "")
        return ExecResult(code, output.encode())

    def find_commands(self, container_id: str) -> Commands | None:
        """What answers an exec in the container. None if nothing does, or if the container is gone."""
        sources = [] if self._find_container(container_id) is None else self._list_commands(container_id)
        return partial(_find_answer, sources) if sources else None

    def _list_commands(self, container_id: str) -> list[Commands]:
        container, stage = self._require_container(container_id), self._stages.get(container_id)
        rules = self._world.behaviours.list_command_rules(container.image, self._labels.get(container.pod_uid, {}))
        sources = (stage or self._behaviour_for(container), *(rule.behaviour for rule in rules))
        return [source.commands for source in sources if source.commands is not None]

    async def open_exec(self, container_id: str, command: list[str], *, tty: bool, stdin: bool) -> Session:
        """Unlike the ``exec`` of a hook, this raises ``RuntimeFailure`` unless a behaviour describes the command."""
        if (answer := _find_answer(self._list_commands(container_id), command)) is not None:
            return FinishedSession(*answer)
        action = "the copy" if command[:1] == ["tar"] else "the exec"
        container = self._require_container(container_id)
        pod = self._pods[container.pod_uid]
        # The notice remains for a test that expects the command to fail, and so passes for the wrong reason.
        self._world.record.add(Cause.REQUEST, f"{action} `{shlex.join(command)}` in pod {pod.namespace}/{pod.name}")
        raise RuntimeFailure("ExecFailed", explain_missing_answer(container.image, command))

    def record_session(self, description: str) -> None:
        self._world.record.add_session(description)

    async def attach(self, container_id: str, *, stdin: bool) -> Session:
        return AttachedSession(self._open_log(self._require_container(container_id)))

    def http_responses(self, container_id: str) -> HttpResponses:
        """The container's current HTTP responses by path. Empty if it does not run."""
        container, stage = self._find_container(container_id), self._stages.get(container_id)
        if container is None or container.state is not RunState.RUNNING:
            return {}
        return stage.http if stage is not None else self._behaviour_for(container).http

    def find_listener(self, container_id: str, port: int) -> str | None:
        """The container that answers when this container is probed at ``port``. None if nothing listens there."""
        ports = self._list_ports(container_id.split(".", 1)[0])
        return _select_listener(ports, port) or (container_id if ports.get(container_id) is None else None)

    def _list_ports(self, pod_uid: str) -> ContainerPorts:
        pod = self._pods.get(pod_uid)
        return {
            container.id: (self._stages.get(container.id) or self._behaviour_for(container)).ports
            for container in (pod.containers if pod is not None else ())
            if container.state is RunState.RUNNING
        }

    def open_port(self, pod_uid: str, port: int) -> SimulatedHttpConnection:
        """Connect to the container that names ``port``, or else to the first that serves HTTP on any port.

        Raises ``OSError``.
        """
        ports = self._list_ports(pod_uid)
        servers = (server for server in ports if ports[server] is None and self.http_responses(server))
        listener = _select_listener(ports, port) or next(servers, None)
        is_described = self.http_responses(listener) if listener else any(each is not None for each in ports.values())
        if not is_described and (pod := self._pods.get(pod_uid)) is not None:
            self._world.record.add(Cause.REQUEST, f"the connection to port {port} of pod {pod.namespace}/{pod.name}")
        if listener is None:
            raise ConnectionRefusedError(f"nothing listens on port {port}")
        self._report_http_request(self._require_container(listener))
        return SimulatedHttpConnection(partial(self.http_responses, listener))

    def logs(self, container_id: str, options: LogOptions) -> AsyncIterator[bytes]:
        return self._open_log(self._require_container(container_id)).read(options)

    def _open_log(self, container: RuntimeContainer) -> SimulatedLog:
        """The log of a container. A server that started without lines gets those of the current rules."""
        log = self._world.logs.setdefault(container.id, SimulatedLog())
        if container.state is RunState.EXITED:
            log.close(container.exit_code)
        elif container.started_at and not log.is_scripted and container.id not in self._stages:
            self._write_lines(container, self._get_ending_behaviour(container))
        return log

    def _write_lines(self, container: RuntimeContainer, behaviour: Behaviour) -> None:
        """Write the lines that are due, and schedule the others."""
        log, started_at = self._world.logs.setdefault(container.id, SimulatedLog()), container.started_at
        log.is_scripted = _has_lines(behaviour)
        for line in behaviour.log_lines:
            log.write(started_at, line)
        for line in behaviour.error_lines:
            log.write(started_at, line, stderr=True)
        has_exited = container.state is RunState.EXITED
        current_age = (container.finished_at if has_exited else self._clock.time()) - started_at
        for age, line in behaviour.timed_lines:
            if age <= current_age:
                log.write(started_at + age, line)
            elif not has_exited:
                self._world.call_later(age - current_age, partial(log.write, started_at + age, line))

    async def collect_stats(self) -> list[PodMetrics]:
        running = [
            (pod.uid, [container for container in pod.containers if container.state is RunState.RUNNING])
            for pod in self._pods.values()
        ]
        return [
            PodMetrics(uid, tuple(map(self._container_stats, containers))) for uid, containers in running if containers
        ]

    def _container_stats(self, container: RuntimeContainer) -> ContainerMetrics:
        return measure_container(self._world, container, self._behaviour_for(container), self._clock.time())

    def passes_probe(self, container_id: str, *, readiness: bool, path: str = "") -> bool:
        """Whether a probe succeeds now. ``path`` is that of an HTTP probe."""
        container = self._find_container(container_id)
        if container is None or container.state is not RunState.RUNNING:
            return False
        pages = self.http_responses(container_id)
        if path and pages and not MIN_OK_STATUS <= find_page(pages, path)[0] < MIN_ERROR_STATUS:
            self._report_http_request(container)
            return False
        stage = self._stages.get(container_id)
        if stage is not None:
            return stage.ready if readiness else stage.healthy
        behaviour = self._behaviour_for(container)
        age = self._clock.time() - container.started_at
        if readiness and behaviour.ready and age < behaviour.ready_after_seconds:
            return False
        if readiness:
            passes = behaviour.ready and not _is_in_unready_phase(behaviour, age)
        else:
            passes = behaviour.healthy_seconds is None or age < behaviour.healthy_seconds
        if not passes:
            self._bind_failure_report(container)()
        return passes

    def healthy_until(self, container_id: str, *, readiness: bool) -> float:
        """Unix time until which a healthy container stays healthy if nothing intervenes; 0.0 if unknown."""
        container = self._find_container(container_id)
        if container is None or container_id in self._stages:
            return 0.0
        behaviour, age = self._behaviour_for(container), self._clock.time() - container.started_at
        if not readiness:
            return container.started_at + (inf if behaviour.healthy_seconds is None else behaviour.healthy_seconds)
        if behaviour.flapping is None:
            return inf
        good, bad = behaviour.flapping
        return self._clock.time() + good - (age - behaviour.ready_after_seconds) % (good + bad)

    def _behaviour_for(self, container: RuntimeContainer) -> Behaviour:
        return self._world.behaviours.after_pull.find_rule(
            container.image, self._labels.get(container.pod_uid, {})
        ).behaviour

    def _get_ending_behaviour(self, container: RuntimeContainer) -> Behaviour:
        return self._world.batch_behaviours.get(container.id) or self._behaviour_for(container)

    def _find_container(self, container_id: str) -> RuntimeContainer | None:
        pod = self._pods.get(container_id.split(".", 1)[0])
        if pod is None:
            return None
        for container in pod.containers:
            if container.id == container_id:
                return container
        return None

    def _require_container(self, container_id: str) -> RuntimeContainer:
        container = self._find_container(container_id)
        if container is None:
            raise NoSuchContainer(container_id)
        return container

    def _replace_container(self, container: RuntimeContainer) -> None:
        pod = self._pods[container.pod_uid]
        containers = tuple(container if existing.id == container.id else existing for existing in pod.containers)
        self._pods[pod.uid] = replace(pod, containers=containers)


def _has_lines(behaviour: Behaviour) -> bool:
    return bool(behaviour.log_lines or behaviour.error_lines or behaviour.timed_lines)


def _find_answer(sources: Sequence[Commands], command: list[str]) -> tuple[int, str] | None:
    return next(filter(None, (commands(command) for commands in sources)), None)


def _select_listener(ports: ContainerPorts, port: int) -> str | None:
    return next((container_id for container_id, named in ports.items() if named and port in named), None)


def _require_exit_code(result: object) -> int:
    if not isinstance(result, int):
        raise TypeError(f"play: expected an exit code or None, found {result!r}")
    return int(result)


def _is_in_unready_phase(behaviour: Behaviour, age: float) -> bool:
    """Whether a flapping container is in its unready phase at this age."""
    if behaviour.flapping is None:
        return False
    good, bad = behaviour.flapping
    return (age - behaviour.ready_after_seconds) % (good + bad) >= good
