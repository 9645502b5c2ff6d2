"""Label and field selectors of a request, split into terms for the store's index and a filter for the rest."""

import asyncio
import re
from collections.abc import Sequence
from dataclasses import dataclass, field
from functools import cached_property
from itertools import islice

import msgspec

from orchestrator.api.custom.definition import CustomResource
from orchestrator.api.schema import Resource, load_schema
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import EncodedObject
from orchestrator.apimachinery.field_selectors import FieldSelector, FieldTerm, parse_field_selector
from orchestrator.apimachinery.quoting import quote
from orchestrator.apimachinery.selectors import (
    Selector,
    SelectorError,
    parse_label_selector,
)
from orchestrator.apiserver.objects import rules_of
from orchestrator.apiserver.offloading import iter_slices
from orchestrator.apiserver.reads.selectable_fields import (
    DEFAULT_LABELS,
    FIELD_LABELS,
    NAME,
    NAMESPACE,
    VERBATIM_FIELDS,
)
from orchestrator.apiserver.storage import name_label_field, name_object_field, to_encoded_object
from orchestrator.client.protocol import Options
from orchestrator.store.protocol import Value

CONVERTED_VALUES = 16_384
"""The number of stored values that become objects in one turn of the event loop."""
PHASE = "status.phase"
MAX_INDEXED_LABELS = 8
"""The most labels of one selector that the store checks, because no other task runs meanwhile."""

_match_plain_path = re.compile(r"\w+(\.\w+)+").fullmatch
_match_non_string = re.compile(r"true|false|[-+.e0-9]+", re.IGNORECASE).fullmatch


class SelectorMetadata(msgspec.Struct):
    """The metadata fields that selectors use."""

    name: str = ""
    namespace: str = ""
    labels: dict[str, str] | None = None


class StatusPhase(msgspec.Struct):
    """The field of a status by which most clients select pods."""

    phase: str | None = None


_decode_selector_metadata = msgspec.msgpack.Decoder(SelectorMetadata).decode
_decode_status_phase = msgspec.msgpack.Decoder(StatusPhase).decode


@dataclass(frozen=True)
class RequestSelectors:
    """The parsed selectors of a request.

    ``name`` selects a single object, ``indexed`` has the terms for the store's indexes, and ``matches`` checks all
    terms except the name and the stored fields.
    """

    resource: Resource
    labels: Selector | None = None
    fields: FieldSelector | None = None
    name: str = ""
    indexed: dict[str, str] = field(default_factory=dict)

    @property
    def indexed_with_name(self) -> dict[str, str]:
        """The terms for the store's indexes if the name cannot be looked up as a key."""
        return self.indexed | {name_object_field(NAME): self.name} if self.name else self.indexed

    @cached_property
    def matches_everything(self) -> bool:
        """Whether the store's result needs no further filtering."""
        return self.labels is None and self.fields is None

    @cached_property
    def _selects_only_phase(self) -> bool:
        """Whether the fields can be checked without decoding the object, which takes several times as long."""
        built_in = not isinstance(self.resource, CustomResource)
        return self.fields is not None and built_in and set(self.fields.fields()) == {PHASE}

    def matches(self, encoded: EncodedObject) -> bool:
        if self.labels is not None:
            labels = _decode_selector_metadata(encoded.metadata).labels
            if not self.labels.matches(labels or {}):
                return False
        if self.fields is None:
            return True
        if self._selects_only_phase:
            phase = _decode_status_phase(encoded.status).phase if encoded.status else None
            return self.fields.matches({PHASE: phase or ""})
        return self.fields.matches(self._read_selectable_fields(encoded))

    async def select_values(self, values: Sequence[Value]) -> Sequence[Value]:
        """The values that match. Other tasks run while a long list is searched."""
        if self.matches_everything:
            return values
        selected: list[Value] = []
        async for batch in iter_slices(values, lambda value: sum(map(len, value.parts))):
            selected += [value for value in batch if self.matches(to_encoded_object(value))]
        return selected

    async def select_objects(self, values: Sequence[Value]) -> list[EncodedObject]:
        """The objects of the values that match. Other tasks run while a long list is converted."""
        selected = await self.select_values(values)
        objects: list[EncodedObject] = []
        for start in range(0, len(selected), CONVERTED_VALUES):
            if start:
                await asyncio.tasks.sleep(0)
            objects += map(to_encoded_object, selected[start : start + CONVERTED_VALUES])
        return objects

    def _read_selectable_fields(self, encoded: EncodedObject) -> dict[str, str]:
        obj = encoded.decode()
        if (
            isinstance(self.resource, CustomResource)
            and self.resource.needs_conversion
            and self.resource.webhook is None
        ):
            # Convert first: selectable fields differ between versions, and the schema may have new defaults.
            obj = self.resource.convert_stored(obj)
        metadata = obj["metadata"]
        name_fields = {NAME: metadata["name"], NAMESPACE: metadata.get("namespace", "")}
        return rules_of(self.resource).fields(obj) | name_fields


