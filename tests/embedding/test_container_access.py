"""``logs``, ``exec`` and ``port_forward`` on each runtime."""

import asyncio
import select
import socket
import subprocess
import urllib.request
from contextlib import suppress

import pytest

from orchestrator.cluster.host.ports import find_free_port
from orchestrator.testing.failure import build_overview
from podium import Behaviour, Cluster, Rule, StatusError, Unmet
from tests.e2e.images import BUSYBOX, IMAGE, require_docker

SERVE = "echo hello > /tmp/index.html; exec busybox httpd -f -p $POD_IP:8080 -h /tmp"
FAIL = "echo first; sleep 1; echo last; exit 3"
RULES = [
    Rule(Behaviour(log_lines=("first",), timed_lines=((5, "last"),), exit_code=3), label="app", value="fail"),
    Rule(Behaviour(http={"/": (200, "hello\n")}, commands=lambda command: (4, "out\n"))),
]
SERVICE = {
    "apiVersion": "v1",
    "kind": "Service",
    "metadata": {"name": "web"},
    "spec": {"selector": {"app": "web"}, "ports": [{"port": 80, "targetPort": "http"}]},
}


def build_template(app, script, **container):
    container |= {"name": "main", "image": IMAGE, "command": ["busybox", "sh", "-c", script]}
    container["env"] = [{"name": "POD_IP", "valueFrom": {"fieldRef": {"fieldPath": "status.podIP"}}}]
    return {"metadata": {"labels": {"app": app}}, "spec": {"restartPolicy": "Never", "containers": [container]}}


def build_server(name):
    probe = {"httpGet": {"port": "http"}, "periodSeconds": 1}
    pod = build_template("web", SERVE, ports=[{"name": "http", "containerPort": 8080}], readinessProbe=probe)
    pod["metadata"]["name"] = name
    return {"apiVersion": "v1", "kind": "Pod", **pod}


JOB = {
    "apiVersion": "batch/v1",
    "kind": "Job",
    "metadata": {"name": "fail"},
    "spec": {"backoffLimit": 0, "template": build_template("fail", FAIL)},
}
OPTIONS = {
    "simulated": {"behaviours": RULES, "clock": "virtual"},
    "process": {"images": {"busybox": BUSYBOX}},
    "docker": {},
}
ON_PROCESSES = pytest.mark.parametrize("site", [pytest.param("process", marks=pytest.mark.e2e)], indirect=True)
pytestmark = pytest.mark.slow


@pytest.fixture(
    scope="module", params=["simulated", *(pytest.param(name, marks=pytest.mark.e2e) for name in ("process", "docker"))]
)
def site(request):
    if request.param == "docker":
        require_docker()
    with Cluster.start(runtime=request.param, **OPTIONS[request.param]) as cluster:
        cluster.apply([build_server("web"), SERVICE])
        cluster.wait("pod/web")
        yield cluster


def fetch_page(address):
    with urllib.request.urlopen("http://{}:{}/".format(*address), timeout=30) as response:
        return response.read()


def test_the_log_of_a_failed_job_is_followed_read_and_reported(site):
    site.apply(JOB)
    site.wait("job/fail", lambda job: job.status.get("ready") or job.status.failed)
    assert list(site.logs("job/fail", follow=True)) == ["first\n", "last\n"]
    site.wait("job/fail", "Failed")
    assert (site.logs("job/fail"), site.logs("job/fail", tail=1)) == ("first\nlast\n", "last\n")
    with pytest.raises(Unmet, match=r"the Job has failed \(BackoffLimitExceeded\), so the wait can no longer succeed"):
        site.wait("job/fail", "Complete", timeout=0)
    with pytest.raises(Unmet, match="the pod has failed, so the wait can no longer succeed"):
        site.wait(f"pod/{site.list('pods', app='fail')[0].metadata.name}", timeout=0)
    report = dict(site.call(build_overview(site.cluster)))
    assert report["logs of failed containers"].endswith("container main ended with 3\n  first\n  last")


def test_a_command_can_return_unchanged_bytes(site):
    data = bytes(range(256))
    result = site.exec("service/web", ["busybox", "cat"], input=data, text=False)
    assert (result.stdout, result.stderr) == (b"out\n" if site.virtual else data, b"")


def test_an_unfinished_log_iterator_logs_no_error(caplog):
    with Cluster.start(nodes=1, behaviours=[Rule(Behaviour(log_lines=("up",)))]) as cluster:
        cluster.apply(build_server("web"))
        cluster.wait("pod/web")
        logs = [cluster.logs("pod/web", follow=True) for _ in range(10)]  # A loop closes them in a random order.
        assert {next(log) for log in logs} == {"up\n"}
    assert [record.message for record in caplog.records if record.name == "asyncio"] == []


async def test_the_report_has_the_last_lines_of_running_containers():
    async with Cluster(nodes=1, clock="virtual", behaviours=[Rule(Behaviour(log_lines=("up",)))]) as cluster:
        await cluster.apply(build_server("web"))
        await cluster.wait("pod/web")
        assert dict(await build_overview(cluster))["logs of running containers"] == "default/web  container main\n  up"
        assert "requests to simulated containers" not in dict(await build_overview(cluster))


def test_a_command_returns_its_output_and_exit_code(site):
    result = site.exec("service/web", ["busybox", "sh", "-c", "cat; echo error >&2; exit 4"], input="out\n")
    assert (result.returncode, result.stdout, result.stderr) == (4, "out\n", "" if site.virtual else "error\n")
    if not site.virtual:
        assert site.exec("service/web", ["busybox", "cat"], input="é" * 2**20).stdout == "é" * 2**20
        with pytest.raises(subprocess.TimeoutExpired):
            site.exec("service/web", ["busybox", "sleep", "60"], timeout=0.1)


