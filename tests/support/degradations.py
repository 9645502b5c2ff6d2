"""Reads the background work that keeps failing."""

from actors import Actor
from orchestrator.health import list_lasting_failures


def read_causes(system):
    """The cause of each kind of work that keeps failing, by the name of the work."""
    return {failure.name: failure.cause for failure in list_lasting_failures(system)}


async def run_in_actor(system, coroutine):
    """Run a coroutine in an actor that stays, so that its reports and background tasks count."""

    class Runner(Actor):
        async def start(self):
            await coroutine

    await system.spawn(Runner)
