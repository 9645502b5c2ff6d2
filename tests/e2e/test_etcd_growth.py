"""The cluster of ``etcd_site`` keeps its pods during the move, and survives the loss of any daemon or etcd member."""

import shlex
import subprocess
import sys
from contextlib import contextmanager
from datetime import UTC, datetime

import pytest

from orchestrator.pki import certificates
from tests.e2e.daemon import CommandFailed
from tests.e2e.etcd_site import NAMES, build_pod_spec, build_pod_with_claim, create_site, wait
from tests.e2e.webhook import SERVER, build_webhook

pytestmark = [pytest.mark.nightly, pytest.mark.e2e, pytest.mark.timeout(1800)]
NODE_PORT = 30080
DATABASE_STATE = "select pg_postmaster_start_time(), name from orders"


def build_policy_objects():
    """A pod on each node that serves a page at a NodePort, and a webhook that denies all PodTemplates."""
    authority = certificates.make_ca(datetime.now(UTC), "webhook")
    pair = certificates.make_serving_cert(authority, datetime.now(UTC), ["policy.default.svc"])
    program = shlex.quote(SERVER.replace('"allowed": True', '"allowed": False'))
    spec = build_pod_spec(
        f"echo started; echo page >/www/index.html; httpd -p 8080 -h /www; exec python3 -c {program}",
        env=[{"name": "PEM", "value": (pair.key + pair.certificate).decode()}],
    )
    for node in NAMES:
        metadata = {"name": f"policy-{node}", "labels": {"app": "policy"}}
        yield {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec | {"nodeName": node}}
    ports = [{"name": "hook", "port": 443, "targetPort": 8443}, {"name": "web", "port": 8080, "nodePort": NODE_PORT}]
    spec = {"type": "NodePort", "selector": {"app": "policy"}, "ports": ports}
    yield {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "policy"}, "spec": spec}
    yield build_webhook(authority, "podtemplates")


def is_denied_by_webhook(site, name):
    template = {"spec": build_pod_spec("true")}
    with pytest.raises(CommandFailed) as failure:
        site.apply(name, {"apiVersion": "v1", "kind": "PodTemplate", "metadata": {"name": "a"}, "template": template})
    return "denied the request" in str(failure.value)


def check_daemon(site, name, nodes, step):
    """Use the ``nodes`` through the daemon ``name``. The claim and the NodePort's client are on the next machine."""
    neighbour, pod = nodes[nodes.index(name) - 1], f"{step}-through-{name}"
    script = "echo stored >/data/file; cat /data/file; exec sleep 9999"
    wait(lambda: site.apply(name, *build_pod_with_claim(pod, neighbour, script)))
    for node in nodes:
        wait(lambda node=node: "started" in site.kubectl(name, "logs", f"policy-{node}"))
        wait(lambda node=node: node in site.kubectl(name, "exec", f"policy-{node}", "--", "hostname"))
    wait(lambda: is_denied_by_webhook(site, name))
    url = f"http://{site.machines[name].address}:{NODE_PORT}"
    wait(lambda: site.run(neighbour, "curl", "-fsm5", "--noproxy", "*", *[url] * 10).split() == ["page"] * 10)
    wait(lambda: "stored" in site.kubectl(name, "logs", pod))


@contextmanager
def write_steadily(site):
    """Write through all daemons in turn. Yields a function that lists the acknowledged writes."""
    first, output = site.machines["node-1"], site.folder / "client.log"
    program = [sys.executable, "-m", "tests.e2e.steady_client", site.folder / "node-1/data/kubeconfig"]
    servers = [f"https://{machine.address}:6443" for machine in site.machines.values()]
    command = ["ip", "netns", "exec", first.name, *program, f"http://{first.address}:{NODE_PORT}", *servers]
    with output.open("w") as file, subprocess.Popen(command, stdout=file) as client:
        try:
            yield lambda: {line for line in output.read_text().split("\n")[:-1] if line.startswith("write-")}
        finally:
            client.kill()


def test_a_moved_cluster_survives_the_loss_of_each_daemon_and_each_etcd_member(tmp_path):
    def read_database(name):
        uids = site.kubectl(name, "get", "pod/database", "pvc/database", "-o", "jsonpath={.items[*].metadata.uid}")
        return uids, site.query_database(name, DATABASE_STATE)

    def check_cluster(step, nodes):
        count = len(list_writes())
        for name in nodes:
            check_daemon(site, name, nodes, step)
        wait(lambda: len(list_writes()) > count)
        print(f"{datetime.now(UTC):%X} {step}: {len(list_writes())} acknowledged writes")

    with create_site(tmp_path) as site, write_steadily(site) as list_writes:
        database = read_database("node-1")
        wait(list_writes)
        site.upgrade_move_and_grow()
        site.apply("third", *build_policy_objects())
        check_cluster("grown", NAMES)
        for victim in NAMES:
            site.kill_daemon(victim)
            check_cluster(f"no-daemon-{victim}", [name for name in NAMES if name != victim])
            site.manage(victim, "up", "--detach")
        for victim in NAMES:
            site.kill_etcd(victim)
            check_cluster(f"no-etcd-{victim}", NAMES)
            site.start_etcd(victim)
            site.wait_for_etcd(victim)
        acknowledged = {f"configmap/{name}" for name in list_writes()}
        for name in NAMES:
            assert acknowledged <= set(site.kubectl(name, "get", "configmaps", "-o", "name").split())
            assert read_database(name) == database
            assert '"incarnation": 1' in site.manage(name, "status", "-o", "json")
