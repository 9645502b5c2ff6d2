"""What may stand in a field: plausible values by the field's name and type, and the mistakes that people make."""

from random import Random
from typing import Any, Final

from orchestrator.api.schema import Type

TIMESTAMP: Final = "2026-01-01T00:00:00Z"
MAX_DEPTH: Final = 4
"""Below this depth only required fields are filled."""

STRING_VALUES: Final[dict[str, tuple[str, ...]]] = {
    "name": ("web", "main", "data", "sample"),
    "namespace": ("oracle", "default"),
    "image": ("busybox", "nginx:1.25", "registry.example.com/a/b:v1"),
    "reference": ("registry.example.com/a/b:v1",),
    "mountPath": ("/data", "/etc/app"),
    "devicePath": ("/dev/xvda",),
    "path": ("/healthz", "app/config"),
    "subPath": ("a/b",),
    "key": ("app", "config.yaml", "example.com/part"),
    "topologyKey": ("kubernetes.io/hostname", "topology.kubernetes.io/zone"),
    "operator": ("In", "Exists", "Equal", "NotIn", "DoesNotExist"),
    "effect": ("NoSchedule", "NoExecute", "PreferNoSchedule"),
    "protocol": ("TCP", "UDP"),
    "scheme": ("HTTP", "HTTPS"),
    "schedule": ("*/5 * * * *", "@daily", "0 3 * * 1"),
    "timeZone": ("Europe/Berlin", "Etc/UTC"),
    "ip": ("192.0.2.7", "10.0.0.1"),
    "hostIP": ("127.0.0.1",),
    "clusterIP": ("None",),
    "cidr": ("10.0.0.0/8", "192.168.0.0/16"),
    "host": ("a.example.com", "*.example.com"),
    "hostname": ("web-0",),
    "externalName": ("example.com",),
    "fieldPath": ("metadata.name", "status.podIP", "metadata.labels['app']"),
    "resource": ("limits.cpu", "requests.memory", "pods"),
    "apiVersion": ("v1", "apps/v1"),
    "kind": ("Pod", "Deployment", "User", "ConfigMap"),
    "apiGroup": ("rbac.authorization.k8s.io", "apps", ""),
    "type": ("Ready", "Available", "Progressing"),
    "status": ("True", "False", "Unknown"),
    "phase": ("Running", "Pending"),
    "reason": ("Testing",),
    "message": ("a message",),
    "provisioner": ("example.com/p",),
    "driver": ("csi.example.com",),
    "uid": ("6f1f4a0e-3a53-4c5a-9c0c-0c3f0b4f7d11",),
    "url": ("https://127.0.0.1:1/hook",),
    "storageClassName": ("standard",),
    "sizeLimit": ("1Gi",),
    "expression": ("true", "object.metadata.name != 'x'"),
    "conditionType": ("example.com/ready",),
    "clusterIPs": ("None",),
    "addresses": ("192.0.2.9",),
    "cidrs": ("10.101.0.0/16",),
    "accessModes": ("ReadWriteOnce", "ReadWriteMany", "ReadOnlyMany"),
    "verbs": ("get", "list", "*"),
    "resources": ("pods", "deployments", "pods/log"),
    "apiGroups": ("", "apps"),
    "resourceNames": ("one",),
    "nonResourceURLs": ("/healthz",),
    "finalizers": ("example.com/hold",),
    "add": ("NET_ADMIN",),
    "drop": ("ALL",),
    "command": ("sh",),
    "args": ("-c",),
    "ipFamilies": ("IPv4",),
    "ipFamilyPolicy": ("SingleStack", "PreferDualStack"),
    "externalIPs": ("192.0.2.30",),
    "loadBalancerSourceRanges": ("10.0.0.0/8",),
    "scopes": ("NotBestEffort", "BestEffort", "Terminating"),
    "scopeName": ("PriorityClass",),
    "nodeName": ("node-1",),
    "priorityClassName": ("system-node-critical",),
    "runtimeClassName": ("sample",),
    "secretName": ("credentials",),
    "claimName": ("data",),
    "volumeName": ("volume-1",),
    "serviceName": ("web",),
    "serviceAccountName": ("default",),
}
"""Values by the name of the field. They are valid for most fields of this name; for others they make an invalid
request, which is useful too."""

