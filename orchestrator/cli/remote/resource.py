"""A served resource and the URL paths of its objects."""

import msgspec

from orchestrator.apimachinery.status_error import StatusError
from orchestrator.cli.errors import CommandError
from orchestrator.client.target import Target


class InvalidName(CommandError):
    """No object can have this name."""


class DiscoveredResource(msgspec.Struct, frozen=True):
    """A resource from API discovery. ``preferred``: its version is the preferred one of its group."""

    group: str
    version: str
    resource: str
    singular: str
    kind: str
    namespaced: bool
    short_names: tuple[str, ...] = ()
    categories: tuple[str, ...] = ()
    verbs: tuple[str, ...] = ()
    subresources: tuple[str, ...] = ()
    preferred: bool = True

    @property
    def api_version(self) -> str:
        return f"{self.group}/{self.version}" if self.group else self.version

    @property
    def plural_name(self) -> str:
        """The full name: ``deployments.apps``."""
        return f"{self.resource}.{self.group}" if self.group else self.resource

    def format_name(self, name: str) -> str:
        """The object's name in output, as kubectl prints it: ``deployment.apps/web``."""
        singular = self.singular or self.kind.lower()
        return f"{singular}.{self.group}/{name}" if self.group else f"{singular}/{name}"

    def build_path(self, namespace: str = "", name: str | None = None, subresource: str = "") -> str:
        """Build a URL path such as ``/apis/apps/v1/namespaces/default/deployments/web/scale``. Without a namespace, the
        path covers all namespaces. Raises ``InvalidName`` for a name that is given but cannot name an object."""
        scope = namespace if self.namespaced else ""
        target = Target(self.group, self.version, self.resource, scope, name or "", subresource)
        if name is not None:
            try:
                target.check_object_path()
            except StatusError as error:
                raise InvalidName(error.message) from None
        return target.path
