"""Ingresses with the annotations of other controllers, from the API server through the router to a real backend."""

import socket
import threading
from contextlib import asynccontextmanager
from datetime import UTC, datetime
from ipaddress import ip_network
from types import SimpleNamespace

import aiohttp
import pytest
from aiohttp import web
from yarl import URL

from actors import child
from orchestrator.api.ingress import NGINX
from orchestrator.client.kinds import INGRESSES, SERVICES
from orchestrator.cluster.host.ports import find_free_ports
from orchestrator.daemon.manifests.classes import sync_ingress_classes
from orchestrator.health import list_lasting_failures
from orchestrator.network.ingress import listener
from orchestrator.network.ingress.certificates import make_server_context
from orchestrator.network.ingress.router import IngressRouter
from orchestrator.network.ingress.table import CandidateRules, build_table
from orchestrator.pki.certificates import make_ca
from tests.apiserver.harness import ApiServerHarness
from tests.http.certificates import make_certificate_and_key
from tests.network.ingress.backend import run_server
from tests.network.ingress.manifests import PASSWORD, build_ingress
from tests.support.polling import wait_until

pytestmark = [pytest.mark.real_loop, pytest.mark.slow]
API = "/api(/|$)(.*)"


async def echo_target(request):
    if "Upgrade" in request.headers:
        await (websocket := web.WebSocketResponse()).prepare(request)
        async for message in websocket:
            await websocket.send_bytes(message.data)
        return websocket
    if request.path == "/protocol":
        return web.Response(text=f"{request.scheme} {request.version.major}")
    return web.Response(text=request.raw_path, headers={"Vary": "Accept"})


@asynccontextmanager
async def run_tls_server(pair):
    server = listener.IngressListener(echo_target, ["127.0.0.1"], make_server_context(*pair))
    await server.open(tuple(find_free_ports(2)), ())
    try:
        yield server.https
    finally:
        await server.close()


@asynccontextmanager
async def serve(*ingresses, ports=None, tls=False, app_protocol="http"):
    ports, events = ports or tuple(find_free_ports(2)), []
    now = datetime.now(UTC)
    pair = make_certificate_and_key(make_ca(now), now, "a.test")
    backend = run_tls_server(pair) if tls else run_server(echo_target)
    async with ApiServerHarness.start() as api, backend as port, aiohttp.ClientSession() as session:
        client, informers = api.client, api.create_informers()
        service = {"type": "ExternalName", "externalName": "127.0.0.1", "ports": [{"port": port, "name": "http"}]}
        service["ports"][0]["appProtocol"] = app_protocol
        await client.create(SERVICES, {"metadata": {"name": "web"}, "spec": service}, "default")
        await sync_ingress_classes(client, ["nginx", "traefik"])
        for ingress in ingresses:
            ingress["spec"]["rules"][0]["http"]["paths"][0]["backend"]["service"]["port"]["number"] = port
            await client.create(INGRESSES, ingress)
        recorder = SimpleNamespace(event=lambda *arguments, action: events.append(arguments[1:]))
        arguments = client, informers, recorder, ["127.0.0.1"], lambda: pair, [ip_network("127.0.0.1/32")]
        await api.system.spawn(child(lambda: IngressRouter(*arguments, ports=ports)), name="router")
        await wait_until(lambda: "Served" in [event[1] for event in events])
        status = (await client.list(INGRESSES)).objects()[0]["status"]
        http, https = (entry["port"] for entry in status["loadBalancer"]["ingress"][0]["ports"])

        async def ask(target, method="GET", secure=False, **headers):
            url = URL(
                f"https://127.0.0.1:{https}{target}" if secure else f"http://127.0.0.1:{http}{target}", encoded=True
            )
            headers = {"Host": "a.test"} | {name.replace("_", "-"): value for name, value in headers.items()}
            async with session.request(method, url, headers=headers, allow_redirects=False, ssl=False) as response:
                return response.status, response.headers.get("Location") or await response.text(), response.headers

        def list_problems():
            return [failure.cause for failure in list_lasting_failures(api.system)]

        yield SimpleNamespace(ask=ask, ports=(http, https), events=events, client=client, list_problems=list_problems)


@pytest.fixture(autouse=True)
def avoid_usual_ports(monkeypatch):
    monkeypatch.setattr(listener, "HTTP_PORTS", ())


