"""The faults as messages. One actor puts them into effect, so a trace of messages shows when each happened."""

from collections.abc import Awaitable, Callable
from typing import assert_never

from actors import Actor, Ask, Tell


class Kill(Ask[bool], wire_name="orchestrator.embedding.faults.Kill"):
    """Crash the actor at ``path``; its supervisor restarts it. The reply is False if no actor runs there."""

    path: str


class FailStarts(Ask[bool], wire_name="orchestrator.embedding.faults.Falter"):
    """Kills an informer or a kubelet like ``Kill``, and lets its next ``times`` starts fail."""

    path: str
    times: int = 1


class PowerOff(Ask[bool], wire_name="orchestrator.embedding.faults.PowerOff"):
    """Cut the power of the machine ``node``: its kubelet and its containers end."""

    node: str


class PowerOn(Ask[bool], wire_name="orchestrator.embedding.faults.PowerOn"):
    """Restore the power of the machine ``node``. Its containers have to be started again."""

    node: str


class Partition(Ask[bool], wire_name="orchestrator.embedding.faults.Partition"):
    """Disconnect ``nodes`` from the API server. Their containers keep running."""

    nodes: tuple[str, ...]


class Drop(Ask[bool], wire_name="orchestrator.embedding.faults.Drop"):
    """Lose this share (0 to 1) of the requests, or of their responses, of users that match ``who``.

    This fault and the next five in this file affect all clients, including HTTPS clients. ``who`` is a shell pattern of
    users or User-Agents, ``verb`` one or more verbs such as ``create,patch``, ``path`` a pattern of URL paths
    (``*/pods/web-*``) or of resources (``pods``, ``deployments.apps``). After ``times`` effects the fault ends; 0: it
    stays until ``Heal``.
    """

    share: float
    who: str = "*"
    verb: str = "*"
    path: str = "*"
    times: int = 0


class Late(Ask[bool], wire_name="orchestrator.embedding.faults.Late"):
    """Makes a ``share`` (0 to 1) of the writes fail for the caller, and still applies them within ``seconds``."""

    share: float
    seconds: float
    who: str = "*"
    verb: str = "*"
    path: str = "*"
    times: int = 0


class Delay(Ask[bool], wire_name="orchestrator.embedding.faults.Delay"):
    """Delay requests, and the responses, by a random time up to ``seconds``."""

    seconds: float
    who: str = "*"
    verb: str = "*"
    path: str = "*"
    times: int = 0


class Refuse(Ask[bool], wire_name="orchestrator.embedding.faults.Refuse"):
    """Answer requests with the HTTP status ``code`` instead of performing them.

    ``retry_after`` is the value of the header Retry-After in seconds; 0: without it. 410 for the verb ``watch`` is an
    expired revision.
    """

    code: int
    who: str = "*"
    verb: str = "*"
    path: str = "*"
    times: int = 0
    retry_after: int = 0
    message: str = ""


class TimeOut(Ask[bool], wire_name="orchestrator.embedding.faults.TimeOut"):
    """Answer requests with 504 after ``seconds``. ``applied``: the server performs them nevertheless."""

    seconds: float
    applied: bool = False
    who: str = "*"
    verb: str = "*"
    path: str = "*"
    times: int = 0


class Outage(Ask[bool], wire_name="orchestrator.embedding.faults.Outage"):
    """The API server is unavailable for ``seconds``: connections and watches break, and each new request fails."""

    seconds: float
    who: str = "*"
    verb: str = "*"
    path: str = "*"
    times: int = 0


class FailWrite(Ask[bool], wire_name="orchestrator.embedding.faults.FailWrite"):
    """Fail one write of an HTTPS client: the ``nth`` that matches and changes something, including all ``fields``.

    ``effect`` is "withhold" (apply it, and do not respond until ``Heal``), "lose" (apply it, and respond with 504),
    "delay" (apply it, and respond a second after its watch event) or "reject" (409 if it has a resource version, else
    500). The path of a create ends with the object's name.
    """

    effect: str
    who: str = "*"
    verb: str = "*"
    path: str = "*"
    fields: tuple[str, ...] = ()
    nth: int = 1


