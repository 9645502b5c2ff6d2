"""Computes the result of equal writes only once.

The pods of a ReplicaSet are created, bound and reported by requests that differ only in a few per-object strings,
which a template has as placeholders: name, uid and address. Their Events also differ in the node. The first
write passes through all stages and is kept as a sample. Most writes have no equal, so the sample becomes a template
only when an equal write arrives. That write and each later one get a copy of the template with their own placeholder
values filled in. ``TEMPLATE_SPECS`` declares the placeholders by their field paths.

A template contains timestamps, so it is valid only during the second in which it was made, and only until an object
that admission reads changes (``ObjectMirror.generation``). The template of a lease renewal lasts longer, because its
only timestamp is treated as another placeholder. A template is used only if every plugin of the write's plan is
``repeatable``.
"""

import random
import re
from collections.abc import Hashable

import msgspec

from orchestrator.api.codec.type_check import match_canonical_micro_time
from orchestrator.api.groups.core.events import MAX_FIELD_BYTES, MAX_NOTE_BYTES
from orchestrator.apimachinery.bounded_cache import PART_BYTES, BoundedDict
from orchestrator.apimachinery.encoded import EncodedObject, Object, decode_part
from orchestrator.apimachinery.meta import generate_name
from orchestrator.apimachinery.metadata import extract_managed_fields
from orchestrator.apimachinery.names import check_path_segment
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.apiserver.call import Call
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.mirror import ObjectMirror
from orchestrator.apiserver.uids import new_uid
from orchestrator.apiserver.writes.cache_keys import CacheKey, MetadataFields, TemplateSpec
from orchestrator.apiserver.writes.msgpack_template import (
    MsgpackTemplate,
    Path,
    compile_template,
    expand_path,
    extract_placeholders,
)
from orchestrator.apiserver.writes.write import Write, diff_parts
from orchestrator.client.protocol import Verb
from orchestrator.client.splice import split_around_entry
from orchestrator.store.protocol import Change, Value

MAX_TEMPLATES = 512
"""The most templates and samples that are cached, about 4 KB each; a full cache is cleared."""

_decode = msgspec.msgpack.Decoder().decode
_encode = msgspec.msgpack.Encoder().encode
_MANAGED_FIELDS_KEY = _encode("managedFields")
_LABELS_KEY = _encode("labels")
_RENEWAL_PREFIX = _encode({"spec": {"renewTime": ""}})[:-1]
"""The MessagePack prefix of a patch that sets only ``spec.renewTime``."""
_FIND_TIMESTAMPS = re.compile(rb"\xa4time\xb4(.{20})", re.DOTALL).findall
"""The times in encoded managed fields."""


class _OwnerReference(msgspec.Struct):
    uid: str = ""


class _OwnedMetadata(msgspec.Struct):
    ownerReferences: list[_OwnerReference] = []


NO_METADATA_FIELDS = MetadataFields()
_decode_owners = msgspec.msgpack.Decoder(_OwnedMetadata).decode
_OWNER_KEY_FORMAT = 'k:{"uid":"%s"}'
"""The format of the key for an owner reference in managed fields."""
_decode_metadata_fields = msgspec.msgpack.Decoder(MetadataFields).decode


def _meets_binding_preconditions(
    call: Call, current: Value | None, metadata: MetadataFields, placeholders: list[str]
) -> bool:
    """A binding over HTTPS needs its stages, in which admission adds the topology labels of the node. So does one
    that requires a revision of the pod."""
    name, uid, node = placeholders
    needs_stages = call.identity.remote or b"resourceVersion" in call.request.body
    return name == call.name and uid in ("", metadata.uid) and bool(node) and not needs_stages


def _meets_status_preconditions(
    call: Call, current: Value | None, metadata: MetadataFields, placeholders: list[str]
) -> bool:
    uid, revision, *_ = placeholders
    assert current is not None
    return uid in ("", metadata.uid) and revision in ("", str(current.mod_revision))


