"""The requests of one sequence to one server.

A value that the server chooses, such as a uid, a revision, an address or a node port, gets an alias when it first
appears. Responses are compared and requests are recorded with these aliases, so a value that one server keeps and the
other replaces is a difference.
"""

import base64
import json
import re
import time
from collections import Counter
from email.message import Message
from functools import partial
from typing import Any, Final

import orjson

from orchestrator.api.codec import protobuf_writer
from tests.oracle.cases import MERGE, Case
from tests.oracle.facts import ADDRESS, EPOCHS, FILLED_LATER, TIME, UID, remove_controller_fields, trim_table
from tests.oracle.generated.changes import Object
from tests.oracle.generated.compare import WAIT_SECONDS
from tests.oracle.generated.episodes import accept_names
from tests.oracle.record import ApiServerClient
from tests.oracle.sequences.steps import PROTOBUF

CHOSEN: Final = {
    "uid": re.compile(rf"()({UID.pattern})"),
    "address": re.compile(rf"()({ADDRESS.pattern})"),
    "volume": re.compile(r"()(kube-api-access-[a-z0-9]{5})"),
    "revision": re.compile(r'("resourceVersion":")(\d\d+)'),
    "port": re.compile(r'(odePort":)(3(?!0007)\d{4})\b'),
}
"""Patterns whose second group is a value that the server chooses. The requests themselves choose the port 30007."""
ALIAS: Final = re.compile(r'"<port \d+>"|<(?:uid|address|volume|revision) \d+>')
NODE_PORT: Final = re.compile(r"(Invalid value: )3\d{4}\b")
TOKEN: Final = re.compile(r'"token":"[^"]+')
DECIDED: Final = re.compile(rb'"Established","status":"True"|"NamesAccepted","status":"False"|^null$')
VARYING_HEADERS: Final = frozenset(("Date", "Content-Length", "Transfer-Encoding"))
SETTLE_SECONDS: Final = 0.15
"""How long an object has to stay unchanged until the controllers inside kube-apiserver are taken to be done."""


class Session:
    def __init__(self, server: ApiServerClient, kind: str, path: str, *, has_controllers: bool = False) -> None:
        self.server, self.path = server, path
        self.is_watched = kind in FILLED_LATER
        self.waits = has_controllers and self.is_watched
        self.aliases: dict[str, str] = {}
        self.counts: Counter[str] = Counter()
        self.stored: Object | None = None
        self.sent = b"null"
        """The stored object as the server sent it."""
        self.masked: Object | None = None

    def take_step(self, case: Case) -> tuple[Object, Object | None]:
        """Send a request. Returns a summary of the response, and the stored object afterwards."""
        code, headers, raw = self._send(case)
        if (sent := self._read_stored()) != self.sent:
            self._remember(sent)
        aliases, counts = self.aliases.copy(), self.counts.copy()
        response = {"code": code, **self._summarize_headers(headers)}
        if headers.get("Content-Type") == PROTOBUF:
            response["protobuf"] = {"bytes": base64.b64encode(raw).decode(), "object": orjson.loads(sent)}
        elif raw:
            response["body"] = self.masked if raw == sent else self._mask(trim_table(orjson.loads(raw)))
            response["bytes"] = describe_bytes(raw)
        in_use = set(ALIAS.findall(orjson.dumps(self.masked).decode()))  # A server may reuse any other value.
        self.aliases, self.counts = {value: alias for value, alias in aliases.items() if alias in in_use}, counts
        return response, self.masked

    def remove_object(self) -> None:
        """Delete the object, so that it has no effect on later sequences."""
        if self.stored is not None:
            self._exchange("PATCH", self.path, b'{"metadata":{"finalizers":null}}', {"Content-Type": MERGE})
            self._exchange("DELETE", f"{self.path}?gracePeriodSeconds=0&propagationPolicy=Background", None, {})
        if self.stored is not None and self.stored["kind"] == "Namespace":
            emptied = {"metadata": {"name": self.stored["metadata"]["name"]}}
            self._exchange("PUT", f"{self.path}/finalize", orjson.dumps(emptied), {})
            self._exchange("DELETE", self.path, None, {})

    def _send(self, case: Case) -> tuple[int, Message, bytes]:
        """Send a request, so that the result does not depend on the speed of the controllers inside a server."""
        code, headers, raw = self._exchange(case.method, case.path, self._encode_body(case), case.headers)
        if code == 409 and self.is_watched and (sent := self._read_stored()) != self.sent:
            self._remember(sent)  # A refused request changes nothing, so a controller has outdated its revision.
            return self._send(case)
        if code == 201 and "dryRun" not in case.path and "/customresourcedefinitions/" in self.path:
            self._establish_definition(orjson.loads(raw))
        return code, headers, raw

    def _establish_definition(self, definition: Object) -> None:
        """Wait for the controllers, or act in their place. The kind and scope are immutable from then on."""
        if not self.waits:
            self.server.send(accept_names(definition))
            return
        deadline = time.monotonic() + WAIT_SECONDS
        while not DECIDED.search(self._read_stored()):
            assert time.monotonic() < deadline, f"{self.path} is not established"

    def _remember(self, sent: bytes) -> None:
        previous, current = orjson.loads(self.sent), orjson.loads(sent)
        if previous and current and not self.is_watched and _has_only_reordered_managers(previous, current):
            old, new = (obj["metadata"]["resourceVersion"] for obj in (previous, current))
            self.aliases[new] = self.aliases.pop(old)
        self.sent, self.stored = sent, _sort_managers(current)
        self.masked = self._mask(orjson.loads(sent))

    def _exchange(self, method: str, path: str, body: bytes | None, more: dict[str, str]) -> tuple[int, Message, bytes]:
        headers = {"Accept": "application/json", "Content-Type": "application/json", "User-Agent": "unknown"}
        return self.server.exchange(method, path, body, {**headers, **self.server.authorization, **more})

    def _read_stored(self) -> bytes:
        code, _, raw = self._exchange("GET", self.path, None, {})
        earlier = b""
        while self.waits and raw != earlier:
            time.sleep(SETTLE_SECONDS)
            earlier, (code, _, raw) = raw, self._exchange("GET", self.path, None, {})
        assert code in (200, 404), raw
        return raw if code == 200 else b"null"

    def _encode_body(self, case: Case) -> bytes | None:
        if case.body is None or case.body == "null":
            return case.body and b"null"
        values = {alias: value for value, alias in self.aliases.items()}
        if self.is_watched and self.stored is not None:
            values["<revision 0>"] = self.stored["metadata"]["resourceVersion"]
        text = json.dumps(_restore_times(case.body, self.stored), separators=(",", ":"))
        text = ALIAS.sub(lambda match: values.get(match[0], match[0]), text)
        return (
            protobuf_writer.encode(json.loads(text)) if case.headers.get("Content-Type") == PROTOBUF else text.encode()
        )

    def _mask(self, body: Any) -> Any:
        if isinstance(body, dict) and str(body.get("kind")).endswith("List"):
            body["metadata"].pop("resourceVersion", None)  # Writes of other objects move it.
        if self.is_watched and isinstance(body, dict):
            remove_controller_fields(body)
        text = orjson.dumps(_sort_managers(body), option=orjson.OPT_SORT_KEYS).decode()
        for sort, pattern in CHOSEN.items():
            text = pattern.sub(partial(self._assign_alias, sort), text)
        text = TIME.sub(lambda match: match[0] if match[0][:19] + "Z" in EPOCHS else "<time>", text)
        return orjson.loads(NODE_PORT.sub(r"\1<port>", TOKEN.sub('"token":"<token>', text)))

    def _assign_alias(self, sort: str, match: re.Match[str]) -> str:
        prefix, value = match.groups()
        if sort == "revision" and self.is_watched:
            return f"{prefix}<revision 0>"
        if value not in self.aliases:
            self.counts[sort] += 1
            alias = f"<{sort} {self.counts[sort]}>"
            self.aliases[value] = f'"{alias}"' if sort == "port" else alias
        return prefix + self.aliases[value]

    def _summarize_headers(self, headers: Message) -> Object:
        names = sorted({name.title() for name in headers} - VARYING_HEADERS)
        joined = {name: "\n".join(headers.get_all(name, ())) for name in names}
        return {name: ADDRESS.sub("<address>", UID.sub("<uid>", value)) for name, value in joined.items()}


