"""The administrator's side: prepares a server, observes what a request changed, and undoes the change."""

import json
import time
from collections.abc import Callable

from tests.oracle.access import samples
from tests.oracle.access.callers import RBAC, Caller, iter_rbac_objects
from tests.oracle.access.connection import Connection
from tests.oracle.access.matrix import SELECTED, Endpoint
from tests.oracle.access.samples import NAMESPACE, OTHER_NAMESPACE, SAMPLE, SECOND
from tests.oracle.cases import JSON, MERGE
from tests.oracle.record import TOKEN

MARKER = "example.com/changed"
MARKED_METADATA = {
    "labels": {MARKER: "true", samples.LABEL: "true"},
    "annotations": {MARKER: "true"},
    "finalizers": [MARKER],
    "ownerReferences": [{"apiVersion": "v1", "kind": "Node", "name": MARKER, "uid": "1"}],
}
"""The metadata that the callers try to write."""
DEFINITIONS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
WAIT_SECONDS = 60

Key = tuple[str, str]
"""The namespace and the name of an object."""


def get_key(obj: dict) -> Key:
    return obj["metadata"].get("namespace", ""), obj["metadata"].get("name", "")


def wait_until(condition: Callable[[], object]) -> None:
    """Wait for the controllers inside kube-apiserver. On Podium, the conditions hold at once."""
    deadline = time.monotonic() + WAIT_SECONDS
    while not condition():
        assert time.monotonic() < deadline, "the server did not reach the expected state"
        time.sleep(0.02)


class Administrator:
    def __init__(self, connection: Connection) -> None:
        self.connection = connection

    def send(self, method: str, path: str, body: dict | None = None, *, tolerated: tuple[int, ...] = ()) -> dict | None:
        """Returns the decoded response, or None after a ``tolerated`` status code."""
        payload = b"" if body is None else json.dumps(body, separators=(",", ":")).encode()
        code, raw = self.connection.exchange(TOKEN, method, path, MERGE if method == "PATCH" else JSON, payload)
        assert code < 300 or code in tolerated, (method, path, raw)
        return json.loads(raw) if code < 300 else None

    def define_custom_kinds(self) -> None:
        for kind, scope in (("Widget", "Namespaced"), ("Globe", "Cluster")):
            definition = self.send("POST", DEFINITIONS, samples.build_definition(kind, scope))
            conditions = [{"type": name, "status": "True"} for name in ("NamesAccepted", "Established")]
            status = {"acceptedNames": definition["spec"]["names"], "conditions": conditions}
            self.send("PATCH", f"{DEFINITIONS}/{definition['metadata']['name']}/status", {"status": status})
        wait_until(lambda: {"Widget", "Globe"} <= {endpoint.kind for endpoint in self.list_endpoints()})

    def list_endpoints(self) -> list[Endpoint]:
        """Namespaces come last, because requests for other kinds fail while a cache has a namespace as deleted."""
        groups = self.send("GET", "/apis")["groups"]
        endpoints = []
        for version in ("v1", *(entry["groupVersion"] for group in groups for entry in group["versions"])):
            document = self.send("GET", "/api/v1" if version == "v1" else f"/apis/{version}")
            resources = {resource["name"]: resource for resource in document["resources"]}
            for name in resources:
                plural, _, subresource = name.partition("/")
                kind, namespaced, verbs = (resources[plural][field] for field in ("kind", "namespaced", "verbs"))
                endpoints.append(Endpoint(version, plural, subresource, kind, namespaced, "delete" in verbs))
        return sorted(endpoints, key=lambda endpoint: (endpoint.kind == "Namespace", endpoint))

    def list_cluster_roles(self, selector: str = "") -> list[dict]:
        return self.send("GET", f"{RBAC}/clusterroles?labelSelector={selector}")["items"]

    def populate(self, endpoints: list[Endpoint], callers: list[Caller]) -> None:
        """Create the samples, give the callers their roles, and do the work of the absent controllers."""
        for name in ("view", "edit", "admin"):
            parts = self.list_cluster_roles(f"rbac.authorization.k8s.io/aggregate-to-{name}")
            rules = [rule for part in parts for rule in part["rules"]]
            self.send("PATCH", f"{RBAC}/clusterroles/{name}", {"rules": rules})
        SampleSet(self, endpoints[-1]).restore()
        for namespace in (NAMESPACE, OTHER_NAMESPACE):
            self.send("POST", f"/api/v1/namespaces/{namespace}/serviceaccounts", {"metadata": {"name": "default"}})
        for collection, obj in iter_rbac_objects(callers):
            self.send("POST", collection, obj)
        for endpoint in endpoints:
            if endpoint.is_stored and not endpoint.subresource:
                SampleSet(self, endpoint).restore()
        self.send("POST", f"/api/v1/namespaces/{NAMESPACE}/pods", samples.CONSUMER)


