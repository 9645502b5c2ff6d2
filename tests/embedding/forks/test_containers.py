"""The containers of a copy go on from where those of the original are."""

import json
from contextlib import asynccontextmanager

import pytest

from orchestrator import Behaviour, Cluster, Rule
from orchestrator.client.kinds import EVENTS, NODES, PODS
from orchestrator.embedding.cluster import Fork
from tests.embedding.forks.objects import build

RULES = [
    Rule(Behaviour(run_seconds=300, timed_lines=((1, "early"), (200, "late"))), image="batch"),
    Rule(Behaviour(run_seconds=5, log_lines=("done",)), image="brief"),
    Rule(Behaviour(run_seconds=2, exit_code=1, log_lines=("boom",)), image="crashing"),
    Rule(Behaviour(run_seconds=60, exit_code=1), image="failing"),
    Rule(Behaviour(ready_after_seconds=250), image="warming"),
    Rule(Behaviour(healthy_seconds=250), image="wedging"),
    Rule(Behaviour(memory_curve=lambda age, now: age * 2**20), image="leaking"),
    Rule(Behaviour(start_seconds=200), image="sluggish"),
]
PROBE = {"tcpSocket": {"port": 80}}
SIDECAR = {"name": "sidecar", "image": "app", "restartPolicy": "Always", "startupProbe": PROBE}


def build_spec(image="app", container=None, **fields):
    return {"containers": [{"name": "main", "image": image, **(container or {})}], **fields}


SPECS = {
    "a server": build_spec(container={"readinessProbe": PROBE, "livenessProbe": PROBE, "startupProbe": PROBE}),
    "a pod in the node's network": build_spec(hostNetwork=True),
    "a task that is under way": build_spec("batch", restartPolicy="Never"),
    "a task that has ended": build_spec("brief", restartPolicy="Never"),
    "an init container that has ended": build_spec(initContainers=[{"name": "init", "image": "brief"}, SIDECAR]),
    "an init container that runs": build_spec(initContainers=[SIDECAR, {"name": "init", "image": "batch"}]),
    "a task with a sidecar": build_spec("batch", restartPolicy="Never", initContainers=[SIDECAR]),
    "a container in back-off": build_spec("crashing"),
    "an init container in back-off": build_spec(initContainers=[{"name": "init", "image": "crashing"}]),
    "a container between two crashes": build_spec("failing"),
    "a container that is not ready yet": build_spec("warming", {"readinessProbe": PROBE}),
    "a container that will fail its probe": build_spec("wedging", {"livenessProbe": PROBE}),
    "a container that will exceed its memory": build_spec("leaking", {"resources": {"limits": {"memory": "250Mi"}}}),
    "a pod with a deadline": build_spec(activeDeadlineSeconds=250),
}


@asynccontextmanager
async def run_pod(spec, rules=RULES, **options):
    async with Cluster(clock="virtual", behaviours=rules, **options) as cluster:
        await cluster.apply(build("Pod", "a", spec=spec))
        await cluster.advance(140)
        yield cluster


async def read_status(cluster):
    return (await cluster.client.get(PODS, "a", "default"))["status"]


async def list_pod_events(cluster):
    events = (await cluster.client.list(EVENTS, "default")).objects()
    return {event["metadata"]["name"]: event["count"] for event in events if event["involvedObject"]["kind"] == "Pod"}


def summarize(status):
    containers = (*status.get("initContainerStatuses", ()), *status["containerStatuses"])
    return status["phase"], [(each["restartCount"], each["ready"], *each["state"]) for each in containers]


@pytest.mark.parametrize("name", SPECS)
async def test_a_pod_has_the_same_status_and_the_same_future_in_the_copy(name):
    async with run_pod(SPECS[name]) as cluster, cluster.fork() as fork:
        assert await read_status(fork) == await read_status(cluster)
        await cluster.advance(fork.system.clock.time() - cluster.system.clock.time())
        for _ in range(6):
            await cluster.advance(47)
            await fork.advance(47)
            assert summarize(await read_status(fork)) == summarize(await read_status(cluster))


async def test_pods_that_keep_running_get_no_write_and_no_event():
    template = {"metadata": {"labels": {"app": "web"}}, "spec": SPECS["an init container that has ended"]}
    spec = {"replicas": 3, "selector": {"matchLabels": {"app": "web"}}, "template": template}
    async with run_pod(SPECS["a server"]) as cluster:
        await cluster.apply(build("Deployment", "web", "apps/v1", spec=spec))
        debugger = {"spec": {"ephemeralContainers": [{"name": "debugger", "image": "app"}]}}
        await cluster.patch("pod/a", debugger, subresource="ephemeralcontainers")
        await cluster.advance(60)
        async with cluster.fork() as fork:
            await fork.advance(600)
            pods = (await fork.client.list(PODS)).objects()
            assert len({pod["metadata"].pop("resourceVersion") for pod in pods}) == 4
            originals = (await cluster.client.list(PODS)).objects()
            for original in originals:
                del original["metadata"]["resourceVersion"]
            assert pods == originals  # A write would have changed the time in the managed fields.
            assert await list_pod_events(fork) == await list_pod_events(cluster)


