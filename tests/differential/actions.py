"""What users do in a step. An action names a pod by its position in an order that does not depend on random names."""

from collections.abc import Awaitable
from typing import TYPE_CHECKING

from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.kinds import CONFIGMAPS, NODES, PODS
from orchestrator.client.protocol import PatchType
from tests.differential.kubelets import Kubelets, count_restarts, has_ended, is_ready
from tests.differential.scenario import KINDS, SCENARIO_LABEL, Object
from tests.differential.state import RETRY_LABEL, Normalizer

if TYPE_CHECKING:
    from tests.differential.play import ControlPlane

SERVER_TIMEOUT_CODES = (500, 504)
MISSING_OWNER = {"apiVersion": "v1", "kind": "ConfigMap", "name": "gone", "uid": "00000000-0000-0000-0000-000000000000"}


class User:
    def __init__(self, plane: ControlPlane, kubelets: Kubelets, normalizer: Normalizer) -> None:
        self.plane = plane
        self.client = plane.client
        self.namespace = plane.namespace
        self.kubelets = kubelets
        self.normalizer = normalizer
        self.responses: list[str] = []

    async def perform_actions(self, actions: list[Object]) -> list[str]:
        """Returns the outcome of each request: ``OK`` or the reason of the refusal."""
        self.responses = []
        for action in actions:
            arguments = {name: value for name, value in action.items() if name != "do"}
            await getattr(self, action["do"])(**arguments)
        return self.responses

    async def send(self, request: Awaitable[object]) -> None:
        try:
            await request
        except StatusError as error:
            if error.code in SERVER_TIMEOUT_CODES:
                raise
            self.responses.append(f"{error.code} {error.reason}")
        else:
            self.responses.append("OK")

    def get_scope(self, kind: str) -> str:
        return self.namespace if KINDS[kind].namespaced else ""

    async def list_in_order(self, kind: str) -> list[Object]:
        """The objects of a kind that are not being deleted."""

        def build_sort_key(obj: Object) -> tuple[object, ...]:
            name = self.normalizer.normalize_name(obj)
            if kind != "Pod":
                return (name,)
            metadata = obj["metadata"]
            marks = (metadata["labels"]["app"], sorted(metadata.get("annotations", {}).items()))
            return (
                name,
                obj["spec"].get("nodeName", ""),
                obj["status"]["phase"],
                is_ready(obj),
                count_restarts(obj),
                marks,
            )

        objects = await self.plane.list_objects(KINDS[kind])
        return sorted((obj for obj in objects if "deletionTimestamp" not in obj["metadata"]), key=build_sort_key)

    async def list_started_pods(self) -> list[Object]:
        return [pod for pod in await self.list_in_order("Pod") if pod["status"]["phase"] == "Running"]

    async def create(self, manifest: Object) -> None:
        kind = KINDS[manifest["kind"]]
        metadata = manifest["metadata"]
        if not kind.namespaced:
            metadata = {**metadata, "labels": {**metadata.get("labels", {}), SCENARIO_LABEL: self.namespace}}
        manifest = {**manifest, "apiVersion": kind.api_version, "metadata": metadata}
        await self.send(self.client.create(kind, manifest, self.get_scope(kind.kind)))

    async def patch(self, kind: str, name: str, document: Object, subresource: str = "") -> None:
        await self.send(self.client.patch(KINDS[kind], name, self.get_scope(kind), document, subresource=subresource))

    async def patch_if_available(self, kind: str, name: str, document: Object) -> None:
        for workload in await self.list_in_order(kind):
            if (
                workload["status"]["replicas"]
                == workload["status"]["availableReplicas"]
                == workload["spec"]["replicas"]
            ):
                await self.patch(kind, name, document)

    async def delete(self, kind: str, name: str, propagation: str = "Background") -> None:
        await self.send(self.client.delete(KINDS[kind], name, self.get_scope(kind), propagation=propagation))

    async def delete_dependent(self, kind: str, position: int, propagation: str = "Background") -> None:
        for obj in pick(await self.list_in_order(kind), position):
            await self.delete(kind, obj["metadata"]["name"], propagation)

    async def request_reconcile(self, kind: str) -> None:
        """Change a label once the control plane is idle, so that the controller of this kind reads all inputs again."""
        await self.plane.settle()
        for obj in await self.list_in_order(kind):
            labels = {RETRY_LABEL: f"at-{obj['metadata']['resourceVersion']}"}
            await self.patch(kind, obj["metadata"]["name"], {"metadata": {"labels": labels}})

    async def create_dependent(
        self, name: str, owners: list[str], workload_kind: str, blocks: bool, finalizers: list[str]
    ) -> None:
        references = [MISSING_OWNER] if "missing" in owners else []
        for role, kind in (("workload", KINDS[workload_kind]), ("node", NODES)):
            for owner in pick(await self.list_in_order(kind.kind), 0) if role in owners else []:
                identity = {field: owner["metadata"][field] for field in ("name", "uid")}
                references.append(identity | {"apiVersion": kind.api_version, "kind": kind.kind})
        references = [reference | {"blockOwnerDeletion": blocks} for reference in references]
        metadata = {"name": name, "ownerReferences": references, "finalizers": finalizers}
        await self.create({"kind": CONFIGMAPS.kind, "metadata": metadata})

    async def patch_pod(self, position: int, metadata: Object) -> None:
        for pod in pick(await self.list_started_pods(), position):
            await self.patch("Pod", pod["metadata"]["name"], {"metadata": metadata})

    async def hold_pod(self, position: int, finalizer: str) -> None:
        for pod in pick(await self.list_started_pods(), position):
            await self.merge_pod_metadata(pod, {"finalizers": [finalizer]})
            await self.delete("Pod", pod["metadata"]["name"])

    async def remove_finalizer(self, finalizer: str) -> None:
        for pod in await self.plane.list_objects(PODS):
            if finalizer in pod["metadata"].get("finalizers", []):
                await self.merge_pod_metadata(pod, {"$deleteFromPrimitiveList/finalizers": [finalizer]})

    async def merge_pod_metadata(self, pod: Object, metadata: Object) -> None:
        name, document = pod["metadata"]["name"], {"metadata": metadata}
        await self.send(self.client.patch(PODS, name, self.namespace, document, patch_type=PatchType.STRATEGIC))

    async def evict(self, pod: Object) -> None:
        name = pod["metadata"]["name"]
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}}
        await self.send(self.client.create_sub(PODS, name, self.namespace, "eviction", eviction))

    async def evict_pod(self, position: int) -> None:
        for pod in pick(await self.list_in_order("Pod"), position):
            await self.evict(pod)

    async def drain_node(self, node: str) -> None:
        """Evict the pods of a cordoned node, except daemons. The controllers finish reacting before each eviction."""
        for pod in await self.list_in_order("Pod"):
            owner_kinds = [owner["kind"] for owner in pod["metadata"].get("ownerReferences", [])]
            if pod["spec"].get("nodeName") == node and "DaemonSet" not in owner_kinds and not has_ended(pod):
                await self.plane.settle()
                await self.evict(pod)

    async def set_taint(self, node: str, key: str, effect: str) -> None:
        """Replace the taint with this key. An empty ``effect`` removes the taint."""
        for obj in await self.plane.list_objects(NODES):
            if obj["metadata"]["name"] == node:
                taints = [taint for taint in obj["spec"].get("taints", []) if taint["key"] != key]
                taints += [{"key": key, "effect": effect}] if effect else []
                await self.patch("Node", node, {"spec": {"taints": taints}})

    async def end_pod(self, position: int, exit_code: int) -> None:
        for pod in pick(await self.list_started_pods(), position):
            await self.kubelets.end_pod(pod, exit_code)

    async def make_pod_unready(self, position: int) -> None:
        for pod in pick(await self.list_started_pods(), position):
            status = self.kubelets.build_running_status(pod, ready=False, restarts=count_restarts(pod))
            await self.kubelets.report_status(pod, status)

    async def restart_container(self, position: int) -> None:
        for pod in pick(await self.list_started_pods(), position):
            status = self.kubelets.build_running_status(pod, ready=is_ready(pod), restarts=count_restarts(pod) + 1)
            await self.kubelets.report_status(pod, {"containerStatuses": status["containerStatuses"]})

    async def age_pods(self) -> None:
        """Report that the ready pods have been ready for longer than ``minReadySeconds``."""
        for pod in filter(is_ready, await self.list_started_pods()):
            status = self.kubelets.build_running_status(pod, ready=True, restarts=count_restarts(pod), age_factor=1024)
            await self.kubelets.report_status(pod, status)


def pick(objects: list[Object], position: int) -> list[Object]:
    """The object at a position that wraps around, as a list that is empty if there are no objects."""
    return [objects[position % len(objects)]] if objects else []
