"""Which members connect, with real TLS handshakes."""

import time
from contextlib import suppress

import pytest

from actors import System
from actors.remote_errors import PeerRefused, Unreachable
from orchestrator.client.nodes.incarnation import FIRST_INCARNATION, RESTORE, ROLLBACK
from orchestrator.cluster.incarnation.fence import IncarnationFence
from orchestrator.cluster.incarnation.record import IncarnationRecord, read_incarnation_record, write_incarnation_record
from orchestrator.cluster.keys import ensure_member_certificate
from orchestrator.cluster.membership import load_member_tls

pytestmark = pytest.mark.real_loop

FIRST, RESTORED = (FIRST_INCARNATION, False), (FIRST_INCARNATION.build_successor(RESTORE, 1000), False)
OLD_COPY, ROLLED_BACK = (FIRST_INCARNATION, True), (FIRST_INCARNATION.build_successor(ROLLBACK, 1000), False)
WITHOUT_RECORD = None


@pytest.mark.parametrize(
    ("own", "peer", "outcome"),
    [
        (FIRST, FIRST, "connected"),
        (RESTORED, RESTORED, "connected"),
        (FIRST, RESTORED, "superseded"),
        (FIRST, ROLLED_BACK, "superseded"),
        (RESTORED, FIRST, "refused"),
        (OLD_COPY, FIRST, "refused"),
        (OLD_COPY, OLD_COPY, "connected"),
        (OLD_COPY, ROLLED_BACK, "connected"),
        (FIRST, WITHOUT_RECORD, "connected"),
        (RESTORED, WITHOUT_RECORD, "refused"),
        (ROLLED_BACK, WITHOUT_RECORD, "refused"),
        (OLD_COPY, WITHOUT_RECORD, "refused"),
    ],
)
async def test_only_members_with_the_same_history_connect(tmp_path, own, peer, outcome):
    for member in (1, 2):
        ensure_member_certificate(tmp_path, tmp_path, member, time.time())
    write_incarnation_record(tmp_path, IncarnationRecord(incarnation=own[0]))
    peer_fence = peer and IncarnationFence(tmp_path / "peer", 2, *peer)
    async with System("podium-1") as first, System("podium-2") as second:
        address = await second.listen("tcp://127.0.0.1:0", load_member_tls(tmp_path, 2, peer_fence))
        with suppress(PeerRefused, Unreachable):
            await first.connect(address, load_member_tls(tmp_path, 1, IncarnationFence(tmp_path, 1, *own)))
        outcomes = ["connected"] * ("podium-2" in first.remoting.peers)
    outcomes += ["superseded"] * read_incarnation_record(tmp_path).is_superseded
    assert (outcomes or ["refused"]) == [outcome]
