"""When the taint of a device evicts the pods of a claim."""

import pytest

from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.controllers.devices.taint_eviction import compute_eviction_time

TAINT = {"key": "overheated", "effect": "NoExecute", "timeAdded": rfc3339(1000)}


@pytest.mark.parametrize(
    ("toleration", "eviction_time"),
    [({"effect": "NoExecute"}, None), ({"effect": "NoExecute", "tolerationSeconds": 30}, 1030), ({}, 1000)],
)
def test_only_a_toleration_of_the_effect_delays_the_eviction(toleration, eviction_time) -> None:
    assert compute_eviction_time(TAINT, {"tolerations": [{"operator": "Exists", **toleration}]}) == eviction_time
