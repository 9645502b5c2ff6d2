import msgspec
import pytest

from orchestrator.kubelet.pods.pod import Pod
from orchestrator.kubelet.pods.qos import qos_class

LIMITS = {"cpu": "1", "memory": "1Gi"}


@pytest.mark.parametrize(
    ("resources", "expected"),
    [
        (None, "BestEffort"),
        ({"requests": {"cpu": "1"}}, "Burstable"),
        ({"requests": LIMITS, "limits": LIMITS}, "Guaranteed"),
        ({"requests": {"cpu": "1000m", "memory": "1024Mi"}, "limits": LIMITS}, "Guaranteed"),
    ],
)
def test_a_pod_without_a_class_gets_the_class_that_the_api_server_would_compute(resources, expected):
    spec = {"containers": [{"name": "main", "image": "web", "resources": resources}]}
    assert qos_class(msgspec.convert({"metadata": {"name": "web"}, "spec": spec}, Pod)) == expected
