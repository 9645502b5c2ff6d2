"""Computes the result of equal writes only once.

The pods of a ReplicaSet are created, bound and reported by requests that differ only in a few per-object strings,
called "texts" here: name, uid and address. The Events about the pods differ in the same way. The first two equal writes
pass through all stages, and the result of the second is kept as a template. (Most writes have no equal, so a template
for the first would usually be wasted.) Each later equal write gets a copy of the template with its own texts filled in.
``ALIKE`` declares the texts by their field paths.

A template contains timestamps, so it is valid only during the second in which it was made, and only until an object
that admission reads changes (``Mirror.generation``). The template of a lease renewal lasts longer, because its only
timestamp is treated as another text. A template is used only if every plugin of the write's plan is ``repeatable``.
"""

from __future__ import annotations

import random
import re
from collections.abc import Hashable

import msgspec

from orchestrator.apimachinery.encoded import Encoded, Object, decode_part
from orchestrator.apimachinery.meta import generate_name
from orchestrator.apimachinery.metadata import managed_fields
from orchestrator.apimachinery.names import path_segment
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.apiserver.call import Call
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.mirror import Mirror
from orchestrator.apiserver.uids import new_uid
from orchestrator.apiserver.writes import bodies
from orchestrator.apiserver.writes.cache_keys import Alike, Marks, Seen
from orchestrator.apiserver.writes.pieces import Path, Pieces, pieces_of, places, take_out
from orchestrator.apiserver.writes.write import Write, changed_parts
from orchestrator.client.protocol import Verb
from orchestrator.client.splice import cut
from orchestrator.store.protocol import Change, Value

MAX_TEMPLATES = 512
"""The most templates that are cached, about 4 KB each; a full cache is cleared."""

_decode = msgspec.msgpack.Decoder().decode
_encode = msgspec.msgpack.Encoder().encode
_MANAGED = _encode("managedFields")
_LABELS = _encode("labels")
_RENEWAL = _encode({"spec": {"renewTime": ""}})[:-1]
"""The MessagePack prefix of a patch that sets only ``spec.renewTime``."""
_TIMES = re.compile(rb"\xa4time\xb4(.{20})", re.DOTALL).findall
"""The times in encoded managed fields."""
_FRACTION = re.compile(r"\.\d{6}Z", re.ASCII).fullmatch


class _Reference(msgspec.Struct):
    uid: str = ""


class _Owned(msgspec.Struct):
    ownerReferences: list[_Reference] = []


NO_MARKS = Marks()
_owned = msgspec.msgpack.Decoder(_Owned).decode
_OWNER = 'k:{"uid":"%s"}'
"""The format of the key for an owner reference in managed fields."""
_marks = msgspec.msgpack.Decoder(Marks).decode


def _binding(call: Call, current: Value | None, marks: Marks, texts: list[str]) -> bool:
    name, uid, node = texts
    return name == call.name and uid in ("", marks.uid) and bool(node)


def _status(call: Call, current: Value | None, marks: Marks, texts: list[str]) -> bool:
    uid, revision, *_ = texts
    assert current is not None
    return uid in ("", marks.uid) and revision in ("", str(current.mod_revision))


def _renewal(call: Call, current: Value | None, _marks: Marks, texts: list[str]) -> bool:
    """Whether the patch only sets ``renewTime``, to a new value within the current second."""
    moment, _, before, *_ = texts
    is_now = moment[:19] == rfc3339(call.now)[:-1] and bool(_FRACTION(moment[19:]))
    return is_now and moment != before and call.request.body.startswith(_RENEWAL)


def _event(call: Call, current: Value | None, _marks: Marks, texts: list[str]) -> bool:
    return not path_segment(texts[0])


