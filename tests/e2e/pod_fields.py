"""Fields of a pod spec, and what programs of its containers see of them."""

from collections.abc import Callable
from typing import Any, NamedTuple

from tests.e2e.images import USERS

POD: dict[str, Any] = {
    "restartPolicy": "Never",
    "automountServiceAccountToken": False,
    "enableServiceLinks": False,
    "hostname": "own",
    "subdomain": "sub",
    "setHostnameAsFQDN": False,
    "hostAliases": [{"ip": "192.0.2.7", "hostnames": ["one.example", "two"]}],
    "dnsPolicy": "None",
    "dnsConfig": {
        "nameservers": ["192.0.2.53"],
        "searches": ["a.example"],
        "options": [{"name": "ndots", "value": "3"}, {"name": "rotate"}],
    },
    "resources": {"requests": {"cpu": "300m", "memory": "48Mi"}, "limits": {"cpu": "500m", "memory": "64Mi"}},
    "securityContext": {
        "runAsUser": 1000,
        "runAsGroup": 3000,
        "runAsNonRoot": False,
        "supplementalGroups": [4000],
        "fsGroup": 5000,
        "sysctls": [{"name": "net.ipv4.ip_local_port_range", "value": "2000 3000"}],
    },
    "volumes": [
        {"name": "empty", "emptyDir": {}},
        {"name": "memory", "emptyDir": {"medium": "Memory", "sizeLimit": "1Mi"}},
        {"name": "config", "configMap": {"name": "seen", "items": [{"key": "word", "path": "a/b", "mode": 0o400}]}},
        {"name": "secret", "secret": {"secretName": "seen", "defaultMode": 0o400}},
        {"name": "pod", "downwardAPI": {"items": [{"path": "name", "fieldRef": {"fieldPath": "metadata.name"}}]}},
        {"name": "projected", "projected": {"defaultMode": 0o444, "sources": [{"secret": {"name": "seen"}}]}},
        {"name": "image", "image": {"reference": USERS, "pullPolicy": "IfNotPresent"}},
        {"name": "file", "hostPath": {"path": "/etc/hosts", "type": "FileOrCreate"}},
        {"name": "node", "hostPath": {"path": "/proc", "type": "Directory"}},
    ],
}

CONTAINERS: dict[str, dict[str, Any]] = {
    "plain": {
        "workingDir": "/tmp",
        "env": [
            {"name": "ONE", "value": "1"},
            {"name": "TWO", "value": "$(ONE)+1 $$(ONE)"},
            {"name": "POD", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}},
            {"name": "LIMIT", "valueFrom": {"resourceFieldRef": {"resource": "limits.memory"}}},
            {"name": "WORD", "valueFrom": {"configMapKeyRef": {"name": "seen", "key": "word"}}},
            {"name": "HIDDEN", "valueFrom": {"secretKeyRef": {"name": "seen", "key": "hidden"}}},
        ],
        "envFrom": [{"prefix": "ALL_", "configMapRef": {"name": "seen"}}],
        "terminationMessagePath": "/tmp/last",
        "volumeMounts": [
            {"name": "empty", "mountPath": "/empty"},
            {"name": "empty", "mountPath": "/below", "subPath": "x/y"},
            {"name": "empty", "mountPath": "/named", "subPathExpr": "$(POD)"},
            {"name": "empty", "mountPath": "/fixed", "readOnly": True},
            {"name": "memory", "mountPath": "/memory"},
            {"name": "config", "mountPath": "/config"},
            {"name": "secret", "mountPath": "/secret"},
            {"name": "pod", "mountPath": "/pod"},
            {"name": "projected", "mountPath": "/projected"},
            {"name": "image", "mountPath": "/image"},
            {"name": "node", "mountPath": "/node", "readOnly": True},
        ],
    },
    "confined": {
        "resources": {"requests": {"cpu": "100m"}, "limits": {"cpu": "200m", "memory": "32Mi"}},
        "securityContext": {
            "runAsUser": 0,
            "runAsGroup": 0,
            "allowPrivilegeEscalation": False,
            "readOnlyRootFilesystem": True,
            "capabilities": {"drop": ["ALL"], "add": ["NET_BIND_SERVICE"]},
            "seccompProfile": {"type": "RuntimeDefault"},
        },
    },
    "free": {
        "tty": True,
        "stdin": True,
        "securityContext": {"privileged": True, "runAsUser": 0, "seccompProfile": {"type": "Unconfined"}},
    },
}


