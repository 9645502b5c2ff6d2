import re

import pytest

from tests.e2e.daemon import Daemon
from tests.e2e.space import NamespaceClient
from tests.operators.building import GoModule, import_image

pytestmark = pytest.mark.operators
MODULE = GoModule("sigs.k8s.io/metrics-server", "v0.9.0")


@pytest.fixture(scope="module", autouse=True)
def metrics_server(cluster: Daemon) -> None:
    installed = cluster.kubectl("kustomize", str(MODULE.folder() / "manifests/overlays/release"))
    [name] = re.findall(r"image: (\S+)", installed)
    import_image(name, MODULE.program("cmd/metrics-server"))
    cluster.apply(installed)
    cluster.kubectl("wait", "--for=condition=Available", "apiservice/v1beta1.metrics.k8s.io", "--timeout=120s")


def test_kubectl_top_shows_nodes_and_pods(space: NamespaceClient) -> None:
    space("run", "web", "--image=busybox:e2e", "--", "sleep", "1000")
    space.wait("the node", lambda: space("top", "node", "--no-headers").startswith("node-1"))
    row = space.wait("the pod", lambda: space("top", "pod", "web", "--no-headers"), 90)
    assert re.fullmatch(r"web +\d+m +\d+Mi\s*", row)
