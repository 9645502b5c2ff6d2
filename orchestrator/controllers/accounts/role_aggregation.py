"""ClusterRole aggregation: a role with an ``aggregationRule`` gets the rules of all roles that its selectors match."""

from collections.abc import Iterable
from typing import Any, ClassVar

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.label_indexes import SelectorIndex
from orchestrator.apimachinery.selectors import Selector, from_label_selector
from orchestrator.client.cache import Cache
from orchestrator.client.kinds import Kind
from orchestrator.client.protocol import ResponseDetail
from orchestrator.client.requests import patch
from orchestrator.client.view import View
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.framework.keys import WatchedKind
from orchestrator.controllers.framework.outcome import DONE, Outcome
from orchestrator.controllers.framework.pace import BUILT_IN_BURST

CLUSTERROLES = Kind("rbac.authorization.k8s.io", "v1", "clusterroles", "ClusterRole", namespaced=False)


def parse_aggregation_selectors(role: View) -> tuple[Selector, ...]:
    """The selectors of an aggregated role; empty for any other."""
    label_selectors = (role.rest.get("aggregationRule") or {}).get("clusterRoleSelectors") or ()
    return tuple(from_label_selector(label_selector) for label_selector in label_selectors)


def collect_aggregated_rules(role: View, roles: Cache) -> list[Object]:
    """Pure: the rules of the selected roles, ordered by selector and then by role name, without duplicates."""
    rules: dict[bytes, Object] = {}
    for selector in role.memoize(parse_aggregation_selectors):
        for other in sorted(roles.select(selector), key=lambda view: view.name):
            if other.name != role.name:
                for rule in other.rest.get("rules") or ():
                    rules.setdefault(msgspec.msgpack.encode(rule, order="sorted"), rule)
    return list(rules.values())


class RoleAggregationController(Controller, kind=CLUSTERROLES):
    """Keeps the rules of aggregated ClusterRoles up to date."""

    pace_seconds: ClassVar[float] = 0.1
    """An aggregated role is written as a whole, so the roles that an installation adds share their writes."""
    _burst = BUILT_IN_BURST

    def __init__(self, *args: Any, **options: Any) -> None:
        super().__init__(*args, **options)
        self._selectors: SelectorIndex[tuple[str, int]] = SelectorIndex()
        """Each item is the key of an aggregated role and the position of a selector in that role."""

    def watches(self) -> list[WatchedKind]:
        return [WatchedKind(CLUSTERROLES, self._keys_for_role)]

    def _keys_for_role(self, old: View | None, new: View | None) -> Iterable[str]:
        """The aggregated roles that select the changed role, and the role itself if it is aggregated."""
        if old is not None and new is not None and old.encoded.rest == new.encoded.rest and old.labels == new.labels:
            return ()
        keys: dict[str, None] = {}
        if old is not None:
            for position in range(len(old.memoize(parse_aggregation_selectors))):
                self._selectors.discard((old.key, position))
        if new is not None:
            for position, selector in enumerate(new.memoize(parse_aggregation_selectors)):
                self._selectors.put((new.key, position), selector)
                keys[new.key] = None
        for role in filter(None, (old, new)):
            for key, _ in self._selectors.find_selecting(role.labels):
                keys[key] = None
        return keys

    async def reconcile(self, key: str) -> Outcome:
        role = self.cache(CLUSTERROLES).get_key(key)
        if role is None or role.deleting or not role.memoize(parse_aggregation_selectors):
            return DONE
        rules = collect_aggregated_rules(role, self.cache(CLUSTERROLES))
        if rules == (role.rest.get("rules") or []):
            return DONE
        metadata = {"uid": role.uid, "resourceVersion": str(role.revision)}
        change = patch(
            CLUSTERROLES, role.name, "", {"metadata": metadata, "rules": rules}, want=ResponseDetail.REVISION
        )
        return await self._write_or_retry(key, CLUSTERROLES, change)
