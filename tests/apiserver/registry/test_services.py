"""What a Service gets that names no ports or addresses of its own."""

from __future__ import annotations

from typing import Any

from tests.apiserver.harness import body_of, start_api_server


def balanced(name: str, **spec: Any) -> dict[str, Any]:
    needed = {"type": "LoadBalancer", "externalTrafficPolicy": "Local", "ports": [{"port": 80}]}
    return {"metadata": {"name": name}, "spec": needed | spec}


async def test_load_balancers_get_a_port_for_health_checks_while_they_need_it() -> None:
    async with start_api_server() as api:
        made = body_of(await api.create("services", balanced("web")))["spec"]
        port = made["healthCheckNodePort"]
        assert 30000 <= port <= 32767
        assert port != made["ports"][0]["nodePort"]
        kept = body_of(await api.patch("services", "web", {"metadata": {"labels": {"a": "b"}}}))["spec"]
        assert kept["healthCheckNodePort"] == port
        changed = await api.patch("services", "web", {"spec": {"externalTrafficPolicy": "Cluster"}})
        assert changed.code == 200
        assert "healthCheckNodePort" not in body_of(changed)["spec"]
        codes = [(await api.create("services", balanced(name, healthCheckNodePort=port))).code for name in ("a", "b")]
        assert codes == [201, 422], "the first gets the port that was given back"
