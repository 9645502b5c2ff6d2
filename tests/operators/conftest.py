import contextlib
from collections.abc import Iterator

import pytest

from tests.e2e.binaries import require_binary
from tests.e2e.daemon import CommandFailed, Daemon
from tests.e2e.images import require_docker
from tests.e2e.space import NamespaceClient


@pytest.fixture(scope="session")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Daemon]:
    """One cluster with the docker runtime, in which all operators are installed."""
    require_docker()
    daemon = Daemon(tmp_path_factory.mktemp("podium"), "docker", require_binary("kubectl-1.37"))
    daemon.up()
    try:
        yield daemon
    finally:
        with contextlib.suppress(CommandFailed):
            daemon.down("--grace-period", "5")


@pytest.fixture
def space(cluster: Daemon, request: pytest.FixtureRequest) -> Iterator[NamespaceClient]:
    """A namespace of the test's own."""
    test_space = NamespaceClient(cluster, request.node.name.replace("_", "-")[:60].strip("-"))
    yield test_space
    test_space.remove()
