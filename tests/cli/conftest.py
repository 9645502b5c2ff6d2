import pytest
import structlog
import yaml

from orchestrator import Cluster
from orchestrator.cli.main import main
from tests.cli.comparison.sites import ObjectSite, ProgramSite
from tests.cli.user_files import user_file  # noqa: F401 - a fixture


@pytest.fixture(autouse=True)
def local_daemon(monkeypatch):
    """Beside Docker Desktop or a remote engine, ``podium up`` would build an image and start a real container."""
    monkeypatch.setenv("PODIUM_CONTAINER", "never")


@pytest.fixture(autouse=True)
def separate_log():
    """A cluster in another thread would print its log into a command's output. pytest still reports the warnings."""
    logger_factory = structlog.get_config()["logger_factory"]
    structlog.configure(logger_factory=structlog.stdlib.LoggerFactory())
    yield
    structlog.configure(logger_factory=logger_factory)


@pytest.fixture(scope="module")
def served_cluster():
    with Cluster.start(nodes=1, serve=True) as started:
        yield started


@pytest.fixture
def run_podium(served_cluster, tmp_path, monkeypatch, capfd):
    """Run a command in this process, as the administrator or as ``user``. Check its exit code and return its output."""
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "kubeconfig"))
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))

    def run(*arguments, user="", code=0):
        kubeconfig = yaml.safe_load(served_cluster.kubeconfig())
        kubeconfig["users"][0]["user"]["as"] = user
        (tmp_path / "kubeconfig").write_text(yaml.safe_dump(kubeconfig))
        exit_code = main(arguments)
        output = "".join(capfd.readouterr())
        assert exit_code == code, output
        return output

    return run


@pytest.fixture(scope="module")
def object_site(tmp_path_factory):
    with ObjectSite(tmp_path_factory.mktemp("objects")) as site:
        yield site


@pytest.fixture(scope="module")
def program_site(tmp_path_factory):
    with ProgramSite(tmp_path_factory.mktemp("programs")) as site:
        yield site