async def test_a_job_completes_after_its_remaining_time():
    template = {"spec": SPECS["a task that is under way"]}
    async with Cluster(clock="virtual", behaviours=RULES) as cluster:
        await cluster.apply(build("Job", "work", "batch/v1", spec={"template": template}))
        await cluster.advance(200)
        async with cluster.fork() as fork:
            await fork.wait("job/work", "Complete", timeout=101)
            assert fork.age() > 98


async def test_logs_have_the_lines_of_the_whole_run():
    async with run_pod(SPECS["a task that is under way"]) as cluster, cluster.fork() as fork:
        assert await fork.logs("pod/a") == "early\n"
        await fork.advance(70)
        assert await fork.logs("pod/a") == "early\nlate\n"


@pytest.mark.parametrize("name", ["a task that has ended", "a container in back-off"])
async def test_a_container_that_has_exited_keeps_its_log(name):
    async with run_pod(SPECS[name]) as cluster, cluster.fork() as fork:
        assert await fork.logs("pod/a") == await cluster.logs("pod/a") != ""


async def test_a_container_that_was_starting_counts_no_restart():
    async with run_pod(build_spec("sluggish")) as cluster, cluster.fork() as fork:
        await fork.advance(210)
        assert summarize(await read_status(fork)) == ("Running", [(0, True, "running")])


@pytest.mark.parametrize("service_cidr", ["10.96.0.0/16", "10.96.0.0/16,fd00:10:96::/112"])
async def test_a_new_pod_gets_no_address_of_a_resumed_pod(service_cidr):
    async with run_pod(build_spec(), service_cidr=service_cidr) as cluster, cluster.fork() as fork:
        await fork.apply(build("Pod", "b", spec=build_spec()))
        await fork.wait("pod/b", "Ready")
        assert await read_status(fork) == await read_status(cluster)
        assert len({pod.status.podIP for pod in await fork.list("pods")}) == 2


async def test_a_power_cut_ends_a_resumed_container():
    async with run_pod(build_spec()) as cluster, cluster.fork() as fork:
        await fork.power_off("node-1")
        await fork.revive("node-1")
        await fork.advance(20)
        assert summarize(await read_status(fork)) == ("Running", [(1, True, "running")])


async def test_a_coroutine_starts_again():
    starts = []

    async def play(stage):
        starts.append(stage.pod)
        await stage.stopping.wait()

    async with run_pod(build_spec(), [Rule(Behaviour(play=play))]) as cluster, cluster.fork() as fork:
        assert starts == ["default/a"] * 2
        assert summarize(await read_status(fork)) == ("Running", [(0, True, "running")])


async def dump_as_real_cluster(cluster):
    """The nodes and pods, with the names that containerd gives to containers and images."""
    objects = [obj for kind in (NODES, PODS) for obj in (await cluster.client.list(kind)).objects()]
    objects = json.loads(json.dumps(objects).replace("simulated://", "containerd://f00"))
    status = objects[-1]["status"]
    status["hostIP"], status["hostIPs"] = "192.0.2.1", [{"ip": "192.0.2.1"}]
    status["containerStatuses"][0]["image"] = "docker.io/library/other:latest"
    return objects


async def test_the_containers_of_an_engine_resume():
    async with run_pod(build_spec("failing")) as cluster:
        dump = await dump_as_real_cluster(cluster)
        before = dump[-1]["status"]["containerStatuses"][0]
    async with Fork(dump) as fork:
        await fork.advance(600)
        [after] = (await read_status(fork))["containerStatuses"]
        assert (after["restartCount"], after["state"]) == (2, before["state"])
        assert after["lastState"]["terminated"]["exitCode"] == 1
        assert await list_pod_events(fork) == {}


async def test_a_crash_loop_that_no_rule_describes_does_not_end_during_the_experiment():
    async with run_pod(build_spec("crashing")) as cluster:
        dump = await dump_as_real_cluster(cluster)
    async with Fork(dump) as fork:
        await fork.advance(600)
        assert await fork.changes() == []


async def test_a_copy_sends_nothing_to_the_controllers_that_wait_for_its_objects():
    async with Cluster(clock="virtual") as cluster:
        template = {"metadata": {"labels": {"app": "web"}}, "spec": build_spec()}
        spec = {"selector": {"matchLabels": {"app": "web"}}, "template": template}
        await cluster.apply({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"}, "spec": spec})
        await cluster.settle()
        async with cluster.fork() as fork:
            await fork.patch("deployment/web", {"spec": {"replicas": 2}})
            await fork.settle()
            assert (await fork.get("deployment/web")).status.readyReplicas == 2
            assert not fork.system.dead_letters.counts


async def test_a_task_has_its_remaining_time_in_a_copy_of_the_past():
    async with run_pod(build_spec("batch", restartPolicy="Never")) as cluster:
        [mark] = await cluster.apply(build("ConfigMap", "mark"))
        await cluster.advance(200)
        assert (await read_status(cluster))["phase"] == "Succeeded"
        async with cluster.fork(at=mark.metadata.resourceVersion) as fork:
            await fork.advance(140)
            assert (await read_status(fork))["phase"] == "Running"
            await fork.advance(30)
            assert (await read_status(fork))["phase"] == "Succeeded"
