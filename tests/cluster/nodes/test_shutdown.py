"""How a daemon learns that its machine shuts down."""

import os
from pathlib import Path

import pytest

from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.host import shutdown_request
from orchestrator.cluster.nodes import shutdown

PERIOD = {"nodes": {"node-1": {"shutdownGracePeriod": "30s"}}}


@pytest.mark.parametrize(("pid", "expected"), [(os.getpid(), True), (1, False)], ids=["own", "earlier"])
async def test_an_order_counts_once_and_only_for_its_daemon(tmp_path: Path, pid: int, expected: bool) -> None:
    shutdown_request.request_shutdown(tmp_path, pid)
    assert [await shutdown.is_machine_shutting_down(ClusterConfig(tmp_path)) for _ in range(2)] == [expected, False]


@pytest.mark.slow
@pytest.mark.real_loop
@pytest.mark.parametrize(
    ("state", "settings", "expected"),
    [("stopping", PERIOD, True), ("degraded", PERIOD, False), ("stopping", {"maxPods": 5}, False)],
)
async def test_systemd_is_believed_by_nodes_with_a_grace_period(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, state: str, settings: dict[str, object], expected: bool
) -> None:
    (tmp_path / "systemctl").write_text(f'#!/bin/sh\n[ "$1" = is-system-running ] && echo {state}\nexit 1\n')
    (tmp_path / "systemctl").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr(shutdown, "SYSTEMD", tmp_path)
    assert await shutdown.is_machine_shutting_down(ClusterConfig(tmp_path, kubelet=settings)) is expected
