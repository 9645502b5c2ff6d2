"""A pod for each refusal in the sources of the kubelet, containerd and runc, and similar pods that they run.

The API accepts all of them. Refusals that depend on the machine, such as a missing AppArmor, have no case, apart from
those in ``NEEDS_MACHINE``.
"""

import base64
from typing import NamedTuple

from tests.differential.pods.scenario import Object
from tests.e2e.images import IMAGE

SLEEP = ["busybox", "sleep", "3600"]
MAX_STRING_BYTES = 128 * 1024
"""Linux limits each argument and each ``NAME=value``, with its final NUL."""


class Case(NamedTuple):
    spec: Object
    labels: Object | None = None


def encode(content: bytes) -> str:
    return base64.b64encode(content).decode()


def build_object(kind: str, name: str, **fields: object) -> Object:
    return {"apiVersion": "v1", "kind": kind, "metadata": {"name": name}, **fields}


def build_claim(name: str, mode: str = "Filesystem", **volume: object) -> list[Object]:
    """A claim and its volume."""
    shared = {"accessModes": ["ReadWriteOnce"], "storageClassName": "", "volumeMode": mode}
    source = volume or {"hostPath": {"path": "/tmp"}}
    request = {"volumeName": name, "resources": {"requests": {"storage": "1Mi"}}}
    return [
        build_object("PersistentVolume", name, spec=shared | source | {"capacity": {"storage": "1Mi"}}),
        build_object("PersistentVolumeClaim", name, spec=shared | request),
    ]


def require_label(key: str, operator: str) -> Object:
    return {"nodeSelectorTerms": [{"matchExpressions": [{"key": key, "operator": operator}]}]}


UNBOUND = {"accessModes": ["ReadWriteOnce"], "storageClassName": "", "resources": {"requests": {"storage": "1Ti"}}}
ANYWHERE, ELSEWHERE = ({"required": require_label("absent", operator)} for operator in ("DoesNotExist", "Exists"))
OBJECTS = [
    build_object("ConfigMap", "settings", data={"a": "1", "b": "2"}, binaryData={"binary": encode(b"text")}),
    build_object("ConfigMap", "large", data={"large": "x" * MAX_STRING_BYTES}),
    build_object("Secret", "keys", data={"a": encode(b"1"), "nul": encode(b"a\0b"), "latin": encode(b"caf\xe9")}),
    build_object("PersistentVolumeClaim", "unbound", spec=UNBOUND),
    *build_claim("files"),
    *build_claim("files-as-device"),
    *build_claim("claim-of-another-owner-data"),
    *build_claim("block", "Block", local={"path": "/dev/absent"}, nodeAffinity=ANYWHERE),
    *build_claim("elsewhere", local={"path": "/tmp"}, nodeAffinity=ELSEWHERE),
]
"""What the pods refer to."""


def build_case(spec: Object | None = None, **container: object) -> Case:
    main = {"name": "main", "image": IMAGE, "imagePullPolicy": "Never", "command": SLEEP} | container
    return Case({"containers": [main]} | (spec or {}))


def with_variable(**source: object) -> Case:
    return build_case(env=[{"name": "A", "valueFrom": source}])


def with_value(value: str) -> Case:
    return build_case(env=[{"name": "A", "value": value}])


def with_volume(**source: object) -> Case:
    return with_mounts({"data": source}, {"name": "data", "mountPath": "/data"})


def with_mounts(volumes: dict[str, Object], *mounts: Object, **container: object) -> Case:
    spec = {"volumes": [{"name": name, **source} for name, source in volumes.items()]}
    return build_case(spec, volumeMounts=list(mounts), **container)


def mount_directory(path: str, **container: object) -> Case:
    return with_mounts({"data": EMPTY}, {"name": "data", "mountPath": path}, **container)


def mount_inside(outer: Object, inner: Object, *, read_only: bool = False, path: str = "inner", **mount: str) -> Case:
    outer_mount = {"name": "outer", "mountPath": "/data", "readOnly": read_only}
    inner_mount = {"name": "inner", "mountPath": f"/data/{path}", **mount}
    return with_mounts({"outer": outer, "inner": inner}, outer_mount, inner_mount)