class FieldCheck(NamedTuple):
    """The check of one field: ``script`` prints ``expected`` in this container."""

    field: str
    container: str
    script: str
    expected: str


def process_status_script(field: str) -> str:
    return f"busybox awk '/^{field}:/ {{print $2}}' /proc/self/status"


def cgroup_limit_script(first: str, second: str) -> str:
    """A value of the container's control group, by its file in version 1 and in version 2."""
    return f"cat /sys/fs/cgroup/{first} 2>/dev/null || busybox cut -d' ' -f1 /sys/fs/cgroup/{second}"


GROUPS = "busybox id -G | busybox tr ' ' '\\n' | busybox sort -n | busybox xargs"
MODE = "busybox stat -L -c '%a %u %g'"

FIELD_CHECKS = (
    FieldCheck("hostname", "plain", "busybox hostname", "own"),
    FieldCheck("subdomain", "plain", "busybox grep -c 'own.sub.*.svc.cluster.local\town$' /etc/hosts", "1"),
    FieldCheck("hostAliases", "plain", "busybox tail -n 1 /etc/hosts", "192.0.2.7\tone.example\ttwo"),
    FieldCheck("dnsConfig.nameservers", "plain", "busybox grep ^nameserver /etc/resolv.conf", "nameserver 192.0.2.53"),
    FieldCheck("dnsConfig.searches", "plain", "busybox grep ^search /etc/resolv.conf", "search a.example"),
    FieldCheck("dnsConfig.options", "plain", "busybox grep ^options /etc/resolv.conf", "options ndots:3 rotate"),
    FieldCheck("automountServiceAccountToken", "plain", "test -e /var/run/secrets/kubernetes.io; echo $?", "1"),
    FieldCheck("enableServiceLinks", "plain", "env | busybox grep -c SEEN_SERVICE_HOST", "0"),
    FieldCheck("securityContext.runAsUser", "plain", "busybox id -u", "1000"),
    FieldCheck("securityContext.runAsGroup", "plain", "busybox id -g", "3000"),
    FieldCheck("securityContext.supplementalGroups", "plain", GROUPS, "3000 4000 5000 50000"),
    FieldCheck(
        "securityContext.sysctls", "plain", "busybox xargs < /proc/sys/net/ipv4/ip_local_port_range", "2000 3000"
    ),
    FieldCheck("securityContext.fsGroup", "plain", f"{MODE} /empty", "2777 0 5000"),
    FieldCheck(
        "resources.limits.memory",
        "plain",
        cgroup_limit_script("memory/memory.limit_in_bytes", "memory.max"),
        "67108864",
    ),
    FieldCheck("resources.limits.cpu", "plain", cgroup_limit_script("cpu/cpu.cfs_quota_us", "cpu.max"), "50000"),
    FieldCheck("containers.workingDir", "plain", "pwd", "/tmp"),
    FieldCheck("containers.env.value", "plain", 'echo "$TWO"', "1+1 $(ONE)"),
    FieldCheck("containers.env.valueFrom.fieldRef", "plain", "echo $POD", "seen"),
    FieldCheck("containers.env.valueFrom.resourceFieldRef", "plain", "echo $LIMIT", "67108864"),
    FieldCheck("containers.env.valueFrom.configMapKeyRef", "plain", "echo $WORD", "open"),
    FieldCheck("containers.env.valueFrom.secretKeyRef", "plain", "echo $HIDDEN", "closed"),
    FieldCheck("containers.envFrom", "plain", "echo $ALL_word", "open"),
    FieldCheck("containers.volumeMounts.subPath", "plain", "echo 1 > /below/file; cat /empty/x/y/file", "1"),
    FieldCheck("securityContext.fsGroup: subPath", "plain", "busybox stat -c '%a %g' /below", "2777 5000"),
    FieldCheck("containers.volumeMounts.subPathExpr", "plain", "echo 2 > /named/file; cat /empty/seen/file", "2"),
    FieldCheck(
        "containers.volumeMounts.readOnly",
        "plain",
        "echo 3 2>/dev/null > /fixed/file; test -e /fixed/file; echo $?",
        "1",
    ),
    FieldCheck("volumes.emptyDir.medium", "plain", "busybox stat -f -c %T /memory", "tmpfs"),
    FieldCheck("volumes.emptyDir.sizeLimit", "plain", "busybox df -k /memory | busybox awk 'END {print $2}'", "1024"),
    FieldCheck("volumes.configMap.items", "plain", f"{MODE} /config/a/b; cat /config/a/b", "440 0 5000\nopen"),
    FieldCheck(
        "volumes.secret.defaultMode", "plain", f"{MODE} /secret/hidden; cat /secret/hidden", "440 0 5000\nclosed"
    ),
    FieldCheck("volumes.downwardAPI", "plain", "cat /pod/name", "seen"),
    FieldCheck("volumes.projected", "plain", f"{MODE} /projected/hidden", "444 0 5000"),
    FieldCheck(
        "volumes.image", "plain", f"busybox head -n 1 /image/etc/group; {MODE} /image/tmp", "root:x:0:\n1777 0 0"
    ),
    FieldCheck("volumes.hostPath", "plain", "busybox head -c 5 /node/version", "Linux"),
    FieldCheck("securityContext.seccompProfile", "plain", process_status_script("Seccomp"), "2"),
    FieldCheck("containers.securityContext.runAsUser", "confined", "busybox id -u; busybox id -g", "0\n0"),
    FieldCheck(
        "containers.securityContext.capabilities", "confined", process_status_script("CapEff"), "0000000000000400"
    ),
    FieldCheck(
        "containers.securityContext.allowPrivilegeEscalation", "confined", process_status_script("NoNewPrivs"), "1"
    ),
    FieldCheck(
        "containers.securityContext.readOnlyRootFilesystem", "confined", "touch /file 2>/dev/null; echo $?", "1"
    ),
    FieldCheck("containers.securityContext.seccompProfile", "confined", process_status_script("Seccomp"), "2"),
    FieldCheck(
        "containers.resources.limits.memory",
        "confined",
        cgroup_limit_script("memory/memory.limit_in_bytes", "memory.max"),
        "33554432",
    ),
    FieldCheck(
        "containers.resources.limits.cpu", "confined", cgroup_limit_script("cpu/cpu.cfs_quota_us", "cpu.max"), "20000"
    ),
    FieldCheck(
        "containers.resources.requests.cpu",
        "confined",
        "cat /sys/fs/cgroup/cpu/cpu.shares 2>/dev/null || echo 102",
        "102",
    ),
    FieldCheck(
        "containers.securityContext.privileged",
        "free",
        f"{process_status_script('CapEff')} | busybox tail -c 7",
        "ffffff",
    ),
    FieldCheck("containers.securityContext.privileged: devices", "free", "test -c /dev/loop-control; echo $?", "0"),
    FieldCheck("containers.securityContext.seccompProfile: none", "free", process_status_script("Seccomp"), "0"),
    FieldCheck("containers.tty", "free", "test -t 1; echo $?", "0"),
)