ALIKE: dict[tuple[str, str, str, Verb], Alike] = {
    ("v1", "pods", "", Verb.CREATE): Alike(creates=True),
    ("v1", "events", "", Verb.CREATE): Alike(
        (
            "metadata.name",
            "message",
            "involvedObject.name",
            "involvedObject.uid",
            "involvedObject.resourceVersion",
        ),
        creates=True,
        allows=_event,
    ),
    ("v1", "pods", "binding", Verb.CREATE): Alike(
        ("metadata.name", "metadata.uid", "target.name"),
        moved=(("target.name", "spec.nodeName"),),
        adds_labels=True,
        looks_at_spec=True,
        allows=_binding,
        read=bodies.binding,
    ),
    ("v1", "pods", "status", Verb.PATCH): Alike(
        (
            "metadata.uid",
            "metadata.resourceVersion",
            "status.hostIP",
            "status.hostIPs.*.ip",
            "status.podIP",
            "status.podIPs.*.ip",
            "status.containerStatuses.*.containerID",
            "status.containerStatuses.*.state.terminated.containerID",
        ),
        keys=(("status.podIPs.*.ip", 'k:{"ip":"%s"}'),),
        allows=_status,
        read=bodies.report,
        repeated=bodies.repeated,
    ),
    ("coordination.k8s.io/v1", "leases", "", Verb.PATCH): Alike(
        ("spec.renewTime",),
        kept=("spec.holderIdentity", "spec.renewTime"),
        allows=_renewal,
    ),
}
"""The fields in which equal writes differ, by apiVersion, resource, subresource and verb."""


class Template(msgspec.Struct, frozen=True, eq=False):
    """The reusable result of a write. ``metadata``, ``status`` or ``rest`` is None if the write leaves it unchanged."""

    metadata: Pieces | None
    """The whole metadata of a new object; only the managed fields of a changed one."""
    status: Pieces | None
    rest: Pieces | None
    fields: dict[str, str] | None
    """The field values that the store indexes."""
    own_fields: tuple[tuple[str, int], ...]
    """The indexed fields whose value is a per-object string, each with the position of that string in
    ``Seen.texts``."""
    base: str
    """The ``generateName`` of objects that the server names."""
    new: Object | None
    """The object of the write that the template was made from. Quotas charge later equal writes by this object."""
    warnings: tuple[str, ...]
    labels: bytes = b""
    """The encoded labels that replace ``Seen.labels``."""


