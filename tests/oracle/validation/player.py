"""Sends the writes of one sample as dry runs, and reduces each response to its decisions."""

import re
import time
from collections import defaultdict
from collections.abc import Iterable, Iterator
from datetime import UTC, datetime
from http.client import RemoteDisconnected
from typing import Any

import orjson

from tests.oracle.cases import MERGE, NAMESPACE, collection
from tests.oracle.generated.changes import Object
from tests.oracle.generated.compare import WAIT_SECONDS, mask_objects
from tests.oracle.generated.episodes import DEFINITION, establish_definition
from tests.oracle.record import AGENT, ApiServerClient
from tests.oracle.validation.manifests import Sample, Write, apply_changes

CHOSEN_BY_SERVER = re.compile(
    rb"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|20(?!20)\d\d-\d\d-\d\dT[\d:.]+Z|kube-api-access-\w{5}"
    rb'|10\.(9[6-9]|10\d|11[01])\.\d+\.\d+(?=")|(-----BEGIN|LS0tLS1CRUdJTi)[^"]*(?<!\\)'
)
"""Matches UIDs, times outside the samples' year 2020, the names of token volumes, cluster IPs and PEM data."""
NODE_PORT = re.compile(rb'(?<=odePort":)3\d{4}')
MAX_TEXT_CHARACTERS = 160


class Player:
    def __init__(self, server: ApiServerClient, sample: Sample) -> None:
        self.server, self.sample = server, sample
        metadata = sample.manifest.get("metadata", {})
        self.collection = collection(sample.resource, metadata.get("namespace", NAMESPACE))
        self.path = f"{self.collection}/{metadata.get('name')}"
        self.stored: Object = {}

    def play(self, writes: Iterable[Write]) -> Iterator[tuple[Write, Object]]:
        """Yield each write with its outcome. An accepted object is given by its differences from the sample."""
        updates = defaultdict(list)
        if self.sample.schema:
            self._define_kind()
        code, created = self._send("POST", f"{self.collection}?dryRun=All", self.sample.manifest)
        assert code == 201, f"{self.sample.name} is not valid: {created}"
        baseline = _mask(created)
        for write in writes:
            if write.via == "create":
                response = self._send(
                    "POST", f"{self.collection}?dryRun=All", apply_changes(self.sample.manifest, write.changes)
                )
                yield write, _summarize(*response, baseline if write.changes else {})
            else:
                updates[repr(write.stored)].append(write)
        for group in updates.values():
            self._store(apply_changes(self.sample.manifest, group[0].stored))
            yield from ((write, _summarize(*self._update(write), _mask(self.stored))) for write in group)
            self._remove()

    def _send(self, method: str, path: str, body: Any = None) -> tuple[int, Object]:
        headers = {"User-Agent": AGENT, "Content-Type": MERGE if method == "PATCH" else "application/json"}
        now = datetime.now(UTC)
        payload = None if body is None else orjson.dumps(body, default=lambda value: value.generate(now))
        try:
            code, _, content = self.server.exchange(method, path, payload, headers | self.server.authorization)
        except RemoteDisconnected:
            return 500, {"message": "the handler panicked"}
        return code, orjson.loads(content) if content.startswith(b"{") else {"message": content.decode()}

    def _define_kind(self) -> None:
        resource = self.sample.resource
        changes = {
            ("metadata", "name"): f"{resource.plural}.{resource.group}",
            ("spec", "names"): {"plural": resource.plural, "kind": resource.kind, "listKind": f"{resource.kind}List"},
            ("spec", "versions", 0, "selectableFields"): None,
            ("spec", "versions", 0, "schema", "openAPIV3Schema"): self.sample.schema,
        }
        for case in establish_definition(apply_changes(DEFINITION, changes)):
            self.server.send(case)
        deadline = time.monotonic() + WAIT_SECONDS
        while self._send("GET", self.collection)[0] != 200:
            assert time.monotonic() < deadline, f"{resource.plural} are not served"

    def _store(self, manifest: Object) -> None:
        """Create the object, and then write the parts that only a subresource or a deletion can set."""
        ephemeral = manifest.get("spec", {}).get("ephemeralContainers")
        steps = [
            (
                "POST",
                self.collection,
                apply_changes(manifest, {("spec", "ephemeralContainers"): None} if ephemeral else {}),
            )
        ]
        if ephemeral:
            steps.append(("PATCH", f"{self.path}/ephemeralcontainers", {"spec": {"ephemeralContainers": ephemeral}}))
        if "approval" in self.sample.resource.subresources and "status" in manifest:
            steps.append(
                ("PATCH", f"{self.path}/approval", {"status": {"conditions": manifest["status"]["conditions"]}})
            )
        if "status" in manifest:
            steps.append(("PATCH", f"{self.path}/status", {"status": manifest["status"]}))
        if "deletionTimestamp" in manifest["metadata"]:
            steps.append(("DELETE", self.path, None))
        for step in steps:
            code, response = self._send(*step)
            assert code < 300, f"{self.sample.name} cannot be stored: {response}"
        self._read()

    def _read(self) -> bool:
        """Read the stored object, and return whether it has changed."""
        previous, self.stored = self.stored, self._send("GET", self.path)[1]
        self.stored["metadata"].pop("managedFields", None)
        return previous != self.stored

    def _update(self, write: Write) -> tuple[int, Object]:
        if " " in write.via:
            method, suffix = write.via.split(" ", 1)
            target = self.collection if method == "LIST" else self.path
            return self._send(method.replace("LIST", "GET"), target + suffix, apply_changes({}, write.changes) or None)
        path = self.path if write.via == "update" else f"{self.path}/{write.via}"
        while True:  # The controllers inside kube-apiserver write the status of a few kinds.
            code, response = self._send("PUT", f"{path}?dryRun=All", apply_changes(self.stored, write.changes))
            if code != 409 or not self._read():
                return code, response

    def _remove(self) -> None:
        deadline = time.monotonic() + WAIT_SECONDS
        while self._send("DELETE", f"{self.path}?gracePeriodSeconds=0")[0] != 404:
            assert time.monotonic() < deadline, f"{self.sample.name} cannot be deleted"
            code, remaining = self._send("PATCH", self.path, {"metadata": {"finalizers": None}})
            if code == 200 and self.sample.resource.kind == "Namespace":
                self._send("PUT", f"{self.path}/finalize", {**remaining, "spec": {}})


