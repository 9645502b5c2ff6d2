"""Finds the event loop on which pytest-asyncio or anyio will run an async test, or creates a loop for the test."""

import asyncio
import re
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass
from functools import partial
from typing import Any
from unittest import TestCase

import pytest

from actors.testing import DeterministicLoop
from orchestrator.embedding.virtual_time.clock import running_loop
from orchestrator.testing.loops.idle_portal import IdlePortal
from orchestrator.testing.loops.threads import ThreadTolerantLoop

DEFAULT_SEED = 1
ASYNCIO_FIXTURE = re.compile(r"_\w+_scoped_runner|(_\w+_)?event_loop|.*<event_loop>")
"""The fixture that pytest-asyncio adds to a test: a runner since version 1.1, and before that a loop."""


@dataclass(frozen=True)
class SelectedLoop:
    """The loop of the function ``test``. ``runner`` is None if another plugin owns the loop and runs the test."""

    portal: IdlePortal
    runner: asyncio.Runner | None
    test: Callable[..., Any]


LOOP_KEY = pytest.StashKey[SelectedLoop]()


def select_loop(request: pytest.FixtureRequest, *, seed: int | None, is_simulated: bool) -> SelectedLoop | None:
    """The loop of the requesting test, which stays open until the requesting fixture has ended.

    None if the loop cannot be known before the test, or runs already.
    """
    item = request.node
    if running_loop() is not None or isinstance(item.instance, TestCase):
        return None
    if LOOP_KEY not in item.stash:
        cleanup, runner = ExitStack(), None
        loop = _find_loop_of_plugin(request, cleanup)
        item.addfinalizer(cleanup.close)
        if loop is None and _is_run_by_pytest_asyncio(item) and seed is None:
            return None
        if loop is None or (seed is not None and not isinstance(loop, DeterministicLoop)):
            runner = cleanup.enter_context(_create_runner(seed, is_simulated))
            loop = runner.get_loop()
        item.stash[LOOP_KEY] = SelectedLoop(IdlePortal(loop), runner, item.obj)
        cleanup.callback(item.stash.__delitem__, LOOP_KEY)  # A plugin may run the test again.
    selected: SelectedLoop = item.stash[LOOP_KEY]
    return selected


def _create_runner(seed: int | None, is_simulated: bool) -> asyncio.Runner:
    if seed is not None:
        return asyncio.Runner(loop_factory=partial(DeterministicLoop, seed, shuffle=True))
    if is_simulated:
        return asyncio.Runner(loop_factory=partial(ThreadTolerantLoop, DEFAULT_SEED))
    return asyncio.Runner(loop_factory=asyncio.SelectorEventLoop)  # Windows' default loop cannot serve.


def _is_run_by_pytest_asyncio(item: pytest.Item) -> bool:
    is_loaded = any(map(item.config.pluginmanager.has_plugin, ("asyncio", "pytest_asyncio", "pytest_asyncio.plugin")))
    return is_loaded and item.get_closest_marker("asyncio") is not None


def _find_loop_of_plugin(request: pytest.FixtureRequest, cleanup: ExitStack) -> asyncio.AbstractEventLoop | None:
    if _is_run_by_pytest_asyncio(request.node):
        names = list(filter(ASYNCIO_FIXTURE.fullmatch, request.node.fixturenames))
        value = request.getfixturevalue(names[-1]) if names else None
        return value.get_loop() if isinstance(value, asyncio.Runner) else value
    if "anyio_backend" not in request.fixturenames:
        return None
    from anyio.pytest_plugin import extract_backend_and_options, get_runner

    async def get_loop() -> asyncio.AbstractEventLoop:
        return asyncio.get_running_loop()

    backend, options = extract_backend_and_options(request.getfixturevalue("anyio_backend"))
    if backend != "asyncio":
        raise pytest.UsageError(f"{request.node.nodeid}: a cluster needs the anyio backend asyncio, found {backend}")
    return cleanup.enter_context(get_runner(backend, options)).run_fixture(get_loop, {})
