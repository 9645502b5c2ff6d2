"""CustomResourceDefinitions: accepts their names, establishes them, and deletes their objects before they go.

The API server serves the kinds that are established here. Conditions and reasons are those of Kubernetes:
NamesAccepted, Established, Terminating.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any, ClassVar

import msgspec

from orchestrator.api.custom.declaration import approval_of, is_protected
from orchestrator.apimachinery import conditions
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.definitions import definition_of
from orchestrator.client.kinds import CUSTOMRESOURCEDEFINITIONS, Kind
from orchestrator.client.protocol import Options, Request, Want
from orchestrator.client.requests import delete_collection, list_, patch, update_status
from orchestrator.client.view import View
from orchestrator.controllers.machinery.controller import Controller
from orchestrator.controllers.machinery.keys import Watched
from orchestrator.controllers.machinery.outcome import DONE, Outcome, refusals, requeue_after, retry

CLEANUP = "customresourcecleanup.apiextensions.k8s.io"
FIRST_SECONDS = 0.01
"""Delay before remaining objects (held by finalizers) are deleted again; it doubles each time."""
AGAIN_SECONDS = 0.25
"""The longest delay before the remaining objects of a deleted CRD are deleted again."""
CONFORMANT = "KubernetesAPIApprovalPolicyConformant"
"""The condition type that reports the API approval of a CRD in a group that the Kubernetes project reserves."""
BY_GROUP = "group-of-definition"


class AcceptedNames(msgspec.Struct, frozen=True):
    """The names that a definition gets; ``conflict`` is the message about the first one that another definition has."""

    names: Object
    conflict: str = ""
    reason: str = ""


def accept_names(definition: View, others: Iterable[View]) -> AcceptedNames:
    """Pure: the requested names that no other definition of the group has."""
    mine = definition_of(definition)
    held = [
        other.accepted
        for view in others
        if view.uid != definition.uid and (other := definition_of(view)).group == mine.group
        if "NamesAccepted" in other.holds
    ]
    words = {name for names in held for name in (names.plural, names.singular, *(names.shortNames or ())) if name}
    kinds = {name for names in held for name in (names.kind, names.listKind) if name}
    wanted: Object = msgspec.to_builtins(mine.names)
    accepted = {"plural": wanted["plural"], "kind": wanted["kind"]}
    problems: list[tuple[str, str]] = []
    for key, label, taken in (
        ("plural", "PluralConflict", words),
        ("singular", "SingularConflict", words),
        ("kind", "KindConflict", kinds),
        ("listKind", "ListKindConflict", kinds),
    ):
        if wanted.get(key) in taken:
            problems.append((label, f'"{wanted[key]}" is already in use'))
        elif wanted.get(key):
            accepted[key] = wanted[key]
    short = [name for name in wanted.get("shortNames") or () if name in words]
    if short:
        problems.append(("ShortNamesConflict", f'"{short[0]}" is already in use'))
    elif wanted.get("shortNames"):
        accepted["shortNames"] = wanted["shortNames"]
    if wanted.get("categories"):
        accepted["categories"] = wanted["categories"]
    if problems:
        return AcceptedNames(accepted, problems[0][1], problems[0][0])
    return AcceptedNames(accepted)


def status(definition: View, accepted_names: AcceptedNames, now: float) -> Object:
    """Pure: the CRD's status, given its accepted names. A CRD that is established stays established."""
    held: list[Object] = list(definition.status.get("conditions") or ())
    if accepted_names.conflict:
        made = conditions.make("NamesAccepted", False, accepted_names.reason, accepted_names.conflict, now)
        held = conditions.put(held, made)
        if not conditions.is_true(held, "Established"):
            held = conditions.put(
                held, conditions.make("Established", False, "NotAccepted", "not all names are accepted", now)
            )
    else:
        held = conditions.put(held, conditions.make("NamesAccepted", True, "NoConflicts", "no conflicts found", now))
        text = "the initial names have been accepted"
        held = conditions.put(held, conditions.make("Established", True, "InitialNamesAccepted", text, now))
    if is_protected(definition_of(definition).group):
        found = approval_of(definition.annotations)
        held = conditions.put(held, conditions.make(CONFORMANT, found.given, found.reason, found.message, now))
    return {**definition.status, "conditions": held, "acceptedNames": accepted_names.names}


