"""Implements the fixtures of ``pytest_podium`` for the clients of a cluster: kubeconfigs, ``beside``, ``explore``."""

import asyncio
from collections.abc import Callable, Generator, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

import pytest

from orchestrator.kubelet.runtime.notices import Cause, Notice
from orchestrator.testing.beside import BackgroundRunner, list_failed_commands
from orchestrator.testing.cluster_fixtures import get_setup
from orchestrator.testing.isolation.blocking import ModuleBlock, block_defaults
from orchestrator.testing.isolation.defaults import ClientDefaults
from orchestrator.testing.isolation.held_clients import read_address
from orchestrator.testing.pending_notices import get_pending_findings

BLOCK_KEY = pytest.StashKey[ModuleBlock]()
CLUSTER_FIXTURES = {"_podium_defaults", "_podium_shared"}


def prepare_items(items: list[pytest.Function]) -> None:
    """Make the isolation of each test begin before its other fixtures and end after them."""
    for item in (item for item in items if "_podium_defaults" in item.fixturenames):
        names, definitions = item.fixturenames, item._fixtureinfo.name2fixturedefs
        first = next(name for name in names if name in definitions and definitions[name][-1].scope == "function")
        names.insert(names.index(first), names.pop(names.index("_podium_defaults")))


def provide_defaults(request: pytest.FixtureRequest) -> Iterator[ClientDefaults]:
    with ExitStack() as cleanup:
        defaults = ClientDefaults(cleanup)
        if "_podium_kubeconfig" in request.fixturenames:
            defaults.isolate(request.getfixturevalue("tmp_path") / "kubeconfig")
        else:
            block_defaults(defaults, _get_base_folder(request))
        yield defaults


def _get_base_folder(request: pytest.FixtureRequest) -> Path:
    """The run's directory for temporary files, which a later run of pytest removes if this one is killed."""
    factory: pytest.TempPathFactory = request.getfixturevalue("tmp_path_factory")
    return factory.getbasetemp()


@contextmanager
def block_module_defaults(request: pytest.FixtureRequest) -> Iterator[None]:
    """Keep the fixtures and tests that use ``shared_cluster`` away from other clusters."""
    block = request.config.stash[BLOCK_KEY] = ModuleBlock(_get_base_folder(request))
    block.resume()
    try:
        yield
    finally:
        block.end()
        del request.config.stash[BLOCK_KEY]


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    if block := item.config.stash.get(BLOCK_KEY, None):
        if CLUSTER_FIXTURES & set(getattr(item, "fixturenames", ())):
            block.resume()
        else:
            block.pause()


@pytest.hookimpl(wrapper=True)
def pytest_fixture_setup(fixturedef: Any, request: pytest.FixtureRequest) -> Generator[None, Any, Any]:
    """Block the clean-up of a fixture that uses ``shared_cluster`` too, which may follow a test without a cluster."""
    value = yield
    block = request.config.stash.get(BLOCK_KEY, None)
    if block and fixturedef.scope != "function" and "_podium_shared" in request.fixturenames:
        request.addfinalizer(block.resume)
    return value


def write_kubeconfig(defaults: ClientDefaults, cluster: Any, path: Path) -> None:
    defaults.isolate(path)  # Another fixture may have changed the defaults.
    defaults.connect(cluster)


def provide_shared_kubeconfig(request: pytest.FixtureRequest, cluster: Any) -> Iterator[Path]:
    path = request.getfixturevalue("tmp_path_factory").mktemp("shared") / "kubeconfig"
    with ExitStack() as cleanup:
        write_kubeconfig(ClientDefaults(cleanup), cluster, path)
        yield path


def provide_runner(
    request: pytest.FixtureRequest, cluster: Any, defaults: ClientDefaults, kubeconfig: Any
) -> Iterator[BackgroundRunner]:
    if get_setup(request.node).shared:
        raise pytest.UsageError(f"{request.node.nodeid}: a program beside a shared cluster would outlive the test")
    # A project's own fixture ``kubeconfig`` may choose the user, but not another cluster.
    theirs, ours = str(kubeconfig), str(defaults.kubeconfig)
    defaults.isolate(Path(theirs if read_address(theirs) == read_address(ours) else ours))
    programs = BackgroundRunner(cluster, defaults, request.path.parent)
    yield programs
    failures = list_failed_commands(programs)
    get_pending_findings(request.config).notices.extend(Notice(Cause.PROGRAM.value, text) for text in failures)
    programs.end()


def make_search(request: pytest.FixtureRequest, tmp_path: Path) -> Callable[..., None]:
    def search(
        *command: str | Path, only: str | Sequence[str] = (), jobs: int = 0, budget: float = 0, **options: Any
    ) -> None:
        from orchestrator.testing.explore.page import write_files
        from orchestrator.testing.explore.scenario import load_scenario
        from orchestrator.testing.explore.search import Search

        scenario = load_scenario(command, request.path.parent, **options)
        for note in scenario.notes:
            print(f"note: {note}")
        started = Search(scenario, only=[only] if isinstance(only, str) else only, jobs=jobs, budget=budget)
        asyncio.run(started.run())
        write_files(report := started.report, tmp_path)
        text = f"in {scenario.folder}:\n{report.format_text()}\nreport: {tmp_path / 'report.html'}"
        if report.findings or report.problem:
            pytest.fail(f"{report.problem or report.findings[0][0].headline}\n{text}", pytrace=False)
        print(text)

    return search
