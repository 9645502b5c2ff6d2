"""``Controller``, the class to subclass: define ``plan``, or ``watches`` and ``reconcile`` for full control."""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from datetime import UTC, datetime
from functools import cached_property
from typing import TYPE_CHECKING, Any, ClassVar, NamedTuple, assert_never

import msgspec

from orchestrator.apimachinery import conditions, errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.names import find_common_prefix
from orchestrator.apimachinery.patch import merge_patch
from orchestrator.client.cache import Cache
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import Kind, find_kind, parse_kind
from orchestrator.client.protocol import Request
from orchestrator.client.requests import delete, patch
from orchestrator.client.served_kinds import describe_missing_kind, discover_kinds, list_served_kinds
from orchestrator.client.view import View
from orchestrator.controllers.framework import actions
from orchestrator.controllers.framework.keys import WatchedKind, own_keys, owner_keys
from orchestrator.controllers.framework.outcome import DONE, Outcome, list_failed_writes, requeue_after, retry
from orchestrator.controllers.framework.ownership import build_controller_reference
from orchestrator.controllers.framework.reconciler import Reconciler
from orchestrator.controllers.framework.references import ReferenceTracker, find_references

if TYPE_CHECKING:
    from orchestrator.controllers.framework.scopes import ByKind

MIN_REQUEUE_SECONDS = 1.0
"""The delay for a ``RequeueAt`` whose time has already passed, so that a faulty plan does not cause a busy loop."""
MAX_CONDITION_CONFLICTS = 5
"""How often a list is written again at once. After that, the whole reconcile is repeated with back-off."""


class KnownStatus(NamedTuple):
    """The latest status that a reconcile has seen."""

    fields: Object
    revision: int
    foreign_changes: frozenset[str] = frozenset()
    """The fields that other writers have changed since the plan was made."""


