"""Podium agrees with a real kube-apiserver under other versions, gates and flags: gates, discovery and responses."""

from __future__ import annotations

import pytest

from orchestrator.api.features.apis import MISSING_APIS
from orchestrator.api.features.support import load_support
from orchestrator.apiserver.flags import read_features
from tests.oracle.podium import serve_podium
from tests.oracle.test_oracle import expected_response
from tests.oracle.versions import VARIANTS, load_known_differences, load_variant, read_discovery, send_gate_cases

pytestmark = [pytest.mark.slow, pytest.mark.real_loop]


def test_every_gate_of_the_real_server_has_a_statement_of_support():
    assert load_support().keys() == load_variant("1.37")["gates"].keys()


@pytest.mark.parametrize("variant", VARIANTS)
def test_the_same_gates_are_on(variant):
    recorded = load_variant(variant)["gates"]
    assert read_features(VARIANTS[variant]).gates == {name for name, enabled in recorded.items() if enabled}


@pytest.mark.parametrize("variant", VARIANTS)
def test_discovery_and_gated_requests_agree(variant, tmp_path):
    recorded = load_variant(variant)
    with serve_podium(tmp_path, flags=VARIANTS[variant]) as server:
        discovery, responses = read_discovery(server), send_gate_cases(server)
    assert discovery["version"] == recorded["version"]
    served = {path: entry for path, entry in discovery["resources"].items() if not path.startswith("metrics.k8s.io/")}
    expected = {
        path: entry for path, entry in recorded["resources"].items() if path.removesuffix("/status") not in MISSING_APIS
    }
    assert served == expected
    known = load_known_differences(variant)
    for name, response in responses.items():
        if name in known:
            assert response != recorded["responses"][name], f"{name} agrees now: remove it from known_versions.txt"
        else:
            assert response == expected_response(recorded["responses"][name]), name
