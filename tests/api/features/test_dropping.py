"""The fields of disabled feature gates are dropped, unless the stored object uses them."""

from copy import deepcopy

import pytest

from orchestrator.api.features.dropping import DisabledFields
from orchestrator.api.features.fields import GatedField, list_gated_fields, locate_in_kind
from orchestrator.api.features.gates import list_default_gates
from orchestrator.api.rules import find_rules
from orchestrator.api.schema import load_schema
from orchestrator.version import RELEASES

FIELDS = DisabledFields(
    [
        GatedField("A", "Pod", "spec.items.*.a|b"),
        GatedField("C", "Pod", "spec.items.*.hook.c", drops_empty_parent=True),
    ]
)


def has_path(value_type, segments):
    if not segments:
        return True
    if segments[0] == "*":
        return value_type.items is not None and has_path(value_type.items, segments[1:])
    fields = value_type.fields
    return all(key in fields and has_path(fields[key].type, segments[1:]) for key in segments[0].split("|"))


@pytest.mark.parametrize("minor", RELEASES)
def test_every_gated_field_exists_in_the_schema(minor):
    schema = load_schema(minor)
    for field in list_gated_fields(minor):
        paths = {
            resource.kind: (resource, path)  # For a kind with several versions, the last version is the stored one.
            for resource in schema.resources
            if (path := locate_in_kind(field.holder, field.path, resource.kind))
        }
        assert paths, field
        for resource, path in paths.values():
            assert has_path(schema.type(resource.group, resource.version, resource.kind), path.split(".")), path


def test_dropping_does_not_change_values_that_are_shared():
    spec = {"items": [{"a": 1, "keep": 2, "hook": {"c": 3}}, {"b": 4, "hook": {"c": 5, "keep": 6}}]}
    new, before = {"spec": spec}, deepcopy(spec)
    FIELDS.drop_fields(new)
    assert new == {"spec": {"items": [{"keep": 2}, {"hook": {"keep": 6}}]}}
    assert spec == before


def test_image_volumes_are_dropped_with_their_mounts():
    volumes = [{"name": "a", "image": {}}, {"name": "b", "emptyDir": {}}, {"name": "c", "image": {}}]
    containers = [{"volumeMounts": [{"name": name} for name in names]} for names in ("abc", "c")]
    template = {"template": {"spec": {"volumes": volumes, "containers": containers}}}
    find_rules("", "PodTemplate", list_default_gates(34)).drop_disabled_fields(template, None)
    assert template["template"]["spec"] == {
        "volumes": [volumes[1]],
        "containers": [{"volumeMounts": [{"name": "b"}]}, {}],
    }


def test_an_update_keeps_only_the_features_that_the_stored_object_uses():
    new = {"spec": {"items": [{"a": 1}, {"b": 2, "hook": {"c": 3}}]}}
    FIELDS.drop_fields(new, {"spec": {"items": [{"a": 0}]}})
    assert new == {"spec": {"items": [{"a": 1}, {"b": 2}]}}
