"""CustomResourceDefinitions: accepts their names, establishes them, and deletes their objects before they go.

The API server serves the kinds that are established here. Conditions and reasons are those of Kubernetes:
NamesAccepted, Established, Terminating.
"""

from collections.abc import Iterable, Sequence
from typing import Any, ClassVar

import msgspec

from orchestrator.api.custom.definition_validation import is_protected_group, read_approval
from orchestrator.api.schema import load_schema
from orchestrator.apimachinery import conditions
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.definitions import DefinitionNames, get_definition_summary
from orchestrator.client.kinds import CUSTOMRESOURCEDEFINITIONS, Kind
from orchestrator.client.protocol import Options, Request, ResponseDetail
from orchestrator.client.requests import delete_collection, list_, patch, update_status
from orchestrator.client.view import View
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.framework.keys import WatchedKind
from orchestrator.controllers.framework.outcome import DONE, Outcome, list_failed_writes, requeue_after, retry

CLEANUP_FINALIZER = "customresourcecleanup.apiextensions.k8s.io"
MIN_RECHECK_SECONDS = 0.01
"""Delay before remaining objects (held by finalizers) are deleted again; it doubles each time."""
MAX_RECHECK_SECONDS = 0.25
"""The longest delay before the remaining objects of a deleted CRD are deleted again."""
APPROVAL_CONDITION = "KubernetesAPIApprovalPolicyConformant"
"""The condition type that reports the API approval of a CRD in a group that the Kubernetes project reserves."""
BY_ACCEPTED_NAME = "accepted-name"
WAITING_BY_GROUP = "waiting-for-names"


class AcceptedNames(msgspec.Struct, frozen=True):
    """The names that a definition gets; ``conflict`` is the message about the first one that another definition has."""

    names: Object
    conflict: str = ""
    reason: str = ""


def accept_names(definition: View, others: Iterable[View]) -> AcceptedNames:
    """Pure: the requested names that no other definition or built-in resource of the group has."""
    summary = get_definition_summary(definition)
    names_in_use = [
        other.accepted
        for view in others
        if view.uid != definition.uid and (other := get_definition_summary(view)).group == summary.group
        if "NamesAccepted" in other.holds
    ]
    resource_names = {
        name for names in names_in_use for name in (names.plural, names.singular, *(names.shortNames or ())) if name
    }
    resource_names |= load_schema().list_plurals(summary.group)
    kinds = {name for names in names_in_use for name in (names.kind, names.listKind) if name}
    requested: Object = msgspec.to_builtins(summary.names)
    accepted = {"plural": requested["plural"], "kind": requested["kind"]}
    conflicts: list[tuple[str, str]] = []
    for key, label, taken in (
        ("plural", "PluralConflict", resource_names),
        ("singular", "SingularConflict", resource_names),
        ("kind", "KindConflict", kinds),
        ("listKind", "ListKindConflict", kinds),
    ):
        if requested.get(key) in taken:
            conflicts.append((label, f'"{requested[key]}" is already in use'))
        elif requested.get(key):
            accepted[key] = requested[key]
    short = [name for name in requested.get("shortNames") or () if name in resource_names]
    if short:
        conflicts.append(("ShortNamesConflict", f'"{short[0]}" is already in use'))
    elif requested.get("shortNames"):
        accepted["shortNames"] = requested["shortNames"]
    if requested.get("categories"):
        accepted["categories"] = requested["categories"]
    if conflicts:
        return AcceptedNames(accepted, conflicts[0][1], conflicts[0][0])
    return AcceptedNames(accepted)


def compute_definition_status(definition: View, accepted_names: AcceptedNames, now: float) -> Object:
    """Pure: the CRD's status, given its accepted names. A CRD that is established stays established."""
    crd_conditions: list[Object] = list(definition.status.get("conditions") or ())
    if accepted_names.conflict:
        condition = conditions.make("NamesAccepted", False, accepted_names.reason, accepted_names.conflict, now)
        crd_conditions = conditions.put(crd_conditions, condition)
        if not conditions.is_true(crd_conditions, "Established"):
            crd_conditions = conditions.put(
                crd_conditions, conditions.make("Established", False, "NotAccepted", "not all names are accepted", now)
            )
    else:
        crd_conditions = conditions.put(
            crd_conditions, conditions.make("NamesAccepted", True, "NoConflicts", "no conflicts found", now)
        )
        text = "the initial names have been accepted"
        crd_conditions = conditions.put(
            crd_conditions, conditions.make("Established", True, "InitialNamesAccepted", text, now)
        )
    if is_protected_group(get_definition_summary(definition).group):
        approval = read_approval(definition.annotations)
        crd_conditions = conditions.put(
            crd_conditions,
            conditions.make(APPROVAL_CONDITION, approval.approved, approval.reason, approval.message, now),
        )
    return {**definition.status, "conditions": crd_conditions, "acceptedNames": accepted_names.names}


def _qualify_names(group: str, names: DefinitionNames) -> list[str]:
    all_names = (names.plural, names.singular, names.kind, names.listKind, *(names.shortNames or ()))
    return [f"{name}.{group}" for name in all_names if name]


