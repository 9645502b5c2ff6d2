"""Requests whose responses depend on the emulated version, on feature gates or on optional admission plugins."""

from collections.abc import Iterator
from typing import Any

from tests.oracle.cases import MERGE, NAMESPACE, STRATEGIC, Case, typed

PODS = f"/api/v1/namespaces/{NAMESPACE}/pods"
DEVICES = "/apis/resource.k8s.io"
RULE = {"action": "Restart", "exitCodes": {"operator": "In", "values": [42]}}
CPU = {"requests": {"cpu": "1"}}


def build_container(name: str = "c", **fields: Any) -> dict[str, Any]:
    return {"name": name, "image": "app:1", **fields}


def build_spec(container: dict[str, Any] | None = None, **fields: Any) -> dict[str, Any]:
    return {"automountServiceAccountToken": False, "containers": [build_container(**container or {})], **fields}


def build_volume_spec(**source: Any) -> dict[str, Any]:
    return build_spec(volumes=[{"name": "v", **source}])


def try_create(name: str, path: str, spec: dict[str, Any], **metadata: Any) -> Case:
    return Case(name, "POST", f"{path}?dryRun=All", {"metadata": {"name": "gated", **metadata}, "spec": spec})


def try_patch(name: str, path: str, patch: dict[str, Any], content_type: str = MERGE) -> Case:
    return Case(name, "PATCH", f"{path}?dryRun=All", patch, typed(content_type))


def pod_spec_cases() -> Iterator[Case]:
    file_key = {"name": "A", "valueFrom": {"fileKeyRef": {"volumeName": "v", "path": "env", "key": "A"}}}
    scratch = [{"name": "v", "emptyDir": {}}]
    restart_all = {**RULE, "action": "RestartAllContainers"}
    zone_term = {"topologyKey": "zone", "labelSelector": {}}
    specs = {
        "stop signal": build_spec({"lifecycle": {"stopSignal": "SIGUSR1"}}, os={"name": "linux"}),
        "stop signal without os": build_spec({"lifecycle": {"stopSignal": "SIGUSR1"}}),
        "unknown stop signal": build_spec({"lifecycle": {"stopSignal": "SIGNAL"}}, os={"name": "linux"}),
        "stop signal for windows": build_spec({"lifecycle": {"stopSignal": "SIGUSR1"}}, os={"name": "windows"}),
        "restart rules": build_spec({"restartPolicy": "Never", "restartPolicyRules": [RULE]}),
        "restart of all": build_spec({"restartPolicy": "Never", "restartPolicyRules": [restart_all]}),
        "sidecar rules": build_spec(
            initContainers=[
                build_container("sidecar", restartPolicy="Always", restartPolicyRules=[RULE]),
                build_container("init", restartPolicy="Never"),
            ]
        ),
        "env file": build_spec({"env": [file_key]}, volumes=scratch),
        "hostname override": build_spec(hostnameOverride="other"),
        "host users": build_spec(hostUsers=False),
        "pod resources": build_spec(resources=CPU),
        "selinux mount option": build_spec(securityContext={"seLinuxChangePolicy": "MountOption"}),
        "image volume": build_volume_spec(image={"reference": "data:1", "pullPolicy": "Never"}),
        "emptyDir mode": build_volume_spec(emptyDir={"mode": 0o700}),
        "file owners": build_volume_spec(
            secret={"secretName": "s", "defaultUser": 1, "items": [{"key": "k", "path": "p", "user": 2}]}
        ),
        "trust bundle": build_volume_spec(projected={"sources": [{"clusterTrustBundle": {"name": "b", "path": "p"}}]}),
        "bind options": build_spec(
            {"volumeMounts": [{"name": "v", "mountPath": "/v", "bindMountOptions": ["noexec"]}]}, volumes=scratch
        ),
        "probe protocol": build_spec({"readinessProbe": {"httpGet": {"port": 80, "protocol": "HTTP2"}}}),
        "probe mode": build_spec({"readinessProbe": {"grpc": {"port": 80, "mode": "TLS"}}}),
        "extended resource": build_spec({"resources": {"limits": {"example.com/gpu": "1"}}}),
        "anti-affinity by zone": build_spec(
            affinity={"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [zone_term]}}
        ),
    }
    for name, spec in specs.items():
        yield try_create(f"pod: {name}", PODS, spec)
    template = {"spec": specs["restart of all"] | {"restartPolicy": "Never"}}
    cron_job = {"schedule": "* * * * *", "jobTemplate": {"spec": {"template": template}}}
    yield try_create("cron job: restart of all", f"/apis/batch/v1/namespaces/{NAMESPACE}/cronjobs", cron_job)


def pod_update_cases() -> Iterator[Case]:
    initialized = build_spec(initContainers=[build_container("init", resources=CPU)])
    yield Case("pod: create with init", "POST", PODS, {"metadata": {"name": "init"}, "spec": initialized})
    yield Case(
        "pod: create pod-level", "POST", PODS, {"metadata": {"name": "level"}, "spec": build_spec(resources=CPU)}
    )
    larger = {"resources": {"requests": {"cpu": "2"}}}
    init_resize = {"spec": {"initContainers": [{"name": "init", **larger}]}}
    yield try_patch("pod: resize init container", f"{PODS}/init/resize", init_resize, STRATEGIC)
    yield try_patch("pod: resize pod", f"{PODS}/level/resize", {"spec": larger}, STRATEGIC)
    yield try_patch("pod: status resources", f"{PODS}/level/status", {"status": {"allocatedResources": {"cpu": "1"}}})


def workload_cases() -> Iterator[Case]:
    jobs, apps = f"/apis/batch/v1/namespaces/{NAMESPACE}/jobs", f"/apis/apps/v1/namespaces/{NAMESPACE}"
    job = {"suspend": True, "template": {"spec": build_spec(restartPolicy="Never")}}
    yield Case("job: create", "POST", jobs, {"metadata": {"name": "gated"}, "spec": job})
    resources = {"spec": {"template": {"spec": {"containers": [{"name": "c", "resources": CPU}]}}}}
    yield try_patch("job: change resources", f"{jobs}/gated", resources, STRATEGIC)
    selected = {"selector": {"matchLabels": {"a": "b"}}}
    workload = selected | {"template": {"metadata": {"labels": {"a": "b"}}, "spec": build_spec()}}
    strategy = {"updateStrategy": {"type": "RollingUpdate", "rollingUpdate": {"maxUnavailable": 2}}}
    yield try_create("stateful set: maxUnavailable", f"{apps}/statefulsets", workload | strategy)
    yield Case("replica set: create", "POST", f"{apps}/replicasets", {"metadata": {"name": "gated"}, "spec": workload})
    terminating = {"status": {"terminatingReplicas": 1}}
    yield try_patch("replica set: terminating", f"{apps}/replicasets/gated/status", terminating)
    scalers = f"/apis/autoscaling/v2/namespaces/{NAMESPACE}/horizontalpodautoscalers"
    metric = {"type": "External", "external": {"metric": {"name": "m"}, "target": {"type": "Value", "value": "1"}}}
    target = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "d"}
    scaler = {"scaleTargetRef": target, "maxReplicas": 2, "metrics": [metric]}
    yield try_create("autoscaler: zero", scalers, scaler | {"minReplicas": 0})
    yield try_create("autoscaler: tolerance", scalers, scaler | {"behavior": {"scaleUp": {"tolerance": "50m"}}})


