import pytest

from orchestrator.apiserver.http.paths import parse_resource_path
from orchestrator.client.protocol import Target


@pytest.mark.parametrize(
    ("path", "target"),
    [
        ("/api/v1/pods", Target("", "v1", "pods")),
        ("/api/v1/namespaces", Target("", "v1", "namespaces")),
        ("/api/v1/namespaces/x", Target("", "v1", "namespaces", "", "x")),
        ("/api/v1/namespaces/x/finalize", Target("", "v1", "namespaces", "", "x", "finalize")),
        ("/api/v1/namespaces/x/pods/p/log", Target("", "v1", "pods", "x", "p", "log")),
        ("/apis/apps/v1/namespaces/x/deployments/d", Target("apps", "v1", "deployments", "x", "d")),
    ],
)
def test_a_path_names_a_resource(path: str, target: Target) -> None:
    parsed = parse_resource_path(path)
    assert parsed is not None
    assert parsed.target == target


@pytest.mark.parametrize("rest", ["", "/", "/a/b", "/a/proxy/b/"])
def test_a_proxied_path_keeps_its_rest(rest: str) -> None:
    parsed = parse_resource_path(f"/api/v1/namespaces/proxy/pods/https:p:443/proxy{rest}")
    assert parsed is not None
    assert (parsed.target, parsed.rest) == (Target("", "v1", "pods", "proxy", "https:p:443", "proxy"), rest)


@pytest.mark.parametrize("path", ["/", "/version", "/api/v1", "/apis", "/apis/apps/v1", "/openapi/v3/apis/apps/v1"])
def test_other_paths_are_no_resources(path: str) -> None:
    assert parse_resource_path(path) is None