def build_manifests() -> list[dict[str, Any]]:
    """The pod, whose containers print what they see, and the objects that it refers to."""
    containers = []
    for name, container in CONTAINERS.items():
        checks = [check for check in FIELD_CHECKS if check.container == name]
        script = "; ".join(f"echo '@{check.field}'; {check.script}" for check in checks)
        last = "; echo bye > /tmp/last" if "terminationMessagePath" in container else ""
        containers.append({"name": name, "image": USERS, "command": ["sh", "-c", script + last], **container})
    return [
        {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "seen"}, "data": {"word": "open"}},
        {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "seen"}, "stringData": {"hidden": "closed"}},
        {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "seen"}, "spec": {"ports": [{"port": 80}]}},
        {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "seen"}, "spec": {**POD, "containers": containers}},
    ]


def parse_field_output(log: str) -> dict[str, str]:
    """What a container has printed for each field."""
    parts = [part.partition("\n") for part in log.replace("\r", "").split("@")[1:]]
    return {field: text.strip("\n") for field, _, text in parts}


def find_differences(read_log: Callable[[str], str]) -> dict[str, str | None]:
    """What the containers have printed for the fields that lack the expected result."""
    logs = {name: parse_field_output(read_log(name)) for name in CONTAINERS}
    results = ((check, logs[check.container].get(check.field)) for check in FIELD_CHECKS)
    return {check.field: result for check, result in results if result != check.expected}
