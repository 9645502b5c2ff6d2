"""The example service with reminders survives the loss of its processes."""

from pathlib import Path

import pytest

from tests.actors.reservation_kills import kill_servers
from tests.store import etcd


@pytest.mark.nightly
@pytest.mark.slow
@pytest.mark.real_loop
async def test_every_reminder_fires_and_no_acknowledged_change_is_lost(tmp_path: Path) -> None:
    """SEMANTICS 25.2, 25.3"""
    with etcd.run_etcd(tmp_path / "etcd") as etcd_url:
        assert await kill_servers(etcd_url, tmp_path / "servers.log", kills=2, seed=0) > 0
