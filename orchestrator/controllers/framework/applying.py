"""Performs ``Apply``: refuses the objects of others, takes over the fields of former managers, and skips no-ops.

An owned object is written only at the revision at which its owner was checked, so that no race can overwrite another's.
"""

from collections.abc import Container
from hashlib import sha256

import msgspec

from orchestrator.apimachinery import errors
from orchestrator.apimachinery.bounded_cache import BoundedDict
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.meta import controller_of
from orchestrator.client import refused_apply
from orchestrator.client.kinds import Kind, is_custom_group
from orchestrator.client.metrics.components import list_components
from orchestrator.client.protocol import Options
from orchestrator.client.recorder import WARNING, build_involved_object
from orchestrator.client.served_kinds import describe_missing_kind, list_served_kinds
from orchestrator.client.view import View
from orchestrator.controllers.framework import managers
from orchestrator.controllers.framework.actions import Apply
from orchestrator.controllers.framework.keys import Lookups
from orchestrator.controllers.framework.ownership import build_controller_reference
from orchestrator.controllers.framework.reconciler import Reconciler
from orchestrator.controllers.framework.unchanged import find_applied_entry, is_unchanged

MAX_CONFLICTS = 5
"""How often an apply is repeated at once. The last attempt requires only the object's uid, so that it cannot starve."""
NO_REVISION = str(2**63 - 1)
"""No object has this resource version. An apply that requires it creates a missing object, and changes no other."""
MAX_REMEMBERED = 65_536
"""The limit for remembered results and warnings. Forgetting one costs one request."""
DRY_RUN = Options(dry_run=True)


