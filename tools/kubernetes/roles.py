"""The default roles and bindings of a release, with the feature gates on which they depend.

The objects come from the fixtures of Kubernetes' own tests. Only the Go source says which gate adds which rule.
"""

import re
from collections.abc import Iterator
from typing import Any, NamedTuple

from orchestrator.api.features.gated_roles import select_gated_items
from tools.kubernetes.source import Source, SourceError

POLICY = "plugin/pkg/auth/authorizer/rbac/bootstrappolicy"
COMMON_LABEL = "kubernetes.io/bootstrapping"
CONTROLLER_PREFIX = "system:controller:"

_GATE = re.compile(r"(?:Enabled|fgAddControllerRole)\(\w*features\.(\w+)")
_CONTINUATION = re.compile(r'(?:(?<=&&)|(?<=\)\.)|(?<=",)|(?<=Resources\())\n\t+(?=["\w])')
_STRING = re.compile(r'"([^"]*)"')


class Line(NamedTuple):
    """A line of Go, and the gates that must be on for it to run."""

    text: str
    gates: tuple[str, ...]


def list_roles_and_bindings(source: Source, default_gates: set[str]) -> list[dict[str, Any]]:
    """The key ``gates`` of an object or rule lists the gates that it needs, and ``gated_urls`` those of single URLs."""
    lines = [line for name in ("policy", "controller_policy") for line in _iter_lines(source, f"{POLICY}/{name}.go")]
    objects = []
    for scope in ("cluster", "controller", "namespace"):
        defaults = _read_objects(source, f"{scope}-roles")
        # Podium has none of the controllers that are off by default.
        roles = _read_objects(source, "cluster-roles-featuregates") if scope == "cluster" else defaults
        bindings = _read_objects(source, f"{scope}-role-bindings")
        if scope != "namespace":
            roles = [_add_gates(role, lines) for role in roles]
            _check_defaults(roles, defaults, default_gates)
            bindings = _add_gated_bindings(bindings, roles)
        objects += [*roles, *bindings]
    return objects


def _read_objects(source: Source, fixture: str) -> list[dict[str, Any]]:
    return [_extract_facts(obj) for obj in source.read_yaml(f"{POLICY}/testdata/{fixture}.yaml")["items"]]


def _extract_facts(obj: dict[str, Any]) -> dict[str, Any]:
    """A role or binding without what all of them have in common."""
    metadata = obj["metadata"]
    facts = {
        "kind": obj["kind"],
        "name": metadata["name"],
        "namespace": metadata.get("namespace"),
        "labels": {key: value for key, value in metadata["labels"].items() if key != COMMON_LABEL},
        **{field: obj.get(field) for field in ("aggregationRule", "rules", "roleRef", "subjects")},
    }
    return {field: value for field, value in facts.items() if value}


def _iter_lines(source: Source, path: str) -> Iterator[Line]:
    """The lines of a file that gofmt has formatted, so that a block ends where its indentation does."""
    blocks: list[tuple[int, list[str]]] = []
    for text in _CONTINUATION.sub("", source.read_text(path)).splitlines():
        if text.strip() and not text.strip().startswith("//"):
            depth = len(text) - len(text.lstrip("\t"))
            blocks = [*(block for block in blocks if block[0] < depth), (depth, _GATE.findall(text))]
            yield Line(text, tuple(gate for _, gates in blocks for gate in gates))


def _add_gates(role: dict[str, Any], lines: list[Line]) -> dict[str, Any]:
    name = re.escape(role["name"].removeprefix(CONTROLLER_PREFIX))
    declaration = re.compile(rf'Name: +(saRolePrefix \+ )?"{name}"')
    position = next((index for index, line in enumerate(lines) if declaration.search(line.text)), None)
    role_gates = () if position is None else lines[position].gates
    rules = []
    for rule, index in zip(role.get("rules", ()), _locate_rules(role.get("rules", []), lines, position), strict=True):
        gates = [] if index is None else [gate for gate in lines[index].gates if gate not in role_gates]
        rules.append(rule | _omit_empty(gates=gates, gated_urls=_find_gated_urls(rule, lines)))
    return role | _omit_empty(rules=rules, gates=list(role_gates))


def _locate_rules(rules: list[dict[str, Any]], lines: list[Line], declaration: int | None) -> list[int | None]:
    """The line of each rule of a role. Of the places that have these rules in order, the shortest one is the role."""
    stated = [(index, *parsed) for index, line in enumerate(lines) if (parsed := _parse_rule(line.text))]
    candidates = [
        [
            index
            for index, verbs, resources in stated
            if resources == set(rule.get("resources", ())) and verbs <= set(rule["verbs"])
        ]
        for rule in rules
    ]

    def follow_rules(start: int) -> list[int | None]:
        indexes: list[int | None] = []
        for options in candidates:
            indexes.append(next((index for index in options if index >= start), None))
            start = start if indexes[-1] is None else indexes[-1] + 1
        return indexes

    def measure_place(indexes: list[int | None]) -> tuple[int, int, int]:
        found = [index for index in indexes if index is not None] or [0]
        return indexes.count(None), found[-1] - found[0], abs(found[0] - (declaration or 0))

    starts = next(filter(None, candidates), [0])
    return min(map(follow_rules, starts), key=measure_place)


def _parse_rule(text: str) -> tuple[set[str], set[str]] | None:
    """The literal verbs and the resources of the rule that a line builds."""
    match = re.search(r"NewRule\((.*?)\).*\.Resources\((.*?)\)", text)
    return (set(_STRING.findall(match[1])), set(_STRING.findall(match[2]))) if match else None


def _find_gated_urls(rule: dict[str, Any], lines: list[Line]) -> dict[str, list[str]]:
    urls = rule.get("nonResourceURLs", ())
    return {url: list(line.gates) for url in urls for line in lines if line.gates and f'URLs, "{url}")' in line.text}


def _add_gated_bindings(bindings: list[dict[str, Any]], roles: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """A binding needs the gates of its role."""
    gates = {role["name"]: role.get("gates") for role in roles}
    return [binding | _omit_empty(gates=gates.get(binding["roleRef"]["name"])) for binding in bindings]


def _check_defaults(roles: list[dict[str, Any]], defaults: list[dict[str, Any]], default_gates: set[str]) -> None:
    """The gates that were read from the source must turn the fixture for all gates into that for the defaults."""
    selected = {role["name"]: role for role in select_gated_items(roles, default_gates)}
    expected = {role["name"]: role for role in defaults}
    if wrong := sorted(name for name in selected | expected if selected.get(name) != expected.get(name)):
        raise SourceError(f"cannot tell from {POLICY} which gates these roles depend on: {', '.join(wrong)}")


def _omit_empty(**fields: Any) -> dict[str, Any]:
    return {key: value for key, value in fields.items() if value}
