import pytest

from orchestrator.apiserver.authorization.rbac import RequestAttributes
from orchestrator.apiserver.bootstrap.flow_control import build_flow_control_objects
from orchestrator.apiserver.flowcontrol.schemas import match_flow_schema, read_schema
from orchestrator.client.protocol import Identity

SCHEMAS = sorted(read_schema(obj) for obj in build_flow_control_objects() if obj["kind"] == "FlowSchema")
EVERYBODY = "system:authenticated"
LEASE = RequestAttributes("update", "coordination.k8s.io", "v1", "leases", "", "kube-system", "x")
PODS = RequestAttributes("list", "", "v1", "pods")


def account(namespace: str) -> Identity:
    groups = ("system:serviceaccounts", f"system:serviceaccounts:{namespace}", EVERYBODY)
    return Identity(f"system:serviceaccount:{namespace}:a", groups)


@pytest.mark.parametrize(
    ("who", "asked", "name", "flow"),
    [
        (Identity("root", ("system:masters", EVERYBODY)), PODS, "exempt", ""),
        (Identity("jane", (EVERYBODY,)), PODS, "global-default", "jane"),
        (Identity("jane", (EVERYBODY,)), RequestAttributes("get", path="/healthz"), "probes", ""),
        (Identity("jane", (EVERYBODY,)), RequestAttributes("get", path="/version"), "global-default", "jane"),
        (account("kube-system"), LEASE, "system-leader-election", "system:serviceaccount:kube-system:a"),
        (account("kube-system"), PODS, "kube-system-service-accounts", ""),
        (account("default"), LEASE, "service-accounts", "system:serviceaccount:default:a"),
        (Identity("system:node:n", ("system:nodes",)), LEASE, "system-node-high", "system:node:n"),
        (Identity("system:node:n", ("system:nodes",)), PODS, "system-nodes", "system:node:n"),
    ],
)
def test_the_default_schemas_tell_requests_apart(who: Identity, asked: RequestAttributes, name: str, flow: str) -> None:
    schema = match_flow_schema(SCHEMAS, who, asked)
    assert schema is not None
    assert (schema.name, schema.get_flow_name(who, asked)) == (name, flow)


def test_a_rule_may_be_for_namespaces_or_for_cluster_scoped_objects() -> None:
    rule = {"verbs": ["*"], "apiGroups": [""], "resources": ["*"], "namespaces": ["a"]}
    rules = [{"subjects": [{"kind": "User", "user": {"name": "*"}}], "resourceRules": [rule]}]
    schema = read_schema({"metadata": {"name": "s"}, "spec": {"rules": rules}})
    identity = Identity("jane")
    assert match_flow_schema([schema], identity, RequestAttributes("get", "", "v1", "pods", "", "a"))
    assert not match_flow_schema([schema], identity, RequestAttributes("get", "", "v1", "pods", "", "b"))
    assert not match_flow_schema([schema], identity, RequestAttributes("get", "", "v1", "nodes"))
