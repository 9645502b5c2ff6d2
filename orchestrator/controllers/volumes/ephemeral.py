"""Generic ephemeral volumes: a pod owns a PersistentVolumeClaim for each of its volumes of the type ``ephemeral``.

The claim is named after the pod and the volume. The garbage collector deletes it with the pod.
"""

from __future__ import annotations

from collections.abc import Iterable

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import PERSISTENTVOLUMECLAIMS, PODS
from orchestrator.client.protocol import Want
from orchestrator.client.requests import create
from orchestrator.client.subscription import KeysUnless
from orchestrator.client.view import View
from orchestrator.controllers.machinery.controller import Controller
from orchestrator.controllers.machinery.keys import Watched
from orchestrator.controllers.machinery.outcome import DONE, Outcome, refusals, retry
from orchestrator.controllers.machinery.ownership import controller_reference
from orchestrator.controllers.volumes.matching import CONSUMED, consumed


def claim_for(pod: View, volume: Object) -> Object:
    template = volume["ephemeral"]["volumeClaimTemplate"]
    given = template.get("metadata") or {}
    metadata = {
        "name": f"{pod.name}-{volume['name']}",
        "namespace": pod.namespace,
        "ownerReferences": [controller_reference(pod)],
        **{field: given[field] for field in ("labels", "annotations") if given.get(field)},
    }
    return {"apiVersion": "v1", "kind": PERSISTENTVOLUMECLAIMS.kind, "metadata": metadata, "spec": template["spec"]}


class EphemeralVolumes(Controller, kind=PODS):
    """Creates missing claims. One of the same name that belongs to something else is reported and left alone."""

    def watches(self) -> list[Watched]:
        return [
            Watched(PODS, KeysUnless(lambda: self.cache(PODS).empty(CONSUMED), _pod_keys), {CONSUMED: consumed}),
            Watched(PERSISTENTVOLUMECLAIMS, self._claim_keys),
        ]

    def _claim_keys(self, old: View | None, new: View | None) -> Iterable[str]:
        """The pods of a claim that is gone."""
        if old is None or (new is not None and new.uid == old.uid):
            return ()
        return [view.key for view in self.cache(PODS).by_index(CONSUMED, old.key)]

    async def reconcile(self, key: str) -> Outcome:
        pod = self.cache(PODS).get_key(key)
        if pod is None or pod.deleting:
            return DONE
        for volume in pod.spec.get("volumes") or ():
            if "ephemeral" in volume and (problem := await self._provide(key, pod, volume)):
                self.event(PODS, pod, "FailedBinding", f"ephemeral volume {volume['name']}: {problem}", warning=True)
                return retry(problem)
        return DONE

    async def _provide(self, key: str, pod: View, volume: Object) -> str:
        """Creates the claim of an ephemeral volume if it is missing. Returns an error message, or "" on success."""
        wanted = claim_for(pod, volume)
        name = wanted["metadata"]["name"]
        held = self.cache(PERSISTENTVOLUMECLAIMS).get(pod.namespace, name)
        if held is not None:
            own = held.owner is not None and held.owner.uid == pod.uid
            return "" if own else f"PVC {held.key} was not created for pod {pod.key} (pod is not owner)"
        request = create(PERSISTENTVOLUMECLAIMS, wanted, want=Want.REVISION)
        refused = refusals(await self.write(key, PERSISTENTVOLUMECLAIMS, [request]))
        return f"create PVC {name}: {refused[0][2]}" if refused else ""


def _pod_keys(old: View | None, new: View | None) -> Iterable[str]:
    """The key of a new pod that uses claims. Updates are ignored, because the volumes of a pod never change."""
    is_new = new is not None and (old is None or old.uid != new.uid)
    return (new.key,) if new is not None and is_new and consumed(new) else ()
