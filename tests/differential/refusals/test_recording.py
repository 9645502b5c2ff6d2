"""Every runtime refuses the pods that a real node refused, at the same step and for the same reason."""

import asyncio
import json

import pytest

from orchestrator import Cluster
from tests.differential.pods.fixtures import daemon  # noqa: F401
from tests.differential.refusals.cases import CASES, NEEDS_MACHINE
from tests.differential.refusals.play import RECORDING, RUNS, play_cases, play_on_cluster
from tests.e2e.conftest import containerd, newest_kubectl, runtime  # noqa: F401

SANDBOX_FAILS = "event: FailedCreatePodSandBox"
START_FAILS = "terminated: StartError 128"
REAL = {"host-ip-invalid": SANDBOX_FAILS}
SYSCTLS = dict.fromkeys(("sysctl-number", "sysctl-range", "sysctl-list"), SANDBOX_FAILS)
STRICTER = {
    "simulated": {},
    "process": REAL | SYSCTLS | {"mount-at-etc-hosts": START_FAILS},
    "docker": REAL | {"mount-at-etc-hosts": START_FAILS, "capability-unknown": "waiting: CreateContainerError"},
    "cri": REAL,
}
"""The pods that the real node ran and a runtime refuses."""


def assert_recorded_outcomes(played, runtime_name):
    recorded = {name: entry["outcome"] for name, entry in json.loads(RECORDING.read_text()).items()}
    assert {recorded[name] for name in STRICTER[runtime_name]} <= {RUNS}
    undecidable = dict.fromkeys(NEEDS_MACHINE if runtime_name == "simulated" else (), RUNS)
    assert {name: entry["outcome"] for name, entry in played.items()} == recorded | STRICTER[runtime_name] | undecidable


@pytest.mark.slow
async def test_a_simulated_node_refuses_what_the_real_node_refused():
    async with Cluster(nodes=1, clock="virtual") as cluster:
        assert_recorded_outcomes(await play_cases(cluster.client, list(CASES)), "simulated")


@pytest.mark.nightly
@pytest.mark.e2e
@pytest.mark.parametrize("runtime", ["process", "docker", "cri"], indirect=True)
def test_a_real_runtime_refuses_what_the_real_node_refused(daemon):  # noqa: F811
    assert_recorded_outcomes(asyncio.run(play_on_cluster(daemon.kubeconfig)), daemon.runtime)
