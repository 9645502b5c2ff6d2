"""Kubernetes' default ClusterRoles and ClusterRoleBindings, as tables of verbs, API groups and resources."""

from __future__ import annotations

from functools import cache

from orchestrator.apimachinery.encoded import Object

RBAC = "rbac.authorization.k8s.io"
AUTO_UPDATE = "rbac.authorization.kubernetes.io/autoupdate"
"""Unless this annotation is "false", each start of the server completes a default role or binding."""
READ = "get list watch"
WRITE = "create delete deletecollection patch update"
EVENTS = ("create patch update", " events.k8s.io", "events")

RuleRow = tuple[str, str, str]
"""A rule: verbs, API groups ("" is the core group) and resources, each separated by spaces. For non-resource URLs the
group is "url" and the paths follow."""

POD_CONNECT_SUBRESOURCES = "pods/attach pods/exec pods/portforward pods/proxy"
CORE_EDIT = (
    "configmaps events persistentvolumeclaims replicationcontrollers replicationcontrollers/scale "
    "secrets serviceaccounts services services/proxy"
)
APPS = (
    "daemonsets deployments deployments/rollback deployments/scale replicasets replicasets/scale statefulsets "
    "statefulsets/scale"
)
VIEW_CORE = (
    "configmaps endpoints persistentvolumeclaims persistentvolumeclaims/status pods replicationcontrollers "
    "replicationcontrollers/scale serviceaccounts services services/status bindings events limitranges "
    "namespaces/status pods/log pods/status replicationcontrollers/status resourcequotas resourcequotas/status "
    "namespaces"
)

AGGREGATE_VIEW: tuple[RuleRow, ...] = (
    (READ, "", VIEW_CORE),
    (READ, "metrics.k8s.io", "pods nodes"),
    (READ, "discovery.k8s.io", "endpointslices"),
    (
        READ,
        "apps",
        "controllerrevisions daemonsets daemonsets/status deployments deployments/scale deployments/status replicasets "
        "replicasets/scale replicasets/status statefulsets statefulsets/scale statefulsets/status",
    ),
    (READ, "autoscaling", "horizontalpodautoscalers horizontalpodautoscalers/status"),
    (READ, "batch", "cronjobs cronjobs/status jobs jobs/status"),
    (READ, "policy", "poddisruptionbudgets poddisruptionbudgets/status"),
    (READ, "networking.k8s.io", "ingresses ingresses/status networkpolicies"),
    (READ, "resource.k8s.io", "resourceclaims resourceclaims/status resourceclaimtemplates"),
)
AGGREGATE_EDIT: tuple[RuleRow, ...] = (
    (READ, "", f"{POD_CONNECT_SUBRESOURCES} secrets services/proxy"),
    ("impersonate", "", "serviceaccounts"),
    (WRITE, "", f"pods {POD_CONNECT_SUBRESOURCES}"),
    ("create", "", "pods/eviction"),
    (WRITE, "", f"{CORE_EDIT}"),
    ("create", "", "serviceaccounts/token"),
    (WRITE, "apps", APPS),
    (WRITE, "autoscaling", "horizontalpodautoscalers"),
    (WRITE, "batch", "cronjobs jobs"),
    (WRITE, "policy", "poddisruptionbudgets"),
    (WRITE, "networking.k8s.io", "ingresses networkpolicies"),
    (READ + " " + WRITE, "coordination.k8s.io", "leases"),
    (WRITE, "resource.k8s.io", "resourceclaims resourceclaimtemplates"),
)
AGGREGATE_ADMIN: tuple[RuleRow, ...] = (
    ("create", "authorization.k8s.io", "localsubjectaccessreviews"),
    (READ + " " + WRITE, RBAC, "roles rolebindings"),
)

REVIEWS: RuleRow = ("create", "authorization.k8s.io", "selfsubjectaccessreviews selfsubjectrulesreviews")
DISCOVERY_PATHS = "/api /api/* /apis /apis/* /healthz /livez /openapi /openapi/* /readyz /version /version/"
PUBLIC_PATHS = "/healthz /livez /readyz /version /version/"

