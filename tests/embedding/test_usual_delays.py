"""With ``delays``, a missing wait fails as it does on Kubernetes."""

import json
import subprocess
import sys

import pytest
from kubernetes import client, config

from actors.testing import run
from orchestrator import Behaviour, Rule
from orchestrator.client.kinds import NAMESPACES
from orchestrator.embedding import Cluster
from orchestrator.embedding.injection import usual_delays
from tests.cluster.objects import deployment, is_rolled_out
from tests.differential.delays import POLL_SECONDS, measure_delays

pytestmark = pytest.mark.dev_packages

RANGES = {
    "service_account": usual_delays.CONTROLLER_SECONDS,
    "definition": usual_delays.CONTROLLER_SECONDS,
    "role_binding": (0.0, 0.0),
    "quota": usual_delays.CONTROLLER_SECONDS,
    "container_start": usual_delays.KUBELET_SECONDS,
    "container_stop": usual_delays.KUBELET_SECONDS,
    "policy": usual_delays.POLICY_SECONDS,
    "webhook": usual_delays.WEBHOOK_SECONDS,
    "namespace_deletion": usual_delays.SECONDS_BY_CONTROLLER["namespace"],
}


def measure(seed, **options):
    async def run_probes():
        async with Cluster(**options) as cluster:
            return await measure_delays(cluster.client, cluster.system.clock, "busybox", rounds=2)

    return run(run_probes(), seed=seed)


def test_each_effect_is_as_late_as_its_range_says():
    delays = measure(1, delays=True)
    assert delays.keys() == RANGES.keys()
    for name, (least, most) in RANGES.items():
        assert all(least <= seconds <= 2 * most + POLL_SECONDS for seconds in delays[name]), name


def test_the_seed_varies_the_delays():
    assert measure(1, delays=True) == measure(1, delays=True) != measure(2, delays=True)


def test_the_default_has_no_delays():
    assert max(map(max, measure(1).values())) < 2 * POLL_SECONDS


async def test_delays_outlast_heal_and_settle_waits_for_them():
    async with Cluster(delays=True) as cluster:
        await cluster.faults.heal()
        await cluster.client.create(NAMESPACES, {"metadata": {"name": "shop"}})
        await cluster.advance(4)
        await cluster.client.delete(NAMESPACES, "shop")
        await cluster.advance(4)
        assert (await cluster.get("namespace/shop"))["status"]["phase"] == "Terminating"
        await cluster.settle()
        assert "shop" not in [namespace["metadata"]["name"] for namespace in await cluster.list("namespaces")]


async def test_a_rollout_completes_after_the_api_server_restarted():
    async with Cluster(nodes=2, delays=True) as cluster:
        await cluster.apply(deployment())
        assert await cluster.faults.kill("server/apiserver")
        await cluster.wait("deployment/web", is_rolled_out)


@pytest.mark.slow
@pytest.mark.parametrize(("options", "code"), [([], 0), (["--podium-delays"], 1)])
def test_the_option_of_pytest_reveals_a_missing_wait(tmp_path, options, code):
    (tmp_path / "test_hasty.py").write_text(
        "async def test_hasty(cluster):\n"
        "    await cluster.apply({'apiVersion': 'v1', 'kind': 'Namespace', 'metadata': {'name': 'shop'}})\n"
        "    await cluster.delete('namespace/shop')\n"
        "    await cluster.advance(1)\n"
        "    assert 'shop' not in [namespace.metadata.name for namespace in await cluster.list('namespaces')]\n"
    )
    command = [sys.executable, "-m", "pytest", "-p", "no:cacheprovider", *options]
    result = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert result.returncode == code, result.stdout
    assert ("test_hasty --podium-delays" in result.stdout) == bool(code)


@pytest.mark.slow
@pytest.mark.parametrize("runtime", ["simulated", "process"])
def test_the_option_of_podium_test_keeps_a_deleted_namespace_for_seconds(runtime):
    podium = f"{sys.executable} -m orchestrator.cli.main"
    script = f"{podium} create namespace shop && date +%s && {podium} delete namespace shop && date +%s"
    command = [*podium.split(), "test", "--delays", "--runtime", runtime, "--", "sh", "-c", script]
    lines = subprocess.run(command, capture_output=True, text=True, check=True).stdout.splitlines()
    started_at, ended_at = (int(line) for line in lines if line.isdecimal())
    assert ended_at - started_at >= 5


@pytest.mark.slow
def test_a_pod_that_its_kubelet_has_not_seen_is_waiting_to_start_for_a_reader_of_logs():
    pod = {"metadata": {"name": "web"}, "spec": {"nodeName": "node-1", "containers": [{"name": "app", "image": "web"}]}}
    with Cluster.start(delays=True, serve=True) as cluster:
        cluster.behave(Rule(Behaviour(start_seconds=600)))
        cluster.wait("serviceaccount/default", "exists")
        with config.new_client_from_config_dict(json.loads(cluster.kubeconfig())) as api:
            client.CoreV1Api(api).create_namespaced_pod("default", pod)
            with pytest.raises(client.ApiException, match="waiting to start") as refused:
                client.CoreV1Api(api).read_namespaced_pod_log("web", "default")
    assert refused.value.status == 400
