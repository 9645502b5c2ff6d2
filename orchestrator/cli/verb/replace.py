"""``podium replace``: replace existing objects with their manifests."""

import argparse
from typing import Any

from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.manifests import locate_errors
from orchestrator.cli.remote.selection import SelectedObject, add_namespace, add_selection_arguments, has_manifests
from orchestrator.cli.show.results import add_result_arguments
from orchestrator.cli.verb.visiting import Result, retry_on_conflict, visit_selection

Object = dict[str, Any]


def arguments(parser: argparse.ArgumentParser) -> None:
    add_selection_arguments(parser, "-f")
    add_result_arguments(parser)
    sessions.add_cluster_arguments(parser)


def run(options: argparse.Namespace) -> int:
    if not has_manifests(options):
        raise CommandError("podium replace: expected -f FILE or -k DIR", code=2)
    return visit_selection(options, (), replace_object)


def replace_object(target: SelectedObject, options: argparse.Namespace) -> Result:
    """A resourceVersion in the manifest is a precondition. Some kinds need one, so the default is the current one."""
    assert target.manifest is not None
    obj = add_namespace(target.manifest.object, target.namespace)

    def replace_current_version() -> Object:
        revision = target.fetch()["metadata"]["resourceVersion"]
        return target.replace({**obj, "metadata": {**obj["metadata"], "resourceVersion": revision}})

    with locate_errors(target.manifest):
        has_version = obj["metadata"].get("resourceVersion")
        return Result("replaced", target.replace(obj) if has_version else retry_on_conflict(replace_current_version))
