"""Starts the cluster of a test in the form that the test and its fixtures need, and runs async tests."""

import asyncio
import contextvars
import inspect
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from itertools import chain
from pathlib import Path
from typing import Any

import pytest

from actors.testing import DeterministicLoop, NotSimulated
from orchestrator.embedding.blocking import BlockingCluster, ClusterProxy, get_portal
from orchestrator.embedding.cluster import Cluster
from orchestrator.embedding.verbs import get_runtime
from orchestrator.embedding.virtual_time.clock import running_loop
from orchestrator.testing.failure import build_report_sections
from orchestrator.testing.loops.awaiting import awaits_cluster
from orchestrator.testing.loops.idle_portal import IdlePortal
from orchestrator.testing.loops.selection import SelectedLoop, select_loop
from orchestrator.testing.loops.threads import ThreadTolerantLoop
from orchestrator.testing.pending_notices import take_record, warn_about_faults
from orchestrator.testing.shared import NamespacedCluster, restore_afterwards


@dataclass
class ClusterSetup:
    """How the cluster of a test is created, and that cluster while it runs."""

    options: dict[str, Any]
    seed: int | None
    shared: bool
    replay: str
    folder: Path
    cluster: ClusterProxy | None = None


@contextmanager
def start_cluster(request: pytest.FixtureRequest, setup: ClusterSetup) -> Iterator[ClusterProxy]:
    """The running cluster of the requesting test."""
    test = request.node.obj  # While the test runs, this may be a synchronous wrapper of pytest-asyncio.
    is_async = inspect.iscoroutinefunction(test if running_loop() is None else inspect.unwrap(test))
    definitions = chain.from_iterable(request.node._fixtureinfo.name2fixturedefs.values())
    is_awaited = is_async or any(awaits_cluster(definition.func) for definition in definitions)
    if setup.shared:
        running = _join_shared_cluster(request, setup, is_awaited)
    elif is_async and (selected := select_test_loop(request, setup)):
        running = _run_on_test_loop(setup, selected.portal)
    else:
        running = _run_in_thread(setup, is_awaited)
    with running as cluster:
        setup.cluster = cluster
        try:
            yield cluster
        finally:
            setup.cluster = None  # pytest keeps the setup until the session ends.
    if not setup.shared:
        warn_about_faults(request.node, take_record(request.config, get_runtime(cluster.cluster)))


def take_shared_record(config: pytest.Config, shared: ClusterProxy) -> list[str]:
    """Like ``take_record``, for a cluster that still runs."""
    return get_portal(shared).call_function(lambda: take_record(config, get_runtime(shared.cluster)))


def select_test_loop(request: pytest.FixtureRequest, setup: ClusterSetup) -> SelectedLoop | None:
    is_real = setup.shared or setup.options["serve"] or setup.options["clock"] == "real"
    return select_loop(request, seed=None if setup.shared else setup.seed, is_simulated=not is_real)


@contextmanager
def _join_shared_cluster(
    request: pytest.FixtureRequest, setup: ClusterSetup, is_awaited: bool
) -> Iterator[ClusterProxy]:
    tenants = request.getfixturevalue("_podium_shared")
    tenants.count += 1
    shared = tenants.get_or_start(setup.options)
    take_shared_record(request.config, shared)  # The warnings of the module's fixtures do not concern this test.
    tenant = NamespacedCluster(shared, f"test-{tenants.count}", awaited=is_awaited, folder=setup.folder)
    tenant.replay = setup.replay
    try:
        with restore_afterwards(shared):
            yield tenant
    finally:
        tenant.delete_own_namespace()
    warn_about_faults(request.node, take_shared_record(request.config, shared))


@contextmanager
def _run_on_test_loop(setup: ClusterSetup, portal: IdlePortal) -> Iterator[ClusterProxy]:
    cluster = portal.call_function(lambda: _create_cluster(setup))
    portal.call(cluster.__aenter__())
    with ExitStack() as cleanup:
        cleanup.callback(lambda: portal.call(cluster.__aexit__(None, None, None)))
        if setup.options["serve"]:
            cleanup.enter_context(portal.serve_while_lent(get_runtime(cluster).has_https_clients))
        yield ClusterProxy(cluster, portal, awaitable=True)


@contextmanager
def _run_in_thread(setup: ClusterSetup, is_awaited: bool) -> Iterator[ClusterProxy]:
    if setup.seed is not None:
        raise pytest.UsageError("a seed needs an async test that names its fixtures: a thread's timing would show")
    serves_in_real_time = setup.options["serve"] and setup.options["clock"] not in ("virtual", "auto")
    with BlockingCluster(lambda: _create_cluster(setup), serve=serves_in_real_time) as blocking:
        yield ClusterProxy(blocking.cluster, get_portal(blocking), awaitable=True) if is_awaited else blocking


def _create_cluster(setup: ClusterSetup) -> Cluster:
    loop, cluster = asyncio.get_running_loop(), Cluster(**setup.options)
    cluster.folder = setup.folder
    cluster.replay = (
        f"{setup.replay} --podium-seed {loop.seed}" if isinstance(loop, DeterministicLoop) else setup.replay
    )
    if isinstance(loop, ThreadTolerantLoop):
        loop.on_thread_use = lambda: setattr(cluster, "replay", setup.replay)
    return cluster


def run_async_test(item: pytest.Function, setup: ClusterSetup) -> bool:
    """Run the test if its loop is Podium's. False: another plugin runs the test."""
    if (selected := select_test_loop(item._request, setup)) is None:
        return False
    if setup.cluster is not None and get_portal(setup.cluster) is selected.portal:
        _replace_proxies(item.funcargs, setup.cluster)
    if selected.runner is not None:
        arguments = {name: item.funcargs[name] for name in item._fixtureinfo.argnames}
        selected.runner.run(selected.test(**arguments), context=contextvars.copy_context())
    return selected.runner is not None


def _replace_proxies(arguments: dict[str, Any], proxy: ClusterProxy) -> None:
    """Give a test on the cluster's loop the cluster itself, unless a fixture has added attributes to the proxy."""
    is_unchanged = vars(proxy).keys() == vars(ClusterProxy(proxy.cluster, get_portal(proxy))).keys()
    for name, value in arguments.items():
        if value is proxy and is_unchanged:
            arguments[name] = proxy.cluster
        elif value is proxy.client:
            arguments[name] = proxy.cluster.client


def explain_failure(proxy: ClusterProxy, failure: BaseException) -> list[tuple[str, str]]:
    """Add the cluster's notes to ``failure``, and return the titles and texts of the report's sections."""
    cluster: Any = proxy.cluster
    get_runtime(cluster).explain_failure(failure)
    if isinstance(failure, NotSimulated):
        failure.add_note(
            "A test can use threads if it has neither the option seed= of its mark nor --podium-seed. "
            "For sockets and processes, use @pytest.mark.cluster(serve=True)."
        )
    try:
        sections = proxy.call(build_report_sections(cluster, failure))
    except Exception as error:  # An error of the report must not hide the test's own failure.
        sections = [("cluster", f"its state could not be read: {error!r}")]
    return [*sections, ("replay", cluster.replay)] if cluster.replay else sections
