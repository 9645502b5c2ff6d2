"""Removes cluster-scoped objects that are stored below a namespace.

Up to the commit b3de7e72, Podium let the owner of a namespace create such objects. Every start looks for them,
because a backup or a member that is not upgraded yet can bring them back.
"""

import hashlib
import tempfile
from collections.abc import Iterable, Iterator
from pathlib import Path

import msgspec
import orjson

from actors import Context
from orchestrator.api.schema import load_schema
from orchestrator.apiserver.cause import encode_cause
from orchestrator.apiserver.keys import resource_prefix, split_key
from orchestrator.apiserver.storage import StoreClient, to_encoded_object
from orchestrator.private_files import create_private_directory, write_private_file
from orchestrator.store.protocol import Change, ChangeOutcome, Value

DIRECTORY = "misplaced-objects"
"""The folder of the data directory in which the removed objects are saved."""
DEFINITIONS = resource_prefix("apiextensions.k8s.io", "customresourcedefinitions")


class _ScopeOnlySpec(msgspec.Struct):
    scope: str = ""


class _ScopeOnlyDefinition(msgspec.Struct):
    spec: _ScopeOnlySpec = msgspec.field(default_factory=_ScopeOnlySpec)


async def remove_misplaced_objects(context: Context, storage: StoreClient, data_dir: Path | None) -> None:
    """Save the misplaced objects to a file, and delete them from the store regardless of their finalizers.

    Raises ``OSError`` if the file cannot be written: the server must neither lose the objects nor start with them.
    """
    if not (await storage.range(resource_prefix("", "namespaces"), limit=1)).values:
        return  # The store is new.
    while values := await _find_misplaced_values(storage):
        path = _save_objects(values, data_dir)  # Nothing is served yet, and virtual time has no threads.
        cause = encode_cause(None, "bootstrap")
        results = await storage.commit([Change(value.key, None, value.mod_revision, cause=cause) for value in values])
        assert all(result.outcome is not ChangeOutcome.NO_SPACE for result in results), "a full store accepts deletions"
        context.log.warning("removed cluster-scoped objects that were stored below a namespace", saved_in=str(path))


async def _find_misplaced_values(storage: StoreClient) -> list[Value]:
    prefixes = {resource_prefix(kind.group, kind.plural) for kind in load_schema().resources if not kind.namespaced}
    definitions = (await storage.range(DEFINITIONS)).values
    values = list(definitions)
    for prefix in sorted(prefixes - {DEFINITIONS}):
        values += (await storage.range(prefix)).values
    misplaced = [value for value in values if split_key(value.key)[2]]
    for prefix in sorted(set(_iter_cluster_scoped_prefixes(definitions)) - prefixes):
        misplaced += filter(is_misplaced, (await storage.range(prefix)).values)
    return misplaced


def _iter_cluster_scoped_prefixes(definitions: Iterable[Value]) -> Iterator[str]:
    for definition in definitions:
        if msgspec.msgpack.decode(definition.parts[2], type=_ScopeOnlyDefinition).spec.scope == "Cluster":
            plural, _, group = split_key(definition.key)[3].partition(".")
            yield resource_prefix(group, plural)


def is_misplaced(value: Value) -> bool:
    """Whether the key has a namespace and the object has none. A misplaced definition could misstate a kind's scope."""
    return bool(split_key(value.key)[2]) and not to_encoded_object(value).decode_metadata().get("namespace")


def _save_objects(values: list[Value], data_dir: Path | None) -> Path:
    """The file is no manifest, so that nobody applies the objects by accident."""
    directory = data_dir / DIRECTORY if data_dir else Path(tempfile.mkdtemp(prefix=f"podium-{DIRECTORY}-"))
    create_private_directory(directory)
    entries = [{"namespace": split_key(value.key)[2], "object": to_encoded_object(value).decode()} for value in values]
    content = orjson.dumps(entries, option=orjson.OPT_INDENT_2 | orjson.OPT_APPEND_NEWLINE)
    path = directory / f"{hashlib.sha256(content).hexdigest()[:12]}.json"
    write_private_file(path, content)
    return path
