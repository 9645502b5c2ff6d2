"""The ports of the nodes of one machine."""

import socket

import pytest

from actors import System
from orchestrator.cluster.host.ports import find_free_port
from orchestrator.cluster.nodes import kubelet_ports
from orchestrator.cluster.nodes.kubelet_ports import KubeletPorts
from tests.support.degradations import read_causes


async def test_a_node_without_a_usable_address_has_no_port_and_is_reported() -> None:
    ports = KubeletPorts()
    async with System() as system:
        ports.prepare({"a": "192.0.2.1", "b": "127.0.0.1"}, system)
        assert read_causes(system)["kubelet-port"].startswith("a: ")
    assert list(ports.ports_by_node) == ["b"]
    ports.release()


def test_each_node_has_the_usual_port_or_a_free_one(monkeypatch: pytest.MonkeyPatch) -> None:
    usual = find_free_port()
    monkeypatch.setattr(kubelet_ports, "STANDARD_PORT", usual)
    ports = KubeletPorts()
    ports.prepare({"a": "127.0.0.1", "b": "127.0.0.1", "c": "127.0.0.2"})
    try:
        numbers = ports.ports_by_node
        assert (numbers["a"], numbers["c"]) == (usual, usual)
        assert numbers["b"] != usual
        socket.create_connection(("127.0.0.1", numbers["b"]), 1).close()
    finally:
        ports.release()
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection(("127.0.0.1", usual), 1)
