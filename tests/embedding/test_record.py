"""What a cluster enters into its record: invented results, and rules and faults that were unused."""

import pytest

from orchestrator import Behaviour, Cluster, Rule
from orchestrator.embedding.faults import CrashAfterWrite, Lag
from orchestrator.embedding.verbs import get_runtime
from orchestrator.kubelet.runtime.errors import RuntimeFailure

JOB_LABEL = {"batch.kubernetes.io/job-name": "migrate"}
FAILING = {"name": "main", "image": "app", "command": ["sh", "-c"], "args": ["exit 1"]}
UNRUN = "`sh -c 'exit 1'` of the image app"


@pytest.fixture
async def cluster():
    async with Cluster(nodes=1, clock="virtual") as started:
        yield started


def list_notices(cluster):
    return [notice.text for notice in get_runtime(cluster).record.read_findings().notices]


async def run_pod(cluster, labels=None, **spec):
    spec = {"restartPolicy": "Never", "containers": [{"name": "main", "image": "app"}], **spec}
    await cluster.apply({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a", "labels": labels}, "spec": spec})
    await cluster.advance(10)


@pytest.mark.parametrize(
    ("behaviour", "labels", "spec", "notices"),
    [
        (None, JOB_LABEL, {"containers": [FAILING]}, [UNRUN]),
        (None, {}, {"initContainers": [FAILING | {"name": "first"}]}, [UNRUN]),
        (Behaviour(start_seconds=1), JOB_LABEL, {"containers": [FAILING]}, [UNRUN]),
        (Behaviour(run_seconds=0), JOB_LABEL, {"containers": [FAILING]}, []),
        (None, JOB_LABEL, {}, []),
        (None, {}, {"containers": [FAILING]}, []),
    ],
)
async def test_a_command_is_named_if_its_container_ends_by_default(cluster, behaviour, labels, spec, notices):
    cluster.behave(*([Rule(behaviour)] if behaviour else []))
    await run_pod(cluster, labels, **spec)
    assert list_notices(cluster) == notices


async def test_only_the_requests_that_no_rule_describes_are_named(cluster):
    await run_pod(cluster)
    runtime = get_runtime(cluster).node_factory.simulation.runtimes["node-1"]
    [pod] = runtime.pods_nowait()
    for command in (["false"], ["tar", "-xf", "-"]):
        with pytest.raises(RuntimeFailure):
            await runtime.open_exec(pod.containers[0].id, command, tty=False, stdin=False)
    await runtime.exec(pod.containers[0].id, ["hook"], 1)
    with pytest.raises(ConnectionRefusedError):
        runtime.open_port(pod.uid, 80)
    cluster.behave(Rule(Behaviour(commands=lambda command: (0, ""), http={"/": (200, "")})))
    await runtime.open_exec(pod.containers[0].id, ["described"], tty=False, stdin=False)
    runtime.open_port(pod.uid, 81)
    assert list_notices(cluster) == [
        "the exec `false` in pod default/a",
        "the copy `tar -xf -` in pod default/a",
        "the connection to port 80 of pod default/a",
    ]


async def test_rules_that_matched_no_container_are_named(cluster):
    cluster.behave(Rule(Behaviour(exit_code=3), image="app"))
    cluster.behave(Rule(Behaviour(start_seconds=1), image="ap*"), Rule(Behaviour(), label="app", value="web"))
    await run_pod(cluster)
    assert list_notices(cluster) == [
        "the rule for the image app (exit_code=3), which a later behave() replaced",
        "the rule for the image * with the label app=web ()",
    ]


async def test_a_rule_for_a_running_container_is_used(cluster):
    await run_pod(cluster)
    cluster.behave(Rule(Behaviour(cpu_millis=500), image="app"))
    cluster.behave()
    assert list_notices(cluster) == []


PROBE = {"tcpSocket": {"port": 80}, "initialDelaySeconds": 20}
PROBED = {"name": "main", "image": "app", "readinessProbe": PROBE, "livenessProbe": PROBE}
LIMITED = PROBED | {"resources": {"limits": {"memory": "64Mi"}}}


def list_causes(cluster):
    return [notice.cause for notice in get_runtime(cluster).record.read_findings().notices]


@pytest.mark.parametrize(
    "fields",
    [
        {"run_seconds": 20, "exit_code": 1},
        {"ready": False},
        {"flapping": (25, 25)},
        {"healthy_seconds": 30},
        {"start_seconds": 20, "memory_bytes": 2**30},
    ],
)
async def test_a_rule_that_stages_a_failure_is_used_when_the_failure_happens(cluster, fields):
    cluster.behave(Rule(Behaviour(**fields)))
    await run_pod(cluster, containers=[LIMITED])
    assert list_causes(cluster) == ["failure"]
    await cluster.advance(60)
    assert list_causes(cluster) == []


@pytest.mark.parametrize(
    ("fields", "causes"),
    [({"exit_code": 1}, ["failure"]), ({"pull_error": "no"}, ["failure"]), ({"stop_exit_code": 1}, [])],
)
async def test_a_late_rule_is_used_only_if_its_failure_can_still_happen(cluster, fields, causes):
    await run_pod(cluster)
    cluster.behave(Rule(Behaviour(**fields)))
    assert list_causes(cluster) == ["failure"]
    await cluster.delete("pod/a")
    await cluster.advance(60)
    assert list_causes(cluster) == causes


async def test_a_failure_in_a_fork_counts_for_the_rule_of_the_original(cluster):
    cluster.behave(Rule(Behaviour(exit_code=1)))
    async with cluster.fork() as copy:
        await run_pod(copy)
    assert get_runtime(cluster).record.read_findings().format_lines() == []


async def test_a_crash_counts_for_its_rule_after_that_rule_was_replaced(cluster):
    cluster.behave(Rule(Behaviour(run_seconds=20, exit_code=1)))
    await run_pod(cluster)
    cluster.behave()
    await cluster.advance(60)
    assert list_causes(cluster) == []


@pytest.mark.parametrize(
    ("label", "policy", "reason"),
    [("cached", "Always", None), ("other", "Always", "ImagePull"), ("other", "Never", "ErrImageNeverPull")],
)
async def test_the_first_matching_rule_decides_a_pull(cluster, label, policy, reason):
    cluster.behave(Rule(Behaviour(), label="cached"), Rule(Behaviour(pull_error="denied")))
    await run_pod(cluster, {label: "yes"}, containers=[{"name": "main", "image": "app", "imagePullPolicy": policy}])
    state = (await cluster.get("pod/a")).status.containerStatuses[0].state
    assert reason in state.waiting.reason if reason else state.running
    [unused] = list_notices(cluster)
    assert ("cached" if reason else "denied") in unused


async def test_the_pod_of_a_job_with_a_manual_selector_completes(cluster):
    template = {"metadata": {"labels": {"a": "b"}}, "spec": {"restartPolicy": "Never", "containers": [FAILING]}}
    spec = {"manualSelector": True, "selector": {"matchLabels": {"a": "b"}}, "template": template}
    await cluster.apply({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "a"}, "spec": spec})
    await cluster.wait("job/a", "Complete")
    assert list_notices(cluster) == [UNRUN]


async def test_an_inline_volume_without_its_driver_is_named_but_fails_no_strict_run(cluster):
    await cluster.apply({"apiVersion": "storage.k8s.io/v1", "kind": "CSIDriver", "metadata": {"name": "a"}, "spec": {}})
    volumes = [{"name": f"of-{name}", "csi": {"driver": name}} for name in "ab"]
    mounts = [{"name": f"of-{name}", "mountPath": f"/{name}"} for name in "ab"]
    await run_pod(cluster, volumes=volumes, containers=[{"name": "main", "image": "app", "volumeMounts": mounts}])
    assert list_notices(cluster) == ["the CSI driver b of its volume of-b"]
    assert not get_runtime(cluster).record.read_findings().fails_strict_run()


@pytest.mark.parametrize(
    ("inject", "messages"),
    [
        (lambda faults: faults.cut_watches("pods/log"), ["a fault found nothing to hit"]),
        (lambda faults: faults.cut_watches("pods"), []),
        (lambda faults: faults.fail_pull("other"), ["a fault found nothing to hit"]),
        (lambda faults: faults.fail_pull("app"), []),
        (lambda faults: faults.do(Lag(1, "pod")), ["a fault found nothing to hit"]),
        (lambda faults: faults.do(Lag(1, "pods")), []),
        (lambda faults: faults.do(CrashAfterWrite("nodes/node-1", "nobody")), ["a fault found nothing to hit"]),
        (lambda faults: faults.fail_pod("delete", times=2), ["a fault hit 1 of 2 times"]),
        (lambda faults: faults.drop(1e-9), ["a fault hit 0 times"]),
        (lambda faults: faults.refuse(500, "system:node:*", path="pods/status", times=1), []),
        (lambda faults: faults.outage(1), []),
    ],
)
async def test_a_fault_with_too_little_effect_is_a_notice_and_no_warning(cluster, inject, messages):
    await inject(cluster.faults)
    await run_pod(cluster)
    await cluster.faults.heal()
    assert [text.partition(":")[0] for text in list_notices(cluster)] == messages
    assert get_runtime(cluster).take_fault_warnings() == []


async def test_a_replaced_fault_keeps_its_warning(cluster):
    await cluster.faults.refuse(500, "nobody")
    await cluster.faults.refuse(429, "nobody")
    warning = "a fault never matched a request: answer the requests of nobody with 500"
    assert [get_runtime(cluster).take_fault_warnings() for _ in range(2)] == [[warning], []]
    assert list_notices(cluster) == [warning, "a later call replaced a fault: answer the requests of nobody with 500"]


async def test_arguments_that_cannot_mean_what_they_say_are_refused(cluster):
    for options in ({"all_namespaces": True}, {"label_selector": "app"}, {"limit": 1}, {"app": None}, {"ready": True}):
        with pytest.raises(TypeError, match=f"{next(iter(options))}: "):
            await cluster.list("pods", **options)
    with pytest.raises(TypeError, match="only list selects fields"):
        cluster.watch("pods", fields="spec.nodeName")
    with pytest.raises(ValueError, match="None for all namespaces"):
        await cluster.list("pods", namespace="*")
    with pytest.raises(ValueError, match="expected one name"):
        await cluster.find("pod/a", "kube-system")
    await run_pod(cluster, {"name": "a", "version": "1"})
    assert len(await cluster.list("pods", name="a", version=1)) == 1


@pytest.mark.parametrize("is_probed", [True, False])
async def test_a_rule_of_http_errors_is_used_by_a_probe_or_a_connection(cluster, is_probed):
    cluster.behave(Rule(Behaviour(http={"/": (500, "broken")})))
    probe = {"httpGet": {"port": 80}, "initialDelaySeconds": 20}
    await run_pod(cluster, containers=[PROBED | {"livenessProbe": probe}])
    assert list_causes(cluster) == ["failure"]
    if is_probed:
        await cluster.advance(60)
    else:
        runtime = get_runtime(cluster).node_factory.simulation.runtimes["node-1"]
        runtime.open_port(runtime.pods_nowait()[0].uid, 80)
    assert list_causes(cluster) == []