class EqualWrites:
    """The templates of one server. ``enabled`` False: every write takes all stages."""

    def __init__(self, mirror: Mirror, source: random.Random, *, enabled: bool) -> None:
        self._mirror = mirror
        self._random = source
        self._enabled = enabled
        self._templates: dict[Hashable, Template] = {}
        self._once: set[int] = set()
        """Hashes of the cache keys that one write has had so far. A second write with such a key makes a template."""

    def finish(self, write: Write) -> bool:
        """Give the write its result from the template of an equal write. Returns whether there was a template."""
        alike = write.plan.alike
        if alike is None or not self._enabled:
            return False
        if write.stage:  # a webhook was called, whose answer is valid for this object alone
            write.seen = None
            return False
        write.seen = seen = self._see(write, alike)
        template = None if seen is None else self._templates.get(seen.key)
        if seen is None or template is None:
            return False
        if alike.creates:
            self._create(write, template, seen)
        else:
            _change(write, template, seen)
        write.call.warnings.extend(template.warnings)
        return True

    def learn(self, write: Write) -> None:
        """Keep the result of a write that passed all stages as a template, if an equal write was seen before."""
        seen, change = write.seen, write.change
        if seen is None or change is None or change.parts is None or write.result is None:
            return
        alike = write.plan.alike
        assert alike is not None
        if alike.creates and not write.generated and not alike.texts:
            return  # the client chose the name, so no other create is equal
        key = hash(seen.key)
        if key not in self._once:
            if len(self._once) >= MAX_TEMPLATES:
                self._once.clear()
            self._once.add(key)
            return
        template = _template(write, alike, seen)
        if template is None:
            return
        if len(self._templates) >= MAX_TEMPLATES:
            self._templates.clear()
        self._templates[seen.key] = template

    def _see(self, write: Write, alike: Alike) -> Seen | None:
        """Returns None if the write has to pass through all stages, because it cannot equal another one."""
        call, current = write.call, write.current
        request, options = call.request, call.options
        if request.problems or options.dry_run or alike.creates is (current is not None):
            return None
        body = request.body
        texts: list[str] = []
        if alike.texts:
            found = alike.read(body) or _own_texts(write, body)
            if found is None:
                return None
            body, texts = found
        generation = self._mirror.generation if write.plan.has_plugins else 0
        validation, second = options.field_validation, int(call.now)
        if current is None:
            new = id(alike), call.manager, validation, second, generation, body, call.namespace
            return Seen(new, texts) if alike.allows(call, current, NO_MARKS, texts) else None
        marks = _marks(current.parts[0])
        managed = bytes(marks.managedFields)
        if not managed:
            return None
        _, status, rest = current.parts
        part = rest if alike.looks_at_spec else managed
        if alike.kept:
            decoded = _decode(rest)
            if not take_out(decoded, write.plan.kept, texts):
                return None
            owners, times = _owned(current.parts[0]).ownerReferences, _TIMES(managed)
            now = rfc3339(call.now)
            texts += (now, owners[0].uid if owners else "")
            part = managed.replace(texts[-1].encode(), b"") + _encode(decoded)
            if len(times) == 1 and times[0] != now.encode():
                part, second = part.replace(times[0], b""), 0
        elif (found := alike.repeated(status, texts)) is not None:
            status, named = found
            for text in named:
                part = part.replace(f'"{text}"'.encode(), b"")
        if not alike.allows(call, current, marks, texts):
            return None
        deleting = marks.deletionTimestamp is not None
        labels = b""
        if alike.adds_labels and _LABELS in body and not (labels := bytes(marks.labels)):
            return None
        before = status, part, deleting, labels
        key = id(alike), request.patch_type, call.manager, validation, second, generation, body, before
        return Seen(key, texts, managed, labels)

    def _create(self, write: Write, template: Template, seen: Seen) -> None:
        texts, fields = seen.texts, template.fields
        if not texts:
            write.generated = True
            texts.append(generate_name(template.base, self._random))
        name = texts[0]
        texts.append(new_uid(self._random))
        write.result = made = _made(template, texts)
        resource = write.resource
        write.key = object_key(resource.group, resource.plural, write.call.namespace, name)
        write.new = template.new
        write.change = Change(write.key, made.parts(), 0, _own(fields, template, texts))


def _own_texts(write: Write, body: bytes) -> tuple[bytes, list[str]] | None:
    """Returns the body with its per-object strings blanked, and those strings."""
    decoded = _decode(body)
    texts: list[str] = []
    return (_encode(decoded), texts) if take_out(decoded, write.plan.own, texts) else None


def _made(template: Template, texts: list[str]) -> Encoded:
    """A new object."""
    assert template.metadata is not None
    assert template.rest is not None
    status = b"" if template.status is None else template.status.fill(texts)
    return Encoded(template.metadata.fill(texts), status, template.rest.fill(texts))


def _own(fields: dict[str, str] | None, template: Template, texts: list[str]) -> dict[str, str] | None:
    """The indexed fields of the template, with this write's per-object strings filled in."""
    if fields is None or not template.own_fields:
        return fields
    return fields | {name: texts[which] for name, which in template.own_fields}


def _change(write: Write, template: Template, seen: Seen) -> None:
    current = write.current
    assert current is not None
    made = _changed(current, template, seen)
    write.result = made
    fields = _own(template.fields, template, seen.texts)
    write.change = Change(current.key, changed_parts(made, current), current.mod_revision, fields)


def _changed(current: Value, template: Template, seen: Seen) -> Encoded:
    metadata, status, rest = current.parts
    texts = seen.texts
    if template.metadata is not None:
        before, after = cut(metadata, _MANAGED, seen.managed)
        metadata = b"".join((before, _MANAGED, template.metadata.fill(texts), after))
    if template.labels:
        before, after = cut(metadata, _LABELS, seen.labels)
        metadata = b"".join((before, _LABELS, template.labels, after))
    if template.status is not None:
        status = template.status.fill(texts)
    if template.rest is not None:
        rest = template.rest.fill(texts)
    return Encoded(metadata, status, rest)


