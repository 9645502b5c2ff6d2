"""What controllers need to know of a CustomResourceDefinition, without its schemas, which make up most of its bytes."""

from collections.abc import Iterable, Sequence
from functools import cached_property

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.cache import Cache
from orchestrator.client.kinds import Kind
from orchestrator.client.view import View

BY_KIND = "group-and-kind"


class DefinitionNames(msgspec.Struct, frozen=True, omit_defaults=True):
    plural: str = ""
    singular: str = ""
    kind: str = ""
    listKind: str = ""
    shortNames: tuple[str, ...] | None = None
    categories: tuple[str, ...] | None = None


class DefinitionVersion(msgspec.Struct, frozen=True):
    name: str = ""
    served: bool = False
    storage: bool = False


class DefinitionCondition(msgspec.Struct, frozen=True):
    type: str = ""
    status: str = ""


class _Spec(msgspec.Struct, frozen=True):
    group: str = ""
    scope: str = ""
    names: DefinitionNames = DefinitionNames()
    versions: tuple[DefinitionVersion, ...] = ()


class _Status(msgspec.Struct, frozen=True):
    conditions: tuple[DefinitionCondition, ...] | None = None
    acceptedNames: DefinitionNames = DefinitionNames()
    storedVersions: tuple[str, ...] | None = None


class _DefinitionBody(msgspec.Struct, frozen=True):
    spec: _Spec = _Spec()


_decode_rest = msgspec.msgpack.Decoder(_DefinitionBody).decode
_decode_status = msgspec.msgpack.Decoder(_Status).decode


class DefinitionSummary(msgspec.Struct, frozen=True, dict=True):
    """A summary of one CustomResourceDefinition. ``accepted`` are the names under which its kinds are served."""

    group: str
    names: DefinitionNames
    accepted: DefinitionNames
    namespaced: bool
    versions: tuple[DefinitionVersion, ...]
    stored_versions: tuple[str, ...]
    """The versions in which objects may be stored."""
    holds: frozenset[str]
    """The types of the conditions that are true."""

    @cached_property
    def kind(self) -> Kind:
        """The kind in its storage version, or in a served version if the storage version is not served."""
        chosen = max(self.versions, key=lambda version: (version.served, version.storage), default=DefinitionVersion())
        names = self.accepted if self.accepted.plural and self.accepted.kind else self.names
        return Kind(self.group, chosen.name, names.plural, names.kind, self.namespaced)

    def serves(self, kind: Kind) -> bool:
        """Whether ``kind`` is the kind that this definition declares, in any served version."""
        return any(
            version.served and msgspec.structs.replace(self.kind, version=version.name) == kind
            for version in self.versions
        )


def get_definition_summary(view: View) -> DefinitionSummary:
    """The summary of the CustomResourceDefinition in ``view``, decoded once for each view."""
    return view.memoize(_decode_definition)


def read_defined_kind(definition: Object) -> Kind:
    """The kind that the spec of a decoded definition declares."""
    spec = msgspec.convert(definition["spec"], _Spec)
    is_namespaced = spec.scope == "Namespaced"
    return DefinitionSummary(spec.group, spec.names, spec.names, is_namespaced, spec.versions, (), frozenset()).kind


def index_by_kind(definition: View) -> Iterable[str]:
    kind = get_definition_summary(definition).kind
    return (f"{kind.group}/{kind.kind}",)


def find_definitions(definitions: Cache, reference: Object) -> Sequence[View]:
    """The definitions of the ``apiVersion`` and ``kind`` of a reference. The cache needs the index ``BY_KIND``."""
    group = reference.get("apiVersion", "").rpartition("/")[0]
    return definitions.by_index(BY_KIND, f"{group}/{reference.get('kind')}")


def _decode_definition(view: View) -> DefinitionSummary:
    spec = _decode_rest(view.encoded.rest).spec
    status = _decode_status(view.encoded.status) if view.encoded.status else _Status()
    return DefinitionSummary(
        spec.group,
        spec.names,
        status.acceptedNames,
        spec.scope == "Namespaced",
        spec.versions,
        status.storedVersions or (),
        frozenset(condition.type for condition in status.conditions or () if condition.status == "True"),
    )