class Applier:
    """Applies objects for one controller. ``obstacles`` queues a key when the object that was in its way changes."""

    def __init__(
        self, controller: Reconciler, obstacles: Lookups, *, former_managers: set[str], owned_labels: Container[str]
    ) -> None:
        self._controller = controller
        self._obstacles = obstacles
        self._owned_labels = owned_labels
        self._manager = controller._field_manager
        self._former_managers = former_managers - {self._manager}
        self._results: BoundedDict[bytes, None] = BoundedDict(MAX_REMEMBERED)
        """A hash of each manifest with its result, if the server's defaults hide that the two match."""
        self._warned_at: BoundedDict[tuple[str, int, str], float] = BoundedDict(MAX_REMEMBERED)

    async def apply(self, owner: View, kind: Kind, action: Apply, *, is_cache_current: bool) -> None:
        """Raises ``StatusError``. ``is_cache_current`` is false if this plan has already written the object."""
        manifest = _build_manifest(owner, kind, action)
        try:
            live = await self._write_manifest(owner, kind, manifest, action, is_cache_current=is_cache_current)
        except StatusError as error:
            served = await list_served_kinds(self._controller.client, kind) if error.code in (403, 404) else None
            if served is not None and all(other.resource != kind.resource for other in served):
                raise errors.status(404, "NotFound", f"Apply: {describe_missing_kind(kind, served)}") from error
            raise
        self._warn_of_stranded_fields(owner, kind, live)
        controller, metadata = self._controller, live["metadata"]
        if (cache := controller.caches.get(kind.label)) is None or cache.follows(metadata):
            controller.expect(owner.key, kind, int(metadata["resourceVersion"]))
        elif action.owned and kind.label in self._owned_labels:
            raise ValueError(
                f"Apply: {type(controller).__name__} would never observe {kind.label}/{metadata['name']}, "
                f"which is outside its limits: {cache.scope}"
            )

    async def _write_manifest(
        self, owner: View, kind: Kind, manifest: Object, action: Apply, *, is_cache_current: bool
    ) -> Object:
        """Returns the object as it is afterwards."""
        metadata, cache = manifest["metadata"], self._controller.caches.get(kind.label)
        if is_cache_current and cache is not None and cache.kind.version == kind.version and cache.follows(metadata):
            cached = cache.get(metadata.get("namespace", ""), metadata["name"])
            live = None if cached is None else cached.object
        else:
            live = await self._fetch_object(kind, metadata)
        conflicts = 0
        manager = self._manager if action.owned else managers.build_sharing_manager(self._manager, owner.key)
        while True:
            if live is not None and action.owned:
                self._require_ownership(owner, kind, live, may_adopt=action.adopt)
            try:
                if live is None:
                    return await self._send_manifest(kind, manifest, {"resourceVersion": NO_REVISION}, manager)
                live = await self._take_over_fields(owner, kind, live, manager)
                if self._is_applied(kind, manifest, live, manager):
                    return live
                field = "uid" if conflicts == MAX_CONFLICTS else "resourceVersion"
                precondition = {field: live["metadata"][field]} if action.owned else {}
                written = await self._send_manifest(kind, manifest, precondition, manager)
                self._queue_remaining_holders(live, written, manager)
                return written
            except StatusError as error:
                if error.code != 409 or conflicts == MAX_CONFLICTS or "resourceVersion" in metadata:
                    raise
            conflicts += 1
            live = await self._fetch_object(kind, metadata)

    async def _fetch_object(self, kind: Kind, metadata: Object) -> Object | None:
        """An empty patch returns the current object, and unlike a GET needs no further permission."""
        name, namespace = metadata["name"], metadata.get("namespace", "")
        try:
            return await self._controller.client.patch(kind, name, namespace, {}, options=DRY_RUN)
        except StatusError as error:
            if error.code != 404:
                raise
            return None

    async def _send_manifest(self, kind: Kind, manifest: Object, precondition: Object, manager: str) -> Object:
        conditional = {**manifest, "metadata": {**precondition, **manifest["metadata"]}}
        written = await self._controller.client.apply(kind, conditional, manager=manager)
        if not self._is_applied(kind, manifest, written, manager):
            self._results.put(self._hash_result(manifest, written, manager), None)
        return written

    def _queue_remaining_holders(self, before: Object, after: Object, manager: str) -> None:
        """An omitted field stays while other reconciled objects hold it, but their plans may omit it by now too."""
        if holders := managers.list_remaining_holders(before, after, manager):
            controller = self._controller
            for key in controller.cache(controller.kind).keys():  # noqa: SIM118
                if managers.build_sharing_manager(self._manager, key) in holders:
                    controller.queue.add(key)

    def _is_applied(self, kind: Kind, manifest: Object, live: Object, manager: str) -> bool:
        return (
            is_unchanged(manifest, live, manager, is_custom=is_custom_group(kind.group))
            or self._hash_result(manifest, live, manager) in self._results
        )

    def _hash_result(self, manifest: Object, live: Object, manager: str) -> bytes:
        content = {name: value for name, value in live.items() if name != "status" or name in manifest}
        content["metadata"] = {**live["metadata"], "resourceVersion": None, "managedFields": None}
        fields = (find_applied_entry(live, manager) or {}).get("fieldsV1")
        return sha256(msgspec.json.encode([manifest, content, fields], order="sorted")).digest()

    def _require_ownership(self, owner: View, kind: Kind, live: Object, *, may_adopt: bool) -> None:
        metadata = live["metadata"]
        if any(reference["uid"] == owner.uid for reference in metadata.get("ownerReferences") or ()):
            return
        other = controller_of(metadata)
        if other is None and may_adopt and "deletionTimestamp" not in metadata:
            return
        owner_title = f"{owner.rest['kind'].lower()}/{owner.name}"
        message = f"{kind.kind.lower()}/{metadata['name']} already exists, and {owner_title} does not own it"
        if other is not None:
            title = f"{other['kind'].lower()}/{other['name']}"
            message += f": it belongs to {'an earlier ' * (title == owner_title)}{title}"
        refusal = refused_apply.RefusedApply(kind, metadata.get("namespace", ""), metadata["name"], owner.generation)
        if (cache := self._controller.caches.get(kind.label)) is not None:
            self._obstacles.get_object(owner.key, cache, f"{refusal.namespace}/{refusal.name}".lstrip("/"))
        annotations = {refused_apply.ANNOTATION: msgspec.json.encode(refusal).decode()}
        generation = f" (generation {owner.generation})" * (owner.generation > 1)  # Equal messages share one Event.
        self._warn(owner, refused_apply.REASON, message + generation, annotations)
        raise errors.status(409, "AlreadyExists", f"Apply: {message}")

    async def _take_over_fields(self, owner: View, kind: Kind, live: Object, manager: str) -> Object:
        """An apply removes only the fields that its own manager has applied before."""
        others = set(managers.list_appliers(live)) - {manager}
        if not others or not (former := self._select_former_managers(owner, live, others)):
            return live
        metadata = live["metadata"]
        entries = managers.transfer_fields(live, former, manager)
        change = {"metadata": {"resourceVersion": metadata["resourceVersion"], "managedFields": entries}}
        return await self._controller.client.patch(kind, metadata["name"], metadata.get("namespace", ""), change)

    def _select_former_managers(self, owner: View, live: Object, appliers: set[str]) -> set[str]:
        """Those of ``appliers`` under which this controller has written for ``owner``, or for a deleted object."""
        names = {self._manager, *(self._former_managers - self._list_running_managers())}
        reference, reconciled = controller_of(live["metadata"]), self._controller.cache(self._controller.kind)
        former = set(names) if reference is None or reference["uid"] == owner.uid else set()
        for name in names:
            former.add(managers.build_sharing_manager(name, owner.key))
            former |= managers.list_abandoned_managers(appliers, name, reconciled)
        return former & appliers

    def _warn_of_stranded_fields(self, owner: View, kind: Kind, live: Object) -> None:
        """Another manager may be this controller before a renaming, or a controller in another process."""
        controller = self._controller
        others = {name.partition(managers.KEY_SEPARATOR)[0] for name in managers.list_appliers(live)} - {self._manager}
        for name in sorted(others):
            if managers.may_be_former_manager(name, controller.kind) and not self._is_known_manager(name):
                message = (
                    f"{kind.kind.lower()}/{live['metadata']['name']} has fields of the manager {name}, which "
                    f"{type(controller).__name__} will not remove. If that was its name, add it to former_managers. "
                    "If it is another controller, give that controller a manager."
                )
                self._warn(owner, "UnknownManager", message)

    def _is_known_manager(self, name: str) -> bool:
        known = self._former_managers | self._list_running_managers()
        return managers.build_sharing_prefix(name) in map(managers.build_sharing_prefix, known)

    def _list_running_managers(self) -> set[str]:
        components = list_components(self._controller.context.system)
        return {other._field_manager for other in components if isinstance(other, Reconciler)}

    def _warn(self, owner: View, reason: str, message: str, annotations: dict[str, str] | None = None) -> None:
        controller, subject = self._controller, (owner.uid, owner.generation, message)
        now = controller.context.clock.monotonic()
        if subject not in self._warned_at or now - self._warned_at[subject] >= refused_apply.RENEWAL_SECONDS:
            self._warned_at.put(subject, now, len(message))
            about = build_involved_object(msgspec.structs.replace(controller.kind, kind=owner.rest["kind"]), owner)
            controller.recorder.event(about, WARNING, reason, message, annotations=annotations)
            controller.context.log.warning(message, key=owner.key)


def _build_manifest(owner: View, kind: Kind, action: Apply) -> Object:
    """The object to send, in JSON's types."""
    metadata = dict(action.object["metadata"])
    namespace = metadata.pop("namespace", None) or owner.namespace
    if kind.namespaced and namespace:
        metadata["namespace"] = namespace
    if action.owned:
        if owner.namespace and kind.namespaced and namespace != owner.namespace:
            # The garbage collector would delete the object at once.
            raise ValueError(f"Apply: {owner.key} cannot own an object in another namespace; pass owned=False")
        metadata["ownerReferences"] = [build_controller_reference(owner)]
    return msgspec.json.decode(msgspec.json.encode({**action.object, "metadata": metadata}, enc_hook=dict), type=dict)
