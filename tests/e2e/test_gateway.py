"""Gateway API by the built-in router, with real processes behind it."""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.e2e.daemon import Daemon
from tests.e2e.gateway_definitions import GROUP, KINDS, definition
from tests.e2e.traffic import http_get

pytestmark = pytest.mark.e2e
ROOT = Path(__file__).parents[2]
BALANCER = "127.77.0.1"


def gateway(port: int) -> dict[str, Any]:
    spec = {"gatewayClassName": "podium", "listeners": [{"name": "http", "port": port, "protocol": "HTTP"}]}
    return {"apiVersion": f"{GROUP}/v1", "kind": "Gateway", "metadata": {"name": "front"}, "spec": spec}


ROUTE = {
    "apiVersion": f"{GROUP}/v1",
    "kind": "HTTPRoute",
    "metadata": {"name": "shop"},
    "spec": {
        "parentRefs": [{"name": "front"}],
        "hostnames": ["shop.test"],
        "rules": [{"backendRefs": [{"name": "web", "port": 80}]}],
    },
}


@pytest.fixture(scope="module")
def daemon(newest_kubectl: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Daemon]:
    folder = tmp_path_factory.mktemp("gateway")
    (folder / "settings.yaml").write_text(f"loadBalancerAddresses: {BALANCER}")
    instance = Daemon(folder, "process", newest_kubectl)
    instance.up("--config", str(folder / "settings.yaml"))
    try:
        instance.kubectl("apply", "-f", str(ROOT / "examples" / "web.yaml"))
        instance.kubectl("rollout", "status", "deployment/web", "--timeout=60s")
        yield instance
    finally:
        instance.down()


def get_gateway_address(daemon: Daemon) -> str:
    return str(daemon.json("get", f"gateways.{GROUP}", "front")["status"]["addresses"][0]["value"])


def test_a_route_leads_its_host_to_the_service_at_the_address_of_its_gateway(daemon: Daemon) -> None:
    for kind, scope in KINDS.items():
        daemon.apply(json.dumps(definition(kind, scope)))
    daemon.wait("the class", lambda: daemon.kubectl("get", f"gatewayclasses.{GROUP}", "podium"))
    daemon.apply(json.dumps({"apiVersion": "v1", "kind": "List", "items": [gateway(80), ROUTE]}))
    daemon.wait("the address of a load balancer", lambda: get_gateway_address(daemon) == BALANCER)
    host = BALANCER
    assert daemon.wait("an answer", lambda: http_get(host, 80)[0] == 200)
    assert http_get(host, 80)[1].startswith("Hello from web-")
    assert http_get(host, 80, "other.test")[0] == 404
    daemon.apply(json.dumps(gateway(8000)))
    assert daemon.wait("an answer at the new port", lambda: http_get(host, 8000)[0] == 200)
    daemon.kubectl("delete", f"gateways.{GROUP}", "front")
    daemon.wait("no Service", lambda: "front-podium" not in daemon.kubectl("get", "services"))
