"""Reads the samples: valid objects, with the cases for rules that no change of a single field reaches.

A document in ``samples/`` is a manifest with a unique kind and name, and with these optional keys:

- ``cases``: mappings from dotted paths to new values, where null removes a field. A case is a create, or a write of the
  status if its first path is in the status. ``via`` names ``update`` or a subresource instead. ``stored`` changes the
  object that exists before the write, and ``at`` is a prefix of the case's other paths. With a ``via`` such as
  ``POST /token`` or ``LIST ?limit=a``, the paths of the case make up the whole body.
- ``walk``: the ways in which each field is written, instead of ``[create, update, status]``.
- ``schema``: the schema of a custom kind, which otherwise has the definition of a Gadget.

``!each [A, B]`` as the value of a path repeats the case for each value. ``!text [A, N, B, ...]`` joins N times A, then
B, and so on. ``!list [ITEM, N]`` and ``!map [KEY, VALUE, N]`` have N entries, in which the position replaces ``#``.
``!base64 TEXT`` encodes a text, and ``!generate [KIND, OPTIONS]`` is a value of ``certificates.py``.
"""

import base64
import json
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from functools import cache
from itertools import product, zip_longest
from pathlib import Path
from typing import Any

import yaml

from orchestrator.api.schema import Resource
from tests.oracle.generated.changes import Object
from tests.oracle.generated.episodes import resolve_kind
from tests.oracle.validation.certificates import Generated

FieldPath = tuple[str | int, ...]
Changes = dict[FieldPath, Any]


@dataclass(frozen=True)
class Write:
    via: str
    changes: Changes
    stored: Changes = field(default_factory=dict)

    def describe(self) -> str:
        before = f" after {_describe_changes(self.stored)}" if self.stored else ""
        return f"{self.via} {_describe_changes(self.changes)}{before}"


@dataclass(frozen=True)
class Sample:
    name: str
    manifest: Object
    resource: Resource
    schema: Object | None
    walk: list[str]
    cases: list[Write]


def _describe_changes(changes: Changes) -> str:
    return " ".join(f"{'.'.join(map(str, path))}={json.dumps(value)[:100]}" for path, value in changes.items())


def apply_changes(obj: Object, changes: Changes) -> Object:
    for path, value in changes.items():
        obj = _replace_value(obj, path, value)
    return obj


def _replace_value(holder: Any, path: FieldPath, value: Any) -> Any:
    if not path:
        return value
    step, rest = path[0], path[1:]
    if isinstance(step, int):
        items = holder or []
        item = _replace_value(items[step] if step < len(items) else None, rest, value)
        return [*items[:step], *([] if item is None else [item]), *items[step + 1 :]]
    fields = {**(holder or {}), step: _replace_value((holder or {}).get(step), rest, value)}
    return {key: child for key, child in fields.items() if child is not None}


class _Alternatives(list):
    """The values of ``!each``."""


class _Loader(yaml.CSafeLoader):
    def construct_tagged(self, tag: str, node: yaml.Node) -> Any:
        if tag == "base64":
            return base64.b64encode(node.value.encode()).decode()
        match tag, self.construct_sequence(node, deep=True):
            case "each", values:
                return _Alternatives(values)
            case "generate", [kind, options]:
                return Generated(kind, options)
            case "text", parts:
                return "".join(text * count for text, count in zip_longest(parts[::2], parts[1::2], fillvalue=1))
            case "list", [item, count]:
                return [json.loads(json.dumps(item).replace("#", str(position))) for position in range(count)]
            case "map", [key, value, count]:
                return {key.replace("#", str(position)): value for position in range(count)}
        raise ValueError(f"wrong use of !{tag} {node.start_mark}")


_Loader.add_multi_constructor("!", _Loader.construct_tagged)


def _parse_changes(changes: Object, prefix: str = "") -> Changes:
    return {
        tuple(int(step) if step.isdigit() else step for step in f"{prefix}.{path}".strip(".").split(".")): value
        for path, value in changes.items()
    }


def _expand_case(case: Object) -> Iterator[Write]:
    for values in product(*(value if isinstance(value, _Alternatives) else [value] for value in case.values())):
        entries = dict(zip(case, values, strict=True))
        via, stored, prefix = entries.pop("via", ""), entries.pop("stored", {}), entries.pop("at", "")
        changes = _parse_changes(entries, prefix)
        if not via:
            via = "status" if next(iter(changes))[0] == "status" else "update" if stored else "create"
        yield Write(via, changes, _parse_changes(stored))


@cache
def load_samples() -> list[Sample]:
    samples = []
    for path in sorted((Path(__file__).parent / "samples").glob("*.yaml")):
        for manifest in yaml.load_all(path.read_text(), _Loader):
            walk = manifest.pop("walk", ["create", "update", "status"])
            cases = [write for case in manifest.pop("cases", ()) for write in _expand_case(case)]
            name = f"{manifest['kind']}/{manifest.get('metadata', {}).get('name', '')}"
            resource, schema = resolve_kind(manifest)[0], manifest.pop("schema", None)
            if schema:
                resource = replace(resource, kind=manifest["kind"], plural=f"{manifest['kind'].lower()}s")
            samples.append(Sample(name, manifest, resource, schema, walk, cases))
    assert len({sample.name for sample in samples}) == len(samples), "two samples have the same name"
    return samples