class SampleSet:
    """The stored samples that the requests of one endpoint can change."""

    def __init__(self, administrator: Administrator, endpoint: Endpoint) -> None:
        self._send = administrator.send
        self._binds_pods = endpoint.kind == "Binding" or endpoint.subresource == "binding"
        self._endpoint = Endpoint("v1", "pods", "", "Pod", True, True) if self._binds_pods else endpoint
        self.objects: dict[Key, dict] = {}
        """The samples before a request."""

    def restore(self) -> list[str]:
        """Replace the samples that differ from ``objects``, and return the differences."""
        if not self._endpoint.is_stored:
            return []
        found, effects = self._list_objects(), []
        for key in sorted(found.keys() | self.objects.keys()):
            if change := _describe_change(self.objects.get(key), found.get(key)):
                effects.append(f"{change} {'/'.join(filter(None, key))}")
                if found.pop(key, None) is not None:
                    self._remove_object(key)
        if effects or not found:
            for manifest in self._build_manifests():
                if (key := get_key(manifest)) not in found:
                    found[key] = self._send("POST", self._endpoint.format_collection(key[0]), manifest)
        self.objects = found
        return effects

    def _list_objects(self) -> dict[Key, dict]:
        items = self._send("GET", f"{self._endpoint.format_collection('')}?{SELECTED}")["items"]
        return {get_key(item): item for item in items}

    def _build_manifests(self) -> list[dict]:
        endpoint = self._endpoint
        places = [("", SAMPLE), ("", SECOND)]
        if endpoint.namespaced:
            places = [(NAMESPACE, SAMPLE), (NAMESPACE, SECOND), (OTHER_NAMESPACE, SAMPLE)]
        manifests = [samples.build_sample(endpoint.api_version, endpoint.kind, *place) for place in places]
        for manifest in manifests if self._binds_pods else ():
            del manifest["spec"]["nodeName"]
        return manifests

    def _remove_object(self, key: Key) -> None:
        path = f"{self._endpoint.format_collection(key[0])}/{key[1]}"
        if not key[0] and self._send("GET", path, tolerated=(404,)) is None:  # A faulty server has misplaced it.
            path = f"{self._endpoint.format_collection(NAMESPACE)}/{key[1]}"

        def remove() -> bool:
            self._send("DELETE", f"{path}?gracePeriodSeconds=0", tolerated=(404, 409))
            obj = self._send("PATCH", path, {"metadata": {"finalizers": None}}, tolerated=(404,))
            if obj is not None and self._endpoint.kind == "Namespace":
                self._send("PUT", f"{path}/finalize", obj | {"spec": {}}, tolerated=(404,))
            return obj is None or self._send("GET", path, tolerated=(404,)) is None

        wait_until(remove)


def _describe_change(before: dict | None, after: dict | None) -> str:
    if before is None:
        return "created"
    if after is None or "deletionTimestamp" in after["metadata"]:
        return "deleted"
    fields = [field for field in MARKED_METADATA if MARKER in str(after["metadata"].get(field))]
    if before.get("spec") != after.get("spec"):
        fields.append("spec")
    return f"changed {'+'.join(fields)} of" if fields else ""
