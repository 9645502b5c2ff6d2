"""The cells of scheduler_perf: which objects they create in which order, and which pods are measured.

The data is from ``test/integration/scheduler_perf/*/performance-config.yaml`` of Kubernetes 1.37.2.
"""

from dataclasses import dataclass, replace

MOON_ZONES = ("moon-1", "moon-2", "moon-3")


@dataclass(frozen=True, slots=True)
class Nodes:
    count: int
    zones: tuple[str, ...] = ()
    tainted: bool = False
    name: str = ""
    """If set: a single node with this name and room for 90,000 pods."""


@dataclass(frozen=True, slots=True)
class Namespaces:
    prefix: str
    count: int
    team: str = ""


@dataclass(frozen=True, slots=True)
class Pods:
    """A step that creates ``count`` pods in each of ``namespaces`` namespaces ``<namespace>-<i>``. With ``wait``, it
    lasts until all are bound."""

    count: int
    shape: str
    namespace: str = ""
    namespaces: int = 0
    measured: bool = False
    wait: bool = True


@dataclass(frozen=True, slots=True)
class Service:
    namespace: str


@dataclass(frozen=True, slots=True)
class Churn:
    """Creates objects every ``seconds`` until the measurement ends. ``recreate``: and deletes the previous ones."""

    seconds: float
    what: tuple[str, ...]
    recreate: bool = False


@dataclass(frozen=True, slots=True)
class Delete:
    """Deletes the pods of step number ``step`` in the background."""

    step: int
    per_second: float


type Step = Nodes | Namespaces | Pods | Service | Churn | Delete


@dataclass(frozen=True, slots=True)
class Cell:
    """A test case of scheduler_perf."""

    name: str
    steps: tuple[Step, ...]

    def scaled(self, factor: float) -> Cell:
        return replace(self, steps=tuple(_scale_step(step, factor) for step in self.steps))


def _scale_step(step: Step, factor: float) -> Step:
    match step:
        case Nodes(name="") | Pods():
            return replace(step, count=max(1, round(step.count * factor)))
    return step


def _two_namespace_steps(
    shape: str, initial: int, measured: int, zones: tuple[str, ...] = (), second: str = ""
) -> tuple[Step, ...]:
    """Initial pods in one namespace and measured pods in another; the affinity terms select both."""
    return (
        Nodes(5000, zones),
        Namespaces("sched", 2),
        Pods(initial, shape, "sched-0"),
        Pods(measured, second or shape, "sched-1", measured=True),
    )


def _basic_steps(
    shape: str, initial: int, measured: int, zones: tuple[str, ...] = (), first: str = ""
) -> tuple[Step, ...]:
    return (Nodes(5000, zones), Pods(initial, first or shape), Pods(measured, shape, measured=True))


CELLS: tuple[Cell, ...] = (
    Cell("SchedulingBasic/5000Nodes_10000Pods", _basic_steps("default", 1000, 10_000)),
    Cell("SchedulingBasic/5000Nodes_50000Pods", _basic_steps("default", 5000, 50_000)),
    Cell("SchedulingPodAntiAffinity/5000Nodes_2000Pods", _two_namespace_steps("anti-affinity", 1000, 2000)),
    Cell(
        "SchedulingPodMatchingAntiAffinity/5000Nodes_5000Pods",
        _two_namespace_steps("anti-affinity", 1000, 5000, second="anti-affinity-label"),
    ),
    Cell("SchedulingPodAffinity/5000Nodes_5000Pods", _two_namespace_steps("affinity", 5000, 5000, ("zone1",))),
    Cell("SchedulingPreferredPodAffinity/5000Nodes_5000Pods", _two_namespace_steps("preferred-affinity", 5000, 5000)),
    Cell(
        "SchedulingPreferredPodAntiAffinity/5000Nodes_5000Pods",
        _two_namespace_steps("preferred-anti-affinity", 5000, 5000),
    ),
    Cell("SchedulingNodeAffinity/5000Nodes_10000Pods", _basic_steps("node-affinity", 5000, 10_000, ("zone1",))),
    Cell(
        "SchedulingRequiredPodAntiAffinityWithNSSelector/5000Nodes_2000Pods",
        (
            Nodes(6000),
            Namespaces("init-ns", 100, "devops"),
            Namespaces("measure-ns", 1, "devops"),
            Pods(40, "anti-affinity-namespaces", "init-ns", namespaces=100),
            Pods(2000, "anti-affinity-namespaces", "measure-ns-0", measured=True),
        ),
    ),
    Cell("TopologySpreading/5000Nodes_5000Pods", _basic_steps("spreading", 5000, 5000, MOON_ZONES, first="default")),
    Cell(
        "PreferredTopologySpreading/5000Nodes_5000Pods",
        _basic_steps("preferred-spreading", 5000, 5000, MOON_ZONES, first="default"),
    ),
    Cell(
        "DefaultTopologySpreading/5000Nodes_10000Pods",
        (
            Nodes(5000, MOON_ZONES),
            Namespaces("service-ns", 1),
            Service("service-ns-0"),
            Pods(5000, "default"),
            Pods(10_000, "label", "service-ns-0", measured=True),
        ),
    ),
    Cell(
        "SchedulingWithNodeInclusionPolicy/5000Nodes",
        (Nodes(4000), Nodes(1000, tainted=True), Pods(4000, "inclusion", measured=True)),
    ),
    Cell(
        "PreemptionAsync/5000Nodes",
        (
            Nodes(5000),
            Pods(20_000, "low"),
            Churn(0.2, ("preemptor",)),
            Pods(5000, "default", measured=True),
        ),
    ),
    Cell(
        "Unschedulable/5kNodes_100Init_10kPods",
        (
            Nodes(5000),
            Pods(100, "default"),
            Churn(0.2, ("large-cpu",)),
            Pods(10_000, "default", measured=True),
        ),
    ),
    Cell(
        "SchedulingDaemonset/15000Nodes",
        (Nodes(1, name="scheduler-perf-node"), Nodes(15_000), Pods(30_000, "daemonset", measured=True)),
    ),
    Cell(
        "SchedulingWhileGated/1Node_10000GatedPods",
        (
            Nodes(1, name="scheduler-perf-node"),
            Pods(10_000, "gated", wait=False),
            Pods(20_000, "light"),
            Delete(step=2, per_second=50.0),
            Pods(20_000, "light", measured=True),
        ),
    ),
    Cell(
        "SchedulingWithMixedChurn/5000Nodes_10000Pods",
        (
            Nodes(5000),
            Churn(1.0, ("node", "large-cpu", "service"), recreate=True),
            Pods(10_000, "default", measured=True),
        ),
    ),
    Cell(
        "SchedulingDeletedPodsWithFinalizers/5000Node_5000DeletingPods",
        (
            Nodes(5000),
            Pods(5000, "finalizer", wait=False),
            Delete(step=1, per_second=100.0),
            Pods(5000, "light", measured=True),
        ),
    ),
)
