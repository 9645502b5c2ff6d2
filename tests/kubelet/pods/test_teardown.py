"""The end of a suspended pod, which has no plan."""

import pytest

from orchestrator.apimachinery.encoded import decode_part, encode_part
from orchestrator.kubelet.pods.observed import TerminationVerdict
from orchestrator.kubelet.pods.teardown import tear_down_pod
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from tests.kubelet.pod_builders import NOW, build_pod_state, container, deleted, manifest, observed


async def take_step(node, pod_state, seconds=0):
    await tear_down_pod(pod_state, node.runtime, lambda state: node.runtime.remove_pod(state.uid), NOW + seconds)
    return await node.watch(0)


@pytest.mark.parametrize(
    ("cause", "grace"),
    [
        ({"verdict": TerminationVerdict("Evicted", "")}, 30),
        ({"verdict": TerminationVerdict("Evicted", "", grace_seconds=5)}, 5),
        ({"stop_by": NOW + 7}, 7),
    ],
)
async def test_a_running_container_gets_one_signal_and_is_killed_after_its_grace_period(node, cause, grace):
    await node.run(container(image="stubborn"), container("done", "once"), restartPolicy="Never")
    await node.system.stop_actor(node.kubelet)
    pod_state = build_pod_state(manifest(uid=node.uid), observed(**cause))
    calls = [await take_step(node, pod_state, seconds) for seconds in (0, grace - 1, grace, grace + 1)]
    assert calls == ["0 stop app.0", "", "0 kill app.0", ""]


async def test_a_refused_signal_is_raised_after_all_containers_were_tried(node):
    await node.run(container("a"), container("b"))
    node.runtime.refused = {"stop_container"}
    with pytest.raises(RuntimeFailure):
        await take_step(node, build_pod_state(deleted(manifest(uid=node.uid))))
    assert await node.watch(0) == "0 stop a.0, 0 stop b.0"


@pytest.mark.parametrize(
    ("stored", "known", "final"),
    [("Running", None, "Failed"), ("Running", "Succeeded", "Succeeded"), ("Succeeded", None, None)],
)
async def test_a_removed_pod_fails_unless_its_end_is_known(node, stored, known, final):
    pod_state = build_pod_state(deleted(manifest()) | {"status": {"phase": stored}})
    pod_state.final_status = known and encode_part({"phase": known})
    assert await take_step(node, pod_state) == "0 remove pod"
    assert (pod_state.final_status and decode_part(pod_state.final_status)["phase"]) == final
