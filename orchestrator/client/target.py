"""The address of an object or a collection in the API, and its URL path."""

from urllib.parse import quote

import msgspec

from orchestrator.apimachinery import errors

UNESCAPED = ":@*"
"""Punctuation that stays readable in a path. In the APIs for custom metrics, the name ``*`` stands for all objects."""


class Target(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """What a request is about: ``resource`` is the lower-case plural, ``group`` "" for core.

    The fields are never percent-encoded, and a path always is, also in a JSON document or as the value of a parameter.
    """

    group: str
    version: str
    resource: str
    namespace: str = ""
    name: str = ""
    subresource: str = ""

    @property
    def path(self) -> str:
        """The URL path, such as ``/apis/apps/v1/namespaces/default/deployments/web/scale``."""
        segments = ["apis", self.group, self.version] if self.group else ["api", self.version]
        if self.namespace:
            segments += ["namespaces", self.namespace]
        segments += [self.resource, self.name, self.subresource]
        return "".join(f"/{quote(segment, UNESCAPED)}" for segment in segments if segment)

    def check_object_path(self) -> None:
        """Raise a ``StatusError`` of code 404 if ``path`` would address something other than the named object.

        Without a name, the path is that of the collection. Servers and proxies also resolve dots and escaped slashes.
        """
        message = "" if self.name else "resource name may not be empty"
        for text in (self.name, self.namespace):
            if text in (".", "..") or "/" in text:
                message = f"invalid name {text!r}: it may not be '.' or '..', or contain '/'"
        if message:
            raise errors.status(404, "NotFound", message)
