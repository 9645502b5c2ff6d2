"""``Controller``, the class to subclass: define ``plan``, or ``watches`` and ``reconcile`` for full control."""

from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Mapping, Sequence
from contextlib import aclosing, suppress
from datetime import UTC, datetime
from functools import cached_property
from inspect import isasyncgenfunction, iscoroutinefunction
from typing import TYPE_CHECKING, Any, ClassVar, assert_never, cast

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.names import find_common_prefix
from orchestrator.client.cache import Cache
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.informers import Informers
from orchestrator.client.kinds import Kind, find_kind, parse_kind
from orchestrator.client.protocol import Options, Request
from orchestrator.client.recorder import EventRecorder
from orchestrator.client.requests import delete, patch
from orchestrator.client.served_kinds import discover_kinds
from orchestrator.client.view import View
from orchestrator.controllers.framework import actions, managers
from orchestrator.controllers.framework.keys import Lookups, WatchedKind, own_keys, owner_keys
from orchestrator.controllers.framework.outcome import DONE, Outcome, list_failed_writes, requeue_after, retry
from orchestrator.controllers.framework.reconciler import Reconciler, get_committed_revision
from orchestrator.controllers.framework.references import ReferenceTracker, find_references
from orchestrator.controllers.framework.reporting import KnownStatus, StatusReporter

if TYPE_CHECKING:
    from orchestrator.controllers.framework.applying import Applier
    from orchestrator.controllers.framework.scopes import ByKind

PlanResult = actions.Actions | Awaitable[actions.Actions] | AsyncIterator[actions.Action | None]
MIN_REQUEUE_SECONDS = 1.0
"""The delay for a ``RequeueAt`` whose time has already passed, so that a faulty plan does not cause a busy loop."""
WAITING_WORKERS = 256
"""The default of ``workers`` for a plan that waits, so that some slow objects do not hold up the others."""


class PlanProgress(msgspec.Struct):
    """What the actions of one plan have done so far."""

    view: View
    now: float
    status: KnownStatus
    delays: list[float] = []
    written: set[tuple[str, str, str]] = set()
    """The label of the kind, the namespace and the name of each object that the caches may show as it was before."""


class _DefaultManager:
    """Gives each running controller a field manager of its own. A class has none."""

    def __get__(self, controller: Controller | None, owner: type) -> str:
        return "" if controller is None else _build_default_manager(controller)


def _build_default_manager(controller: Controller) -> str:
    return managers.build_default_manager(controller.kind, controller.context.path.rpartition("/")[2])


