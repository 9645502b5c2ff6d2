"""Generic ephemeral volumes: a pod owns a PersistentVolumeClaim for each of its volumes of the type ``ephemeral``.

The claim is named after the pod and the volume. The garbage collector deletes it with the pod.
"""

from collections.abc import Iterable

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import PERSISTENTVOLUMECLAIMS, PODS
from orchestrator.client.protocol import ResponseDetail
from orchestrator.client.requests import create
from orchestrator.client.subscription import IdleFilteredKeys
from orchestrator.client.view import View
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.framework.keys import WatchedKind
from orchestrator.controllers.framework.outcome import DONE, Outcome, list_failed_writes, retry
from orchestrator.controllers.framework.ownership import build_controller_reference
from orchestrator.controllers.volumes.matching import BY_CLAIM, list_pod_claim_keys


def build_ephemeral_claim(pod: View, volume: Object) -> Object:
    template = volume["ephemeral"]["volumeClaimTemplate"]
    template_metadata = template.get("metadata") or {}
    metadata = {
        "name": f"{pod.name}-{volume['name']}",
        "namespace": pod.namespace,
        "ownerReferences": [build_controller_reference(pod)],
        **{field: template_metadata[field] for field in ("labels", "annotations") if template_metadata.get(field)},
    }
    return {"apiVersion": "v1", "kind": PERSISTENTVOLUMECLAIMS.kind, "metadata": metadata, "spec": template["spec"]}


class EphemeralVolumeController(Controller, kind=PODS):
    """Creates missing claims. One of the same name that belongs to something else is reported and left alone."""

    def watches(self) -> list[WatchedKind]:
        return [
            WatchedKind(
                PODS,
                IdleFilteredKeys(lambda: self.cache(PODS).empty(BY_CLAIM), _keys_for_pod),
                {BY_CLAIM: list_pod_claim_keys},
            ),
            WatchedKind(PERSISTENTVOLUMECLAIMS, self._keys_for_claim),
        ]

    def _keys_for_claim(self, old: View | None, new: View | None) -> Iterable[str]:
        """The pods of a claim that is gone."""
        if old is None or (new is not None and new.uid == old.uid):
            return ()
        return [view.key for view in self.cache(PODS).by_index(BY_CLAIM, old.key)]

    async def reconcile(self, key: str) -> Outcome:
        pod = self.cache(PODS).get_key(key)
        if pod is None or pod.deleting:
            return DONE
        for volume in pod.spec.get("volumes") or ():
            if "ephemeral" in volume and (error := await self._ensure_claim(key, pod, volume)):
                self.event(PODS, pod, "FailedBinding", f"ephemeral volume {volume['name']}: {error}", warning=True)
                return retry(error)
        return DONE

    async def _ensure_claim(self, key: str, pod: View, volume: Object) -> str:
        """Creates the claim of an ephemeral volume if it is missing. Returns an error message, or "" on success."""
        desired = build_ephemeral_claim(pod, volume)
        name = desired["metadata"]["name"]
        existing = self.cache(PERSISTENTVOLUMECLAIMS).get(pod.namespace, name)
        if existing is not None:
            is_owned = existing.owner is not None and existing.owner.uid == pod.uid
            return "" if is_owned else f"PVC {existing.key} was not created for pod {pod.key} (pod is not owner)"
        request = create(PERSISTENTVOLUMECLAIMS, desired, want=ResponseDetail.REVISION)
        failures = list_failed_writes(await self.write(key, PERSISTENTVOLUMECLAIMS, [request]))
        return f"create PVC {name}: {failures[0][2]}" if failures else ""


def _keys_for_pod(old: View | None, new: View | None) -> Iterable[str]:
    """The key of a new pod that uses claims. Updates are ignored, because the volumes of a pod never change."""
    is_new = new is not None and (old is None or old.uid != new.uid)
    return (new.key,) if new is not None and is_new and list_pod_claim_keys(new) else ()
