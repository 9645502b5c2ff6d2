"""Creates objects and prints the result, for ``create``, ``run``, ``expose`` and ``autoscale``."""

import argparse
from collections.abc import Sequence
from typing import Any

from orchestrator.cli.remote.resource import DiscoveredResource
from orchestrator.cli.remote.selection import SelectedObject, add_namespace
from orchestrator.cli.remote.session import CommandSession
from orchestrator.cli.show.results import ResultPrinter
from orchestrator.cli.verb.visiting import Result

Object = dict[str, Any]


def create_object(session: CommandSession, obj: Object, namespace: str | None) -> tuple[DiscoveredResource, Object]:
    """A ``namespace`` becomes part of the object, so that the manifest of a dry run has the namespace too."""
    resource = session.discovery.find_kind(obj["apiVersion"], obj["kind"])
    return resource, session.create(resource, add_namespace(obj, namespace or "") if resource.namespaced else obj)


def create_companion(target: SelectedObject, obj: Object, options: argparse.Namespace, operation: str) -> Result:
    """Create an object in the namespace of ``target``."""
    is_implied = not options.namespace and target.namespace == target.session.own_namespace
    resource, created = create_object(target.session, obj, None if is_implied else target.namespace)
    return Result(operation, created, resource)


def create_and_print(session: CommandSession, objects: Sequence[Object], options: argparse.Namespace) -> int:
    printer = ResultPrinter(options, as_list=True)
    for obj in objects:
        printer.print(*create_object(session, obj, options.namespace), "created")
    printer.finish()
    return 0
