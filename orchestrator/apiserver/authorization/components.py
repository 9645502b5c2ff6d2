"""What Podium's own controllers may do beyond Kubernetes' default roles. Pure.

These permissions apply only inside the cluster's processes. A client with a token of the same ServiceAccount gets no
more than Kubernetes would give that client.
"""

from functools import cache

import orjson
from msgspec.structs import replace

from orchestrator.api.features.gated_roles import select_gated_items
from orchestrator.api.features.gates import list_default_gates
from orchestrator.api.generated import read_generated_file
from orchestrator.apiserver.authorization.rbac import PolicyRule, RbacAuthorizer, RequestAttributes
from orchestrator.client.protocol import Identity
from orchestrator.version import DEFAULT_MINOR

RuleRow = tuple[str, str, str]
"""A rule: verbs, API groups ("" is the core group) and resources, each separated by spaces."""

ACCOUNT_PREFIX = "system:serviceaccount:kube-system:"
ROLE_PREFIX = "system:controller:"
READ = "get list watch"
EVENTS = ("create patch update", " events.k8s.io", "events")
GATEWAY = "gateway.networking.k8s.io"

EXTRA_PERMISSIONS: dict[str, tuple[RuleRow, ...]] = {
    # Controllers that have no role in Kubernetes
    "apiservice-registration-controller": (
        ("create delete get list watch", "apiregistration.k8s.io", "apiservices"),
        (READ, "apiextensions.k8s.io", "customresourcedefinitions"),
    ),
    "custom-resource-definition-controller": (
        ("get list patch watch", "apiextensions.k8s.io", "customresourcedefinitions"),
        ("update patch", "apiextensions.k8s.io", "customresourcedefinitions/status"),
        ("list delete deletecollection", "*", "*"),
        EVENTS,
    ),
    "ingress-controller": (
        (READ, "networking.k8s.io", "ingressclasses ingresses"),
        ("create", "networking.k8s.io", "ingressclasses"),
        ("patch update", "networking.k8s.io", "ingresses/status"),
        (READ, GATEWAY, "gatewayclasses gateways referencegrants grpcroutes httproutes tcproutes tlsroutes"),
        ("create", GATEWAY, "gatewayclasses"),
        ("patch update", GATEWAY, "*/status gateways/finalizers"),
        ("create get patch update", "", "services"),
        ("create get patch update", "discovery.k8s.io", "endpointslices"),
        EVENTS,
    ),
    "ip-address-controller": (
        (READ, "", "services"),
        ("create delete get list watch", "networking.k8s.io", "ipaddresses"),
    ),
    "network-policy-controller": ((READ, "networking.k8s.io", "networkpolicies"), EVENTS),
    "serviceaccount-token-controller": (
        ("delete get list patch watch", "", "secrets"),
        ("get list patch watch", "", "serviceaccounts"),
        ("create", "", "serviceaccounts/token"),
        EVENTS,
    ),
    "taint-eviction-controller": (
        (READ, "", "nodes pods"),
        ("delete", "", "pods"),
        ("patch update", "", "pods/status"),
        EVENTS,
    ),
    # Controllers that work differently in Kubernetes
    "attachdetach-controller": (("get", "", "persistentvolumeclaims persistentvolumes pods"),),
    "disruption-controller": ((READ, "", "pods"),),
    "horizontal-pod-autoscaler": (("get", "metrics.k8s.io", "pods"),),
    "job-controller": (("get", "", "pods"),),
    "persistent-volume-binder": (("get", "", "nodes"),),
    "pod-garbage-collector": (("get", "", "pods"),),
    "replicaset-controller": (("get", "", "pods"),),
    "replication-controller": (("get", "", "pods"),),
    "resource-claim-controller": ((READ, "resource.k8s.io", "resourceclaimtemplates"),),
    "root-ca-cert-publisher": ((READ, "", "configmaps namespaces"),),
    "service-account-controller": ((READ, "", "namespaces serviceaccounts"),),
    "service-controller": (("get", "", "nodes"),),
    "storage-version-migrator-controller": (
        ("watch", "apiextensions.k8s.io", "customresourcedefinitions"),
        ("update", "apiextensions.k8s.io", "customresourcedefinitions/status"),
        (READ, "storagemigration.k8s.io", "storageversionmigrations"),
        EVENTS,
    ),
    "validatingadmissionpolicy-status-controller": ((READ, "*", "*"),),
}
"""The rules by the name of the controller's ServiceAccount."""


def is_builtin_controller(identity: Identity) -> bool:
    """Whether the caller is one of Podium's controllers, and not a client with a token of the same ServiceAccount."""
    return not identity.remote and identity.user.startswith(ACCOUNT_PREFIX)


def is_allowed_for_controller(rbac: RbacAuthorizer, identity: Identity, attributes: RequestAttributes) -> bool:
    """Whether a controller has a permission in addition to its role. The object's name does not matter."""
    if not is_builtin_controller(identity):
        return False
    # Podium's controllers send patches where Kubernetes' controllers send updates.
    if attributes.verb == "patch" and rbac.allows_any_name(identity, replace(attributes, verb="update")):
        return True
    rows = EXTRA_PERMISSIONS.get(identity.user.removeprefix(ACCOUNT_PREFIX), ())
    return any(parse_rule_row(row).allows(attributes) for row in rows)


def collect_gated_permissions(gates: frozenset[str]) -> dict[str, list[PolicyRule]]:
    """By user, the rules that the default roles of controllers and scheduler lack because gates are off.

    Podium's own components work as in the default version whatever the gates are, so they still need these rules.
    """
    if gates >= list_default_gates():
        return {}
    roles = orjson.loads(read_generated_file("default_roles.json", DEFAULT_MINOR))
    granted = {role["name"]: role["rules"] for role in select_gated_items(roles, gates) if "rules" in role}
    return {
        role["name"].replace(ROLE_PREFIX, ACCOUNT_PREFIX): [
            PolicyRule.from_object(rule | {"verbs": [*rule["verbs"], "patch"]} if "update" in rule["verbs"] else rule)
            for rule in role["rules"]
            if rule not in granted.get(role["name"], ())
        ]
        for role in select_gated_items(roles, list_default_gates())
        if "rules" in role and role["name"].startswith((ROLE_PREFIX, "system:kube-scheduler"))
    }


@cache
def parse_rule_row(row: RuleRow) -> PolicyRule:
    verbs, groups, resources = (text.split(" ") for text in row)
    return PolicyRule.from_object({"verbs": verbs, "apiGroups": groups, "resources": resources})
