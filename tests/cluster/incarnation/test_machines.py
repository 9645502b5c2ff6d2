"""The nodes that the state may lose, and the volume directories that it does not know."""

from functools import partial

import pytest

from actors import Refused, child
from orchestrator.api.volumes import LOCAL_PROVISIONER, PROVISIONED_BY, build_node_affinity
from orchestrator.client.kinds import NODES, PERSISTENTVOLUMES
from orchestrator.client.nodes.incarnation import FIRST_INCARNATION, RESTORE
from orchestrator.client.nodes.volumes import VolumeDirectory
from orchestrator.cluster.incarnation.machines import AUDIT_SECONDS, NodeRecorder, VolumeAuditor
from orchestrator.cluster.incarnation.record import read_incarnation_record, update_incarnation_record
from tests.controllers.volume_builders import volume
from tests.support.degradations import read_causes
from tests.support.harness import InformerHarness


@pytest.fixture
async def harness():
    async with InformerHarness.start() as started:
        yield started


async def test_a_node_is_missing_until_the_state_has_had_it_again(harness, tmp_path):
    async def read_nodes():
        await harness.settle(1)
        record = read_incarnation_record(tmp_path)
        return record.nodes, record.missing_nodes

    update_incarnation_record(tmp_path, missing_nodes=("early", "late"))
    for name in ("own", "early"):
        await harness.client.create(NODES, {"metadata": {"name": name}})
    await harness.system.spawn(child(partial(NodeRecorder, harness.informers, tmp_path, {"own"})), name="recorder")
    assert await read_nodes() == (("early",), ("late",))
    await harness.client.create(NODES, {"metadata": {"name": "late"}})
    assert await read_nodes() == (("early", "late"), ())
    await harness.client.delete(NODES, "late")
    assert await read_nodes() == (("early",), ())


async def test_directories_without_a_volume_are_reported_after_the_state_has_gone_back(harness, tmp_path):
    directories = {"n1": ("held",), "n2": ("held", "unknown", "unplaced")}

    async def ask_node(node, request):
        if node.name not in directories:
            raise Refused("failed", "it is off")
        return VolumeDirectory((node.name,), request.path, siblings=directories[node.name])

    async def read_report():
        await harness.settle(AUDIT_SECONDS + 1)
        return read_causes(harness.system).get("stray-volumes")

    for name in ("n0", "n1", "n2"):
        await harness.client.create(NODES, {"metadata": {"name": name}})
    for name, affinity in (("held", {"nodeAffinity": build_node_affinity(("n1",))}), ("unplaced", {})):
        spec = volume(name)["spec"] | {"hostPath": {"path": f"/data/claims/{name}"}} | affinity
        metadata = {"name": name, "annotations": {PROVISIONED_BY: LOCAL_PROVISIONER}}
        await harness.client.create(PERSISTENTVOLUMES, {"metadata": metadata, "spec": spec})
    await harness.system.spawn(child(partial(VolumeAuditor, harness.informers, tmp_path, ask_node)), name="auditor")
    assert await read_report() is None
    update_incarnation_record(tmp_path, incarnation=FIRST_INCARNATION.build_successor(RESTORE, 1000))
    assert await read_report() == "/claims/held on n2, /claims/unknown on n2"
    directories["n2"] = ("unplaced",)
    assert await read_report() is None
