"""``podium edit``: open an object in an editor and write the changes, unless the object was modified meanwhile."""

import argparse
import os
import shlex
import subprocess
import tempfile
from pathlib import Path

from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote import manifests
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.selection import SelectedObject, add_selection_arguments
from orchestrator.cli.show import output
from orchestrator.cli.verb.visiting import Result, visit_selection


def arguments(parser: argparse.ArgumentParser) -> None:
    add_selection_arguments(parser, "-f", "deploy/web or deploy web")
    parser.add_argument("--subresource", default="", choices=("", "status"), help="edit this part")
    sessions.add_cluster_arguments(parser)


def run(options: argparse.Namespace) -> int:
    return visit_selection(options, options.what, edit_object)


def edit_object(target: SelectedObject, options: argparse.Namespace) -> Result:
    before = output.format_yaml(output.strip_managed_fields(target.fetch()))
    after, draft = open_in_editor(before, f"podium-{target.resource.resource}-{target.name}-")
    if is_changed := after.strip() not in ("", before.strip()):
        try:
            manifest = manifests.read_manifests([str(draft)])[0]
            with manifests.locate_errors(manifest):
                target.replace(manifest.object, options.subresource)
        except CommandError as error:
            raise CommandError(f"{error}; your text is kept in {draft}") from error
    draft.unlink()
    return Result("edited" if is_changed else "not changed")


def open_in_editor(text: str, prefix: str) -> tuple[str, Path]:
    """The text after editing, and the temporary file that holds it."""
    editor = os.environ.get("KUBE_EDITOR") or os.environ.get("VISUAL") or os.environ.get("EDITOR") or "vi"
    descriptor, name = tempfile.mkstemp(prefix=prefix, suffix=".yaml")
    with os.fdopen(descriptor, "w") as file:
        file.write(text)
    draft = Path(name)
    try:
        code = subprocess.call([*shlex.split(editor), name])
    except OSError as error:
        raise CommandError(f"cannot start the editor {editor!r}: {error.strerror}; set $EDITOR") from error
    if code != 0:
        raise CommandError(f"the editor {editor!r} exited with code {code}; nothing was changed")
    return draft.read_text(), draft
