import pytest

from orchestrator.apiserver.config import ServerConfig
from tests.apiserver.http.secured_server import start_secured_server

pytestmark = pytest.mark.real_loop


async def test_a_monitoring_user_reads_the_status_as_text_or_json():
    async with start_secured_server() as server:
        token = await server.create_user("monitor", "system:monitoring")
        assert b"Emulation version: 1.37\n" in (await server.call(token, "/statusz"))[1]
        accept = {"Accept": "application/json;v=v1beta1;g=config.k8s.io;as=Statusz"}
        code, status = await server.call(token, "/statusz", headers=accept)
        assert (code, status["kind"], status["emulationVersion"]) == (200, "Statusz", "1.37")
        assert (await server.call(token, "/statusz", headers={"Accept": "application/json"}))[0] == 406
        assert (await server.call("", "/statusz"))[0] == 403


async def test_a_monitoring_user_reads_the_flags_as_text_or_json():
    config = ServerConfig(service_cidr="10.7.0.0/16", flags={"enable-bootstrap-token-auth": True})
    async with start_secured_server(config) as server:
        token = await server.create_user("monitor", "system:monitoring")
        assert b"\nservice-cluster-ip-range=10.7.0.0/16\n" in (await server.call(token, "/flagz"))[1]
        accept = {"Accept": "application/json;v=v1beta1;g=config.k8s.io;as=Flagz"}
        _, document = await server.call(token, "/flagz", headers=accept)
        assert (document["kind"], document["flags"]["enable-bootstrap-token-auth"]) == ("Flagz", "true")
        assert (await server.call("", "/flagz"))[0] == 403
