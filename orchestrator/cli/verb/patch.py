"""``podium patch``: change fields of an object."""

from __future__ import annotations

import argparse
import re
from pathlib import Path

from orchestrator.api.codec import yamltext
from orchestrator.api.codec.jsontext import BodyParseError
from orchestrator.apimachinery.display.secret_masking import MASK
from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote import arguments as words
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.connection import JSON_PATCH, MERGE, STRATEGIC, ApiError
from orchestrator.cli.remote.session import CommandSession
from orchestrator.cli.show import output

PATCH_TYPES = {"strategic": STRATEGIC, "merge": MERGE, "json": JSON_PATCH}
QUOTED_PATCH = re.compile(r'(?<=patch: Invalid value: )"(?:[^"\\]|\\.)*"')
"""The patch, or the whole patched object, in the message of an API server that cannot decode the result."""


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("what", nargs="+", help="deploy/web or deploy web")
    parser.add_argument("-p", "--patch", default="", help='JSON or YAML: {"spec":{"replicas":3}}')
    parser.add_argument("--patch-file", type=Path, metavar="FILE")
    parser.add_argument(
        "--type", choices=tuple(PATCH_TYPES), default="strategic", help="format of the patch (default strategic)"
    )
    parser.add_argument("--subresource", default="", choices=("", "status", "scale", "resize"))
    parser.add_argument("--dry-run", choices=("none", "server"), default="none")
    output.add_output_arguments(parser)
    sessions.add_cluster_arguments(parser)


def run(options: argparse.Namespace) -> int:
    body = read_patch_document(options)
    output.needs_full_objects(options.output)
    with CommandSession.from_options(options) as session:
        resource, name = words.select_one_object(session, options.what)
        before = session.get(resource, name)["metadata"].get("resourceVersion")
        try:
            after = session.patch(
                resource,
                name,
                body,
                kind=PATCH_TYPES[options.type],
                subresource=options.subresource,
                dry_run=options.dry_run == "server",
            )
        except ApiError as error:
            if resource.kind != "Secret":
                raise
            raise CommandError(QUOTED_PATCH.sub(MASK, str(error))) from None
        if options.output:
            for line in output.format_objects(
                [(resource, after)], options.output, single=True, managed=options.show_managed_fields
            ):
                print(line)
        else:
            changed = after["metadata"].get("resourceVersion") != before or options.dry_run == "server"
            print(f"{resource.format_name(name)} patched" + ("" if changed else " (no change)"))
    return 0


def read_patch_document(options: argparse.Namespace) -> object:
    if bool(options.patch) == bool(options.patch_file):
        raise CommandError("give the patch by -p or by --patch-file", code=2)
    try:
        text = options.patch or options.patch_file.read_bytes()
        parsed: object = yamltext.parse(text)
    except OSError as error:
        raise CommandError(f"cannot read {options.patch_file}: {error.strerror}") from error
    except BodyParseError as error:
        raise CommandError(f"the patch is neither JSON nor YAML: {str(error).removeprefix('yaml: ')}") from error
    return parsed
