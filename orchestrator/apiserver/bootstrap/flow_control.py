"""Kubernetes' default priority levels and flow schemas, as tables."""

from collections.abc import Iterable

from orchestrator.apimachinery.encoded import Object, encode
from orchestrator.apiserver.storage import to_encoded_object
from orchestrator.store.protocol import Change, Value

FLOW = "flowcontrol.apiserver.k8s.io/v1"
AUTO_UPDATE = "apf.kubernetes.io/autoupdate-spec"
"""While this annotation is "true", the server resets the object's spec to the default of the running release."""

LEVELS: tuple[tuple[str, int, int, int, int], ...] = (
    ("leader-election", 10, 0, 16, 4),
    ("node-high", 40, 25, 64, 6),
    ("system", 30, 33, 64, 6),
    ("workload-high", 40, 50, 128, 6),
    ("workload-low", 100, 90, 128, 6),
    ("global-default", 20, 50, 128, 6),
)
"""Limited levels: their nominal concurrency shares, the percentage that they lend, their queues and the hand size."""
QUEUE_LENGTH = 50

EVERYTHING: Object = {"verbs": ["*"], "apiGroups": ["*"], "resources": ["*"], "namespaces": ["*"], "clusterScope": True}
NODES: Object = {**EVERYTHING, "apiGroups": [""], "resources": ["nodes", "nodes/status"]}
LEASES: Object = {
    "verbs": ["*"],
    "apiGroups": ["coordination.k8s.io"],
    "resources": ["leases"],
    "namespaces": ["*"],
}
ELECTION: Object = {**LEASES, "verbs": ["get", "create", "update"]}
EVERY_PATH: Object = {"verbs": ["*"], "nonResourceURLs": ["*"]}
PROBES: Object = {"verbs": ["get"], "nonResourceURLs": ["/healthz", "/readyz", "/livez"]}

Subjects = tuple[tuple[str, str], ...]
EVERYBODY: Subjects = (("Group", "system:unauthenticated"), ("Group", "system:authenticated"))
MANAGER, SCHEDULER = ("User", "system:kube-controller-manager"), ("User", "system:kube-scheduler")
SYSTEM_ACCOUNTS = ("ServiceAccount", "kube-system/*")
NODE_GROUP = ("Group", "system:nodes")

SCHEMAS: tuple[tuple[str, str, int, str, Subjects, tuple[Object, ...]], ...] = (
    ("exempt", "exempt", 1, "", (("Group", "system:masters"),), (EVERYTHING, EVERY_PATH)),
    ("probes", "exempt", 2, "", EVERYBODY, (PROBES,)),
    ("system-leader-election", "leader-election", 100, "ByUser", (MANAGER, SCHEDULER, SYSTEM_ACCOUNTS), (ELECTION,)),
    ("system-node-high", "node-high", 400, "ByUser", (NODE_GROUP,), (NODES, LEASES)),
    ("system-nodes", "system", 500, "ByUser", (NODE_GROUP,), (EVERYTHING, EVERY_PATH)),
    ("kube-controller-manager", "workload-high", 800, "ByNamespace", (MANAGER,), (EVERYTHING, EVERY_PATH)),
    ("kube-scheduler", "workload-high", 800, "ByNamespace", (SCHEDULER,), (EVERYTHING, EVERY_PATH)),
    ("kube-system-service-accounts", "workload-high", 900, "ByNamespace", (SYSTEM_ACCOUNTS,), (EVERYTHING, EVERY_PATH)),
    (
        "service-accounts",
        "workload-low",
        9000,
        "ByUser",
        (("Group", "system:serviceaccounts"),),
        (EVERYTHING, EVERY_PATH),
    ),
    ("global-default", "global-default", 9900, "ByUser", EVERYBODY, (EVERYTHING, EVERY_PATH)),
    ("catch-all", "catch-all", 10000, "ByUser", EVERYBODY, (EVERYTHING, EVERY_PATH)),
)
"""The default FlowSchemas: name, priority level, matching precedence, distinguisher method, subjects, and the rules for
these subjects."""


