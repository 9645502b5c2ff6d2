import pytest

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
