"""An audit event has the values of a Secret only if the policy asks for the body of the request."""

import json

import pytest

from tests.apiserver.http.route_access import make_audited_config, read_events
from tests.apiserver.http.secured_server import start_secured_server

pytestmark = pytest.mark.real_loop
VAULT = "/api/v1/namespaces/default/secrets/vault?fieldManager=test"
PIN = 73914682
VALUES = {"stringData": {"p": PIN}}
PATCHES = {
    "apply-patch+yaml": {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "vault"}} | VALUES,
    "strategic-merge-patch+json": VALUES,
}


@pytest.mark.parametrize(("level", "is_quoted"), [("Metadata", False), ("Request", True)])
async def test_the_error_for_an_invalid_value_is_recorded_only_with_the_body(tmp_path, level, is_quoted):
    async with start_secured_server(make_audited_config(tmp_path, {"level": level})) as server:
        await server.api.create("secrets", {"metadata": {"name": "vault"}})
        token = await server.create_user("ann", "cluster-admin")
        for patch_type, patch in PATCHES.items():
            headers = {"Content-Type": f"application/{patch_type}"}
            _, error = await server.call(token, VAULT, "PATCH", data=json.dumps(patch), headers=headers)
            assert str(PIN) in error["message"]
    statuses = [event["responseStatus"] for event in read_events(tmp_path) if "responseStatus" in event]
    assert [str(PIN) in str(status) for status in statuses if status["code"] >= 400] == [is_quoted] * len(PATCHES)
