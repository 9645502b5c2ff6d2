import pytest

from orchestrator.api.pod.size_limits import (
    MAX_CONTAINERS,
    MAX_PLACEMENT_FIELDS,
    MAX_PORTS,
    MAX_TOLERATIONS,
    MAX_VOLUMES,
)
from orchestrator.api.pod.update_validation import validate_pod_update
from orchestrator.api.pod.validation import validate_changed_pod, validate_create_only_rules
from tests.apiserver.harness import body_of, start_api_server

CONTAINER = {"name": "c", "image": "i"}
TERM = {"topologyKey": "zone"}


def build_pod(**spec):
    return {"metadata": {"name": "a"}, "spec": {"containers": [CONTAINER]} | spec}


@pytest.mark.parametrize(
    ("field", "limit", "build_value"),
    [
        ("containers", MAX_CONTAINERS, lambda size: [CONTAINER] * size),
        ("initContainers", MAX_CONTAINERS, lambda size: [CONTAINER] * size),
        ("containers", MAX_PORTS, lambda size: [{"ports": [{}] * (size - 1)}, {"ports": [{}]}]),
        ("volumes", MAX_VOLUMES, lambda size: [{}] * size),
        ("tolerations", MAX_TOLERATIONS, lambda size: [{}] * size),
        ("affinity", MAX_PLACEMENT_FIELDS, lambda size: {"podAffinity": {"required": [TERM] * (size - 2)}}),
        ("topologySpreadConstraints", MAX_PLACEMENT_FIELDS, lambda size: [TERM] * size),
        ("nodeSelector", MAX_PLACEMENT_FIELDS, lambda size: dict.fromkeys(map(str, range(size)), "")),
    ],
)
def test_a_new_pod_may_reach_a_limit_but_not_exceed_it(field, limit, build_value):
    assert validate_create_only_rules(build_pod(**{field: build_value(limit)})) == []
    errors = validate_create_only_rules(build_pod(**{field: build_value(limit + 1)}))
    assert [error.field for error in errors] == [f"spec.{field}"]


@pytest.mark.parametrize("validate", [validate_pod_update, validate_changed_pod])
def test_a_stored_pod_above_a_limit_can_change_but_not_grow(validate):
    tolerations = [{"operator": "Exists"}] * (MAX_TOLERATIONS + 1)
    old = build_pod(tolerations=tolerations)
    assert validate(build_pod(tolerations=tolerations, containers=[CONTAINER | {"image": "j"}]), old) == []
    errors = validate(build_pod(tolerations=[*tolerations, tolerations[0]]), old)
    assert [error.field for error in errors] == ["spec.tolerations"]


async def test_the_api_server_names_the_limit():
    containers = [CONTAINER | {"name": f"c{number}"} for number in range(MAX_CONTAINERS + 1)]
    async with start_api_server() as api:
        response = await api.create("pods", build_pod(containers=containers))
    assert response.code == 422
    assert "spec.containers: Too many: 501: must have at most 500 items" in body_of(response)["message"]
