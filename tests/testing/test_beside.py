"""Programs beside a test run with the rights of their ServiceAccounts."""

import sys
from pathlib import Path

import pytest

from orchestrator.embedding.errors import ControllerLoop
from orchestrator.embedding.verbs import get_runtime
from podium import Unmet
from tests.controllers.tenants import build_config_map, build_definition, build_tenant

pytestmark = [pytest.mark.slow, pytest.mark.cluster(nodes=0)]

ROLE = """
{apiVersion: v1, kind: ServiceAccount, metadata: {name: operator}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: operator}
rules:
- {apiGroups: [""], resources: [configmaps, namespaces, events], verbs: [list, watch, create, patch]}
- {apiGroups: [apiextensions.k8s.io], resources: [customresourcedefinitions], verbs: [list, watch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: operator}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: operator}
subjects: [{kind: ServiceAccount, name: operator, namespace: default}]
"""
OPERATOR = """
import kopf, lightkube
from lightkube.resources.core_v1 import Secret

@kopf.on.event("configmaps", field="metadata.name", value="a")
def read_secret(**_):
    with lightkube.Client() as client:
        client.get(Secret, "a")
"""
LOOP = """
import kopf

@kopf.on.event("tenants")
async def count(status, patch, **_):
    patch.status["n"] = status.get("n", 0) + 1
"""
USER = "system:serviceaccount:default:operator"


def take_lines(cluster):
    return "\n".join(get_runtime(cluster.cluster).record.take_findings().format_lines())


def test_kopf_and_the_clients_of_its_handlers_have_only_the_rights_of_the_account(cluster, beside, tmp_path):
    (tmp_path / "reader.py").write_text(OPERATOR)
    cluster.apply(ROLE)
    cluster.apply(build_config_map())
    beside.kopf(tmp_path / "reader.py", service_account="operator")
    cluster.wait("configmap/a", lambda _: any(each.code == 403 for each in cluster.cluster.list_requests()))
    with pytest.raises(Unmet, match='default/operator cannot get resource "secrets"'):
        cluster.wait("secret/a", "exists", timeout=0)
    assert {request.user for request in cluster.list_requests()} == {USER}
    assert "the operator lacks a permission" in take_lines(cluster)


def test_a_command_has_the_rights_of_its_account_and_its_warnings_are_notices(cluster, beside):
    cluster.apply(ROLE)
    command = (Path(sys.executable).with_name("podium"), "get")
    refused, allowed = beside.command(*command, "pods", service_account="operator"), beside.command(*command, "ep")
    assert (refused.wait(), allowed.wait()) == (1, 0)
    lines = take_lines(cluster)
    assert 'default/operator cannot list resource "pods" in API group "" in the namespace "default"' in lines
    assert "warned about endpoints: v1 Endpoints is deprecated" in lines
    beside._commands.clear()


@pytest.mark.real_loop
async def test_an_async_test_awaits_a_command_with_an_account(cluster, beside):
    process = await beside.command(sys.executable, "-c", "", service_account="default")
    assert process.wait() == 0


@pytest.mark.cluster(nodes=0, clock="virtual")
def test_a_kopf_operator_that_rewrites_a_status_for_ever_fails_the_test(cluster, beside, tmp_path, monkeypatch):
    monkeypatch.setattr("orchestrator.embedding.write_loops.MAX_PATCHES", 20)
    (tmp_path / "counter.py").write_text(LOOP)
    cluster.apply([build_definition(), build_tenant()])
    with pytest.raises(ControllerLoop, match=r"reconciles tenants default/a .*patch .*/tenants/a/status"):  # noqa: PT012
        beside.kopf(tmp_path / "counter.py")
        cluster.advance(minutes=1)
