"""Podium agrees with a real kube-apiserver under other versions, gates and flags: gates, discovery and responses."""

import pytest

from orchestrator.api.features.gates import load_release_gates
from orchestrator.api.features.support import load_support
from orchestrator.api.lifecycle import load_apis
from orchestrator.api.openapi.documents import build_openapi_v3
from orchestrator.apiserver.flags import read_features
from tests.oracle.expectations import KNOWN_DIFFERENCES, expected_response, find_unlisted_differences
from tests.oracle.podium import serve_podium
from tests.oracle.versions import (
    OTHER_VERSIONS,
    VARIANTS,
    VERSIONS,
    load_known_differences,
    load_variant,
    read_discovery,
    read_roles,
    send_gate_cases,
)

pytestmark = [pytest.mark.slow, pytest.mark.real_loop]


def test_every_gate_of_the_real_server_has_a_statement_of_support():
    assert load_support().keys() >= {gate for version in VERSIONS for gate in load_variant(version)["gates"]}


@pytest.mark.parametrize("variant", VARIANTS)
def test_the_same_gates_are_on(variant):
    recorded = load_variant(variant)["gates"]
    features = read_features(VARIANTS[variant])
    assert features.gates & load_release_gates(features.minor).keys() == {
        name for name, enabled in recorded.items() if enabled
    }


@pytest.mark.parametrize("variant", VARIANTS)
def test_discovery_and_gated_requests_agree(variant, tmp_path):
    recorded = load_variant(variant)
    with serve_podium(tmp_path, flags=VARIANTS[variant]) as server:
        discovery, roles, responses = read_discovery(server), read_roles(server), send_gate_cases(server, variant)
    if variant in VERSIONS:
        assert {key: role for key, role in roles.items() if "/podium:" not in key} == recorded["roles"]
    assert discovery["version"] == recorded["version"]
    served = {path: entry for path, entry in discovery["resources"].items() if not path.startswith("metrics.k8s.io/")}
    missing = load_apis(read_features(VARIANTS[variant]).minor).missing
    expected = {
        path: entry for path, entry in recorded["resources"].items() if path.removesuffix("/status") not in missing
    }
    assert served == expected
    known = load_known_differences(variant)
    for name, response in responses.items():
        if name in known:
            assert response != recorded["responses"][name], f"{name} agrees now: remove it from known_versions.txt"
        else:
            assert response == expected_response(recorded["responses"][name]), name


@pytest.mark.nightly_except(OTHER_VERSIONS[0])
@pytest.mark.parametrize("version", OTHER_VERSIONS)
def test_the_groups_of_cases_that_depend_on_the_version_agree(version, tmp_path):
    changed, known = load_variant(version)["changed"], KNOWN_DIFFERENCES | load_known_differences(version)
    groups = [group for group in changed if {f"{group}: {name}" for name in changed[group]} - known]
    assert "kinds" in groups
    assert find_unlisted_differences(version, groups, tmp_path) == {}


def test_openapi_describes_the_kinds_of_a_beta_version():
    resources = read_features({"runtime-config": "resource.k8s.io/v1beta2"}).resources
    schemas = build_openapi_v3("apis/resource.k8s.io/v1beta2", resources, {})["components"]["schemas"]
    kinds = schemas["io.k8s.api.resource.v1.DeviceClass"]["x-kubernetes-group-version-kind"]
    assert {"group": "resource.k8s.io", "version": "v1beta2", "kind": "DeviceClass"} in kinds
