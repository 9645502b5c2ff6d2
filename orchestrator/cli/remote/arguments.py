"""Parses the arguments that select objects: ``pods,svc``, ``deploy/web job/backup``, ``pod a b``."""

from collections.abc import Sequence

import msgspec

from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote.resource import DiscoveredResource
from orchestrator.cli.remote.session import CommandSession


class Selection(msgspec.Struct, frozen=True):
    """A resource and names of objects; without names, all objects of the resource."""

    resource: DiscoveredResource
    names: tuple[str, ...] = ()


def parse_selections(session: CommandSession, args: Sequence[str]) -> list[Selection]:
    """Parse the arguments into selections. Raises ``CommandError`` if a type is missing or ``type/name`` is mixed with
    other forms."""
    if not args:
        raise CommandError("expected a type (pods), several types (pods,svc) or an object (deploy/web)", code=2)
    if any("/" in arg for arg in args):
        return _parse_type_name_pairs(session, args)
    resources = resolve_resource_types(session, args[0])
    if len(args) > 1 and len(resources) > len(args[0].split(",")):
        raise CommandError("names need a type, not a category; write type/name for each object", code=2)
    return [Selection(resource, tuple(args[1:])) for resource in resources]


def resolve_resource_types(session: CommandSession, text: str) -> list[DiscoveredResource]:
    """The resources of ``pods,svc`` or of a category such as ``all``."""
    resources: list[DiscoveredResource] = []
    for part in text.split(","):
        members = session.discovery.list_category(part)
        for resource in members or [session.find_resource(part)]:
            if resource not in resources:
                resources.append(resource)
    return resources


def _parse_type_name_pairs(session: CommandSession, args: Sequence[str]) -> list[Selection]:
    """Parse ``type/name`` arguments; consecutive objects of one type share a ``Selection``."""
    selections: list[Selection] = []
    for arg in args:
        type_name, slash, name = arg.partition("/")
        if not slash or not name:
            raise CommandError(f"expected type/name, found {arg!r}; all arguments must have this form", code=2)
        resource = session.find_resource(type_name)
        if selections and selections[-1].resource == resource:
            selections[-1] = Selection(resource, (*selections[-1].names, name))
        else:
            selections.append(Selection(resource, (name,)))
    return selections


def select_one_object(
    session: CommandSession, args: Sequence[str], default: str = ""
) -> tuple[DiscoveredResource, str]:
    """Exactly one object: ``deploy/web``, ``deploy web``, or ``web`` if ``default`` gives the type."""
    if len(args) == 1 and "/" not in args[0] and default:
        return session.find_resource(default), args[0]
    selections = parse_selections(session, args)
    if len(selections) != 1 or len(selections[0].names) != 1:
        raise CommandError(f"expected one object such as deploy/web, found {' '.join(args)!r}", code=2)
    resource, name = selections[0].resource, selections[0].names[0]
    resource.build_path(name=name)  # Refuses an empty name.
    return resource, name
