"""Draws a scenario from a seed: a cluster, its workloads, the user's actions and the faults. Pure."""

import random
from collections.abc import Callable, Iterator

import msgspec

from orchestrator.embedding.faults import (
    ClockSkew,
    Compact,
    CutWatches,
    Delay,
    Drop,
    FailPull,
    Fault,
    Heal,
    Lag,
    Late,
    Partition,
    PowerOff,
    PowerOn,
    SlowDisk,
)
from orchestrator.embedding.plan import KillOne

CHAOS_SECONDS = 60.0
"""Virtual time in which steps happen; all faults end after it."""
LONG_CHAOS_SECONDS = 420.0
"""The duration of a scenario with long-lasting faults: the pods of a silent node are evicted after 350 s."""
LONG_CHAOS_SHARE = 0.12
HEAL_WEIGHT = 2
"""The weight of ``Heal`` among the drawn steps. Long scenarios never draw it."""
MULTI_MEMBER_SHARE = 0.2
"""The share of scenarios with three control planes, which cost several times as much."""
SLOW_RUNTIME_SHARE = 0.4
"""The share of scenarios whose runtimes take time, so that their kubelets run a task for each pod as on real nodes."""
NODE_CPU = "8"
"""All workloads fit into the smallest cluster, so no pod is pending in the end."""
TIGHT_PODS = 3
"""The quota of the namespace ``tight``. Its Deployment wants more pods."""


class ScenarioWorkload(msgspec.Struct, frozen=True):
    """A workload that the simulated user wants.

    ``kind`` is Deployment, StatefulSet, DaemonSet or Job. The ``replicas`` of a Job are its completions.
    """

    kind: str
    name: str
    replicas: int
    version: int = 1
    cpu_millis: int = 250
    probe: bool = False


class Scale(msgspec.Struct, frozen=True):
    name: str
    replicas: int


class Update(msgspec.Struct, frozen=True):
    name: str
    version: int


class Remove(msgspec.Struct, frozen=True):
    name: str
    propagation: str = "Background"


class Replace(msgspec.Struct, frozen=True):
    """Delete a workload and create it again as soon as it is gone, while some of its old pods may still exist."""

    name: str
    propagation: str = "Background"


class DeletePod(msgspec.Struct, frozen=True):
    """Delete the pod at position ``share`` (0 to 1) in the list of pods. ``force``: without a grace period, except for
    pods of a StatefulSet, whose names must be free before they are used again."""

    share: float
    force: bool = False


class Write(msgspec.Struct, frozen=True):
    """Write a new value to a ConfigMap. The module ``ledger`` later checks that the write was not lost."""

    name: str
    value: str


class KillInformer(msgspec.Struct, frozen=True):
    """Kill the informer at position ``share`` (0 to 1) in the list of informers."""

    share: float


class FailStarts(msgspec.Struct, frozen=True):
    """Kill the informer or kubelet at list position ``share`` (0 to 1), and make its next ``times`` starts fail."""

    share: float
    times: int


class KillWriter(msgspec.Struct, frozen=True):
    """Kill the writing actor at list position ``share`` (0 to 1) after a write is applied and before it is answered.
    Its next instance sees watch events ``lag`` seconds late."""

    share: float
    lag: float = 0.0


class CompactAndCut(msgspec.Struct, frozen=True):
    """Cut the watches of ``resource`` and compact the history, so that their caches have to list again."""

    resource: str


class LoseMember(msgspec.Struct, frozen=True):
    """Cut the power of the member at list position ``share`` (0 to 1), or of the ``leader`` of the controllers."""

    share: float
    leader: bool


class IsolateMember(msgspec.Struct, frozen=True):
    """Disconnect a member, chosen as for ``LoseMember``, from the other members."""

    share: float
    leader: bool


class ReconnectMembers(msgspec.Struct, frozen=True):
    """Reconnect the members, and restart those without power."""


Action = (
    Scale
    | Update
    | Remove
    | Replace
    | DeletePod
    | Write
    | KillOne
    | FailStarts
    | KillInformer
    | KillWriter
    | CompactAndCut
    | LoseMember
    | IsolateMember
    | ReconnectMembers
    | Fault
)


class ScenarioStep(msgspec.Struct, frozen=True):
    at: float
    act: Action


