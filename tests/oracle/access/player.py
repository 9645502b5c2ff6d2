"""Sends a row's request as each caller. An outcome is the status code, with the objects that were read or changed."""

import json
from itertools import takewhile

from tests.oracle.access.callers import Caller
from tests.oracle.access.connection import Connection
from tests.oracle.access.matrix import WATCH, Row
from tests.oracle.access.samples import NEW, SAMPLE, build_sample
from tests.oracle.access.state import MARKED_METADATA, SampleSet, get_key
from tests.oracle.cases import MERGE

STREAMS = ("attach", "exec", "log", "portforward", "proxy")
FORWARDED = "200 looked for the backend"
"""The outcome of a permitted stream. No node or pod has an address, so neither server connects to anything."""
MAX_CONFLICTS = 5
"""The controllers inside kube-apiserver write the status of a few kinds, which can outdate the body of a PUT."""
SUBRESOURCE_BODIES = {
    "binding": {"apiVersion": "v1", "kind": "Binding", "target": {"kind": "Node", "name": SAMPLE}},
    "eviction": {"apiVersion": "policy/v1", "kind": "Eviction"},
    "scale": {"apiVersion": "autoscaling/v1", "kind": "Scale", "spec": {"replicas": 3}},
    "token": {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest", "spec": {}},
}


def play_row(connection: Connection, row: Row, callers: list[Caller], samples: SampleSet) -> list[str]:
    """The outcome for each caller. Every caller finds the same samples."""
    operation, url, outcomes = row.operation, row.url, []
    is_write, body = operation.verb not in ("get", "list", "watch"), _encode_body(row, samples)
    until = b"BOOKMARK" if WATCH in url else b"" if "watch" in url else None
    for caller in callers:
        for _ in range(MAX_CONFLICTS):
            code, raw = connection.exchange(caller.token, operation.method, url, operation.content_type, body, until)
            effects = _describe_reads(raw) if code == 200 and not is_write and until != b"" else []
            if is_write and (code < 400 or code == 409):
                effects, body = samples.restore(), _encode_body(row, samples)
            if code != 409:
                break
        outcomes.append(_format_outcome(row, code, effects))
    assert not (is_write and samples.restore()), f"a refused request had an effect: {row.name}"
    return outcomes


def _describe_reads(raw: bytes) -> list[str]:
    """The objects in a response, which is an object, a list or the initial events of a watch."""
    documents = [json.loads(line) for line in takewhile(lambda line: b"BOOKMARK" not in line, raw.splitlines())]
    objects = [obj for document in documents for obj in document.get("items", [document.get("object", document)])]
    return sorted(f"read {'/'.join(filter(None, get_key(obj)))}" for obj in objects)


def _format_outcome(row: Row, code: int, effects: list[str]) -> str:
    if row.endpoint.subresource in STREAMS and code in (400, 500, 503) and row.form != "empty namespace":
        return FORWARDED
    return f"{code} {', '.join(effects)}".strip()


def _encode_body(row: Row, samples: SampleSet) -> bytes:
    endpoint, operation = row.endpoint, row.operation
    if not operation.content_type:
        return b""
    sample = operation.sample or (SAMPLE if endpoint.kind == "Binding" else NEW)
    body = build_sample(endpoint.api_version, endpoint.kind, row.namespace, sample)
    if endpoint.subresource in SUBRESOURCE_BODIES:
        body = SUBRESOURCE_BODIES[endpoint.subresource] | {"metadata": body["metadata"]}
    elif operation.content_type == MERGE:
        body = {"metadata": {}}
    elif operation.method == "PUT":
        body |= samples.objects.get(get_key(body), {})
    if sample == SAMPLE:
        # Many subresources protect some of the metadata. A node may write no more than annotations.
        marked = MARKED_METADATA if endpoint.subresource else {"annotations": MARKED_METADATA["annotations"]}
        body["metadata"] = body["metadata"] | marked
    return json.dumps(body, separators=(",", ":")).encode()
