"""``podium diff``: what changed in objects since an earlier time, or what applying a manifest would change."""

from __future__ import annotations

import argparse
from collections.abc import Iterator, Mapping
from typing import Any

from orchestrator.api.files.refusals import explain_refusal
from orchestrator.apimachinery.differences import describe_differences
from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote import arguments as words
from orchestrator.cli.remote import manifests
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.connection import ApiError
from orchestrator.cli.remote.session import FIELD_MANAGER, CommandSession

Object = dict[str, Any]
ObjectsByTitle = dict[str, Object]
"""Objects by the title that is printed: ``shop deployment.apps/web``, with the namespace only for all namespaces."""
MAX_FIELDS_PER_OBJECT = 20
"""The maximum number of fields that are printed for one object."""


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("what", nargs="*", help="deploy/web · pods · deploy,svc -l app=web")
    sessions.add_point_in_time_argument(parser, text="compare with then")
    sessions.add_point_in_time_argument(parser, "--to", "a later point in time (default: now)")
    sessions.add_manifest_arguments(parser, "show what `podium apply -f FILE` would change")
    parser.add_argument("-l", "--selector", default="", metavar="LABELS")
    parser.add_argument("--status", action="store_true", help="show changes of the status too")
    parser.add_argument("--show-secrets", action="store_true", help="print the values of Secrets instead of ***")
    sessions.add_cluster_arguments(parser, every_namespace=True)


def run(options: argparse.Namespace) -> int:
    """Print the differences. As with kubectl, exit code 1 means that something differs."""
    has_manifests = bool(options.filename or options.kustomize)
    if has_manifests == bool(options.at):
        raise CommandError("expected --at REVISION|TIME with objects, or -f FILE", code=2)
    before, after = read_current_and_dry_run_objects(options) if has_manifests else read_both_versions(options)
    diff_lines = list(format_diff(before, after, status=options.status, show_secrets=options.show_secrets))
    print(*diff_lines, sep="\n", end="\n" if diff_lines else "")
    return 1 if diff_lines else 0


def read_both_versions(options: argparse.Namespace) -> tuple[ObjectsByTitle, ObjectsByTitle]:
    """The selected objects as they were at ``--at``, and at ``--to``."""
    return read_objects_at(options, options.at), read_objects_at(options, options.to)


def read_objects_at(options: argparse.Namespace, at: str | None) -> ObjectsByTitle:
    objects: ObjectsByTitle = {}
    with CommandSession.from_options(argparse.Namespace(**{**vars(options), "at": at})) as session:
        for selection in words.parse_selections(session, options.what):
            resource = selection.resource
            if not selection.names:
                for item in session.list(resource, labels=options.selector):
                    namespace = "" if session.namespace else item["metadata"].get("namespace", "")
                    objects[f"{namespace} {resource.format_name(item['metadata']['name'])}".strip()] = item
            for name in selection.names:
                try:
                    objects[resource.format_name(name)] = session.get(resource, name)
                except ApiError as error:
                    if error.code != 404:
                        raise
    return objects


def read_current_and_dry_run_objects(options: argparse.Namespace) -> tuple[ObjectsByTitle, ObjectsByTitle]:
    """The objects of the manifests as they are, and as they would be."""
    from orchestrator.cli.verb.apply import apply_manifest

    before: ObjectsByTitle = {}
    after: ObjectsByTitle = {}
    apply_options = argparse.Namespace(dry_run="server", field_manager=FIELD_MANAGER, force_conflicts=True)
    with CommandSession.from_options(options) as session:
        for manifest in manifests.read_selected_manifests(options):
            try:
                resource, obj, _ = apply_manifest(session, manifest, apply_options)
            except CommandError as error:
                raise CommandError(explain_refusal(manifest, error)) from error
            title = resource.format_name(obj["metadata"]["name"])
            after[title] = obj
            try:
                before[title] = session.get(resource, obj["metadata"]["name"], session.resolve_namespace(resource, obj))
            except ApiError as error:
                if error.code != 404:
                    raise
    return before, after


def format_diff(
    before: Mapping[str, Object], after: Mapping[str, Object], *, status: bool = False, show_secrets: bool = False
) -> Iterator[str]:
    for title in sorted({*before, *after}):
        old, new = before.get(title), after.get(title)
        if old is None or new is None:
            yield f"{title} {'created' if old is None else 'deleted'}"
            continue
        replaced = old["metadata"].get("uid") != new["metadata"].get("uid")
        old, new = _select_compared_fields(old, status), _select_compared_fields(new, status)
        changed = list(describe_differences(old, new, show_secrets=show_secrets))
        if replaced or changed:
            yield f"{title} {'deleted and created again' if replaced else 'changed'}"
        yield from (f"  {line}" for line in changed[:MAX_FIELDS_PER_OBJECT])
        if len(changed) > MAX_FIELDS_PER_OBJECT:
            yield f"  and {len(changed) - MAX_FIELDS_PER_OBJECT} more fields"


def _select_compared_fields(obj: Object, status: bool) -> Object:
    return {name: value for name, value in obj.items() if status or name != "status"}
