"""Collects the entries of the public API, stores them, and compares them with the released entries."""

from __future__ import annotations

import re
from pathlib import Path

import orchestrator
from tools.public_api.commands import describe_commands
from tools.public_api.messages import describe_messages
from tools.public_api.python_names import describe_pytest_plugins, describe_python_names
from tools.public_api.routes import describe_routes
from tools.public_api.settings import describe_environment_variables, describe_settings

LIST_FILE = Path(__file__).parents[2] / "tests/policy/public_api.txt"
HEADER = (
    "# The released API. `python -m tools.public_api --add` adds new entries; tools/public_api explains the format."
)
ADVICE = (
    "Programs, stored data or members of an earlier release depend on these entries of public_api.txt. Keep the "
    "old name as a deprecated alias, restore the changed default, or give the new argument or field a default. "
    "To list new API, run `python -m tools.public_api --add`."
)
REQUIRED = " required"
OWNER_KINDS = ("name", "member", "command", "message", "struct")
"""The kinds of entries that can have arguments, flags or fields."""
SPELLED_OUT = {
    f"argument orchestrator.embedding.blocking.BlockingCluster.{method} **"
    for method in ("advance", "beside", "delete", "settle")
}
"""Released ``**options`` that accepted only the arguments of ``Cluster``'s method, which are listed by name."""
SOURCE_DIRECTIVE = re.compile(r"^::: .*", re.MULTILINE)
"""Tells mkdocstrings where the source of a class is. Readers do not see that path, so it does not become public."""


def collect_entries(released: set[str]) -> set[str]:
    """Describe the current API. A ``released`` entry is looked up even if the docs no longer mention it."""
    root = Path(orchestrator.__file__).parents[1]
    mentions = "\n".join([_read_docs(root), *(entry for entry in released if entry.startswith(("member", "variable")))])
    return {
        *describe_python_names(mentions, _select_subjects(released, "name")),
        *describe_pytest_plugins(root),
        *describe_messages(root),
        *describe_commands(root),
        *describe_settings(_select_subjects(released, "placement")),
        *describe_environment_variables(root, mentions),
        *describe_routes(),
    }


def find_incompatibilities(released: set[str], current: set[str]) -> list[str]:
    """List the released entries that are missing, and the new requirements of released functions and messages."""
    available = {entry.removesuffix(REQUIRED) for entry in current} | SPELLED_OUT
    missing = [entry for entry in released if entry.removesuffix(REQUIRED) not in available]
    owners = _select_subjects(released, *OWNER_KINDS)
    required = [entry for entry in current - released if entry.endswith(REQUIRED) and _parse_owner(entry) in owners]
    return sorted([*(f"missing: {entry}" for entry in missing), *(f"now required: {entry}" for entry in required)])


def read_entries() -> set[str]:
    """Read the list of released entries."""
    return {line for line in LIST_FILE.read_text().splitlines() if line and not line.startswith("#")}


def add_entries(released: set[str], current: set[str]) -> None:
    """Write both sets to the list. An argument that has become optional is listed as optional only."""
    entries = (released | current) - {entry + REQUIRED for entry in current}
    LIST_FILE.write_text("\n".join([HEADER, *sorted(entries)]) + "\n")


def _select_subjects(entries: set[str], *kinds: str) -> set[str]:
    return {subject for kind, _, subject in (entry.partition(" ") for entry in entries) if kind in kinds}


def _parse_owner(entry: str) -> str:
    _kind, *owner, _name = re.sub(r"( at \d+)? required$", "", entry).split()
    return " ".join(owner)


def _read_docs(root: Path) -> str:
    """Read the user's docs and the examples. Pages for contributors are omitted: they name internals."""
    paths = [
        root / "README.md",
        *(path for path in root.glob("docs/**/*.md") if path.parent.name not in ("designs", "development")),
        *root.glob("examples/**/*.md"),
        *root.glob("examples/**/*.py"),
    ]
    return SOURCE_DIRECTIVE.sub("", "\n".join(path.read_text() for path in paths))
