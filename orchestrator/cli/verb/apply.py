"""``podium apply``: create or update objects from manifests, by server-side apply."""

from __future__ import annotations

import argparse
from typing import Any

from orchestrator.cli.errors import CommandError, print_error
from orchestrator.cli.remote import manifests
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.connection import APPLY, ApiError
from orchestrator.cli.remote.manifests import Manifest
from orchestrator.cli.remote.resource import DiscoveredResource
from orchestrator.cli.remote.session import FIELD_MANAGER, CommandSession
from orchestrator.cli.show import output
from orchestrator.cli.show.progress import show_progress

Object = dict[str, Any]


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "-f",
        "--filename",
        action="append",
        required=True,
        metavar="FILE",
        help="file, folder, URL or - (standard input)",
    )
    parser.add_argument("-R", "--recursive", action="store_true", help="include subfolders")
    parser.add_argument(
        "--dry-run", choices=("none", "server", "client"), default="none", help="change nothing on the server"
    )
    parser.add_argument(
        "--force-conflicts", action="store_true", help="take over fields owned by another field manager"
    )
    parser.add_argument(
        "--field-manager", default=FIELD_MANAGER, metavar="NAME", help=f"the field manager (default {FIELD_MANAGER})"
    )
    parser.add_argument("--server-side", action="store_true", help="no effect (always on); accepted like kubectl's")
    output.add_output_arguments(parser)
    sessions.add_cluster_arguments(parser)


def run(options: argparse.Namespace) -> int:
    """Apply every object, also after failures; each failure prints its own line."""
    code = 0
    output.needs_full_objects(options.output)
    loaded = manifests.read_manifests(options.filename, recursive=options.recursive)
    applied = []
    with CommandSession.from_options(options) as session, show_progress(f"applying {len(loaded)} objects") as spinner:
        for manifest in loaded:
            spinner.set_text(f"applying {manifest.object['kind']} {manifest.object['metadata'].get('name')}")
            try:
                resource, obj, result_text = apply_manifest(session, manifest, options)
            except CommandError as error:
                code = print_error(f"{manifest.source}: {explain_error(error)}")
                continue
            applied.append((resource, obj))
            if not options.output:
                print(resource.format_name(obj["metadata"]["name"]) + f" {result_text}", flush=True)
    if options.output:
        for line in output.format_objects(
            applied, options.output, single=len(applied) == 1, managed=options.show_managed_fields
        ):
            print(line)
    return code


def apply_manifest(
    session: CommandSession, manifest: Manifest, options: argparse.Namespace
) -> tuple[DiscoveredResource, Object, str]:
    obj = manifest.object
    resource = session.discovery.find_kind(obj["apiVersion"], obj["kind"])
    name = obj["metadata"].get("name")
    if not name:
        raise CommandError(f"{obj['kind']} has only a generateName; use `podium create -f`")
    if options.dry_run == "client":
        return resource, obj, "applied (client dry run)"
    dry = options.dry_run == "server"
    path = resource.build_path(session.resolve_namespace(resource, obj), name)
    before = fetch_resource_version(session, path)
    query = {
        "fieldManager": options.field_manager,
        "fieldValidation": "Strict",
        "force": "true" if options.force_conflicts else "false",
        "dryRun": "All" if dry else "",
    }
    code, after = session.connection.request("PATCH", path, query, obj, content=APPLY)
    return resource, after, describe_outcome(code, before, after["metadata"].get("resourceVersion"), dry=dry)


def fetch_resource_version(session: CommandSession, path: str) -> str | None:
    try:
        version: str | None = session.connection.get(path)["metadata"].get("resourceVersion")
    except ApiError as error:
        if error.code != 404:
            raise
        return None
    return version


def describe_outcome(code: int, before: str | None, after: str | None, *, dry: bool) -> str:
    verb = "created" if code == 201 else "unchanged" if before == after and not dry else "configured"
    return f"{verb} (server dry run)" if dry else verb


def explain_error(error: CommandError) -> str:
    """The error's message. For a field conflict it adds a hint at ``--force-conflicts``."""
    if isinstance(error, ApiError) and error.reason == "Conflict" and "conflict" in str(error):
        return f"{error}; --force-conflicts takes the fields over"
    return str(error)