def expand_sub_path(value: str) -> Case:
    mount = {"name": "data", "mountPath": "/data", "subPathExpr": "$(A)"}
    return with_mounts({"data": EMPTY}, mount, env=[{"name": "A", "value": value}])


def project_keys(*paths: str) -> Case:
    return with_volume(configMap={"name": "settings", "items": [{"key": "a", "path": path} for path in paths]})


def project_limit(container: str) -> Object:
    return {"items": [{"path": "cpu", "resourceFieldRef": {"containerName": container, "resource": "limits.cpu"}}]}


def with_device(claim: str, path: str) -> Case:
    volume = {"name": "data", "persistentVolumeClaim": {"claimName": claim}}
    return build_case({"volumes": [volume]}, volumeDevices=[{"name": "data", "devicePath": path}])


def with_file_variable(*, optional: bool) -> Case:
    source = {"fileKeyRef": {"volumeName": "data", "path": "env", "key": "A", "optional": optional}}
    return mount_directory("/data", env=[{"name": "A", "valueFrom": source}])


def with_limits(**limits: str) -> Case:
    return build_case(resources={"limits": limits, "requests": dict.fromkeys(limits, "0")})


def with_requests(requests: Object, **spec: object) -> Case:
    return build_case(spec, resources={"limits": requests})


def with_sysctl(name: str, value: str) -> Case:
    return build_case({"securityContext": {"sysctls": [{"name": name, "value": value}]}})


def with_host_name(length: int) -> Case:
    """The domain has 28 characters, with its first dot."""
    return build_case({"hostname": "h" * (length - 28), "subdomain": "s", "setHostnameAsFQDN": True})


