"""The workloads of a laptop's cluster, and what must hold for them. Each check raises ``AssertionError``."""

import json
import shlex

from tests.e2e.workloads import PORT, deployment, pod, service, shell
from tests.laptop.machine import NEIGHBOUR
from tests.support.polling import block_until

RECOVERY_SECONDS = 180
NODE_PORT = 30080
DATABASE_ID = 999
TRUE_WARNINGS = ("kubectl", "kubeconfig", "limits")
"""The subjects of ``podium doctor`` about kubectl, which the user has not set up, and about missing cgroups."""


def build_server(name, **fields):
    script = f"echo {name} >/www/index.html; exec httpd -f -p {PORT} -h /www"
    probe = {"httpGet": {"port": "http"}, "initialDelaySeconds": 1}
    return shell("docker", script, ports=[{"name": "http", "containerPort": PORT}], readinessProbe=probe, **fields)


def deploy_workloads(laptop):
    """``web`` serves a claim, and ``client`` may reach it. No traffic may enter or leave ``isolated``.

    Like a database, ``client`` runs as a user of its own, and has a claim whose files no other user can read.
    """
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}}
    policy = {"podSelector": {"matchLabels": {"app": "isolated"}}, "policyTypes": ["Ingress", "Egress"]}
    server = build_server("web", volumeMounts=[{"name": "data", "mountPath": "/www/data"}])
    database = shell(
        "docker",
        "exec sleep 1000000",
        securityContext={"runAsUser": DATABASE_ID, "runAsGroup": DATABASE_ID},
        volumeMounts=[{"name": "data", "mountPath": "/database"}],
    )
    laptop.apply(
        {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data"}, "spec": claim},
        {"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": "deny"}, "spec": policy},
        deployment("web", server, volumes=[{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]),
        service("web", type="NodePort", ports=[{"port": 80, "targetPort": "http", "nodePort": NODE_PORT}]),
        {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "database"}, "spec": claim},
        pod("client", database, volumes=[{"name": "data", "persistentVolumeClaim": {"claimName": "database"}}]),
        pod("isolated", build_server("isolated")),
    )


def run_in_pod(laptop, name, script):
    return laptop.run(f"podium exec {name} -- sh -c {shlex.quote(script)}")


def fetch(laptop, name, *hosts):
    """The page of each host as the pod ``name`` gets it, or "nothing"."""
    requests = (f'echo {host} "$(busybox timeout 4 wget -qO- http://{host} || echo nothing)" &' for host in hosts)
    pages = dict(line.split(maxsplit=1) for line in run_in_pod(laptop, name, f"{' '.join(requests)} wait").splitlines())
    return [pages.get(host) for host in hosts]


def check_pods_are_ready(laptop):
    pods = json.loads(laptop.run("podium get pods -o json"))["items"]
    ready = [
        item["metadata"]["labels"]["app"]
        for item in pods
        if any((entry["type"], entry["status"]) == ("Ready", "True") for entry in item["status"].get("conditions", ()))
    ]
    assert (ready, len(pods)) == (["client", "isolated", "web"], 3), f"of {len(pods)} pods, these are ready: {ready}"


def check_services_answer(laptop):
    pages = fetch(laptop, "client", "web", NEIGHBOUR)
    assert pages == ["web", "neighbour"], f"a pod gets {pages} from a Service and from the network"
    assert laptop.run(f"busybox timeout 4 busybox wget -qO- http://127.0.0.1:{NODE_PORT}") == "web\n"


def check_name_server_is_current(laptop):
    answer = run_in_pod(laptop, "client", "nslookup -type=a intranet.test.")
    assert f"Address: {laptop.name_servers[-1]}\n" in answer, answer


def check_forbidden_traffic_is_blocked(laptop):
    query = "podium get pod/isolated service/web -o 'jsonpath={..status.podIP} {..spec.clusterIP}'"
    isolated, web = laptop.run(query).split()
    pages = fetch(laptop, "isolated", f"127.0.0.1:{PORT}", web, NEIGHBOUR)
    pages += fetch(laptop, "client", f"{isolated}:{PORT}", web)
    assert pages == ["isolated", "nothing", "nothing", "nothing", "web"], f"the policy lets these pages pass: {pages}"


def check_old_addresses_are_blocked(laptop):
    if old := laptop.addresses[:-1]:
        assert fetch(laptop, "isolated", *old) == ["nothing"] * len(old), f"the isolated pod reaches one of {old}"


def check_claim_has_data(laptop, lines):
    """Each claim has the numbers below ``lines``. The check appends the next number."""
    for name, folder in (("deployment/web", "/www/data"), ("client", "/database/private")):
        script = f"umask 77; mkdir -p {folder}; cd {folder}; touch log; cat log; echo {lines} >>log"
        found = run_in_pod(laptop, name, script).split()
        assert found == list(map(str, range(lines))), f"expected {lines} lines in {folder}, found {found}"
    owners = run_in_pod(laptop, "client", "cd /database; busybox stat -c %u:%g:%a private private/log").split()
    assert owners == [f"{DATABASE_ID}:{DATABASE_ID}:{mode}" for mode in (700, 600)], f"the database has {owners}"


def check_why_finds_no_problem(laptop):
    answer = laptop.run("podium why")
    assert answer.startswith("no problem"), answer


def check_doctor_finds_no_problem(laptop):
    findings = json.loads(laptop.run("podium doctor -o json || true"))
    problems = [entry for entry in findings if entry["severity"] != "ok" and entry["subject"] not in TRUE_WARNINGS]
    assert not problems, problems


def wait_for(check, laptop):
    options = {"timeout_seconds": RECOVERY_SECONDS, "interval_seconds": 4, "retry_on": (AssertionError,)}
    block_until(lambda: check(laptop) or True, description=check.__name__, **options)


def wait_for_workloads(laptop):
    """The Services come first, because a pod's status may still be that from before the event."""
    wait_for(check_services_answer, laptop)
    wait_for(check_pods_are_ready, laptop)


def check_cluster(laptop, step_number):
    """A policy and a claim get no second try. The other checks wait for the cluster to recover."""
    wait_for_workloads(laptop)
    check_forbidden_traffic_is_blocked(laptop)
    check_claim_has_data(laptop, step_number)
    wait_for(check_name_server_is_current, laptop)
    wait_for(check_old_addresses_are_blocked, laptop)
    wait_for(check_why_finds_no_problem, laptop)
    wait_for(check_doctor_finds_no_problem, laptop)
