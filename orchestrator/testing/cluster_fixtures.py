"""Implements the cluster fixtures of ``pytest_podium``, which registers these hooks when a test needs a cluster.

An async test with a cluster runs on the loop of its runner (pytest-asyncio, anyio), in virtual time. With a seed, or
without such a runner, it runs on a deterministic loop of its own. Other tests get a blocking cluster.
"""

from __future__ import annotations

import asyncio
import functools
import gc
import inspect
import warnings
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest

from orchestrator.cluster.host.gc_thresholds import EMBEDDED
from orchestrator.testing.isolation.defaults import ClientDefaults

DEFAULT_NODES = 3
DEFAULT_SEED = 1
FIXTURES = ("cluster", "kube_client", "kubeconfig")
HTTPS_FIXTURES = ("kubeconfig", "shared_cluster", "shared_kubeconfig")
"""Fixtures that need a cluster with an HTTPS port."""


@dataclass
class ClusterSetup:
    """How the cluster of a test is created, and the report if the test fails."""

    options: dict[str, Any]
    seed: int | None
    shared: bool
    replay: str
    folder: Path
    defaults: ClientDefaults | None = None
    sections: list[tuple[str, str]] = field(default_factory=list)


SETUP_KEY = pytest.StashKey[ClusterSetup]()


def prepare_items(items: list[pytest.Item]) -> None:
    """Make async tests start and stop their cluster on the loop that runs them."""
    for item in items:
        if isinstance(item, pytest.Function) and inspect.iscoroutinefunction(item.obj) and uses_cluster(item):
            item.obj = _wrap_async_test(item, item.obj)


def pytest_collection_finish(session: pytest.Session) -> None:
    """If a test uses a cluster, collect garbage less often, and freeze the imported modules. Saves 0.1 s."""
    if any(uses_cluster(item) for item in session.items):
        gc.freeze()
        EMBEDDED.raise_thresholds()


def uses_cluster(item: Any) -> bool:
    """Whether the test uses a fixture of this plugin. A project may define its own fixture ``cluster``."""
    known = getattr(getattr(item, "_fixtureinfo", None), "name2fixturedefs", {})
    return any(known[name][-1].func.__module__ == "pytest_podium" for name in FIXTURES if name in known)


def get_setup(item: pytest.Item | pytest.Module) -> ClusterSetup:
    """The setup from the marks of ``item`` and the command line. The closest mark wins. Raises ``UsageError``."""
    cached = item.stash.get(SETUP_KEY, None)
    if cached is not None:
        return cached
    options: dict[str, Any] = {}
    for mark in reversed(list(item.iter_markers("cluster"))):
        options |= mark.kwargs
    if "version" in options:
        from orchestrator.api.features.gates import parse_version

        try:
            parse_version(str(options["version"]))
        except ValueError as error:
            raise pytest.UsageError(f"{item.nodeid}: {error}") from error
    seed = options.pop("seed", None)
    module = isinstance(item, pytest.Module)  # For a module, this is the setup of the cluster that its tests share.
    shared = bool(options.pop("shared", False)) or module
    served = (
        any(name in HTTPS_FIXTURES for name in getattr(item, "fixturenames", ()))
        or bool(options.get("serve"))
        or module
    )
    if served and seed is not None:
        raise pytest.UsageError(f"{item.nodeid}: a cluster with an HTTPS port cannot have a seed: it runs in real time")
    command_line_seed = item.config.getoption("--podium-seed")
    if command_line_seed is not None and not served:
        seed = command_line_seed
    options = {"nodes": DEFAULT_NODES, "serve": served, "clock": "real" if served or shared else "virtual", **options}
    setup = item.stash[SETUP_KEY] = ClusterSetup(options, seed, shared, f"pytest {item.nodeid}", item.path.parent)
    return setup


class LazyCluster:
    """Represents the cluster while the fixtures of an async test run. The first method that is awaited starts it."""

    def __init__(self, setup: ClusterSetup) -> None:
        self._setup = setup
        self._started: Any = None

    async def begin(self) -> Any:
        if self._started is None:
            self._started = _create_cluster(self._setup)
            await self._started.__aenter__()
            if self._setup.defaults is not None:
                self._setup.defaults.connect(self._started)
        return self._started

    async def end(self) -> None:
        if self._started is not None:
            await self._started.__aexit__(None, None, None)

    def __getattr__(self, name: str) -> Any:
        if self._started is not None:
            return getattr(self._started, name)
        if name == "faults":
            return LazyPart(self, name)

        async def call_when_started(*args: Any, **options: Any) -> Any:
            return await getattr(await self.begin(), name)(*args, **options)

        return call_when_started


