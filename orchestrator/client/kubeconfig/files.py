"""Finds, decodes and merges kubeconfig files by kubectl's rules."""

import json
import os
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from orchestrator.client.errors import KubeconfigError

Object = dict[str, Any]
SECTIONS = ("clusters", "users", "contexts")
PATH_FIELDS = ("certificate-authority", "client-certificate", "client-key", "tokenFile")
"""Fields that are paths relative to the kubeconfig."""


def list_kubeconfig_paths(path: str | Path | None, environment: Mapping[str, str], home: Path) -> list[Path]:
    """The files that kubectl would read, whether they exist or not: ``path``, ``$KUBECONFIG`` or ``~/.kube/config``."""
    names = [path] if path else [name for name in environment.get("KUBECONFIG", "").split(os.pathsep) if name]
    return list(dict.fromkeys(Path(name).expanduser() for name in names)) or [home / ".kube" / "config"]


def merge_kubeconfigs(paths: Sequence[Path]) -> Object:
    """One document for all files. For the current context and for entries of the same name, the first file wins."""
    merged: Object = {section: [] for section in SECTIONS}
    for document in map(read_kubeconfig_file, paths):
        merged["current-context"] = merged.get("current-context") or document.get("current-context")
        for section in SECTIONS:
            names = {entry.get("name") for entry in merged[section]}
            merged[section] += [entry for entry in document.get(section) or () if entry.get("name") not in names]
    return merged


def read_kubeconfig_file(path: Path) -> Object:
    """Decode a kubeconfig and resolve the paths in it against its folder. Raises ``KubeconfigError``."""
    try:
        document = _decode_document(path.read_bytes(), str(path))
    except OSError as error:
        raise KubeconfigError(str(path), "a readable file", error.strerror or str(error)) from error
    for section in SECTIONS:
        for entry in expect_type(document.get(section), list, section, str(path)):
            entry = expect_type(entry, dict, f"each entry of {section}", str(path), required=True)
            entry["name"] = str(entry.get("name") or "")
            field = section.removesuffix("s")
            _resolve_paths(expect_type(entry.get(field), dict, f"the {field} {entry['name']!r}", str(path)), path)
    return document


def expect_type(value: Any, expected: type, field: str, path: str, *, required: bool = False) -> Any:
    """Return ``value``, or the empty value of the type if the field is not set. Raises ``KubeconfigError``."""
    if isinstance(value, expected):
        return value
    if value is None and not required:
        return expected()
    from orchestrator.api.files.syntax import describe_value

    type_name = {str: "text", bool: "true or false", list: "a list", dict: "a mapping"}[expected]
    found = "other text" if isinstance(value, str) else describe_value(value)  # The text could be a credential.
    raise KubeconfigError(path, f"{type_name} as {field}", found)


def _decode_document(content: bytes, path: str) -> Object:
    with suppress(ValueError):  # Podium's own kubeconfigs are JSON, and importing the YAML parser takes 30 ms.
        return dict(expect_type(json.loads(content), dict, "the content", path))
    from orchestrator.api.files.syntax import FileSyntaxError, load_yaml_document

    try:
        return dict(expect_type(load_yaml_document(content), dict, "the content", path))
    except FileSyntaxError as error:
        raise KubeconfigError(path, "YAML", f"that {error}") from error


def _resolve_paths(fields: Object, path: Path) -> None:
    folder = path.absolute().parent
    for name in PATH_FIELDS:
        if expect_type(fields.get(name), str, name, str(path)):
            fields[name] = str(folder / fields[name])
    plugin = expect_type(fields.get("exec"), dict, "exec", str(path))
    if os.path.dirname(expect_type(plugin.get("command"), str, "exec.command", str(path))):
        plugin["command"] = str(folder / plugin["command"])  # A command without a folder is searched in PATH.
