import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.e2e.binaries import require_binary
from tests.e2e.containerd import run_containerd
from tests.e2e.daemon import Daemon
from tests.e2e.images import require_docker
from tests.e2e.space import NamespaceClient

RUNTIMES = tuple(os.environ.get("E2E_RUNTIMES", "process,docker").split(","))
KUBECTLS = tuple(os.environ.get("E2E_KUBECTLS", "kubectl-1.37").split(","))


@pytest.fixture(scope="session", params=KUBECTLS)
def kubectl(request: pytest.FixtureRequest) -> Path:
    return require_binary(request.param)


@pytest.fixture(scope="session")
def newest_kubectl() -> Path:
    return require_binary("kubectl-1.37")


@pytest.fixture(scope="session")
def containerd(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    """The socket of a containerd that only the tests use; daemons find it by their environment."""
    with run_containerd(tmp_path_factory.mktemp("containerd")) as socket, pytest.MonkeyPatch.context() as patch:
        patch.setenv("CONTAINER_RUNTIME_ENDPOINT", f"unix://{socket}")
        yield socket


@pytest.fixture(scope="module", params=RUNTIMES)
def runtime(request: pytest.FixtureRequest) -> str:
    if request.param == "docker":
        require_docker()
    if request.param == "cri":
        request.getfixturevalue("containerd")
    name: str = request.param
    return name


@pytest.fixture(scope="module")
def daemon(runtime: str, newest_kubectl: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Daemon]:
    """One daemon for a module and runtime."""
    instance = Daemon(tmp_path_factory.mktemp("podium"), runtime, newest_kubectl)
    instance.up()
    try:
        yield instance
    finally:
        instance.down()


@pytest.fixture
def space(daemon: Daemon, request: pytest.FixtureRequest) -> Iterator[NamespaceClient]:
    """A namespace of the test's own."""
    namespace = NamespaceClient(daemon, f"t{abs(hash(request.node.name)) % 10**9}")
    yield namespace
    namespace.remove()
