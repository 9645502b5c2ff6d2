"""The building blocks of situations: manifests, and the user's final action."""

from collections.abc import Awaitable, Callable
from typing import NamedTuple

from orchestrator import Cluster
from tests.diagnostics.situations import CRONJOB, INGRESS, pod

Act = Callable[[Cluster, str], Awaitable[object]]


class RecordedSituation(NamedTuple):
    name: str
    about: str
    """The object, such as ``pod/web``."""
    manifests: tuple[str, ...]
    act: Act | None
    """Done at last, with the situation's namespace."""


def recorded_situation(name: str, about: str, *manifests: str, act: Act | None = None) -> RecordedSituation:
    return RecordedSituation(name, about, manifests, act)


def delete_action(reference: str, **options: str) -> Act:
    return lambda cluster, namespace: cluster.delete(reference, namespace=namespace, **options)  # type: ignore[arg-type]


def taint_action(key: str, effect: str) -> Act:
    async def act(cluster: Cluster, namespace: str) -> None:
        for node in await cluster.list("nodes"):
            spec = {"taints": [{"key": key, "effect": effect}]}
            await cluster.apply(
                {"apiVersion": "v1", "kind": "Node", "metadata": {"name": node.metadata.name}, "spec": spec}
            )

    return act


def object_(kind: str, name: str, more: str = "", version: str = "v1") -> str:
    return f"{{apiVersion: {version}, kind: {kind}, metadata: {{name: {name}}}{more and ', ' + more}}}\n"


def join_manifests(*manifests: str) -> str:
    return "\n---\n".join(manifests)


def probe(kind: str, failures: int = 3) -> str:
    return f"{kind}: {{httpGet: {{path: /up, port: 80}}, periodSeconds: 1, failureThreshold: {failures}}}"


def volume(name: str, size: str, mode: str = "ReadWriteOnce") -> str:
    spec = f"capacity: {{storage: {size}}}, accessModes: [{mode}], storageClassName: of-{name}, hostPath: {{path: /d}}"
    return object_("PersistentVolume", name, f"spec: {{{spec}}}")


def storage_class(name: str, more: str = "") -> str:
    return object_("StorageClass", name, f"provisioner: ebs.csi.aws.com{more and ', ' + more}", "storage.k8s.io/v1")


def autoscaler_manifest(more: str = "") -> str:
    target = "{apiVersion: apps/v1, kind: Deployment, name: web}"
    spec = f"spec: {{maxReplicas: 3, scaleTargetRef: {target}{more and ', ' + more}}}"
    return object_("HorizontalPodAutoscaler", "web", spec, "autoscaling/v2")


def definition(plural: str) -> str:
    schema = "{openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}"
    versions = f"[{{name: v1, served: true, storage: true, schema: {schema}}}]"
    names = f"{{plural: {plural}, kind: Widget}}"
    spec = f"spec: {{group: example.com, scope: Namespaced, names: {names}, versions: {versions}}}"
    return object_("CustomResourceDefinition", f"{plural}.example.com", spec, "apiextensions.k8s.io/v1")


MOUNT = "volumeMounts: [{name: v, mountPath: /v}]"
USES_CLAIM = pod(container=MOUNT, spec="volumes: [{name: v, persistentVolumeClaim: {claimName: data}}]")
SETTINGS = object_("ConfigMap", "settings", "data: {size: large}")
MINUTELY_CRONJOB = CRONJOB.replace("  suspend: true\n", "").replace("0 3 * * *", "* * * * *")
WEB_INGRESS = INGRESS.replace("wbe", "web")
HOLD_FINALIZER = "finalizers: [example.com/hold]"
MISSING_OWNER = (
    "ownerReferences: [{apiVersion: v1, kind: ConfigMap, name: parent, uid: 0e5d3b9c-0000-4000-8000-000000000000}]"
)
ZONE_SELECTOR = "{nodeSelectorTerms: [{matchExpressions: [{key: zone, operator: In, values: [a, b]}]}]}"
CACHE_AFFINITY_TERMS = "[{topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: cache}}}]"
AVERAGE_OF_FIVE = "{type: AverageValue, averageValue: 5}"
LATE_BINDING = "volumeBindingMode: WaitForFirstConsumer"
SPREAD = "{maxSkew: 1, topologyKey: zone, whenUnsatisfiable: DoNotSchedule, labelSelector: {matchLabels: {app: web}}}"
REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
WIDGET = object_(
    "Widget", "w", "status: {conditions: [{type: Ready, status: 'False', message: wrong password}]}", "example.com/v1"
)
