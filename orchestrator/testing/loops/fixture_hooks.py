"""Hooks around the fixtures of async tests with clusters."""

import inspect
from collections.abc import Callable, Generator, Iterator
from functools import partial
from types import MethodType
from typing import Any

import pytest

from orchestrator.embedding.proxies.portal import Portal
from orchestrator.testing.loops.awaiting import is_async_function, passes_coroutines_on
from orchestrator.testing.loops.selection import LOOP_KEY, SelectedLoop


class FixtureHooks:
    """``select_loop`` returns None for a request that does not belong to an async test with a cluster."""

    def __init__(self, select_loop: Callable[[pytest.FixtureRequest], SelectedLoop | None]) -> None:
        self._select_loop = select_loop

    @pytest.hookimpl(specname="pytest_fixture_setup", wrapper=True, tryfirst=True)
    def pytest_lend_loop(self, fixturedef: Any, request: pytest.FixtureRequest) -> Generator[None, Any, Any]:
        """Lend the test's loop during the set-up and the teardown of a synchronous fixture."""
        if (selected := request.node.stash.get(LOOP_KEY, None)) is None:
            return (yield)
        if passes_coroutines_on(fixturedef.func, fixturedef.argname, selected.test):
            return (yield from _provide_coroutines(request, selected.portal))
        set_lent, is_synchronous = selected.portal.set_lent, not is_async_function(fixturedef.func)
        request.addfinalizer(partial(set_lent, False))  # Finalizers run in reverse order.
        was_lent = set_lent(is_synchronous)
        try:
            return (yield)
        finally:
            set_lent(was_lent)
            request.addfinalizer(partial(set_lent, is_synchronous))

    @pytest.hookimpl(specname="pytest_fixture_setup", wrapper=True, trylast=True)
    def pytest_run_async_fixture(self, fixturedef: Any, request: pytest.FixtureRequest) -> Generator[None, Any, Any]:
        """Run an async fixture that no other plugin has taken on the test's loop."""
        if not is_async_function(fixturedef.func) or (selected := self._select_loop(request)) is None:
            return (yield)
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(fixturedef, "func", _make_synchronous(fixturedef.func, selected.portal))
            return (yield)


def _provide_coroutines(request: pytest.FixtureRequest, portal: Portal) -> Generator[None, Any, Any]:
    """Let the cluster's methods return coroutines during the set-up and the teardown of a fixture."""
    set_awaited = partial(setattr, portal, "is_always_awaited")
    request.addfinalizer(partial(set_awaited, False))
    set_awaited(True)
    try:
        return (yield)
    finally:
        set_awaited(False)
        request.addfinalizer(partial(set_awaited, True))


def _make_synchronous(function: Callable[..., Any], portal: Portal) -> Callable[..., Iterator[Any]]:
    if inspect.ismethod(function):  # pytest binds the method again, to the instance of the test.
        return MethodType(_make_synchronous(function.__func__, portal), function.__self__)

    def run_fixture(*args: Any, **fixtures: Any) -> Iterator[Any]:
        result, end = function(*args, **fixtures), object()

        async def resume_generator() -> Any:
            return await anext(result, end)

        if inspect.iscoroutine(result):
            yield portal.call(result)
        else:
            while (value := portal.call(resume_generator())) is not end:
                yield value

    return run_fixture
