"""Situations that involve several objects, or an order of events. ``tests.diagnostics.asked`` records their first
lines."""

from orchestrator import Cluster
from orchestrator.client.kinds import NAMESPACES, PODS
from orchestrator.client.protocol import PatchType
from tests.diagnostics.parts import (
    HOLD_FINALIZER,
    MINUTELY_CRONJOB,
    MOUNT,
    REQUIRED,
    USES_CLAIM,
    WEB_INGRESS,
    WIDGET,
    autoscaler_manifest,
    definition,
    delete_action,
    join_manifests,
    object_,
    probe,
    recorded_situation,
    volume,
)
from tests.diagnostics.situations import BUDGET, QUOTA, claim, job, pod, service, workload

ANTI_AFFINITY = (
    f"affinity: {{podAntiAffinity: {{{REQUIRED}: [{{topologyKey: kubernetes.io/hostname, labelSelector: {{}}}}]}}}}"
)
SINGLE_POD_CLAIM = claim("").replace("ReadWriteOnce", "ReadWriteOncePod")
CLAIM_VOLUME = "volumes: [{name: v, persistentVolumeClaim: {claimName: data}}]"
SCRATCH_CLAIM_SPEC = "{accessModes: [ReadWriteOnce], storageClassName: fastt, resources: {requests: {storage: 1Gi}}}"
DENY_ALL_POLICY = object_("NetworkPolicy", "closed", "spec: {podSelector: {}}", "networking.k8s.io/v1")
OTHER_NODE_AFFINITY = (
    "nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: disk, operator: Exists}]}]}}"
)
NO_SERVER = "spec: {group: x.example.com, version: v1, groupPriorityMinimum: 1, versionPriority: 1, "
NO_SERVER += "insecureSkipTLSVerify: true, service: {name: web, namespace: server-of-an-api-is-missing}}"
HOOK = "webhooks: [{name: a.example.com, admissionReviewVersions: [v1], sideEffects: None, rules: [], "
HOOK += "clientConfig: {service: {name: web, namespace: webhook-without-a-server}}}]"
SHORT_TOLERATION = "{key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 1}"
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
    role_ref = f"roleRef: {{apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {role}}}"
    return object_("RoleBinding", "reader", f"{role_ref}, {subjects}", "rbac.authorization.k8s.io/v1")


async def evict_pod(cluster: Cluster, namespace: str) -> None:
    body = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "web"}}
    await cluster.client.create_sub(PODS, "web", namespace, "eviction", body)


async def delete_namespace(cluster: Cluster, namespace: str) -> None:
    await cluster.client.delete(NAMESPACES, namespace)


def resize_action(cpu: str):
    async def act(cluster: Cluster, namespace: str) -> None:
        change = {"spec": {"containers": [{"name": "main", "resources": {"requests": {"cpu": cpu}}}]}}
        await cluster.client.patch(PODS, "web", namespace, change, subresource="resize", patch_type=PatchType.STRATEGIC)

    return act