@pytest.mark.parametrize("host", ["127.0.0.1", "0.0.0.0"])
@ON_PROCESSES
def test_a_forwarded_port_never_leads_to_a_server_of_the_machine(site, host):
    with socket.create_server((host, 0)) as machine_server:
        address = site.port_forward("pod/web", machine_server.getsockname()[1])
        with socket.create_connection(address, timeout=5) as connection, suppress(ConnectionResetError):
            assert connection.recv(1) == b""
        assert select.select([machine_server], [], [], 0)[0] == []


@pytest.mark.parametrize("action", ["httpGet", "tcpSocket", "grpc"])
@ON_PROCESSES
def test_a_probe_never_reaches_a_server_of_the_machine(site, action):
    with socket.create_server(("0.0.0.0", 0)) as machine_server:
        pod = build_server(name := f"deaf-{action.lower()}")
        pod["metadata"]["labels"] = {}
        probe = {action: {"port": machine_server.getsockname()[1]}, "failureThreshold": 1, "periodSeconds": 1}
        pod["spec"]["containers"][0]["livenessProbe"] = probe
        site.apply(pod)
        site.wait(f"pod/{name}", "phase=Failed")
        assert select.select([machine_server], [], [], 0)[0] == []


@ON_PROCESSES
def test_a_probe_fails_after_a_server_of_the_machine_has_taken_over_the_port(site):
    pod, port = build_server("replaced"), find_free_port()
    pod["metadata"]["labels"] = {}
    container = pod["spec"]["containers"][0]
    server = f"busybox httpd -f -p $POD_IP:{port} & echo $! > /tmp/pid"
    container["command"][-1] = f"{server}; wait; echo closed; exec busybox sleep 600"
    container["readinessProbe"] = {"tcpSocket": {"port": port}, "periodSeconds": 1, "failureThreshold": 5}
    site.apply(pod)
    site.wait("pod/replaced")
    site.exec("pod/replaced", ["busybox", "sh", "-c", "kill $(cat /tmp/pid)"])
    assert next(site.logs("pod/replaced", follow=True)) == "closed\n"
    with socket.create_server(("0.0.0.0", port)):
        site.wait("pod/replaced", "condition=Ready=False")


@ON_PROCESSES
def test_a_forwarded_port_leads_to_a_server_on_the_localhost_of_the_pod(site):
    pod, port = build_server("local"), find_free_port()
    container = pod["spec"]["containers"][0]
    container["command"][-1] = SERVE.replace("$POD_IP:8080", f"127.0.0.1:{port}")
    container["readinessProbe"] = {"exec": {"command": ["busybox", "wget", "-qO-", f"127.0.0.1:{port}"]}}
    pod["metadata"]["labels"] = {}
    site.apply(pod)
    site.wait("pod/local")
    assert fetch_page(site.port_forward("pod/local", port)) == b"hello\n"


def test_the_address_of_a_service_outlives_its_pod(site):
    address = site.port_forward("service/web", 80)
    assert fetch_page(address) == fetch_page(site.port_forward("pod/web", 8080)) == b"hello\n"
    site.delete("pod/web", grace_seconds=0)
    site.apply(build_server("successor"))
    site.wait("pod/successor")
    assert fetch_page(address) == b"hello\n"


def test_the_end_of_the_input_reaches_the_pod_which_can_still_respond(site):
    with socket.create_connection(site.port_forward("service/web", 80), timeout=10) as connection:
        connection.sendall(b"GET / HTTP/1.1\r\nHost: web\r\n\r\n")
        connection.shutdown(socket.SHUT_WR)
        with connection.makefile("rb") as response:
            assert response.read().endswith(b"hello\n")


def test_a_wrong_target_is_named(site):
    with pytest.raises(StatusError, match="service/web has no TCP port 81"):
        site.port_forward("service/web", 81)
    with pytest.raises(StatusError, match="service/kubernetes has no pods"):
        site.logs("service/kubernetes")
    with pytest.raises(StatusError, match="container other is not valid"):
        site.logs("service/web", container="other")
    with pytest.raises(StatusError, match="previous terminated container"):
        site.logs("service/web", previous=True)
    with pytest.raises(ValueError, match="expected a list"):
        site.exec("service/web", "ls -l")


@pytest.mark.real_loop
async def test_ports_and_followed_logs_end_with_the_cluster():
    async with Cluster(behaviours=[Rule(Behaviour(log_lines=("up",)))]) as cluster:
        await cluster.apply(build_server("web"))
        await cluster.wait("pod/web")
        address, lines = await cluster.port_forward("pod/web", "http"), await cluster.logs("pod/web", follow=True)
        assert await anext(lines) == "up\n"
    with pytest.raises(StatusError, match="the cluster has stopped"):
        await anext(lines)
    with pytest.raises(ConnectionRefusedError):
        await asyncio.open_connection(*address)


async def test_a_cron_job_stands_for_the_newest_pod_of_its_own_jobs():
    spec = {"schedule": "* * * * *", "jobTemplate": {"spec": JOB["spec"]}}
    async with Cluster(nodes=1, clock="virtual", begin="2027-01-01T00:00:10Z") as cluster:
        await cluster.apply(JOB | {"kind": "CronJob", "spec": spec})
        for line in ("older", "newer"):
            cluster.behave(Rule(Behaviour(log_lines=(line,))))
            await cluster.advance(60)
        cluster.behave()
        await cluster.apply(JOB)
        await cluster.wait("job/fail", "Complete")
        assert await cluster.logs("cronjob/fail") == "newer\n"
