"""The permissions that a stream to a pod needs."""

import pytest

from tests.oracle.cases import JANE, Case
from tests.oracle.podium import serve_podium

pytestmark = [pytest.mark.slow, pytest.mark.real_loop]
RBAC = "/apis/rbac.authorization.k8s.io/v1/namespaces/default"
UPGRADE = {
    "Connection": "Upgrade",
    "Upgrade": "websocket",
    "Sec-WebSocket-Version": "13",
    "Sec-WebSocket-Key": "a" * 22 + "==",
}
PATHS = ("exec?command=sh&stdout=true", "attach?stdout=true", "portforward?ports=80", "log")


@pytest.mark.parametrize(("version", "codes"), [("1.34", [404, 404, 404, 404]), ("1.37", [403, 403, 403, 404])])
def test_the_verb_get_opens_only_logs_since_1_35(version, codes, tmp_path):
    rule = {"verbs": ["get"], "apiGroups": [""], "resources": ["*"]}
    binding = {"roleRef": {"kind": "Role", "name": "read"}, "subjects": [{"kind": "User", "name": "jane"}]}
    with serve_podium(tmp_path, flags={"emulated-version": version}) as server:
        server.send(Case("", "POST", f"{RBAC}/roles", {"metadata": {"name": "read"}, "rules": [rule]}))
        server.send(Case("", "POST", f"{RBAC}/rolebindings", {"metadata": {"name": "read"}, **binding}))
        cases = [
            Case("", "GET", f"/api/v1/namespaces/default/pods/absent/{path}", None, JANE | UPGRADE) for path in PATHS
        ]
        assert [server.send(case)["code"] for case in cases] == codes
