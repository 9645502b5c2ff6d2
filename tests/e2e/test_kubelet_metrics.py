"""A node with real containers serves the metrics of kube-prometheus's kubelet dashboard."""

import pytest
from prometheus_client.parser import text_string_to_metric_families

from tests.e2e.daemon import Daemon

pytestmark = pytest.mark.slow

MANIFEST = """
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
---
apiVersion: v1
kind: Pod
metadata: {name: running}
spec:
  containers:
  - {name: first, image: podium/sh, command: [sleep, '600']}
  - {name: second, image: podium/sh, command: [sleep, '600'], volumeMounts: [{name: data, mountPath: /data}]}
  volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
---
apiVersion: v1
kind: Pod
metadata: {name: without-volume}
spec:
  containers: [{name: main, image: podium/sh, volumeMounts: [{name: key, mountPath: /key}]}]
  volumes: [{name: key, secret: {secretName: missing}}]
---
apiVersion: v1
kind: Pod
metadata: {name: without-image}
spec:
  containers: [{name: main, image: missing}]
"""


@pytest.fixture
def daemon(tmp_path):
    started = Daemon(tmp_path / "data", "process", tmp_path / "no-kubectl", nodes=2)
    started.up("--place", "kubelets=worker")
    yield started
    started.down("--grace-period", "0")


def scrape(daemon, node):
    """A function that sums the samples with a name and labels."""
    text = daemon.podium("get", "--raw", f"/api/v1/nodes/{node}/proxy/metrics")
    samples = [sample for family in text_string_to_metric_families(text) for sample in family.samples]
    return lambda metric, **labels: sum(
        sample.value for sample in samples if sample.name == metric and labels.items() <= sample.labels.items()
    )


def test_each_node_counts_its_own_operations_starts_volumes_and_requests(daemon, tmp_path):
    daemon.podium("cordon", "node-2")
    (tmp_path / "pods.yaml").write_text(MANIFEST)
    daemon.podium("apply", "-f", str(tmp_path / "pods.yaml"))
    daemon.podium("wait", "pod/running", "--for", "condition=Ready", "--timeout", "60s")
    errors, volumes = "kubelet_runtime_operations_errors_total", "volume_manager_total_volumes"
    daemon.wait("a failed image", lambda: scrape(daemon, "node-1")(errors, operation_type="ensure_image"))
    total = scrape(daemon, "node-1")
    assert total("kubelet_runtime_operations_total", operation_type="start_container") == 2
    assert total("kubelet_runtime_operations_duration_seconds_sum", operation_type="start_container") > 0
    assert total(errors, operation_type="start_container") == 0
    assert total("kubelet_pod_start_duration_seconds_count") == 1
    assert total("kubelet_pod_worker_duration_seconds_count", operation_type="create") == 3
    local, secret = "kubernetes.io/local-volume", "kubernetes.io/secret"
    assert [total(volumes, plugin_name=plugin, state="desired_state_of_world") for plugin in (local, secret)] == [1, 1]
    assert [total(volumes, plugin_name=plugin, state="actual_state_of_world") for plugin in (local, secret)] == [1, 0]
    assert total("storage_operation_duration_seconds_count", volume_plugin=secret, status="fail-unknown") >= 1
    assert total("rest_client_requests_total", code="404", method="GET") >= 1
    assert total("rest_client_request_duration_seconds_count") == total("rest_client_requests_total")
    assert scrape(daemon, "node-2")("kubelet_pod_worker_duration_seconds_count") == 0

    daemon.podium("delete", "pods", "--all", "--grace-period", "1")
    daemon.wait("no volumes", lambda: scrape(daemon, "node-1")(volumes) == 0)
