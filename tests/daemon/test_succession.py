"""Which reports of its peers stop a server."""

from dataclasses import replace

import pytest

from orchestrator.client.nodes.incarnation import FIRST_INCARNATION, RESTORE, ROLLBACK
from orchestrator.client.nodes.joining import ClusterInfo
from orchestrator.cluster.incarnation.record import IncarnationRecord
from orchestrator.cluster.keys import ensure_member_certificate
from orchestrator.daemon.joining.discovery import ServerReport
from orchestrator.daemon.succession import ServerState, judge_report
from orchestrator.pki.key_directory import KeyDirectory

RESTORED, ROLLED_BACK = (FIRST_INCARNATION.build_successor(cause, 1000) for cause in (RESTORE, ROLLBACK))


@pytest.fixture(scope="module")
def keyrings(tmp_path_factory):
    folders = [tmp_path_factory.mktemp("pki") for _ in range(2)]
    for folder in folders:
        ensure_member_certificate(folder, folder, 1, 1_800_000_000)
    return [KeyDirectory(folder).read_keyring() for folder in folders]


@pytest.mark.parametrize(
    ("own", "peer", "reason", "is_final"),
    [
        ({}, {}, None, None),
        ({"has_majority": True}, {"incarnation": RESTORED}, "new incarnation since a restore", True),
        ({}, {"incarnation": RESTORED, "id": "other"}, None, None),
        ({}, {"incarnation": RESTORED, "keys": 1}, "new incarnation", False),
        ({"has_majority": True}, {"incarnation": RESTORED, "keys": 1}, None, None),
        ({"record": IncarnationRecord(cluster_id="id", incarnation=RESTORED)}, {}, None, None),
        ({"rolled_back_to": 0}, {"incarnation": ROLLED_BACK}, None, None),
        ({"rolled_back_to": 9}, {"incarnation": ROLLED_BACK}, "new incarnation since a rollback", True),
        ({"rolled_back_to": 9}, {}, "older copy, but other members were not rolled back", False),
        ({}, {"keys": 1}, "has missed a rotation", False),
    ],
)
def test_a_server_stops_if_its_cluster_has_gone_on_without_it(keyrings, own, peer, reason, is_final):
    state = replace(ServerState(2, IncarnationRecord(cluster_id="id"), keyrings[0]), **own)
    authority = keyrings[peer.get("keys", 0)].format_authorities()
    identity = {"id": peer.get("id", "id"), "incarnation": peer.get("incarnation", FIRST_INCARNATION)}
    cluster = ClusterInfo(authority, "https://peer", "", "", "", **identity)
    refusal = judge_report(state, ServerReport(cluster.url, cluster, is_verified="keys" not in peer))
    if reason is None:
        assert refusal is None
    else:
        assert refusal.is_final is is_final
        assert reason in refusal.message
        assert refusal.message.endswith("joins this machine again and keeps its volumes")