def _mask(obj: Object) -> Object:
    obj = apply_changes(obj, {("metadata", "managedFields"): None, ("metadata", "resourceVersion"): None})
    return orjson.loads(NODE_PORT.sub(b"30000", CHOSEN_BY_SERVER.sub(b"<chosen>", orjson.dumps(obj))))


def _summarize(code: int, response: Object, baseline: Object) -> Object:
    response = _mask(response)
    if code < 300:
        return {"code": code, "object": dict(_iter_differences(baseline, response, ""))}
    causes = response.get("details", {}).get("causes") if code == 422 else None
    texts = {(cause.get("field", ""), mask_objects(cause["message"])) for cause in causes or [response]}
    return {"code": code, "causes": sorted([field, text[:MAX_TEXT_CHARACTERS]] for field, text in texts)}


def _iter_differences(before: Any, after: Any, path: str) -> Iterator[tuple[str, Any]]:
    """Yield the changed values by their paths. As for clients, null equals an absent field."""
    if before == after:
        return
    if after and isinstance(after, dict | list):
        old, new = _index_children(before), _index_children(after)
        if before is None:
            yield path, "<added>"
        for key in old | new:
            yield from _iter_differences(old.get(key), new.get(key), f"{path}.{key}".lstrip("."))
    else:
        yield path, "<removed>" if after is None else "<added>" if after == {} and before is None else after


def _index_children(value: Any) -> dict[Any, Any]:
    return value if isinstance(value, dict) else dict(enumerate(value)) if isinstance(value, list) else {}
