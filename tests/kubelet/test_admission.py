import pytest

from orchestrator.apimachinery.encoded import encode
from orchestrator.kubelet.admission import check_admission
from orchestrator.kubelet.pods.state import PodState


def build_state(*ports):
    entries = [
        {"containerPort": 1, "hostPort": port, "protocol": protocol, "hostIP": address}
        for port, protocol, address in ports
    ]
    spec = {"containers": [{"name": "c", "image": "i", "ports": entries}]}
    obj = encode({"metadata": {"name": "a", "namespace": "default", "uid": "u"}, "spec": spec})
    return PodState(obj.metadata, obj.status, obj.rest, 1, 0.0)


@pytest.mark.parametrize(
    ("used", "is_rejected"),
    [
        ((80, "TCP", "10.0.0.2"), True),
        ((80, "TCP", "10.0.0.3"), False),
        ((80, "TCP", "::"), True),
        ((80, "UDP", ""), False),
        ((81, "TCP", "10.0.0.3"), True),
        ((82, "TCP", ""), False),
    ],
)
def test_host_ports_conflict_on_an_equal_or_wildcard_address(used, is_rejected):
    pod = build_state((80, "TCP", "10.0.0.1"), (80, "TCP", "10.0.0.2"), (81, "TCP", ""))
    assert (check_admission(pod, {"other": build_state(used)}) is not None) == is_rejected