@pytest.mark.parametrize(
    ("annotations", "path", "answers"),
    [
        (
            {"rewrite-target": "/$2"},
            API,
            {
                "/api": (200, "/"),
                "/API/a?b=%20": (200, "/a?b=%20"),
                "/api/a%20b%3F%25%C3%A9%0D": (200, "/a%20b%3F%25%C3%A9%0D"),
                "/apis": (404,),
                "/x/api": (404,),
                "/api/../secret": (404,),
            },
        ),
        ({"rewrite-target": "/"}, "/", {"/a": (200, "/a")}),
        ({"rewrite-target": "$1"}, "/a(.*)", {"/a@b": (200, "/@b")}),
        ({"rewrite-target": "/find?q=$1$7"}, "/(.*)", {"/a&b?c=d": (200, "/find?q=a%26b&c=d")}),
        ({"use-regex": "true"}, "/v[0-9]+$", {"/v12": (200, "/v12"), "/v1/a": (404,)}),
        ({"app-root": "/app"}, "/", {"/": (302, "/app"), "/app": (200, "/app")}),
        ({"permanent-redirect": "https://b.test$request_uri"}, "/", {"/a?b": (301, "https://b.test/a?b")}),
        ({"permanent-redirect": "http://b.test", "permanent-redirect-code": "308"}, "/", {"/": (308, "http://b.test")}),
        ({"temporal-redirect": "http://b.test/$1", "use-regex": "true"}, "/a/(.*)", {"/a/b": (302, "http://b.test/b")}),
        ({"permanent-redirect": "http://b.test/\r\nA: b"}, "/", {"/": (200, "/")}),
    ],
)
async def test_rewrites_and_redirects_follow_ingress_nginx(annotations, path, answers):
    async with serve(build_ingress("web", annotations, path)) as router:
        assert {target: (await router.ask(target))[: len(answer)] for target, answer in answers.items()} == answers


@pytest.mark.parametrize(
    ("class_name", "annotations", "hosts", "redirects"),
    [
        ("nginx", {}, ["*.test"], True),
        ("nginx", {}, ["b.test"], False),
        ("nginx", {"ssl-redirect": "false"}, ["a.test"], False),
        ("podium", {}, ["a.test"], False),
        ("podium", {"ssl-redirect": "true"}, ["a.test"], True),
        ("podium", {"force-ssl-redirect": "true"}, ["b.test"], True),
        ("traefik", {"force-ssl-redirect": "true"}, ["a.test"], False),
    ],
)
async def test_http_redirects_to_the_https_port(class_name, annotations, hosts, redirects):
    async with serve(build_ingress("web", annotations, class_name=class_name, tls=[{"hosts": hosts}])) as router:
        expected = (308, f"https://a.test:{router.ports[1]}/a?b") if redirects else (200, "/a?b")
        assert (await router.ask("/a?b"))[:2] == expected
        assert (await router.ask("/a?b", secure=True))[0] == 200


async def test_the_host_with_www_redirects_to_the_host_of_the_rule():
    async with serve(build_ingress("web", {"from-to-www-redirect": "true"})) as router:
        assert (await router.ask("/a", Host="www.a.test:81"))[:2] == (308, "http://a.test:81/a")


@pytest.mark.parametrize(
    ("origins", "allowed"),
    [(None, "*"), ("http://c.test, https://*.test", "https://b.test"), ("http://c.test", None), ("b.test", None)],
)
async def test_cors_allows_only_the_listed_origins(origins, allowed):
    annotations = {"enable-cors": "true", "cors-max-age": "0"} | ({"cors-allow-origin": origins} if origins else {})
    async with serve(build_ingress("web", annotations)) as router:
        _, _, headers = await router.ask("/", Origin="https://b.test")
        assert (headers.get("Access-Control-Allow-Origin"), headers["Vary"]) == (allowed, "Accept, Origin")
        code, _, headers = await router.ask(
            "/", "OPTIONS", Origin="https://b.test", Access_Control_Request_Method="PUT"
        )
        assert (code, headers.get("Access-Control-Allow-Origin")) == (204, allowed)
        assert headers.get("Access-Control-Max-Age") == (allowed and "0")


