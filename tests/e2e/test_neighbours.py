"""A cluster loses no request while another one on the same machine starts and stops, again and again.

``pytest -m nightly FILE`` does that twenty times.
"""

import os
from pathlib import Path

import pytest

from tests.e2e.daemon import Daemon
from tests.e2e.load_generator import MIN_RATE, LoadGenerator
from tests.e2e.traffic import deploy_web, start_daemon

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="cluster addresses need root")


@pytest.mark.nightly
@pytest.mark.parametrize("times", [pytest.param(2, marks=pytest.mark.e2e), 20])
def test_no_request_fails_while_another_cluster_starts_and_stops(
    newest_kubectl: Path, tmp_path: Path, times: int
) -> None:
    with start_daemon(Daemon(tmp_path / "first", "process", newest_kubectl)) as space:
        load = LoadGenerator(*deploy_web(space, replicas=2))
        load.start()
        try:
            for _ in range(times):
                other = Daemon(tmp_path / "other", "process", newest_kubectl)
                other.up()
                other.down()
        finally:
            load.stop()
    assert load.failures == []
    assert load.rate >= MIN_RATE
