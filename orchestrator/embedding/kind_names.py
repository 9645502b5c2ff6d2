"""Names of kinds and objects as in kubectl: ``deployment/web``, ``po``, ``cronjobs.batch``, ``hpa.v2.autoscaling``."""

from collections.abc import Iterable
from functools import cache

from msgspec.structs import replace

from orchestrator.api.features.apis import build_prerelease_resource
from orchestrator.api.schema import PRERELEASE_APIS, load_schema
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.cache import mark_spec_index
from orchestrator.client.definitions import read_defined_kind
from orchestrator.client.kinds import Kind
from orchestrator.client.served_kinds import build_kind
from orchestrator.client.view import View


class UnknownKind(LookupError):
    """No served kind is named ``word``."""

    def __init__(self, word: str) -> None:
        super().__init__(word)
        self.word = word

    def __str__(self) -> str:
        return f"expected a kind such as pods, deployment or cronjobs.batch, found {self.word!r}"


@cache
def builtin_kinds_by_name() -> dict[str, Kind]:
    """The built-in kinds by each of their names. The first kind in the schema gets a name that several share."""
    kinds: dict[str, Kind] = {}
    for resource in load_schema().resources:
        kind = build_kind(resource)
        for name in (resource.plural, resource.singular, resource.kind.lower(), *resource.short_names):
            kinds.setdefault(name, kind)
            kinds.setdefault(f"{name}.{resource.group}", kind)
            kinds.setdefault(f"{name}.{resource.version}.{resource.group}", kind)
    return kinds


@cache
def _kinds_by_type() -> dict[tuple[str, str], Kind]:
    return {
        (resource.api_version, resource.kind): build_kind(resource)
        for resource in (*load_schema().resources, *map(build_prerelease_resource, PRERELEASE_APIS))
    }


def find_builtin_kind(name: str) -> Kind | None:
    return builtin_kinds_by_name().get(name.lower())


def kind_of_object(obj: Object) -> Kind | None:
    """The built-in kind of ``apiVersion`` and ``kind``."""
    return _kinds_by_type().get((str(obj.get("apiVersion")), str(obj.get("kind"))))


def custom_kinds_by_name(definitions: Iterable[Object]) -> dict[str, Kind]:
    """The kinds of CustomResourceDefinitions by each of their names, in the version that is stored, if it is served."""
    kinds: dict[str, Kind] = {}
    for definition in definitions:
        spec, kind = definition["spec"], read_defined_kind(definition)
        names, group = spec["names"], spec["group"]
        aliases = (names["plural"], names.get("singular"), names["kind"].lower(), *(names.get("shortNames") or ()))
        for name in aliases:
            if name:
                kinds.setdefault(name, kind)
                kinds.setdefault(f"{name}.{group}", kind)
                for served in (entry["name"] for entry in spec["versions"] if entry.get("served")):
                    kinds.setdefault(f"{name}.{served}.{group}", replace(kind, version=served))
    return kinds


@mark_spec_index
def index_by_kind_names(definition: View) -> Iterable[str]:
    return custom_kinds_by_name([definition.object])


@cache
def _singular_names() -> dict[str, str]:
    return {
        f"{resource.group or 'core'}/{resource.plural}": resource.singular or resource.kind.lower()
        for resource in load_schema().resources
    }


def title_of_key(key: str) -> str:
    """Turns a key of the store, ``apps/deployments/default/web``, into ``deployment/web``."""
    group, plural, rest = key.split("/", 2)
    return f"{_singular_names().get(f'{group}/{plural}', plural)}/{rest.rpartition('/')[2]}"


def object_title(kind: Kind, name: str) -> str:
    """The name of an object as kubectl writes it, such as ``deployment/web``."""
    return f"{kind.kind.lower() or kind.resource}/{name}"
