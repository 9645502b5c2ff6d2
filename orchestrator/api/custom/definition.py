"""The versions of a CustomResourceDefinition as resources, with rules like those of a built-in kind. Pure."""

from dataclasses import dataclass

from orchestrator.api.custom.compiled import CompiledSchema
from orchestrator.api.custom.definition_validation import REVIEW_VERSIONS
from orchestrator.api.discovery import version_sort_key
from orchestrator.api.schema import Resource, Subresource, Type
from orchestrator.api.strategy import Rules
from orchestrator.apimachinery.encoded import Object
from orchestrator.version import DEFAULT_MINOR

CUSTOM_PATCH_TYPES = ("application/json-patch+json", "application/merge-patch+json", "application/apply-patch+yaml")
"""Media types of patches for custom resources. A strategic merge needs metadata that only built-in kinds have."""
VERBS = ("create", "delete", "deletecollection", "get", "list", "patch", "update", "watch")


@dataclass(frozen=True, slots=True)
class ScalePaths:
    """The paths of the fields that a custom kind's Scale shows. ``selector`` is "" if there is none."""

    replicas: str
    status_replicas: str
    selector: str = ""


@dataclass(frozen=True, slots=True)
class ConversionWebhook:
    """The webhook of ``spec.conversion``. ``definition`` is the name of the CustomResourceDefinition."""

    definition: str
    client: Object
    """The ``clientConfig``."""
    version: str
    """The ``ConversionReview`` version to send; "" if the webhook and this server have no version in common."""


@dataclass(frozen=True, slots=True, kw_only=True, eq=False, repr=False)
class CustomResource(Resource):
    """One version of a custom kind. ``versions`` are all versions of the kind, served or not, by name."""

    compiled: CompiledSchema
    storage: str
    selectable: tuple[str, ...] = ()
    scale: ScalePaths | None = None
    terminating: bool = False
    """The definition is being deleted, so no new objects are accepted."""
    definition_changed: bool = False
    """The definition was changed, so that stored objects can be older than the schema."""
    definition_revision: int = 0
    deprecation_warning: str = ""
    """The warning in each response to a request for this version; "" if it is not deprecated."""
    webhook: ConversionWebhook | None = None
    """Converts objects between the versions; None: they differ in their apiVersion alone."""
    versions: dict[str, CustomResource]

    @property
    def spec(self) -> Object:
        """The spec of the definition."""
        return self.compiled.spec

    @property
    def schema(self) -> Object:
        return self.compiled.schema

    @property
    def type(self) -> Type:
        return self.compiled.type

    @property
    def rules(self) -> Rules:
        return self.compiled.rules

    @property
    def needs_conversion(self) -> bool:
        """Whether stored objects must be converted when read."""
        return self.definition_changed or len(self.versions) > 1 or self.compiled.has_defaults

    @property
    def storage_resource(self) -> CustomResource:
        return self.versions[self.storage]

    def convert_stored(self, obj: Object) -> Object:
        """A stored object in this version, with conversion strategy ``None``. ``obj`` may be changed."""
        normalized = self.normalize_stored(obj)
        if normalized["apiVersion"] == self.api_version:
            return normalized
        return self.prune_converted(normalized | {"apiVersion": self.api_version})

    def normalize_stored(self, obj: Object) -> Object:
        """A stored object adapted to the current schema of its own version: pruned, with new defaults.

        ``obj`` may be changed. Only this version's defaults apply: a conversion adds none.
        """
        source = self.versions.get(obj["apiVersion"].rpartition("/")[2], self.storage_resource)
        source.compiled.normalize(obj)
        return obj

    def prune_converted(self, obj: Object) -> Object:
        """An object that was converted to this version, without the fields that the version does not have.

        ``obj`` may be changed.
        """
        self.compiled.prune(obj)
        return obj