TOGETHER = [
    recorded_situation(
        "more replicas than nodes", "deployment/web", workload(more="replicas: 5", template=ANTI_AFFINITY)
    ),
    recorded_situation(
        "claim of one pod", "pod/web", SINGLE_POD_CLAIM, pod("first", container=MOUNT, spec=CLAIM_VOLUME), USES_CLAIM
    ),
    recorded_situation(
        "volume of another node",
        "pod/web",
        join_manifests(
            volume("far", "1Gi").replace("hostPath", f"{OTHER_NODE_AFFINITY}, hostPath"),
            claim("storageClassName: of-far, "),
        ),
        USES_CLAIM,
    ),
    recorded_situation(
        "volume of another claim",
        "pvc/data",
        join_manifests(
            volume("taken", "1Gi"), claim("storageClassName: of-taken, ").replace("name: data", "name: first")
        ),
        claim("storageClassName: of-taken, volumeName: taken, "),
    ),
    recorded_situation(
        "node name and no room", "pod/web", pod(container="resources: {requests: {cpu: 500}}", spec="nodeName: node-1")
    ),
    recorded_situation(
        "node name and wrong labels", "pod/web", pod(spec="nodeName: node-1, nodeSelector: {disk: ssd}")
    ),
    recorded_situation("request of the whole pod", "pod/web", pod(spec="resources: {requests: {cpu: 500}}")),
    recorded_situation(
        "root is forbidden", "pod/web", pod(container="securityContext: {runAsNonRoot: true, runAsUser: 0}")
    ),
    recorded_situation("invalid image name", "pod/web", pod(image="Shop/Web:1:2")),
    recorded_situation(
        "probe of an unknown port",
        "pod/web",
        pod(container="ports: [{name: web, containerPort: 80}], readinessProbe: {httpGet: {port: http}}"),
    ),
    recorded_situation(
        "probe begins late",
        "pod/web",
        pod(container="readinessProbe: {tcpSocket: {port: 80}, initialDelaySeconds: 900}"),
    ),
    recorded_situation(
        "ephemeral volume of an unknown class",
        "pod/web",
        pod(
            container=MOUNT,
            spec=f"volumes: [{{name: v, ephemeral: {{volumeClaimTemplate: {{spec: {SCRATCH_CLAIM_SPEC}}}}}}}]",
        ),
    ),
    recorded_situation(
        "failing hook", "pod/web", pod(image="fussy:1", container="lifecycle: {postStart: {exec: {command: [x]}}}")
    ),
    recorded_situation("evicted", "pod/web", pod(), act=evict_pod),
    recorded_situation(
        "missing secret in the environment", "pod/web", pod(container="envFrom: [{secretRef: {name: keys}}]")
    ),
    recorded_situation(
        "missing secret in a volume",
        "pod/web",
        pod(container=MOUNT, spec="volumes: [{name: v, secret: {secretName: keys}}]"),
    ),
    recorded_situation(
        "second container crashes", "pod/web", pod().replace("}]", '}, {name: proxy, image: "fails:1"}]')
    ),
    recorded_situation(
        "sidecar crashes",
        "pod/web",
        pod(spec='initContainers: [{name: proxy, image: "fails:1", restartPolicy: Always}]'),
    ),
    recorded_situation(
        "probe of a deployment", "deployment/web", workload(image="broken:1", container=probe("readinessProbe"))
    ),
    recorded_situation(
        "recreate waits for old pods",
        "deployment/web",
        workload(more="strategy: {type: Recreate}", image="slow:1", template="terminationGracePeriodSeconds: 900"),
        workload(more="strategy: {type: Recreate}"),
    ),
    recorded_situation(
        "stateful set waits for an old pod",
        "statefulset/web",
        workload("StatefulSet", image="slow:1", template="terminationGracePeriodSeconds: 900"),
        workload("StatefulSet"),
    ),
    recorded_situation(
        "stateful set keeps a broken pod",
        "statefulset/web",
        workload("StatefulSet", image="missing:1"),
        workload("StatefulSet"),
    ),
    recorded_situation("rollout within a full quota", "deployment/web", QUOTA, workload(), workload(image="app:2")),
    recorded_situation(
        "quota of claims",
        "statefulset/web",
        QUOTA.replace('pods: "1"', 'persistentvolumeclaims: "0"'),
        workload("StatefulSet", more=f"volumeClaimTemplates: [{{metadata: {{name: v}}, spec: {SCRATCH_CLAIM_SPEC}}}]"),
    ),
    recorded_situation("job without parallelism", "job/import", job("parallelism: 0, ")),
    recorded_situation("job of another controller", "job/import", job("managedBy: example.com/queue, ")),
    recorded_situation(
        "job within a full quota",
        "job/import",
        QUOTA,
        job("parallelism: 2, completions: 2, ").replace("app:1", "hangs:1"),
    ),
    recorded_situation(
        "container keeps a job running",
        "job/import",
        job().replace("}]", '}, {name: proxy, image: "hangs:1"}]'),
    ),
    recorded_situation(
        "schedule that never comes", "cronjob/nightly", MINUTELY_CRONJOB.replace("* * * * *", "0 0 31 2 *")
    ),
    recorded_situation(
        "cron job with a wrong image", "cronjob/nightly", MINUTELY_CRONJOB.replace("app:1", "missing:1")
    ),
    recorded_situation(
        "service of the wrong protocol",
        "service/web",
        pod(container="ports: [{containerPort: 80, protocol: UDP}]"),
        service(),
    ),
    recorded_situation(
        "service of an undeclared udp port",
        "service/web",
        pod(container="ports: [{containerPort: 80}]"),
        service(port="port: 53, protocol: UDP"),
    ),
    recorded_situation("service behind a policy", "service/web", pod(), service(), DENY_ALL_POLICY),
    recorded_situation(
        "service of two applications",
        "service/web",
        join_manifests(
            pod(container="ports: [{name: http, containerPort: 80}]"), pod("other").replace("app: other", "app: web")
        ),
        service(port="port: 80, targetPort: http"),
    ),
    recorded_situation(
        "service of finished pods", "service/web", pod(image="fails:1", spec="restartPolicy: Never"), service()
    ),
    recorded_situation("endpoints of a service", "endpoints/web", pod(image="missing:1"), service()),
    recorded_situation("ingress of broken pods", "ingress/web", pod(image="fails:1"), service(), WEB_INGRESS),
    recorded_situation(
        "policy of no pods",
        "networkpolicy/closed",
        pod(),
        DENY_ALL_POLICY.replace("podSelector: {}", "podSelector: {matchLabels: {app: wbe}}"),
    ),
    recorded_situation("binding of a missing role", "rolebinding/reader", binding("veiw", "default")),
    recorded_situation("binding of a missing account", "rolebinding/reader", binding("view", "robot")),
    recorded_situation(
        "two autoscalers",
        "hpa/web",
        workload(container="resources: {requests: {cpu: 1m}}"),
        autoscaler_manifest(),
        autoscaler_manifest().replace("{name: web}", "{name: other}"),
    ),
    recorded_situation(
        "autoscaler at its minimum",
        "hpa/web",
        workload(container="resources: {requests: {cpu: 1}}"),
        autoscaler_manifest("minReplicas: 2"),
    ),
    recorded_situation(
        "two budgets", "pdb/web", workload(more="replicas: 3"), BUDGET, BUDGET.replace("{name: web}", "{name: other}")
    ),
    recorded_situation("budget of bare pods", "pdb/web", pod(), BUDGET.replace("minAvailable: 2", "maxUnavailable: 1")),
    recorded_situation(
        "namespace with a slow pod",
        "namespace/namespace-with-a-slow-pod",
        pod(image="slow:1", spec="terminationGracePeriodSeconds: 900"),
        act=delete_namespace,
    ),
    recorded_situation(
        "namespace of a broken application", "namespace/namespace-of-a-broken-application", workload(image="missing:1")
    ),
    recorded_situation(
        "webhook without a server",
        "validatingwebhookconfiguration/check",
        object_("ValidatingWebhookConfiguration", "check", HOOK, "admissionregistration.k8s.io/v1"),
    ),
    recorded_situation(
        "replaced by a rollout",
        "pod/web-0",
        workload("StatefulSet", more="replicas: 2"),
        workload("StatefulSet", more="replicas: 0"),
    ),
    recorded_situation(
        "deleted with its deployment", "deployment/web", workload(), act=delete_action("deployment/web")
    ),
    recorded_situation("template of a claim is missing", "pod/web", pod(spec=FROM_TEMPLATE)),
    recorded_situation("resource claim is missing", "pod/web", pod(spec=USES_DEVICE)),
    recorded_situation("device class is missing", "pod/web", device_claim("tpu"), pod(spec=USES_DEVICE)),
    recorded_situation("claim of a missing device class", "resourceclaim/gpu", device_claim("tpu")),
    recorded_situation(
        "name of an ephemeral claim is taken",
        "pod/web",
        claim("").replace("name: data", "name: web-v"),
        pod(spec=f"volumes: [{{name: v, ephemeral: {{volumeClaimTemplate: {{spec: {SCRATCH_CLAIM_SPEC}}}}}}}]"),
    ),
]
ALONE = [
    recorded_situation("no device is offered", "pod/web", join_manifests(GPUS, device_claim()), pod(spec=USES_DEVICE)),
    recorded_situation(
        "resource claim without a pod", "resourceclaim/gpu", join_manifests(GPUS, ONE_GPU, device_claim())
    ),
    recorded_situation(
        "no device matches",
        "pod/web",
        join_manifests(GPUS, ONE_GPU, device_claim(selector="device.driver == 'other'")),
        pod(spec=USES_DEVICE),
    ),
    recorded_situation(
        "selector of a device fails",
        "pod/web",
        join_manifests(GPUS, ONE_GPU, device_claim(selector="device.attributes['gpu.example.com'].size == 1")),
        pod(spec=USES_DEVICE),
    ),
    recorded_situation(
        "device is taken",
        "resourceclaim/gpu",
        join_manifests(GPUS, ONE_GPU, device_claim(), device_claim(name="first")),
        pod("first", spec=USES_DEVICE.replace("ClaimName: gpu", "ClaimName: first")),
        pod(spec=USES_DEVICE),
    ),
    recorded_situation(
        "no room for a resize",
        "pod/web",
        join_manifests(
            *(
                pod(name, container="resources: {requests: {cpu: 15}}", spec="nodeName: node-1")
                for name in ("web", "db")
            )
        ),
        act=resize_action("20"),
    ),
    recorded_situation("refusing policy", "deployment/web", POLICY, workload(image="app:latest")),
    recorded_situation(
        "server of an api is missing",
        "apiservice/v1.x.example.com",
        object_("APIService", "v1.x.example.com", NO_SERVER, "apiregistration.k8s.io/v1"),
    ),
    recorded_situation(
        "namespace with a custom object",
        "namespace/namespace-with-a-custom-object",
        definition("widgets"),
        WIDGET.replace("{name: w}", f"{{name: w, {HOLD_FINALIZER}}}"),
        act=delete_namespace,
    ),
    recorded_situation(
        "definition with objects",
        "crd/widgets.example.com",
        definition("widgets"),
        WIDGET.replace("{name: w}", f"{{name: w, {HOLD_FINALIZER}}}"),
        act=delete_action("crd/widgets.example.com"),
    ),
    recorded_situation(
        "drain that a budget blocks",
        "node/node-1",
        workload(more="replicas: 2", template="nodeSelector: {kubernetes.io/hostname: node-1}"),
        BUDGET,
        object_("Node", "node-1", "spec: {unschedulable: true}"),
    ),
    recorded_situation(
        "stateful set on a lost node",
        "statefulset/web",
        workload(
            "StatefulSet",
            template=f"nodeSelector: {{kubernetes.io/hostname: node-1}}, tolerations: [{SHORT_TOLERATION}]",
        ),
        act=lambda cluster, namespace: cluster.faults.power_off("node-1"),
    ),
    recorded_situation(
        "daemon set on a lost node",
        "daemonset/web",
        workload("DaemonSet"),
        act=lambda cluster, namespace: cluster.faults.power_off("node-1"),
    ),
]
