"""What the walk stores, and the requests that store and remove it."""

from dataclasses import dataclass, field
from datetime import UTC, datetime
from ssl import SSLEOFError

import orjson

from tests.e2e.gateway_definitions import GROUP
from tests.oracle.cases import MERGE, NAMESPACE, collection
from tests.oracle.generated.episodes import resolve_kind
from tests.oracle.record import ApiServerClient
from tests.oracle.validation.manifests import Write, apply_changes

NUMBER = "number-of-entry"
"""In any text of an entry, this becomes a number that no other entry has."""
PAUSE = "podium.dev/pause"


@dataclass
class Entry:
    """An object with the objects that make components read it. ``updates`` follow when the object has settled."""

    title: str
    manifest: dict
    companions: list[dict] = field(default_factory=list)
    updates: list[Write] = field(default_factory=list)
    is_required: bool = True
    """False if the API may refuse the entry."""
    attempts_left: int = 3
    """An entry may meet the name of another entry, or an admission rule, in its round."""


class Refused(Exception):
    pass


def build(api_version, kind, name=f"x{NUMBER}", *, namespace=NAMESPACE, labels=None, annotations=None, **fields):
    metadata = {"name": name, "namespace": namespace, "labels": labels, "annotations": annotations}
    metadata = {key: value for key, value in metadata.items() if value}
    return {"apiVersion": api_version, "kind": kind, "metadata": metadata, **fields}


def build_pod(name=f"x{NUMBER}", *, container=None, namespace=NAMESPACE, labels=None, **spec):
    containers = [{"name": "c", "image": PAUSE, **(container or {})}]
    return build("v1", "Pod", name, namespace=namespace, labels=labels, spec={"containers": containers, **spec})


def build_service(name=f"x{NUMBER}", *, namespace=NAMESPACE, **spec):
    return build("v1", "Service", name, namespace=namespace, spec={"ports": [{"name": "a", "port": 1}], **spec})


def locate_collection(manifest):
    namespace = manifest["metadata"].get("namespace") or NAMESPACE
    if not manifest["apiVersion"].startswith(GROUP):
        return collection(resolve_kind(manifest)[0], namespace)
    return f"/apis/{GROUP}/v1/namespaces/{namespace}/{manifest['kind'].lower()}s"


class Writer:
    """Stores objects, and remembers their paths for ``remove_all``."""

    def __init__(self, server: ApiServerClient) -> None:
        self.server = server
        self.stored: dict[str, dict] = {}

    def send(self, method, path, body=None, number=0):
        now = datetime.now(UTC)
        payload = orjson.dumps(body, default=lambda value: value.generate(now)).replace(NUMBER.encode(), b"%d" % number)
        headers = {"Content-Type": MERGE if method == "PATCH" else "application/json"}
        try:
            code, _, content = self.server.exchange(method, path, None if body is None else payload, headers)
        except ConnectionError, SSLEOFError:  # The server has closed an idle connection.
            code, _, content = self.server.exchange(method, path, None if body is None else payload, headers)
        return code, orjson.loads(content) if content.startswith(b"{") else {}

    def require(self, method, path, body=None, number=0):
        code, response = self.send(method, path, body, number)
        if code >= 300:
            raise Refused(code, response.get("message", "")[:300])
        return response

    def store(self, manifest, number=0):
        """Create the object, and write the parts that only a subresource or a deletion can set. Returns its path."""
        ephemeral = manifest.get("spec", {}).get("ephemeralContainers")
        body = apply_changes(manifest, {("spec", "ephemeralContainers"): None} if ephemeral else {})
        created = self.require("POST", locate_collection(manifest), body, number)
        path = f"{locate_collection(manifest)}/{created['metadata']['name']}".replace(" ", "%20")
        self.stored[path] = created
        if ephemeral:
            self.send("PATCH", f"{path}/ephemeralcontainers", {"spec": {"ephemeralContainers": ephemeral}})
        if "status" in manifest:
            if manifest["kind"] == "CertificateSigningRequest":
                self.send("PATCH", f"{path}/approval", {"status": {"conditions": manifest["status"]["conditions"]}})
            self.send("PATCH", f"{path}/status", {"status": manifest["status"]})
        if "deletionTimestamp" in manifest["metadata"]:
            self.send("DELETE", path)
        return path

    def update(self, path, write, manifest, number):
        """Components have changed the object since its creation, so a status is based on that of ``manifest``."""
        while True:
            current = self.require("GET", path)
            if write.via in ("status", "approval"):
                current["status"] = manifest.get("status", {})
            target = path if write.via == "update" else f"{path}/{write.via}"
            try:
                return self.require("PUT", target, apply_changes(current, write.changes), number)
            except Refused as refusal:
                if refusal.args[0] != 409 or "has been modified" not in refusal.args[1]:
                    raise

    def remove(self, path):
        code, remaining = self.send("DELETE", f"{path}?gracePeriodSeconds=0&propagationPolicy=Background")
        if code < 300 and remaining.get("kind") != "Status" and remaining["metadata"].get("finalizers"):
            self.send("PATCH", path, {"metadata": {"finalizers": None}})
        if code < 300 and remaining.get("kind") == "Namespace":
            metadata = {"name": remaining["metadata"]["name"]}
            self.send("PUT", f"{path}/finalize", {**remaining, "metadata": metadata, "spec": {}})

    def remove_all(self):
        for path in reversed(self.stored):
            self.remove(path)
        self.stored = {}
