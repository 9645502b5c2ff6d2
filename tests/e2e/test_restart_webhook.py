"""A server and a joined node restart while a webhook for all resources is down, which one of their pods serves."""

import json
import re
from datetime import UTC, datetime

import pytest

from orchestrator.pki import certificates
from tests.e2e.daemon import CommandFailed
from tests.e2e.machines import create_machines
from tests.e2e.webhook import SERVER, build_webhook
from tests.support.polling import block_until

pytestmark = [pytest.mark.nightly, pytest.mark.e2e]


def build_workloads(authority):
    pair = certificates.make_serving_cert(authority, datetime.now(UTC), ["policy.default.svc"])
    container = {
        "name": "main",
        "image": "podium/sh",
        "command": ["sh", "-c", 'cat /proc/sys/kernel/random/uuid; exec python3 -c "$0" 2>/dev/null', SERVER],
        "env": [{"name": "PEM", "value": (pair.key + pair.certificate).decode()}],
        "readinessProbe": {"tcpSocket": {"port": 8443}, "periodSeconds": 1},
    }
    for name, node in (("policy", "node-1"), ("far", "joined")):
        metadata, spec = {"name": name, "labels": {"app": name}}, {"nodeName": node, "containers": [container]}
        yield {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}
    spec = {"selector": {"app": "policy"}, "ports": [{"port": 443, "targetPort": 8443}]}
    yield {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "policy"}, "spec": spec}


@pytest.mark.parametrize("resources", ["*", "*/*"])
def test_all_pods_return(tmp_path, resources):
    authority = certificates.make_ca(datetime.now(UTC), "webhook")

    def run(number, line):
        return machines[number].podium(*line.split(), "--data-dir", str(tmp_path / str(number)))

    def request(line):
        return machines[0].podium(*line.split(), kubeconfig=str(tmp_path / "0/kubeconfig"))

    def apply(*objects):
        (tmp_path / "objects.yaml").write_text("\n---\n".join(map(json.dumps, objects)))
        request(f"apply -f {tmp_path}/objects.yaml")

    def wait(check):
        return block_until(check, timeout_seconds=120, interval_seconds=1, retry_on=(CommandFailed,))

    with create_machines(2) as machines:
        try:
            run(0, f"up --detach --runtime process --listen {machines[0].address}:6443")
            join = re.search(r"podium (join .*)", request("token create"))[1]
            run(1, f"{join} --detach --runtime process --node-name joined")
            apply(*build_workloads(authority))
            request("wait pod --all --for condition=Ready --timeout 60s")
            request("delete storageclass --all")
            first_logs = {name: request(f"logs {name}") for name in ("policy", "far")}
            apply(build_webhook(authority, resources))
            wait(lambda: request("create configmap before"))
            for number in (1, 0):
                run(number, "down --grace-period 1")
            run(0, "up --detach")
            run(1, "join --detach")
            wait(lambda: all(request(f"logs {name}") not in ("", log) for name, log in first_logs.items()))
            if resources == "*/*":
                request("delete validatingwebhookconfiguration policy")
            wait(lambda: request("create configmap after"))
            request("wait pod --all --for condition=Ready --timeout 60s")
            wait(lambda: "(default)" in request("get storageclass"))
            wait(lambda: request("exec policy -- cat var/run/secrets/kubernetes.io/serviceaccount/token"))
            assert not re.search(r'"restarts": [1-9]', run(0, "status -o json"))
        finally:
            for number in (1, 0):
                run(number, "down --grace-period 0")
