"""What is measured: the size of the cluster, the number of pods, and the scenario."""

from dataclasses import dataclass

SCENARIOS = ("ready", "rolling", "scale", "failure", "churn", "standing", "services")


@dataclass(frozen=True, slots=True)
class BenchmarkCell:
    """One benchmark configuration. ``scenario`` is what happens after all pods are Ready and before they are
    deleted."""

    nodes: int
    pods: int
    deployments: int = 1
    rounds: int = 1
    scenario: str = "ready"
    seconds: float = 600.0
    """How long pods are created and deleted in the churn scenario."""
    rate: float = 200.0
    """Pods created per second of churn; as many are deleted."""
    services: int = 5000
    share: float = 0.1
    """The share of nodes that fail."""
    normal_events: bool = True
    """Whether the kubelets record normal Events besides warnings."""


CELLS: dict[str, BenchmarkCell] = {
    "100x1000": BenchmarkCell(100, 1000, rounds=5),
    "1000x5000": BenchmarkCell(1000, 5000, rounds=3),
    "1000x50x100": BenchmarkCell(1000, 5000, 50, rounds=3),
    "100x5000": BenchmarkCell(100, 5000, 5, rounds=2),
    "5000x1000": BenchmarkCell(5000, 1000, 1, rounds=2),
    "5000x5000": BenchmarkCell(5000, 5000, 5, rounds=2),
    "5000x30000": BenchmarkCell(5000, 30_000, 30),
    "5000x150000": BenchmarkCell(5000, 150_000, 150, scenario="standing", seconds=60.0, rate=20.0),
    "rolling": BenchmarkCell(100, 1000, rounds=2, scenario="rolling"),
    "scale": BenchmarkCell(100, 1000, rounds=2, scenario="scale"),
    "failure": BenchmarkCell(1000, 5000, 50, scenario="failure"),
    "churn": BenchmarkCell(100, 1000, scenario="churn"),
    "standing": BenchmarkCell(1000, 5000, 5, scenario="standing", seconds=60.0, rate=20.0),
    "services": BenchmarkCell(100, 1000, 50, scenario="services"),
}
"""The cells of ``make bench-reconcile`` by name."""
GROWTH_SERIES = {
    "pods": ("5000x1000", "5000x5000", "5000x30000", "5000x150000"),
    "nodes": ("100x5000", "1000x5000", "5000x5000"),
}
"""Series of cells in which one size grows, to compare the cost per pod."""
LONG_CELLS = ("5000x150000",)
"""The cells that the benchmark skips with ``--short``."""
SHORT_CHURN_SECONDS = 60.0