OBSOLETE = ("endpoint-controller", "workload-leader-election")
"""Flow schemas of earlier versions, which are deleted unless their users changed them."""


def build_flow_control_objects() -> list[Object]:
    return [
        *(build_limited_level(*row) for row in LEVELS),
        *build_mandatory_levels(),
        *(build_flow_schema(*row) for row in SCHEMAS),
    ]


def build_limited_level(name: str, shares: int, lendable: int, queues: int, hand: int) -> Object:
    queuing = {"queues": queues, "handSize": hand, "queueLengthLimit": QUEUE_LENGTH}
    response = {"type": "Queue", "queuing": queuing}
    limited = {"nominalConcurrencyShares": shares, "lendablePercent": lendable, "limitResponse": response}
    return build_priority_level(name, {"type": "Limited", "limited": limited})


def build_mandatory_levels() -> list[Object]:
    exempt = {"type": "Exempt", "exempt": {"nominalConcurrencyShares": 0, "lendablePercent": 0}}
    limited = {"nominalConcurrencyShares": 5, "lendablePercent": 0, "limitResponse": {"type": "Reject"}}
    return [
        build_priority_level("exempt", exempt),
        build_priority_level("catch-all", {"type": "Limited", "limited": limited}),
    ]


def build_priority_level(name: str, spec: Object) -> Object:
    meta = flow_metadata(name)
    return {"apiVersion": FLOW, "kind": "PriorityLevelConfiguration", "metadata": meta, "spec": spec, "status": {}}


def build_flow_schema(
    name: str, priority_level: str, precedence: int, method: str, subjects: Subjects, policy_rules: tuple[Object, ...]
) -> Object:
    rules: Object = {"subjects": [build_flow_subject(kind, value) for kind, value in subjects]}
    for key, marker in (("resourceRules", "resources"), ("nonResourceRules", "nonResourceURLs")):
        if matching_rules := [rule for rule in policy_rules if marker in rule]:
            rules[key] = matching_rules
    spec: Object = {
        "priorityLevelConfiguration": {"name": priority_level},
        "matchingPrecedence": precedence,
        "rules": [rules],
    }
    if method:
        spec["distinguisherMethod"] = {"type": method}
    return {"apiVersion": FLOW, "kind": "FlowSchema", "metadata": flow_metadata(name), "spec": spec, "status": {}}


def build_flow_subject(kind: str, value: str) -> Object:
    if kind == "ServiceAccount":
        namespace, _, name = value.partition("/")
        return {"kind": kind, "serviceAccount": {"namespace": namespace, "name": name}}
    return {"kind": kind, kind.lower(): {"name": value}}


def flow_metadata(name: str) -> Object:
    return {"name": name, "annotations": {AUTO_UPDATE: "true"}}


def is_auto_updated(stored: Object) -> bool:
    """Whether the object has the ``AUTO_UPDATE`` annotation, so that the server resets its spec to the default."""
    return (stored["metadata"].get("annotations") or {}).get(AUTO_UPDATE) == "true"


def plan_flow_control_updates(stored_values: Iterable[Value]) -> list[Change]:
    """Pure: the writes that bring default objects of an earlier version up to date."""
    wanted = {(obj["kind"], obj["metadata"]["name"]): obj["spec"] for obj in build_flow_control_objects()}
    changes = []
    for value in stored_values:
        stored = to_encoded_object(value).decode()
        if not is_auto_updated(stored):
            continue
        name = stored["metadata"]["name"]
        spec = wanted.get((stored["kind"], name))
        if spec is None and name in OBSOLETE:
            changes.append(Change(value.key, None, expect=value.mod_revision))
        elif spec is not None and stored["spec"] != spec:
            changes.append(Change(value.key, encode(stored | {"spec": spec}).parts(), expect=value.mod_revision))
    return changes