class LazyPart:
    """A proxy for the ``client`` or the ``faults`` of a ``LazyCluster``. Awaiting a method starts the cluster."""

    def __init__(self, cluster: LazyCluster, part: str) -> None:
        self._cluster = cluster
        self._part = part

    def __getattr__(self, name: str) -> Any:
        async def call_when_started(*args: Any, **options: Any) -> Any:
            return await getattr(getattr(await self._cluster.begin(), self._part), name)(*args, **options)

        return call_when_started


def _create_cluster(setup: ClusterSetup) -> Any:
    from actors.testing import DeterministicLoop
    from orchestrator.embedding import Cluster

    loop = asyncio.get_running_loop()
    seeded = isinstance(loop, DeterministicLoop)
    new_cluster = Cluster(**setup.options)
    new_cluster.folder = setup.folder
    new_cluster.replay = (
        f"{setup.replay} --podium-seed {loop.seed}" if isinstance(loop, DeterministicLoop) and seeded else setup.replay
    )
    return new_cluster


def _wrap_async_test(item: pytest.Function, test: Callable[..., Any]) -> Callable[..., Any]:
    @functools.wraps(test)
    async def run_test(*args: Any, **values: Any) -> None:
        setup = get_setup(item)
        if setup.shared:
            await test(*args, **values)
        elif setup.seed is None or _is_deterministic():
            await _run_with_cluster(item, setup, functools.partial(test, *args), values)
        else:
            await asyncio.to_thread(_run_seeded, item, setup, functools.partial(test, *args), values)

    return run_test


def _is_deterministic() -> bool:
    from actors.testing import DeterministicLoop

    return isinstance(asyncio.get_running_loop(), DeterministicLoop)


def _run_seeded(item: pytest.Function, setup: ClusterSetup, test: Callable[..., Any], values: dict[str, Any]) -> None:
    from actors.testing import run

    assert setup.seed is not None, "only a test with a seed is run on a loop of its own"
    run(_run_with_cluster(item, setup, test, values), seed=setup.seed, shuffle=True)


async def _run_with_cluster(
    item: pytest.Function, setup: ClusterSetup, test: Callable[..., Any], values: dict[str, Any]
) -> None:
    lazy: Any = values.get("cluster") or item.funcargs.get("cluster") or LazyCluster(setup)
    cluster = await lazy.begin()
    try:
        live = {"cluster": cluster, "kube_client": cluster.client}
        await test(**{name: live.get(name, value) for name, value in values.items()})
    except Exception as failure:
        await _record_failure_report(setup, cluster, failure)
        raise
    finally:
        await lazy.end()


async def _record_failure_report(setup: ClusterSetup, cluster: Any, failure: Exception) -> None:
    from orchestrator.testing.failure import build_report_sections

    try:
        setup.sections = await build_report_sections(cluster, failure)
    except Exception as error:  # an error of the report must not hide the test's own failure
        setup.sections = [("cluster", f"its state could not be read: {error!r}")]
    setup.sections.append(("replay", cluster.replay))