@pytest.mark.parametrize(
    ("class_name", "annotations", "path", "codes"),
    [
        ("podium", PASSWORD, "/admin", (403, 200)),
        ("podium", {"allowlist-source-range": "10.0.0.0/8"}, "/admin", (403, 200)),
        ("podium", {"haproxy.com/allow-list": "10.0.0.0/8"}, "/admin", (403, 200)),
        ("podium", {"ingress.pomerium.io/allowed_users": "[ann]"}, "/admin", (403, 200)),
        ("nginx", PASSWORD, "/admin", (403, 200)),
        ("nginx", {"whitelist-source-range": "10.0.0.0/8"}, "/admin", (403, 200)),
        ("nginx", {"proxy-ssl-verify": "on"}, "/admin", (403, 200)),
        ("nginx", {"auth-tls-secret": "default/ca"}, "/admin", (403, 403)),
        ("nginx", PASSWORD | {"use-regex": "true"}, "/(?!open)", (403, 403)),
        ("traefik", {"traefik.ingress.kubernetes.io/router.middlewares": "login@file"}, "/admin", (403, 200)),
    ],
)
async def test_missing_access_control_is_a_problem_and_denies(class_name, annotations, path, codes):
    async with serve(build_ingress("admin", annotations, path, class_name), build_ingress("web", {})) as router:
        for target in ("/admin", "//admin", "/a/../admin/", "/%61dmin", "/admin.php"):
            assert (await router.ask(target))[0] == codes[0]
        assert (await router.ask("/open"))[0] == codes[1]
        [problem] = router.list_problems()
        assert problem.endswith("answers 403")
        assert ("Warning", "IgnoredAnnotations") in [event[:2] for event in router.events]
        await router.client.patch(INGRESSES, "admin", "default", {"metadata": {"annotations": None}})
        await wait_until(lambda: not router.list_problems())
        assert (await router.ask("/admin"))[0] == 200


@pytest.mark.parametrize("class_name", [None, "podium", "own"])
def test_the_rules_and_the_default_backend_are_denied_under_every_class(class_name):
    backend = {"service": {"name": "web", "port": {"number": 80}}}
    table = build_table([build_ingress("admin", PASSWORD, class_name=class_name, defaultBackend=backend)])
    assert all(table.select_rules(host, "/").find_match().rule.options.is_denied for host in ("a.test", "b.test"))


async def test_a_canary_opens_no_path_while_its_host_has_access_control():
    async with serve(build_ingress("main", PASSWORD), build_ingress("next", {"canary": "true"}, "/api")) as router:
        assert (await router.ask("/api"))[0] == 403
        await router.client.delete(INGRESSES, "main", "default")
        await wait_until(lambda: not router.list_problems())
        assert (await router.ask("/api"))[0] == 200


async def test_annotations_that_restrict_nobody_do_not_deny():
    annotations = {"whitelist-source-range": "0.0.0.0/0,::/0", "enable-global-auth": "false"}
    async with serve(build_ingress("web", annotations, class_name="nginx")) as router:
        assert ((await router.ask("/"))[0], router.list_problems()) == (200, [])
        assert router.events[0][2] == f"the built-in router ignores {NGINX}enable-global-auth"


async def test_an_explosive_pattern_ends_and_costly_matching_leaves_the_event_loop(monkeypatch):
    threads, find = [], CandidateRules.find_match
    monkeypatch.setattr(
        CandidateRules, "find_match", lambda *args: threads.append(threading.current_thread()) or find(*args)
    )
    async with serve(build_ingress("web", {"use-regex": "true"}, "/(a+)+(b{100})?$")) as router:
        assert [(await router.ask(f"/{'a' * length}!"))[0] for length in (100, 8000)] == [404, 404]
    assert [thread is threading.current_thread() for thread in threads] == [True, False]


async def test_the_configured_ports_are_used_and_a_taken_one_is_a_problem():
    with socket.create_server(("127.0.0.1", 0)) as taken:
        ports = taken.getsockname()[1], *find_free_ports(1)
        async with serve(build_ingress("web", {}), ports=ports) as router:
            assert (router.ports[1], (await router.ask("/"))[0]) == (ports[1], 200)
            assert router.list_problems() == [f"port {ports[0]}: cannot be opened, so {router.ports[0]} is used"]


