"""Runs a program reproducibly: the same seed gives the same run."""

from collections.abc import Coroutine
from typing import Any

from actors.testing import run as run_actors


def run[T](main: Coroutine[Any, Any, T], *, seed: int) -> T:
    """Run ``main`` in virtual time on a deterministic loop and return its result.

    The same seed, Python minor version and lock file give the same run: keys, names, uids and the order of all events
    follow from ``seed``. Threads, sockets and TLS are not available; code that needs them raises
    ``actors.testing.NotSimulated``. Exceptions get a note with the call that repeats the run.
    """
    try:
        return run_actors(main, seed=seed, shuffle=True)
    except Exception as failure:
        failure.add_note(f"replay: podium.testing.run({getattr(main, '__qualname__', 'main')}(...), seed={seed})")
        raise