COMPONENTS: dict[str, tuple[RuleRow, ...]] = {
    "cluster-admin": (("*", "*", "*"), ("*", "url", "*")),
    "system:discovery": (("get", "url", DISCOVERY_PATHS),),
    "system:public-info-viewer": (("get", "url", PUBLIC_PATHS),),
    "system:monitoring": (
        ("get", "url", "/flagz /healthz /healthz/* /livez /livez/* /metrics /metrics/slis /readyz /readyz/* /statusz"),
        ("get", "", "nodes/metrics"),
    ),
    "system:basic-user": (REVIEWS, ("create", "authentication.k8s.io", "selfsubjectreviews")),
    "system:auth-delegator": (
        ("create", "authentication.k8s.io", "tokenreviews"),
        ("create", "authorization.k8s.io", "subjectaccessreviews"),
    ),
    "system:heapster": (
        (READ, "", "events namespaces nodes pods"),
        (READ, "extensions", "deployments"),
    ),
    "system:node-problem-detector": (("get", "", "nodes"), ("patch", "", "nodes/status"), EVENTS),
    "system:node-bootstrapper": (("create get list watch", "certificates.k8s.io", "certificatesigningrequests"),),
    "system:kubelet-api-admin": (
        (READ + " proxy", "", "nodes"),
        ("*", "", "nodes/log nodes/metrics nodes/proxy nodes/stats"),
        ("*", "", "nodes/configz nodes/healthz nodes/pods"),
    ),
    "system:service-account-issuer-discovery": (
        (
            "get",
            "url",
            "/.well-known/openid-configuration /.well-known/openid-configuration/ /openid/v1/jwks /openid/v1/jwks/",
        ),
    ),
    "system:kube-aggregator": ((READ, "", "endpoints services"),),
    "system:kube-dns": (("list watch", "", "endpoints services"),),
    "system:persistent-volume-provisioner": (
        ("create delete get list watch", "", "persistentvolumes"),
        ("get list update watch", "", "persistentvolumeclaims"),
        (READ, "storage.k8s.io", "storageclasses"),
        ("watch", "", "events"),
        EVENTS,
    ),
    "system:kube-proxy": (
        ("list watch", "", "services endpoints"),
        ("get list watch", "", "nodes"),
        EVENTS,
        ("list watch", "discovery.k8s.io", "endpointslices"),
        ("list watch", "networking.k8s.io", "servicecidrs"),
    ),
    "system:kube-scheduler": (
        EVENTS,
        ("create", "coordination.k8s.io", "leases"),
        ("get list update watch", "coordination.k8s.io", "leases leasecandidates"),
        (READ, "", "nodes namespaces"),
        ("delete get list watch", "", "pods"),
        ("create", "", "bindings pods/binding"),
        ("patch update", "", "pods/status"),
        (READ, "", "replicationcontrollers services"),
        (READ, "apps", "replicasets statefulsets"),
        (READ, "policy", "poddisruptionbudgets"),
        ("get list watch patch update", "", "persistentvolumeclaims persistentvolumes"),
        ("create", "authentication.k8s.io", "tokenreviews"),
        ("create", "authorization.k8s.io", "subjectaccessreviews"),
        (READ, "storage.k8s.io", "csinodes csidrivers csistoragecapacities storageclasses volumeattachments"),
        (
            READ,
            "resource.k8s.io",
            "deviceclasses resourceslices resourceclaims resourceclaimtemplates devicetaintrules",
        ),
        ("patch update", "resource.k8s.io", "resourceclaims resourceclaims/binding resourceclaims/status"),
        ("create delete", "resource.k8s.io", "resourceclaims"),
    ),
    "system:kube-controller-manager": (
        EVENTS,
        ("create", "coordination.k8s.io", "leases"),
        ("get list update watch", "coordination.k8s.io", "leases"),
        ("create", "", "secrets serviceaccounts serviceaccounts/token"),
        ("delete", "", "secrets"),
        ("get", "", "configmaps namespaces secrets serviceaccounts"),
        ("update", "", "secrets serviceaccounts"),
        ("create", "authentication.k8s.io", "tokenreviews"),
        ("create", "authorization.k8s.io", "subjectaccessreviews"),
        ("list watch", "*", "*"),
    ),
    "system:volume-scheduler": (
        ("get list patch update watch", "", "persistentvolumes"),
        (READ, "storage.k8s.io", "storageclasses"),
        ("get list patch update watch", "", "persistentvolumeclaims"),
    ),
    "system:node-proxier": (
        ("list watch", "", "services endpoints"),
        (READ, "", "nodes"),
        EVENTS,
        ("list watch", "discovery.k8s.io", "endpointslices"),
    ),
    "system:certificates.k8s.io:certificatesigningrequests:nodeclient": (
        ("create", "certificates.k8s.io", "certificatesigningrequests/nodeclient"),
    ),
    "system:certificates.k8s.io:certificatesigningrequests:selfnodeclient": (
        ("create", "certificates.k8s.io", "certificatesigningrequests/selfnodeclient"),
    ),
}

