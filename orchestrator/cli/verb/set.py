"""``podium set``: change images, environment variables or resources of the containers of a workload."""

from __future__ import annotations

import argparse
from collections.abc import Callable, Sequence
from fnmatch import fnmatchcase
from typing import Any

from orchestrator.cli.remote import arguments as words
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.connection import STRATEGIC
from orchestrator.cli.remote.session import Session
from orchestrator.cli.terminal import CommandError
from orchestrator.cli.verb import pairs
from orchestrator.cli.verb.label_or_annotate import split

Object = dict[str, Any]
GROUPS = ("containers", "initContainers")


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("field", choices=tuple(FIELDS))
    parser.add_argument(
        "words", nargs="+", help="image deploy/web web=web:2 · env deploy/web KEY=VALUE OTHER- · resources deploy/web"
    )
    parser.add_argument("-c", "--containers", default="*", metavar="NAME", help="env, resources: of these containers")
    parser.add_argument("--limits", default="", metavar="cpu=1,memory=1Gi")
    parser.add_argument("--requests", default="", metavar="cpu=1,memory=1Gi")
    parser.add_argument("-l", "--selector", default="", metavar="LABELS")
    parser.add_argument("--all", action="store_true", help="every object of the type in the namespace")
    parser.add_argument("--dry-run", choices=("none", "server"), default="none")
    sessions.arguments(parser)


def run(options: argparse.Namespace) -> int:
    named, changes = split(options.words)
    with Session.begin(options) as session:
        for resource, namespace, name in words.objects(session, named, options.selector, options.all):
            obj, title = session.get(resource, name, namespace), resource.title(name)
            path = template_path(obj, title)
            body: Object = {"spec": containers(at(obj, path), FIELDS[options.field], changes, title, options)}
            for key in reversed(path):
                body = {key: body}
            dry = options.dry_run == "server"
            made = session.patch(resource, name, body, kind=STRATEGIC, namespace=namespace, dry_run=dry)
            changed = dry or made["metadata"]["resourceVersion"] != obj["metadata"]["resourceVersion"]
            print(f"{title} {options.field} updated" if changed else f"{title} unchanged")
    return 0


def template_path(obj: Object, title: str) -> tuple[str, ...]:
    """The field path of the object's pod template; empty for a Pod. Raises ``CommandError`` for other kinds."""
    if obj["kind"] == "Pod":
        return ()
    path = ("spec", "jobTemplate", "spec", "template") if obj["kind"] == "CronJob" else ("spec", "template")
    if not isinstance(at(obj, path).get("spec"), dict):
        raise CommandError(f"{title} has no containers")
    return path


def at(obj: Object, path: Sequence[str]) -> Object:
    for key in path:
        obj = obj.get(key) or {}
    return obj


Change = Callable[[str, dict[str, str | None], argparse.Namespace], Object]
"""The changed fields of the container with this name; {} if it stays as it is."""


def containers(
    template: Object, change: Change, changes: dict[str, str | None], title: str, options: argparse.Namespace
) -> Object:
    """A patch for the containers in a pod's spec. Raises ``CommandError`` for an unknown container or no match."""
    found: Object = {}
    names = []
    for group in GROUPS:
        for container in template["spec"].get(group) or ():
            names.append(container["name"])
            if fields := change(container["name"], changes, options):
                found.setdefault(group, []).append({"name": container["name"], **fields})
    unknown = [name for name in changes if name != "*" and name not in names] if change is image else []
    if unknown or not found:
        wanted = ", ".join(unknown) or options.containers
        raise CommandError(f"{title} has no container {wanted}; it has {', '.join(names)}")
    return found


def image(name: str, changes: dict[str, str | None], options: argparse.Namespace) -> Object:
    if not changes or not all(changes.values()):
        raise CommandError("expected CONTAINER=IMAGE, such as web=web:2 or *=web:2", code=2)
    found = changes.get(name, changes.get("*"))
    return {"image": found} if found else {}


def env(name: str, changes: dict[str, str | None], options: argparse.Namespace) -> Object:
    if not changes:
        raise CommandError("expected KEY=VALUE to set a variable, or KEY- to remove it", code=2)
    if not fnmatchcase(name, options.containers):
        return {}
    return {
        "env": [
            {"name": key, "$patch": "delete"} if value is None else {"name": key, "value": value, "valueFrom": None}
            for key, value in changes.items()
        ]
    }


def resources(name: str, changes: dict[str, str | None], options: argparse.Namespace) -> Object:
    wanted = {"limits": options.limits, "requests": options.requests}
    found = {field: pairs.parse(text.split(",")) for field, text in wanted.items() if text}
    if changes or not found:
        raise CommandError("expected --limits or --requests, such as --limits cpu=1,memory=1Gi", code=2)
    return {"resources": found} if fnmatchcase(name, options.containers) else {}


FIELDS: dict[str, Change] = {"image": image, "env": env, "resources": resources}
