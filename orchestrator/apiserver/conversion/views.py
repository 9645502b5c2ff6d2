"""The objects of a write in the versions that admission webhooks and policies match (``matchPolicy``).

This applies only to kinds with a conversion webhook, which is called before the plugins look at the objects.
"""

from collections.abc import Iterable

from orchestrator.api.custom.definition import CustomResource
from orchestrator.api.schema import Resource
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.conversion.converter import WebhookConverter
from orchestrator.apiserver.writes.write import Write


def needs_webhook_conversion(obj: Object | None, resource: Resource) -> bool:
    """Whether ``obj`` is in another version than ``resource``, and needs the kind's conversion webhook."""
    return (
        isinstance(resource, CustomResource)
        and resource.webhook is not None
        and obj is not None
        and obj.get("kind") == resource.kind
        and obj.get("apiVersion") != resource.api_version
    )


def find_unprepared_versions(write: Write, resources: Iterable[Resource]) -> dict[str, Resource]:
    """The resources into whose version ``prepare_views`` has to convert an object of the write first, by apiVersion."""
    views = write.converted_objects or {}
    return {
        resource.api_version: resource
        for resource in resources
        for obj in (write.new, write.old)
        if needs_webhook_conversion(obj, resource) and (id(obj), resource.api_version) not in views
    }


async def prepare_views(converter: WebhookConverter, write: Write, resources: Iterable[Resource]) -> None:
    """Convert the new and the old object. Raises ``StatusError``."""
    for version, resource in find_unprepared_versions(write, resources).items():
        assert isinstance(resource, CustomResource)
        foreign = [obj for obj in (write.new, write.old) if obj is not None and needs_webhook_conversion(obj, resource)]
        converted = await converter.convert(resource, foreign)
        views = write.converted_objects = write.converted_objects or {}
        views.update({(id(obj), version): (obj, view) for obj, view in zip(foreign, converted, strict=True)})


def get_prepared_view(write: Write, obj: Object | None, resource: Resource) -> Object | None:
    """The object, converted if ``resource`` needs that. Raises ``StatusError`` if it is not prepared."""
    if not needs_webhook_conversion(obj, resource):
        return obj
    entry = (write.converted_objects or {}).get((id(obj), resource.api_version))
    if entry is None:
        raise errors.internal(f"the object cannot be converted to {resource.api_version} at this stage")
    return entry[1]
