"""ClusterRole aggregation: the rules follow changes of the selected roles."""

from orchestrator.apimachinery.encoded import Object, encode
from orchestrator.client.cache import MutableCache
from orchestrator.controllers.accounts.role_aggregation import (
    CLUSTERROLES,
    RoleAggregationController,
    collect_aggregated_rules,
)
from tests.controllers.harness import ControllerHarness
from tests.controllers.views import view

AGGREGATE = {"clusterRoleSelectors": [{"matchLabels": {"to": "admin"}}]}


def role(name: str, resource: str, labels: dict[str, str] | None = None) -> Object:
    rules = [{"verbs": ["get"], "apiGroups": [""], "resources": [resource]}]
    metadata = {"name": name, "labels": labels or {}}
    return {"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole", "metadata": metadata, "rules": rules}


async def list_aggregated_resources(harness: ControllerHarness) -> list[str]:
    admin_role = await harness.client.get(CLUSTERROLES, "all")
    return [rule["resources"][0] for rule in admin_role["rules"]]


async def test_an_aggregated_role_has_the_rules_of_all_selected_roles() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(RoleAggregationController)
        await harness.client.create(CLUSTERROLES, {**role("all", "secrets"), "aggregationRule": AGGREGATE})
        await harness.client.create(CLUSTERROLES, role("b", "pods", {"to": "admin"}))
        await harness.client.create(CLUSTERROLES, role("a", "nodes", {"to": "admin"}))
        await harness.client.create(CLUSTERROLES, role("c", "events"))
        await harness.settle()
        assert await list_aggregated_resources(harness) == ["nodes", "pods"]
        await harness.client.delete(CLUSTERROLES, "a")
        await harness.settle()
        assert await list_aggregated_resources(harness) == ["pods"]


async def test_a_role_that_loses_its_label_loses_its_rules_in_the_aggregate() -> None:
    async with ControllerHarness.start() as harness:
        await harness.start_controller(RoleAggregationController)
        await harness.client.create(CLUSTERROLES, {**role("all", "secrets"), "aggregationRule": AGGREGATE})
        await harness.client.create(CLUSTERROLES, role("b", "pods", {"to": "admin"}))
        await harness.settle()
        assert await list_aggregated_resources(harness) == ["pods"]
        await harness.client.patch(CLUSTERROLES, "b", "", {"metadata": {"labels": {"to": None}}})
        await harness.settle()
        assert await list_aggregated_resources(harness) == []


async def test_the_roles_view_and_edit_may_read_usage():
    async with ControllerHarness.start() as harness:
        await harness.start_controller(RoleAggregationController)
        for name in ("view", "edit"):
            await harness.client.patch(CLUSTERROLES, name, "", {"rules": None})
        await harness.settle()
        for name in ("view", "edit"):
            rules = (await harness.client.get(CLUSTERROLES, name))["rules"]
            [rule] = [rule for rule in rules if rule["apiGroups"] == ["metrics.k8s.io"]]
            assert ("pods" in rule["resources"], set(rule["verbs"])) == (True, {"get", "list", "watch"})


def test_rules_are_ordered_by_selector_and_then_by_role() -> None:
    selectors = [{"matchLabels": {"to": name}} for name in ("first", "second")]
    aggregate = view({**role("all", "secrets"), "aggregationRule": {"clusterRoleSelectors": selectors}})
    roles = MutableCache(CLUSTERROLES)
    for name, resource, label in (("a", "pods", "second"), ("b", "services", "first"), ("c", "pods", "second")):
        roles.put(encode(role(name, resource, {"to": label}), 1))
    assert [rule["resources"] for rule in collect_aggregated_rules(aggregate, roles)] == [["services"], ["pods"]]
