import pytest

from tests.e2e.daemon import CommandFailed, Daemon
from tests.e2e.space import NamespaceClient
from tests.operators.building import GoModule, import_image
from tests.operators.postgres import import_postgres_image

pytestmark = pytest.mark.operators
MODULE = GoModule("github.com/cloudnative-pg/cloudnative-pg", "v1.30.2")
IMAGE = f"ghcr.io/cloudnative-pg/cloudnative-pg:{MODULE.version.removeprefix('v')}"
SECONDS = 240


@pytest.fixture(scope="module", autouse=True)
def operator(cluster: Daemon) -> None:
    import_image(IMAGE, MODULE.program("cmd/manager"), "/operator/manager_amd64", link="/manager")
    manifest = MODULE.folder() / f"releases/cnpg-{MODULE.version.removeprefix('v')}.yaml"
    cluster.kubectl("apply", "--server-side", "-f", str(manifest))
    cluster.kubectl("-n", "cnpg-system", "rollout", "status", "deployment", "--timeout=120s")


def test_a_replica_takes_over_with_all_rows(space: NamespaceClient) -> None:
    spec = {"instances": 2, "imageName": import_postgres_image(), "storage": {"size": "1Gi"}}
    space.apply({"apiVersion": "postgresql.cnpg.io/v1", "kind": "Cluster", "metadata": {"name": "db"}, "spec": spec})
    space("wait", "--for=condition=Ready", "cluster/db", f"--timeout={SECONDS}s", timeout=SECONDS + 10)
    with pytest.raises(CommandFailed, match="can't shrink existing storage"):
        space("patch", "cluster", "db", "--type=merge", "-p", '{"spec": {"storage": {"size": "500Mi"}}}')
    query(space, "db-1", "create table numbers as select generate_series(1, 1000)")
    space("delete", "pod", "db-1", "--force")
    space.wait(
        "another primary", lambda: space.json("get", "cluster", "db")["status"]["currentPrimary"] == "db-2", SECONDS
    )
    assert query(space, "db-2", "select count(*) from numbers") == "1000"


def query(space: NamespaceClient, pod: str, statement: str) -> str:
    return space("exec", pod, "-c", "postgres", "--", "psql", "-Atc", statement).strip()