def _meets_lease_preconditions(
    call: Call, current: Value | None, _metadata: MetadataFields, placeholders: list[str]
) -> bool:
    """Whether the patch only sets ``renewTime``, to a new value. A busy server gets renewals that are seconds old."""
    timestamp, _, previous_timestamp, *_ = placeholders
    is_valid = match_canonical_micro_time(timestamp) is not None
    return is_valid and timestamp != previous_timestamp and call.request.body.startswith(_RENEWAL_PREFIX)


def _meets_event_preconditions(
    call: Call, current: Value | None, _metadata: MetadataFields, placeholders: list[str]
) -> bool:
    """Whether the per-object strings are valid. Their length is limited only in an Event with an ``eventTime``."""
    name, message, instance, *_ = placeholders
    is_too_long = len(message.encode()) > MAX_NOTE_BYTES or len(instance.encode()) > MAX_FIELD_BYTES
    return bool(name) and not check_path_segment(name) and not (is_too_long and b"eventTime" in call.request.body)


TEMPLATE_SPECS: dict[tuple[str, str, str, Verb], TemplateSpec] = {
    ("v1", "pods", "", Verb.CREATE): TemplateSpec(creates=True),
    ("v1", "events", "", Verb.CREATE): TemplateSpec(
        (
            "metadata.name",
            "message",
            "reportingInstance",
            "source.host",
            "involvedObject.fieldPath",
            "involvedObject.name",
            "involvedObject.uid",
            "involvedObject.resourceVersion",
        ),
        creates=True,
        check_preconditions=_meets_event_preconditions,
    ),
    ("v1", "pods", "binding", Verb.CREATE): TemplateSpec(
        ("metadata.name", "metadata.uid", "target.name"),
        moved_paths=(("target.name", "spec.nodeName"),),
        adds_labels=True,
        depends_on_spec=True,
        check_preconditions=_meets_binding_preconditions,
    ),
    ("v1", "pods", "status", Verb.PATCH): TemplateSpec(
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
        managed_field_keys=(("status.podIPs.*.ip", 'k:{"ip":"%s"}'),),
        check_preconditions=_meets_status_preconditions,
        repeats_status=True,
    ),
    ("coordination.k8s.io/v1", "leases", "", Verb.PATCH): TemplateSpec(
        ("spec.renewTime",),
        current_paths=("spec.holderIdentity", "spec.renewTime"),
        check_preconditions=_meets_lease_preconditions,
    ),
}
"""The fields in which equal writes differ, by apiVersion, resource, subresource and verb."""


class WriteTemplate(msgspec.Struct, frozen=True, eq=False):
    """The reusable result of a write. ``metadata``, ``status`` or ``rest`` is None if the write leaves it unchanged."""

    metadata: MsgpackTemplate | None
    """The whole metadata of a new object; only the managed fields of a changed one."""
    status: MsgpackTemplate | None
    rest: MsgpackTemplate | None
    fields: dict[str, str] | None
    """The field values that the store indexes."""
    placeholder_fields: tuple[tuple[str, int], ...]
    """The indexed fields whose value is a per-object string, each with the position of that string in
    ``CacheKey.placeholders``."""
    generate_name: str
    """The ``generateName`` of objects that the server names."""
    sample_object: Object | None
    """The object of the write that the template was made from. Quotas charge later equal writes by this object."""
    warnings: tuple[str, ...]
    labels: bytes = b""
    """The encoded labels that replace ``CacheKey.labels``."""


class WriteSample(msgspec.Struct, frozen=True, eq=False):
    """A write that has passed all stages, from which a template can be built."""

    cache_key: CacheKey
    body: bytes
    current: Value | None
    result: EncodedObject
    fields: dict[str, str] | None
    warnings: tuple[str, ...]


