"""The objects and the files that each command line finds."""

import json

CAUSE = "kubernetes.io/change-cause"
WORKLOAD_NODE = "node-3"
"""Pods with generated names run here, so that a drain of the other nodes has the same result each time."""


def build(kind, name, labels=None, namespace="default", *, version="v1", annotations=None, **fields):
    metadata = {"name": name, "namespace": namespace, "labels": labels, "annotations": annotations}
    metadata = {key: value for key, value in metadata.items() if value}
    return {"apiVersion": version, "kind": kind, "metadata": metadata, **fields}


def build_config_map(name, namespace="default", value="1"):
    return build(
        "ConfigMap", name, {"app": name, "tier": "x"}, namespace, annotations={"note": "old"}, data={"k": value}
    )


def build_workload(name, revision=1, namespace="default", kind="Deployment", pod=None, **spec):
    main = {"name": "main", "image": f"{name}:{revision}", "ports": [{"containerPort": 80}]}
    main["env"] = [{"name": "HOST", "value": "db"}, {"name": "MODE", "value": "a"}]
    containers = {"containers": [main, {"name": "log", "image": "log"}], **(pod or {"nodeName": WORKLOAD_NODE})}
    template = {"metadata": {"labels": {"app": name}}, "spec": containers}
    spec = {"replicas": 1, "selector": {"matchLabels": {"app": name}}, "template": template, **spec}
    annotations = {CAUSE: f"revision {revision}", f"since-{revision}": "yes"}
    return build(
        kind, name, {"app": name, "tier": "x"}, namespace, version="apps/v1", annotations=annotations, spec=spec
    )


def build_pod(name, node, **spec):
    containers = [{"name": "main", "image": "app", "ports": [{"containerPort": 80}, {"containerPort": 81}]}]
    return build("Pod", name, {"app": name, "tier": "x"}, spec={"nodeName": node, "containers": containers, **spec})


JOB = {"template": {"spec": {"restartPolicy": "Never", "containers": [{"name": "main", "image": "job"}]}}}
JOB_TEMPLATE = {"metadata": {"labels": {"from": "cron"}, "annotations": {"note": "cron"}}, "spec": JOB}
CRON_JOB = {"schedule": "0 0 1 1 *", "suspend": True, "jobTemplate": JOB_TEMPLATE}
STAGES = (
    [
        *(build_config_map(name) for name in "abc"),
        build_config_map("a", "shop"),
        build("Secret", "a", {"app": "a"}, stringData={"k": "secret"}),
        build("Service", "web", {"app": "web"}, spec={"selector": {"app": "web"}, "ports": [{"port": 80}]}),
        build("CronJob", "nightly", {"app": "nightly"}, version="batch/v1", spec=CRON_JOB),
        build_pod("p", "node-1"),
        build_pod("q", "node-2", volumes=[{"name": "scratch", "emptyDir": {}}]),
        build_workload("web"),
        build_workload("web", namespace="shop"),
        build_workload("api"),
        build_workload("db", kind="StatefulSet", serviceName="db"),
        build_workload("stuck", pod={"nodeSelector": {"no": "node"}}, progressDeadlineSeconds=1),
    ],
    [
        build_workload("web", 2),
        build_workload("api", paused=True),
        build_workload("db", 2, kind="StatefulSet", serviceName="db"),
    ],
)
"""The cluster settles after each stage, so that some workloads have two revisions."""
NODES = {
    "node-1": {"labels": {"zone": "a", "tier": "x"}, "spec": {}},
    "node-2": {"labels": {"zone": "b", "tier": "x"}, "spec": {"unschedulable": True}},
    "node-3": {"labels": {}, "spec": {"taints": [{"key": "k", "value": "1", "effect": "NoSchedule"}]}},
}


def dump(*objects):
    return "".join(f"---\n{json.dumps(obj)}\n" for obj in objects)


FILES = {
    "a.yaml": dump(build_config_map("a", "", "2")),
    "ab.yaml": dump(build_config_map("a", "", "2"), build_config_map("b", "", "2")),
    "new.yaml": dump(build_config_map("new", ""), build_config_map("b", "")),
    "shop.yaml": dump(build_config_map("a", "shop", "2"), build_config_map("b", "default", "2")),
    "unknown.yaml": dump(build("Unicorn", "a", version="example.com/v1"), build_config_map("b", "", "2")),
    "nameless.yaml": dump(build_config_map("", "")),
    "empty.yaml": "# nothing\n",
    "web.yaml": dump(build_workload("web", 2, "", replicas=2)),
    "pod.yaml": dump(build_pod("p", "node-1")),
    "folder/c.yaml": dump(build_config_map("c", "", "2")),
    "folder/below/b.yaml": dump(build_config_map("b", "", "2")),
    "overlay/kustomization.yaml": "resources: [b.yaml]\n",
    "overlay/b.yaml": dump(build_config_map("b", "", "2")),
    "patch.json": '{"metadata": {"labels": {"from": "file"}}}',
    "settings.env": "A=1\nB=2\n",
    "notes/one.txt": "one\n",
    "notes/two.txt": "two\n",
}
