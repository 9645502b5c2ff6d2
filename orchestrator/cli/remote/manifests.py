"""Reads objects from files, folders, URLs, standard input and kustomizations."""

import argparse
import os
import shutil
import subprocess
import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from orchestrator.api.files import manifests
from orchestrator.api.files.manifests import SUFFIXES, InvalidManifest, Manifest
from orchestrator.api.files.refusals import explain_refusal
from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote.connection import ServerUnreachable

FETCH_SECONDS = 30.0
KUSTOMIZE_COMMANDS = (("kubectl", "kustomize"), ("kustomize", "build"))


def read_selected_manifests(options: argparse.Namespace) -> list[Manifest]:
    """The objects that the options of ``selection.add_selection_arguments`` select. Raises ``CommandError``."""
    if not options.kustomize:
        paths = [part for path in options.filename for part in ([path] if os.path.exists(path) else _split_paths(path))]
        return read_manifests(paths, recursive=options.recursive)
    if options.filename or options.recursive:
        raise CommandError("-k cannot be combined with -f or -R", code=2)
    source = f"the output of kustomize for {options.kustomize}"
    if loaded := parse_manifests(source, build_kustomization(options.kustomize)):
        return loaded
    raise CommandError(f"there is no object in {source}")


def _split_paths(text: str) -> list[str]:
    return [text] if "://" in text else text.split(",")


@contextmanager
def locate_errors(manifest: Manifest) -> Iterator[None]:
    """Add the file and the line to the error of an object."""
    try:
        yield
    except ServerUnreachable:
        raise
    except CommandError as error:
        raise CommandError(explain_refusal(manifest, error)) from error


def read_manifests(paths: Sequence[str], *, recursive: bool = False) -> list[Manifest]:
    """All objects in order, with Lists replaced by their items. Raises ``CommandError`` with file and line."""
    loaded: list[Manifest] = []
    for path in paths:
        for source, text in iter_manifest_sources(path, recursive):
            loaded += parse_manifests(source, text)
    if not loaded:
        raise CommandError(f"there is no object in {', '.join(paths)}")
    return loaded


def build_kustomization(folder: str) -> bytes:
    """The manifests that kustomize builds from ``folder``. Raises ``CommandError``."""
    command = next((command for command in KUSTOMIZE_COMMANDS if shutil.which(command[0])), None)
    if command is None:
        raise CommandError("-k needs kubectl or kustomize to build the kustomization; install one of them")
    process = subprocess.run([*command, "--", folder], capture_output=True, check=False)
    diagnostics = process.stderr.decode(errors="replace")
    if process.returncode:
        raise CommandError(f"kustomize cannot build {folder}: {' '.join(diagnostics.split()).removeprefix('error: ')}")
    print(diagnostics, end="", file=sys.stderr)
    return process.stdout


def iter_manifest_sources(path: str, recursive: bool) -> Iterator[tuple[str, bytes]]:
    """The origin and the raw bytes of each manifest."""
    if not path:  # ``Path`` would read it as the current directory.
        raise CommandError("expected the path of a manifest, found an empty argument")
    if path == "-":
        yield "standard input", sys.stdin.buffer.read()
        return
    if path.startswith(("http://", "https://")):
        yield path, fetch_url(path)
        return
    location = Path(path)
    try:
        if not location.is_dir():
            yield path, location.read_bytes()
            return
        files = location.rglob("*") if recursive else location.iterdir()
        for file in sorted(file for file in files if file.suffix in SUFFIXES and file.is_file()):
            yield str(file), file.read_bytes()
    except OSError as error:
        raise CommandError(f"cannot read {path}: {error.strerror}") from error


def fetch_url(url: str) -> bytes:
    from urllib.request import urlopen

    from orchestrator.pki.client_context import create_client_context

    try:
        with urlopen(url, timeout=FETCH_SECONDS, context=create_client_context()) as response:
            text: bytes = response.read()
    except OSError as error:
        raise CommandError(f"cannot read {url}: {error}") from error
    return text


def parse_manifests(source: str, text: str | bytes) -> list[Manifest]:
    try:
        return manifests.parse_manifests(source, text)
    except InvalidManifest as error:
        raise CommandError(str(error)) from error
