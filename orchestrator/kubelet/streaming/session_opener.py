"""Opens logs, exec, attach and port-forward sessions on a node. Users see the messages of its errors."""

import os
from collections.abc import AsyncIterator, Mapping
from functools import partial
from typing import Any, Protocol, runtime_checkable

from actors import Context, Refused, temporary
from orchestrator.client.nodes.sessions import OpenAttach, OpenExec, OpenLog, OpenPort, SessionOpened
from orchestrator.kubelet.pods.archive import ContainerArchive
from orchestrator.kubelet.pods.state import PodState
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import LogOptions, RunState, Runtime, RuntimeContainer
from orchestrator.kubelet.status.phase import is_terminal
from orchestrator.kubelet.status.pod_status import get_waiting_reason
from orchestrator.kubelet.streaming.dialing import (
    LocalhostDialer,
    NetworkNamespaceRuntime,
    PodSocketRuntime,
    SharedNetworkRuntime,
    connect_through_runtime,
    connect_to_pod,
)
from orchestrator.kubelet.streaming.sessions import (
    MAX_SESSIONS,
    AttachedStream,
    LogStream,
    PortStream,
    ProgramStream,
    SessionActor,
    SessionStream,
)


@runtime_checkable
class PortForwardingRuntime(Protocol):
    """A runtime that itself connects to the ports of its pods, because their addresses are not reachable."""

    def open_port(self, pod_uid: str, port: int) -> SessionStream: ...


@runtime_checkable
class SessionRecordingRuntime(Protocol):
    """A runtime without real programs, whose sessions the report of a failed test names."""

    def record_session(self, description: str) -> None: ...


OpenRequest = OpenLog | OpenExec | OpenAttach | OpenPort


async def open_session(
    message: OpenRequest,
    pod_states: Mapping[str, PodState],
    runtime: Runtime,
    context: Context,
    host: str,
    archive: ContainerArchive | None = None,
) -> SessionOpened:
    """Start the child actor for a session. Raises ``Refused`` with not-found, not-running or failed."""
    pod_state = pod_states.get(message.pod_uid)
    if pod_state is None:
        raise Refused("not-found", f"pod {message.pod_uid} is not on this node")
    if len(context.children) >= MAX_SESSIONS:
        raise Refused("failed", f"expected at most {MAX_SESSIONS} open sessions on this node, found as many")
    if isinstance(runtime, SessionRecordingRuntime):
        runtime.record_session(_describe_session(message, pod_state))
    is_container_running = None
    if runtime.does_io and isinstance(message, OpenExec | OpenAttach):
        container = _require_running_container(pod_state, message.container)
        is_container_running = partial(_is_container_running, pod_states, message.pod_uid, container)
    try:
        stream = await _open_stream(message, pod_state, runtime, host, archive)
    except (RuntimeFailure, OSError) as failure:
        raise Refused("failed", str(failure)) from failure
    session = await context.spawn(SessionActor, stream, message.subscriber, is_container_running, restart=temporary)
    return SessionOpened(session)


def _is_container_running(pod_states: Mapping[str, PodState], pod_uid: str, container: RuntimeContainer) -> bool:
    pod_state = pod_states.get(pod_uid)
    current = None if pod_state is None else pod_state.observed.containers.get(container.name)
    return current is not None and current.id == container.id and current.state is RunState.RUNNING


def _describe_session(message: OpenRequest, pod_state: PodState) -> str:
    if isinstance(message, OpenPort):
        return f"port-forward to {pod_state.title}, port {message.port}"
    action = {OpenLog: "log read of", OpenExec: "exec in", OpenAttach: "attach to"}[type(message)]
    return f"{action} {pod_state.title}, container {message.container}"


