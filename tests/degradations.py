"""Reads the background work that keeps failing."""

from orchestrator.health import list_lasting_failures


def read_causes(system):
    """The cause of each kind of work that keeps failing, by the name of the work."""
    return {failure.name: failure.cause for failure in list_lasting_failures(system)}