@pytest.hookimpl(tryfirst=True)
def pytest_pyfunc_call(pyfuncitem: pytest.Function) -> bool | None:
    """Run async tests with clusters that no other plugin runs."""
    if not inspect.iscoroutinefunction(pyfuncitem.obj) or not uses_cluster(pyfuncitem):
        return None
    if pyfuncitem.funcargs.get("anyio_backend"):
        return None
    setup = get_setup(pyfuncitem)
    values = {name: pyfuncitem.funcargs[name] for name in pyfuncitem._fixtureinfo.argnames}
    if setup.shared or setup.options["serve"] or setup.options["clock"] == "real":
        with asyncio.Runner(loop_factory=asyncio.SelectorEventLoop) as runner:  # Windows' default cannot serve.
            runner.run(pyfuncitem.obj(**values))
        return True
    from actors.testing import run

    seed = DEFAULT_SEED if setup.seed is None else setup.seed
    run(pyfuncitem.obj(**values), seed=seed, shuffle=True)
    return True


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item: pytest.Item, call: pytest.CallInfo[None]) -> Iterator[None]:
    outcome: Any = yield
    report = outcome.get_result()
    setup = item.stash.get(SETUP_KEY, None)
    if setup is not None and setup.shared and call.when == "call":
        _record_shared_sessions(item, setup)
    if setup is None or call.when != "call" or not report.failed:
        return
    blocking: Any = getattr(item, "funcargs", {}).get("cluster")
    if hasattr(blocking, "call") and call.excinfo is not None and isinstance(call.excinfo.value, Exception):
        blocking.call(_record_failure_report(setup, blocking.cluster, call.excinfo.value))
    report.sections.extend((f"podium: {title}", text) for title, text in setup.sections)


def _record_shared_sessions(item: Any, setup: ClusterSetup) -> None:
    """Take the sessions of this test from its shared cluster, so that the next test does not report them."""
    from orchestrator.testing.failure import forget_sessions, list_simulation_sections

    blocking = item.funcargs.get("shared_cluster")
    if (shared := blocking.cluster if blocking else item.funcargs.get("cluster")) is not None:
        setup.sections = list_simulation_sections(shared)
        forget_sessions(shared)


def provide_cluster(request: pytest.FixtureRequest, defaults: ClientDefaults) -> Iterator[Any]:
    item = request.node
    setup = get_setup(item)
    setup.defaults = defaults
    is_async = inspect.iscoroutinefunction(item.obj)
    if setup.shared:
        from orchestrator.testing.shared import NamespacedCluster

        tenants = request.getfixturevalue("_podium_shared")
        tenants.count += 1
        blocking_cluster = tenants.get_or_start(setup.options)
        tenant = NamespacedCluster(blocking_cluster, f"test-{tenants.count}", awaited=is_async, folder=setup.folder)
        defaults.connect(tenant)
        yield tenant
        tenant.delete_own_namespace()
    elif is_async:
        yield (lazy := LazyCluster(setup))
        _warn_about_faults(lazy._started)
    else:
        with _start_blocking_cluster(setup) as blocking_cluster:
            defaults.connect(blocking_cluster)
            yield blocking_cluster
        _warn_about_faults(blocking_cluster.cluster)


def _warn_about_faults(stopped_cluster: Any) -> None:
    from orchestrator.embedding.verbs import get_runtime

    for line in get_runtime(stopped_cluster).take_fault_warnings() if stopped_cluster else ():
        warnings.warn(line, stacklevel=1)


def _start_blocking_cluster(setup: ClusterSetup) -> Any:
    from orchestrator.embedding.blocking import BlockingCluster

    if setup.seed is not None:
        raise pytest.UsageError("a seed needs an async test: a thread's timing would show")
    options = setup.options
    return BlockingCluster(lambda: _create_cluster(setup), serve=options["serve"] and options["clock"] != "virtual")


class SharedClusters:
    """The shared clusters of a session. Each starts when the first test asks for one with its options."""

    def __init__(self) -> None:
        self.count = 0
        self._clusters: list[tuple[dict[str, Any], Any]] = []

    def get_or_start(self, options: dict[str, Any]) -> Any:
        """The shared cluster with these ``options``, started if needed. One that also serves HTTPS matches too."""
        for cluster_options, shared in self._clusters:
            if cluster_options in (options, {**options, "serve": True}):
                return shared
        from orchestrator.embedding import Cluster

        started = Cluster.start(**options)
        self._clusters.append((options, started))
        return started

    def stop(self) -> None:
        for _, shared in self._clusters:
            shared.stop()


def provide_shared_clusters() -> Iterator[SharedClusters]:
    tenants = SharedClusters()
    yield tenants
    tenants.stop()


def get_shared_cluster(request: pytest.FixtureRequest, clusters: SharedClusters) -> Any:
    return clusters.get_or_start(get_setup(request.node).options)


def get_client(cluster: Any) -> Any:
    return LazyPart(cluster, "client") if isinstance(cluster, LazyCluster) else cluster.client
