from orchestrator.diagnostics.traffic.connection import list_tcp_targets


def test_only_the_tcp_ports_of_a_service_are_tried():
    ports = [{"port": 53, "protocol": "UDP"}, {"port": 80}, {"port": 443, "protocol": "TCP", "targetPort": 8443}]
    targets = list_tcp_targets({"spec": {"ports": ports}}, {"spec": {"containers": []}})
    assert [number for _, number in targets] == [80, 8443]