def groups(definition: View) -> Iterable[str]:
    """Index: the group of a definition."""
    return (definition_of(definition).group,)


class Definitions(Controller, kind=CUSTOMRESOURCEDEFINITIONS):
    """Establishes definitions, or reports name conflicts; deletes the objects of a definition that is being deleted."""

    workers: ClassVar[int] = 1
    """Two definitions may request the same name, so they are reconciled one at a time."""

    def __init__(self, *args: Any, **options: Any) -> None:
        super().__init__(*args, **options)
        self._poll_seconds: dict[str, float] = {}
        """By key: the next delay before the remaining objects are deleted again."""

    def watches(self) -> list[Watched]:
        return [Watched(CUSTOMRESOURCEDEFINITIONS, self._keys, {BY_GROUP: groups})]

    def _keys(self, old: View | None, new: View | None) -> Iterable[str]:
        """The key of the changed CRD. If it was removed, the keys of all CRDs in its group, which may wait for its
        names."""
        if new is not None:
            return (new.key,)
        return [] if old is None else [view.key for view in self._siblings(old)]

    def _siblings(self, definition: View) -> Sequence[View]:
        """The definitions of the same group."""
        return self.cache(CUSTOMRESOURCEDEFINITIONS).by_index(BY_GROUP, definition_of(definition).group)

    async def reconcile(self, key: str) -> Outcome:
        definition = self.cache(CUSTOMRESOURCEDEFINITIONS).get_key(key)
        if definition is None:
            return DONE
        if definition.deleting:
            return await self._delete_objects(key, definition)
        made = status(definition, accept_names(definition, self._siblings(definition)), self.now())
        if made == definition.status:
            return DONE
        return await self._write_definition(key, [update_status(CUSTOMRESOURCEDEFINITIONS, definition, made)])

    async def _write_definition(self, key: str, requests: list[Request]) -> Outcome:
        refused = refusals(await self.write(key, CUSTOMRESOURCEDEFINITIONS, requests))
        return retry(refused[0][2]) if refused and refused[0][1] != "NotFound" else DONE

    async def _delete_objects(self, key: str, definition: View) -> Outcome:
        if CLEANUP not in definition.meta.finalizers:
            return DONE
        held: list[Object] = list(definition.status.get("conditions") or ())
        if not conditions.is_true(held, "Terminating"):
            text = "CustomResource deletion is in progress"
            made = conditions.put(
                held, conditions.make("Terminating", True, "InstanceDeletionInProgress", text, self.now())
            )
            return await self._write_definition(
                key,
                [update_status(CUSTOMRESOURCEDEFINITIONS, definition, {**definition.status, "conditions": made})],
            )
        if conditions.is_true(held, "Established") and await self._delete_remaining(definition_of(definition).kind):
            seconds = self._poll_seconds.get(key, FIRST_SECONDS)
            self._poll_seconds[key] = min(2.0 * seconds, AGAIN_SECONDS)
            return requeue_after(seconds)
        self._poll_seconds.pop(key, None)
        kept = [name for name in definition.meta.finalizers if name != CLEANUP]
        change = {"metadata": {"resourceVersion": str(definition.revision), "finalizers": kept or None}}
        return await self._write_definition(
            key, [patch(CUSTOMRESOURCEDEFINITIONS, definition.name, "", change, want=Want.REVISION)]
        )

    async def _delete_remaining(self, kind: Kind) -> bool:
        """Delete all objects of the kind. Returns whether some may remain, as when their conversion fails."""
        [listed] = await self.client.batch([list_(kind, "", Options())])
        if listed.code >= 400:
            return listed.code != 404
        if not listed.items:
            return False
        places = {item.decode_metadata().get("namespace", "") for item in listed.items}
        await self.client.batch([delete_collection(kind, place) for place in sorted(places)])
        [left] = await self.client.batch([list_(kind, "", Options(limit=1))])
        return left.code >= 400 or bool(left.items)
