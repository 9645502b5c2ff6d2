"""A client for one user, and the objects that the tests share."""

import base64
import itertools
import json
import time
from typing import Any, NamedTuple

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization

from orchestrator.pki.certificates import new_key
from tests.oracle.cases import APPLY, JSON, MERGE, NAMESPACE

CORE = f"/api/v1/namespaces/{NAMESPACE}"
RBAC = "rbac.authorization.k8s.io"
CLUSTER_ROLES = f"/apis/{RBAC}/v1/clusterroles"
CLUSTER_BINDINGS = f"/apis/{RBAC}/v1/clusterrolebindings"
SIGNING_REQUESTS = "/apis/certificates.k8s.io/v1/certificatesigningrequests"
LABEL = {"metadata": {"labels": {"changed": "yes"}}}

_numbers = itertools.count()


class Reply(NamedTuple):
    code: int
    body: Any


class Caller:
    def __init__(self, client, headers, settle_seconds=0):
        self.client, self.headers, self.settle_seconds = client, headers, settle_seconds

    def send(self, method, path, body=None, content_type=JSON):
        headers = {**self.client.authorization, **self.headers, "Content-Type": content_type}
        code, _, raw = self.client.exchange(method, path, None if body is None else json.dumps(body).encode(), headers)
        return Reply(code, json.loads(raw))

    def get(self, path):
        return self.send("GET", path)

    def post(self, path, body):
        return self.send("POST", path, body)

    def patch(self, path, body):
        return self.send("PATCH", path, body, MERGE)

    def apply(self, collection, body):
        return self.send("PATCH", f"{collection}/{name_of(body)}?fieldManager=test&force=true", body, APPLY)

    def create(self, collection, body):
        """Create an object that the test needs, and return its path."""
        reply = self.post(collection, body)
        assert reply.code == 201, reply.body
        self.settle()
        return f"{collection}/{name_of(body)}"

    def settle(self):
        if self.settle_seconds:
            time.sleep(self.settle_seconds)

    def impersonate(self, user, group=""):
        return Caller(self.client, {"Impersonate-User": user} | ({"Impersonate-Group": group} if group else {}))

    def grant(self, *rules, user=""):
        """Give cluster-wide rules to a user, by default a new user, and return that user's client."""
        role = build_object(rules=rules)
        self.create(CLUSTER_ROLES, role)
        self.create(CLUSTER_BINDINGS, build_binding(name_of(role), user or name_of(role)))
        return self.impersonate(user or name_of(role))


def name_of(obj):
    return obj["metadata"]["name"]


def build_object(**fields):
    """An object with a name that no other test uses."""
    return {"metadata": {"name": f"object-{next(_numbers)}"}, **fields}


def build_binding(role, user):
    return build_object(roleRef={"kind": "ClusterRole", "name": role}, subjects=[{"kind": "User", "name": user}])


def build_pod(**spec):
    return build_object(spec={"containers": [{"name": "c", "image": "nginx"}], **spec})


def build_signing_request(subject="CN=ann", signer="example.com/signer"):
    """``subject`` is in the notation of RFC 4514, which begins with the last attribute."""
    builder = x509.CertificateSigningRequestBuilder().subject_name(x509.Name.from_rfc4514_string(subject))
    pem = builder.sign(new_key(), hashes.SHA256()).public_bytes(serialization.Encoding.PEM)
    usages = ["client auth", "digital signature"]
    return build_object(spec={"request": base64.b64encode(pem).decode(), "signerName": signer, "usages": usages})
