"""Content negotiation: parses ``Content-Type`` and selects the response format from ``Accept``."""

from dataclasses import dataclass, field

from orchestrator.apimachinery import errors
from orchestrator.apimachinery.bounded_cache import bounded_cache

JSON = "application/json"
YAML = "application/yaml"
PROTOBUF = "application/vnd.kubernetes.protobuf"
ACCEPTED = (JSON, YAML)
ACCEPTED_BODIES = (JSON, YAML, PROTOBUF)
CACHE_SIZE = 256


@dataclass(frozen=True, slots=True)
class MediaType:
    """A media type with its parameters. ``as_kind`` is the ``as`` parameter: Table, PartialObjectMetadata(List) or
    APIGroupDiscoveryList."""

    type: str
    parameters: dict[str, str] = field(default_factory=dict)
    as_kind: str = field(init=False)

    def __post_init__(self) -> None:
        object.__setattr__(self, "as_kind", self.parameters.get("as", ""))


@bounded_cache(CACHE_SIZE)
def parse_accept(header: str) -> tuple[MediaType, ...]:
    """The media types of an ``Accept`` header, by descending quality."""
    clauses = [parse_media_type(part) for part in header.split(",") if part.strip()]
    return tuple(sorted(clauses, key=lambda clause: -_parse_quality(clause)))


@bounded_cache(CACHE_SIZE)
def parse_media_type(text: str) -> MediaType:
    name, *rest = text.split(";")
    pairs = (part.partition("=") for part in rest if part.strip())
    return MediaType(name.strip().lower(), {key.strip(): value.strip().strip('"') for key, _, value in pairs})


def not_acceptable_error() -> errors.StatusError:
    streams = ";stream=watch, ".join((JSON, PROTOBUF)) + ";stream=watch"
    available = f"Available representations: {', '.join(ACCEPTED_BODIES)}, {streams}"
    return errors.status(406, "NotAcceptable", f"406: Not Acceptable\n\n{available}", {})


def _parse_quality(clause: MediaType) -> float:
    try:
        return float(clause.parameters.get("q", "1"))
    except ValueError:
        return 1.0


VIEWS = {
    "Table": (("meta.k8s.io", "v1"), ("meta.k8s.io", "v1beta1")),
    "PartialObjectMetadata": (("meta.k8s.io", "v1"), ("meta.k8s.io", "v1beta1")),
    "PartialObjectMetadataList": (("meta.k8s.io", "v1"), ("meta.k8s.io", "v1beta1")),
}


@bounded_cache(CACHE_SIZE)
def negotiate_media_type(header: str, *, views: bool = True) -> MediaType:
    """The preferred media type that the server supports. Raises NotAcceptable.

    Whole objects are sent in protobuf only if there is no other choice, because one object is encoded faster in JSON.
    ``prefer_protobuf`` changes that for lists and watches. Metadata is sent in the preferred format, because
    client-go's metadata client decodes the two formats to different objects.
    """
    if not header:
        return MediaType(JSON)
    clauses = parse_accept(header)
    for types in (ACCEPTED, (PROTOBUF,)):
        for clause in clauses:
            if clause.type in ("*/*", "application/*"):
                return MediaType(JSON)
            is_metadata = clause.type == PROTOBUF and clause.as_kind.startswith("PartialObjectMetadata")
            if (clause.type in types or is_metadata) and _is_served(clause, views):
                return clause
    raise not_acceptable_error()


def _is_served(clause: MediaType, views: bool) -> bool:
    if not clause.as_kind:
        return True
    if clause.type == PROTOBUF and (clause.as_kind == "Table" or clause.parameters.get("v") != "v1"):
        return False  # the schema has no protobuf message for these
    wanted = (clause.parameters.get("g", ""), clause.parameters.get("v", ""))
    return views and wanted in VIEWS.get(clause.as_kind, ())
