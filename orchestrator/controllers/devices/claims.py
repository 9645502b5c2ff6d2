"""ResourceClaims: a pod has one for each of its templates, and a claim is reserved only for pods that may still run.

A claim that the scheduler has allocated is deallocated when its last pod ends. One that was made for a pod is deleted
when the pod has finished, and by the garbage collector when the pod is deleted.
"""

from collections.abc import Iterable
from typing import ClassVar

from orchestrator.api.groups.devices.allocation import (
    FINALIZER,
    MAX_CONSUMERS,
    POD_CLAIM,
    build_consumer_reference,
    build_pod_owner_reference,
)
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.kinds import PODS, RESOURCECLAIMS, RESOURCECLAIMTEMPLATES, Kind
from orchestrator.client.protocol import ResponseDetail
from orchestrator.client.requests import create, delete, get, patch, update_status
from orchestrator.client.subscription import IdleFilteredKeys
from orchestrator.client.view import PartDecoder, View
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.framework.keys import WatchedKind
from orchestrator.controllers.framework.outcome import DONE, Outcome, list_failed_writes, retry
from orchestrator.controllers.framework.pods import get_pod_info
from orchestrator.controllers.framework.reconciler import get_committed_revision

POD, CLAIM, TEMPLATE = "pod", "claim", "template"
"""The prefixes of queue keys. A key has the form ``<prefix> <namespace>/<name>``."""
BY_CLAIM_REFERENCE = "resourceClaims"
"""Index of pods: the keys of their claims and templates. It is built when a claim or template is first reconciled."""
MAX_PREFIX = 57
"""The longest prefix of a generated claim name. It leaves room for the random suffix within 63 characters."""


def list_claim_references(view: View) -> list[str]:
    """The keys of the claims and templates that a pod names."""
    if b"esourceClaim" not in view.encoded.rest and b"esourceClaim" not in view.encoded.status:
        return []
    status = view.status
    holders = [
        *(view.spec.get("resourceClaims") or ()),
        *(status.get("resourceClaimStatuses") or ()),
        status.get("extendedResourceClaimStatus") or {},
    ]
    fields = ((CLAIM, "resourceClaimName"), (TEMPLATE, "resourceClaimTemplateName"))
    keys = (
        f"{prefix} {view.namespace}/{holder[field]}"
        for holder in holders
        for prefix, field in fields
        if holder.get(field)
    )
    return list(dict.fromkeys(keys))


def is_pod_done(view: View) -> bool:
    """Whether a pod will never run again."""
    return get_pod_info(view).finished or (view.deleting and not get_pod_info(view).node)