EMPTY, SETTINGS = {"emptyDir": {}}, {"configMap": {"name": "settings"}}
CRITICAL = "system-cluster-critical"
AFFINITY = {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": require_label("absent", "Exists")}}

ADMISSION = {
    "plain": build_case(),
    "os-windows": build_case({"os": {"name": "windows"}}),
    "os-label-windows": build_case()._replace(labels={"kubernetes.io/os": "windows"}),
    "os-label-linux": build_case()._replace(labels={"kubernetes.io/os": "linux"}),
    "node-selector": build_case({"nodeSelector": {"absent": "true"}}),
    "node-affinity": build_case({"affinity": AFFINITY}),
    "too-much-cpu": with_requests({"cpu": "10000"}),
    "too-much-memory": with_requests({"memory": "1Pi"}),
    "too-much-storage": with_requests({"ephemeral-storage": "1Pi"}),
    "too-many-huge-pages": with_requests({"hugepages-2Mi": "1Ti", "memory": "64Mi"}),
    "unknown-extended-resource": with_requests({"example.com/widget": "1"}),
    "critical": build_case({"priorityClassName": CRITICAL}),
    "critical-too-much-cpu": with_requests({"cpu": "10000"}, priorityClassName=CRITICAL),
    "critical-node-selector": build_case({"priorityClassName": CRITICAL, "nodeSelector": {"absent": "true"}}),
    "sysctl-unsafe": with_sysctl("net.core.somaxconn", "1024"),
}
SANDBOX = {
    "full-host-name-64": with_host_name(64),
    "full-host-name-65": with_host_name(65),
    "host-ip-invalid": build_case(ports=[{"containerPort": 80, "hostPort": 18080, "hostIP": "localhost"}]),
    "sysctl-number": with_sysctl("net.ipv4.tcp_syncookies", "1"),
    "sysctl-word": with_sysctl("net.ipv4.tcp_syncookies", "true"),
    "sysctl-range": with_sysctl("net.ipv4.ip_local_port_range", "2000 3000"),
    "sysctl-range-with-dash": with_sysctl("net.ipv4.ip_local_port_range", "2000-3000"),
    "sysctl-list": with_sysctl("net.ipv4.ip_local_reserved_ports", "2000-3000,4000"),
    "pod-group-without-user": build_case({"securityContext": {"runAsGroup": 1000}}),
    "container-group-without-user": build_case(securityContext={"runAsGroup": 1000}),
}
ENVIRONMENT = {
    "env-config-map-missing": with_variable(configMapKeyRef={"name": "absent", "key": "a"}),
    "env-config-map-optional": with_variable(configMapKeyRef={"name": "absent", "key": "a", "optional": True}),
    "env-config-map-key-missing": with_variable(configMapKeyRef={"name": "settings", "key": "absent"}),
    "env-config-map-key-binary": with_variable(configMapKeyRef={"name": "settings", "key": "binary"}),
    "env-secret-missing": with_variable(secretKeyRef={"name": "absent", "key": "a"}),
    "env-secret-key-missing": with_variable(secretKeyRef={"name": "keys", "key": "absent"}),
    "env-secret-with-nul": with_variable(secretKeyRef={"name": "keys", "key": "nul"}),
    "env-secret-not-utf-8": with_variable(secretKeyRef={"name": "keys", "key": "latin"}),
    "env-from-config-map-missing": build_case(envFrom=[{"configMapRef": {"name": "absent"}}]),
    "env-from-secret-missing": build_case(envFrom=[{"secretRef": {"name": "absent"}}]),
    "env-from-too-long": build_case(envFrom=[{"configMapRef": {"name": "large"}}]),
    "env-container-missing": with_variable(resourceFieldRef={"containerName": "absent", "resource": "limits.cpu"}),
    "env-file-missing": with_file_variable(optional=False),
    "env-file-optional": with_file_variable(optional=True),
    "env-with-nul": with_value("a\0b"),
    "env-longest": with_value("x" * (MAX_STRING_BYTES - 3)),
    "env-too-long": with_value("x" * (MAX_STRING_BYTES - 2)),
}
PROCESS = {
    "image-name-invalid": build_case(image="Busybox:e2e"),
    "image-missing": build_case(image="absent:non-existent"),
    "command-missing": build_case(command=["/absent"]),
    "command-empty": build_case(command=[""]),
    "argument-with-nul": build_case(command=["busybox", "sh", "-c", "busybox sleep 3600", "a\0b"]),
    "argument-too-long": build_case(command=["busybox", "sh", "-c", "busybox sleep 3600", "x" * MAX_STRING_BYTES]),
    "working-directory-relative": build_case(workingDir="tmp"),
    "non-root-with-user-0": build_case(securityContext={"runAsNonRoot": True, "runAsUser": 0}),
    "non-root-with-root-image": build_case(securityContext={"runAsNonRoot": True}),
    "capability-unknown": build_case(securityContext={"capabilities": {"add": ["ABSENT"]}}),
    "seccomp-profile-missing": build_case(
        securityContext={"seccompProfile": {"type": "Localhost", "localhostProfile": "absent.json"}}
    ),
    "post-start-tcp-socket": build_case(lifecycle={"postStart": {"tcpSocket": {"port": 80}}}),
    "post-start-port-name-unknown": build_case(lifecycle={"postStart": {"httpGet": {"port": "absent"}}}),
}
RESOURCES = {
    "memory-128m": with_limits(memory="128m"),
    "memory-512": with_limits(memory="512"),
    "memory-128ki": with_limits(memory="128Ki"),
    "memory-16mi": with_limits(memory="16Mi"),
    "cpu-1m": with_limits(cpu="1m"),
    "cpu-500": with_limits(cpu="500"),
    "cpu-500-mega": with_limits(cpu="500M"),
}
MOUNTS = {
    "sub-path-variable-empty": expand_sub_path(""),
    "sub-path-absolute": expand_sub_path("/logs"),
    "sub-path-parent": expand_sub_path("a/../b"),
    "sub-path-too-long": expand_sub_path("x" * 256),
    "sub-path-key-missing": with_mounts({"data": SETTINGS}, {"name": "data", "mountPath": "/data", "subPath": "c"}),
    "mount-relative": mount_directory("data"),
    "mount-at-root": mount_directory("/"),
    "mount-at-proc": mount_directory("/proc"),
    "mount-in-proc": mount_directory("/proc/data"),
    "mount-at-etc-hosts": mount_directory("/etc/hosts"),
    "mount-name-too-long": mount_directory("/" + "x" * 256),
    "mount-in-empty-dir": mount_inside(EMPTY, EMPTY),
    "mount-in-read-only-empty-dir": mount_inside(EMPTY, EMPTY, read_only=True),
    "mount-in-config-map": mount_inside(SETTINGS, EMPTY),
    "mount-file-in-empty-dir": mount_inside(EMPTY, SETTINGS, subPath="a"),
    "mount-file-in-config-map": mount_inside(SETTINGS, SETTINGS, subPath="a"),
    "mount-file-over-key": mount_inside(SETTINGS, SETTINGS, subPath="a", path="b"),
    "mount-missing-key-in-config-map": mount_inside(SETTINGS, SETTINGS, subPath="c"),
    "termination-message-in-proc": build_case(terminationMessagePath="/proc/message"),
    "termination-message-in-config-map": with_mounts(
        {"data": SETTINGS}, {"name": "data", "mountPath": "/data"}, terminationMessagePath="/data/message"
    ),
}
VOLUMES = {
    "config-map-missing": with_volume(configMap={"name": "absent"}),
    "config-map-optional": with_volume(configMap={"name": "absent", "optional": True}),
    "config-map-missing-unmounted": with_mounts({"data": {"configMap": {"name": "absent"}}}),
    "config-map-key-missing": with_volume(configMap={"name": "settings", "items": [{"key": "c", "path": "c"}]}),
    "secret-missing": with_volume(secret={"secretName": "absent"}),
    "secret-key-missing": with_volume(secret={"secretName": "keys", "items": [{"key": "c", "path": "c"}]}),
    "projected-secret-missing": with_volume(projected={"sources": [{"secret": {"name": "absent"}}]}),
    "projected-bundle-missing": with_volume(
        projected={"sources": [{"clusterTrustBundle": {"name": "absent", "path": "ca"}}]}
    ),
    "projected-container-missing": with_volume(projected={"sources": [{"downwardAPI": project_limit("absent")}]}),
    "downward-container": with_volume(downwardAPI=project_limit("main")),
    "downward-container-missing": with_volume(downwardAPI=project_limit("absent")),
    "item-in-directory": project_keys("a/b", "a/c"),
    "item-in-file": project_keys("a", "a/b"),
    "item-is-volume": project_keys("."),
    "item-name-too-long": project_keys("x" * 256),
    "medium-memory": with_volume(emptyDir={"medium": "Memory"}),
    "medium-unknown": with_volume(emptyDir={"medium": "memory"}),
    "medium-unknown-unmounted": with_mounts({"data": {"emptyDir": {"medium": "memory"}}}),
    "medium-huge-pages": with_volume(emptyDir={"medium": "HugePages"}),
    "host-path-missing": with_volume(hostPath={"path": "/absent", "type": "Directory"}),
    "plugin-git-repo": with_volume(gitRepo={"repository": "/absent"}),
    "plugin-glusterfs": with_volume(glusterfs={"endpoints": "absent", "path": "data"}),
    "plugin-rbd": with_volume(rbd={"monitors": ["absent"], "image": "data"}),
    "claim": with_volume(persistentVolumeClaim={"claimName": "files"}),
    "claim-missing": with_volume(persistentVolumeClaim={"claimName": "absent"}),
    "claim-unbound": with_volume(persistentVolumeClaim={"claimName": "unbound"}),
    "claim-block-as-files": with_volume(persistentVolumeClaim={"claimName": "block"}),
    "claim-files-as-device": with_device("files-as-device", "/dev/data"),
    "claim-of-another-node": with_volume(persistentVolumeClaim={"claimName": "elsewhere"}),
    "claim-of-another-owner": with_volume(ephemeral={"volumeClaimTemplate": {"spec": UNBOUND}}),
}
CASES = ADMISSION | SANDBOX | ENVIRONMENT | PROCESS | RESOURCES | MOUNTS | VOLUMES

NEEDS_MACHINE = {
    *("command-missing", "non-root-with-root-image", "seccomp-profile-missing", "host-path-missing"),
}
"""The refusals that depend on the files of an image, of a volume or of the machine. A simulated node has none."""
