"""What people have to do for a new release: the differences from the previous release, as text."""

import re
import tomllib
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

from tools.kubernetes.discovery import describe_apis, list_resources
from tools.kubernetes.gated_fields import list_gated_fields
from tools.kubernetes.gates import describe_gates, list_default_gates
from tools.kubernetes.schema import find_reachable_types, read_kinds
from tools.kubernetes.source import Source

PORTS = Path(__file__).with_name("ports.toml")
UNPORTED_FILES = re.compile(
    r"_test\.go$|\.pb\.go$|_windows\.go$|/(doc|register|types)\.go$|/(fuzzer|install|testing|v\d+(alpha|beta)\d+)/"
    r"|/zz_generated\.(?!defaults|validations)"
)
"""Tests, plumbing, and the types, which the generators read."""


def format_work_list(old: Source, new: Source) -> str:
    old_gates, new_gates = describe_gates(old), describe_gates(new)
    sections = {
        **compare_gates(old_gates, new_gates),
        "Resources": _compare_sets(_list_resource_paths(old), _list_resource_paths(new)),
        "Fields": _compare_sets(_list_fields(old), _list_fields(new)),
        "Gated fields": _compare_sets(
            {" ".join(row) for row in list_gated_fields(old, old_gates)},
            {" ".join(row) for row in list_gated_fields(new, new_gates)},
        ),
        "Conformance tests": _compare_sets(_list_conformance_tests(old), _list_conformance_tests(new)),
        "Changed files, with the numbers of added and removed lines": list(_format_changed_files(old, new)),
    }
    parts = [f"## {title}\n\n" + "\n".join(lines) for title, lines in sections.items() if lines]
    return "\n\n".join([f"# From Kubernetes {old.release} to {new.release}", *(parts or ["Nothing to port."])])


def compare_gates(old: dict[str, list[Any]], new: dict[str, list[Any]]) -> dict[str, list[str]]:
    """The lines about the gates of two releases, by the title of their section."""
    was_on, is_on = list_default_gates(old), list_default_gates(new)
    return {
        "New gates, on by default": [name for name in new if name not in old and name in is_on],
        "New gates, off by default": [name for name in new if name not in old and name not in is_on],
        "Changed defaults": [
            f"{name}: {'on' if name in is_on else 'off'}"
            for name in new
            if name in old and (name in was_on) != (name in is_on)
        ],
        "Removed gates": [name for name in old if name not in new],
    }


def load_ports() -> dict[str, str]:
    return tomllib.loads(PORTS.read_text(encoding="utf-8"))


def find_port(path: str, ports: Mapping[str, str]) -> str:
    """The path in ``orchestrator`` that ports a file of Kubernetes; "" if there is none."""
    prefix = max(filter(path.startswith, ports), key=len, default=None)
    return "" if prefix is None or UNPORTED_FILES.search(path) else ports[prefix]


def count_changed_lines(old: str, new: str) -> tuple[int, int]:
    """The numbers of added and of removed lines of Go code. Comments, spacing and moved lines do not count."""
    before, after = (
        Counter(code for line in text.splitlines() if (code := "".join(line.split())) and not code.startswith("//"))
        for text in (old, new)
    )
    return (after - before).total(), (before - after).total()


def _compare_sets(old: set[str], new: set[str]) -> list[str]:
    return [f"{'+' if item in new else '-'} {item}" for item in sorted(old ^ new)]


def _list_resource_paths(source: Source) -> set[str]:
    paths = {f"{path} (not served)" for path in describe_apis(source)["missing"]}
    for group, version, _kind, plural, *_, subresources in list_resources(source):
        paths |= {f"{group}/{version}/{plural}/{name}".strip("/") for name in ("", *subresources)}
    return paths


def _list_fields(source: Source) -> set[str]:
    """The fields of all served types, with their declared defaults, and the values of enumerations."""
    fields = set()
    for name in find_reachable_types(source.go_types, list(read_kinds(source).values())):
        declared, short_name = source.go_types[name], ".".join(name.split(".")[-3:])
        fields |= {f"{short_name} value {value}" for value in declared.enum}
        fields |= {
            " = ".join([f"{short_name}.{entry.json}", *entry.markers.get("default", ())])
            for entry in declared.fields
            if not entry.inline
        }
    return fields


def _list_conformance_tests(source: Source) -> set[str]:
    return {test["codename"] for test in source.read_yaml("test/conformance/testdata/conformance.yaml")}


def _format_changed_files(old: Source, new: Source) -> Iterator[str]:
    ports = load_ports()
    before, after = _locate_ported_files(old, ports), _locate_ported_files(new, ports)
    lines_by_port = defaultdict(list)
    for path in sorted(before | after):
        old_text, new_text = (
            files[path].read_text(encoding="utf-8") if path in files else "" for files in (before, after)
        )
        if old_text != new_text and any(counts := count_changed_lines(old_text, new_text)):
            lines_by_port[find_port(path, ports)].append(f"    {path} +{counts[0]} -{counts[1]}")
    for port, lines in sorted(lines_by_port.items()):
        yield from (f"orchestrator/{port}", *lines)


def _locate_ported_files(source: Source, ports: Mapping[str, str]) -> dict[str, Path]:
    files = {}
    for module in {prefix.partition("/")[0] for prefix in ports} & source.modules:
        root = source.locate_module(module)
        files |= {f"{module}/{file.relative_to(root).as_posix()}": file for file in root.rglob("*.go")}
    return {path: file for path, file in files.items() if find_port(path, ports)}