def parse_selectors(resource: Resource, options: Options) -> RequestSelectors:
    """Parse the selectors of a request. Raises BadRequest for invalid selectors and unsupported fields."""
    try:
        labels = parse_label_selector(options.label_selector) if options.label_selector else None
        fields = parse_field_selector(options.field_selector) if options.field_selector else None
    except SelectorError as error:
        raise errors.bad_request(str(error)) from error
    if labels is not None and labels.empty:
        labels = None
    terms = [_convert_field_term(resource, term) for term in fields.terms] if fields else []
    if (resource.group, resource.plural) == ("events.k8s.io", "events"):  # They are stored as events of the core group.
        stored = load_schema().resource("", "v1", "events")
        assert stored is not None
        resource = stored
    return _split_terms(resource, labels, terms) if terms or labels else RequestSelectors(resource)


def _convert_field_term(resource: Resource, term: FieldTerm) -> FieldTerm:
    """The term for the stored object. Raises BadRequest if the kind does not support the field."""
    supported = FIELD_LABELS.get((resource.group, resource.kind), DEFAULT_LABELS)
    if isinstance(resource, CustomResource):
        custom = (NAME, *([NAMESPACE] if resource.namespaced else []), *resource.selectable)
        supported = {label: label for label in custom}
    if term.field in supported:
        return FieldTerm(supported[term.field], term.value, term.equal)
    if (resource.group, resource.kind) == ("batch", "Job"):
        raise errors.bad_request(f"field label {quote(term.field)} not supported for Job")
    if supported is DEFAULT_LABELS:
        raise errors.bad_request(f'"{term.field}" is not a known field selector: only "{NAME}", "{NAMESPACE}"')
    raise errors.bad_request(f"field label not supported: {term.field}")


def _split_terms(resource: Resource, labels: Selector | None, terms: list[FieldTerm]) -> RequestSelectors:
    index = rules_of(resource).indexed_fields
    name, rest = "", []
    indexed: dict[str, str] = {}
    for term in terms:
        if term.equal and term.field == NAME and not name:
            name = term.value
        elif term.equal and term.value and term.field in index and term.field not in indexed:
            indexed[term.field] = term.value
        else:
            rest.append(term)
            if term.equal and term.value and _is_stored_verbatim(resource, term):
                indexed[name_object_field(term.field)] = term.value
    # A conversion webhook may change labels.
    if labels is not None and not (isinstance(resource, CustomResource) and resource.webhook is not None):
        for label, value in islice(labels.exact_matches().items(), MAX_INDEXED_LABELS):
            indexed[name_label_field(label)] = value
    return RequestSelectors(resource, labels, FieldSelector(rest) if rest else None, name, indexed)


def _is_stored_verbatim(resource: Resource, term: FieldTerm) -> bool:
    """Whether every object that matches the term is stored with the term's value as a string at the term's path."""
    if not isinstance(resource, CustomResource) or term.field == NAMESPACE:
        return term.field in VERBATIM_FIELDS
    is_converted = resource.needs_conversion or resource.webhook is not None
    return not is_converted and bool(_match_plain_path(term.field)) and not _match_non_string(term.value)