def build_claim_from_template(view: View, entry: str, template: View) -> Object:
    """The claim for an entry of a pod's ``spec.resourceClaims``."""
    prefix = f"{view.name}-{entry}-"
    if len(prefix) > MAX_PREFIX:
        first, second = (name[: len(name) * MAX_PREFIX // len(prefix)] for name in (view.name, entry))
        prefix = f"{first.rstrip('.')}-{second}"
    template_metadata = template.spec.get("metadata") or {}
    metadata = {
        "generateName": prefix,
        "namespace": view.namespace,
        "labels": template_metadata.get("labels") or {},
        "annotations": {**(template_metadata.get("annotations") or {}), POD_CLAIM: entry},
        "ownerReferences": [build_pod_owner_reference(view.name, view.uid)],
    }
    spec = template.spec.get("spec") or {}
    return {"apiVersion": "resource.k8s.io/v1", "kind": RESOURCECLAIMS.kind, "metadata": metadata, "spec": spec}


class ClaimCreationError(Exception):
    """A claim could not be made from its template. The message says why."""


class ResourceClaimController(Controller, kind=RESOURCECLAIMS):
    workers: ClassVar[int] = 64

    def watches(self) -> list[WatchedKind]:
        return [
            WatchedKind(RESOURCECLAIMS, _keys_for_claim),
            WatchedKind(RESOURCECLAIMTEMPLATES, _keys_for_template),
            WatchedKind(PODS, IdleFilteredKeys(self._has_no_claims, self._keys_for_pod)),
        ]

    def _has_no_claims(self) -> bool:
        return not len(self.cache(RESOURCECLAIMS)) and not len(self.cache(RESOURCECLAIMTEMPLATES))

    def _keys_for_pod(self, old: View | None, new: View | None) -> Iterable[str]:
        keys: list[str] = []
        if old is not None and (new is None or new.uid != old.uid):
            keys += self._list_pod_claim_keys(old)
        if new is not None and is_pod_done(new):
            keys += self._list_pod_claim_keys(new)
        elif (
            new is not None
            and list_claim_references(new)
            and (old is None or old.uid != new.uid or get_pod_info(old).node != get_pod_info(new).node)
        ):
            keys.append(f"{POD} {new.key}")
        return keys

    def _list_pod_claim_keys(self, view: View) -> list[str]:
        owned = [f"{CLAIM} {claim.key}" for claim in self.cache(RESOURCECLAIMS).by_owner(view.uid)]
        return [*owned, *(key for key in list_claim_references(view) if key.startswith(CLAIM))]

    async def reconcile(self, key: str) -> Outcome:
        prefix, _, object_key = key.partition(" ")
        if prefix == POD:
            view = self.cache(PODS).get_key(object_key)
            return (
                DONE if view is None or view.deleting or is_pod_done(view) else await self._ensure_pod_claims(key, view)
            )
        pods = await self.informers.cache(PODS, {BY_CLAIM_REFERENCE: list_claim_references})
        claim = self.cache(RESOURCECLAIMS).get_key(object_key) if prefix == CLAIM else None
        reserved = (
            {consumer["uid"] for consumer in claim.status.get("reservedFor") or ()} if claim is not None else set()
        )
        for view in pods.by_index(BY_CLAIM_REFERENCE, key):
            if view.uid not in reserved:
                self.queue.add(f"{POD} {view.key}", ())
        return DONE if claim is None else await self._release_claim(key, claim)

    async def _fetch_live_object(self, kind: Kind, name: str, namespace: str) -> View | None:
        """The object as the server has it, for when the cache may be behind."""
        try:
            encoded = (await self.client.request(get(kind, name, namespace))).object
        except StatusError as error:
            if error.code != 404:
                raise
            return None
        return None if encoded is None else View(encoded, PartDecoder())

    # Creating and reserving the claims of a pod

    async def _ensure_pod_claims(self, key: str, view: View) -> Outcome:
        current_names = {
            claim_status["name"]: claim_status.get("resourceClaimName")
            for claim_status in view.status.get("resourceClaimStatuses") or ()
        }
        claim_names = dict(current_names)
        for entry in view.spec.get("resourceClaims") or ():
            name, template = entry["name"], entry.get("resourceClaimTemplateName")
            if not template or (name in current_names and await self._owns_existing_claim(view, current_names[name])):
                continue
            try:
                claim_names[name] = await self._create_claim(key, view, name, template)
            except ClaimCreationError as error:
                self.event(PODS, view, "FailedResourceClaimCreation", f"PodResourceClaim {name}: {error}", warning=True)
                return retry(str(error))
        if claim_names == current_names:
            return await self._reserve_claims(key, view) if get_pod_info(view).node else DONE
        statuses = [
            {"name": name, **({"resourceClaimName": claim_names[name]} if claim_names[name] else {})}
            for name in sorted(claim_names)
        ]
        change = {"metadata": {"uid": view.uid}, "status": {"resourceClaimStatuses": statuses}}
        return await self._write_or_retry(
            key,
            PODS,
            patch(PODS, view.name, view.namespace, change, subresource="status", want=ResponseDetail.REVISION),
        )

    async def _owns_existing_claim(self, view: View, name: str | None) -> bool:
        """Whether the claim in a pod's status exists and is its own. An entry without a name needs no claim.

        A pod keeps an orphaned claim that is reserved for the pod, because a new claim would never be allocated.
        """
        if name is None:
            return True
        claim = self.cache(RESOURCECLAIMS).get(view.namespace, name)
        claim = claim or await self._fetch_live_object(RESOURCECLAIMS, name, view.namespace)
        if claim is None:
            return False
        is_reserved = any(consumer["uid"] == view.uid for consumer in claim.status.get("reservedFor") or ())
        return is_reserved or (claim.owner is not None and claim.owner.uid == view.uid)

    async def _create_claim(self, key: str, view: View, entry: str, template_name: str) -> str:
        """Creates the pod's claim from a template, unless an earlier attempt did. Returns the claim's name."""
        for claim in self.cache(RESOURCECLAIMS).by_owner(view.uid):
            if claim.annotations.get(POD_CLAIM) == entry:
                return claim.name
        template = self.cache(RESOURCECLAIMTEMPLATES).get(view.namespace, template_name)
        if template is None:
            missing = f'resourceclaimtemplate.resource.k8s.io "{template_name}" not found'
            raise ClaimCreationError(f'resource claim template "{template_name}": {missing}')
        (response,) = await self.write(
            key, RESOURCECLAIMS, [create(RESOURCECLAIMS, build_claim_from_template(view, entry, template))]
        )
        if failures := list_failed_writes([response]):
            raise ClaimCreationError(f"create ResourceClaim: {failures[0][2]}")
        assert response.object is not None
        return View(response.object, PartDecoder()).name

    async def _reserve_claims(self, key: str, view: View) -> Outcome:
        """Reserves allocated claims for a pod that got its node without the scheduler."""
        for claim_key in list_claim_references(view):
            claim = self.cache(RESOURCECLAIMS).get_key(claim_key.removeprefix(f"{CLAIM} "))
            if claim is None or claim.deleting or claim.status.get("allocation") is None:
                continue
            consumers = claim.status.get("reservedFor") or []
            if len(consumers) < MAX_CONSUMERS and all(consumer["uid"] != view.uid for consumer in consumers):
                status = {**claim.status, "reservedFor": [*consumers, build_consumer_reference(view.name, view.uid)]}
                outcome = await self._write_or_retry(key, RESOURCECLAIMS, update_status(RESOURCECLAIMS, claim, status))
                if outcome.retry:
                    return outcome
        return DONE

    # Releasing claims that pods no longer use

    async def _release_claim(self, key: str, claim: View) -> Outcome:
        consumers = claim.status.get("reservedFor") or []
        remaining = [consumer for consumer in consumers if await self._may_consumer_run(claim.namespace, consumer)]
        if not remaining and FINALIZER in claim.meta.finalizers and (consumers or claim.deleting):
            return await self._deallocate_claim(key, claim)
        if len(remaining) < len(consumers):
            status = {**claim.status, "reservedFor": remaining}
            return await self._write_or_retry(key, RESOURCECLAIMS, update_status(RESOURCECLAIMS, claim, status))
        owner = claim.owner
        if remaining or claim.deleting or owner is None or (owner.apiVersion, owner.kind) != ("v1", PODS.kind):
            return DONE
        view = self.cache(PODS).get(claim.namespace, owner.name)
        if view is None or view.uid != owner.uid or not is_pod_done(view):
            return DONE
        return await self._write_or_retry(
            key, RESOURCECLAIMS, delete(RESOURCECLAIMS, claim.name, claim.namespace, uid=claim.uid)
        )

    async def _may_consumer_run(self, namespace: str, consumer: Object) -> bool:
        """Whether a consumer of a claim may still run. True for anything but a pod: its own controller releases the
        claim."""
        if consumer.get("apiGroup") or consumer["resource"] != PODS.resource:
            return True
        view = self.cache(PODS).get(namespace, consumer["name"])
        if view is None or view.uid != consumer["uid"]:
            view = await self._fetch_live_object(PODS, consumer["name"], namespace)
        return view is not None and view.uid == consumer["uid"] and not is_pod_done(view)

    async def _deallocate_claim(self, key: str, claim: View) -> Outcome:
        """Clears the claim's allocation, then removes its finalizer unless the scheduler has allocated it again
        meanwhile."""
        revision = claim.revision
        if claim.status.get("allocation") is not None:
            responses = await self.write(key, RESOURCECLAIMS, [update_status(RESOURCECLAIMS, claim, {})])
            if failures := list_failed_writes(responses):
                return retry(failures[0][2])
            revision = get_committed_revision(responses[0])
        other_finalizers = [finalizer for finalizer in claim.meta.finalizers if finalizer != FINALIZER]
        change = {"metadata": {"resourceVersion": str(revision), "finalizers": other_finalizers or None}}
        return await self._write_or_retry(
            key, RESOURCECLAIMS, patch(RESOURCECLAIMS, claim.name, claim.namespace, change)
        )


def _keys_for_claim(old: View | None, new: View | None) -> Iterable[str]:
    view = new or old
    return (f"{CLAIM} {view.key}",) if view is not None else ()


def _keys_for_template(old: View | None, new: View | None) -> Iterable[str]:
    return (f"{TEMPLATE} {new.key}",) if new is not None else ()
