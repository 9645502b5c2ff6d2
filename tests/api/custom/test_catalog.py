"""CustomResourceDefinitions as kinds: what is served, their rules and their table columns."""

from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.api.custom.definition import build_served_resources
from orchestrator.api.schema import load_schema
from tests.api.custom.definitions import crontab, definition

GROUP = "stable.example.com"


def make_catalog() -> ResourceCatalog:
    catalog = ResourceCatalog(load_schema())
    catalog.put(definition())
    return catalog


def test_served_versions_are_there_and_others_are_not() -> None:
    catalog = make_catalog()
    assert [catalog.resource(GROUP, version, "crontabs") is not None for version in ("v1", "v1beta1", "v1alpha1")] == [
        True,
        True,
        False,
    ]
    assert catalog.has_type(GROUP, "v1", "CronTab")
    assert "crontabs" in [resource.plural for resource in catalog.served]


def test_a_definition_that_is_not_established_serves_nothing() -> None:
    catalog = make_catalog()
    before = catalog.generation
    catalog.put(definition(established=False))
    assert catalog.resource(GROUP, "v1", "crontabs") is None
    assert catalog.generation != before


def test_built_in_kinds_are_found_as_before() -> None:
    catalog = make_catalog()
    assert catalog.resource("", "v1", "pods") is load_schema().resource("", "v1", "pods")
    assert catalog.type("apps", "v1", "Deployment") is load_schema().type("apps", "v1", "Deployment")


def test_a_copy_follows_by_generation() -> None:
    catalog, copy = make_catalog(), ResourceCatalog(load_schema())
    copy.apply_changes(catalog.changes_since(copy.generation))
    assert copy.generation == catalog.generation
    assert copy.resource(GROUP, "v1", "crontabs") == catalog.resource(GROUP, "v1", "crontabs")


def test_subresources_are_those_of_the_version() -> None:
    first, second = build_served_resources(definition())
    assert set(first.subresources) == {"status", "scale"}
    assert not second.subresources


def test_defaults_are_set_and_the_whole_is_validated() -> None:
    [resource, _] = build_served_resources(definition())
    rules, obj = resource.rules, crontab()
    rules.default(obj)
    assert obj["spec"] == {"cronSpec": "* * * * */5", "image": "nginx", "replicas": 1, "minReplicas": 0}
    assert rules.validate(obj) == []
    obj["spec"] |= {"replicas": 20, "mode": "Odd"}
    assert [str(error) for error in rules.validate(obj)] == [
        "spec.replicas: Invalid value: 20: spec.replicas in body should be less than or equal to 10",
        'spec.mode: Unsupported value: "Odd": supported values: "Fast", "Slow"',
        "<nil>: Invalid value: null: some validation rules were not checked because the object was invalid; "
        "correct the existing errors to complete validation",
    ]


def test_an_update_is_validated_against_the_old_object() -> None:
    [resource, _] = build_served_resources(definition())
    rules = resource.rules
    old, new = crontab(replicas=1, minReplicas=0), crontab(replicas=1, minReplicas=2, cronSpec="1 1 1 1 1")
    for obj in (old, new):
        obj["metadata"] |= {"uid": "1", "resourceVersion": "1"}
    assert [error.detail for error in rules.validate_update(new, old)] == ["too few", "cronSpec is immutable"]


def test_the_generation_counts_the_desired_state() -> None:
    [resource, _] = build_served_resources(definition())
    old = crontab() | {"status": {"replicas": 1}}
    new = {**old, "status": {"replicas": 2}, "metadata": {**old["metadata"]}}
    old["metadata"]["generation"] = new["metadata"]["generation"] = 4
    resource.rules.prepare_update(new, old)
    assert (new["status"], new["metadata"]["generation"]) == ({"replicas": 1}, 4)
    new["spec"] = {**old["spec"], "replicas": 2}
    resource.rules.prepare_update(new, old)
    assert new["metadata"]["generation"] == 5


def test_columns_are_read_by_their_paths() -> None:
    [resource, _] = build_served_resources(definition())
    rules = resource.rules
    obj = crontab(replicas=3)
    obj["metadata"]["creationTimestamp"] = "2026-11-27T12:00:00Z"
    assert [column.name for column in rules.columns] == ["Name", "Spec", "Replicas", "Age"]
    assert rules.row(obj, 1795780860.0)[:3] == ["one", "* * * * */5", 3]
    assert rules.row(crontab(), 0.0)[2] is None


def test_another_version_differs_by_its_name_alone() -> None:
    [_, beta] = build_served_resources(definition())
    assert beta.storage_resource.version == "v1"
    read = beta.convert_stored(crontab())
    assert read["apiVersion"] == "stable.example.com/v1beta1"
    assert read["spec"]["cronSpec"] == "* * * * */5"


def test_selectable_fields_are_texts() -> None:
    [resource, _] = build_served_resources(definition())
    assert resource.selectable == ("spec.image",)
    assert resource.rules.fields(crontab(image="x"))["spec.image"] == "x"
