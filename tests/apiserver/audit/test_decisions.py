"""The audit log has the decision that the authorizers made when the request arrived."""

import pytest

from tests.apiserver.http.route_access import make_audited_config, read_events
from tests.apiserver.http.secured_server import CONFIG_MAPS, start_secured_server
from tests.http.limits.clients import settle
from tests.support.grants import build_binding

pytestmark = pytest.mark.real_loop
BINDINGS = "/apis/rbac.authorization.k8s.io/v1/namespaces/default/rolebindings"
ANN = "system:serviceaccount:default:ann"


def read_decisions(folder):
    return {
        event["requestURI"]: (event["responseStatus"]["code"], event["annotations"]["authorization.k8s.io/decision"])
        for event in read_events(folder)
        if event["stage"] == "ResponseComplete" and event["user"]["username"] == ANN
    }


async def test_each_kind_of_request_records_its_own_decision(tmp_path):
    requests = [
        ("GET", "/podium/v1/timeline", {}, (200, "allow")),
        ("POST", "/podium/v1/links", {}, (200, "allow")),
        ("GET", "/podium/v1/history?path=/api/v1/nodes/a", {}, (403, "forbid")),
        ("GET", "/api/v1/pods?watch=true", {}, (403, "forbid")),
        ("GET", "/api/v1/namespaces/default/pods/a/log", {}, (404, "allow")),
        ("GET", CONFIG_MAPS, {"headers": {"Impersonate-User": "eve"}}, (403, "forbid")),
        ("POST", "/api/v1/nodes", {"json": {}}, (403, "forbid")),
        ("PUT", f"{CONFIG_MAPS}/a", {"data": "a"}, (415, "allow")),
        ("POST", BINDINGS, {"json": build_binding("cluster-admin", "default")}, (403, "allow")),
        ("DELETE", f"{BINDINGS}/{ANN}-admin", {}, (200, "allow")),
    ]
    async with start_secured_server(make_audited_config(tmp_path, {"level": "Metadata"})) as server:
        await server.api.create("rolebindings", build_binding("admin", "default", ANN))
        token = await server.create_user("ann")
        watch = await server.send_head(token, "GET", f"{CONFIG_MAPS}?watch=true")
        assert await watch.read_status() == 200
        for method, path, options, _ in requests:
            await server.call(token, path, method, **options)
        watch.close()  # The last request has removed the permission for this watch.
        await settle()
    expected = {path: outcome for _, path, _, outcome in requests} | {f"{CONFIG_MAPS}?watch=true": (200, "allow")}
    assert read_decisions(tmp_path) == expected


@pytest.mark.parametrize("route", ["why", "chain"])
async def test_a_diagnosis_of_a_forbidden_secret_is_recorded_only_as_a_refused_read(tmp_path, route):
    config = make_audited_config(tmp_path, {"level": "Metadata", "resources": [{"resources": ["secrets"]}]})
    path = f"/podium/v1/{route}?path=/api/v1/namespaces/default/secrets/a"
    async with start_secured_server(config) as server:
        await server.call(await server.create_user("ann", "view"), path)
    assert read_decisions(tmp_path) == {path: (403, "forbid")}