NODE: tuple[RuleRow, ...] = (
    ("create", "authentication.k8s.io", "tokenreviews"),
    ("create", "authorization.k8s.io", "localsubjectaccessreviews subjectaccessreviews"),
    (READ, "", "services"),
    ("create get list watch", "", "nodes"),
    ("patch update", "", "nodes nodes/status"),
    EVENTS,
    (READ, "", "pods"),
    ("create delete", "", "pods"),
    ("patch update", "", "pods/status"),
    ("create", "", "pods/eviction"),
    (READ, "", "configmaps secrets"),
    ("get", "", "persistentvolumeclaims persistentvolumes"),
    ("get", "", "endpoints"),
    ("create get list watch", "certificates.k8s.io", "certificatesigningrequests podcertificaterequests"),
    (READ, "certificates.k8s.io", "clustertrustbundles"),
    ("create delete get patch update", "coordination.k8s.io", "leases"),
    ("get", "storage.k8s.io", "volumeattachments"),
    ("create", "", "serviceaccounts/token"),
    ("get", "", "serviceaccounts"),
    ("get patch update", "", "persistentvolumeclaims/status"),
    (READ, "storage.k8s.io", "csidrivers"),
    ("create delete get patch update", "storage.k8s.io", "csinodes"),
    (READ, "node.k8s.io", "runtimeclasses"),
    ("get", "resource.k8s.io", "resourceclaims"),
    ("deletecollection create delete get list patch update watch", "resource.k8s.io", "resourceslices"),
)
"""The permissions of a node. The role's binding has no subjects: the node authorizer grants it to ``system:nodes``."""

BINDINGS: tuple[tuple[str, str, tuple[tuple[str, str], ...]], ...] = (
    ("cluster-admin", "cluster-admin", (("Group", "system:masters"),)),
    ("system:monitoring", "system:monitoring", (("Group", "system:monitoring"),)),
    ("system:discovery", "system:discovery", (("Group", "system:authenticated"),)),
    ("system:basic-user", "system:basic-user", (("Group", "system:authenticated"),)),
    (
        "system:public-info-viewer",
        "system:public-info-viewer",
        (("Group", "system:authenticated"), ("Group", "system:unauthenticated")),
    ),
    ("system:node-proxier", "system:node-proxier", (("User", "system:kube-proxy"),)),
    ("system:kube-proxy", "system:kube-proxy", (("User", "system:kube-proxy"),)),
    ("system:kube-controller-manager", "system:kube-controller-manager", (("User", "system:kube-controller-manager"),)),
    ("system:kube-dns", "system:kube-dns", (("ServiceAccount", "kube-system/kube-dns"),)),
    ("system:kube-scheduler", "system:kube-scheduler", (("User", "system:kube-scheduler"),)),
    ("system:volume-scheduler", "system:volume-scheduler", (("User", "system:kube-scheduler"),)),
    ("system:node", "system:node", ()),
    (
        "system:service-account-issuer-discovery",
        "system:service-account-issuer-discovery",
        (("Group", "system:serviceaccounts"),),
    ),
)


