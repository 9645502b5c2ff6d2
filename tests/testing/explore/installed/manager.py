"""An operator that works only in the pod of install.yaml. It exits if its surroundings are wrong."""

import base64
import json
import os
import socket
import ssl
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.request import Request, urlopen

ACCOUNT = Path("/var/run/secrets/kubernetes.io/serviceaccount")
NOTES = "/apis/example.com/v1/namespaces/default/notes"


class Webhooks(BaseHTTPRequestHandler):
    def do_POST(self):
        review = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        request = review.pop("request")
        if self.path.startswith("/convert"):
            objects = [obj | {"apiVersion": request["desiredAPIVersion"]} for obj in request["objects"]]
            response = {"result": {"status": "Success"}, "convertedObjects": objects}
        else:
            patch = base64.b64encode(b'[{"op": "add", "path": "/admitted", "value": true}]').decode()
            response = {"allowed": True, "patchType": "JSONPatch", "patch": patch}
        body = json.dumps(review | {"response": response | {"uid": request["uid"]}}).encode()
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


def send_request(path, patch=None):
    """Writes use the address in the environment, and reads use the Service's name."""
    host = (
        "{KUBERNETES_SERVICE_HOST}:{KUBERNETES_SERVICE_PORT}".format(**os.environ)
        if patch
        else "kubernetes.default.svc"
    )
    headers = {
        "Authorization": f"Bearer {(ACCOUNT / 'token').read_text()}",
        "Content-Type": "application/merge-patch+json",
    }
    request = Request(f"https://{host}{path}", patch and json.dumps(patch).encode(), headers, method=patch and "PATCH")
    return urlopen(request, context=ssl.create_default_context(cafile=ACCOUNT / "ca.crt"))


def check_surroundings():
    assert sys.argv[1:] == ["--greeting=hello"]
    assert "/production" not in os.environ.values()
    assert socket.gethostname() == os.environ["POD_NAME"]
    assert (ACCOUNT / "namespace").read_text() == "ops"
    assert json.loads(Path(os.environ["KUBECONFIG"]).read_text())["contexts"][0]["context"]["namespace"] == "ops"
    assert Path("/podium-notes.txt").read_text() == Path("settings/GREETING").read_text() == "hello"
    assert not Path("/podium-notes-host").exists()
    assert Path("/usr/bin/env").exists()
    send_request("/api/v1/namespaces/ops/configmaps/settings", {"data": {"added": "later"}})
    while not Path("/etc/podium-notes/added").exists():
        time.sleep(0.1)


def serve_webhooks():
    server, context = ThreadingHTTPServer(("", 9443), Webhooks), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain("/tmp/podium-notes/certs/tls.crt", "/tmp/podium-notes/certs/tls.key")
    server.socket = context.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()


if __name__ == "__main__":
    check_surroundings()
    serve_webhooks()
    for event in map(json.loads, send_request(f"{NOTES}?watch=true")):
        if event["type"] == "ADDED":
            assert event["object"]["admitted"]
            send_request(f"{NOTES}/built-in")
            send_request(f"{NOTES}/{event['object']['metadata']['name']}", {"status": {"ready": True}})
