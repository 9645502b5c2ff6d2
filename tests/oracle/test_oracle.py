"""Podium answers what a real kube-apiserver answered: code, reason, causes, objects, tables, events."""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.oracle.cases import HERE, Case
from tests.oracle.groups import GROUPS
from tests.oracle.podium import collect_responses

pytestmark = [pytest.mark.slow, pytest.mark.real_loop]

KNOWN_DIFFERENCES = {
    line for line in (HERE / "known.txt").read_text().splitlines() if line and not line.startswith("#")
}
"""Cases whose responses are known to differ. A case that no longer differs fails until its line is removed from the
file."""


def load_recorded(group: str) -> dict[str, Any]:
    responses: dict[str, Any] = json.loads((HERE / "facts" / f"{group}.json").read_text())
    return responses


def expected_response(response: dict[str, Any]) -> dict[str, Any]:
    """The recorded response. Where Kubernetes answers bad input with 500, Podium returns 400 with the same message."""
    if response["code"] == 500:
        return {**response, "code": 400, "body": {**response["body"], "code": 400, "reason": "BadRequest"}}
    return response


def all_cases() -> Iterator[tuple[str, Case]]:
    for group, generate_cases in GROUPS.items():
        for case in generate_cases():
            yield group, case


@pytest.fixture(scope="module")
def podium(tmp_path_factory: pytest.TempPathFactory) -> dict[str, dict[str, Any]]:
    directory: Path = tmp_path_factory.mktemp("oracle")
    return collect_responses(directory)


@pytest.mark.parametrize(("group", "case"), [pytest.param(g, c, id=f"{g}: {c.name}") for g, c in all_cases()])
def test_podium_answers_as_kubernetes(group: str, case: Case, podium: dict[str, dict[str, Any]]) -> None:
    agrees = podium[group][case.name] == expected_response(load_recorded(group)[case.name])
    if f"{group}: {case.name}" in KNOWN_DIFFERENCES:
        assert not agrees, "this case agrees now: take its line out of known.txt"
        pytest.xfail("known to differ")
    assert podium[group][case.name] == expected_response(load_recorded(group)[case.name])