class Scenario(msgspec.Struct, frozen=True):
    seed: int
    seconds: float
    """The length of the period in which the user's actions and the faults happen."""
    members: int
    """The number of control planes: one, or three that share a log."""
    nodes: int
    start_seconds: float
    """The shortest time that a container takes to start; the longest is twice that."""
    tight: bool
    """Whether a namespace has a quota that is smaller than its Deployment."""
    crowded: bool
    """Whether the namespace ``crowded`` has a Deployment with a host port and more pods than there are nodes."""
    workloads: tuple[ScenarioWorkload, ...]
    steps: tuple[ScenarioStep, ...]
    latency_seconds: float = 0.0
    """The longest time that an operation of a node's runtime takes. With 0, kubelets drive pods in their handler."""


def draw_scenario(seed: int) -> Scenario:
    """The scenario of ``seed``."""
    source = random.Random(f"swarm/{seed}")
    members = 3 if source.random() < MULTI_MEMBER_SHARE else 1
    nodes = source.choice((3, 3, 3, 4, 5, 10)) if members == 1 else source.choice((3, 4, 6))
    workloads = tuple(_draw_workload(source, number) for number in range(source.randint(1, 3)))
    names = list(node_names(nodes, members))
    long_chaos = source.random() < LONG_CHAOS_SHARE
    times = sorted(source.uniform(0.0, CHAOS_SECONDS) for _ in range(source.randint(8, 18)))
    actions = (*ACTIONS, *(MEMBER_FAULTS if members > 1 else ()), *(() if long_chaos else ((HEAL_WEIGHT, Heal),)))
    steps = tuple(ScenarioStep(round(seconds, 3), _draw_action(source, workloads, names, actions)) for seconds in times)
    return Scenario(
        seed=seed,
        seconds=LONG_CHAOS_SECONDS if long_chaos else CHAOS_SECONDS,
        members=members,
        nodes=nodes,
        start_seconds=source.choice((0.0, 0.2, 1.0)),
        tight=source.random() < 0.4,
        crowded=source.random() < 0.4,
        workloads=workloads,
        steps=steps,
        latency_seconds=_draw_latency(seed),
    )


def _draw_latency(seed: int) -> float:
    """Draw the latency of the runtimes from a random source of its own, which leaves the other draws unaffected."""
    source = random.Random(f"swarm/latency/{seed}")
    return source.choice((0.01, 0.1, 1.0)) if source.random() < SLOW_RUNTIME_SHARE else 0.0


def node_names(nodes: int, members: int) -> Iterator[str]:
    """The names of the nodes, which are distributed over the members."""
    if members == 1:
        yield from (f"node-{number + 1}" for number in range(nodes))
        return
    for member in range(1, members + 1):
        yield from (f"node-{member}-{number + 1}" for number in range(node_count(nodes, members, member)))


def node_count(nodes: int, members: int, member: int) -> int:
    """How many of ``nodes`` the member runs."""
    return (nodes + members - max(member, 1)) // members


def _draw_workload(source: random.Random, number: int) -> ScenarioWorkload:
    kind = source.choice(("Deployment", "Deployment", "StatefulSet", "StatefulSet", "DaemonSet", "Job", "Job"))
    return ScenarioWorkload(
        kind,
        f"{kind.lower()}-{number}",
        source.randint(1, 5),
        cpu_millis=source.choice((100, 250, 1000)),
        probe=source.random() < 0.5,
    )


USER_ACTIONS = ((4, Scale), (4, Update), (1, Remove), (3, Replace), (4, DeletePod), (5, Write))
CRASH_FAULTS = ((6, KillOne), (3, KillInformer), (2, FailStarts), (6, KillWriter), (2, PowerOff), (2, PowerOn))
NETWORK_FAULTS = ((2, Partition), (2, Drop), (2, Late), (2, Delay), (5, Lag))
WATCH_FAULTS = ((2, CutWatches), (2, CompactAndCut), (1, Compact))
MACHINE_FAULTS = ((1, SlowDisk), (1, FailPull), (1, ClockSkew))
ACTIONS = (*USER_ACTIONS, *CRASH_FAULTS, *NETWORK_FAULTS, *WATCH_FAULTS, *MACHINE_FAULTS)
MEMBER_FAULTS = ((4, LoseMember), (4, IsolateMember), (4, ReconnectMembers))
WATCHED = ("pods*", "pods*", "nodes*", "replicasets*", "statefulsets*", "deployments*", "jobs*", "endpointslices*", "*")
"""Patterns of watched resources. Pods occur more often because most decisions depend on them."""


