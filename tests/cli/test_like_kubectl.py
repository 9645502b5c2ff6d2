"""``wait``, ``drain`` and ``describe node`` give the results of kubectl."""

import re
import subprocess
from contextlib import suppress
from random import Random

import msgspec
import pytest

from orchestrator.apimachinery.conditions import list_conditions
from orchestrator.kubelet.pods import resize
from orchestrator.kubelet.pods.pod import PodSpec
from orchestrator.scheduler.requests import pod_requests
from podium import Unmet
from tests.controllers.manifests import build_object, build_pod, build_scalable_definition
from tests.e2e.binaries import require_binary

ALLOCATABLE = {"cpu": "700", "memory": "900Gi", "ephemeral-storage": "9G", "hugepages-2Mi": "1Gi", "a.io/gpu": "800"}
OVERHEAD = {"cpu": "15m", "memory": "10Mi"}


def run_kubectl(*arguments):
    """``run_podium`` must have written the kubeconfig."""
    command = [require_binary("kubectl-1.37"), "--cache-dir=", *arguments]
    return subprocess.run(command, capture_output=True, text=True, timeout=120, check=False).stdout


def draw_fields(random, **choices):
    return {name: random.choice(values) for name, values in choices.items() if random.random() < 0.8}


def draw_status(random):
    generations = [0, 1, 1, 2, "0", "abc", 0.5, False]
    choices = {"type": ["Ready", "ready", "Other", 1], "status": ["True", "true", "False", "Unknown"]}
    conditions = [draw_fields(random, **choices, observedGeneration=generations) for _ in range(random.randrange(4))]
    lists = [conditions] * 4 + [["Ready", *conditions], {"Ready": "True"}, "Ready"]
    status = draw_fields(random, conditions=lists, observedGeneration=generations, phase=["Up", " Up", "up", 3, True])
    return random.choice([status] * 12 + ["Ready", ["Ready"]])


def draw_pod_spec(random):
    def draw_container(name):
        requests = draw_fields(random, cpu=["0", "100m", "1", "1500m"], memory=["100M", "1Gi", "64Mi", "1500Ki"])
        limits = draw_fields(random, cpu=["2", "2500m"], memory=["2Gi", "3G"], **{"a.io/gpu": ["1", "2"]})
        return {"name": name, "image": "app", "resources": {"requests": requests, "limits": limits}}

    spec = {"containers": [draw_container(f"main-{number}") for number in range(random.randint(1, 2))]}
    spec["initContainers"] = [
        draw_container(f"init-{number}") | random.choice([{}, {"restartPolicy": "Always"}])
        for number in range(random.randrange(4))
    ]
    spec |= random.choice([{}, {}, {"resources": {"requests": draw_fields(random, cpu=["13"], memory=["20Gi"])}}])
    return spec | random.choice([{}, {"runtimeClassName": "heavy", "overhead": OVERHEAD}])


@pytest.mark.e2e
def test_waits_accept_the_objects_that_kubectl_accepts(served_cluster, run_podium):
    names = [f"p{seed}" for seed in range(60)]
    objects = [build_object("example.com/v1", "Proxy", name) | {"status": draw_status(Random(name))} for name in names]
    definition = build_scalable_definition()
    del definition["spec"]["versions"][0]["subresources"]
    served_cluster.apply([definition, *objects])
    for goal in ("condition=Ready", "condition=ready=false", "jsonpath={.status.phase}=Up", "jsonpath={.status.phase}"):
        arguments = ("wait", "proxies", "--all", f"--for={goal}", "--timeout=0s")
        outputs = run_podium(*arguments, code=1), run_kubectl(*arguments)
        accepted, expected = (set(re.findall(r"/(\w+) condition met", output)) for output in outputs)
        assert accepted == expected != set(), goal
        for name in names if goal.startswith("condition") else ():
            if any(entry.get("observedGeneration") == 0 for entry in list_conditions(objects[names.index(name)])):
                continue  # Unlike kubectl, Cluster.wait takes that generation as unset.
            result = None
            with suppress(Unmet):
                result = served_cluster.wait(f"proxy/{name}", goal, timeout=0)
            assert (result is not None) == (name in expected), (goal, name)
    assert run_podium("describe", "proxies").count("Namespace:") == len(names)


@pytest.mark.e2e
def test_describe_node_shows_the_amounts_that_kubectl_shows(served_cluster, run_podium):
    runtime_class = {"apiVersion": "node.k8s.io/v1", "kind": "RuntimeClass", "metadata": {"name": "heavy"}}
    served_cluster.apply(runtime_class | {"handler": "heavy", "overhead": {"podFixed": OVERHEAD}})
    served_cluster.apply(build_object("v1", "Node", "plain"))
    served_cluster.patch("node/plain", {"status": {"capacity": ALLOCATABLE, "allocatable": ALLOCATABLE}})
    served_cluster.apply([build_pod(f"p{seed}", nodeName="plain", **draw_pod_spec(Random(seed))) for seed in range(80)])
    served_cluster.settle()

    def read_rows(output):
        rows = map(str.split, output.partition("Non-terminated Pods")[2].splitlines())
        return [row[:10] for row in rows if row and row[0] in ("default", *ALLOCATABLE)]  # Without the age.

    rows = read_rows(run_podium("describe", "node", "plain"))
    assert rows == read_rows(run_kubectl("describe", "node", "plain"))
    assert len(rows) == 80 + len(ALLOCATABLE)


def test_kubelet_and_scheduler_agree_on_the_requests_of_a_pod():
    for seed in range(100):
        typed = msgspec.convert(spec := draw_pod_spec(Random(seed)), PodSpec)
        amounts = resize.pod_requests(typed, resize.spec_resources(typed))
        assert {name: amount for name, amount in amounts.items() if amount} == pod_requests(spec), seed


@pytest.mark.slow
def test_wait_checks_each_of_several_goals(run_podium):
    output = run_podium("wait", "node/node-1", "--for=condition=Other", "--for=condition=Ready", "--timeout=0s", code=1)
    assert "it has no condition Other" in output


@pytest.mark.slow
def test_events_for_an_object_omit_its_namesake_in_another_group(served_cluster, run_podium):
    for name, api_version in (("core", "v1"), ("custom", "longhorn.io/v1"), ("unspecified", "")):
        about = {"apiVersion": api_version, "kind": "Node", "name": "twin"}
        served_cluster.apply({"apiVersion": "v1", "kind": "Event", "metadata": {"name": name}, "involvedObject": about})
    assert sorted(run_podium("events", "--for=node/twin", "-o", "name").split()) == ["event/core", "event/unspecified"]


@pytest.mark.slow
def test_only_a_wait_for_deletion_accepts_a_selector_without_objects(served_cluster, run_podium):
    run_podium("wait", "pods", "-l", "app=absent", "--for=delete")
    run_podium("wait", "pods", "-l", "app=absent", "--for=condition=Ready", code=1)


@pytest.mark.slow
def test_a_drain_fails_if_an_evicted_pod_stays(served_cluster, run_podium):
    spec = {"nodeName": "node-1", "containers": [{"name": "main", "image": "app"}]}
    metadata = {"name": "held", "finalizers": ["example.com/hold"]}
    served_cluster.apply({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec})
    assert "still exists after the timeout" in run_podium("drain", "node-1", "--force", "--timeout=1s", code=1)
