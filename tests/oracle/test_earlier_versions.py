"""In each earlier version, Podium answers all cases as a real kube-apiserver that emulates the version did."""

from __future__ import annotations

import pytest

from tests.oracle.podium import collect_responses
from tests.oracle.test_oracle import KNOWN_DIFFERENCES, expected_response, load_recorded
from tests.oracle.versions import EARLIER_VERSIONS, VARIANTS, load_known_differences, load_variant

pytestmark = [pytest.mark.slow, pytest.mark.real_loop]


@pytest.mark.parametrize("version", EARLIER_VERSIONS)
def test_podium_answers_as_an_earlier_kubernetes(version, tmp_path):
    changed, known = load_variant(version)["changed"], KNOWN_DIFFERENCES | load_known_differences(version)
    for group, responses in collect_responses(tmp_path, VARIANTS[version]).items():
        recorded = load_recorded(group) | changed[group]
        for name, response in responses.items():
            if f"{group}: {name}" not in known:
                assert response == expected_response(recorded[name]), f"{group}: {name}"
