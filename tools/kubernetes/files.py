"""Writes the folder of a release in ``orchestrator/api/generated``. Equal sources give equal bytes."""

import gzip
import json
from pathlib import Path
from typing import Any

import msgspec

from tools.kubernetes.discovery import describe_apis
from tools.kubernetes.gated_fields import list_gated_fields
from tools.kubernetes.gates import describe_gates, list_default_gates
from tools.kubernetes.roles import list_roles_and_bindings
from tools.kubernetes.schema import describe_schema
from tools.kubernetes.source import Source

REPOSITORY = Path(__file__).parents[2]
GENERATED = REPOSITORY / "orchestrator" / "api" / "generated"


def build_files(source: Source) -> dict[str, bytes]:
    gates = describe_gates(source)
    documents = {
        "apis.json": _format_json(describe_apis(source), levels=2),
        "default_roles.json": _format_json(list_roles_and_bindings(source, list_default_gates(gates))),
        "feature_gates.json": _format_json(gates),
        "gated_fields.json": _format_json(list_gated_fields(source, gates)),
    }
    schema = gzip.compress(msgspec.msgpack.encode(describe_schema(source)), mtime=0)
    return {name: f"{text}\n".encode() for name, text in documents.items()} | {"schema.msgpack.gz": schema}


def write_files(minor: int, files: dict[str, bytes]) -> list[Path]:
    """Write the files whose content differs, and return their paths."""
    folder = GENERATED / f"1.{minor}"
    folder.mkdir(exist_ok=True)
    changed = [folder / name for name, content in files.items() if not has_content(folder / name, content)]
    for path in changed:
        path.write_bytes(files[path.name])
    return changed


def has_content(path: Path, content: bytes) -> bool:
    if path.exists() and path.suffix == ".gz":  # Versions of zlib compress differently.
        return gzip.decompress(path.read_bytes()) == gzip.decompress(content)
    return path.exists() and path.read_bytes() == content


def _format_json(value: Any, levels: int = 1) -> str:
    """JSON with one line for each item of the outer ``levels``, so that a diff shows what changed."""
    if not levels or not value:
        return json.dumps(value)
    if isinstance(value, dict):
        brackets, items = "{}", [f"{json.dumps(key)}: {_format_json(item, levels - 1)}" for key, item in value.items()]
    else:
        brackets, items = "[]", [_format_json(item, levels - 1) for item in value]
    return brackets[0] + ("\n" + ",\n".join(items)).replace("\n", "\n ") + "\n" + brackets[1]
