"""A GET that is served without a message gets the response and the audit events of the general path."""

import json
from collections import Counter
from random import Random

import aiohttp
import pytest

from orchestrator.apiserver.config import ServerConfig
from orchestrator.apiserver.flags import build_server_settings
from orchestrator.apiserver.writes.dispatcher import RequestDispatcher
from orchestrator.client.protocol import Verb
from tests.apiserver.harness import config_map
from tests.apiserver.http.secured_server import CONFIG_MAPS, start_secured_server
from tests.apiserver.writes import changing_settings as settings
from tests.http.limits.clients import settle

pytestmark = pytest.mark.real_loop
PATHS = [
    f"{CONFIG_MAPS}/a",
    f"{CONFIG_MAPS}/a/status",
    f"{CONFIG_MAPS}/missing",
    "/api/v1/namespaces/default",
    "/api/v1/namespaces/default/endpoints/kubernetes",
    "/api/v1/namespaces/default/services/a/status",
    "/api/v1/componentstatuses/scheduler",
    "/apis/apps/v1/namespaces/default/deployments/a",
    "/apis/apps/v1/namespaces/default/deployments/a/scale",
    "/apis/example.com/v1/namespaces/default/widgets/a",
    "/apis/example.com/v2/namespaces/default/widgets/a",
    "/api/v1/namespaces/default/pods/a/binding",
]
QUERIES = ["", "", "", "?pretty=true", "?timeout=x", "?resourceVersion=0"]
HEADERS = [
    {},
    {},
    {"Accept-Encoding": "identity"},
    {"X-Forwarded-For": "10.0.0.1"},
    {},
    {"Accept": "application/yaml"},
    {"Accept": "application/vnd.kubernetes.protobuf"},
    {"Accept": "application/json;as=Table;g=meta.k8s.io;v=v1"},
    {"Accept": "text/html"},
    {"Impersonate-User": "bob"},
]


@pytest.fixture
def messages(monkeypatch):
    """The GET requests that reached the API server as messages."""
    requests, serve = [], RequestDispatcher.serve_request

    def record(self, message):
        if message.request.verb is Verb.GET:
            requests.append(message.request)
        return serve(self, message)

    monkeypatch.setattr(RequestDispatcher, "serve_request", record)
    return requests


async def fetch(session, port, path, headers):
    async with session.get(f"http://127.0.0.1:{port}{path}", headers=headers) as response:
        fields = [(name, value) for name, value in response.headers.items() if name != "Date"]
        return response.status, fields, await response.read()


async def change_something(server, random):
    api = server.api
    match random.randrange(6):
        case 0:
            await settings.toggle_object(api, "clusterrolebindings")
        case 1:
            await settings.change_schema(api, random)
        case 2:
            await api.delete(settings.draw_object(random)[0], "a")
        case _:
            await api.patch(**settings.draw_patch(random))


@pytest.mark.slow
async def test_generated_requests_get_the_same_responses_and_audit_events(tmp_path):
    (tmp_path / "policy.yaml").write_text(
        "{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: RequestResponse}]}"
    )
    flags = {"audit-policy-file": str(tmp_path / "policy.yaml"), "audit-log-path": str(tmp_path / "audit.log")}
    config, random, codes = ServerConfig(**build_server_settings(flags)), Random(1), set()
    async with (
        start_secured_server(config) as server,
        server.api.serve_http(config, "general", local_reads=None) as general_port,
        aiohttp.ClientSession(timeout=aiohttp.ClientTimeout()) as session,
    ):
        await settings.install_settings(server.api)
        tokens = [await server.create_user("admin", "cluster-admin"), await server.create_user("ann"), "wrong", ""]
        for number in range(240):
            if number % 6 == 0:  # A client repeats its query and its headers.
                query, token = random.choice(QUERIES), random.choices(tokens, [4, 4, 1, 1])[0]
                headers = {"Authorization": f"Bearer {token}", "Audit-Id": f"test-{number}", **random.choice(HEADERS)}
            if random.random() < 0.3:
                await change_something(server, random)
            path = random.choice(PATHS) + query
            response = await fetch(session, server.clients.port, path, headers)
            assert response == await fetch(session, general_port, path, headers), path
            codes.add(response[0])
    assert {200, 400, 401, 403, 404, 405, 406} <= codes
    events = [json.loads(line) for line in (tmp_path / "audit.log").read_text().splitlines()]
    counts = Counter(json.dumps(event) for event in events if event["auditID"].startswith("test-"))
    assert sum(counts.values()) > 2 * 240
    assert [event for event, count in counts.items() if count % 2] == []


async def test_a_get_needs_no_message(messages):
    async with start_secured_server() as server:
        token = await server.create_user("admin", "cluster-admin")
        await server.api.create("configmaps", config_map("a"))
        assert (await server.call(token, f"{CONFIG_MAPS}/a"))[0] == 200  # Flow control loads its configuration.
        messages.clear()
        client = await server.send_head(token, "GET", f"{CONFIG_MAPS}/a")
        assert await client.read_status() == 200
        assert messages == []


async def test_a_token_that_expires_is_refused_on_an_open_connection():
    async with start_secured_server() as server:
        token = await server.create_user("ann", "cluster-admin")
        head = f"GET /api/v1/namespaces/default HTTP/1.1\r\nHost: a\r\nAuthorization: Bearer {token}\r\n\r\n".encode()
        client, codes = server.clients.connect(), []
        for seconds in (0, 0, *[100] * 8):
            await server.time.advance(seconds)
            client.received.clear()
            codes.append(await (await client.send(head)).read_status())
        assert (codes[:7], codes[-1]) == ([200] * 7, 401)


async def test_a_priority_level_without_a_free_seat_refuses_the_get():
    async with start_secured_server() as server:
        token = await server.create_user("ann", "cluster-admin")
        await server.api.create("configmaps", config_map("a"))
        assert (await server.call(token, f"{CONFIG_MAPS}/a"))[0] == 200
        limited = {"nominalConcurrencyShares": 0, "borrowingLimitPercent": 0, "limitResponse": {"type": "Reject"}}
        level = {"metadata": {"name": "none"}, "spec": {"type": "Limited", "limited": limited}}
        assert (await server.api.create("prioritylevelconfigurations", level)).code == 201
        patch = {"spec": {"priorityLevelConfiguration": {"name": "none"}}}
        assert (await server.api.patch("flowschemas", "service-accounts", patch)).code == 200
        await settle()
        await server.send_head(token, "POST", CONFIG_MAPS, "Content-Length: 100000")  # holds the only seat
        client = await server.send_head(token, "GET", f"{CONFIG_MAPS}/a")
        assert await client.read_status() == 429
