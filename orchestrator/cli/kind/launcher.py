"""Writes a program named ``kind`` that runs ``podium kind``."""

import argparse
import os
import shlex
import shutil
import sys
from pathlib import Path

from orchestrator.cli.errors import CommandError
from orchestrator.private_files import replace_file

HEADER = b"#!/bin/sh\n# Written by `podium kind install`. This is Podium, not kind.\n"


def install_launcher(options: argparse.Namespace) -> None:
    path = options.folder.expanduser().absolute() / "kind"
    if os.path.lexists(path) and not options.force and not _is_launcher(path):
        raise CommandError(f"{path} is another program; choose another folder, or replace the program with --force")
    write_launcher(path)
    print(f"wrote {path}", file=sys.stderr)
    if (found := shutil.which("kind")) is None or not path.samefile(found):
        print(f'to use it, run: export PATH={shlex.quote(str(path.parent))}:"$PATH"', file=sys.stderr)


def write_launcher(path: Path) -> None:
    """Replace ``path``. If it is a link, the link's target stays unchanged."""
    path.parent.mkdir(parents=True, exist_ok=True)
    command = shlex.join([sys.executable, "-P", "-m", "orchestrator.cli.main", "kind"])
    with replace_file(path, draft=path.with_name(f".podium-{os.getpid()}.part"), sync=False) as file:
        file.write(HEADER + os.fsencode(f'exec {command} "$@"\n'))
        os.fchmod(file.fileno(), 0o755)


def _is_launcher(path: Path) -> bool:
    if not path.is_file():
        return False
    with path.open("rb") as file:
        return file.read(len(HEADER)) == HEADER