class Controller(Reconciler):
    """A controller of one kind.

    ``class Certificates(Controller, kind="certificates.example.com/v1")`` with ``owns = ["secrets"]`` and a ``plan`` is
    complete. The class keywords ``namespace="shop"`` and ``labels={"secrets": "app=shop"}`` limit the objects that the
    controller caches. ``namespace`` may also be a dict by kind.
    """

    owns: ClassVar[Sequence[Kind | str]] = ()
    """Kinds whose changes trigger a reconcile of the object that owns them."""
    finalizer: ClassVar[str] = ""
    """The finalizer that is put on every reconciled object, and removed when ``cleanup`` is done; "" for none."""
    manager: ClassVar[str] = "podium-controller"
    """The field manager of what ``Apply`` writes."""

    def __init_subclass__(
        cls,
        kind: Kind | str | None = None,
        *,
        namespace: str | ByKind | None = None,
        labels: ByKind | None = None,
        **options: Any,
    ) -> None:
        super().__init_subclass__(**options)
        if namespace is not None or labels is not None:
            from orchestrator.controllers.framework.scopes import Scopes  # No built-in controller needs it.

            cls._cache_scopes = (cls._cache_scopes or Scopes()).override(cls.__name__, namespace, labels)
        if kind is not None:
            cls.kind = parse_kind(kind) if isinstance(kind, str) else kind

    async def start(self) -> None:
        if not self.finalizer and type(self).cleanup is not Controller.cleanup:
            raise TypeError(
                f"{type(self).__name__}.cleanup is never called without a finalizer: "
                'give the class an attribute such as finalizer = "example.com/cleanup"'
            )
        await super().start()
        if self.__references is not None and self.__references.added_labels is None:
            raise TypeError(f"{type(self).__name__} has a Reference, so its watches must include super().watches()")

    @cached_property
    def __references(self) -> ReferenceTracker | None:
        references = find_references(type(self))
        return ReferenceTracker(references, self.caches) if references else None

    def watches(self) -> Sequence[WatchedKind]:
        """The controller's own kind, the kinds in ``owns``, and the kinds of its ``Reference`` attributes."""
        owned = self.__list_owned_kinds()
        keys = owner_keys(self.kind) if self.kind.kind else self._list_owner_keys
        watched = [WatchedKind(self.kind, own_keys), *(WatchedKind(kind, keys) for kind in owned)]
        return watched if self.__references is None else [*watched, *self.__references.watch(watched)]

    def _list_owner_keys(self, old: View | None, new: View | None) -> list[str]:
        """A kind that was given as text does not tell its scope, but the keys of its objects do."""
        owners = self.caches.get(self.kind.label, ())
        return [name if (name := key.rpartition("/")[2]) in owners else key for key in owner_keys(self.kind)(old, new)]

    def plan(self, obj: View, observed: Any, now: datetime) -> actions.Actions:
        """Pure: the actions that bring the cluster to the state that ``obj`` describes."""
        raise NotImplementedError(f"{type(self).__name__} defines neither plan nor reconcile")

    def cleanup(self, obj: View, observed: Any, now: datetime) -> actions.Actions:
        """Pure: the actions before ``obj`` is removed. It is removed once none of them is a requeue."""
        return None

    async def reconcile(self, key: str) -> Outcome:
        """Perform the actions of ``plan``, or of ``cleanup`` for an object that is being deleted."""
        view = self.cache(self.kind).get_key(key)
        if view is None or (view.deleting and self.finalizer not in view.meta.finalizers):
            self._reported_generations.pop(key, None)
            if self.__references is not None:
                self.__references.forget(key)
            if type(self).reconcile is Controller.reconcile:  # A subclass may count on its own delays.
                self.queue.cancel_delay(key)
            return DONE
        if not view.deleting and self.finalizer and self.finalizer not in view.meta.finalizers:
            return await self._set_finalizers(key, view, [*view.meta.finalizers, self.finalizer])
        observed = self.__observe(view)
        now = self.now()
        decide = self.cleanup if view.deleting else self.plan
        planned = decide(view, observed, datetime.fromtimestamp(now, UTC))
        source = f"{type(self).__name__}.{'cleanup' if view.deleting else 'plan'}"
        planned_actions = actions.list_actions(planned, source)
        try:
            outcome = await self._perform_actions(key, view, planned_actions, now)
        except StatusError as error:
            if error.reason != "Conflict":
                self._discovered_kinds.clear()  # A definition may have been installed or replaced.
            raise
        if view.deleting and outcome == DONE:
            other_finalizers = [name for name in view.meta.finalizers if name != self.finalizer]
            return await self._set_finalizers(key, view, other_finalizers)
        return outcome

    def __observe(self, view: View) -> actions.Observed:
        references = self.__references
        unowned = (references and references.added_labels) or ()
        caches = [cache for label, cache in self.caches.items() if cache.kind != self.kind and label not in unowned]
        referenced = {} if references is None else references.read(view)
        return actions.Observed(view.uid, {cache.kind.resource: cache for cache in caches}, referenced=referenced)

    async def _set_finalizers(self, key: str, view: View, finalizers: list[str]) -> Outcome:
        change = {"metadata": {"resourceVersion": str(view.revision), "finalizers": finalizers or None}}
        return await self._write_or_retry(key, self.kind, patch(self.kind, view.name, view.namespace, change))

    async def _write_or_retry(self, key: str, kind: Kind, request: Request | None) -> Outcome:
        """Send the request, if there is one. A refusal causes a retry, unless the object is gone."""
        if request is None:
            return DONE
        failures = list_failed_writes(await self.write(key, kind, [request]))
        return retry(failures[0][2]) if failures and failures[0][1] != "NotFound" else DONE

    async def _perform_actions(self, key: str, view: View, planned: Sequence[actions.Action], now: float) -> Outcome:
        status = KnownStatus(view.status, view.revision)
        delays: list[float] = []
        reports = [action for action in planned if isinstance(action, actions.SetStatus | actions.SetCondition)]
        for action in planned:
            match action:
                case actions.Apply(obj, owned):
                    await self._apply_object(key, view, obj, owned)
                case actions.Delete(target):
                    kind = await self._resolve_kind(target.rest)
                    request = delete(kind, target.name, target.namespace, uid=target.uid)
                    self.expect(key, kind, (await self.client.request(request)).revision)
                case actions.SetStatus() | actions.SetCondition():
                    status = await self._report_status(key, view, status, action, now)
                case actions.Emit(reason, text, warning):
                    kind = msgspec.structs.replace(self.kind, kind=view.rest["kind"])
                    self.event(kind, view, reason, text, warning=warning)
                case actions.RequeueAt(requeue_time):
                    delays.append(max(MIN_REQUEUE_SECONDS, requeue_time.timestamp() - now))
                case actions.RequeueAfter(delay):
                    delays.append(delay.total_seconds())
                case _:
                    assert_never(action)
            if reports and action is reports[-1]:
                self._reported_generations[key] = (view.uid, view.generation)
        if key in self._reported_generations:
            self._reported_generations[key] = (view.uid, view.generation)
        return requeue_after(min(delays)) if delays else DONE

    async def _report_status(
        self, key: str, view: View, status: KnownStatus, action: actions.SetStatus | actions.SetCondition, now: float
    ) -> KnownStatus:
        """A merge patch replaces whole lists, so a patch with a list applies only to the latest known revision."""
        for conflicts in range(1 + MAX_CONDITION_CONFLICTS):
            if isinstance(action, actions.SetCondition):
                condition = conditions.make(action.type, action.holds, action.reason, action.message, now)
                fields = {"conditions": conditions.put(status.fields.get("conditions") or (), condition)}
            elif any(_has_list(action.status.get(name)) for name in status.foreign_changes):
                break  # The plan may have copied the outdated list.
            else:
                fields = action.status
            if _encode_sorted(merge_patch.apply(status.fields, fields)) == _encode_sorted(status.fields):
                return status
            # Constant changes of other fields must not starve the write.
            is_starved = conflicts == MAX_CONDITION_CONFLICTS and status.foreign_changes.isdisjoint(fields)
            is_conditional = _has_list(fields) and not is_starved
            try:
                return await self._patch_status(key, view, status, fields, is_conditional=is_conditional)
            except StatusError as error:
                if error.reason != "Conflict" or not is_conditional:
                    raise
            # An empty patch returns the current object, and unlike a GET needs no further permission.
            status = await self._patch_status(key, view, status, {})
        raise errors.status(409, "Conflict", f"another writer has changed the status of {view.key}")

    async def _patch_status(
        self, key: str, view: View, known: KnownStatus, fields: Object, *, is_conditional: bool = False
    ) -> KnownStatus:
        precondition = {"metadata": {"resourceVersion": str(known.revision)}} if is_conditional else {}
        new = await self._send_status_patch(key, view, {**precondition, "status": fields})
        changed = {name for name in (*known.fields, *new.fields) if known.fields.get(name) != new.fields.get(name)}
        return new._replace(foreign_changes=known.foreign_changes | changed.difference(fields))

    async def _send_status_patch(self, key: str, view: View, change: Object) -> KnownStatus:
        written = await self.client.patch(self.kind, view.name, view.namespace, change, subresource="status")
        status = KnownStatus(written.get("status") or {}, int(written["metadata"]["resourceVersion"]))
        self.expect(key, self.kind, status.revision)
        return status

    async def _apply_object(self, key: str, view: View, obj: Any, owned: bool) -> None:
        metadata = {"namespace": view.namespace, **obj.get("metadata", {})}
        kind = await self._resolve_kind(obj)
        if owned:
            if view.namespace and kind.namespaced and metadata["namespace"] not in (view.namespace, "", None):
                # The garbage collector would delete the object at once.
                raise ValueError(f"Apply: {view.key} cannot own an object in another namespace; pass owned=False")
            metadata["ownerReferences"] = [build_controller_reference(view)]
        try:
            written = await self.client.apply(kind, {**obj, "metadata": metadata}, manager=self.manager)
        except StatusError as error:
            served = await list_served_kinds(self.client, kind) if error.code in (403, 404) else None
            if served is not None and all(other.resource != kind.resource for other in served):
                raise errors.status(404, "NotFound", f"Apply: {describe_missing_kind(kind, served)}") from error
            raise
        if (cache := self.caches.get(kind.label)) is None or cache.follows(written["metadata"]):
            self.expect(key, kind, int(written["metadata"]["resourceVersion"]))
        elif owned and any(other.label == kind.label for other in self.__list_owned_kinds()):
            raise ValueError(
                f"Apply: {type(self).__name__} would never observe {kind.label}/{metadata['name']}, "
                f"which is outside its limits: {cache.scope}"
            )

    def __list_owned_kinds(self) -> list[Kind]:
        owns = [self.owns] if isinstance(self.owns, str) else self.owns
        return [parse_kind(kind) if isinstance(kind, str) else kind for kind in owns]

    @cached_property
    def _discovered_kinds(self) -> dict[str, dict[str, Kind]]:
        return {}

    async def _resolve_kind(self, obj: Mapping[str, Any]) -> Kind:
        """The kind of an object. Its plural and scope are guessed only if discovery is refused or lacks the kind."""
        api_version, name = obj["apiVersion"], obj["kind"]
        built_in = find_kind(api_version, name)
        if built_in is not None and built_in.api_version == api_version:
            return built_in
        if api_version not in self._discovered_kinds:
            with suppress(StatusError, TransportError):
                self._discovered_kinds[api_version] = await discover_kinds(self.client.transport.request, api_version)
        if kind := self._discovered_kinds.get(api_version, {}).get(name, built_in):
            return kind
        group, _, version = api_version.rpartition("/")
        caches = [cache for cache in self.caches.values() if cache.kind.api_version == api_version]
        watched = _find_watched_kind(caches, name)
        if watched is not None:
            return msgspec.structs.replace(watched, kind=name)
        return Kind(group, version, name.lower() + "s", name)


