"""Situations that involve several objects, or an order of events. ``asked`` records their first lines."""

from __future__ import annotations

from orchestrator import Cluster
from orchestrator.client.kinds import NAMESPACES, PODS
from orchestrator.client.protocol import PatchType
from tests.diagnostics.parts import (
    HELD,
    INTO_WEB,
    MOUNT,
    OFTEN,
    REQUIRED,
    USES_CLAIM,
    WIDGET,
    all_of,
    asked,
    definition,
    deletes,
    object_,
    probe,
    scaler,
    volume,
)
from tests.diagnostics.situations import BUDGET, QUOTA, claim, job, pod, service, workload

APART = f"affinity: {{podAntiAffinity: {{{REQUIRED}: [{{topologyKey: kubernetes.io/hostname, labelSelector: {{}}}}]}}}}"
ONLY_ONE = claim("").replace("ReadWriteOnce", "ReadWriteOncePod")
CLAIMED = "volumes: [{name: v, persistentVolumeClaim: {claimName: data}}]"
SCRATCH = "{accessModes: [ReadWriteOnce], storageClassName: fastt, resources: {requests: {storage: 1Gi}}}"
CLOSED = object_("NetworkPolicy", "closed", "spec: {podSelector: {}}", "networking.k8s.io/v1")
ELSEWHERE = "nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: disk, operator: Exists}]}]}}"
NO_SERVER = "spec: {group: x.example.com, version: v1, groupPriorityMinimum: 1, versionPriority: 1, "
NO_SERVER += "insecureSkipTLSVerify: true, service: {name: web, namespace: server-of-an-api-is-missing}}"
HOOK = "webhooks: [{name: a.example.com, admissionReviewVersions: [v1], sideEffects: None, rules: [], "
HOOK += "clientConfig: {service: {name: web, namespace: webhook-without-a-server}}}]"
IMPATIENT = "{key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 1}"
DRA = "resource.k8s.io/v1"
GPUS = object_("DeviceClass", "gpu", "spec: {}", DRA)
POOL = "pool: {name: node-1, generation: 1, resourceSliceCount: 1}"
ONE_GPU = object_(
    "ResourceSlice",
    "gpus",
    f"spec: {{driver: gpu.example.com, nodeName: node-1, {POOL}, devices: [{{name: gpu-0}}]}}",
    DRA,
)
USES_DEVICE = "resourceClaims: [{name: gpu, resourceClaimName: gpu}]"
FROM_TEMPLATE = "resourceClaims: [{name: gpu, resourceClaimTemplateName: gpu}]"
POLICY = """
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: no-latest}
spec:
  matchConstraints: {resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods]}]}
  validations: [{expression: "object.spec.containers.all(c, !c.image.endsWith(':latest'))", message: name a version}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: no-latest}
spec: {policyName: no-latest, validationActions: [Deny]}
"""


def device_claim(wanted: str = "gpu", selector: str = "true", name: str = "gpu") -> str:
    exactly = f'{{deviceClassName: {wanted}, selectors: [{{cel: {{expression: "{selector}"}}}}]}}'
    return object_("ResourceClaim", name, f"spec: {{devices: {{requests: [{{name: one, exactly: {exactly}}}]}}}}", DRA)


def binding(role: str, account: str) -> str:
    subjects = f"subjects: [{{kind: ServiceAccount, name: {account}}}]"
    refers = f"roleRef: {{apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {role}}}"
    return object_("RoleBinding", "reader", f"{refers}, {subjects}", "rbac.authorization.k8s.io/v1")


async def evicts(cluster: Cluster, namespace: str) -> None:
    body = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "web"}}
    await cluster.client.create_sub(PODS, "web", namespace, "eviction", body)


async def ends_namespace(cluster: Cluster, namespace: str) -> None:
    await cluster.client.delete(NAMESPACES, namespace)


def resizes(cpu: str):
    async def act(cluster: Cluster, namespace: str) -> None:
        change = {"spec": {"containers": [{"name": "main", "resources": {"requests": {"cpu": cpu}}}]}}
        await cluster.client.patch(PODS, "web", namespace, change, subresource="resize", patch_type=PatchType.STRATEGIC)

    return act


