"""When a worker plans a pod, publishes its status and records metrics."""

from collections import defaultdict
from functools import partial

import pytest

from orchestrator.kubelet.metrics.definitions import POD_START_DURATION, POD_WORKER_DURATION
from orchestrator.kubelet.metrics.registry import Durations
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from tests.kubelet.pod_builders import container
from tests.kubelet.pods.harness import RecordingRuntime
from tests.support.degradations import read_causes

PROBE = {"tcpSocket": {"port": 80}, "periodSeconds": 10}


@pytest.mark.parametrize("does_io", [False, True])
@pytest.mark.parametrize(
    "fields", [{"image": "sick", "livenessProbe": PROBE}, {"readinessProbe": PROBE}, {"image": "missing"}]
)
async def test_probes_and_failed_pulls_do_not_delay_a_deadline(idle_node, does_io, fields):
    idle_node.RUNTIME = partial(RecordingRuntime, does_io=does_io)
    await idle_node.boot()
    await idle_node.create(container(**fields), activeDeadlineSeconds=1)
    assert (await idle_node.watch(1.5)).endswith("1 stop sandbox")


async def test_the_main_container_starts_as_soon_as_its_sidecar_passes_its_probe(node):
    probes = {"startupProbe": PROBE | {"initialDelaySeconds": 3}, "livenessProbe": PROBE | {"initialDelaySeconds": 60}}
    await node.create(initContainers=[container("side", restartPolicy="Always", **probes)])
    assert await node.watch(15) == "0 sandbox, 0 start side.0, 3 start app.0"


async def test_a_slow_start_shows_in_the_status_at_once(node):
    node.runtime.delays = {"create_sandbox": 5}
    await node.create()
    await node.watch(0.5)
    assert await node.read_states() == ["ContainerCreating"]


async def test_a_new_kubelet_changes_no_status_while_it_adopts_a_ready_pod(node):
    await node.run(container(readinessProbe=PROBE | {"periodSeconds": 1, "successThreshold": 2}))
    node.runtime.delays = {"observe": 2}
    node.fake_api.requests.clear()
    await node.restart_kubelet()
    assert (await node.watch(9), node.fake_api.requests.get("patch pods/status")) == ("", None)


async def test_a_new_kubelet_reports_a_power_cut_before_it_has_a_new_sandbox(node):
    await node.run()
    node.runtime.power_off()
    node.runtime.delays = {"create_sandbox": 5}
    await node.restart_kubelet()
    await node.watch(0.5)
    assert await node.read_states() == ["Unknown"]


async def test_a_pod_that_the_runtime_cannot_report_is_a_degradation(node):
    async def observe_others(uid):
        if uid == node.uid:
            raise RuntimeFailure("EngineFailed", "corrupt")

    await node.run()
    node.runtime.observe = observe_others
    node.runtime.notify_all_pods()
    await node.watch(61)
    assert "corrupt" in read_causes(node.system)["pod-sync"]


async def test_the_start_of_a_pod_is_measured_once_when_its_last_container_runs(node, monkeypatch):
    samples = defaultdict(list)
    monkeypatch.setattr(Durations, "observe", lambda metric, *sample: samples[metric].append(sample))
    await node.run(container(image="slow"), container("quick"), initContainers=[container("init", "once")])
    await node.watch(3)
    await node.restart_kubelet()
    await node.watch(1)
    await node.edit(containers=[container(image="slow"), container("quick", "slow")])
    await node.watch(4)
    assert samples[POD_START_DURATION] == [(pytest.approx(4, abs=0.1),)]
    assert [operation for _, operation in samples[POD_WORKER_DURATION][:2]] == ["create", "sync"]


async def test_a_settled_pod_is_not_observed_again(node):
    await node.run()
    observed_uids, observe = [], node.runtime.observe
    node.runtime.observe = lambda uid: observed_uids.append(uid) or observe(uid)
    await node.watch(9)
    assert node.uid not in observed_uids