async def _open_stream(
    message: OpenRequest, pod_state: PodState, runtime: Runtime, host: str, archive: ContainerArchive | None
) -> Any:
    match message:
        case OpenLog():
            return LogStream(_open_log(message, pod_state, runtime, archive))
        case OpenExec():
            running = _require_running_container(pod_state, message.container)
            session = await runtime.open_exec(running.id, message.command, tty=message.tty, stdin=message.stdin)
            return ProgramStream(session, stdout=message.stdout, stderr=message.stderr)
        case OpenAttach():
            session = await runtime.attach(
                _require_running_container(pod_state, message.container).id, stdin=message.stdin
            )
            return AttachedStream(session, stdout=message.stdout, stderr=message.stderr)
        case OpenPort() if isinstance(runtime, PortForwardingRuntime):
            return runtime.open_port(message.pod_uid, message.port)
        case OpenPort():
            sandbox = pod_state.observed.sandbox
            ip = sandbox.ip if sandbox is not None and sandbox.ip else host
            if sandbox is not None and isinstance(runtime, PodSocketRuntime) and os.geteuid() != 0:
                return PortStream(*await connect_through_runtime(runtime, sandbox.id, ip, message.port))
            if isinstance(runtime, SharedNetworkRuntime) and (
                server := await runtime.find_server(message.pod_uid, message.port)
            ):
                return PortStream(*await connect_to_pod(server, message.port, None))
            pid = await runtime.network_pid(message.pod_uid) if isinstance(runtime, NetworkNamespaceRuntime) else None
            try:
                return PortStream(*await connect_to_pod(ip, message.port, pid))
            except ConnectionRefusedError:
                if not isinstance(runtime, LocalhostDialer) or os.geteuid() == 0:
                    raise
            session = await runtime.open_localhost(message.pod_uid, message.port)
            return ProgramStream(session, stdout=True, stderr=False)


def _open_log(
    message: OpenLog, pod_state: PodState, runtime: Runtime, archive: ContainerArchive | None
) -> AsyncIterator[bytes]:
    container, options = _find_log_container(message, pod_state), _log_options(message)
    if not pod_state.observed.is_lost(container.id):
        return runtime.logs(container.id, options)
    if archive is None or (chunks := archive.open_log(container, options)) is None:
        raise _build_missing_log_error(container.name, pod_state)
    return chunks


def _build_missing_log_error(name: str, pod_state: PodState) -> Refused:
    text = f'container "{name}" in pod "{pod_state.name}" is terminated, and the node has no log of it'
    return Refused("not-running", text)


def _find_log_container(message: OpenLog, pod_state: PodState) -> RuntimeContainer:
    """The attempt whose log is wanted. The previous attempt is the one that ``lastState`` describes."""
    name, observed, pod = message.container, pod_state.observed, pod_state.pod()
    current, former = observed.containers.get(name), observed.previous_containers.get(name)
    if message.previous:
        last_run = (pod.last_container_status(name).get("lastState") or {}).get("terminated") or {}
        if current is not None and str(last_run.get("containerID")).endswith(f"://{current.id}"):
            return current
        if former is not None:
            return former
        raise Refused("not-running", f'previous terminated container "{name}" in pod "{pod_state.name}" not found')
    container = current if current is not None and current.started_at else former
    if container is not None:
        return container
    if pod.container(name) is None:
        raise Refused("not-found", f"container {name} is not valid for pod {pod_state.name}")
    statuses = (*pod.status.get("initContainerStatuses", ()), *pod.status.get("containerStatuses", ()))
    if is_terminal(pod) and not any(
        entry["name"] == name and "waiting" in entry.get("state", ()) for entry in statuses
    ):
        raise _build_missing_log_error(name, pod_state)
    raise Refused(
        "not-running",
        f'container "{name}" in pod "{pod_state.name}" is waiting to start: {_waiting_reason(pod_state, name)}',
    )


def _waiting_reason(pod_state: PodState, name: str) -> str:
    local_state = pod_state.observed.container_states.get(name)
    failure = None if local_state is None else local_state.failure
    if failure is None:
        return get_waiting_reason(pod_state.pod())
    is_pull_failure = bool(failure.backoff_reason)
    return f"trying and failing to pull image ({failure.reason})" if is_pull_failure else failure.reason


def _require_running_container(pod_state: PodState, name: str) -> RuntimeContainer:
    container = pod_state.observed.containers.get(name)
    if container is None:
        raise Refused("not-found", f"container not found ({name})")
    if container.state is not RunState.RUNNING:
        raise Refused("not-running", f"container {name} is not running")
    return container


def _log_options(message: OpenLog) -> LogOptions:
    return LogOptions(
        follow=message.follow,
        timestamps=message.timestamps,
        tail_lines=message.tail_lines,
        limit_bytes=message.limit_bytes,
        since=message.since,
        stream=message.stream,
    )
