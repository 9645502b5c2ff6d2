"""Which Nodes are deleted with their member."""

import pytest

from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.client.nodes.incarnation import FIRST_INCARNATION, RECOVERY, RESTORE
from orchestrator.cluster.members.registrar import should_keep_node

BEGAN = 1_800_000_000


@pytest.mark.parametrize(
    ("cause", "heartbeat", "is_kept"),
    [(RESTORE, BEGAN - 60, True), (RESTORE, BEGAN + 60, False), (RECOVERY, BEGAN - 60, False)],
)
def test_a_node_stays_until_its_machine_has_returned_from_a_restore(cause, heartbeat, is_kept):
    node = {"metadata": {}, "status": {"conditions": [{"type": "Ready", "lastHeartbeatTime": rfc3339(heartbeat)}]}}
    assert should_keep_node(node, FIRST_INCARNATION.build_successor(cause, BEGAN)) is is_kept
