"""Reads the files of variables to which ``fileKeyRef`` refers: lines such as ``NAME='value'``, as in a POSIX shell."""

import re
from collections.abc import Iterator
from pathlib import Path

from orchestrator.apimachinery.encoded import Object
from orchestrator.kubelet.runtime.errors import RuntimeFailure

MAX_BYTES = 1 << 20
_LINE_END = re.compile(r"[ \t]*(?:#[^\n]*)?(?:\n|\Z)")
_NAME = re.compile(r"[ \t]*([^=\n]*[^=\s])=")
_EMPTY = re.compile(r"[ \t][^\n]*(?:\n|\Z)")
"""After a blank, the shell takes the rest of the line for a command: the value is empty."""
_QUOTED = re.compile(r"'([^']*)'")

EnvFiles = dict[tuple[str, str], str | None]
"""The text of each file by volume and path; None for a missing file."""


def parse_env_file(text: str) -> Iterator[tuple[str, str]]:
    """The names and values in order. Raises ``ValueError`` at the first line that is not in the format."""
    offset = 0
    while offset < len(text):
        if blank := _LINE_END.match(text, offset):
            offset = blank.end()
            continue
        line = text.count("\n", 0, offset) + 1
        name = _NAME.match(text, offset)
        if name is None:
            raise ValueError(f"line {line}: expected NAME='value'")
        if empty := _EMPTY.match(text, name.end()):
            yield name[1], ""
            offset = empty.end()
            continue
        value = _QUOTED.match(text, name.end())
        if value is None:
            raise ValueError(f"line {line}: expected a value in single quotes")
        rest = _LINE_END.match(text, value.end())
        if rest is None:
            raise ValueError(f"line {line}: expected the end of the line or a comment after the closing quote")
        yield name[1], value[1]
        offset = rest.end()


def resolve_file_key_ref(reference: Object, files: EnvFiles) -> str | None:
    """The value of a ``fileKeyRef``; None for one that is missing and optional. Raises ``RuntimeFailure``."""
    path, key = reference["path"], reference["key"]
    text = files[reference["volumeName"], path]
    try:
        value = next((value for name, value in parse_env_file(text or "") if name == key), "")
    except ValueError as failure:
        raise _config_error(f"couldn't parse env file {path!r}: {failure}") from failure
    if value or reference.get("optional"):
        return value or None
    if text is None:
        raise _config_error(f"env file {path!r} not found in volume {reference['volumeName']!r}")
    raise _config_error(f"environment variable key {key!r} not found in file {path!r}")


def read_volume_file(volume: Path, path: str) -> str | None:
    """The text of a file in a volume; None if there is none. Links that lead out of the volume are refused."""
    try:
        return _read_file_beneath(volume.resolve(), path)
    except (OSError, ValueError, RuntimeError) as failure:  # Also a NUL character, and a loop of symbolic links.
        raise _config_error(f"env file {path!r} cannot be read: {failure}") from failure


def _read_file_beneath(root: Path, path: str) -> str | None:
    target = (root / path).resolve()
    if not target.is_relative_to(root):
        raise _config_error(f"env file {path!r} leads out of the volume")
    if not target.is_file():
        return None
    if target.stat().st_size > MAX_BYTES:
        raise _config_error(f"env file {path!r} is larger than {MAX_BYTES} bytes")
    return target.read_text(errors="replace")


def _config_error(message: str) -> RuntimeFailure:
    return RuntimeFailure("CreateContainerConfigError", message)