class Controller(Reconciler):
    """A controller of one kind.

    ``class Certificates(Controller, kind="certificates.example.com/v1")`` with ``owns = ["secrets"]`` and a ``plan`` is
    complete. The class keywords ``namespace="shop"`` and ``labels={"secrets": "app=shop"}`` limit the objects that the
    controller caches. ``namespace`` may also be a dict by kind. A subclass may have a constructor with its own
    parameters, whose arguments come from ``Cluster.run`` or ``run_controllers``.
    """

    owns: ClassVar[Sequence[Kind | str]] = ()
    """Kinds whose changes trigger a reconcile of the object that owns them."""
    finalizer: ClassVar[str] = ""
    """The finalizer that is put on every reconciled object, and removed when ``cleanup`` is done; "" for none."""
    manager: ClassVar[str] = cast(str, _DefaultManager())
    """The field manager of what ``Apply`` writes. By default it consists of the kind and the controller's name."""
    former_managers: ClassVar[Sequence[str]] = ()
    """The managers that this controller had before a renaming. ``Apply`` takes over their fields."""
    timeout_seconds: ClassVar[float] = 60.0
    """How long an ``async def`` plan or cleanup may wait, until its end or its next ``yield``."""

    def __init__(
        self, client: Client | None = None, informers: Informers | None = None, recorder: EventRecorder | None = None
    ) -> None:
        """Without arguments, the instance is not connected to a cluster. A test can still call its ``plan``."""
        if client is not None and informers is not None:
            super().__init__(client, informers, recorder)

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
        waits = any(iscoroutinefunction(method) or isasyncgenfunction(method) for method in (cls.plan, cls.cleanup))
        if waits and not any("workers" in vars(base) for base in cls.__mro__ if base is not Reconciler):
            cls.workers = WAITING_WORKERS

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
        owned = list(self._owned_kinds.values())
        keys = owner_keys(self.kind) if self.kind.kind else self._list_owner_keys
        watched = [WatchedKind(self.kind, own_keys), *(WatchedKind(kind, keys) for kind in owned)]
        if type(self).plan is not Controller.plan:
            watched += map(self.__obstacles.watch, owned)
        return watched if self.__references is None else [*watched, *self.__references.watch(watched)]

    def _list_owner_keys(self, old: View | None, new: View | None) -> list[str]:
        """A kind that was given as text does not tell its scope, but the keys of its objects do."""
        owners = self.caches.get(self.kind.label, ())
        return [name if (name := key.rpartition("/")[2]) in owners else key for key in owner_keys(self.kind)(old, new)]

    def plan(self, obj: View, observed: actions.Observed, now: datetime) -> PlanResult:
        """The actions that bring the cluster to the state that ``obj`` describes.

        A plain method must be pure. An ``async def`` may wait for another system, and must be safe to repeat.
        """
        raise NotImplementedError(f"{type(self).__name__} defines neither plan nor reconcile")

    def cleanup(self, obj: View, observed: actions.Observed, now: datetime) -> PlanResult:
        """Like ``plan``: the actions before ``obj`` is removed. It is removed once none of them is a requeue."""
        return None

    async def reconcile(self, key: str) -> Outcome:
        """Perform the actions of ``plan``, or of ``cleanup`` for an object that is being deleted."""
        view = self.cache(self.kind).get_key(key)
        if view is None or (view.deleting and self.finalizer not in view.meta.finalizers):
            self._reported_generations.pop(key, None)
            self.__obstacles.forget(key)
            if self.__references is not None:
                self.__references.forget(key)
            if type(self).reconcile is Controller.reconcile:  # A subclass may count on its own delays.
                self.queue.cancel_delay(key)
            return DONE
        if not view.deleting and self.finalizer and self.finalizer not in view.meta.finalizers:
            return await self._set_finalizers(key, view, [*view.meta.finalizers, self.finalizer])
        try:
            outcome = await self.__follow_plan(view)
        except StatusError as error:
            if error.reason != "Conflict":
                self._discovered_kinds.clear()  # A definition may have been installed or replaced.
            raise
        if view.deleting and outcome == DONE:
            other_finalizers = [name for name in view.meta.finalizers if name != self.finalizer]
            return await self._set_finalizers(key, view, other_finalizers)
        return outcome

    async def __follow_plan(self, view: View) -> Outcome:
        progress = PlanProgress(view, self.now(), KnownStatus(view.status, view.revision))
        self.__obstacles.forget(view.key)
        decide = self.cleanup if view.deleting else self.plan
        planned = decide(view, self.__observe(view), datetime.fromtimestamp(progress.now, UTC))
        source = f"{type(self).__name__}.{'cleanup' if view.deleting else 'plan'}"
        if isinstance(planned, Awaitable | AsyncGenerator):
            from orchestrator.controllers.framework.awaiting import iter_awaited_actions

            steps = iter_awaited_actions(planned, source, self.context.clock, self.timeout_seconds)
            async with aclosing(steps):
                async for step in steps:
                    current = self.cache(self.kind).get_key(view.key)
                    if current is None or current.uid != view.uid:
                        return requeue_after(0.0)
                    progress.now = self.now()
                    await self.__perform_actions(progress, step)
        else:
            await self.__perform_actions(progress, actions.list_actions(planned, source))
        if view.key in self._reported_generations:
            self._reported_generations[view.key] = (view.uid, view.generation)
        return requeue_after(min(progress.delays)) if progress.delays else DONE

    def __observe(self, view: View) -> actions.Observed:
        references = self.__references
        unowned = {self.kind.label, *((references and references.added_labels) or ())} - self._owned_kinds.keys()
        caches = {label: cache for label, cache in self.caches.items() if label not in unowned}
        return actions.Observed(view.uid, caches, referenced={} if references is None else references.read(view))

    async def _set_finalizers(self, key: str, view: View, finalizers: list[str]) -> Outcome:
        """The patch is conditional, so a retry after a lost response need not wait until the caches catch up."""
        change = {"metadata": {"resourceVersion": str(view.revision), "finalizers": finalizers or None}}
        try:
            response = await self.client.request(patch(self.kind, view.name, view.namespace, change))
        except StatusError as error:
            if error.reason != "NotFound":
                raise
        else:
            self.expect(key, self.kind, get_committed_revision(response))
        return DONE

    async def _write_or_retry(self, key: str, kind: Kind, request: Request | None) -> Outcome:
        """Send the request, if there is one. A refusal causes a retry, unless the object is gone."""
        if request is None:
            return DONE
        failures = list_failed_writes(await self.write(key, kind, [request]))
        return retry(failures[0][2]) if failures and failures[0][1] != "NotFound" else DONE

    async def __perform_actions(self, progress: PlanProgress, planned: Sequence[actions.Action]) -> None:
        view, now = progress.view, progress.now
        reports = [action for action in planned if isinstance(action, actions.SetStatus | actions.SetCondition)]
        for action in planned:
            match action:
                case actions.Apply(obj):
                    kind, metadata = await self._resolve_kind(obj), obj["metadata"]
                    place = _locate_object(kind, metadata.get("namespace") or view.namespace, metadata["name"])
                    await self.__applier.apply(view, kind, action, is_cache_current=place not in progress.written)
                    progress.written.add(place)
                case actions.Delete(target):
                    kind = await self._resolve_kind(target.rest)
                    request = delete(kind, target.name, target.namespace, uid=target.uid)
                    self.expect(view.key, kind, (await self.client.request(request)).revision)
                    progress.written.add(_locate_object(kind, target.namespace, target.name))
                case actions.SetStatus() | actions.SetCondition():
                    progress.status = await self.__reporter.report(view, progress.status, action, now)
                case actions.Emit(reason, text, warning):
                    kind = msgspec.structs.replace(self.kind, kind=view.rest["kind"])
                    self.event(kind, view, reason, text, warning=warning)
                case actions.RequeueAt(requeue_time):
                    progress.delays.append(max(MIN_REQUEUE_SECONDS, requeue_time.timestamp() - now))
                case actions.RequeueAfter(delay):
                    progress.delays.append(delay.total_seconds())
                case _:
                    assert_never(action)
            if reports and action is reports[-1]:
                self._reported_generations[view.key] = (view.uid, view.generation)

    async def _send_status_patch(self, view: View, change: Object, options: Options | None = None) -> Object:
        written = await self.client.patch(
            self.kind, view.name, view.namespace, change, subresource="status", options=options
        )
        self.expect(view.key, self.kind, int(written["metadata"]["resourceVersion"]))
        return written

    @cached_property
    def __reporter(self) -> StatusReporter:
        return StatusReporter(self.kind, self._send_status_patch)

    @cached_property
    def __obstacles(self) -> Lookups:
        """The objects that have kept each key's latest plan from applying its own."""
        return Lookups()

    @cached_property
    def __applier(self) -> Applier:
        from orchestrator.controllers.framework.applying import Applier  # No built-in controller applies objects.

        names = [self.former_managers] if isinstance(self.former_managers, str) else self.former_managers
        default = _build_default_manager(self)
        former = {*names, managers.SHARED_MANAGER if self.manager == default else default}
        return Applier(self, self.__obstacles, former_managers=former, owned_labels=self._owned_kinds)

    @property
    def _field_manager(self) -> str:
        return self.manager

    @cached_property
    def _owned_kinds(self) -> dict[str, Kind]:
        """By label."""
        owns = [self.owns] if isinstance(self.owns, str) else self.owns
        kinds = {kind.label: kind for kind in (parse_kind(kind) if isinstance(kind, str) else kind for kind in owns)}
        return {label: self.kind if label == self.kind.label else kind for label, kind in kinds.items()}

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


def _locate_object(kind: Kind, namespace: str, name: str) -> tuple[str, str, str]:
    return kind.label, namespace if kind.namespaced else "", name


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