class WriteTemplateCache:
    """The write templates of one server. If ``enabled`` is False, every write passes through all stages."""

    def __init__(self, mirror: ObjectMirror, rng: random.Random, *, enabled: bool) -> None:
        self._mirror = mirror
        self._random = rng
        self._enabled = enabled
        self._templates: BoundedDict[Hashable, WriteTemplate | WriteSample | None] = BoundedDict(
            MAX_TEMPLATES, 4 * PART_BYTES
        )

    def apply_template(self, write: Write) -> bool:
        """Give the write its result from the template of an equal write. Returns whether there was a template."""
        spec = write.plan.template_spec
        if spec is None or not self._enabled:
            return False
        if write.stage:  # a webhook was called, whose response is valid for this object alone
            write.cache_key = None
            return False
        write.cache_key = cache_key = self._build_cache_key(write, spec)
        if cache_key is None:
            return False
        template = self._templates.get(cache_key.key)
        if isinstance(template, WriteSample):
            template = self._templates[cache_key.key] = _build_template(template, spec)
        if template is None:
            return False
        if spec.creates:
            self._create_from_template(write, template, cache_key)
        else:
            _update_from_template(write, template, cache_key)
        write.call.warnings.extend(template.warnings)
        return True

    def record_template(self, write: Write) -> None:
        """Keep the result of a write that passed all stages as the sample for equal writes."""
        cache_key, change = write.cache_key, write.change
        if cache_key is None or change is None or change.parts is None or write.result is None:
            return
        spec = write.plan.template_spec
        assert spec is not None
        if spec.creates and not write.name_generated and not spec.request_paths:
            return  # the client chose the name, so no other create is equal
        warnings = tuple(write.call.warnings)
        sample = WriteSample(cache_key, write.call.request.body, write.current, write.result, change.fields, warnings)
        parts = (sample.body, *write.result.parts(), *(write.current.parts if write.current else ()))
        self._templates.put(cache_key.key, sample, sum(map(len, parts)))

    def _build_cache_key(self, write: Write, spec: TemplateSpec) -> CacheKey | None:
        """Build the cache key of a write. Returns None if the write has to pass through all stages, because it cannot
        equal another write."""
        call, current = write.call, write.current
        request, options = call.request, call.options
        if request.problems or options.dry_run or spec.creates is (current is not None):
            return None
        body = request.body
        placeholders: list[str] = []
        if spec.request_paths:
            extracted = _extract_body_placeholders(write, body)
            if extracted is None:
                return None
            body, placeholders = extracted
        generation = self._mirror.generation if write.plan.has_plugins else 0
        validation, second = options.field_validation, int(call.now)
        if current is None:
            create_key = id(spec), call.manager, validation, second, generation, body, call.namespace
            return (
                CacheKey(create_key, placeholders)
                if spec.check_preconditions(call, current, NO_METADATA_FIELDS, placeholders)
                else None
            )
        metadata = _decode_metadata_fields(current.parts[0])
        managed = bytes(metadata.managedFields)
        if not managed:
            return None
        _, status, rest = current.parts
        part = rest if spec.depends_on_spec else managed
        if spec.current_paths:
            decoded = _decode(rest)
            if not extract_placeholders(decoded, write.plan.current_paths, placeholders):
                return None
            owners, times = _decode_owners(current.parts[0]).ownerReferences, _FIND_TIMESTAMPS(managed)
            now = rfc3339(call.now)
            placeholders += (now, owners[0].uid if owners else "")
            part = managed.replace(placeholders[-1].encode(), b"") + _encode(decoded)
            if len(times) == 1 and times[0] != now.encode():
                part, second = part.replace(times[0], b""), 0
        elif spec.repeats_status and (extracted := _extract_repeated_values(write, status, placeholders)):
            status, repeated_values = extracted
            for value in repeated_values:
                part = part.replace(f'"{value}"'.encode(), b"")
        if not spec.check_preconditions(call, current, metadata, placeholders):
            return None
        deleting = metadata.deletionTimestamp is not None
        labels = b""
        if spec.adds_labels and _LABELS_KEY in body and not (labels := bytes(metadata.labels)):
            return None
        current_state = status, part, deleting, labels
        key = id(spec), request.patch_type, call.manager, validation, second, generation, body, current_state
        return CacheKey(key, placeholders, managed, labels)

    def _create_from_template(self, write: Write, template: WriteTemplate, cache_key: CacheKey) -> None:
        placeholders, fields = cache_key.placeholders, template.fields
        if not placeholders:
            write.name_generated = True
            placeholders.append(generate_name(template.generate_name, self._random))
        name = placeholders[0]
        placeholders.append(new_uid(self._random))
        write.result = encoded = _render_new_object(template, placeholders)
        resource = write.resource
        write.key = object_key(resource.group, resource.plural, write.call.namespace, name)
        write.new = template.sample_object
        write.change = Change(write.key, encoded.parts(), 0, _fill_indexed_fields(fields, template, placeholders))


