"""The entry point of Podium's pytest plugin, which pytest loads in every project of the environment.

It imports neither ``actors`` nor ``orchestrator`` until a test uses one of these fixtures.

- ``loading`` imports their implementation from ``orchestrator.testing``
- ``seeds`` has the option for seeds
- ``notices`` reports what the tests of a run did not check

PYTEST_DONT_REWRITE
"""

from collections.abc import Callable, Iterator
from pathlib import Path
from types import ModuleType
from typing import Any

import pytest

from pytest_podium import notices, seeds
from pytest_podium.loading import describe_hidden_package, load_implementation

FIXTURES = ("beside", "cluster", "explore", "kube_client", "kubeconfig", "shared_cluster", "shared_kubeconfig")
MARKER_HELP = (
    "cluster(nodes=3, clock='virtual', seed=None, serve=False, shared=False, version='', cpu='', memory=''): "
    "configures the Podium cluster of a test"
)


def pytest_addoption(parser: pytest.Parser) -> None:
    seeds.add_option(parser)
    notices.add_option(parser)
    text = "let writes take effect in Podium clusters as late as they usually do in Kubernetes"
    parser.addoption("--podium-delays", action="store_true", help=text)


@pytest.hookimpl(tryfirst=True)
def pytest_load_initial_conftests(early_config: pytest.Config) -> None:
    # pytest rewrites the asserts of every distribution that has a plugin, which takes seconds without cached bytecode.
    rewritten = getattr(early_config.pluginmanager.rewrite_hook, "_must_rewrite", None)
    if isinstance(rewritten, set):
        rewritten -= {"actors", "orchestrator", "podium"}


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", MARKER_HELP)
    config.pluginmanager.register(notices.NoticeSummary(config), "podium-notices")
    seeds.share_with_actors_plugin(config)


def pytest_plugin_registered(plugin: object, manager: pytest.PytestPluginManager) -> None:
    """Register the fixtures of earlier plugins again if they have the same names as ours: the last one wins."""
    if not isinstance(plugin, ModuleType) or plugin.__name__ != __name__:
        return
    for name, earlier in manager.list_name_plugin():
        if not isinstance(earlier, ModuleType) or earlier is plugin or name.endswith("conftest.py"):
            continue
        fixtures = {key: value for key, value in vars(earlier).items() if _get_fixture_name(key, value) in FIXTURES}
        if fixtures:
            vars(holder := ModuleType(f"{name}-fixtures")).update(fixtures)
            manager.register(holder)


def _get_fixture_name(attribute: str, value: Any) -> str | None:
    if type(value) is not type(cluster):
        return None
    if marker := vars(value).get("_pytestfixturefunction"):  # Before pytest 8.4, a fixture is a marked function.
        return marker.name or attribute
    return getattr(value, "name", None)


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Import the implementation now if a test needs it. Later, a fixture may have replaced ``datetime``."""
    users = [item for item in items if {"_podium_defaults", "_podium_shared"} & set(getattr(item, "fixturenames", ()))]
    if users and not describe_hidden_package():  # For a hidden package, each of these tests fails in its setup.
        load_implementation(config, "client_fixtures").prepare_items(users)
        load_implementation(config, "cluster_fixtures")


@pytest.fixture
def cluster(request: pytest.FixtureRequest, _podium_defaults: Any) -> Iterator[Any]:
    """A cluster for this test alone, or a namespace in a shared one. Its methods block in code that is not async."""
    yield from load_implementation(request.config, "cluster_fixtures").provide_cluster(request, _podium_defaults)


@pytest.fixture
def kube_client(request: pytest.FixtureRequest, cluster: Any) -> Any:
    """The typed client of the test's cluster, for async tests: ``await kube_client.get(PODS, name, namespace)``."""
    load_implementation(request.config, "cluster_fixtures")  # Its hooks run the test.
    return cluster.client


@pytest.fixture(scope="session")
def _podium_shared(request: pytest.FixtureRequest) -> Iterator[Any]:
    yield from load_implementation(request.config, "cluster_fixtures").provide_shared_clusters()


@pytest.fixture(scope="module")
def shared_cluster(request: pytest.FixtureRequest, _podium_shared: Any) -> Iterator[Any]:
    """The cluster in which the module's ``shared`` tests have their namespaces, with blocking methods."""
    clusters = load_implementation(request.config, "cluster_fixtures")
    with load_implementation(request.config, "client_fixtures").block_module_defaults(request):
        yield from clusters.provide_shared_cluster(request, _podium_shared)


@pytest.fixture(scope="module")
def shared_kubeconfig(request: pytest.FixtureRequest, shared_cluster: Any) -> Iterator[Path]:
    """The kubeconfig of the shared cluster, which client libraries use by default until the module's last test."""
    yield from load_implementation(request.config, "client_fixtures").provide_shared_kubeconfig(request, shared_cluster)


@pytest.fixture
def _podium_defaults(request: pytest.FixtureRequest) -> Iterator[Any]:
    """The defaults of client libraries. ``cluster`` depends on them, so they outlast the programs that it stops."""
    yield from load_implementation(request.config, "client_fixtures").provide_defaults(request)


@pytest.fixture
def _podium_kubeconfig(request: pytest.FixtureRequest, _podium_defaults: Any, cluster: Any, tmp_path: Path) -> Path:
    """``beside`` needs this kubeconfig even if the project has its own fixture ``kubeconfig``."""
    path = tmp_path / "kubeconfig"
    load_implementation(request.config, "client_fixtures").write_kubeconfig(_podium_defaults, cluster, path)
    return path


@pytest.fixture
def kubeconfig(_podium_kubeconfig: Path) -> Path:
    """The path of a kubeconfig for the test's cluster, which client libraries use by default during the test."""
    return _podium_kubeconfig


@pytest.fixture
def beside(
    request: pytest.FixtureRequest, cluster: Any, _podium_defaults: Any, _podium_kubeconfig: Path, kubeconfig: Any
) -> Iterator[Any]:
    """Runs the program under test: ``beside.kopf("operator.py")`` or ``beside.command("./manager")``."""
    implementation = load_implementation(request.config, "client_fixtures")
    yield from implementation.provide_runner(request, cluster, _podium_defaults, kubeconfig)


@pytest.fixture
def explore(request: pytest.FixtureRequest, tmp_path: Path) -> Callable[..., None]:
    """Searches for an operator's bugs, and fails the test if it finds any: ``explore("./manager", steps=["a.yaml"])``.

    The options are those of ``podium explore``. Paths are relative to the test's file. The test must not be async.
    """
    search: Callable[..., None] = load_implementation(request.config, "client_fixtures").make_search(request, tmp_path)
    return search
