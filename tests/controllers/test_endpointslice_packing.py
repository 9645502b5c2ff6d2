"""New endpoints go where they cause the fewest changes of slices."""

import pytest

from orchestrator.controllers.services.endpointslice import build_slice, plan_slices
from tests.controllers.reconciles.objects import build_view
from tests.controllers.views import view


@pytest.mark.parametrize(
    ("removed", "added", "updated", "created"),
    [(0, 5, [95], []), (0, 20, [70], []), (0, 95, [], [95]), (1, 5, [54], []), (1, 60, [100, 99], [])],
)
def test_a_changed_slice_is_filled_first_and_then_the_fullest_slice_with_room(removed, added, updated, created):
    service = build_view("service web")
    endpoints = [{"targetRef": {"uid": str(number)}} for number in range(150 + added)]
    parts = endpoints[:50], endpoints[50:140], endpoints[140:150]
    slices = [view(build_slice(service, "IPv4", (), part)) for part in parts]
    wanted = {endpoint["targetRef"]["uid"]: endpoint for endpoint in endpoints[removed:]}
    planned = plan_slices(service, {("IPv4", ()): wanted}, slices)
    assert [len(manifest["endpoints"]) for manifest in planned.update] == updated
    assert [len(manifest["endpoints"]) for manifest in planned.create] == created