async def test_an_ingress_whose_route_another_has_gets_an_event():
    async with serve(build_ingress("first", {}), build_ingress("second", {})) as router:
        assert router.events.count(("Warning", "Shadowed", "another Ingress gets the requests for a.test/")) == 1


async def test_the_ingresses_of_a_namespace_share_the_options_of_their_host():
    first = build_ingress("first", {"app-root": "/app", "rewrite-target": "/$2"}, API, tls=[{"hosts": ["a.test"]}])
    second = build_ingress("second", {"ssl-redirect": "true"}, "/v[0-9]")
    async with serve(first, second, build_ingress("third", {"app-root": "/b"}, "/a(")) as router:
        assert (await router.ask("/"))[:2] == (302, "/app")
        assert (await router.ask("/v1"))[0] == 308
        assert (await router.ask("/V1", secure=True))[:2] == (200, "/V1")
        assert (await router.ask("/a(/b"))[:2] == (200, "/a(/b")
        assert [text for _, reason, text in router.events if reason == "SharedHost"] == [
            "another Ingress sets the app-root of a.test",
            "a.test has regular expressions, but a path that RE2 cannot compile matches literally",
        ]


async def test_other_namespaces_get_warnings_instead_of_the_options_of_a_host():
    other = build_ingress("other", {"app-root": "/app", "use-regex": "true"}, "/app", tls=[{"hosts": ["a.test"]}])
    other["metadata"]["namespace"] = "kube-system"
    moved = build_ingress("moved", {"permanent-redirect": "http://b.test"}, "/v[0-9]")
    async with serve(other, moved, build_ingress("web", {"ssl-redirect": "true"})) as router:
        assert [(await router.ask(path))[0] for path in ("/", "/v1")] == [200, 200]
        warnings = "\n".join(event[2] for event in router.events if event[:2] == ("Warning", "SharedHost"))
    assert [warnings.count(word) for word in ("app-root", "use-regex", "ssl-redirect", "kube-system")] == [3, 3, 1, 0]


async def test_shared_regular_expressions_do_not_open_a_denied_path():
    admin = build_ingress("admin", PASSWORD, "/a+b/", "nginx")
    async with serve(admin, build_ingress("web", {"use-regex": "true"})) as router:
        assert [(await router.ask(path))[0] for path in ("/a+b", "/aab/", "/c")] == [403, 403, 200]


async def test_acme_challenges_are_not_redirected():
    annotations = {"force-ssl-redirect": "true", "from-to-www-redirect": "true", "permanent-redirect": "http://b.test"}
    challenge = "/.well-known/acme-challenge/token"
    async with serve(build_ingress("web", annotations)) as router:
        for host, path in (("a.test", challenge), ("www.a.test", challenge), ("a.test", f"/admin/..{challenge}")):
            assert (await router.ask(path, Host=host))[:2] == (200, challenge)
        for rest in ("/../../admin", "/%2e%2e/%2e%2e/admin", "/..;/..;/admin", "/%252e%252e/a", "s/token"):
            assert (await router.ask(f"/.well-known/acme-challenge{rest}"))[0] == 308


@pytest.mark.parametrize(
    ("protocol", "app_protocol", "tls", "answer"),
    [
        ("HTTPS", "http", True, (200, "https 1")),
        ("GRPCS", "http", True, (200, "https 2")),
        ("", "https", True, (200, "https 1")),
        ("HTTP", "https", False, (200, "http 1")),
        ("HTTPS", "http", False, (502,)),
    ],
)
async def test_a_backend_is_reached_by_its_protocol(protocol, app_protocol, tls, answer):
    ingress = build_ingress("web", {"backend-protocol": protocol} if protocol else {})
    async with serve(ingress, tls=tls, app_protocol=app_protocol) as router:
        assert (await router.ask("/protocol"))[: len(answer)] == answer


async def test_a_websocket_reaches_an_https_backend():
    async with (
        serve(build_ingress("web", {"backend-protocol": "HTTPS"}), tls=True) as router,
        aiohttp.ClientSession(headers={"Host": "a.test"}) as session,
        session.ws_connect(f"http://127.0.0.1:{router.ports[0]}") as websocket,
    ):
        await websocket.send_bytes(b"x" * 1_000_000)
        assert await websocket.receive_bytes() == b"x" * 1_000_000
