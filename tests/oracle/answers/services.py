"""The webhooks and issuers of the comparison, on one loopback port, and the session that plays a case."""

import datetime
import json
import re
import ssl
import threading
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import NamedTuple
from urllib.parse import urlsplit

from orchestrator.pki.certificates import make_ca, make_serving_cert
from tests.oracle.record import TOKEN

_UID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")


class Reply(NamedTuple):
    """An HTTP response. In the text, ``$UID`` stands for the review's UID, and ``$OBJECT`` for that of its object."""

    text: str
    code: int = 200
    content_type: str = "application/json"
    is_moved: bool = False
    """Whether the service first redirects to its path with a final slash."""


class _Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    wbufsize = -1

    def do_GET(self):
        self._respond(self.server.replies.get(self.path, Reply("", 404)))

    def do_POST(self):
        review = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        path = urlsplit(self.path).path
        reply = self.server.replies.get(path.rstrip("/"), Reply("", 404))
        if reply.is_moved and not path.endswith("/"):
            self._respond(Reply("", 307), Location=f"https://{self.headers['Host']}{path}/")
            return
        self.server.reviews.append(review)
        request = review.get("request", {})
        object_uid = request["objects"][0]["metadata"]["uid"] if "objects" in request else ""
        text = reply.text.replace("$UID", request.get("uid", "")).replace("$OBJECT", object_uid)
        self._respond(reply._replace(text=text))

    def _respond(self, reply, **headers):
        body = reply.text.encode(errors="surrogateescape")
        self.send_response(reply.code)
        for name, value in {"Content-Type": reply.content_type, "Content-Length": len(body), **headers}.items():
            if value != "":
                self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


@contextmanager
def run_services(directory):
    """The server has the ``replies`` for each path, and collects the ``reviews`` that it receives."""
    now = datetime.datetime.now(datetime.UTC)
    authority = make_ca(now)
    make_serving_cert(authority, now, ("127.0.0.1",)).save(directory, "services")
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(directory / "services.crt", directory / "services.key")
    with ThreadingHTTPServer(("127.0.0.1", 0), _Handler) as server:
        server.socket.listen(128)  # kube-apiserver calls all issuers at once.
        server.socket = tls.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
        server.url, server.authority = f"https://127.0.0.1:{server.server_port}", authority.certificate
        server.replies, server.reviews = {}, []
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        try:
            yield server
        finally:
            server.shutdown()


class Session:
    """An API server together with the services that it calls."""

    def __init__(self, connection, services):
        self._connection = connection
        self.services = services
        self.count = 0
        """The number of the current case, which makes its token differ from all that are cached."""

    def send(self, method, path, body=None, token=TOKEN):
        """The status code, and the object of the response."""
        data = b"" if body is None else json.dumps(body).encode()
        code, content = self._connection.exchange(token, method, path, "application/json", data)
        return code, json.loads(content) if content.startswith(b"{") else {}

    def create(self, path, body):
        code, response = self.send("POST", path, body)
        assert code == 201, response
        return response

    def log_in(self, token):
        review = {"apiVersion": "authentication.k8s.io/v1", "kind": "SelfSubjectReview"}
        code, response = self.send("POST", "/apis/authentication.k8s.io/v1/selfsubjectreviews", review, token)
        if code != 201:
            return {"code": code}
        user = response["status"]["userInfo"]
        extra = {key: values or [] for key, values in user.get("extra", {}).items()}  # Go writes null for no values.
        return {"code": code, "user": user | {"extra": extra}}

    def take_reviews(self):
        """The different reviews since the last call, without the values that change from run to run."""
        texts = [json.dumps(_drop_unstable(review), sort_keys=True) for review in self.services.reviews]
        self.services.reviews.clear()
        return [json.loads(text) for text in dict.fromkeys(_UID.sub("UID", text) for text in texts)]


def _drop_unstable(value, key=""):
    if isinstance(value, list):
        items = [_drop_unstable(item) for item in value]
        is_set = key in ("requirements", "values")
        return sorted(items, key=lambda item: json.dumps(item, sort_keys=True)) if is_set else items
    if not isinstance(value, dict):
        return value
    unstable = ("token", "creationTimestamp", "managedFields")
    members = ((name, item) for name, item in value.items() if name != "resourceVersion")
    return {name: "..." if name in unstable else _drop_unstable(item, name) for name, item in members}