Weights = tuple[tuple[int, type], ...]


def _draw_action(
    source: random.Random, workloads: tuple[ScenarioWorkload, ...], nodes: list[str], actions: Weights
) -> Action:
    [kind] = source.choices([kind for _, kind in actions], weights=[weight for weight, _ in actions])
    chosen, node, share = source.choice(workloads), source.choice(nodes), source.random()
    return _draw_user_action(kind, source, chosen, share) or _draw_fault(kind, source, node, nodes, share)


def _draw_user_action(kind: type, source: random.Random, chosen: ScenarioWorkload, share: float) -> Action | None:
    if kind is Scale:
        return Scale(chosen.name, source.randint(0, 6))
    if kind is Update:
        return Update(chosen.name, source.randint(1, 4))
    if kind is Remove:
        return Remove(chosen.name, source.choice(("Background", "Foreground")))
    if kind is Replace:
        return Replace(chosen.name, source.choice(("Background", "Foreground")))
    if kind is DeletePod:
        return DeletePod(share, source.random() < 0.3)
    if kind is Write:
        return Write(f"ledger-{source.randint(1, 3)}", f"{source.getrandbits(32):08x}")
    return None


def _draw_fault(kind: type, source: random.Random, node: str, nodes: list[str], share: float) -> Action:
    user_pattern = source.choice(("*", "system:node:*", "system:serviceaccount:*", "system:kube-scheduler"))
    watched, leader = source.choice(WATCHED), source.random() < 0.6
    factories: dict[type, Callable[[], Action]] = {
        KillOne: lambda: KillOne(share),
        KillInformer: lambda: KillInformer(share),
        FailStarts: lambda: FailStarts(share, source.randint(1, 3)),
        KillWriter: lambda: KillWriter(share, source.choice((0.0, 2.0))),
        PowerOff: lambda: PowerOff(node),
        PowerOn: lambda: PowerOn(node),
        Partition: lambda: Partition(tuple(source.sample(nodes, source.randint(1, 2)))),
        Drop: lambda: Drop(round(share * 0.4, 3), user_pattern),
        Late: lambda: Late(round(share * 0.4, 3), source.choice((0.1, 1.0, 5.0)), user_pattern),
        Delay: lambda: Delay(round(share * 3.0, 3), user_pattern),
        Lag: lambda: Lag(source.choice((0.05, 0.5, 2.0, 8.0)), source.choice((watched, "*/pods"))),
        CutWatches: lambda: CutWatches(watched, silent=share < 0.25),
        CompactAndCut: lambda: CompactAndCut(watched),
        Compact: Compact,
        SlowDisk: lambda: SlowDisk(round(share, 3)),
        FailPull: lambda: FailPull(f"*:{source.randint(1, 4)}", "manifest unknown"),
        ClockSkew: lambda: ClockSkew(node, round(share * 1200.0 - 600.0, 1)),
        Heal: Heal,
        LoseMember: lambda: LoseMember(share, leader),
        IsolateMember: lambda: IsolateMember(share, leader),
        ReconnectMembers: ReconnectMembers,
    }
    return factories[kind]()


def max_cache_lag(scenario: Scenario) -> float:
    """The maximum age of the cached state on which a controller acts, given the faults of this scenario."""
    acts = [step.act for step in scenario.steps]
    if scenario.members > 1 or any(isinstance(act, CutWatches) and act.silent for act in acts):
        return 180.0
    if any(isinstance(act, LOSSY_FAULTS) for act in acts):
        return 90.0
    lags = [act.seconds for act in acts if isinstance(act, Lag)] + [
        act.lag for act in acts if isinstance(act, KillWriter)
    ]
    return RESTART_SECONDS + max(lags, default=0.0)


RESTART_SECONDS = 10.0
"""The time that a killed actor needs at most to restart and to fill its cache."""
LOSSY_FAULTS = (Drop, Late, Delay, SlowDisk)
"""Faults after which lists and watches are retried with increasing back-off."""


def describe_step(step: ScenarioStep) -> str:
    """Formats a step as one line: its time and its action."""
    return f"{step.at:7.3f} s  {step.act!r}"
