"""Simulates the group of one to five members that a seed determines, and runs all checkers."""

from tests.store.simulation.universe import Simulation


def run_seed(seed: int) -> dict[str, int]:
    universe = Simulation(seed)
    universe.live()
    return {
        **universe.tally,
        "operations": len(universe.operations),
        "committed entries": len(universe.safety.committed),
        "undecided keys": universe.undecided,
    }
