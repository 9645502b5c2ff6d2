"""``podium apply``: create or update objects from manifests, by server-side apply."""

import argparse
import json
import re
from typing import Any

from orchestrator.api.files.manifests import Manifest
from orchestrator.api.files.refusals import explain_refusal
from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote import ownership
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.connection import APPLY, JSON_PATCH, MERGE, ApiError, ServerUnreachable
from orchestrator.cli.remote.selection import SelectedObject, add_namespace, add_selection_arguments, has_manifests
from orchestrator.cli.remote.session import FIELD_MANAGER, CommandSession
from orchestrator.cli.show.progress import show_progress
from orchestrator.cli.show.results import add_result_arguments
from orchestrator.cli.verb.visiting import Result, visit_selection

Object = dict[str, Any]
MAX_ADOPTION_ATTEMPTS = 5
UNSAFE_IN_YAML = re.compile("[\x7f-\x9f\u2028\u2029\ufeff\ufffe\uffff]")
"""Characters that JSON allows in strings, but that a YAML parser refuses or changes. Servers parse applies as YAML."""


def arguments(parser: argparse.ArgumentParser) -> None:
    add_selection_arguments(parser, "-l -f")
    parser.add_argument(
        "--force-conflicts", action="store_true", help="also take over fields that a controller or another tool owns"
    )
    parser.add_argument(
        "--field-manager", default=FIELD_MANAGER, metavar="NAME", help=f"the field manager (default {FIELD_MANAGER})"
    )
    parser.add_argument("--server-side", action="store_true", help="no effect (always on); accepted like kubectl's")
    add_result_arguments(parser)
    sessions.add_cluster_arguments(parser)


def run(options: argparse.Namespace) -> int:
    if not has_manifests(options):
        raise CommandError("podium apply: expected -f FILE or -k DIR", code=2)
    return visit_selection(options, (), apply_object, needs_match=True, as_list=True)


def apply_object(target: SelectedObject, options: argparse.Namespace) -> Result:
    assert target.manifest is not None
    try:
        with show_progress(f"applying {target.title}"):
            return apply_manifest(target, target.manifest.object, options)
    except ServerUnreachable:
        raise
    except CommandError as error:
        raise CommandError(explain_error(target.manifest, error)) from error


def apply_manifest(target: SelectedObject, obj: Object, options: argparse.Namespace) -> Result:
    if not target.name:
        raise CommandError(f"{obj['kind']} has only a generateName; use `podium create -f`")
    if options.dry_run == "client":
        return Result("applied", add_namespace(obj, target.namespace if options.namespace else ""))
    session, path, dry = target.session, target.build_path(), options.dry_run == "server"
    current = target.find()
    is_default_manager = options.field_manager == FIELD_MANAGER
    obj = {**obj, "metadata": {key: value for key, value in obj["metadata"].items() if key != "managedFields"}}
    if current is not None and is_default_manager:
        obj = ownership.update_last_applied(obj, current)
    query = {"fieldManager": options.field_manager, "fieldValidation": "Strict", "dryRun": "All" if dry else ""}
    if current is not None and is_default_manager and dry:
        return Result("configured", preview_update(target, current, obj, query, force=options.force_conflicts))
    if current is not None and is_default_manager and ownership.build_adoption_patch(current):
        check_before_adoption(session, path, obj, query, force=options.force_conflicts)
        obj = adopt_kubectl_fields(session, path, obj)
    try:
        code, after = send_apply(session, path, obj, query, force=options.force_conflicts)
    except ApiError as error:
        if dry or not is_default_manager or not (patch := ownership.build_strategy_patch(obj, error)):
            raise
        _, patched = session.connection.request("PATCH", path, {"fieldManager": FIELD_MANAGER}, patch, content=MERGE)
        obj = refresh_resource_version(obj, patched)
        code, after = send_apply(session, path, obj, query, force=options.force_conflicts)
    before = current["metadata"].get("resourceVersion") if current else None
    if not dry:
        session.discovery.record_write(after)
    return Result(describe_outcome(code, before, after["metadata"].get("resourceVersion"), dry=dry), after)


def preview_update(
    target: SelectedObject, current: Object, obj: Object, query: dict[str, str], *, force: bool
) -> Object:
    """The result of all requests with which ``apply_manifest`` would update ``current``."""
    session, path = target.session, target.build_path()

    def preview(strategy_patch: Object) -> Object:
        from orchestrator.cli.remote.apply_preview import preview_apply

        return preview_apply(target, current, obj, strategy_patch)

    try:
        if not ownership.build_adoption_patch(current):
            return send_apply(session, path, obj, query, force=force)[1]
        check_before_adoption(session, path, obj, query, force=force)
        return preview({})
    except ApiError as error:
        if not (patch := ownership.build_strategy_patch(obj, error)):
            raise
    return preview(patch)


def send_apply(
    session: CommandSession, path: str, obj: Object, query: dict[str, str], *, force: bool
) -> tuple[int, Object]:
    """Send a server-side apply. The default field manager wins conflicts with kubectl and ``podium`` by itself."""
    body = UNSAFE_IN_YAML.sub(lambda match: f"\\u{ord(match[0]):04x}", json.dumps(obj, ensure_ascii=False)).encode()
    try:
        return session.connection.request("PATCH", path, {**query, "force": force}, body, content=APPLY)
    except ApiError as error:
        if force or query["fieldManager"] != FIELD_MANAGER or not ownership.conflicts_only_with_commands(error):
            raise
    return send_apply(session, path, obj, query, force=True)


def check_before_adoption(
    session: CommandSession, path: str, obj: Object, query: dict[str, str], *, force: bool
) -> None:
    """Raise the error of a dry run, unless the error may come from fields that the adoption lets the apply remove."""
    try:
        send_apply(session, path, obj, query | {"dryRun": "All"}, force=force)
    except ApiError as error:
        if error.reason != "Invalid":
            raise


def adopt_kubectl_fields(session: CommandSession, path: str, obj: Object) -> Object:
    """Take over the fields of ``kubectl apply``. Returns ``obj``, with the new resourceVersion if it has one."""
    for remaining_attempts in reversed(range(MAX_ADOPTION_ATTEMPTS)):
        patch = ownership.build_adoption_patch(session.connection.get(path))
        try:
            _, patched = session.connection.request("PATCH", path, None, patch, content=JSON_PATCH)
            break
        except ApiError as error:
            if error.code != 409 or not remaining_attempts:
                raise
    return refresh_resource_version(obj, patched)


def refresh_resource_version(obj: Object, patched: Object) -> Object:
    if "resourceVersion" not in obj["metadata"]:
        return obj
    return {**obj, "metadata": {**obj["metadata"], "resourceVersion": patched["metadata"]["resourceVersion"]}}


def describe_outcome(code: int, before: str | None, after: str | None, *, dry: bool) -> str:
    return "created" if code == 201 else "unchanged" if before == after and not dry else "configured"


def explain_error(manifest: Manifest, error: CommandError) -> str:
    """The file, line and cause of an error. For a field conflict it adds a hint at ``--force-conflicts``."""
    is_conflict = isinstance(error, ApiError) and error.reason == "Conflict" and "conflict" in str(error)
    return explain_refusal(manifest, error) + ("; --force-conflicts takes the fields over" if is_conflict else "")
