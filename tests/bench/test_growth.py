"""The benchmark of growth covers every component, and its counts find a scan."""

import pytest

from bench.growth.axis import load_axes
from bench.growth.scans import SOURCE, find_scans
from orchestrator.client.kinds import PODS
from orchestrator.controllers.registry import CONTROLLERS
from orchestrator.controllers.workloads.replicaset import ReplicaSetController
from orchestrator.scheduler.profiles.plugin_points import POINTS_BY_PLUGIN

pytestmark = pytest.mark.slow


def test_every_controller_and_scheduler_plugin_has_an_axis():
    covered = {name for axis in load_axes().values() for name in axis.covers}
    assert covered == {*(entry.name for entry in CONTROLLERS), *POINTS_BY_PLUGIN}


@pytest.mark.parametrize("scan", ["[key for key in pods.keys() if not key]", "pods.list()"])
def test_the_counts_find_a_planted_scan_of_all_pods(monkeypatch, scan):
    source = f"def scan_pods(self, key):\n pods = self.cache(PODS)\n {scan}\n return reconcile(self, key)"
    names = {"PODS": PODS, "reconcile": ReplicaSetController.reconcile}
    exec(compile(source, SOURCE / "controllers/planted.py", "exec"), names)
    monkeypatch.setattr(ReplicaSetController, "reconcile", names["scan_pods"])
    assert any("planted.py:3 scan_pods" in finding for finding in find_scans(load_axes()["deployments"]))