def device_cases() -> Iterator[Case]:
    claims, slices = f"namespaces/{NAMESPACE}/resourceclaims", f"{DEVICES}/v1/resourceslices"
    request = {"deviceClassName": "gpu", "tolerations": [{"operator": "Exists"}], "capacity": {"requests": {"m": "1"}}}
    claim = {"devices": {"requests": [{"name": "r", "exactly": request}]}}
    yield try_create("claim: tolerations and capacity", f"{DEVICES}/v1/{claims}", claim)
    yield try_create("class: extended", f"{DEVICES}/v1/deviceclasses", {"extendedResourceName": "example.com/gpu"})
    pool = {"driver": "example.com", "nodeName": "n", "pool": {"name": "p", "generation": 1, "resourceSliceCount": 1}}
    devices = {
        "taints": {"taints": [{"key": "k", "effect": "NoSchedule"}]},
        "sharing": {"allowMultipleAllocations": True},
        "binding": {"bindsToNode": True, "bindingConditions": ["A"], "bindingFailureConditions": ["B"]},
        "counters": {"consumesCounters": [{"counterSet": "s", "counters": {"c": {"value": "1"}}}]},
    }
    for name, fields in devices.items():
        yield try_create(f"slice: {name}", slices, pool | {"devices": [{"name": "d", **fields}]})
    beta = f"{DEVICES}/v1beta2/{claims}"
    yield Case("beta claim: create", "POST", beta, {"metadata": {"name": "beta"}, "spec": claim})
    yield Case("beta claim: read as v1", "GET", f"{DEVICES}/v1/{claims}/beta")
    yield Case("beta claim: label", "PATCH", f"{beta}/beta", {"metadata": {"labels": {"a": "b"}}}, typed(MERGE))
    yield Case("beta claim: status", "PATCH", f"{beta}/beta/status", {"status": {}}, typed(MERGE))
    yield Case("beta claim: list", "GET", beta)
    yield Case("beta claim: delete", "DELETE", f"{beta}/beta")


def other_cases() -> Iterator[Case]:
    core = f"/api/v1/namespaces/{NAMESPACE}"
    source = {"kind": "PersistentVolumeClaim", "name": "c", "namespace": "other"}
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}, "dataSourceRef": source}
    yield try_create("volume claim: other namespace", f"{core}/persistentvolumeclaims", claim)
    lease = {"holderIdentity": "a", "strategy": "OldestEmulationVersion", "preferredHolder": "b"}
    yield try_create("lease: strategy", f"/apis/coordination.k8s.io/v1/namespaces/{NAMESPACE}/leases", lease)
    driver = {"nodeAllocatableUpdatePeriodSeconds": 60, "preventPodSchedulingIfMissing": True}
    yield try_create("driver: gated fields", "/apis/storage.k8s.io/v1/csidrivers", driver)
    ingress = {"defaultBackend": {"service": {"name": "1x", "port": {"number": 80}}}}
    yield try_create("ingress: digit", f"/apis/networking.k8s.io/v1/namespaces/{NAMESPACE}/ingresses", ingress)
    service = {"clusterIP": "None", "ports": [{"port": 80}], "externalIPs": ["192.0.2.1"]}
    yield try_create("service: external address", f"{core}/services", service)
    annotations = {"scheduler.alpha.kubernetes.io/node-selector": "pool=blue"}
    yield Case("namespace: select", "PATCH", core, {"metadata": {"annotations": annotations}}, typed(MERGE))
    yield try_create("pod: selector of the namespace", PODS, build_spec(nodeSelector={"disk": "ssd"}))
    yield try_create("pod: conflicting selector", PODS, build_spec(nodeSelector={"pool": "red"}))


def gate_cases() -> Iterator[Case]:
    for generate_cases in (pod_spec_cases, pod_update_cases, workload_cases, device_cases, other_cases):
        yield from generate_cases()
