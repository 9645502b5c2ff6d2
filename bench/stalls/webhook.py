"""An admission webhook for the benchmark. It allows every request, and adds a label as a mutating webhook."""

import datetime
import json
import ssl
import tempfile
import threading
from base64 import b64encode
from functools import cache
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from orchestrator.pki.certificates import make_ca, make_serving_cert

LABEL_PATCH = b'[{"op": "add", "path": "/metadata/labels", "value": {"mutated": "true"}}]'


class ReviewHandler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        review = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        response = {"uid": review.pop("request")["uid"], "allowed": True}
        if self.path.startswith("/mutating"):
            response |= {"patchType": "JSONPatch", "patch": b64encode(LABEL_PATCH).decode()}
        body = json.dumps(review | {"response": response}).encode()
        self.send_response_only(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


@cache
def start_webhook() -> tuple[str, str]:
    """Serve until the process ends. Returns the URL and the CA bundle."""
    now = datetime.datetime.now(datetime.UTC)
    authority, context = make_ca(now), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    with tempfile.TemporaryDirectory() as directory:
        make_serving_cert(authority, now, ["127.0.0.1"]).save(Path(directory), "webhook")
        context.load_cert_chain(f"{directory}/webhook.crt", f"{directory}/webhook.key")
    server = ThreadingHTTPServer(("127.0.0.1", 0), ReviewHandler)
    server.socket = context.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return f"https://127.0.0.1:{server.server_port}", b64encode(authority.certificate).decode()