class HoldWatch(Ask[bool], wire_name="orchestrator.embedding.faults.HoldWatch"):
    """Hold back the watch events of the resources ``path`` from the HTTPS clients ``who`` until ``Heal``."""

    path: str
    who: str = "*"


class OldList(Ask[bool], wire_name="orchestrator.embedding.faults.OldList"):
    """Answer HTTPS lists of the resources ``path`` from ``revision``, if they accept any (``resourceVersion=0``)."""

    path: str
    revision: int
    who: str = "*"


STREAM_EFFECTS = ("cut-streams", "stall-streams", "end-logs")
NODE_EFFECTS = ("kill-node", "shut-down-node", "power-off", "partition")
POD_EFFECTS = ("evict", "preempt", "drain", "delete", "oom-kill", *NODE_EFFECTS, "outage", *STREAM_EFFECTS)


class FailPod(Ask[bool], wire_name="orchestrator.embedding.faults.FailPod"):
    """Apply ``effect`` when a matching pod has been in ``phase`` for ``after`` seconds. See ``Faults.fail_pod``."""

    effect: str
    pod: str = "*"
    selector: str = ""
    after: float = 0.0
    times: int = 1
    phase: str = "Running"
    container: str = ""
    seconds: float = 0.0


class SlowDisk(Ask[bool], wire_name="orchestrator.embedding.faults.SlowDisk"):
    """Delay each append to the log by a random time up to ``seconds``."""

    seconds: float


class FailPull(Ask[bool], wire_name="orchestrator.embedding.faults.FailPull"):
    """Make pulls of images that match the shell pattern ``image`` fail; "" ends the fault for all images."""

    image: str
    message: str


class ClockSkew(Ask[bool], wire_name="orchestrator.embedding.faults.ClockSkew"):
    """Set the clock of ``node`` ahead by ``seconds``, or behind when negative."""

    node: str
    seconds: float


class Lag(Ask[bool], wire_name="orchestrator.embedding.faults.Lag"):
    """Delay watch events by up to ``seconds`` without changing their order: for informers and HTTPS clients of kinds
    that match ``kind`` (``pods``), and for kubelets (``node-1/pods``)."""

    seconds: float
    kind: str = "*"


class CutWatches(Ask[bool], wire_name="orchestrator.embedding.faults.CutWatches"):
    """End watches of resources that match ``resource`` by users that match ``who``. ``silent``: the watcher is not
    notified, as when the peer of a connection disappears. A subresource, such as ``pods/log``, selects streams."""

    resource: str = "*"
    silent: bool = False
    who: str = "*"


class Compact(Ask[bool], wire_name="orchestrator.embedding.faults.Compact"):
    """Compact the whole history, so that a watch from an earlier revision has to list again."""


class CrashAfterWrite(Ask[bool], wire_name="orchestrator.embedding.faults.Ambush"):
    """Kill the actor at ``path``, which writes as ``user``, when its next write is applied but not yet answered."""

    path: str
    user: str


class Heal(Ask[bool], wire_name="orchestrator.embedding.faults.Heal"):
    """End all faults of links, disk, clocks and registry. Machines without power stay off."""


Fault = (
    Kill
    | FailStarts
    | PowerOff
    | PowerOn
    | Partition
    | Drop
    | Late
    | Delay
    | Refuse
    | TimeOut
    | Outage
    | FailWrite
    | FailPod
    | HoldWatch
    | OldList
    | Lag
    | CutWatches
    | Compact
    | CrashAfterWrite
    | SlowDisk
    | FailPull
    | ClockSkew
    | Heal
)