def describe_bytes(raw: bytes) -> Object:
    """What parsing hides of a JSON document: the order of its keys, its escapes, its white space and its end."""
    document = orjson.loads(raw)
    return {
        "order": " ".join(key for key in document if key in ("kind", "apiVersion", "metadata", "spec", "status")),
        "escapes": sorted({text.decode() for text in re.findall(rb"\\u(?!003[ce]|0026)....|\xe2\x80[\xa8\xa9]", raw)}),
        "unescaped": any(character in raw for character in b"<>&"),
        "indented": b"\n" in raw.rstrip(),
        "end": raw[len(raw.rstrip()) :].decode(),
    }


def _has_only_reordered_managers(old: Object, new: Object) -> bool:
    """Whether a revision exists only because a new second has begun. Managers are sorted by time, and both servers
    store a write that changes nothing but their order."""

    def drop_times(obj: Object) -> Object:
        entries = [entry | {"time": "time" in entry} for entry in obj["metadata"].get("managedFields", ())]
        return obj | {"metadata": obj["metadata"] | {"resourceVersion": "", "managedFields": entries}}

    old, new = drop_times(old), drop_times(new)
    return old != new and _sort_managers(old) == _sort_managers(new)


def _sort_managers(body: Any) -> Any:
    """Put the managers of an object in an order that does not depend on the second in which they wrote."""
    if isinstance(body, dict) and isinstance(body.get("metadata"), dict):
        keys = ("operation", "manager", "subresource", "apiVersion")
        (body["metadata"].get("managedFields") or []).sort(key=lambda entry: [entry.get(key, "") for key in keys])
    return body


def _restore_times(value: Any, stored: Any) -> Any:
    """Replace each masked time with the time in the same place of the stored object."""
    if isinstance(value, dict):
        fields = stored if isinstance(stored, dict) else {}
        return {name: _restore_times(inner, fields.get(name)) for name, inner in value.items()}
    if isinstance(value, list):
        items = dict(enumerate(stored)) if isinstance(stored, list) else {}
        return [_restore_times(inner, items.get(position)) for position, inner in enumerate(value)]
    if value == "<time>":
        return stored if isinstance(stored, str) and TIME.fullmatch(stored) else EPOCHS[0]
    return value