NUMBERS: Final[dict[str, tuple[int, ...]]] = {
    "port": (80, 8443),
    "containerPort": (80, 9090),
    "hostPort": (8081,),
    "nodePort": (0,),
    "defaultMode": (420, 256),
    "mode": (420,),
    "runAsUser": (1000, 0),
    "weight": (1, 100),
    "replicas": (1, 3, 0),
}
QUANTITIES: Final = ("100m", "1", "64Mi", "1Gi", "0.5", "1500m", "1024Mi")
RESOURCE_NAMES: Final = ("cpu", "memory", "storage", "pods", "example.com/gpu", "ephemeral-storage")

MISTAKES: Final[dict[str, tuple[Any, ...]]] = {
    "string": ("", "Not Valid", "a" * 300, 5, None, "UPPER", "-x", "a..b", True, ["a"]),
    "int32": (-1, 0, "3", 1.5, 70000, None, True),
    "int64": (-1, 0, "3", 1.5, None),
    "number": ("x", -1),
    "boolean": ("yes", 1, None),
    "list": ({}, [], "x", None, [None]),
    "map": ([], "x", None, {"": ""}, {"a b": "c"}, {"a": "b c"}, {"a": 1}),
    "object": ([], "x", None, {}),
    "quantity": ("abc", "-1", "1.5.2", "", 3, "1 Gi", True),
    "int_or_string": (-1, "150%", "x y", 0, "", 70000, 1.5, "-5%"),
    "time": ("yesterday", 5, "", "2026-01-01"),
    "micro_time": ("yesterday", 5, ""),
    "bytes": ("???", 5, "YQ"),
}


def plausible_value(kind: Type, name: str, random: Random, depth: int = 0) -> Any:
    """A value that is valid in most places where a field of this name and type occurs."""
    if kind.enum and random.random() < 0.95:
        return random.choice(kind.enum)
    match kind.kind:
        case "object":
            return _plausible_object(kind, random, depth)
        case "list":
            assert kind.items is not None
            element = plausible_value(kind.items, name, random, depth + 1)
            return (
                [element] if random.random() < 0.9 else [element, plausible_value(kind.items, name, random, depth + 1)]
            )
        case "map":
            assert kind.items is not None
            return _plausible_map(kind.items, name, random, depth)
        case "string":
            return random.choice(STRING_VALUES.get(name, ("abc", "x-1")))
        case "boolean":
            return random.random() < 0.5
        case "int32" | "int64" | "number":
            return random.choice(NUMBERS.get(name, (1, 2, 5, 10)))
        case "quantity":
            return random.choice(QUANTITIES)
        case "int_or_string":
            return random.choice((80, "http", "50%", 1))
        case "time":
            return TIMESTAMP
        case "micro_time":
            return "2026-01-01T00:00:00.000000Z"
        case "bytes":
            return "YQ=="
        case "raw" | "fields":
            return {}
        case "schema_or_bool":
            return True
        case _:
            return "abc"


def _plausible_object(kind: Type, random: Random, depth: int) -> dict[str, Any]:
    optional = [name for name in kind.fields if name not in kind.required]
    selected = set(kind.required)
    if optional and depth < MAX_DEPTH:
        selected |= set(random.sample(optional, min(len(optional), random.choice((1, 1, 2)))))
    return {
        name: plausible_value(field.type, name, random, depth + 1)
        for name, field in kind.fields.items()
        if name in selected
    }


def _plausible_map(items: Type, name: str, random: Random, depth: int) -> dict[str, Any]:
    if items.kind == "quantity":
        return {random.choice(RESOURCE_NAMES): random.choice(QUANTITIES)}
    if items.kind == "string":
        return {random.choice(("app", "example.com/part", "tier")): random.choice(("web", "1", ""))}
    return {"app": plausible_value(items, name, random, depth + 1)}


def mistaken_value(kind: Type, random: Random) -> Any:
    """A value that people put there by mistake; some fields accept it."""
    return random.choice(MISTAKES.get(kind.kind, ("x", 5, None)))
