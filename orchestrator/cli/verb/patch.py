"""``podium patch``: change fields of an object."""

import argparse
import re
from pathlib import Path

from orchestrator.api.codec import yamltext
from orchestrator.api.codec.jsontext import BodyParseError
from orchestrator.apimachinery.display.secret_masking import MASK
from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.connection import JSON_PATCH, MERGE, STRATEGIC, ApiError
from orchestrator.cli.remote.selection import SelectedObject, add_selection_arguments
from orchestrator.cli.show.results import add_result_arguments
from orchestrator.cli.verb.visiting import Result, visit_selection

PATCH_TYPES = {"strategic": STRATEGIC, "merge": MERGE, "json": JSON_PATCH}
QUOTED_PATCH = re.compile(r'(?<=patch: Invalid value: )"(?:[^"\\]|\\.)*"')
"""The patch, or the whole patched object, in the message of an API server that cannot decode the result."""


def arguments(parser: argparse.ArgumentParser) -> None:
    add_selection_arguments(parser, "-f", "deploy/web or deploy web")
    parser.add_argument("-p", "--patch", default="", help='JSON or YAML: {"spec":{"replicas":3}}')
    parser.add_argument("--patch-file", type=Path, metavar="FILE", help="a file with the patch")
    parser.add_argument(
        "--type", choices=tuple(PATCH_TYPES), default="strategic", help="format of the patch (default strategic)"
    )
    parser.add_argument("--subresource", default="", choices=("", "status", "scale", "resize"), help="patch this part")
    add_result_arguments(parser)
    sessions.add_cluster_arguments(parser)


def run(options: argparse.Namespace) -> int:
    body = read_patch_document(options)

    def patch_object(target: SelectedObject, options: argparse.Namespace) -> Result:
        before = target.fetch()["metadata"].get("resourceVersion")
        try:
            after = target.patch(body, PATCH_TYPES[options.type], options.subresource)
        except ApiError as error:
            if target.resource.kind != "Secret":
                raise
            raise CommandError(QUOTED_PATCH.sub(MASK, str(error))) from None
        changed = after["metadata"].get("resourceVersion") != before or options.dry_run != "none"
        return Result("patched" if changed else "patched (no change)", after)

    return visit_selection(options, options.what, patch_object)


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
