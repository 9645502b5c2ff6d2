"""Situations in which an object is not as its user wants it, made by the real components of a simulated cluster.

Each names the object to ask about and what the first line of the answer must say.
"""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from math import inf
from typing import Any

from orchestrator import Cluster
from orchestrator.kubelet.runtime.behaviour import Behaviour, Rule

Act = Callable[[Cluster], Awaitable[object]]


@dataclass(frozen=True)
class Situation:
    name: str
    about: str
    """The object, such as ``pod/web``."""
    says: str
    """Part of the first line."""
    manifest: str = ""
    rules: tuple[Rule, ...] = ()
    act: Act | None = None
    seconds: float = 20.0
    """Virtual time between the manifest and the question, and again after ``act``."""


def pod(name: str = "web", image: str = "app:1", container: str = "", spec: str = "") -> str:
    return f"""
apiVersion: v1
kind: Pod
metadata: {{name: {name}, labels: {{app: {name}}}}}
spec: {{containers: [{{name: main, image: "{image}"{container and ", " + container}}}]{spec and ", " + spec}}}
"""


def workload(
    kind: str = "Deployment", more: str = "", template: str = "", image: str = "app:1", container: str = ""
) -> str:
    return f"""
apiVersion: apps/v1
kind: {kind}
metadata: {{name: web}}
spec:
  selector: {{matchLabels: {{app: web}}}}
  {more}
  template:
    metadata: {{labels: {{app: web}}}}
    spec:
      {{containers: [{{name: main, image: "{image}"{container and ", " + container}}}]{template and ", " + template}}}
"""


def service(selector: str = "app: web", port: str = "port: 80") -> str:
    return f"""
apiVersion: v1
kind: Service
metadata: {{name: web}}
spec: {{selector: {{{selector}}}, ports: [{{{port}}}]}}
"""


def job(more: str = "") -> str:
    return f"""
apiVersion: batch/v1
kind: Job
metadata: {{name: import}}
spec: {{{more}template: {{spec: {{restartPolicy: Never, containers: [{{name: main, image: "app:1"}}]}}}}}}
"""


def claim(storage_class: str) -> str:
    return f"""
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {{name: data}}
spec: {{accessModes: [ReadWriteOnce], {storage_class}resources: {{requests: {{storage: 1Gi}}}}}}
"""


QUOTA = """
apiVersion: v1
kind: ResourceQuota
metadata: {name: small}
spec: {hard: {pods: "1"}}
"""
BUDGET = """
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: web}
spec: {minAvailable: 2, selector: {matchLabels: {app: web}}}
"""
FINALIZED_CONFIGMAP = """
apiVersion: v1
kind: ConfigMap
metadata: {name: held, finalizers: [example.com/hold]}
"""
INGRESS = """
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: web}
spec: {defaultBackend: {service: {name: wbe, port: {number: 80}}}}
"""
CRONJOB = """
apiVersion: batch/v1
kind: CronJob
metadata: {name: nightly}
spec:
  schedule: "0 3 * * *"
  suspend: true
  jobTemplate: {spec: {template: {spec: {restartPolicy: Never, containers: [{name: main, image: "app:1"}]}}}}
"""
PROBE = "readinessProbe: {httpGet: {path: /healthz, port: 80}, periodSeconds: 1}"
LIVENESS = "livenessProbe: {httpGet: {path: /healthz, port: 80}, periodSeconds: 1, failureThreshold: 1}"
HUGE_CPU_REQUEST = "resources: {requests: {cpu: 500}}"
CLASSES = """
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata: {name: urgent}
value: 1000
"""


def patch_nodes_action(**spec: Any) -> Act:
    """Change the spec of every node."""

    async def act(cluster: Cluster) -> None:
        for node in await cluster.list("nodes"):
            await cluster.apply(
                {"apiVersion": "v1", "kind": "Node", "metadata": {"name": node.metadata.name}, "spec": spec}
            )

    return act


def delete_action(reference: str) -> Act:
    return lambda cluster: cluster.delete(reference)


def apply_action(manifest: str) -> Act:
    return lambda cluster: cluster.apply(manifest)