def build_served_resources(definition: Object, minor: int = DEFAULT_MINOR) -> list[CustomResource]:
    """The served versions of a definition. Raises KeyError or TypeError if the definition was not validated.

    While a definition without served versions is being deleted, its storage version is served, so that its objects can
    be deleted too.
    """
    spec, metadata = definition["spec"], definition["metadata"]
    storage = next(entry["name"] for entry in spec["versions"] if entry.get("storage"))
    versions: dict[str, CustomResource] = {}
    for version in spec["versions"]:
        versions[version["name"]] = _build_resource(definition, version, storage, versions, minor)
    served = {entry["name"] for entry in spec["versions"] if entry.get("served")}
    if not served and metadata.get("deletionTimestamp"):
        served = {storage}
    assert metadata["name"]
    return [resource for name, resource in versions.items() if name in served]


def _build_resource(
    definition: Object, version: Object, storage: str, versions: dict[str, CustomResource], minor: int
) -> CustomResource:
    spec = definition["spec"]
    group, names = spec["group"], accepted_names(definition)
    subresources = version.get("subresources") or {}
    served_subresources = {}
    if "status" in subresources:
        served_subresources["status"] = Subresource(
            "status", ("get", "patch", "update"), group, version["name"], names["kind"]
        )
    if subresources.get("scale"):
        served_subresources["scale"] = Subresource("scale", ("get", "patch", "update"), "autoscaling", "v1", "Scale")
    selectable = tuple(
        selectable_field["jsonPath"].lstrip(".") for selectable_field in version.get("selectableFields") or ()
    )
    return CustomResource(
        group,
        version["name"],
        names["kind"],
        names["plural"],
        names.get("singular") or names["kind"].lower(),
        spec["scope"] == "Namespaced",
        short_names=tuple(names.get("shortNames") or ()),
        categories=tuple(names.get("categories") or ()),
        verbs=VERBS,
        minor=minor,
        subresources=served_subresources,
        compiled=CompiledSchema(definition, version, selectable),
        storage=storage,
        selectable=selectable,
        scale=_read_scale_paths(subresources.get("scale")),
        terminating=bool(definition["metadata"].get("deletionTimestamp")),
        definition_revision=int(definition["metadata"].get("resourceVersion") or 0),
        definition_changed=definition["metadata"].get("generation", 1) > 1,
        deprecation_warning=build_deprecation_warning(spec, version),
        webhook=_read_conversion_webhook(definition),
        versions=versions,
    )


def accepted_names(definition: Object) -> Object:
    """The names under which the kind is served. A requested name is missing if another kind had it first."""
    accepted: Object = (definition.get("status") or {}).get("acceptedNames") or {}
    return accepted if accepted.get("kind") and accepted.get("plural") else definition["spec"]["names"]


def _read_scale_paths(scale: Object | None) -> ScalePaths | None:
    if not scale:
        return None
    return ScalePaths(scale["specReplicasPath"], scale["statusReplicasPath"], scale.get("labelSelectorPath") or "")


def build_deprecation_warning(spec: Object, version: Object) -> str:
    """The warning for a deprecated version: its ``deprecationWarning``, or a default that names a newer version."""
    if not version.get("deprecated"):
        return ""
    if version.get("deprecationWarning") is not None:
        return str(version["deprecationWarning"])
    group, kind, name = spec["group"], spec["names"]["kind"], version["name"]
    others = [entry["name"] for entry in spec["versions"] if entry.get("served") and not entry.get("deprecated")]
    newer_version = min(
        (other for other in others if version_sort_key(other) < version_sort_key(name)),
        key=version_sort_key,
        default="",
    )
    text = f"{group}/{name} {kind} is deprecated"
    return f"{text}; use {group}/{newer_version} {kind}" if newer_version else text


def _read_conversion_webhook(definition: Object) -> ConversionWebhook | None:
    conversion = definition["spec"].get("conversion") or {}
    if conversion.get("strategy") != "Webhook" or len(definition["spec"]["versions"]) < 2:
        return None
    webhook = conversion["webhook"]
    version = next(
        (
            review_version
            for review_version in webhook.get("conversionReviewVersions") or ()
            if review_version in REVIEW_VERSIONS
        ),
        "",
    )
    return ConversionWebhook(definition["metadata"]["name"], webhook.get("clientConfig") or {}, version)