def _has_list(value: object) -> bool:
    return any(map(_has_list, value.values())) if isinstance(value, Mapping) else isinstance(value, list | tuple)


def _encode_sorted(value: Object) -> bytes:
    """The value as JSON, in which a tuple equals a list and ``True`` differs from ``1``."""
    return msgspec.json.encode(value, enc_hook=dict, order="sorted")


def _find_watched_kind(caches: Sequence[Cache], name: str) -> Kind | None:
    """The kind called ``name`` among the caches of one group and version.

    A kind that was given as text has only its plural. Such a kind is recognized by a regular plural of ``name``, else
    by its cached objects, else, while its cache is empty, by the longest prefix that its plural shares with ``name``.
    """
    for cache in caches:
        if cache.kind.kind == name:
            return cache.kind
    singular = name.lower()
    unnamed = [cache for cache in caches if not cache.kind.kind]
    for cache in unnamed:
        if cache.kind.resource in (singular, f"{singular}s", f"{singular}es", f"{singular[:-1]}ies"):
            return cache.kind
    for cache in unnamed:
        if len(cache) and cache.list()[0].rest.get("kind") == name:
            return cache.kind
    candidates = [cache.kind for cache in unnamed if not len(cache) and cache.kind.resource[0] == singular[:1]]
    return max(candidates, key=lambda kind: len(find_common_prefix(kind.resource, singular)), default=None)
