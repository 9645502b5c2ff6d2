"""Namespace: deletes the content of a namespace that is being deleted, pods first, and then its finalizer.

Until the namespace is empty, its conditions report what remains and which finalizers hold it. The namespace also
stays while an aggregated API is unavailable, because that API may have objects in it.
"""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, ClassVar

import msgspec

from orchestrator.apimachinery import conditions
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.client.cache import Index
from orchestrator.client.kinds import APISERVICES, CUSTOMRESOURCEDEFINITIONS, EVENTS, NAMESPACES, PODS, Kind
from orchestrator.client.requests import update, update_status
from orchestrator.client.served_kinds import list_built_in_kinds, list_custom_kinds
from orchestrator.client.view import View, decode_metadata
from orchestrator.controllers.api.aggregated_client import (
    AGGREGATED,
    AggregatedClient,
    SendAggregatedRequest,
    index_aggregated_services,
    select_aggregated_services,
)
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.framework.keys import WatchedKind
from orchestrator.controllers.framework.outcome import DONE, Outcome, list_failed_writes, requeue_after, retry

MIN_RECHECK_SECONDS = 0.25
"""Delay before the remaining content is deleted and counted again."""
MAX_RECHECK_SECONDS = 5.0
"""The longest delay between two deletion passes. The delay grows while finalizers or pods hold the namespace."""
GRACE_SECONDS = 5.0
"""Kubernetes' delay, without which ``kubectl delete -f`` fails for the objects that follow their Namespace."""
FINALIZER = "kubernetes"
REQUIRED_VERBS = frozenset(("list", "delete"))
"""The verbs that an aggregated kind must support for its objects to be deleted."""


class RemainingContent(msgspec.Struct, frozen=True):
    """What remains in a namespace."""

    resources: dict[str, int]
    """The number of remaining objects of each kind, by ``Kind.label``."""
    finalizers: dict[str, int]
    failures: list[str]
    unavailable_apis: list[str] = []
    """The group versions of the aggregated APIs whose content is unknown."""

    @property
    def empty(self) -> bool:
        return not self.resources and not self.failures and not self.unavailable_apis

    def add_objects(self, kind: Kind, finalizers_by_object: Sequence[Iterable[str]]) -> None:
        if finalizers_by_object:
            self.resources[kind.label] = len(finalizers_by_object)
        for finalizers in finalizers_by_object:
            for name in finalizers:
                self.finalizers[name] = self.finalizers.get(name, 0) + 1


def build_terminating_status(namespace: View, remaining: RemainingContent, now: float) -> Object:
    """Pure: the status with conditions that report the progress of the deletion."""
    desired = [
        _build_discovery_condition(remaining.unavailable_apis),
        _make_condition(
            "NamespaceDeletionGroupVersionParsingFailure",
            False,
            "ParsedGroupVersions",
            "All legacy kube types successfully parsed",
        ),
        _build_failure_condition(remaining.failures),
        _build_resources_condition(remaining.resources),
        _build_finalizers_condition(remaining.finalizers),
    ]
    current = namespace.status.get("conditions") or []
    for condition_type, value, reason, message in desired:
        current = conditions.put(current, conditions.make(condition_type, value, reason, message, now))
    return {**namespace.status, "phase": "Terminating", "conditions": current}


ConditionFields = tuple[str, bool, str, str]


def _make_condition(condition_type: str, value: bool, reason: str, message: str) -> ConditionFields:
    return condition_type, value, reason, message


def list_unavailable_apis(api_services: Iterable[View]) -> list[str]:
    """Pure: the group versions of the aggregated APIs that are not available."""
    return sorted(
        f"{view.spec['group']}/{view.spec['version']}"
        for view in api_services
        if view.spec.get("service") and not conditions.is_true(view.status.get("conditions") or (), "Available")
    )


