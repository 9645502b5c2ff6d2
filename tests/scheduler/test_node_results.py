import random

import pytest

from orchestrator.client.kinds import DEVICECLASSES, DEVICETAINTRULES, RESOURCECLAIMS, RESOURCESLICES
from orchestrator.scheduler.constraints.terms import HOSTNAME
from orchestrator.scheduler.volumes.info import read_capacity_info
from tests.scheduler.devices import objects
from tests.scheduler.transcript import TranscriptRunner

DRIVER = "made.example.com"


def play_random_changes(seed, *, keeps_results):
    source, runner, lines = random.Random(seed), TranscriptRunner(), []
    engine = runner._engine
    runner.run("class disks")
    runner.do_driver(DRIVER, {"storageCapacity": True})
    engine.update_device_object(DEVICECLASSES, "gpu", objects.device_class(), 0)
    for step in range(70):
        node, name, amount = source.choice("abc"), f"object-{step}", source.randrange(3)
        match source.randrange(9):
            case 0 | 1:
                (runner.do_node if amount else runner.do_remove)(node, {})
            case 2:
                runner.do_volume(name, {"node": node if amount else None, "storageClassName": "disks"})
            case 3:
                runner.do_csinode(node, {"drivers": [{"name": DRIVER, "allocatable": {"count": amount}}]})
            case 4:
                report = {"storageClassName": "disks", "nodeTopology": {"matchLabels": {HOSTNAME: node}}}
                engine.update_storage_capacity(node, read_capacity_info({**report, "capacity": f"{amount}Gi"}), 0)
            case 5:
                devices = objects.resource_slice(node, objects.gpus(2 * amount)) if amount else None
                engine.update_device_object(RESOURCESLICES, node, devices, 0)
            case 6:
                rule = objects.taint_rule("rule", "NoSchedule", pool=node) if amount else None
                engine.update_device_object(DEVICETAINTRULES, "rule", rule, 0)
            case 7:
                runner.do_claim(name, {"storageClassName": "disks"})
                runner.do_pod(name, {"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": name}}]})
            case 8:
                claim = objects.claim(name) | {"metadata": {"uid": name}}
                engine.update_device_object(RESOURCECLAIMS, f"default/{name}", claim, 0)
                runner.do_pod(name, {"resourceClaims": [{"name": "gpu", "resourceClaimName": name}]})
        if not keeps_results:
            engine.snapshot.node_results.invalidate_nodes()
            engine.snapshot.devices.inventory._pools.clear()
            engine.snapshot.devices.inventory._node_devices.clear()
        lines += runner.run("decide")
    return lines, {uid: pod.node for uid, pod in engine.snapshot.placed.items()}


@pytest.mark.parametrize("seed", range(6))
def test_kept_results_give_the_same_decisions_as_new_results(seed):
    lines, placements = play_random_changes(seed, keeps_results=True)
    assert placements
    assert (lines, placements) == play_random_changes(seed, keeps_results=False)
