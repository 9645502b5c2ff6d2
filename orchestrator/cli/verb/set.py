"""``podium set``: change images, environment variables or resources of the containers of a workload."""

import argparse
from collections.abc import Callable, Sequence
from fnmatch import fnmatchcase
from typing import Any

from orchestrator.apimachinery.quantity import Quantity, QuantityError
from orchestrator.cli.errors import CommandError
from orchestrator.cli.parsing import refuse_flags_of_other_actions
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.connection import STRATEGIC
from orchestrator.cli.remote.selection import SelectedObject, add_selection_arguments, has_manifests, select_all_or_fail
from orchestrator.cli.remote.session import CommandSession
from orchestrator.cli.show.results import ResultPrinter, add_result_arguments
from orchestrator.cli.verb import pairs
from orchestrator.cli.verb.label_or_annotate import split_targets_and_changes
from orchestrator.cli.verb.visiting import Result, visit_objects

Object = dict[str, Any]
CONTAINER_FIELDS = ("containers", "initContainers")
FIELDS_BY_FLAG = {"--containers": ("env", "resources"), "--limits": ("resources",), "--requests": ("resources",)}


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("field", choices=tuple(PATCH_BUILDERS), help="what to change")
    add_selection_arguments(parser, "-l --all -f", "image deploy/web web=web:2 · env deploy/web KEY=VALUE OTHER-")
    parser.add_argument("-c", "--containers", default="*", metavar="NAME", help="env, resources: of these containers")
    parser.add_argument("--limits", default="", metavar="cpu=1,memory=1Gi", help="resources: the new limits")
    parser.add_argument("--requests", default="", metavar="cpu=1,memory=1Gi", help="resources: the new requests")
    add_result_arguments(parser)
    sessions.add_cluster_arguments(parser)


def run(options: argparse.Namespace) -> int:
    refuse_flags_of_other_actions(options, options.field, FIELDS_BY_FLAG)
    targets, changes = split_targets_and_changes(options.what, has_manifests=has_manifests(options))
    build_patch = PATCH_BUILDERS[options.field]
    build_patch("", changes, options)  # Refuses invalid changes also if no object matches.

    def update_containers(target: SelectedObject, options: argparse.Namespace) -> Result:
        obj = target.fetch()
        path = find_template_path(obj, target.title)
        body = {"spec": build_containers_patch(get_nested(obj, path), build_patch, changes, target.title, options)}
        for key in reversed(path):
            body = {key: body}
        patched = target.patch(body, STRATEGIC)
        # The resourceVersion would not tell, because a controller may have written the status in between.
        changed = get_nested(patched, (*path, "spec")) != get_nested(obj, (*path, "spec"))
        return Result(f"{options.field} updated" if changed else "unchanged", patched)

    printer = ResultPrinter(options)
    with CommandSession.from_options(options) as session:
        visit_objects(select_all_or_fail(session, options, targets), options, update_containers, printer)
    return session.exit_code


def find_template_path(obj: Object, title: str) -> tuple[str, ...]:
    """The field path of the object's pod template; empty for a Pod. Raises ``CommandError`` for other kinds."""
    if obj["kind"] == "Pod":
        return ()
    path = ("spec", "jobTemplate", "spec", "template") if obj["kind"] == "CronJob" else ("spec", "template")
    if not isinstance(get_nested(obj, path).get("spec"), dict):
        raise CommandError(f"{title} has no containers")
    return path


def get_nested(obj: Object, path: Sequence[str]) -> Object:
    for key in path:
        obj = obj.get(key) or {}
    return obj


ContainerPatchBuilder = Callable[[str, dict[str, str | None], argparse.Namespace], Object]
"""The changed fields of the container with this name; {} if it stays as it is."""


def build_containers_patch(
    template: Object,
    build_patch: ContainerPatchBuilder,
    changes: dict[str, str | None],
    title: str,
    options: argparse.Namespace,
) -> Object:
    """A patch for the containers in a pod's spec. Raises ``CommandError`` for an unknown container or no match."""
    patch: Object = {}
    names = []
    for group in CONTAINER_FIELDS:
        for container in template["spec"].get(group) or ():
            names.append(container["name"])
            if fnmatchcase(names[-1], options.containers) and (fields := build_patch(names[-1], changes, options)):
                patch.setdefault(group, []).append({"name": container["name"], **append_variables(container, fields)})
    named = changes if build_patch is build_image_patch else ()
    unknown = [name for name in named if name != "*" and name not in names]
    if unknown or not patch:
        wanted = ", ".join(unknown) or options.containers
        raise CommandError(f"{title} has no container {wanted}; it has {', '.join(names)}")
    return patch


def append_variables(container: Object, fields: Object) -> Object:
    """Keep new variables behind the existing ones, to which ``$(NAME)`` may refer. A patch would put them first."""
    if "env" not in fields or not container.get("env"):
        return fields
    names = list(dict.fromkeys(entry["name"] for entry in (*container["env"], *fields["env"])))
    removed = {entry["name"] for entry in fields["env"] if "$patch" in entry}
    return {
        "env": sorted(fields["env"], key=lambda entry: names.index(entry["name"])),
        "$setElementOrder/env": [{"name": name} for name in names if name not in removed],
    }


def build_image_patch(name: str, changes: dict[str, str | None], options: argparse.Namespace) -> Object:
    if not changes or not all(changes.values()):
        raise CommandError("expected CONTAINER=IMAGE, such as web=web:2 or *=web:2", code=2)
    new_image = changes.get(name, changes.get("*"))
    return {"image": new_image} if new_image else {}


def build_env_patch(name: str, changes: dict[str, str | None], options: argparse.Namespace) -> Object:
    if not changes:
        raise CommandError("expected KEY=VALUE to set a variable, or KEY- to remove it", code=2)
    return {
        "env": [
            {"name": key, "$patch": "delete"} if value is None else {"name": key, "value": value, "valueFrom": None}
            for key, value in changes.items()
        ]
    }


def build_resources_patch(name: str, changes: dict[str, str | None], options: argparse.Namespace) -> Object:
    option_texts = {"limits": options.limits, "requests": options.requests}
    requirements = {field: pairs.parse_pairs(text.split(",")) for field, text in option_texts.items() if text}
    if changes or not requirements:
        raise CommandError("expected --limits or --requests, such as --limits cpu=1,memory=1Gi", code=2)
    try:
        for amount in (amount for amounts in requirements.values() for amount in amounts.values()):
            Quantity.parse(amount)
    except QuantityError as error:
        raise CommandError(f"expected an amount such as 500m or 1Gi, found {amount!r}") from error
    return {"resources": requirements}


PATCH_BUILDERS: dict[str, ContainerPatchBuilder] = {
    "image": build_image_patch,
    "env": build_env_patch,
    "resources": build_resources_patch,
}