async def power_off_pod_node(cluster: Cluster) -> None:
    await cluster.faults.power_off((await cluster.get("pod/web")).spec.nodeName)


SETTINGS = "{apiVersion: v1, kind: ConfigMap, metadata: {name: settings}, data: {size: large}}\n"
LIMITS = (
    "{apiVersion: v1, kind: LimitRange, metadata: {name: small}, "
    "spec: {limits: [{type: Container, max: {cpu: 100m}}]}}\n"
)
NODE_FILLING_PODS = "---".join(pod(name, container="resources: {requests: {cpu: 20}}") for name in ("web", "other"))
URGENT_PODS = "---".join(
    pod(name, container="resources: {requests: {cpu: 30}}", spec="priorityClassName: urgent") for name in ("one", "two")
)
WEBHOOK = """
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: absent}
webhooks:
  - name: absent.example.com
    clientConfig: {service: {name: absent, namespace: default}}
    rules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods]}]
    sideEffects: None
    admissionReviewVersions: [v1]
"""


SITUATIONS = [
    Situation(
        "wrong image",
        "pod/web",
        "image nope:1 of container main cannot be pulled",
        pod(image="nope:1"),
        (Rule(Behaviour(pull_error="manifest unknown"), image="nope:*"),),
    ),
    Situation(
        "wrong image of a deployment",
        "deployment/web",
        "image nope:1 of container main cannot be pulled",
        workload(image="nope:1"),
        (Rule(Behaviour(pull_error="manifest unknown"), image="nope:*"),),
    ),
    Situation(
        "no room",
        "pod/web",
        "pod/web asks for 500 cpu (resources.requests), and the largest node",
        pod(container=HUGE_CPU_REQUEST),
    ),
    Situation(
        "unknown device",
        "pod/web",
        "asks for example.com/gpu, which no node has",
        pod(container="resources: {limits: {example.com/gpu: 1}}"),
    ),
    Situation(
        "taint",
        "pod/web",
        "does not tolerate the taints of the nodes: gpu=yes:NoSchedule",
        "",
        (),
        patch_nodes_action(taints=[{"key": "gpu", "value": "yes", "effect": "NoSchedule"}]),
    ),
    Situation(
        "cordoned nodes",
        "pod/web",
        "accept no pods (spec.unschedulable)",
        "",
        (),
        patch_nodes_action(unschedulable=True),
    ),
    Situation(
        "wrong node selector",
        "pod/web",
        "none has the labels of spec.nodeSelector disk=fast",
        pod(spec="nodeSelector: {disk: fast}"),
    ),
    Situation(
        "host port taken",
        "pod/third",
        "another pod uses its hostPort 9000",
        "---".join(
            pod(name, container="ports: [{containerPort: 80, hostPort: 9000}]") for name in ("one", "two", "third")
        ),
    ),
    Situation(
        "scheduling gate",
        "pod/web",
        "spec.schedulingGates has example.com/wait",
        pod(spec="schedulingGates: [{name: example.com/wait}]"),
    ),
    Situation("unknown scheduler", "pod/web", "waits for a scheduler named mine", pod(spec="schedulerName: mine")),
    Situation(
        "missing ConfigMap",
        "pod/web",
        'configmap "settings" not found',
        pod(container="envFrom: [{configMapRef: {name: settings}}]"),
    ),
    Situation(
        "missing Secret in a volume",
        "pod/web",
        'secret "password" not found',
        pod(
            spec="volumes: [{name: v, secret: {secretName: password}}]",
            container="volumeMounts: [{name: v, mountPath: /v}]",
        ),
    ),
    Situation(
        "crash",
        "pod/web",
        "container main of pod/web ended with exit code 3",
        pod(),
        (Rule(Behaviour(run_seconds=1, exit_code=3), image="app:*"),),
    ),
    Situation(
        "crash of a deployment",
        "deployment/web",
        "ended with exit code 3",
        workload(),
        (Rule(Behaviour(run_seconds=1, exit_code=3), image="app:*"),),
    ),
    Situation(
        "command not found",
        "pod/web",
        "exit code 127: its command was not found",
        pod(),
        (Rule(Behaviour(run_seconds=1, exit_code=127), image="app:*"),),
    ),
    Situation(
        "program ends at once",
        "pod/web",
        "ends by itself with exit code 0",
        pod(),
        (Rule(Behaviour(run_seconds=1), image="app:*"),),
    ),
    Situation(
        "failing init container",
        "pod/web",
        "container prepare of pod/web ended with exit code 2",
        pod(spec='initContainers: [{name: prepare, image: "init:1"}]'),
        (Rule(Behaviour(run_seconds=1, exit_code=2), image="init:*"),),
    ),
    Situation(
        "readiness probe",
        "pod/web",
        "pod/web is not ready: Readiness probe failed",
        pod(container=PROBE),
        (Rule(Behaviour(http={"/healthz": (500, "broken")}), image="app:*"),),
    ),
    Situation(
        "liveness probe",
        "pod/web",
        "restarted because its probe fails: Liveness probe failed",
        pod(container=LIVENESS),
        (Rule(Behaviour(http={"/healthz": (500, "broken")}), image="app:*"),),
        seconds=60,
    ),
    Situation(
        "readiness gate",
        "pod/web",
        "its readiness gate example.com/ok is not True",
        pod(spec="readinessGates: [{conditionType: example.com/ok}]"),
    ),
    Situation("lost node", "pod/web", "has not been heard from since", pod(), (), power_off_pod_node, 60),
    Situation("quota", "deployment/web", "exceeded quota: small", QUOTA + "---" + workload(more="replicas: 3")),
    Situation(
        "missing service account",
        "deployment/web",
        'serviceaccount "robot" not found',
        workload(template="serviceAccountName: robot"),
    ),
    Situation(
        "paused rollout",
        "deployment/web",
        "is paused (spec.paused)",
        workload(),
        (),
        apply_action(workload(more="paused: true", image="app:2")),
    ),
    Situation("scaled to zero", "deployment/web", "spec.replicas is 0", workload(more="replicas: 0")),
    Situation(
        "daemon set without a node",
        "daemonset/web",
        "no node has the labels of nodeSelector disk=fast",
        workload("DaemonSet", template="nodeSelector: {disk: fast}"),
    ),
    Situation(
        "unbound claim",
        "pod/web",
        "wants storageClassName fast, which does not exist",
        claim("storageClassName: fast, ")
        + "---"
        + pod(spec="volumes: [{name: v, persistentVolumeClaim: {claimName: data}}]"),
    ),
    Situation(
        "missing claim",
        "pod/web",
        "needs persistentvolumeclaim/data, which does not exist",
        pod(spec="volumes: [{name: v, persistentVolumeClaim: {claimName: data}}]"),
    ),
    Situation(
        "claim without a volume",
        "persistentvolumeclaim/data",
        "waits for a PersistentVolume without a class that has 1Gi and ReadWriteOnce",
        claim('storageClassName: "", '),
    ),
    Situation(
        "wrong selector",
        "service/web",
        "no pod has the labels of spec.selector app=wbe; pod/web has app=web",
        pod() + "---" + service("app: wbe"),
    ),
    Situation(
        "wrong named port",
        "service/web",
        "no container has a port named http",
        pod(container="ports: [{name: web, containerPort: 80}]") + "---" + service(port="port: 80, targetPort: http"),
    ),
    Situation(
        "service of broken pods",
        "service/web",
        "has no endpoints, because",
        workload() + "---" + service(),
        (Rule(Behaviour(run_seconds=1, exit_code=3), image="app:*"),),
    ),
    Situation("ingress to nowhere", "ingress/web", "leads to service/wbe, which does not exist", INGRESS),
    Situation(
        "failed job",
        "job/import",
        "its pods failed more than 0 times (spec.backoffLimit): container main",
        job("backoffLimit: 0, "),
        (Rule(Behaviour(run_seconds=1, exit_code=4), image="app:*"),),
    ),
    Situation(
        "job out of time",
        "job/import",
        "it took longer than 5 s (spec.activeDeadlineSeconds)",
        job("activeDeadlineSeconds: 5, "),
        (Rule(Behaviour(run_seconds=inf), image="app:*"),),
    ),
    Situation("suspended cron job", "cronjob/nightly", "it is suspended (spec.suspend)", CRONJOB),
    Situation(
        "stuck finalizer",
        "configmap/held",
        "metadata.finalizers still has example.com/hold",
        FINALIZED_CONFIGMAP,
        (),
        delete_action("configmap/held"),
    ),
    Situation(
        "budget",
        "poddisruptionbudget/web",
        "allows no eviction: 2 of 2 pods are healthy, and minAvailable 2 needs 2",
        workload(more="replicas: 2") + "---" + BUDGET,
    ),
    Situation(
        "deleted pod",
        "pod/web",
        "no longer exists in default: system:admin deleted it at",
        pod(),
        (),
        delete_action("pod/web"),
        60,
    ),
    Situation("never there", "pod/nobody", "does not exist in default, and no event"),
    Situation(
        "cordoned node",
        "node/node-1",
        "it is cordoned (spec.unschedulable)",
        "",
        (),
        patch_nodes_action(unschedulable=True),
    ),
    Situation(
        "missing key of a ConfigMap",
        "pod/web",
        "couldn't find key colour in ConfigMap default/settings",
        SETTINGS
        + "---"
        + pod(container="env: [{name: C, valueFrom: {configMapKeyRef: {name: settings, key: colour}}}]"),
    ),
    Situation(
        "preempted pod",
        "pod/web",
        "no longer exists",
        CLASSES + "---" + NODE_FILLING_PODS,
        (),
        apply_action(URGENT_PODS),
    ),
    Situation(
        "limit range",
        "deployment/web",
        "maximum cpu usage per Container is 100m",
        LIMITS + "---" + workload(container="resources: {limits: {cpu: 200m}}"),
    ),
    Situation(
        "pod security",
        "deployment/web",
        "violates PodSecurity",
        "{apiVersion: v1, kind: Namespace, metadata: {name: default, labels: {pod-security.kubernetes.io/enforce: "
        "restricted}}}\n---" + workload(),
    ),
    Situation(
        "refusing webhook",
        "deployment/web",
        "failed calling webhook",
        WEBHOOK + "---" + workload(),
        seconds=60,
    ),
    Situation(
        "stateful set waits for its first pod",
        "statefulset/web",
        "container main of pod/web-0 ended with exit code 5",
        workload("StatefulSet", more="replicas: 3"),
        (Rule(Behaviour(run_seconds=1, exit_code=5), image="app:*"),),
    ),
    Situation(
        "stuck namespace",
        "namespace/old",
        "something in it is left",
        "{apiVersion: v1, kind: Namespace, metadata: {name: old}}\n---\n"
        "{apiVersion: v1, kind: ConfigMap, metadata: {name: held, namespace: old, finalizers: [example.com/hold]}}",
        (),
        delete_action("namespace/old"),
    ),
    Situation(
        "autoscaler without a target",
        "hpa/web",
        "does not scale deployment/web",
        "{apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, metadata: {name: web}, spec: {maxReplicas: 3, "
        "scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}}}",
        seconds=60,
    ),
    Situation(
        "autoscaler at its limit",
        "hpa/web",
        "the most it may (spec.maxReplicas)",
        workload(container="resources: {requests: {cpu: 100m}}")
        + "---\n{apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, metadata: {name: web}, "
        "spec: {maxReplicas: 2, "
        "scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}}}",
        (Rule(Behaviour(cpu_millis=500), image="app:*"),),
        seconds=180,
    ),
    Situation(
        "unknown runtime class",
        "deployment/web",
        'RuntimeClass "sandboxed" not found',
        workload(template="runtimeClassName: sandboxed"),
    ),
    Situation(
        "anti-affinity",
        "deployment/web",
        "spec.affinity.podAntiAffinity keeps it away",
        workload(
            more="replicas: 3",
            template="affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: "
            "[{topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: web}}}]}}",
        ),
    ),
    Situation(
        "tainted after its start",
        "pod/web",
        "no longer exists",
        pod(),
        (),
        patch_nodes_action(taints=[{"key": "broken", "effect": "NoExecute"}]),
    ),
]
