import pytest

from tests.e2e.daemon import Daemon
from tests.e2e.space import NamespaceClient
from tests.operators.building import GoModule, import_image

pytestmark = pytest.mark.operators
MODULE = GoModule("k8s.io/kube-state-metrics/v2", "v2.20.0")
METRICS = "/api/v1/namespaces/kube-system/services/kube-state-metrics:http-metrics/proxy/metrics"


@pytest.fixture(scope="module", autouse=True)
def exporter(cluster: Daemon) -> None:
    import_image(f"registry.k8s.io/kube-state-metrics/kube-state-metrics:{MODULE.version}", MODULE.program())
    cluster.kubectl("apply", "-k", str(MODULE.folder() / "examples/standard"))
    cluster.kubectl("-n", "kube-system", "rollout", "status", "deployment/kube-state-metrics", "--timeout=120s")


def test_objects_are_exported_as_metrics(space: NamespaceClient) -> None:
    space("create", "deployment", "web", "--image=busybox:e2e", "--replicas=2", "--", "sleep", "1000")
    wanted = f'kube_deployment_spec_replicas{{namespace="{space.namespace}",deployment="web"}} 2'
    space.wait("the deployment", lambda: wanted in space.daemon.kubectl("get", "--raw", METRICS))
