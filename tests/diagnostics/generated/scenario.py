"""A healthy application, drawn from a seed, that a fault can change."""

import copy
import random
from math import inf

from orchestrator import Behaviour, Cluster, Rule

REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
HOSTNAME, ZONE = "kubernetes.io/hostname", "topology.kubernetes.io/zone"
REPLICATED = ("Deployment", "StatefulSet", "ReplicaSet", "ReplicationController")
CONTROLLED = (*REPLICATED, "DaemonSet", "Job", "CronJob")
ALL_KINDS = (*CONTROLLED, "Pod")
DECOY = "decoy"
"""The name of the objects that are near the application but do it no harm."""
API_VERSIONS = {
    **dict.fromkeys(("Deployment", "StatefulSet", "ReplicaSet", "DaemonSet"), "apps/v1"),
    **dict.fromkeys(("Job", "CronJob"), "batch/v1"),
    **dict.fromkeys(("Ingress", "NetworkPolicy"), "networking.k8s.io/v1"),
    **dict.fromkeys(
        ("ValidatingWebhookConfiguration", "ValidatingAdmissionPolicy", "ValidatingAdmissionPolicyBinding"),
        "admissionregistration.k8s.io/v1",
    ),
    "PriorityClass": "scheduling.k8s.io/v1",
    "RuntimeClass": "node.k8s.io/v1",
    "StorageClass": "storage.k8s.io/v1",
    "PodDisruptionBudget": "policy/v1",
    "HorizontalPodAutoscaler": "autoscaling/v2",
    "Role": "rbac.authorization.k8s.io/v1",
}
RULES = (
    Rule(Behaviour(run_seconds=2), image="batch:*"),
    Rule(Behaviour(run_seconds=inf), image="app:*"),
    Rule(Behaviour(run_seconds=1, exit_code=4), image="fails:*"),
    Rule(Behaviour(run_seconds=inf, stop_seconds=9000), image="slow:*"),
    Rule(Behaviour(run_seconds=inf, http={"/up": (503, "no database")}), image="broken:*"),
    Rule(Behaviour(run_seconds=inf, memory_bytes=200 * 2**20), image="greedy:*"),
    Rule(Behaviour(run_seconds=inf, cpu_millis=900), image="busy:*"),
    Rule(Behaviour(pull_error="manifest unknown"), image="missing:*"),
)


def build_object(kind: str, name: str, metadata: dict | None = None, **fields: object) -> dict:
    return {
        "apiVersion": API_VERSIONS.get(kind, "v1"),
        "kind": kind,
        "metadata": {"name": name, **(metadata or {})},
        **fields,
    }


class Scenario:
    """The application and what happens to it. Steps are manifests, or functions of the cluster."""

    def __init__(self, source: random.Random, kind: str) -> None:
        self.random, self.kind = source, kind
        self.name, self.culprit = source.choice(("web", "api", "shop")), f"c{source.randrange(100, 999)}"
        self.namespace = source.choice(("default", "team"))
        self.nodes = [f"node-{number}" for number in range(1, source.randint(2, 4) + 1)]
        self.labels = {"app": self.name}
        image = "batch:1" if kind == "CronJob" else "app:1"
        self.container = {"name": "main", "image": image, "resources": {"requests": {"cpu": "100m"}}}
        self.pod = {"containers": [self.container]}
        self.pod_metadata = {"labels": self.labels}
        self.spec = {"replicas": source.randint(1, 3)} if kind in REPLICATED else {}
        self.job_spec = self.spec if kind == "Job" else {}
        self.before, self.after, self.repair = [], [], []
        self.about, self.seconds = self.title, 75 if kind == "CronJob" else 30
        self.expected: tuple[str, ...] = ()
        self._add_harmless_settings()
        self.healthy_workload = self.build_workload()

    @property
    def title(self) -> str:
        return f"{self.kind.lower()}/{self.name}"

    def _add_harmless_settings(self) -> None:
        draw = self.random.random
        if draw() < 0.3:
            sidecar = {"name": "proxy", "image": "app:1", "restartPolicy": "Always"}
            self.pod["initContainers"] = [sidecar | {"resources": {"requests": {"cpu": "10m"}}}]
        if draw() < 0.3:
            self.before.append(build_object("ResourceQuota", DECOY, spec={"hard": {"pods": "90"}}))
        if draw() < 0.3:
            self.before.append(
                build_object("LimitRange", DECOY, spec={"limits": [{"type": "Container", "min": {"cpu": "1m"}}]})
            )
        if draw() < 0.3:
            self.change_nodes(self.nodes[:1], taints=[{"key": DECOY, "effect": "NoSchedule"}])
            self.pod["tolerations"] = [{"key": DECOY, "operator": "Exists"}]
        if draw() < 0.3:
            self.pod["nodeSelector"] = {"kubernetes.io/os": "linux"}
        if draw() < 0.2 and self.kind == "StatefulSet":
            self.spec["podManagementPolicy"] = "Parallel"

    def change_nodes(self, names: list[str], steps: list | None = None, **spec: object) -> None:
        (self.before if steps is None else steps).extend(build_object("Node", name, spec=spec) for name in names)

    def add_culprit(self, kind: str, *fields: str, **content: object) -> None:
        """Add the object that breaks the application, expect its name and ``fields``, and repair by deleting it."""
        title = f"{kind.lower()}/{self.culprit}"
        self.before.append(build_object(kind, self.culprit, **content))
        self.repair.append(self.delete(title))
        self.expected = (title, *fields)

    def expect(self, *words: str) -> None:
        """Expect a field of the application's own workload, whose name its pods also have."""
        self.expected = (f"/{self.name}", *words)

    def delete(self, title: str, **options: str):
        async def step(cluster: Cluster) -> None:
            await cluster.delete(title, namespace=self.namespace, **options)

        return step

    def build_workload(self) -> dict:
        pod, spec = copy.deepcopy(self.pod), copy.deepcopy(self.spec)
        if self.kind == "Pod":
            return build_object("Pod", self.name, self.pod_metadata, spec=pod)
        template = {"metadata": copy.deepcopy(self.pod_metadata), "spec": pod}
        if self.kind in ("Job", "CronJob"):
            pod["restartPolicy"] = "Never"
            job = {**self.job_spec, "template": template}
            spec = job if self.kind == "Job" else {"schedule": "* * * * *", **spec, "jobTemplate": {"spec": job}}
        else:
            selector = self.labels if self.kind == "ReplicationController" else {"matchLabels": self.labels}
            spec |= {"selector": selector, "template": template}
        return build_object(self.kind, self.name, spec=spec)

    def build_service(self, **spec: object) -> dict:
        return build_object("Service", self.name, spec={"selector": self.labels, "ports": [{"port": 80}], **spec})