def _extract_body_placeholders(write: Write, body: bytes) -> tuple[bytes, list[str]] | None:
    """Returns the body with its per-object strings blanked, and those strings."""
    decoded = _decode(body)
    placeholders: list[str] = []
    return (
        (_encode(decoded), placeholders)
        if extract_placeholders(decoded, write.plan.request_paths, placeholders)
        else None
    )


def _extract_repeated_values(write: Write, status: bytes, placeholders: list[str]) -> tuple[bytes, list[str]] | None:
    """Returns the current status with its per-object strings blanked, and those strings.

    Returns None if the request, which has ``placeholders``, changes one of the strings.
    """
    decoded = {"status": decode_part(status)}
    values: list[str] = []
    if not extract_placeholders(decoded, write.plan.request_paths, values) or len(values) != len(placeholders):
        return None
    if any(value not in ("", requested) for value, requested in zip(values, placeholders, strict=True)):
        return None
    return _encode(decoded), [value for value in values if value]


def _render_new_object(template: WriteTemplate, placeholders: list[str]) -> EncodedObject:
    """Encode a new object by filling in the template's placeholders."""
    assert template.metadata is not None
    assert template.rest is not None
    status = b"" if template.status is None else template.status.fill(placeholders)
    return EncodedObject(template.metadata.fill(placeholders), status, template.rest.fill(placeholders))


def _fill_indexed_fields(
    fields: dict[str, str] | None, template: WriteTemplate, placeholders: list[str]
) -> dict[str, str] | None:
    """The indexed fields of the template, with this write's per-object strings filled in."""
    if fields is None or not template.placeholder_fields:
        return fields
    return fields | {name: placeholders[index] for name, index in template.placeholder_fields}


def _update_from_template(write: Write, template: WriteTemplate, cache_key: CacheKey) -> None:
    current = write.current
    assert current is not None
    encoded = _render_updated_object(current, template, cache_key)
    write.result = encoded
    fields = _fill_indexed_fields(template.fields, template, cache_key.placeholders)
    write.change = Change(current.key, diff_parts(encoded, current), current.mod_revision, fields)


def _render_updated_object(current: Value, template: WriteTemplate, cache_key: CacheKey) -> EncodedObject:
    metadata, status, rest = current.parts
    placeholders = cache_key.placeholders
    if template.metadata is not None:
        before, after = split_around_entry(metadata, _MANAGED_FIELDS_KEY, cache_key.managed_fields)
        metadata = b"".join((before, _MANAGED_FIELDS_KEY, template.metadata.fill(placeholders), after))
    if template.labels:
        before, after = split_around_entry(metadata, _LABELS_KEY, cache_key.labels)
        metadata = b"".join((before, _LABELS_KEY, template.labels, after))
    if template.status is not None:
        status = template.status.fill(placeholders)
    if template.rest is not None:
        rest = template.rest.fill(placeholders)
    return EncodedObject(metadata, status, rest)


def _build_template(sample: WriteSample, spec: TemplateSpec) -> WriteTemplate | None:
    """Build a template from the sample's result; None if filling in the per-object strings cannot reproduce the
    result."""
    if spec.creates:
        return _build_create_template(sample, spec)
    placeholder_paths, keys = _locate_placeholders(sample, spec)
    result, current, cache_key = sample.result, sample.current, sample.cache_key
    assert current is not None
    managed, status, rest = extract_managed_fields(result.metadata), result.status, result.rest
    template = WriteTemplate(
        None
        if managed == cache_key.managed_fields
        else _build_managed_fields_template(_decode(managed), spec, keys, cache_key.placeholders),
        None if status == current.parts[1] else _compile_part(status, _select_paths_under(placeholder_paths, "status")),
        None if rest == current.parts[2] else _compile_part(rest, _select_paths_under(placeholder_paths, "")),
        sample.fields,
        _find_indexed_placeholders(placeholder_paths, sample.fields),
        "",
        None,
        sample.warnings,
        bytes(_decode_metadata_fields(result.metadata).labels) if cache_key.labels else b"",
    )
    return template if _render_updated_object(current, template, cache_key) == result else None


