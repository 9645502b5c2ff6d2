"""Requests for what the newest release of Kubernetes has changed or turned on."""

from collections.abc import Iterator

from tests.oracle.cases import MERGE, NAMESPACE, Case, typed
from tests.oracle.gate_cases import DEVICES, PODS, build_container, build_spec, build_volume_spec, try_create, try_patch

APPS = f"/apis/apps/v1/namespaces/{NAMESPACE}"
WORKLOAD = {"scheduling.k8s.io/workload-name": "w"}
GROUP = {"scheduling.k8s.io/group-template-name": "g"}


def pod_cases() -> Iterator[Case]:
    def probe(**handler):
        return build_spec({"readinessProbe": handler})

    def limit(cpu):
        return {"limits": {"cpu": cpu}, "requests": {"cpu": "1"}}

    token = {"serviceAccountToken": {"path": "t", "user": -1}}
    specs = {
        "default protocol": build_spec({"lifecycle": {"preStop": {"httpGet": {"port": 80}}}}),
        "HTTP/2": probe(httpGet={"port": 80, "protocol": "HTTP2"}),
        "HTTP/2 with TLS": probe(httpGet={"port": 80, "protocol": "HTTP2", "scheme": "HTTPS"}),
        "HTTP/2 with host": probe(httpGet={"port": 80, "protocol": "HTTP2", "host": "h"}),
        "unknown protocol": probe(httpGet={"port": 80, "protocol": "HTTP3"}),
        "unknown gRPC mode": probe(grpc={"port": 80, "mode": "SSL"}),
        "sticky directory": build_volume_spec(emptyDir={"mode": 0o1777}),
        "invalid directory mode": build_volume_spec(emptyDir={"mode": 0o2000}),
        "owner": build_volume_spec(secret={"secretName": "s", "defaultUser": 5}),
        "invalid owners": build_volume_spec(
            configMap={"name": "c", "defaultUser": -1, "items": [{"key": "k", "path": "p", "user": 2**31}]}
        ),
        "invalid owner of a token": build_volume_spec(projected={"sources": [token]}),
        "init container above the limit": build_spec(
            resources=limit("2"), initContainers=[build_container("init", resources=limit("3"))]
        ),
        "alpha fields": build_spec(
            {"hostCgroupNamespace": True, "securityContext": {"cgroupOptions": {"mountMode": "ReadOnly"}}},
            podNetwork="Isolated",
        ),
    }
    yield from (try_create(f"release pod: {name}", PODS, spec) for name, spec in specs.items())
    pod = {"metadata": {"name": "probed"}, "spec": probe(httpGet={"port": 80})}
    yield Case("release pod: create", "POST", PODS, pod)
    yield try_patch("release pod: label", f"{PODS}/probed", {"metadata": {"labels": {"a": "b"}}})
    yield Case("release pod: evict", "POST", f"{PODS}/probed/eviction", {"metadata": {"name": "probed"}})


def workload_cases() -> Iterator[Case]:
    probed = build_spec({"readinessProbe": {"httpGet": {"port": 80}}})
    spec = {"selector": {"matchLabels": {"a": "b"}}, "template": {"metadata": {"labels": {"a": "b"}}, "spec": probed}}
    strategies = {
        "Recreate": {"type": "Recreate"},
        "unknown strategy": {"type": "Other"},
        "Recreate with partition": {"type": "Recreate", "rollingUpdate": {"partition": 1}},
    }
    for name, strategy in strategies.items():
        yield try_create(f"release set: {name}", f"{APPS}/statefulsets", spec | {"updateStrategy": strategy})
    deployments = f"{APPS}/deployments"
    yield try_create("release deployment: alpha field", deployments, spec | {"scheduling": {}})
    yield try_create("release deployment: one annotation", deployments, spec, annotations=WORKLOAD)
    body = {"metadata": {"name": "placed", "annotations": WORKLOAD | GROUP}, "spec": spec}
    yield Case("release deployment: both annotations", "POST", deployments, body)
    patch = {"metadata": {"annotations": dict.fromkeys(WORKLOAD, "other")}}
    yield try_patch("release deployment: change annotation", f"{deployments}/placed", patch)
    job = {"metadata": {"annotations": GROUP}, "spec": {"template": {"spec": build_spec(restartPolicy="Never")}}}
    cronjobs = f"/apis/batch/v1/namespaces/{NAMESPACE}/cronjobs"
    yield try_create("release cronjob: one annotation", cronjobs, {"schedule": "@daily", "jobTemplate": job})


def device_cases() -> Iterator[Case]:
    def describe(value):
        return {"devices": [{"name": "d", "attributes": {"a": value}}]}

    base = {"driver": "d.example.com", "pool": {"name": "p", "resourceSliceCount": 1}, "allNodes": True}
    slices = {
        "list": describe({"strings": ["a", "b"]}),
        "invalid versions": describe({"versions": ["1.0.0", "one"]}),
        "long version": describe({"version": f"1.{10**18}.0"}),
        "many values": describe({"ints": list(range(49))}),
        "skipped operations": {"skipNodeOperations": ["*"]},
        "unknown operation": {"skipNodeOperations": ["Other"]},
        "skipped preparation": {"skipNodeOperations": ["NodePrepareResources"]},
    }
    for name, fields in slices.items():
        yield try_create(f"release slice: {name}", f"{DEVICES}/v1/resourceslices", base | fields)
    selectors = {"empty": {}, "all": {"all": True}, "not all": {"all": False}, "both": {"all": True, "pool": "p"}}
    for name, selector in selectors.items():
        taint = {"key": "k", "effect": "NoSchedule", "timeAdded": "2026-01-01T00:00:00Z"}
        spec = {"deviceSelector": selector, "taint": taint}
        yield try_create(f"release taint rule: {name}", f"{DEVICES}/v1/devicetaintrules", spec)
    request = {"name": "r", "exactly": {"deviceClassName": "c", "capacity": {"requests": {"a/b/c": "1"}}}}
    claims = f"{DEVICES}/v1/namespaces/{NAMESPACE}/resourceclaims"
    yield try_create("release claim: capacity name", claims, {"devices": {"requests": [request]}})


def other_cases() -> Iterator[Case]:
    storage = "/apis/storage.k8s.io/v1"
    node = {"metadata": {"name": "ranged"}, "spec": {"podCIDRs": ["10.0.0.0/24"]}}
    yield Case("release node: create", "POST", "/api/v1/nodes", node)
    yield try_patch("release node: clear", "/api/v1/nodes/ranged", {"spec": {"podCIDR": None, "podCIDRs": None}})
    policy = {"podPreemptionPolicy": {"disableResizePreemption": ["not a key"]}}
    yield try_create("release node: preemption policy", "/api/v1/nodes", policy)
    yield Case("release driver: create", "POST", f"{storage}/csidrivers", {"metadata": {"name": "d"}, "spec": {}})
    patch = {"spec": {"attachRequired": False}}
    yield Case("release driver: detach", "PATCH", f"{storage}/csidrivers/d", patch, typed(MERGE))
    capacities = f"{storage}/namespaces/{NAMESPACE}/csistoragecapacities"
    yield Case("release capacity: no class", "POST", capacities, {"metadata": {"name": "c"}})


def release_cases() -> Iterator[Case]:
    for generate_cases in (pod_cases, workload_cases, device_cases, other_cases):
        yield from generate_cases()
