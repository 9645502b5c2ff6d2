"""The record of the router."""

from orchestrator.machine_network.router_state import STATE_FILE, RouterMode, RouterState, read_router_state

RELEASED = '{"mode":"active","reason":"","changed_sandboxes":{"abc":true},"has_node_alias":true}'
"""As release 0.6.0 wrote it."""
WITH_EGRESS_HOOK = '{"mode":"active","reason":"","changed_sandboxes":{},"has_node_alias":false,"has_egress_hook":true}'
"""As release 0.7.0 wrote it."""


def test_a_released_record_opens_whole(tmp_path):
    (tmp_path / STATE_FILE).write_text(RELEASED)
    assert read_router_state(tmp_path) == RouterState(RouterMode.ACTIVE, "", {"abc": True}, True, has_egress_hook=False)
    (tmp_path / STATE_FILE).write_text(WITH_EGRESS_HOOK)
    assert read_router_state(tmp_path) == RouterState(RouterMode.ACTIVE, has_egress_hook=True)