class Lost(Tell, wire_name="orchestrator.embedding.faults.Lost"):
    """Recorded in the trace: a request of ``who`` was lost, or its response if ``answer`` is set."""

    who: str
    verb: str
    target: str
    answer: bool


class FaultActor(Actor):
    """Puts faults into effect by ``perform``, one at a time."""

    def __init__(self, perform: Callable[[Fault], bool | Awaitable[bool]]) -> None:
        self._perform = perform

    async def receive(self, message: Fault | Lost) -> bool | None:
        if isinstance(message, Lost):
            return None
        done = self._perform(message)
        return done if isinstance(done, bool) else await done


def describe(fault: Fault) -> str:
    """One line of text, such as ``power off node-1``."""
    match fault:
        case Kill(path=path):
            return f"kill {path}"
        case FailStarts(path=path, times=times):
            return f"kill {path}, whose next {times} starts fail"
        case PowerOff(node=node):
            return f"power off {node}"
        case PowerOn(node=node):
            return f"power on {node}"
        case Partition(nodes=nodes):
            return f"partition {', '.join(nodes)}"
        case Drop(share=share):
            return f"drop {share:.0%} of {_describe_affected_requests(fault)}"
        case Late(share=share, seconds=seconds):
            return (
                f"{share:.0%} of {_describe_affected_requests(fault)} arrive up "
                f"to {seconds:g} s after they were given up"
            )
        case Refuse(code=code):
            return f"answer {_describe_affected_requests(fault)} with {code}"
        case TimeOut(seconds=seconds, applied=applied):
            return (
                f"{_describe_affected_requests(fault)} time out after {seconds:g} "
                f"s{', but are applied' if applied else ''}"
            )
        case Outage(seconds=seconds):
            return f"no API server for {seconds:g} s for {_describe_affected_requests(fault)}"
        case FailWrite(effect=effect, who=who, verb=verb, path=path, fields=fields, nth=nth):
            action = "reject" if effect == "reject" else f"{effect} the response to"
            changes = f" that changes {', '.join(fields)}" if fields else ""
            return f"{action} {'write' if verb == '*' else verb} {nth} of {who} for {path}{changes}"
        case FailPod(effect=effect, pod=pod, selector=selector, after=after, phase=phase):
            labels = f" with the labels {selector}" if selector else ""
            target = f" of the container {fault.container}" if fault.container else ""
            return f"{effect}{target} when a pod {pod}{labels} has been {phase} for {after:g} s"
        case HoldWatch(path=path, who=who):
            return f"hold the events of {path} for {who}"
        case OldList(path=path, revision=revision, who=who):
            return f"answer the lists of {path} by {who} from revision {revision}"
        case Lag(seconds=seconds, kind=kind):
            return f"the caches of {kind} are up to {seconds:g} s late"
        case CutWatches(resource=resource, silent=silent, who=who):
            return f"the watches of {resource} by {who} end{' silently' if silent else ''}"
        case Compact():
            return "compact the history"
        case CrashAfterWrite(path=path):
            return f"kill {path} when its next write is done"
        case Delay(seconds=seconds):
            return f"delay {_describe_affected_requests(fault)} by up to {seconds:g} s"
        case SlowDisk(seconds=seconds):
            return f"slow disk: up to {seconds:g} s an append"
        case FailPull(image=image):
            return f"pulls of {image} fail"
        case ClockSkew(node=node, seconds=seconds):
            return f"the clock of {node} is off by {seconds:g} s"
        case Heal():
            return "heal"
        case _:
            assert_never(fault)


def _describe_affected_requests(fault: Drop | Late | Delay | Refuse | TimeOut | Outage) -> str:
    """Which requests a fault hits, such as ``the next 3 create requests for pods of *``."""
    count = f"next {fault.times} " if fault.times else ""
    verb = "" if fault.verb == "*" else f"{fault.verb} "
    path = "" if fault.path == "*" else f" for {fault.path}"
    return f"the {count}{verb}requests{path} of {fault.who}"
