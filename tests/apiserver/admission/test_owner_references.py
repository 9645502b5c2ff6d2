"""OwnerReferencesPermissionEnforcement. The other optional plugins are compared with Kubernetes in ``tests/oracle``."""

import pytest

from tests.oracle.cases import JANE, MERGE, Case, typed
from tests.oracle.podium import serve_podium

pytestmark = [pytest.mark.slow, pytest.mark.real_loop]
MAPS = "/api/v1/namespaces/default/configmaps"
RBAC = "/apis/rbac.authorization.k8s.io/v1/namespaces/default"
OWNER = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web", "uid": "1"}


def grant(server, name, verbs, group, resource):
    rule = {"verbs": verbs, "apiGroups": [group], "resources": [resource]}
    binding = {"roleRef": {"kind": "Role", "name": name}, "subjects": [{"kind": "User", "name": "jane"}]}
    assert server.send(Case("", "POST", f"{RBAC}/roles", {"metadata": {"name": name}, "rules": [rule]}))["code"] == 201
    assert server.send(Case("", "POST", f"{RBAC}/rolebindings", {"metadata": {"name": name}, **binding}))["code"] == 201


def test_owner_references_need_the_permissions_to_delete_and_to_finalize(tmp_path):
    def build_create(name, **fields):
        return Case("", "POST", MAPS, {"metadata": {"name": name, "ownerReferences": [OWNER | fields]}}, JANE)

    blocking = build_create("blocking", blockOwnerDeletion=True)
    orphan = Case("", "PATCH", f"{MAPS}/plain", {"metadata": {"ownerReferences": None}}, typed(MERGE) | JANE)
    with serve_podium(tmp_path, flags={"enable-admission-plugins": "OwnerReferencesPermissionEnforcement"}) as server:
        grant(server, "write", ["create", "patch"], "", "configmaps")
        assert server.send(build_create("plain"))["code"] == 201
        assert "you can't set finalizers on" in server.send(blocking)["body"]["message"]
        assert "you can't delete" in server.send(orphan)["body"]["message"]
        grant(server, "finalize", ["update"], "apps", "deployments/finalizers")
        grant(server, "delete", ["delete"], "", "configmaps")
        assert [server.send(case)["code"] for case in (blocking, orphan)] == [201, 200]
