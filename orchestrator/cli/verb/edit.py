"""``podium edit``: open an object in an editor and write the changes, unless the object was modified meanwhile."""

from __future__ import annotations

import argparse
import os
import shlex
import subprocess
import tempfile
from pathlib import Path

from orchestrator.api.files.refusals import explain_refusal
from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote import arguments as words
from orchestrator.cli.remote import manifests
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.session import FIELD_MANAGER, CommandSession
from orchestrator.cli.show import output


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("what", nargs="+", help="deploy/web or deploy web")
    parser.add_argument("--subresource", default="", choices=("", "status"))
    sessions.add_cluster_arguments(parser)


def run(options: argparse.Namespace) -> int:
    with CommandSession.from_options(options) as session:
        resource, name = words.select_one_object(session, options.what)
        title = resource.format_name(name)
        before = output.format_yaml(output.strip_managed_fields(session.get(resource, name)))
        after, draft = open_in_editor(before, f"podium-{resource.resource}-{name}-")
        if after.strip() in ("", before.strip()):
            draft.unlink()
            print(f"{title} not changed")
            return 0
        try:
            replace_object(
                session, resource.build_path(session.resolve_namespace(resource), name, options.subresource), draft
            )
        except CommandError as error:
            raise CommandError(f"{error}; your text is kept in {draft}") from error
        draft.unlink()
        print(f"{title} edited")
    return 0


def replace_object(session: CommandSession, path: str, draft: Path) -> None:
    manifest = manifests.read_manifests([str(draft)])[0]
    query = {"fieldManager": FIELD_MANAGER, "fieldValidation": "Strict"}
    try:
        session.connection.request("PUT", path, query, manifest.object)
    except CommandError as error:
        raise CommandError(explain_refusal(manifest, error)) from error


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