@cache
def build_policy_rule(row: RuleRow) -> Object:
    """The rule of a row. The result is shared and must not be changed."""
    verbs, groups, names = row
    if groups == "url":
        return {"nonResourceURLs": names.split(), "verbs": verbs.split()}
    return {"apiGroups": groups.split(" "), "resources": names.split(), "verbs": verbs.split()}


def build_rbac_metadata(name: str, **labels: object) -> Object:
    return {
        "name": name,
        "annotations": {AUTO_UPDATE: "true"},
        "labels": {"kubernetes.io/bootstrapping": "rbac-defaults", **labels},
    }


def build_cluster_role(name: str, rows: tuple[RuleRow, ...], **labels: object) -> Object:
    return {
        "apiVersion": f"{RBAC}/v1",
        "kind": "ClusterRole",
        "metadata": build_rbac_metadata(name, **labels),
        "rules": [build_policy_rule(row) for row in rows],
    }


def build_aggregated_role(name: str, rows: tuple[RuleRow, ...], label: str, **labels: object) -> Object:
    """A ClusterRole with an aggregation rule. Its rules are complete, so the aggregation controller changes nothing."""
    role = build_cluster_role(name, rows, **labels)
    selector = {"matchLabels": {f"{RBAC}/aggregate-to-{label}": "true"}}
    return role | {"aggregationRule": {"clusterRoleSelectors": [selector]}}


def build_cluster_role_binding(name: str, role: str, subjects: tuple[tuple[str, str], ...]) -> Object:
    return {
        "apiVersion": f"{RBAC}/v1",
        "kind": "ClusterRoleBinding",
        "metadata": build_rbac_metadata(name),
        "roleRef": {"apiGroup": RBAC, "kind": "ClusterRole", "name": role},
        "subjects": [build_rbac_subject(kind, subject_name) for kind, subject_name in subjects],
    }


def build_rbac_subject(kind: str, subject_name: str) -> Object:
    if kind == "ServiceAccount":
        namespace, _, name = subject_name.partition("/")
        return {"kind": kind, "name": name, "namespace": namespace}
    return {"apiGroup": RBAC, "kind": kind, "name": subject_name}


def build_user_facing_roles() -> list[Object]:
    """The ClusterRoles admin, edit and view, and the three roles that are aggregated to them."""
    to_admin, to_edit, to_view = (f"{RBAC}/aggregate-to-{name}" for name in ("admin", "edit", "view"))
    yes = "true"
    return [
        build_aggregated_role("admin", AGGREGATE_ADMIN + AGGREGATE_EDIT + AGGREGATE_VIEW, "admin"),
        build_aggregated_role("edit", AGGREGATE_EDIT + AGGREGATE_VIEW, "edit", **{to_admin: yes}),
        build_aggregated_role("view", AGGREGATE_VIEW, "view", **{to_edit: yes}),
        build_cluster_role("system:aggregate-to-admin", AGGREGATE_ADMIN, **{to_admin: yes}),
        build_cluster_role("system:aggregate-to-edit", AGGREGATE_EDIT, **{to_edit: yes}),
        build_cluster_role("system:aggregate-to-view", AGGREGATE_VIEW, **{to_view: yes}),
    ]


def build_roles_and_bindings() -> list[Object]:
    roles = [build_cluster_role(name, rows) for name, rows in COMPONENTS.items()]
    bindings = [build_cluster_role_binding(name, role, subjects) for name, role, subjects in BINDINGS]
    return [*build_user_facing_roles(), *roles, build_cluster_role("system:node", NODE), *bindings]
