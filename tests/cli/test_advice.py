"""Each command that ``podium why`` suggests is pasted, and ends the problem."""

import itertools
import json
import re
import shlex
from functools import partial
from types import SimpleNamespace

import pytest

from orchestrator import Behaviour, Rule
from orchestrator.cli.remote import watching
from tests.diagnostics.parts import HOLD_FINALIZER, object_
from tests.diagnostics.situations import pod, service, workload
from tests.support.polling import block_until

pytestmark = [pytest.mark.slow, pytest.mark.real_loop]
wait_until = partial(block_until, timeout_seconds=120)
BINDING = object_(
    "RoleBinding",
    "web",
    "subjects: [{kind: ServiceAccount, name: robot}], roleRef: {kind: ClusterRole, name: view}",
    "rbac.authorization.k8s.io/v1",
)
HOOK = """{name: check.example.com, admissionReviewVersions: [v1], sideEffects: None,
  clientConfig: {service: {name: gone, namespace: default}}}"""
WEBHOOK = object_("ValidatingWebhookConfiguration", "web", f"webhooks: [{HOOK}]", "admissionregistration.k8s.io/v1")
RELEASED_VOLUME = object_(
    "PersistentVolume",
    "web",
    "spec: {capacity: {storage: 1Gi}, accessModes: [ReadWriteOnce], hostPath: {path: /d}, "
    "claimRef: {namespace: default, name: gone, uid: 0e5d3b9c-0000-4000-8000-000000000000}}",
)
HELD = f"{{apiVersion: v1, kind: ConfigMap, metadata: {{name: web, {HOLD_FINALIZER}}}}}"
WITH_PORT = workload(container="ports: [{name: http, containerPort: 8080}]")
CASES = {
    # The object to ask about, a word of the suggested command, and the manifests and commands that cause the problem.
    "account": ("deployment/web", "serviceaccount", [workload(template="serviceAccountName: robot")]),
    "subject": ("rolebinding/web", "serviceaccount", [BINDING]),
    "replicas": ("deployment/web", "scale", [workload(more="replicas: 0")]),
    "paused": ("deployment/web", "resume", [workload(more="paused: true")]),
    "image": ("deployment/web", "undo", [workload(), "rollout status deploy/web", workload(image="missing:1")]),
    "port-number": ("service/web", "patch", [WITH_PORT, service()]),
    "port-name": ("service/web", "patch", [WITH_PORT, service(port="port: 80, targetPort: web")]),
    "node-label": ("pod/web", "label", [pod(spec="nodeSelector: {disk: ssd, zone: a}")]),
    "daemon-label": ("daemonset/web", "label", [workload("DaemonSet", template="nodeSelector: {logs: all}")]),
    "cordon": ("pod/web", "uncordon", ["cordon node-1", pod()]),
    "cordoned-node": ("node/node-1", "uncordon", ["cordon node-1"]),
    "taint": ("pod/web", "taint", ["taint nodes node-1 gpu=yes:NoSchedule", pod()]),
    "tainted-node": ("node/node-1", "taint", ["taint nodes node-1 gpu=yes:NoSchedule"]),
    "released": ("persistentvolume/web", "patch", [RELEASED_VOLUME]),
    "deleted": ("configmap/web", "undelete", [object_("ConfigMap", "web"), "delete configmap/web"]),
    "finalizer": ("configmap/web", "finalizers", [HELD, "delete configmap/web --wait=false"]),
    "webhook": ("validatingwebhookconfiguration/web", "delete", [WEBHOOK]),
}
REMOVED = ("finalizer", "webhook")


@pytest.fixture
def namespace(served_cluster, request):
    name = re.sub(r"[^a-z]+", "-", request.node.name)[-40:].strip("-")
    served_cluster.behave(Rule(Behaviour(pull_error="manifest unknown"), image="missing:1"))
    served_cluster.apply(object_("Namespace", name))
    return name


@pytest.mark.parametrize("case", CASES)
def test_the_suggested_command_ends_the_problem(served_cluster, run_podium, namespace, case):
    about, word, steps = CASES[case]
    for step in steps:
        if "kind:" in step:
            served_cluster.apply(step, namespace=namespace)
        else:
            run_podium(*step.split(), "-n", namespace)

    def ask():
        return run_podium("why", about, "-n", namespace, "--short").strip()

    def find_command():
        command = ask().partition("Next: ")[2].rpartition("podium ")[2]
        return command if word in command else None

    run_podium(*shlex.split(wait_until(find_command)))
    ending = "was deleted (by|at)|no longer exists" if case in REMOVED else "shows no problem"
    wait_until(lambda: re.search(ending, ask()))


def test_the_list_names_a_problem_and_the_same_advice(served_cluster, run_podium, namespace):
    served_cluster.apply(service("app: none"), namespace=namespace)
    assert run_podium("why", "-n", namespace).splitlines() == [
        f"1 problem in the namespace {namespace}",
        "",
        f"service/web in {namespace}",
        "  service/web has no endpoints: no pod has the labels of spec.selector app=none",
        "  Next: Correct spec.selector, or the labels of the pod template.",
    ]
    assert namespace in [entry["namespace"] for entry in json.loads(run_podium("why", "--json"))["problems"]]


def test_a_server_without_the_list_gives_the_same_list(served_cluster, run_podium, namespace, monkeypatch):
    served_cluster.apply(service("app: none"), namespace=namespace)
    from_server = run_podium("why", "-n", namespace)
    monkeypatch.setattr("orchestrator.cli.verb.why.PROBLEMS_PATH", "/podium/v1/absent")
    assert run_podium("why", "-n", namespace) == from_server


def test_a_wait_prints_a_lasting_cause_once(served_cluster, run_podium, namespace, monkeypatch):
    served_cluster.apply(workload(image="missing:1"), namespace=namespace)
    wait_until(lambda: "cannot be pulled" in run_podium("why", "deploy/web", "-n", namespace))
    # The wait's clock advances by a second at each reading, so the result does not depend on the speed of the machine.
    ticks = itertools.count()
    monkeypatch.setattr(watching, "time", SimpleNamespace(monotonic=lambda: next(ticks)))
    monkeypatch.setattr(watching, "FIRST_CHECK_SECONDS", 1)
    monkeypatch.setattr(watching, "MAX_CHECK_SECONDS", 1)
    output = run_podium("rollout", "status", "deploy/web", "-n", namespace, "--timeout=5s", code=1)
    assert output.count("cannot be pulled") == 1
