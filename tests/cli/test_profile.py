"""``podium profile`` and its flame graph."""

from contextlib import closing

import pytest

from orchestrator.cli.profile import PROFILE_PATH, list_busiest_actors
from orchestrator.cli.profile.flame_graph import render_flame_graph
from orchestrator.cli.remote.access import load_access
from orchestrator.cli.remote.connection import ApiConnection
from tests.cli.podium_cli import PodiumCli

STACKS = [
    {"actor": "store", "frames": [0], "seconds": 1.0},
    {"actor": "scheduler", "frames": [0, 1], "seconds": 2.0},
    {"actor": "scheduler", "frames": [0], "seconds": 1.0},
]
FRAMES = [["receive", "a.py:1"], ["<lambda>", "b.py:2"]]
PROFILE = {
    "seconds": 10,
    "processes": [
        {"process": "podium", "samples": 400, "frames": FRAMES, "stacks": STACKS, "error": ""},
        {"process": "w1", "samples": 0, "frames": [], "stacks": [], "error": "no reply"},
    ],
}


def test_a_box_includes_the_time_of_its_callees():
    page = render_flame_graph(PROFILE, "server")
    assert "receive (a.py:1): 3,000 ms, 75.0%" in page
    assert "&lt;lambda&gt; (b.py:2): 2,000 ms, 50.0%" in page
    assert "The process w1 is missing: no reply" in page
    assert list_busiest_actors(PROFILE)[1] == ["podium", "scheduler", "3.00s", "30.0%"]


@pytest.mark.slow
@pytest.mark.real_loop
def test_a_daemon_is_profiled_with_its_worker_process(tmp_path):
    podium, report = PodiumCli(tmp_path), tmp_path / "profile.html"
    data_dir = ("--data-dir", str(tmp_path / "data"))
    podium.says("up", "--detach", *data_dir, "--runtime=simulated", "--listen=127.0.0.1:0", "--place=scheduler=w1")
    try:
        output = podium.says("profile", *data_dir, "--duration", "0.2", "--report", str(report))
        assert "up to 120 seconds" in podium.refuses("profile", *data_dir, "--duration", "1h")
        connection = ApiConnection(load_access(podium.environment["KUBECONFIG"], None, {}, tmp_path))
        with closing(connection):
            processes = connection.get(PROFILE_PATH, {"seconds": "0.01"})["processes"]
    finally:
        podium.run("down", *data_dir)
    assert output.startswith("PROCESS")
    assert "CPU profile of https://" in report.read_text()
    assert [(process["process"], process["error"]) for process in processes] == [("podium", ""), ("podium-w1", "")]
