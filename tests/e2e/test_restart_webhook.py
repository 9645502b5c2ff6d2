"""A server and a joined node restart while a webhook for all resources is down, which one of their pods serves."""

import base64
import json
import re
from datetime import UTC, datetime

import pytest

from orchestrator.pki import certificates
from tests.e2e.daemon import CommandFailed
from tests.e2e.machines import create_machines
from tests.support.polling import block_until

pytestmark = [pytest.mark.nightly, pytest.mark.e2e]
SERVER = """
import http.server, json, os, ssl
class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        review = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        review["response"] = {"uid": review.pop("request")["uid"], "allowed": True}
        body = json.dumps(review).encode()
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", len(body))
        self.end_headers()
        self.wfile.write(body)
with open("key.pem", "w") as file:
    file.write(os.environ["PEM"])
tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
tls.load_cert_chain("key.pem")
server = http.server.ThreadingHTTPServer(("", 8443), Handler)
server.socket = tls.wrap_socket(server.socket, server_side=True)
server.serve_forever()
"""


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


def build_webhook(authority, resources):
    webhook = {
        "name": "policy.example.test",
        "clientConfig": {
            "service": {"namespace": "default", "name": "policy"},
            "caBundle": base64.b64encode(authority.certificate).decode(),
        },
        "admissionReviewVersions": ["v1"],
        "sideEffects": "None",
        "rules": [{"operations": ["*"], "apiGroups": ["*"], "apiVersions": ["*"], "resources": [resources]}],
    }
    kind = {"apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration"}
    return {**kind, "metadata": {"name": "policy"}, "webhooks": [webhook]}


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
