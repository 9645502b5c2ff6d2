"""The schema of the API: served resources and their types."""

import pytest

from orchestrator.api.schema import Type, load_schema


def pod_spec_type() -> Type:
    return load_schema().type("", "v1", "Pod").fields["spec"].type


def test_a_resource_is_found_by_its_plural_and_by_its_kind() -> None:
    deployments = load_schema().resource("apps", "v1", "deployments")
    assert deployments is not None
    assert deployments is load_schema().kind("apps", "v1", "Deployment")
    assert deployments.short_names == ("deploy",)
    assert deployments.categories == ("all",)
    assert deployments.namespaced
    assert (deployments.singular, deployments.list_kind) == ("deployment", "DeploymentList")
    assert deployments.root == "/apis/apps/v1"


def test_a_resource_that_is_not_served_is_none() -> None:
    assert load_schema().resource("apps", "v1beta1", "deployments") is None


def test_subresources_name_the_kind_of_their_body() -> None:
    pods = load_schema().resource("", "v1", "pods")
    assert pods is not None
    eviction = pods.subresources["eviction"]
    assert (eviction.group, eviction.version, eviction.kind, eviction.verbs) == (
        "policy",
        "v1",
        "Eviction",
        ("create",),
    )
    assert set(pods.subresources) == {
        *("attach", "binding", "ephemeralcontainers", "eviction", "exec"),
        *("log", "portforward", "proxy", "resize", "status"),
    }


def test_every_served_kind_and_subresource_has_a_type() -> None:
    schema = load_schema()
    for resource in schema.resources:
        assert schema.type(resource.group, resource.version, resource.kind).kind == "object"
        if "list" in resource.verbs:
            assert "items" in schema.type(resource.group, resource.version, resource.list_kind).fields
        for subresource in resource.subresources.values():
            assert schema.type(subresource.group, subresource.version, subresource.kind).kind == "object"


def test_every_type_that_a_kind_leads_to_resolves() -> None:
    seen: set[str] = set()

    def walk(visited: Type) -> None:
        if visited.name in seen:
            return
        if visited.name:
            seen.add(visited.name)
        for field in visited.fields.values():
            walk(field.type)
        if visited.items is not None:
            walk(visited.items)

    for kind in load_schema().kinds():
        walk(load_schema().type(*kind))
    assert len(seen) > 700


@pytest.mark.parametrize(
    ("group", "version", "kind"),
    [
        ("", "v1", "Status"),
        ("", "v1", "DeleteOptions"),
        ("apps", "v1", "DeleteOptions"),
        ("", "v1", "List"),
        ("meta.k8s.io", "v1", "Table"),
        ("meta.k8s.io", "v1", "PartialObjectMetadataList"),
        ("", "v1", "APIResourceList"),
        ("autoscaling", "v1", "Scale"),
        ("authentication.k8s.io", "v1", "TokenRequest"),
        ("admission.k8s.io", "v1", "AdmissionReview"),
        ("apiextensions.k8s.io", "v1", "ConversionReview"),
    ],
)
def test_meta_kinds_have_types(group: str, version: str, kind: str) -> None:
    assert load_schema().type(group, version, kind).fields["kind"].type.kind == "string"


def test_a_kind_that_does_not_exist_is_named_in_the_error() -> None:
    with pytest.raises(KeyError, match='no kind "Pot" in "/v1"'):
        load_schema().type("", "v1", "Pot")


def test_lists_know_how_they_are_merged() -> None:
    containers = pod_spec_type().fields["containers"]
    assert containers.list_type == "map"
    assert containers.list_map_keys == ("name",)
    assert containers.merge_key == "name"
    assert containers.strategies == ("merge",)
    assert pod_spec_type().fields["volumes"].strategies == ("merge", "retainKeys")
    assert pod_spec_type().fields["tolerations"].list_type == "atomic"


def test_atomic_structs_say_so() -> None:
    spec = load_schema().type("apps", "v1", "Deployment").fields["spec"].type
    assert spec.fields["selector"].map_type == "atomic"


def test_required_pointers_defaults_and_numbers_are_known() -> None:
    spec = load_schema().type("apps", "v1", "Deployment").fields["spec"].type
    assert spec.required == {"selector", "template"}
    assert spec.fields["replicas"].pointer
    assert not spec.fields["minReadySeconds"].pointer
    assert spec.fields["replicas"].number == 1
    container = pod_spec_type().fields["containers"].type.items
    assert container is not None
    port = container.fields["ports"].type.items
    assert port is not None
    assert port.fields["protocol"].default == "TCP"
    assert port.fields["protocol"].type.enum == ("SCTP", "TCP", "UDP")


def test_embedded_structs_are_flattened_but_remembered_for_protobuf() -> None:
    volume = pod_spec_type().fields["volumes"].type.items
    assert volume is not None
    assert volume.fields["configMap"].type.short_name == "ConfigMapVolumeSource"
    assert [(field.number, field.type.short_name) for field in volume.inlined] == [(2, "VolumeSource")]


def test_go_names_are_those_of_decoding_errors() -> None:
    assert pod_spec_type().fields["containers"].type.go_name == "[]v1.Container"
    assert pod_spec_type().fields["nodeSelector"].type.go_name == "map[string]string"
    assert pod_spec_type().fields["restartPolicy"].type.go_name == "v1.RestartPolicy"
    assert pod_spec_type().fields["hostNetwork"].type.go_name == "bool"
