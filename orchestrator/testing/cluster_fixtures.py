"""Implements the cluster fixtures of ``pytest_podium``, which registers these hooks when a test needs a cluster.

An async test with a cluster runs on the loop of its runner (pytest-asyncio, anyio), in virtual time. With a seed, or
without such a runner, it runs on a deterministic loop of its own. Other tests get a blocking cluster.
"""

import gc
import inspect
from collections.abc import Generator, Iterator
from contextlib import suppress
from typing import Any

import pytest

from orchestrator.cluster.host.gc_thresholds import EMBEDDED
from orchestrator.embedding.blocking import ClusterProxy, get_portal
from orchestrator.embedding.cluster import Cluster
from orchestrator.embedding.faults import describe
from orchestrator.embedding.verbs import get_runtime
from orchestrator.kubelet.runtime.notices import Cause
from orchestrator.pki.certificates import UNIX_EPOCH, make_ca
from orchestrator.testing import provisioning
from orchestrator.testing.isolation.defaults import ClientDefaults
from orchestrator.testing.loops.fixture_hooks import FixtureHooks
from orchestrator.testing.loops.selection import LOOP_KEY, SelectedLoop
from orchestrator.testing.pending_notices import SKIPPED_KEY, attach_findings, remember_fixture_rules
from orchestrator.testing.provisioning import ClusterSetup
from orchestrator.testing.shared import restore_afterwards

DEFAULT_NODES = 3
FIXTURES = ("cluster", "kube_client", "kubeconfig")
HTTPS_FIXTURES = ("kubeconfig", "shared_cluster", "shared_kubeconfig")
"""Fixtures that need a cluster with an HTTPS port."""


SETUP_KEY = pytest.StashKey[ClusterSetup]()


def pytest_configure(config: pytest.Config) -> None:
    config.pluginmanager.register(FixtureHooks(_select_loop_for_fixture))


def _select_loop_for_fixture(request: pytest.FixtureRequest) -> SelectedLoop | None:
    return provisioning.select_test_loop(request, get_setup(request.node)) if _needs_loop(request.node) else None


def _needs_loop(item: Any) -> bool:
    return LOOP_KEY in item.stash or (uses_cluster(item) and inspect.iscoroutinefunction(item.obj))


def pytest_collection_finish(session: pytest.Session) -> None:
    """If a test uses a cluster, collect garbage less often, and freeze the imported modules. Saves 0.1 s."""
    if any(uses_cluster(item) for item in session.items):
        gc.freeze()
        EMBEDDED.raise_thresholds()
    # cryptography remembers the class ``datetime`` at its first signature. A fixture may replace it with freezegun's.
    with suppress(TypeError):  # The time is frozen already.
        make_ca(UNIX_EPOCH)


def uses_cluster(item: Any) -> bool:
    """Whether the test uses a fixture of this plugin. A project may define its own fixture ``cluster``."""
    known = getattr(getattr(item, "_fixtureinfo", None), "name2fixturedefs", {})
    for name in FIXTURES:
        for definition in reversed(known.get(name, ())):
            if definition.func.__module__ == "pytest_podium":
                return True
            if name not in definition.argnames:  # It replaces the earlier definitions instead of extending them.
                break
    return False


def get_setup(item: pytest.Item | pytest.Module) -> ClusterSetup:
    """The setup from the marks of ``item`` and the command line. The closest mark wins. Raises ``UsageError``."""
    cached = item.stash.get(SETUP_KEY, None)
    if cached is not None:
        return cached
    has_delays = item.config.getoption("--podium-delays")
    options: dict[str, Any] = {"delays": True} if has_delays else {}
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
        or options.get("runtime", "simulated") != "simulated"  # Real pods run in real time, and may call the API.
        or options.get("clock") == "auto"
        or module
    )
    if served and seed is not None:
        raise pytest.UsageError(f"{item.nodeid}: a cluster with an HTTPS port cannot have a seed: it runs in real time")
    command_line_seed = item.config.getoption("--podium-seed")
    if command_line_seed is not None and not served:
        seed = command_line_seed
    options = {"nodes": DEFAULT_NODES, "serve": served, "clock": "real" if served or shared else "virtual", **options}
    replay = f"pytest {item.nodeid}{' --podium-delays' * has_delays}"
    setup = item.stash[SETUP_KEY] = ClusterSetup(options, seed, shared, replay, item.path.parent)
    return setup


@pytest.hookimpl(tryfirst=True)
def pytest_pyfunc_call(pyfuncitem: pytest.Function) -> bool | None:
    """Run the async tests with clusters that have a seed, or that no other plugin runs."""
    return (_needs_loop(pyfuncitem) and provisioning.run_async_test(pyfuncitem, get_setup(pyfuncitem))) or None


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item, call: pytest.CallInfo[None]) -> Generator[None, Any, Any]:
    """Add the state of the cluster to the report of a failed test or fixture, and notices to the last report."""
    cluster, sections = None if call.when == "teardown" else _find_cluster(item), []
    failure = call.excinfo.value if call.excinfo else None
    if cluster is not None and isinstance(failure, Exception):
        sections = provisioning.explain_failure(cluster, failure)
    if cluster is not None and call.when == "call":
        get_runtime(cluster.cluster).record.sessions.clear()  # The next test of a shared cluster must not report them.
    if cluster is not None and call.when == "setup":
        remember_fixture_rules(item, get_runtime(cluster.cluster))
    report = yield
    if report.skipped:
        item.stash[SKIPPED_KEY] = True
    if call.when == "teardown":
        attach_findings(item, report)
    if report.failed:
        report.sections.extend((f"podium: {title}", text) for title, text in sections)
    return report


def _find_cluster(item: pytest.Item) -> Any:
    setup, fixtures = item.stash.get(SETUP_KEY, None), getattr(item, "funcargs", None) or {}
    candidates = (setup and setup.cluster, fixtures.get("cluster"), fixtures.get("shared_cluster"))
    return next((candidate for candidate in candidates if isinstance(candidate, ClusterProxy)), None)


def provide_cluster(request: pytest.FixtureRequest, defaults: ClientDefaults) -> Iterator[ClusterProxy]:
    with provisioning.start_cluster(request, get_setup(request.node)) as cluster:
        if "_podium_kubeconfig" in request.fixturenames:
            defaults.connect(cluster)
        yield cluster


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


def provide_shared_cluster(request: pytest.FixtureRequest, clusters: SharedClusters) -> Iterator[ClusterProxy]:
    shared = clusters.get_or_start(get_setup(request.node).options)
    runtime = get_runtime(shared.cluster)
    with restore_afterwards(shared):
        yield shared
        standing = tuple(map(describe, runtime.standing_faults))
    # The end of a test renews the faults of its module, so their record does not tell whether a test has met them.
    get_portal(shared).call_function(lambda: runtime.record.discard(Cause.FAULT, lambda text: text.endswith(standing)))
    provisioning.take_shared_record(request.config, shared)