def _build_discovery_condition(unavailable_apis: Sequence[str]) -> ConditionFields:
    condition_type = "NamespaceDeletionDiscoveryFailure"
    if not unavailable_apis:
        return condition_type, False, "ResourcesDiscovered", "All resources successfully discovered"
    causes = ", ".join(f"{api}: stale GroupVersion discovery: {api}" for api in unavailable_apis)
    text = (
        f"Discovery failed for some groups, {len(unavailable_apis)} failing: "
        f"unable to retrieve the complete list of server APIs: {causes}"
    )
    return condition_type, True, "DiscoveryFailed", text


def _build_failure_condition(failures: Sequence[str]) -> ConditionFields:
    condition_type = "NamespaceDeletionContentFailure"
    if failures:
        text = f"Failed to delete all resource types, {len(failures)} remaining: {', '.join(sorted(failures))}"
        return condition_type, True, "ContentDeletionFailed", text
    return condition_type, False, "ContentDeleted", "All content successfully deleted, may be waiting on finalization"


def _build_resources_condition(resources: dict[str, int]) -> ConditionFields:
    condition_type = "NamespaceContentRemaining"
    if not resources:
        return condition_type, False, "ContentRemoved", "All content successfully removed"
    parts = [
        f"{label.partition('.')[0]}.{label.partition('.')[2]} has {n} resource instances"
        for label, n in sorted(resources.items())
    ]
    return condition_type, True, "SomeResourcesRemain", f"Some resources are remaining: {', '.join(parts)}"


def _build_finalizers_condition(finalizers: dict[str, int]) -> ConditionFields:
    condition_type = "NamespaceFinalizersRemaining"
    if not finalizers:
        return condition_type, False, "ContentHasNoFinalizers", "All content-preserving finalizers finished"
    parts = [f"{name} in {n} resource instances" for name, n in sorted(finalizers.items())]
    return (
        condition_type,
        True,
        "SomeFinalizersRemain",
        f"Some content in the namespace has finalizers remaining: {', '.join(parts)}",
    )


async def _delete_aggregated_objects(client: AggregatedClient, kind: Kind, namespace: str) -> list[Object]:
    """Delete the objects one by one, because ``deletecollection`` is optional. Returns the metadata of what remains."""
    items = await client.list_metadata(kind, namespace)
    for metadata in items:
        try:
            if not metadata.get("deletionTimestamp"):
                await client.delete(kind.target(namespace, metadata["name"]), "Background", {})
        except StatusError as error:
            if error.code != 404:
                raise
    return await client.list_metadata(kind, namespace) if items else []


def _list_terminating_keys(old: View | None, new: View | None) -> tuple[str, ...]:
    return (new.key,) if new is not None and new.deleting else ()


