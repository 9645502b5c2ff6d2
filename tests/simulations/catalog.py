"""The seeded simulations."""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Simulation:
    """A module with a function ``run_seed(seed)``, which raises an exception or returns counts of events by name.

    The module may define ``prepare_process()``, which each worker calls once, and ``REQUIRED_EVENTS``, the events
    without which a long run fails.
    """

    name: str
    module: str
    seeds: int
    """The default number of seeds."""
    nightly_seeds: int
    timeout_seconds: float = 60
    """The real time after which a seed counts as hanging."""
    collect_interval: int = 0
    """If set, the garbage collector runs only after this many seeds."""
    needs_root: bool = False


SIMULATIONS = {
    simulation.name: simulation
    for simulation in (
        Simulation("cluster", "tests.cluster.simulation", 60, 240, timeout_seconds=600, collect_interval=8),
        Simulation("histories", "tests.histories.simulation", 60, 2000, timeout_seconds=300, collect_interval=8),
        Simulation("store", "tests.store.simulation.seed", 1000, 3000, timeout_seconds=600, collect_interval=25),
        Simulation("actors", "tests.actors.simulation", 300, 1700, timeout_seconds=20),
        Simulation("remoting", "tests.remoting.simulation", 100, 400, timeout_seconds=15),
        Simulation("restarts", "tests.actors.restarts.simulation", 20, 500),
        Simulation("shuffle", "tests.actors.shuffle", 2, 5, timeout_seconds=900),
        Simulation("powercut", "tests.powercut.simulation", 1000, 9000),
        Simulation("corruption", "tests.powercut.fuzz", 4000, 26000),
        Simulation("kills", "tests.powercut.kill", 2, 6, timeout_seconds=600),
        Simulation("full-disks", "tests.store.full_disks.simulation", 100, 1000),
        Simulation("members", "tests.store.members.simulation", 3, 10, timeout_seconds=600),
        Simulation("references", "tests.controllers.reference_simulation", 20, 300),
        Simulation("scheduler", "tests.scheduler.cycle_simulation", 1000, 5000),
        Simulation("preemption", "tests.scheduler.preemption_simulation", 1000, 5000),
        Simulation("caches", "tests.apiserver.cache_simulation", 10, 100, timeout_seconds=300),
        Simulation("connections", "tests.apiserver.http.protocols.simulation", 50, 500, timeout_seconds=300),
        Simulation("why", "tests.diagnostics.generated.simulation", 20, 100, timeout_seconds=600),
        Simulation("operations", "tests.operations.simulation", 5, 5, timeout_seconds=3600, needs_root=True),
        Simulation("postgres", "tests.actors.bad_days.postgres", 5, 10, timeout_seconds=1800, needs_root=True),
        Simulation("etcd", "tests.actors.bad_days.etcd", 2, 4, timeout_seconds=1800),
        Simulation("laptop", "tests.laptop.simulation", 9, 9, timeout_seconds=3600, needs_root=True),
    )
}
