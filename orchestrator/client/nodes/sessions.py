"""The protocol between the API server and a kubelet for logs, exec, attach and port-forward.

The API server asks the kubelet to open a session. The kubelet starts a child actor for it and replies with its ref. The
child sends ``Output`` and finally one ``SessionFinished`` to ``subscriber``, which sends ``Input``, ``InputEnd``,
``Resize`` and ``Hangup``. Flow control is by credit: at first the child may send ``OUTPUT_CREDIT`` frames and the
subscriber ``INPUT_CREDIT``, then each as many as the other side grants. When one side dies, the other ends.

A session that cannot be opened raises ``Refused`` with the code "not-found" (no such pod or container on this node),
"not-running" (the container has not started yet, a bad request for the user) or "failed" (an error of the runtime).
"""

import msgspec

from actors import Ask, Ref, Tell

MAX_FRAME_BYTES = 32 * 1024
"""Largest payload of one ``Output`` or ``Input``. Longer data is split."""
OUTPUT_CREDIT = 32
"""The number of ``Output`` frames that the session may send before the first ``Credit``."""
INPUT_CREDIT = 32
"""The number of ``Input`` frames that the subscriber may send before the first ``Credit``."""

STDOUT = 1
STDERR = 2


class SessionOpened(msgspec.Struct, frozen=True, array_like=True):
    session: Ref[SessionInput]
    """The actor of the session."""


class OpenLog(Ask[SessionOpened], wire_name="orchestrator.client.node.OpenLog"):
    """Read a container's log, on ``STDOUT``. ``since`` is in Unix seconds; 0.0 means from the beginning."""

    pod_uid: str
    container: str
    subscriber: Ref[SessionOutput]
    previous: bool = False
    follow: bool = False
    timestamps: bool = False
    tail_lines: int | None = None
    limit_bytes: int | None = None
    since: float = 0.0
    stream: str = "All"


class OpenSystemLog(Ask[SessionOpened], wire_name="orchestrator.client.nodes.sessions.OpenSystemLog"):
    """Read a log of the node's machine, on ``STDOUT``.

    ``path`` is relative to the log directory, and ``parameters`` are the query parameters of the HTTP request. The
    node may also refuse with the codes "disabled" and "invalid".
    """

    path: str
    subscriber: Ref[SessionOutput]
    parameters: dict[str, list[str]]


class OpenExec(Ask[SessionOpened], wire_name="orchestrator.client.node.OpenExec"):
    """Run a command in a running container. With ``tty``, stderr arrives on ``STDOUT`` too."""

    pod_uid: str
    container: str
    command: list[str]
    subscriber: Ref[SessionOutput]
    stdin: bool = False
    stdout: bool = True
    stderr: bool = True
    tty: bool = False


class OpenAttach(Ask[SessionOpened], wire_name="orchestrator.client.node.OpenAttach"):
    """Attach to the container's main process. ``Hangup`` detaches and leaves it running."""

    pod_uid: str
    container: str
    subscriber: Ref[SessionOutput]
    stdin: bool = False
    stdout: bool = True
    stderr: bool = True
    tty: bool = False


class OpenPort(Ask[SessionOpened], wire_name="orchestrator.client.node.OpenPort"):
    """Open one connection to a port of the pod. Its data arrives on ``STDOUT``; ``InputEnd`` half-closes it."""

    pod_uid: str
    port: int
    subscriber: Ref[SessionOutput]


class Output(Tell, wire_name="orchestrator.client.node.Output"):
    channel: int
    data: bytes


class SessionFinished(Tell, wire_name="orchestrator.client.node.Finished"):
    """The session has ended. ``exit_code`` is None for logs and ports, and after a failure, which is in ``error``."""

    exit_code: int | None = None
    error: str = ""


class Input(Tell, wire_name="orchestrator.client.node.Input"):
    data: bytes


class InputEnd(Tell, wire_name="orchestrator.client.node.InputEnd"):
    """There is no more input: the program reads end-of-file."""


class Resize(Tell, wire_name="orchestrator.client.node.Resize"):
    columns: int
    rows: int


class Credit(Tell, wire_name="orchestrator.client.node.Credit"):
    """The receiver of this message may send ``frames`` more frames."""

    frames: int


class Hangup(Tell, wire_name="orchestrator.client.node.Hangup"):
    """The subscriber has left: end the session. The program of an exec is killed."""


SessionInput = Input | InputEnd | Resize | Credit | Hangup
"""The messages that a subscriber sends to its session."""
SessionOutput = Output | SessionFinished | Credit
"""The messages that a session sends to its subscriber."""