class NamespaceController(Controller, kind=NAMESPACES):
    """Empties namespaces that are being deleted."""

    workers: ClassVar[int] = 10

    def __init__(
        self,
        *args: Any,
        send_aggregated: SendAggregatedRequest | None = None,
        delays_deletion: bool = False,
        **options: Any,
    ) -> None:
        super().__init__(*args, **options)
        self._delays_deletion = delays_deletion
        self._aggregated = AggregatedClient(send_aggregated) if send_aggregated is not None else None

    def watches(self) -> list[WatchedKind]:
        return [WatchedKind(NAMESPACES, _list_terminating_keys)]

    def reads(self) -> Mapping[Kind, Mapping[str, Index]]:
        return {CUSTOMRESOURCEDEFINITIONS: {}, APISERVICES: {AGGREGATED: index_aggregated_services}}

    async def reconcile(self, key: str) -> Outcome:
        namespace = self.cache(NAMESPACES).get_key(key)
        if namespace is None or not namespace.deleting:
            return DONE
        if FINALIZER not in (namespace.spec.get("finalizers") or ()):
            return DONE
        age = self.now() - parse_time(namespace.metadata["deletionTimestamp"])
        if self._delays_deletion and 0 <= age < GRACE_SECONDS:
            return requeue_after(GRACE_SECONDS - age)
        remaining = await self._delete_content(key)
        if remaining.empty:
            return await self._remove_finalizer(key, namespace)
        new_status = build_terminating_status(namespace, remaining, self.now())
        if new_status != namespace.status:
            failures = list_failed_writes(
                await self.write(key, NAMESPACES, [update_status(NAMESPACES, namespace, new_status)])
            )
            if failures and failures[0][1] not in ("NotFound", "Conflict"):
                return retry(failures[0][2])
        if remaining.failures:
            return retry(remaining.failures[0])
        return requeue_after(self._compute_recheck_delay(key))

    def _compute_recheck_delay(self, key: str) -> float:
        """The delay before the next deletion pass: a quarter of the deletion's duration so far, within fixed bounds."""
        namespace = self.cache(NAMESPACES).get_key(key)
        condition = (
            conditions.find(namespace.status.get("conditions") or [], "NamespaceContentRemaining")
            if namespace
            else None
        )
        if condition is None or "lastTransitionTime" not in condition:
            return MIN_RECHECK_SECONDS
        waited = self.now() - self.correct_timestamp(parse_time(condition["lastTransitionTime"]))
        return min(max(MIN_RECHECK_SECONDS, waited / 4), MAX_RECHECK_SECONDS)

    async def _delete_content(self, name: str) -> RemainingContent:
        """Delete the pods, then, once none is left, everything else. Returns what remains."""
        remaining = RemainingContent(
            {}, {}, [], list_unavailable_apis(self.cache(APISERVICES).by_index(AGGREGATED, AGGREGATED))
        )
        await self._delete_all_of_kind(PODS, name, remaining)
        if not remaining.resources:
            kinds = [*list_built_in_kinds(), EVENTS, *list_custom_kinds(self.cache(CUSTOMRESOURCEDEFINITIONS).list())]
            for kind in kinds:
                if kind.namespaced and kind != PODS:
                    await self._delete_all_of_kind(kind, name, remaining)
            if self._aggregated is not None:
                await self._delete_aggregated_content(self._aggregated, name, remaining)
        return remaining

    async def _delete_aggregated_content(
        self, client: AggregatedClient, namespace: str, remaining: RemainingContent
    ) -> None:
        kinds: dict[str, Kind] = {}
        for service in select_aggregated_services(self.cache(APISERVICES).by_index(AGGREGATED, AGGREGATED)):
            group_version = f"{service.spec['group']}/{service.spec['version']}"
            try:
                kinds = {kind.label: kind for kind in await client.discover_kinds(service, REQUIRED_VERBS)} | kinds
            except StatusError:
                if group_version not in remaining.unavailable_apis:
                    remaining.unavailable_apis.append(group_version)
        for kind in kinds.values():
            try:
                items = await _delete_aggregated_objects(client, kind, namespace) if kind.namespaced else []
                remaining.add_objects(kind, [metadata.get("finalizers") or () for metadata in items])
            except StatusError as error:
                if error.code not in (404, 405):
                    remaining.failures.append(f"{kind.label}: {error}")

    async def _delete_all_of_kind(self, kind: Kind, namespace: str, remaining: RemainingContent) -> None:
        try:
            listing = await self.client.list(kind, namespace)
            if not listing.items:
                return
            await self.client.delete_collection(kind, namespace, propagation="Background")
            listing = await self.client.list(kind, namespace)
        except StatusError as error:
            if error.code not in (404, 405):
                remaining.failures.append(f"{kind.label}: {error}")
            return
        remaining.add_objects(kind, [decode_metadata(item.metadata).finalizers for item in listing.items])

    async def _remove_finalizer(self, key: str, namespace: View) -> Outcome:
        other_finalizers = [name for name in namespace.spec.get("finalizers") or () if name != FINALIZER]
        obj = namespace.object
        obj["spec"] = {**obj.get("spec", {}), "finalizers": other_finalizers}
        responses = await self.write(key, NAMESPACES, [update(NAMESPACES, obj, subresource="finalize")])
        failures = list_failed_writes(responses)
        return retry(failures[0][2]) if failures and failures[0][1] != "NotFound" else DONE
