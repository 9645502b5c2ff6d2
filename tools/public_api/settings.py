"""Describes the settings of the configuration file and the documented environment variables."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from orchestrator.config import ConfigError, settings

SECTIONS = ("apiserver", "history", "kubelet")
VARIABLE = r"\b(?:[A-Z][A-Z0-9]*(?:_[A-Z0-9]+)+|KUBECONFIG|EDITOR)\b"
CAPABILITIES = {"AUDIT_WRITE", "DAC_OVERRIDE", "NET_ADMIN", "NET_RAW"}
"""The names of Linux capabilities look like variables."""


def describe_settings(released_placements: set[str]) -> Iterator[str]:
    """Describe the settings, and the components that the setting ``place`` accepts."""
    yield from (f"setting {name}" for name in list_alternatives({"?": ""}))
    for section in SECTIONS:
        yield from (f"setting {section}.{name}" for name in list_alternatives({section: {"?": ""}}))
    for component in {*list_alternatives({"place": {"?": "worker"}}), *released_placements}:
        if not _validate_settings({"place": {component: "worker"}}):
            yield f"placement {component}"


def describe_environment_variables(root: Path, mentions: str) -> Iterator[str]:
    """Describe the variables that the text ``mentions`` names and that the source has as a string literal."""
    source = "\n".join(
        path.read_text() for package in ("actors", "orchestrator") for path in root.glob(f"{package}/**/*.py")
    )
    literals = set(re.findall(r'"([A-Z][A-Z0-9_]+)"', source))
    documented = set(re.findall(VARIABLE, mentions)) | {name for name in literals if name.startswith("PODIUM_")}
    yield from (f"variable {name}" for name in (documented & literals) - CAPABILITIES)


def list_alternatives(document: dict[str, Any]) -> list[str]:
    """List the valid names that the error for a document with an unknown name offers."""
    error = _validate_settings(document)
    alternatives = re.search(r"[\w-]+(?:, (?!found )[\w-]+)+", error)
    assert alternatives is not None, f"expected an error that lists the valid names, found {error!r}"
    return alternatives[0].split(", ")


def _validate_settings(document: dict[str, Any]) -> str:
    """Return the error message for a document of settings, or "" if the document is valid."""
    try:
        settings(document)
    except ConfigError as error:
        return str(error)
    return ""
