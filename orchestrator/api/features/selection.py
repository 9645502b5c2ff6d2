"""The version of Kubernetes, the feature gates and the resources of one API server."""

from dataclasses import dataclass, field, replace
from functools import cached_property

from orchestrator.api.features.gates import list_default_gates
from orchestrator.api.schema import Resource, Schema, load_schema
from orchestrator.version import DEFAULT_MINOR


@dataclass(frozen=True)
class Features:
    minor: int = DEFAULT_MINOR
    """The emulated version of Kubernetes is 1.``minor``."""
    gates: frozenset[str] = field(default_factory=list_default_gates)
    """The feature gates that are on."""
    resources: tuple[Resource, ...] | None = None
    """The built-in resources that clients can use. None means those of ``load_schema``, with the default gates."""
    warnings: tuple[str, ...] = ()
    """Sentences about the requested features that Podium lacks."""

    @cached_property
    def served_schema(self) -> Schema:
        """The API as clients see it."""
        return load_schema(self.minor) if self.resources is None else self._build_schema(self.resources)

    @cached_property
    def internal_schema(self) -> Schema:
        """The API as the cluster's own components see it.

        It also has the stable resources that are not served. A data directory may hold such objects from a start with
        another version, and they must still be deleted together with their owners and namespaces.
        """
        if self.resources is None:
            return load_schema(self.minor)
        resources = (*load_schema(self.minor).resources, *self.resources)
        return self._build_schema(tuple({(entry.api_version, entry.plural): entry for entry in resources}.values()))

    def serves(self, group: str, version: str, plural: str) -> bool:
        """Whether clients can use a built-in resource."""
        return self.served_schema.resource(group, version, plural) is not None

    def hides(self, group: str, version: str, plural: str) -> bool:
        """Whether a resource is built in, but turned off."""
        if self.resources is None:
            return False
        return load_schema(self.minor).resource(group, version, plural) is not None and not self.serves(
            group, version, plural
        )

    def _build_schema(self, resources: tuple[Resource, ...]) -> Schema:
        return load_schema(self.minor).with_resources(
            tuple(replace(resource, gates=self.gates, minor=self.minor) for resource in resources)
        )