def _template(write: Write, alike: Alike, seen: Seen) -> Template | None:
    """Build a template from the write's result; None if filling in the per-object strings cannot reproduce the
    result."""
    if alike.creates:
        return _template_of_new(write, alike)
    gaps, keys = _gaps(write, alike)
    result, current, change = write.result, write.current, write.change
    assert result is not None
    assert current is not None
    assert change is not None
    managed, status, rest = managed_fields(result.metadata), result.status, result.rest
    template = Template(
        None if managed == seen.managed else _pieces_of_managed(_decode(managed), alike, keys, seen.texts),
        None if status == current.parts[1] else pieces_of(decode_part(status), _below(gaps, "status")),
        None if rest == current.parts[2] else pieces_of(decode_part(rest), _below(gaps, "")),
        change.fields,
        _indexed(gaps, change.fields),
        "",
        None,
        tuple(write.call.warnings),
        bytes(_marks(result.metadata).labels) if seen.labels else b"",
    )
    return template if _changed(current, template, seen) == result else None


def _pieces_of_managed(
    entries: list[Object], alike: Alike, keys: dict[str, tuple[int, str]], texts: list[str]
) -> Pieces:
    which = len(texts) - 2
    times = [place for place, entry in enumerate(entries) if alike.kept and entry.get("time") == texts[which]]
    return pieces_of(entries, {(place, "time"): which for place in times}, keys, len(texts))


def _template_of_new(write: Write, alike: Alike) -> Template | None:
    result, change, new = write.result, write.change, write.new
    assert result is not None
    assert change is not None
    assert new is not None
    assert write.seen is not None
    metadata = decode_part(result.metadata)
    gaps: dict[Path, int] = _gaps(write, alike)[0] if alike.texts else {("metadata", "name"): 0}
    texts = write.seen.texts if alike.texts else [metadata["name"]]
    template = Template(
        pieces_of(metadata, _below(gaps, "metadata") | {("uid",): len(texts)}),
        pieces_of(decode_part(result.status), {}) if result.status else None,
        pieces_of(decode_part(result.rest), _below(gaps, "")),
        change.fields,
        _indexed(gaps, change.fields),
        metadata.get("generateName", ""),
        new,
        tuple(write.call.warnings),
    )
    return template if _made(template, [*texts, metadata["uid"]]).parts() == result.parts() else None


def _indexed(gaps: dict[Path, int], fields: dict[str, str] | None) -> tuple[tuple[str, int], ...]:
    """The indexed fields whose value is a per-object string, each with the position of that string."""
    return tuple(
        (name, which) for place, which in gaps.items() if (name := ".".join(map(str, place))) in (fields or {})
    )


def _gaps(write: Write, alike: Alike) -> tuple[dict[Path, int], dict[str, tuple[int, str]]]:
    """The paths of the per-object strings in the stored object, and the managed fields keys that contain such a string.
    Each maps to the position of its string in ``Seen.texts``."""
    assert write.seen is not None
    gaps: dict[Path, int] = {}
    keys: dict[str, tuple[int, str]] = {}
    body, formats, moved, texts = write.call.body(), dict(alike.keys), dict(alike.moved), write.seen.texts
    which = -1
    for name in alike.texts:
        for place in places(body, name.split(".")):
            which += 1
            gaps[tuple(moved[name].split(".")) if name in moved else place] = which
            if name in formats and texts[which]:
                keys[formats[name] % texts[which]] = which, formats[name]
    for name in alike.kept:
        which += 1
        gaps.setdefault(tuple(name.split(".")), which)
    if alike.kept and texts[-1]:
        keys[_OWNER % texts[-1]] = len(texts) - 1, _OWNER
    return gaps, keys


def _below(gaps: dict[Path, int], part: str) -> dict[Path, int]:
    """The placeholder paths within ``part`` of an object: "metadata", "status", or "" for all other fields."""
    if part:
        return {place[1:]: which for place, which in gaps.items() if place[0] == part}
    return {place: which for place, which in gaps.items() if place[0] not in ("metadata", "status")}
