"""ClusterRole aggregation: a role with an ``aggregationRule`` gets the rules of all roles that its selectors match."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.selectors import Selector, from_label_selector
from orchestrator.client.cache import mark_spec_index
from orchestrator.client.kinds import Kind
from orchestrator.client.protocol import ResponseDetail
from orchestrator.client.requests import patch
from orchestrator.client.view import View
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.framework.keys import WatchedKind
from orchestrator.controllers.framework.outcome import DONE, Outcome

CLUSTERROLES = Kind("rbac.authorization.k8s.io", "v1", "clusterroles", "ClusterRole", namespaced=False)
AGGREGATED = "aggregated"


def parse_aggregation_selectors(role: View) -> tuple[Selector, ...]:
    """The selectors of an aggregated role; empty for any other."""
    label_selectors = (role.rest.get("aggregationRule") or {}).get("clusterRoleSelectors") or ()
    return tuple(from_label_selector(label_selector) for label_selector in label_selectors)


@mark_spec_index
def index_aggregated_roles(role: View) -> Iterable[str]:
    """Index: the aggregated roles."""
    return (AGGREGATED,) if role.memoize(parse_aggregation_selectors) else ()


def collect_aggregated_rules(role: View, roles: Iterable[View]) -> list[Object]:
    """Pure: the rules of the selected roles, ordered by selector and then by role name, without duplicates."""
    rules: list[Object] = []
    others = sorted((other for other in roles if other.name != role.name), key=lambda view: view.name)
    for selector in role.memoize(parse_aggregation_selectors):
        for rule in (
            rule for other in others if selector.matches(other.labels) for rule in other.rest.get("rules") or ()
        ):
            if rule not in rules:
                rules.append(rule)
    return rules


class RoleAggregationController(Controller, kind=CLUSTERROLES):
    """Keeps the rules of aggregated ClusterRoles up to date."""

    def watches(self) -> list[WatchedKind]:
        return [WatchedKind(CLUSTERROLES, self._keys_for_role, {AGGREGATED: index_aggregated_roles})]

    def _keys_for_role(self, old: View | None, new: View | None) -> Sequence[str]:
        """The keys of all aggregated roles, because each of them may select the changed role."""
        if old is not None and new is not None and old.encoded.rest == new.encoded.rest and old.labels == new.labels:
            return ()
        return [view.key for view in self.cache(CLUSTERROLES).by_index(AGGREGATED, AGGREGATED)]

    async def reconcile(self, key: str) -> Outcome:
        role = self.cache(CLUSTERROLES).get_key(key)
        if role is None or role.deleting or not role.memoize(parse_aggregation_selectors):
            return DONE
        rules = collect_aggregated_rules(role, self.cache(CLUSTERROLES).list())
        if rules == (role.rest.get("rules") or []):
            return DONE
        metadata = {"uid": role.uid, "resourceVersion": str(role.revision)}
        change = patch(
            CLUSTERROLES, role.name, "", {"metadata": metadata, "rules": rules}, want=ResponseDetail.REVISION
        )
        return await self._write_or_retry(key, CLUSTERROLES, change)