TOGETHER = [
    asked("more replicas than nodes", "deployment/web", workload(more="replicas: 5", template=APART)),
    asked("claim of one pod", "pod/web", ONLY_ONE, pod("first", container=MOUNT, spec=CLAIMED), USES_CLAIM),
    asked(
        "volume of another node",
        "pod/web",
        all_of(volume("far", "1Gi").replace("hostPath", f"{ELSEWHERE}, hostPath"), claim("storageClassName: of-far, ")),
        USES_CLAIM,
    ),
    asked(
        "volume of another claim",
        "pvc/data",
        all_of(volume("taken", "1Gi"), claim("storageClassName: of-taken, ").replace("name: data", "name: first")),
        claim("storageClassName: of-taken, volumeName: taken, "),
    ),
    asked(
        "node name and no room", "pod/web", pod(container="resources: {requests: {cpu: 500}}", spec="nodeName: node-1")
    ),
    asked("node name and wrong labels", "pod/web", pod(spec="nodeName: node-1, nodeSelector: {disk: ssd}")),
    asked("request of the whole pod", "pod/web", pod(spec="resources: {requests: {cpu: 500}}")),
    asked("root is forbidden", "pod/web", pod(container="securityContext: {runAsNonRoot: true, runAsUser: 0}")),
    asked("invalid image name", "pod/web", pod(image="Shop/Web:1:2")),
    asked(
        "probe of an unknown port",
        "pod/web",
        pod(container="ports: [{name: web, containerPort: 80}], readinessProbe: {httpGet: {port: http}}"),
    ),
    asked(
        "probe begins late",
        "pod/web",
        pod(container="readinessProbe: {tcpSocket: {port: 80}, initialDelaySeconds: 900}"),
    ),
    asked(
        "ephemeral volume of an unknown class",
        "pod/web",
        pod(container=MOUNT, spec=f"volumes: [{{name: v, ephemeral: {{volumeClaimTemplate: {{spec: {SCRATCH}}}}}}}]"),
    ),
    asked("failing hook", "pod/web", pod(image="fussy:1", container="lifecycle: {postStart: {exec: {command: [x]}}}")),
    asked("evicted", "pod/web", pod(), act=evicts),
    asked("missing secret in the environment", "pod/web", pod(container="envFrom: [{secretRef: {name: keys}}]")),
    asked(
        "missing secret in a volume",
        "pod/web",
        pod(container=MOUNT, spec="volumes: [{name: v, secret: {secretName: keys}}]"),
    ),
    asked("second container crashes", "pod/web", pod().replace("}]", '}, {name: proxy, image: "fails:1"}]')),
    asked(
        "sidecar crashes",
        "pod/web",
        pod(spec='initContainers: [{name: proxy, image: "fails:1", restartPolicy: Always}]'),
    ),
    asked("probe of a deployment", "deployment/web", workload(image="broken:1", container=probe("readinessProbe"))),
    asked(
        "recreate waits for old pods",
        "deployment/web",
        workload(more="strategy: {type: Recreate}", image="slow:1", template="terminationGracePeriodSeconds: 900"),
        workload(more="strategy: {type: Recreate}"),
    ),
    asked(
        "stateful set waits for an old pod",
        "statefulset/web",
        workload("StatefulSet", image="slow:1", template="terminationGracePeriodSeconds: 900"),
        workload("StatefulSet"),
    ),
    asked(
        "stateful set keeps a broken pod",
        "statefulset/web",
        workload("StatefulSet", image="missing:1"),
        workload("StatefulSet"),
    ),
    asked("rollout within a full quota", "deployment/web", QUOTA, workload(), workload(image="app:2")),
    asked(
        "quota of claims",
        "statefulset/web",
        QUOTA.replace('pods: "1"', 'persistentvolumeclaims: "0"'),
        workload("StatefulSet", more=f"volumeClaimTemplates: [{{metadata: {{name: v}}, spec: {SCRATCH}}}]"),
    ),
    asked("job without parallelism", "job/import", job("parallelism: 0, ")),
    asked("job of another controller", "job/import", job("managedBy: example.com/queue, ")),
    asked(
        "job within a full quota",
        "job/import",
        QUOTA,
        job("parallelism: 2, completions: 2, ").replace("app:1", "hangs:1"),
    ),
    asked(
        "container keeps a job running",
        "job/import",
        job().replace("}]", '}, {name: proxy, image: "hangs:1"}]'),
    ),
    asked("schedule that never comes", "cronjob/nightly", OFTEN.replace("* * * * *", "0 0 31 2 *")),
    asked("cron job with a wrong image", "cronjob/nightly", OFTEN.replace("app:1", "missing:1")),
    asked(
        "service of the wrong protocol",
        "service/web",
        pod(container="ports: [{containerPort: 80, protocol: UDP}]"),
        service(),
    ),
    asked("service behind a policy", "service/web", pod(), service(), CLOSED),
    asked(
        "service of two applications",
        "service/web",
        all_of(
            pod(container="ports: [{name: http, containerPort: 80}]"), pod("other").replace("app: other", "app: web")
        ),
        service(port="port: 80, targetPort: http"),
    ),
    asked("service of finished pods", "service/web", pod(image="fails:1", spec="restartPolicy: Never"), service()),
    asked("endpoints of a service", "endpoints/web", pod(image="missing:1"), service()),
    asked("ingress of broken pods", "ingress/web", pod(image="fails:1"), service(), INTO_WEB),
    asked(
        "policy of no pods",
        "networkpolicy/closed",
        pod(),
        CLOSED.replace("podSelector: {}", "podSelector: {matchLabels: {app: wbe}}"),
    ),
    asked("binding of a missing role", "rolebinding/reader", binding("veiw", "default")),
    asked("binding of a missing account", "rolebinding/reader", binding("view", "robot")),
    asked(
        "two autoscalers",
        "hpa/web",
        workload(container="resources: {requests: {cpu: 1m}}"),
        scaler(),
        scaler().replace("{name: web}", "{name: other}"),
    ),
    asked(
        "autoscaler at its minimum",
        "hpa/web",
        workload(container="resources: {requests: {cpu: 1}}"),
        scaler("minReplicas: 2"),
    ),
    asked(
        "two budgets", "pdb/web", workload(more="replicas: 3"), BUDGET, BUDGET.replace("{name: web}", "{name: other}")
    ),
    asked("budget of bare pods", "pdb/web", pod(), BUDGET.replace("minAvailable: 2", "maxUnavailable: 1")),
    asked(
        "namespace with a slow pod",
        "namespace/namespace-with-a-slow-pod",
        pod(image="slow:1", spec="terminationGracePeriodSeconds: 900"),
        act=ends_namespace,
    ),
    asked(
        "namespace of a broken application", "namespace/namespace-of-a-broken-application", workload(image="missing:1")
    ),
    asked(
        "webhook without a server",
        "validatingwebhookconfiguration/check",
        object_("ValidatingWebhookConfiguration", "check", HOOK, "admissionregistration.k8s.io/v1"),
    ),
    asked(
        "replaced by a rollout",
        "pod/web-0",
        workload("StatefulSet", more="replicas: 2"),
        workload("StatefulSet", more="replicas: 0"),
    ),
    asked("deleted with its deployment", "deployment/web", workload(), act=deletes("deployment/web")),
    asked("template of a claim is missing", "pod/web", pod(spec=FROM_TEMPLATE)),
    asked("resource claim is missing", "pod/web", pod(spec=USES_DEVICE)),
    asked("device class is missing", "pod/web", device_claim("tpu"), pod(spec=USES_DEVICE)),
    asked("claim of a missing device class", "resourceclaim/gpu", device_claim("tpu")),
    asked(
        "name of an ephemeral claim is taken",
        "pod/web",
        claim("").replace("name: data", "name: web-v"),
        pod(spec=f"volumes: [{{name: v, ephemeral: {{volumeClaimTemplate: {{spec: {SCRATCH}}}}}}}]"),
    ),
]
ALONE = [
    asked("no device is offered", "pod/web", all_of(GPUS, device_claim()), pod(spec=USES_DEVICE)),
    asked("resource claim without a pod", "resourceclaim/gpu", all_of(GPUS, ONE_GPU, device_claim())),
    asked(
        "no device matches",
        "pod/web",
        all_of(GPUS, ONE_GPU, device_claim(selector="device.driver == 'other'")),
        pod(spec=USES_DEVICE),
    ),
    asked(
        "selector of a device fails",
        "pod/web",
        all_of(GPUS, ONE_GPU, device_claim(selector="device.attributes['gpu.example.com'].size == 1")),
        pod(spec=USES_DEVICE),
    ),
    asked(
        "device is taken",
        "resourceclaim/gpu",
        all_of(GPUS, ONE_GPU, device_claim(), device_claim(name="first")),
        pod("first", spec=USES_DEVICE.replace("ClaimName: gpu", "ClaimName: first")),
        pod(spec=USES_DEVICE),
    ),
    asked(
        "no room for a resize",
        "pod/web",
        all_of(
            *(
                pod(name, container="resources: {requests: {cpu: 15}}", spec="nodeName: node-1")
                for name in ("web", "db")
            )
        ),
        act=resizes("20"),
    ),
    asked("refusing policy", "deployment/web", POLICY, workload(image="app:latest")),
    asked(
        "server of an api is missing",
        "apiservice/v1.x.example.com",
        object_("APIService", "v1.x.example.com", NO_SERVER, "apiregistration.k8s.io/v1"),
    ),
    asked(
        "namespace with a custom object",
        "namespace/namespace-with-a-custom-object",
        definition("widgets"),
        WIDGET.replace("{name: w}", f"{{name: w, {HELD}}}"),
        act=ends_namespace,
    ),
    asked(
        "definition with objects",
        "crd/widgets.example.com",
        definition("widgets"),
        WIDGET.replace("{name: w}", f"{{name: w, {HELD}}}"),
        act=deletes("crd/widgets.example.com"),
    ),
    asked(
        "drain that a budget blocks",
        "node/node-1",
        workload(more="replicas: 2", template="nodeSelector: {kubernetes.io/hostname: node-1}"),
        BUDGET,
        object_("Node", "node-1", "spec: {unschedulable: true}"),
    ),
    asked(
        "stateful set on a lost node",
        "statefulset/web",
        workload(
            "StatefulSet",
            template=f"nodeSelector: {{kubernetes.io/hostname: node-1}}, tolerations: [{IMPATIENT}]",
        ),
        act=lambda cluster, namespace: cluster.faults.power_off("node-1"),
    ),
    asked(
        "daemon set on a lost node",
        "daemonset/web",
        workload("DaemonSet"),
        act=lambda cluster, namespace: cluster.faults.power_off("node-1"),
    ),
]
