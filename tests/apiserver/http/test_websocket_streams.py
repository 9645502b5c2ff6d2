"""Watches over WebSocket, and the requests of the web page."""

import json

import aiohttp
import pytest

from orchestrator.apiserver.http.websocket_streams import offered_subprotocols
from tests.apiserver.harness import config_map
from tests.apiserver.http.harness import fetch, open_http_session, start_http_server

pytestmark = pytest.mark.real_loop
CONFIG_MAPS = "/api/v1/namespaces/default/configmaps"


async def test_a_watch_sends_each_event_as_a_text_message() -> None:
    async with open_http_session() as session:
        async with session.ws_connect(
            f"{CONFIG_MAPS}?watch=true&resourceVersion=0", protocols=["binary.k8s.io"]
        ) as socket:
            assert socket.protocol == "binary.k8s.io"
            await fetch(session, CONFIG_MAPS, "POST", json=config_map("a"))
            await fetch(session, CONFIG_MAPS, "POST", json=config_map("b"))
            events = [json.loads(await socket.receive_str()) for _ in range(2)]
        assert [(event["type"], event["object"]["metadata"]["name"]) for event in events] == [
            ("ADDED", "a"),
            ("ADDED", "b"),
        ]


def test_the_protocol_with_the_token_is_not_offered_back() -> None:
    offer = "base64url.bearer.authorization.k8s.io.eA, binary.k8s.io"
    assert offered_subprotocols({"Sec-WebSocket-Protocol": offer}) == ["binary.k8s.io"]
    assert offered_subprotocols({}) == []


async def test_a_watch_from_an_expired_revision_sends_an_error_event() -> None:
    async with start_http_server() as (session, api):
        _, first = await fetch(session, CONFIG_MAPS, "POST", json=config_map("a"))
        await fetch(session, CONFIG_MAPS, "POST", json=config_map("b"))
        await api.compact()
        revision = first["metadata"]["resourceVersion"]
        async with session.ws_connect(f"{CONFIG_MAPS}?watch=true&resourceVersion={revision}") as socket:
            event = json.loads(await socket.receive_str())
            assert (event["type"], event["object"]["code"]) == ("ERROR", 410)
            assert (await socket.receive()).type is aiohttp.WSMsgType.CLOSE


async def test_the_page_asks_why() -> None:
    async with open_http_session() as session:
        code, explanation = await fetch(session, "/podium/v1/why?path=/api/v1/namespaces/default/pods/nobody")
        assert (code, explanation["sentence"].partition(",")[0]) == (200, "pod/nobody does not exist in default")
        assert (await fetch(session, "/podium/v1/why?path=/api/v1/namespaces/default/services/kubernetes"))[1] == {
            "sentence": "",
            "next": "",
            "path": [],
        }
        assert (await fetch(session, "/podium/v1/why?path=/api/v1/pods"))[0] == 400


async def test_the_page_reads_earlier_versions_even_of_what_is_gone() -> None:
    async with open_http_session() as session:
        await fetch(session, CONFIG_MAPS, "POST", json=config_map("a", x="1"))
        await fetch(session, f"{CONFIG_MAPS}/a", "PUT", json=config_map("a", x="2"))
        path = f"/podium/v1/history?path={CONFIG_MAPS}/a"
        _, history = await fetch(session, path)
        assert [version["object"]["data"]["x"] for version in history["versions"]] == ["1", "2"]
        assert history["exists"]
        await fetch(session, f"{CONFIG_MAPS}/a", "DELETE")
        _, history = await fetch(session, path)
        assert history["versions"][-1]["object"]["data"] == {"x": "2"}
        assert not history["exists"]
        assert (await fetch(session, "/podium/v1/history?path=/api/v1/pods"))[0] == 400


async def test_the_web_page_needs_no_login_and_its_data_does() -> None:
    async with open_http_session() as session:
        async with session.get("/ui/workloads") as response:
            assert response.status == 200
            assert "script-src 'self'" in response.headers["Content-Security-Policy"]
            tag = response.headers["ETag"]
        async with session.get("/ui/", headers={"If-None-Match": tag}) as response:
            assert response.status == 304
        assert (await fetch(session, "/podium/v1/links", "POST"))[0] == 401
        assert (await fetch(session, "/ui/session", "POST", json={"code": "guessed"}))[0] == 401
        assert (await fetch(session, "/ui/session", "POST", data=b"no json"))[0] == 400
