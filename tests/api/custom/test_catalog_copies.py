"""Copies of a catalog get what changed, and schemas are compiled when they are used."""

from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.api.custom.compiled import pack_definition
from orchestrator.api.schema import load_schema
from tests.api.custom.definitions import definition

GROUP = "stable.example.com"


def custom_plurals(catalog: ResourceCatalog) -> list[str]:
    return [resource.plural for resource in catalog.custom if resource.version == "v1"]


def test_a_copy_gets_only_what_changed() -> None:
    source, copy = ResourceCatalog(load_schema(), 100), ResourceCatalog(load_schema())
    for name in ("a", "b", "c"):
        source.put(definition(plural=name, kind=name.upper()))
    changes = source.changes_since(copy.generation)
    assert (changes.complete, len(changes.changed)) == (True, 3)
    copy.apply_changes(changes)
    source.drop(f"b.{GROUP}")
    source.put(definition(plural="d", kind="D"))
    changes = source.changes_since(copy.generation)
    assert [crd["metadata"]["name"] for crd in changes.changed] == [f"d.{GROUP}"]
    assert (changes.removed, changes.complete) == ([f"b.{GROUP}"], False)
    copy.apply_changes(changes)
    assert custom_plurals(copy) == custom_plurals(source) == ["a", "c", "d"]
    assert source.changes_since(copy.generation).changed == []


def test_a_copy_of_another_server_is_replaced() -> None:
    copy = ResourceCatalog(load_schema())
    first, second = ResourceCatalog(load_schema(), 1000), ResourceCatalog(load_schema(), 5)
    first.put(definition(plural="a", kind="A"))
    second.put(definition(plural="b", kind="B"))
    copy.apply_changes(first.changes_since(copy.generation))
    copy.apply_changes(second.changes_since(copy.generation))
    assert custom_plurals(copy) == ["b"]


def test_a_change_of_conditions_changes_no_kind() -> None:
    catalog = ResourceCatalog(load_schema())
    catalog.put(definition())
    generation, resource = catalog.generation, catalog.resource(GROUP, "v1", "crontabs")
    updated = definition()
    updated["status"]["conditions"].append({"type": "KubernetesAPIApprovalPolicyConformant", "status": "True"})
    catalog.put(updated)
    assert catalog.generation == generation
    assert catalog.resource(GROUP, "v1", "crontabs") is resource


def test_a_packed_definition_serves_the_same_schema() -> None:
    plain, small = ResourceCatalog(load_schema()), ResourceCatalog(load_schema())
    plain.put(definition())
    small.put(pack_definition(definition()))
    assert dict(small.schemas) == dict(plain.schemas)
    assert small.fingerprints == plain.fingerprints
    assert small.type(GROUP, "v1", "CronTab").fields["spec"].type.fields["replicas"].type.kind == "int64"