def _build_managed_fields_template(
    entries: list[Object], spec: TemplateSpec, keys: dict[str, tuple[int, str]], placeholders: list[str]
) -> MsgpackTemplate:
    time_index = len(placeholders) - 2
    time_positions = [
        position
        for position, entry in enumerate(entries)
        if spec.current_paths and entry.get("time") == placeholders[time_index]
    ]
    return compile_template(
        entries, {(position, "time"): time_index for position in time_positions}, keys, len(placeholders)
    )


def _build_create_template(sample: WriteSample, spec: TemplateSpec) -> WriteTemplate | None:
    result = sample.result
    obj = result.decode()
    metadata = obj["metadata"]
    placeholder_paths: dict[Path, int] = (
        _locate_placeholders(sample, spec)[0] if spec.request_paths else {("metadata", "name"): 0}
    )
    placeholders = sample.cache_key.placeholders if spec.request_paths else [metadata["name"]]
    template = WriteTemplate(
        _compile_part(
            result.metadata, _select_paths_under(placeholder_paths, "metadata") | {("uid",): len(placeholders)}
        ),
        _compile_part(result.status, {}) if result.status else None,
        _compile_part(result.rest, _select_paths_under(placeholder_paths, "")),
        sample.fields,
        _find_indexed_placeholders(placeholder_paths, sample.fields),
        metadata.get("generateName", ""),
        obj,
        sample.warnings,
    )
    return (
        template if _render_new_object(template, [*placeholders, metadata["uid"]]).parts() == result.parts() else None
    )


def _compile_part(part: bytes, placeholder_paths: dict[Path, int]) -> MsgpackTemplate:
    return (
        compile_template(decode_part(part), placeholder_paths) if placeholder_paths else MsgpackTemplate([part], (), ())
    )


def _find_indexed_placeholders(
    placeholder_paths: dict[Path, int], fields: dict[str, str] | None
) -> tuple[tuple[str, int], ...]:
    """The indexed fields whose value is a per-object string, each with the position of that string."""
    return tuple(
        (name, index)
        for path, index in placeholder_paths.items()
        if (name := ".".join(map(str, path))) in (fields or {})
    )


def _locate_placeholders(sample: WriteSample, spec: TemplateSpec) -> tuple[dict[Path, int], dict[str, tuple[int, str]]]:
    """The paths of the per-object strings in the stored object, and the managed fields keys that contain such a string.
    Each maps to the position of its string in ``CacheKey.placeholders``."""
    placeholder_paths: dict[Path, int] = {}
    keys: dict[str, tuple[int, str]] = {}
    body, placeholders = _decode(sample.body), sample.cache_key.placeholders
    formats, moved = dict(spec.managed_field_keys), dict(spec.moved_paths)
    index = -1
    for name in spec.request_paths:
        for path in expand_path(body, name.split(".")):
            index += 1
            placeholder_paths[tuple(moved[name].split(".")) if name in moved else path] = index
            if name in formats and placeholders[index]:
                keys[formats[name] % placeholders[index]] = index, formats[name]
    for name in spec.current_paths:
        index += 1
        placeholder_paths.setdefault(tuple(name.split(".")), index)
    if spec.current_paths and placeholders[-1]:
        keys[_OWNER_KEY_FORMAT % placeholders[-1]] = len(placeholders) - 1, _OWNER_KEY_FORMAT
    return placeholder_paths, keys


def _select_paths_under(placeholder_paths: dict[Path, int], part: str) -> dict[Path, int]:
    """The placeholder paths within ``part`` of an object: "metadata", "status", or "" for all other fields."""
    if part:
        return {path[1:]: index for path, index in placeholder_paths.items() if path[0] == part}
    return {path: index for path, index in placeholder_paths.items() if path[0] not in ("metadata", "status")}
