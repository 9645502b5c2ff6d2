"""The choice of a range for the network container, with a server that responds as an engine does."""

import json
import os
import socketserver
import tempfile
import threading
from collections.abc import Iterator
from dataclasses import replace
from http.server import BaseHTTPRequestHandler
from ipaddress import IPv4Network
from pathlib import Path
from typing import Any

import pytest

from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.network.engine_range import parse_used_ranges
from orchestrator.cluster.network.service_range import assign_service_range, uses_network_container
from orchestrator.cluster.owner_labels import compute_owner_hash
from orchestrator.machine_network.usage import UsedNetwork


@pytest.fixture
def answers(monkeypatch: pytest.MonkeyPatch) -> Iterator[dict[str, Any]]:
    """What the engine at ``DOCKER_HOST`` answers, by path."""
    responses: dict[str, Any] = {"/info": {"Name": os.uname().nodename, "KernelVersion": os.uname().release}}
    responses["/networks"] = [{"Name": "host", "IPAM": {"Config": None}}]

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.wfile.write(b"HTTP/1.0 200 OK\r\n\r\n" + json.dumps(responses[self.path]).encode())

    with tempfile.TemporaryDirectory() as folder, socketserver.UnixStreamServer(f"{folder}/s", Handler) as server:
        monkeypatch.setenv("DOCKER_HOST", f"unix://{folder}/s")
        thread = threading.Thread(target=server.serve_forever, args=(0.005,))
        thread.start()
        yield responses
        server.shutdown()
        thread.join()


def network(name: str, subnet: object) -> dict[str, Any]:
    return {"Name": name, "IPAM": {"Config": [{"Subnet": str(subnet)}, {"Subnet": "fd00::/64"}]}}


def assign_range(folder: Path, **settings: Any) -> ClusterConfig:
    return assign_service_range(ClusterConfig(data_dir=folder, runtime="auto", **settings))


def delete_stored_range(folder: Path) -> None:
    (folder / "service-range").unlink()


def test_the_range_avoids_the_networks_of_others_but_not_the_own_one(answers: dict[str, Any], tmp_path: Path) -> None:
    first = assign_range(tmp_path)
    whole = IPv4Network(first.service_cidr).supernet()
    assert whole.subnet_of(IPv4Network("10.160.0.0/11"))
    assert uses_network_container(first)
    answers["/networks"].append(network("other", whole))
    assert assign_range(tmp_path) == first, "it is kept"
    delete_stored_range(tmp_path)
    second = assign_range(tmp_path)
    assert not IPv4Network(second.service_cidr).overlaps(whole)
    delete_stored_range(tmp_path)
    answers["/networks"] = [
        network(f"podium-{compute_owner_hash(tmp_path)}", IPv4Network(second.service_cidr).supernet())
    ]
    assert assign_range(tmp_path) == second


def test_with_an_engine_of_another_machine_services_are_on_loopback(answers: dict[str, Any], tmp_path: Path) -> None:
    answers["/info"]["Name"] = "docker-desktop"
    config = assign_range(tmp_path)
    assert config.service_cidr.startswith("127.")
    assert not uses_network_container(config)


def test_a_configured_range_needs_a_free_neighbour_for_pods(answers: dict[str, Any], tmp_path: Path) -> None:
    answers["/networks"].append(network("other", "198.18.1.0/24"))
    assert not uses_network_container(assign_range(tmp_path, service_cidr="198.18.0.0/24"))
    config = assign_range(tmp_path, service_cidr="198.18.2.0/24")
    assert uses_network_container(config)
    assert not uses_network_container(replace(config, service_cidr="127.96.0.0/18"))


def test_routes_of_the_machine_count_as_used() -> None:
    routes = [UsedNetwork(IPv4Network("10.160.0.0/16"))]
    ranges = parse_used_ranges([], routes, "own")
    assert not ranges.is_free(IPv4Network("10.160.64.0/18"))
    assert ranges.is_free(IPv4Network("10.161.0.0/18"))
