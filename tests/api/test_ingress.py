"""What users are told about the parts of an Ingress that the built-in router ignores."""

import pytest

from orchestrator.api.ingress import CONTROLLER, MAX_PATTERN_LENGTH, NGINX, list_warnings
from orchestrator.client.kinds import INGRESSCLASSES, INGRESSES
from orchestrator.client.protocol import Request, Target, Verb
from orchestrator.network.ingress.table import build_table
from tests.apiserver.harness import encode, start_api_server
from tests.diagnostics.situations import service, workload
from tests.network.ingress.manifests import PASSWORD, build_ingress

IGNORES = "the built-in router ignores"


@pytest.mark.parametrize(
    ("annotations", "warnings"),
    [
        ({"cert-manager.io/issuer": "own", "kubernetes.io/ingress.class": "podium", "backend-protocol": "grpc"}, []),
        ({"canary": "true", "konghq.com/strip-path": "true"}, [f"{IGNORES} konghq.com/strip-path, {NGINX}canary"]),
        ({"backend-protocol": "FCGI"}, [f"{IGNORES} {NGINX}backend-protocol: expected HTTP, HTTPS, GRPC or GRPCS"]),
    ],
)
def test_each_ignored_annotation_is_named(annotations, warnings):
    assert list_warnings(build_ingress("web", annotations)) == warnings


@pytest.mark.parametrize(
    ("path", "reason"),
    [
        ("/" * MAX_PATTERN_LENGTH, None),
        ("/" * (MAX_PATTERN_LENGTH + 1), "longer than 1024 characters"),
        (r"/\pL{900}", "pattern too large - compile failed"),
        ("/(?!api)", "invalid perl operator"),
    ],
)
def test_a_path_that_cannot_be_compiled_is_named(path, reason):
    warnings = list_warnings(build_ingress("web", {"use-regex": "true"}, path))
    assert [warning.rpartition(": ")[2] for warning in warnings] == ([reason] if reason else [])


@pytest.mark.parametrize(("controller", "count"), [(CONTROLLER, 2), ("k8s.io/ingress-nginx", 0)])
async def test_creates_and_updates_get_warnings_only_for_the_built_in_router(controller, count):
    async with start_api_server() as api:
        await api.client.create(INGRESSCLASSES, {"metadata": {"name": "nginx"}, "spec": {"controller": controller}})
        body = encode(build_ingress("web", PASSWORD, class_name="nginx"))
        for verb, name in ((Verb.CREATE, ""), (Verb.UPDATE, "web")):
            response = await api.ask(
                Request(verb, Target("networking.k8s.io", "v1", "ingresses", "default", name), body)
            )
            assert (response.code // 100, len(response.warnings)) == (2, count)


@pytest.mark.parametrize(
    ("class_name", "annotations", "text"),
    [
        ("podium", PASSWORD, "ingress/web answers 403"),
        ("nginx", PASSWORD, "ingress/web answers 403"),
        ("podium", {"canary": "true"}, f"ingress/web is served, but {IGNORES} {NGINX}canary"),
        ("other", PASSWORD, ""),
    ],
)
async def test_why_names_what_the_built_in_router_ignores(cluster, class_name, annotations, text):
    for manifest in (workload(), service()):
        await cluster.apply(manifest)
    await cluster.client.create(INGRESSCLASSES, {"metadata": {"name": "nginx"}, "spec": {"controller": CONTROLLER}})
    ingress = await cluster.client.create(INGRESSES, build_ingress("web", annotations, class_name=class_name))
    await cluster.client.update_status(INGRESSES, ingress | {"status": {"loadBalancer": {"ingress": [{"ip": "::1"}]}}})
    await cluster.advance(10)
    answer = await cluster.why("ingress/web")
    assert answer.startswith(text) if text else answer == ""


async def test_an_older_canary_leaves_the_route_to_the_stable_ingress_and_why_says_so(cluster):
    for manifest in (workload(), service()):
        await cluster.apply(manifest)
    ingresses = []
    for name, annotations in (("canary", {"canary": "true"}), ("stable", {})):
        ingresses.append(await cluster.client.create(INGRESSES, build_ingress(name, annotations)))
        status = {"loadBalancer": {"ingress": [{"ip": "::1"}]}}
        await cluster.client.update_status(INGRESSES, ingresses[-1] | {"status": status})
        await cluster.advance(10)
    assert build_table(ingresses).select_rules("a.test", "/").find_match().rule.options.ignored == {}
    assert await cluster.why("ingress/stable") == ""
    assert "gets no requests for a.test/, because ingress/stable in default" in await cluster.why("ingress/canary")
