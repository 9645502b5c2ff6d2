"""ResourceClaims: a pod has one for each of its templates, and a claim is reserved only for pods that may still run.

A claim that the scheduler has allocated is deallocated when its last pod ends. One that was made for a pod is deleted
when the pod has finished, and by the garbage collector when the pod is deleted.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import ClassVar

from orchestrator.api.devices.allocation import FINALIZER, MAX_CONSUMERS, POD_CLAIM, pod_consumer, pod_owner
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.kinds import PODS, RESOURCECLAIMS, RESOURCECLAIMTEMPLATES, Kind
from orchestrator.client.protocol import Request, Want
from orchestrator.client.requests import create, delete, get, patch, update_status
from orchestrator.client.subscription import KeysUnless
from orchestrator.client.view import Parts, View
from orchestrator.controllers.machinery.controller import Controller
from orchestrator.controllers.machinery.keys import Watched
from orchestrator.controllers.machinery.outcome import DONE, Outcome, refusals, retry
from orchestrator.controllers.machinery.pods import pod
from orchestrator.controllers.machinery.reconciler import revision_of

POD, CLAIM, TEMPLATE = "pod", "claim", "template"
"""The prefixes of queue keys. A key has the form ``<prefix> <namespace>/<name>``."""
NAMED = "resourceClaims"
"""Index of pods: the keys of their claims and templates. It is built when a claim or template is first reconciled."""
MAX_PREFIX = 57
"""The longest prefix of a generated claim name. It leaves room for the random suffix within 63 characters."""


def named(view: View) -> list[str]:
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
    keys = (f"{what} {view.namespace}/{each[field]}" for each in holders for what, field in fields if each.get(field))
    return list(dict.fromkeys(keys))


def is_done(view: View) -> bool:
    """Whether a pod will never run again."""
    return pod(view).finished or (view.deleting and not pod(view).node)


def generated_claim(view: View, entry: str, template: View) -> Object:
    """The claim for an entry of a pod's ``spec.resourceClaims``."""
    prefix = f"{view.name}-{entry}-"
    if len(prefix) > MAX_PREFIX:
        first, second = (name[: len(name) * MAX_PREFIX // len(prefix)] for name in (view.name, entry))
        prefix = f"{first.rstrip('.')}-{second}"
    given = template.spec.get("metadata") or {}
    metadata = {
        "generateName": prefix,
        "namespace": view.namespace,
        "labels": given.get("labels") or {},
        "annotations": {**(given.get("annotations") or {}), POD_CLAIM: entry},
        "ownerReferences": [pod_owner(view.name, view.uid)],
    }
    spec = template.spec.get("spec") or {}
    return {"apiVersion": "resource.k8s.io/v1", "kind": RESOURCECLAIMS.kind, "metadata": metadata, "spec": spec}


class NotCreated(Exception):
    """A claim could not be made from its template. The message says why."""


class ResourceClaims(Controller, kind=RESOURCECLAIMS):
    workers: ClassVar[int] = 64

    def watches(self) -> list[Watched]:
        return [
            Watched(RESOURCECLAIMS, _claim_keys),
            Watched(RESOURCECLAIMTEMPLATES, _template_keys),
            Watched(PODS, KeysUnless(self._unused, self._pod_keys)),
        ]

    def _unused(self) -> bool:
        return not len(self.cache(RESOURCECLAIMS)) and not len(self.cache(RESOURCECLAIMTEMPLATES))

    def _pod_keys(self, old: View | None, new: View | None) -> Iterable[str]:
        keys: list[str] = []
        if old is not None and (new is None or new.uid != old.uid):
            keys += self._claims_of(old)
        if new is not None and is_done(new):
            keys += self._claims_of(new)
        elif new is not None and named(new) and (old is None or old.uid != new.uid or pod(old).node != pod(new).node):
            keys.append(f"{POD} {new.key}")
        return keys

    def _claims_of(self, view: View) -> list[str]:
        owned = [f"{CLAIM} {claim.key}" for claim in self.cache(RESOURCECLAIMS).by_owner(view.uid)]
        return [*owned, *(key for key in named(view) if key.startswith(CLAIM))]

    async def reconcile(self, key: str) -> Outcome:
        what, _, place = key.partition(" ")
        if what == POD:
            view = self.cache(PODS).get_key(place)
            return DONE if view is None or view.deleting or is_done(view) else await self._provide(key, view)
        pods = await self.informers.cache(PODS, {NAMED: named})
        claim = self.cache(RESOURCECLAIMS).get_key(place) if what == CLAIM else None
        reserved = {each["uid"] for each in claim.status.get("reservedFor") or ()} if claim is not None else set()
        for view in pods.by_index(NAMED, key):
            if view.uid not in reserved:
                self.queue.add(f"{POD} {view.key}", ())
        return DONE if claim is None else await self._release(key, claim)

    async def _send(self, key: str, kind: Kind, request: Request) -> Outcome:
        refused = refusals(await self.write(key, kind, [request]))
        return retry(refused[0][2]) if refused and refused[0][1] != "NotFound" else DONE

    async def _live(self, kind: Kind, name: str, namespace: str) -> View | None:
        """The object as the server has it, for when the cache may be behind."""
        try:
            found = (await self.client.request(get(kind, name, namespace))).object
        except StatusError as error:
            if error.code != 404:
                raise
            return None
        return None if found is None else View(found, Parts())

    # Creating and reserving the claims of a pod

    async def _provide(self, key: str, view: View) -> Outcome:
        held = {each["name"]: each.get("resourceClaimName") for each in view.status.get("resourceClaimStatuses") or ()}
        made = dict(held)
        for entry in view.spec.get("resourceClaims") or ():
            name, template = entry["name"], entry.get("resourceClaimTemplateName")
            if not template or (name in held and await self._is_provided(view, held[name])):
                continue
            try:
                made[name] = await self._generate(key, view, name, template)
            except NotCreated as error:
                self.event(PODS, view, "FailedResourceClaimCreation", f"PodResourceClaim {name}: {error}", warning=True)
                return retry(str(error))
        if made == held:
            return await self._reserve(key, view) if pod(view).node else DONE
        statuses = [
            {"name": name, **({"resourceClaimName": made[name]} if made[name] else {})} for name in sorted(made)
        ]
        change = {"metadata": {"uid": view.uid}, "status": {"resourceClaimStatuses": statuses}}
        return await self._send(
            key, PODS, patch(PODS, view.name, view.namespace, change, subresource="status", want=Want.REVISION)
        )

    async def _is_provided(self, view: View, name: str | None) -> bool:
        """Whether the claim in a pod's status exists and is its own. An entry without a name needs no claim."""
        if name is None:
            return True
        claim = self.cache(RESOURCECLAIMS).get(view.namespace, name)
        claim = claim or await self._live(RESOURCECLAIMS, name, view.namespace)
        return claim is not None and claim.owner is not None and claim.owner.uid == view.uid

    async def _generate(self, key: str, view: View, entry: str, template_name: str) -> str:
        """Creates the pod's claim from a template, unless an earlier attempt did. Returns the claim's name."""
        for claim in self.cache(RESOURCECLAIMS).by_owner(view.uid):
            if claim.annotations.get(POD_CLAIM) == entry:
                return claim.name
        template = self.cache(RESOURCECLAIMTEMPLATES).get(view.namespace, template_name)
        if template is None:
            missing = f'resourceclaimtemplate.resource.k8s.io "{template_name}" not found'
            raise NotCreated(f'resource claim template "{template_name}": {missing}')
        (answer,) = await self.write(
            key, RESOURCECLAIMS, [create(RESOURCECLAIMS, generated_claim(view, entry, template))]
        )
        if refused := refusals([answer]):
            raise NotCreated(f"create ResourceClaim: {refused[0][2]}")
        assert answer.object is not None
        return View(answer.object, Parts()).name

    async def _reserve(self, key: str, view: View) -> Outcome:
        """Reserves allocated claims for a pod that got its node without the scheduler."""
        for place in named(view):
            claim = self.cache(RESOURCECLAIMS).get_key(place.removeprefix(f"{CLAIM} "))
            if claim is None or claim.deleting or claim.status.get("allocation") is None:
                continue
            consumers = claim.status.get("reservedFor") or []
            if len(consumers) < MAX_CONSUMERS and all(each["uid"] != view.uid for each in consumers):
                status = {**claim.status, "reservedFor": [*consumers, pod_consumer(view.name, view.uid)]}
                outcome = await self._send(key, RESOURCECLAIMS, update_status(RESOURCECLAIMS, claim, status))
                if outcome.retry:
                    return outcome
        return DONE

    # Releasing claims that pods no longer use

    async def _release(self, key: str, claim: View) -> Outcome:
        consumers = claim.status.get("reservedFor") or []
        left = [each for each in consumers if await self._may_run(claim.namespace, each)]
        if not left and FINALIZER in claim.meta.finalizers and (consumers or claim.deleting):
            return await self._deallocate(key, claim)
        if len(left) < len(consumers):
            status = {**claim.status, "reservedFor": left}
            return await self._send(key, RESOURCECLAIMS, update_status(RESOURCECLAIMS, claim, status))
        owner = claim.owner
        if left or claim.deleting or owner is None or (owner.apiVersion, owner.kind) != ("v1", PODS.kind):
            return DONE
        view = self.cache(PODS).get(claim.namespace, owner.name)
        if view is None or view.uid != owner.uid or not is_done(view):
            return DONE
        return await self._send(key, RESOURCECLAIMS, delete(RESOURCECLAIMS, claim.name, claim.namespace, uid=claim.uid))

    async def _may_run(self, namespace: str, consumer: Object) -> bool:
        """Whether a consumer of a claim may still run. True for anything but a pod: its own controller releases the
        claim."""
        if consumer.get("apiGroup") or consumer["resource"] != PODS.resource:
            return True
        view = self.cache(PODS).get(namespace, consumer["name"])
        if view is None or view.uid != consumer["uid"]:
            view = await self._live(PODS, consumer["name"], namespace)
        return view is not None and view.uid == consumer["uid"] and not is_done(view)

    async def _deallocate(self, key: str, claim: View) -> Outcome:
        """Clears the claim's allocation, then removes its finalizer unless the scheduler has allocated it again
        meanwhile."""
        revision = claim.revision
        if claim.status.get("allocation") is not None:
            answers = await self.write(key, RESOURCECLAIMS, [update_status(RESOURCECLAIMS, claim, {})])
            if refused := refusals(answers):
                return retry(refused[0][2])
            revision = revision_of(answers[0])
        kept = [each for each in claim.meta.finalizers if each != FINALIZER]
        change = {"metadata": {"resourceVersion": str(revision), "finalizers": kept or None}}
        return await self._send(key, RESOURCECLAIMS, patch(RESOURCECLAIMS, claim.name, claim.namespace, change))


def _claim_keys(old: View | None, new: View | None) -> Iterable[str]:
    view = new or old
    return (f"{CLAIM} {view.key}",) if view is not None else ()


def _template_keys(old: View | None, new: View | None) -> Iterable[str]:
    return (f"{TEMPLATE} {new.key}",) if new is not None else ()