def index_by_accepted_name(definition: View) -> Iterable[str]:
    summary = get_definition_summary(definition)
    return _qualify_names(summary.group, summary.accepted)


def index_waiting_by_group(definition: View) -> Iterable[str]:
    """Index: the group of each definition whose names are not accepted."""
    summary = get_definition_summary(definition)
    return () if "NamesAccepted" in summary.holds else (summary.group,)


class CrdController(Controller, kind=CUSTOMRESOURCEDEFINITIONS):
    """Establishes definitions, or reports name conflicts; deletes the objects of a definition that is being deleted."""

    workers: ClassVar[int] = 1
    """Two definitions may request the same name, so they are reconciled one at a time."""

    def __init__(self, *args: Any, **options: Any) -> None:
        super().__init__(*args, **options)
        self._poll_seconds: dict[str, float] = {}
        """By key: the next delay before the remaining objects are deleted again."""

    def watches(self) -> list[WatchedKind]:
        indexes = {BY_ACCEPTED_NAME: index_by_accepted_name, WAITING_BY_GROUP: index_waiting_by_group}
        return [WatchedKind(CUSTOMRESOURCEDEFINITIONS, self._keys_for_definition, indexes)]

    def _keys_for_definition(self, old: View | None, new: View | None) -> Iterable[str]:
        """The key of the changed CRD. If it was removed, the keys of the CRDs in its group that wait for names."""
        if new is not None:
            return (new.key,)
        waiting = self.cache(CUSTOMRESOURCEDEFINITIONS).index(WAITING_BY_GROUP)
        return () if old is None else waiting.get(get_definition_summary(old).group, ())

    def _list_name_holders(self, definition: View) -> Sequence[View]:
        """The definitions that have a name which ``definition`` requests."""
        summary, definitions = get_definition_summary(definition), self.cache(CUSTOMRESOURCEDEFINITIONS)
        names = _qualify_names(summary.group, summary.names)
        return [holder for name in names for holder in definitions.by_index(BY_ACCEPTED_NAME, name)]

    async def reconcile(self, key: str) -> Outcome:
        definition = self.cache(CUSTOMRESOURCEDEFINITIONS).get_key(key)
        if definition is None:
            return DONE
        if definition.deleting:
            return await self._delete_objects(key, definition)
        new_status = compute_definition_status(
            definition, accept_names(definition, self._list_name_holders(definition)), self.now()
        )
        if new_status == definition.status:
            return DONE
        return await self._write_definition(key, [update_status(CUSTOMRESOURCEDEFINITIONS, definition, new_status)])

    async def _write_definition(self, key: str, requests: list[Request]) -> Outcome:
        failures = list_failed_writes(await self.write(key, CUSTOMRESOURCEDEFINITIONS, requests))
        return retry(failures[0][2]) if failures and failures[0][1] != "NotFound" else DONE

    async def _delete_objects(self, key: str, definition: View) -> Outcome:
        if CLEANUP_FINALIZER not in definition.meta.finalizers:
            return DONE
        old_conditions: list[Object] = list(definition.status.get("conditions") or ())
        if not conditions.is_true(old_conditions, "Terminating"):
            text = "CustomResource deletion is in progress"
            new_conditions = conditions.put(
                old_conditions, conditions.make("Terminating", True, "InstanceDeletionInProgress", text, self.now())
            )
            return await self._write_definition(
                key,
                [
                    update_status(
                        CUSTOMRESOURCEDEFINITIONS, definition, {**definition.status, "conditions": new_conditions}
                    )
                ],
            )
        if conditions.is_true(old_conditions, "Established") and await self._delete_all_of_kind(
            get_definition_summary(definition).kind
        ):
            seconds = self._poll_seconds.get(key, MIN_RECHECK_SECONDS)
            self._poll_seconds[key] = min(2.0 * seconds, MAX_RECHECK_SECONDS)
            return requeue_after(seconds)
        self._poll_seconds.pop(key, None)
        other_finalizers = [name for name in definition.meta.finalizers if name != CLEANUP_FINALIZER]
        change = {"metadata": {"resourceVersion": str(definition.revision), "finalizers": other_finalizers or None}}
        return await self._write_definition(
            key, [patch(CUSTOMRESOURCEDEFINITIONS, definition.name, "", change, want=ResponseDetail.REVISION)]
        )

    async def _delete_all_of_kind(self, kind: Kind) -> bool:
        """Delete all objects of the kind. Returns whether some may remain, as when their conversion fails."""
        if kind.resource in load_schema().list_plurals(kind.group):
            return False
        [listed] = await self.client.batch([list_(kind, "", Options())])
        if listed.code >= 400:
            return listed.code != 404
        if not listed.items:
            return False
        namespaces = {item.decode_metadata().get("namespace", "") for item in listed.items}
        await self.client.batch([delete_collection(kind, namespace) for namespace in sorted(namespaces)])
        [remaining] = await self.client.batch([list_(kind, "", Options(limit=1))])
        return remaining.code >= 400 or bool(remaining.items)
