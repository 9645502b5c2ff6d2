"""Reads the configuration files of the API server, such as an audit policy: one typed YAML document each."""

from pathlib import Path
from typing import Any

import msgspec

MANIFEST_SUFFIXES = (".json", ".yaml", ".yml")


def read_config_file[T](path: Path, document_type: type[T], api_version: str, kind: str) -> T:
    """Read a YAML file into ``document_type``. The document must have this ``api_version`` and ``kind``.

    Raises ValueError, whose message names the file and the field.
    """
    from orchestrator.api.files.syntax import FileSyntaxError, describe_document, load_yaml_document

    try:
        document: Any = load_yaml_document(path.read_bytes())
    except OSError as error:
        raise ValueError(f"cannot read {path}: {error.strerror}") from error
    except FileSyntaxError as error:
        raise ValueError(f"{path} is not YAML: {error}") from error
    if not isinstance(document, dict):
        raise ValueError(f"{path}: expected a mapping, found {describe_document(document)}")
    type_meta = (document.pop("apiVersion", ""), document.pop("kind", ""))
    if type_meta != (api_version, kind):
        raise ValueError(f"{path}: expected {kind} of {api_version}, found {type_meta[1]} of {type_meta[0]}")
    document.pop("metadata", None)
    try:
        return msgspec.convert(document, document_type)
    except msgspec.ValidationError as error:
        raise ValueError(f"{path}: {error}") from error


def list_manifest_files(directory: Path) -> list[Path]:
    """The YAML and JSON files of a directory, in order. Raises OSError."""
    return sorted(
        path for path in directory.iterdir() if path.suffix.lower() in MANIFEST_SUFFIXES and not path.is_dir()
    )


def raise_config_errors(path: Path, messages: list[str]) -> None:
    """Reports the validation errors of a configuration file: raises ValueError if ``messages`` is not empty."""
    if messages:
        raise ValueError(f"{path}: {'; '.join(messages)}")
